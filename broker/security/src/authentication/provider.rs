//! Fetches the JWKS and this node's own token from an identity provider, over `https:`, `http:` or
//! `file:`. Shell.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use runtime::clock;
use sasl::Secret;
use sasl::jaas::Module;
use serde_json::Value;
use ureq::Agent;

use super::jwks::KeySet;
use super::jwt;
use super::refreshed::{Backoff, Refreshed};
use crate::http_client;

pub(super) const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const RESPONSE_BYTES_MAX: u64 = 1 << 20;
const SKIPPED_KEYS_LOGGED: usize = 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const FILE_POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn key_set(
    settings: &ListenerConfig<'_>,
    module: &Module,
) -> anyhow::Result<Refreshed<KeySet>> {
    let endpoint = Endpoint::new(settings, JWKS_URL, module)?;
    let interval = settings.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms");
    let backoff = backoff(settings, "sasl.oauthbearer.jwks.endpoint");
    let logged = RefCell::new(Vec::new());
    Refreshed::start(settings.name_of(JWKS_URL), backoff, move || {
        let (text, next) = match &endpoint {
            Endpoint::File(path) => (text_of(File::open(path)?)?, FILE_POLL_INTERVAL),
            Endpoint::Web(agent, url) => (
                text_of(
                    agent
                        .get(url)
                        .call()
                        .with_context(|| route(agent, url))?
                        .into_body()
                        .into_reader(),
                )?,
                interval,
            ),
        };
        ensure!(
            !text.starts_with('\u{feff}'),
            "it begins with a byte order mark; save it as UTF-8 without one"
        );
        let keys = KeySet::read(&text).context(
            "it is not a JSON Web Key Set: expected valid JSON without repeated names, with an array \"keys\" of objects",
        )?;
        if logged.replace(keys.skipped.clone()) != keys.skipped {
            for (kid, reason) in keys.skipped.iter().take(SKIPPED_KEYS_LOGGED) {
                tracing::warn!(
                    ?kid,
                    reason = *reason,
                    "skipped a JWKS key; tokens signed with it are rejected"
                );
            }
        }
        Ok((keys, next))
    })
}

/// Fetches a token with the client credentials grant, and refreshes it at half of its lifetime.
pub(super) fn own_token(
    settings: &ListenerConfig<'_>,
    module: &Module,
) -> anyhow::Result<Refreshed<Secret>> {
    let endpoint = Endpoint::new(settings, TOKEN_URL, module)?;
    let given = |name: &str, option| {
        settings
            .get(&format!("sasl.oauthbearer.{name}"))
            .or_else(|| module.option(option))
    };
    let id = given("client.credentials.client.id", "clientId").unwrap_or_default();
    let secret = given("client.credentials.client.secret", "clientSecret").unwrap_or_default();
    let authorization = Secret::new(format!(
        "Basic {}",
        STANDARD.encode(format!("{id}:{secret}"))
    ));
    let mut form = vec![("grant_type", String::from("client_credentials"))];
    form.extend(given("scope", "scope").map(|scope| ("scope", scope.to_owned())));
    Refreshed::start(
        settings.name_of(TOKEN_URL),
        backoff(settings, "sasl.login"),
        move || match &endpoint {
            Endpoint::File(path) => Ok((
                Secret::new(text_of(File::open(path)?)?.trim()),
                FILE_POLL_INTERVAL,
            )),
            Endpoint::Web(agent, url) => {
                let response = agent
                    .post(url)
                    .header("Authorization", authorization.expose())
                    .send_form(form.clone())
                    .with_context(|| route(agent, url))?;
                let response: Value =
                    serde_json::from_str(&text_of(response.into_body().into_reader())?)?;
                let token = response["access_token"]
                    .as_str()
                    .context("its response has no access_token")?;
                let left_ms = jwt::expires_ms(token)
                    .context("its token has no exp")?
                    .saturating_sub(clock::now_ms());
                let left_ms = u64::try_from(left_ms)
                    .ok()
                    .context("its token has expired")?;
                Ok((Secret::new(token), Duration::from_millis(left_ms / 2)))
            }
        },
    )
}

enum Endpoint {
    File(String),
    Web(Agent, String),
}

impl Endpoint {
    /// As in Kafka, the `ssl.` options of the JAAS module set the trust store. The default is the
    /// system's.
    fn new(settings: &ListenerConfig<'_>, name: &str, module: &Module) -> anyhow::Result<Self> {
        let url = settings
            .get(name)
            .with_context(|| format!("OAUTHBEARER needs {name}"))?;
        if let Some(path) = url.strip_prefix("file:") {
            return Ok(Self::File(
                path.strip_prefix("//").unwrap_or(path).to_owned(),
            ));
        }
        let options = Layers::of(module.options_after(""));
        let config = http_client::config(&options)?
            .https_only(!url.starts_with("http:"))
            .timeout_global(Some(REQUEST_TIMEOUT));
        Ok(Self::Web(config.build().new_agent(), url.to_owned()))
    }
}

/// Names the proxy in the error of a request, since it comes from the environment and no setting shows it.
fn route(agent: &Agent, url: &str) -> String {
    let proxy = agent.config().proxy();
    match proxy.filter(|proxy| url.parse().is_ok_and(|uri| !proxy.is_no_proxy(&uri))) {
        Some(proxy) => format!(
            "request through the proxy {}:{} (from ALL_PROXY, HTTPS_PROXY or HTTP_PROXY; NO_PROXY exempts a host) failed",
            proxy.host(),
            proxy.port()
        ),
        None => "request failed".to_owned(),
    }
}

fn text_of(source: impl Read) -> io::Result<String> {
    io::read_to_string(source.take(RESPONSE_BYTES_MAX))
}

fn backoff(settings: &ListenerConfig<'_>, prefix: &str) -> Backoff {
    Backoff {
        first: settings.millis(&format!("{prefix}.retry.backoff.ms")),
        max: settings.millis(&format!("{prefix}.retry.backoff.max.ms")),
    }
}
