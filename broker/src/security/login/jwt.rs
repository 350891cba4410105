//! What makes a bearer token valid: its signature by a key of the identity provider, and its claims. Pure.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::jwks::KeySet;

const MALFORMED: &str = "the token is no JWT";
/// A header is read before anything of the token is known to be true.
const HEADER_BYTES_MAX: usize = 16 << 10;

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
            check_types(&claims)?;
            check_scopes(&claims[&self.scope_claim])?;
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
            .map(trimmed)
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

/// Kafka rejects a registered claim of the wrong type, also one that it does not use.
fn check_types(claims: &Value) -> Result<(), &'static str> {
    let is_text = |claim: &Value| claim.is_null() || claim.is_string();
    let audiences = &claims["aud"];
    let are_texts = ["sub", "iss", "jti"]
        .iter()
        .all(|name| is_text(&claims[*name]))
        && audiences
            .as_array()
            .is_none_or(|all| all.iter().all(Value::is_string));
    if !are_texts {
        return Err("the token's sub, iss, jti or aud is not a string");
    }
    let expires_ms = time_ms(&claims["exp"]).unwrap_or(i64::MAX);
    let is_before_expiry =
        |claim: &Value| claim.is_null() || time_ms(claim).is_some_and(|it| it <= expires_ms);
    let (issued, starts) = (&claims["iat"], &claims["nbf"]);
    match is_before_expiry(issued) && is_before_expiry(starts) && time_ms(issued) >= Some(0) {
        true => Ok(()),
        false => Err("the token's iat or nbf is not a time before its exp"),
    }
}

fn check_scopes(claim: &Value) -> Result<(), &'static str> {
    let mut seen = BTreeSet::new();
    let are_texts = claim
        .as_array()
        .is_none_or(|all| all.iter().all(Value::is_string));
    match are_texts
        && texts(claim)
            .map(trimmed)
            .all(|it| !it.is_empty() && seen.insert(it))
    {
        true => Ok(()),
        false => Err("the token has an empty, repeated or malformed scope"),
    }
}

/// As Java trims: a name that ends in a no-break space is another principal.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c <= ' ')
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
