//! The effect of OAUTHBEARER settings on the requests to an identity provider, which a local server plays.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use client::Credentials;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use runtime::clock;
use sasl::Mechanism;
use serde_json::json;

use super::{SaslServerConfig, credentials, jwt};

const PACKAGE: &str = "org.apache.kafka.common.security";
const TIMEOUT: Duration = Duration::from_mins(1);

type Values<'a> = &'a [(&'a str, &'a str)];
type Load = fn(&Provider, Values<'_>) -> anyhow::Result<()>;

struct Provider {
    url: String,
    token: String,
    /// Each with the time of its arrival.
    requests: Receiver<(Duration, String)>,
}

impl Provider {
    /// Fails the first requests. Then it responds with a document that is both a token response and a JWKS.
    fn start(failures: usize) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let token = jwt::unsigned(&json!({"sub": "node", "exp": clock::now_ms() / 1000 + 3600}));
        let body = json!({"access_token": token, "keys": []}).to_string();
        let (sender, requests) = mpsc::channel();
        thread::spawn(move || {
            for (number, stream) in listener.incoming().enumerate() {
                let mut stream = stream.unwrap();
                if sender
                    .send((clock::monotonic(), read_request(&stream)))
                    .is_err()
                {
                    return;
                }
                let (status, length) = (if number < failures { 503 } else { 200 }, body.len());
                let head =
                    format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {length}");
                drop(stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()));
            }
        });
        Self {
            url,
            token,
            requests,
        }
    }

    fn layers(&self, values: Values<'_>) -> Layers {
        let module = Mechanism::OAuthBearer.login_module();
        let jaas = format!("{module} required clientId=jaas clientSecret=option;");
        let [login, validator] = ["Login", "Validator"]
            .map(|role| format!("{PACKAGE}.oauthbearer.OAuthBearer{role}CallbackHandler"));
        let base = [
            ("sasl.enabled.mechanisms", "OAUTHBEARER"),
            ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
            ("listener.name.l.oauthbearer.sasl.jaas.config", &jaas),
            ("sasl.login.callback.handler.class", &login),
            ("sasl.server.callback.handler.class", &validator),
            ("sasl.oauthbearer.token.endpoint.url", &self.url),
            ("sasl.oauthbearer.jwks.endpoint.url", &self.url),
            ("sasl.oauthbearer.allow.unverified.issuer", "true"),
        ];
        Layers::of(base.into_iter().chain(values.iter().copied()))
    }

    fn listener(&self, values: Values<'_>) -> anyhow::Result<SaslServerConfig> {
        SaslServerConfig::load(&ListenerConfig::new(&self.layers(values), "L"), None)
    }

    fn own_token(&self, values: Values<'_>) -> anyhow::Result<String> {
        let layers = self.layers(values);
        let settings = ListenerConfig::new(&layers, "L");
        let Credentials::Bearer(token) =
            credentials::load(&settings, "sasl.mechanism.inter.broker.protocol")?
        else {
            panic!("OAUTHBEARER has a token");
        };
        Ok(token().expose().to_owned())
    }
}

const AS_SERVER: Load = |provider, values| provider.listener(values).map(drop);
const AS_CLIENT: Load = |provider, values| provider.own_token(values).map(drop);

fn read_request(stream: &TcpStream) -> String {
    let (mut reader, mut request) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut request).unwrap() > "\r\n".len() {}
    let head = request.to_ascii_lowercase();
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    reader
        .take(length.unwrap_or(0))
        .read_to_string(&mut request)
        .unwrap();
    request
}

#[test]
fn a_node_requests_its_token_with_the_configured_credentials_and_scope() {
    let provider = Provider::start(0);
    let configured = [
        ("sasl.oauthbearer.client.credentials.client.id", "node"),
        (
            "sasl.oauthbearer.client.credentials.client.secret",
            "secret",
        ),
        ("sasl.oauthbearer.scope", "kafka"),
    ];
    for (values, user, form) in [
        (&[][..], "jaas:option", "grant_type=client_credentials"),
        (
            &configured[..],
            "node:secret",
            "grant_type=client_credentials&scope=kafka",
        ),
    ] {
        assert_eq!(provider.own_token(values).unwrap(), provider.token);
        let (_, request) = provider.requests.try_recv().unwrap();
        assert!(
            request.contains(&format!("Basic {}\r\n", STANDARD.encode(user))),
            "{request}"
        );
        assert!(request.ends_with(form), "{request}");
    }
}

#[test]
fn the_backoff_doubles_until_its_maximum_has_passed() {
    for (load, first, max) in [
        (
            AS_CLIENT,
            "sasl.login.retry.backoff.ms",
            "sasl.login.retry.backoff.max.ms",
        ),
        (
            AS_SERVER,
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        ),
    ] {
        // The last case has time for its retries only if the backoff is as short as configured.
        for (failures, first_ms, max_ms, succeeds) in [
            (2, 150, 60_000, true),
            (1, 150, 149, false),
            (8, 1, 20_000, true),
        ] {
            let provider = Provider::start(failures);
            let loaded = load(
                &provider,
                &[(first, &first_ms.to_string()), (max, &max_ms.to_string())],
            );
            let times: Vec<_> = provider.requests.try_iter().map(|(time, _)| time).collect();
            assert_eq!(
                (loaded.is_ok(), times.len()),
                (succeeds, failures + usize::from(succeeds)),
                "{first}"
            );
            for (retry, pair) in times.windows(2).enumerate() {
                assert!(
                    pair[1] - pair[0] >= Duration::from_millis(first_ms << retry),
                    "{first}"
                );
            }
        }
    }
}

#[test]
fn keys_are_fetched_again_after_the_refresh_interval() {
    let provider = Provider::start(0);
    let _listener = provider
        .listener(&[("sasl.oauthbearer.jwks.endpoint.refresh.ms", "200")])
        .unwrap();
    let [first, second] = [(); 2].map(|()| provider.requests.recv_timeout(TIMEOUT).unwrap().0);
    assert!(second - first >= Duration::from_millis(200));
}

#[test]
fn only_the_classes_that_are_built_in_are_accepted() {
    let provider = Provider::start(0);
    for (load, setting, built_in) in [
        (AS_SERVER, "sasl.login.class", "authenticator.DefaultLogin"),
        (
            AS_SERVER,
            "sasl.oauthbearer.jwt.validator.class",
            "oauthbearer.BrokerJwtValidator",
        ),
        (
            AS_CLIENT,
            "sasl.oauthbearer.jwt.retriever.class",
            "oauthbearer.ClientCredentialsJwtRetriever",
        ),
        (
            AS_CLIENT,
            "sasl.client.callback.handler.class",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ),
    ] {
        load(&provider, &[(setting, &format!("{PACKAGE}.{built_in}"))]).unwrap();
        let error = load(&provider, &[(setting, "com.example.Own")]).unwrap_err();
        assert!(error.to_string().starts_with(setting), "{error}");
    }
}
