//! What makes a bearer token valid: its signature by a key of the identity provider, and its claims. Pure.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, crypto};
use serde_json::Value;

/// The provider may have a new key.
pub(super) const UNKNOWN_KEY: &str = "no key of the provider has the token's key id and algorithm";
const MALFORMED: &str = "the token is no JWT";
/// A header is read before anything of the token is known to be true.
const HEADER_BYTES_MAX: usize = 16 << 10;

/// The public keys of an identity provider (RFC 7517), with their ids.
pub(super) struct KeySet(Vec<(Option<String>, DecodingKey)>);

impl fmt::Debug for KeySet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.0.iter().map(|(id, _)| id))
            .finish()
    }
}

impl KeySet {
    /// Keys of other kinds and uses are passed over, shared secrets among them. `None`: the text is no key set.
    pub(super) fn read(text: &str) -> Option<Self> {
        let set: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).ok()?;
        let keys = set["keys"].as_array()?.iter();
        let keys = keys
            .filter(|key| key["use"].is_null() || key["use"] == "sig")
            .filter_map(|key| {
                let jwk: Jwk = serde_json::from_value(key.clone()).ok()?;
                let key = DecodingKey::from_jwk(&jwk).ok()?;
                (key.family() != AlgorithmFamily::Hmac).then_some((jwk.common.key_id, key))
            });
        Some(Self(keys.collect()))
    }

    fn verify(&self, header: &Value, signed: &str, signature: &str) -> Result<(), &'static str> {
        let algorithm = header["alg"]
            .as_str()
            .and_then(|name| name.parse::<Algorithm>().ok());
        let algorithm = algorithm.ok_or("the token is not signed")?;
        let wanted = header["kid"].as_str();
        let mut refusal = UNKNOWN_KEY;
        for (id, key) in &self.0 {
            if (wanted.is_none() || id.as_deref() == wanted)
                && key.family().algorithms().contains(&algorithm)
            {
                if crypto::verify(signature, signed.as_bytes(), key, algorithm).unwrap_or(false) {
                    return Ok(());
                }
                refusal = "the token's signature is wrong";
            }
        }
        Err(refusal)
    }
}

/// What the claims of a token have to say.
#[derive(Debug)]
pub(super) struct Expected {
    pub(super) subject_claim: String,
    pub(super) scope_claim: String,
    pub(super) scopes: Vec<String>,
    /// A signed token has one of these; where there is none, it has none.
    pub(super) audiences: Vec<String>,
    pub(super) issuer: Option<String>,
    pub(super) skew_ms: i64,
}

impl Expected {
    /// The subject of a valid token, and when it expires. Without keys it has to be one without a signature.
    pub(super) fn check(
        &self,
        token: &str,
        keys: Option<&KeySet>,
        now_ms: i64,
    ) -> Result<(String, i64), &'static str> {
        let (signed, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
        let parts = signed
            .split_once('.')
            .filter(|(header, _)| header.len() <= HEADER_BYTES_MAX);
        let (header, claims) = parts.ok_or(MALFORMED)?;
        let header = json(header)
            .filter(|header| header["crit"].is_null())
            .ok_or(MALFORMED)?;
        match keys {
            Some(keys) => keys.verify(&header, signed, signature)?,
            None if header["alg"] == "none" && signature.is_empty() => {}
            None => return Err("the token is signed, and this listener has no keys"),
        }
        let claims = json(claims).ok_or(MALFORMED)?;
        if keys.is_some() {
            self.check_origin(&claims)?;
        }
        let expires_ms = time_ms(&claims["exp"]).ok_or("the token has no exp")?;
        if expires_ms.saturating_add(self.skew_ms) <= now_ms {
            return Err("the token has expired");
        }
        let is_ahead =
            |claim: &str| time_ms(&claims[claim]) > Some(now_ms.saturating_add(self.skew_ms));
        if is_ahead("nbf") || is_ahead("iat") {
            return Err("the token is not valid yet");
        }
        let has = |scope: &String| {
            texts(&claims[&self.scope_claim])
                .flat_map(str::split_whitespace)
                .any(|it| it == scope)
        };
        if !self.scopes.iter().all(has) {
            return Err("the token lacks a required scope");
        }
        let subject = claims[&self.subject_claim]
            .as_str()
            .map(str::trim)
            .filter(|it| !it.is_empty());
        Ok((
            subject.ok_or("the token has no subject")?.to_owned(),
            expires_ms,
        ))
    }

    fn check_origin(&self, claims: &Value) -> Result<(), &'static str> {
        let is_for_us = match self.audiences.as_slice() {
            [] => claims["aud"].is_null(),
            ours => texts(&claims["aud"]).any(|audience| ours.iter().any(|it| it == audience)),
        };
        if !is_for_us {
            return Err("the token's aud is not in sasl.oauthbearer.expected.audience");
        }
        if self
            .issuer
            .as_ref()
            .is_some_and(|issuer| claims["iss"] != *issuer)
        {
            return Err("the token's iss is not sasl.oauthbearer.expected.issuer");
        }
        time_ms(&claims["iat"])
            .map(drop)
            .ok_or("the token has no iat")
    }
}

/// When a token says that it expires; nothing is checked.
pub(super) fn expires_ms(token: &str) -> Option<i64> {
    time_ms(&json(token.split('.').nth(1)?)?["exp"])
}

/// A token with these claims and no signature.
pub(super) fn unsigned(claims: &Value) -> String {
    let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#);
    format!("{header}.{}.", URL_SAFE_NO_PAD.encode(claims.to_string()))
}

fn json(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok()?).ok()
}

#[expect(clippy::cast_possible_truncation, reason = "it saturates")]
fn time_ms(seconds: &Value) -> Option<i64> {
    Some((seconds.as_f64()? * 1000.0) as i64)
}

/// Of a claim that is one text, or a list of them.
fn texts(claim: &Value) -> impl Iterator<Item = &str> {
    claim
        .as_array()
        .into_iter()
        .flatten()
        .chain([claim])
        .filter_map(Value::as_str)
}
