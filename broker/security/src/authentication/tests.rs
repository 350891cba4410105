//! Complete SASL exchanges, frame by frame, and forged or invalid bearer tokens.

use std::time::Duration;

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use aws_lc_rs::{hmac, rand};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use bytes::Bytes;
use config::layers::Layers;
use config::listener_config::ListenerConfig;
use metadata::image::ClusterImage;
use protocol::codec::{Request, Writer};
use protocol::frame::RequestHeader;
use protocol::messages::{
    ApiVersionsRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use sasl::Mechanism;
use serde_json::{Value, json};

use super::jwks::KeySet;
use super::jwt::{self, ClaimRules};
use super::{AuthenticationContext, SaslServerConfig, Session, Step};

fn frame<R: Request>(request: &R, api_version: i16) -> Bytes {
    let mut writer = Writer::new();
    RequestHeader {
        api_key: R::KEY.code(),
        api_version,
        correlation_id: 1,
        client_id: None,
    }
    .encode(&mut writer);
    request.encode(&mut writer, api_version);
    writer.freeze()
}

/// Sends a frame for each word of the script, and returns the results. A number sets the clock, in seconds.
fn run(script: &str) -> String {
    let jaas = format!(
        "{} required user_a=x user_b=y;",
        Mechanism::Plain.login_module()
    );
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("connections.max.reauth.ms", "5000"),
        ("listener.name.l.plain.sasl.jaas.config", &jaas),
    ];
    let config = SaslServerConfig::load(
        &ListenerConfig::new(&Layers::of(settings.into_iter()), "L"),
        None,
    )
    .unwrap();
    let image = ClusterImage::empty("c".into());
    let mut context = AuthenticationContext {
        image: &image,
        tokens: None,
        wall_ms: 0,
        now: Duration::ZERO,
    };
    let (mut session, mut seen) = (Session::new(), Vec::new());
    let handshake = |name: &str, version| {
        frame(
            &SaslHandshakeRequest {
                mechanism: name.to_owned(),
            },
            version,
        )
    };
    for word in script.split(' ') {
        let frame = match word {
            "versions" => frame(&ApiVersionsRequest::default(), 0),
            "request" => frame(&MetadataRequest::default(), 1),
            "PLAIN" | "GSSAPI" => handshake(word, 1),
            "old" => handshake("PLAIN", 0),
            "raw" => Bytes::from("\0a\0x"),
            _ if word.starts_with(':') => frame(
                &SaslAuthenticateRequest {
                    auth_bytes: word.replace(':', "\0").into(),
                },
                1,
            ),
            second => {
                context.now = Duration::from_secs(second.parse().unwrap());
                continue;
            }
        };
        seen.push(match session.process_frame(&frame, &config, context) {
            Ok(Step::Serve) => String::from("served"),
            Ok(Step::Reply(_)) => String::from("ok"),
            Ok(Step::Authenticated(_, user)) => user.to_string(),
            Ok(Step::VerifyTicket(..)) => String::from("ticket"),
            Err(failure) if failure.reply.is_some() => String::from("rejected"),
            Err(_) => String::from("closed"),
        });
    }
    seen.join(" ")
}

#[test]
fn requests_are_served_only_in_an_authenticated_session() {
    for (script, expected) in [
        ("versions PLAIN :a:x request", "served ok User:a served"),
        ("old raw request", "ok User:a served"),
        ("request PLAIN", "closed closed"),
        ("versions versions", "served closed"),
        (":a:x", "closed"),
        ("GSSAPI PLAIN", "rejected closed"),
        ("PLAIN request", "ok closed"),
        ("PLAIN PLAIN", "ok rejected"),
        ("PLAIN :a:y :a:x request", "ok rejected closed closed"),
        ("PLAIN :a:x 5 request", "ok User:a closed"),
        (
            "PLAIN :a:x 9 PLAIN :a:x PLAIN 13 request",
            "ok User:a ok User:a served served",
        ),
        (
            "PLAIN :a:x 2 PLAIN :b:y request",
            "ok User:a ok rejected closed",
        ),
        ("PLAIN :a:x 2 PLAIN request", "ok User:a ok closed"),
    ] {
        assert_eq!(run(script), expected, "{script}");
    }
}

#[test]
fn a_token_needs_the_providers_signature_and_the_right_claims() {
    let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
    let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
    let own = json!({"kty": "EC", "crv": "P-256", "kid": "k", "x": BASE64.encode(x), "y": BASE64.encode(y)});
    let shared = json!({"kty": "oct", "kid": "k", "k": BASE64.encode(x)});
    let keys = KeySet::read(&json!({"keys": [{"kty": "new"}, shared, own]}).to_string()).unwrap();
    let expected = ClaimRules {
        subject_claim: "sub".into(),
        scope_claim: "scope".into(),
        scopes: Vec::new(),
        audiences: vec!["kafka".into()],
        allows_any_audience: false,
        issuer: Some("i".into()),
        skew_ms: 30_000,
    };
    let check = |token: &str| expected.check(token, Some(&keys), 1_000_000);
    let claims = json!({"sub": "olga", "aud": ["x", "kafka"], "iss": "i", "iat": 900, "exp": 980});
    let text = |alg: &str, claims: &Value| {
        [&json!({"alg": alg, "kid": "k"}), claims]
            .map(|part| BASE64.encode(part.to_string()))
            .join(".")
    };
    let sign = |text: String| {
        format!(
            "{text}.{}",
            BASE64.encode(
                pair.sign(&rand::SystemRandom::new(), text.as_bytes())
                    .unwrap()
            )
        )
    };

    let good = sign(text("ES256", &claims));
    assert_eq!(check(&good), Ok((String::from("olga"), 980_000)));
    for end in 0..good.len() {
        assert!(check(&good[..end]).is_err(), "{end}");
    }
    let by_secret = text("HS256", &claims);
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, x), by_secret.as_bytes());
    for forged in [
        jwt::unsigned(&claims),
        format!("{by_secret}.{}", BASE64.encode(tag)),
        sign(text("RS256", &claims)),
    ] {
        assert!(check(&forged).is_err(), "{forged}");
    }
    let wrong = json!({"sub": " ", "aud": "x", "iss": "j", "iat": null, "exp": 970, "nbf": 1031});
    for (claim, value) in wrong.as_object().unwrap() {
        let mut claims = claims.clone();
        claims[claim] = value.clone();
        assert!(check(&sign(text("ES256", &claims))).is_err(), "{claim}");
    }
}
