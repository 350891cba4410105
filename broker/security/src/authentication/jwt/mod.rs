//! What makes a bearer token valid: its signature by a key of the identity provider, and its claims. Pure.
//!
//! Kafka has separate validators for signed and unsigned tokens, and their rules differ.

pub(super) mod encoding;

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::jwks::KeySet;

const MALFORMED: &str = "the token is not a JWT";
const NOT_JSON: &str = "the token's header or payload is not valid JSON, or repeats a name";
const EXPIRED: &str = "the token has expired";
const NOT_YET_VALID: &str = "the token is not valid yet";
const NO_SUBJECT: &str = "the token has no subject";
/// The header is parsed before the token has been verified.
const HEADER_BYTES_MAX: usize = 16 << 10;
/// Kafka counts the lifetime of a session in nanoseconds. An `exp` that was written in milliseconds exceeds this.
const LIFETIME_MS_MAX: i64 = i64::MAX / 1_000_000;

/// The requirements on the claims of a token.
#[derive(Debug)]
pub(super) struct ClaimRules {
    pub(super) subject_claim: String,
    pub(super) scope_claim: String,
    /// An unsigned token has all of these.
    pub(super) scopes: Vec<String>,
    /// A signed token must have one of these audiences, or none if the list is empty.
    pub(super) audiences: Vec<String>,
    /// With an empty list of audiences, a token may have any.
    pub(super) allows_any_audience: bool,
    pub(super) issuer: Option<String>,
    pub(super) skew_ms: i64,
}

impl ClaimRules {
    /// The subject of a valid token, and when it expires. Without keys it has to be one without a signature.
    pub(super) fn check(
        &self,
        token: &str,
        keys: Option<&KeySet>,
        now_ms: i64,
    ) -> Result<(String, i64), &'static str> {
        let (subject, expires_ms) = match keys {
            Some(keys) => self.check_signed(&verified_claims(token, keys)?, now_ms)?,
            None => self.check_unsigned(&unsigned_claims(token)?, now_ms)?,
        };
        if expires_ms.saturating_add(self.skew_ms) <= now_ms {
            return Err(EXPIRED);
        }
        if expires_ms.saturating_sub(now_ms) > LIFETIME_MS_MAX {
            return Err("the token's exp is more than 292 years ahead; it must be in seconds");
        }
        Ok((subject, expires_ms))
    }

    fn check_signed(&self, claims: &Value, now_ms: i64) -> Result<(String, i64), &'static str> {
        check_types(claims)?;
        self.check_origin(claims)?;
        check_scopes(&claims[&self.scope_claim])?;
        let expires_ms = whole_seconds_ms(&claims["exp"])?.ok_or("the token has no exp")?;
        let issued_ms = whole_seconds_ms(&claims["iat"])?.ok_or("the token has no iat")?;
        let starts_ms = whole_seconds_ms(&claims["nbf"])?.unwrap_or(0);
        if issued_ms < 0 || issued_ms.max(starts_ms) > expires_ms {
            return Err("the token's iat or nbf is not a time before its exp");
        }
        if starts_ms > now_ms.saturating_add(self.skew_ms) {
            return Err(NOT_YET_VALID);
        }
        let subject = claims[&self.subject_claim].as_str().map(trimmed);
        let subject = subject.filter(|subject| !subject.is_empty());
        Ok((subject.ok_or(NO_SUBJECT)?.to_owned(), expires_ms))
    }

    fn check_unsigned(&self, claims: &Value, now_ms: i64) -> Result<(String, i64), &'static str> {
        let expires_ms = time_ms(&claims["exp"]).ok_or("the token has no exp")?;
        if let Some(issued) = claims.get("iat") {
            let issued_ms = time_ms(issued).filter(|issued_ms| *issued_ms < expires_ms);
            let issued_ms = issued_ms.ok_or("the token's iat is not a time before its exp")?;
            if issued_ms > now_ms.saturating_add(self.skew_ms) {
                return Err(NOT_YET_VALID);
            }
        }
        let scopes = &claims[&self.scope_claim];
        let has = |required: &String| texts(scopes).any(|scope| trimmed(scope) == required);
        if scopes.is_number() || !self.scopes.iter().all(has) {
            return Err("the token's scope is malformed or lacks a required value");
        }
        let subject = claims[&self.subject_claim].as_str();
        let subject = subject.filter(|subject| !trimmed(subject).is_empty());
        Ok((subject.ok_or(NO_SUBJECT)?.to_owned(), expires_ms))
    }

    fn check_origin(&self, claims: &Value) -> Result<(), &'static str> {
        let is_for_us = match self.audiences.as_slice() {
            [] => self.allows_any_audience || claims["aud"].is_null(),
            ours => texts(&claims["aud"])
                .any(|audience| ours.iter().any(|expected| expected == audience)),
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
        Ok(())
    }
}

/// A token whose content type is JWT has another signed token as its payload. Each signature is verified.
fn verified_claims(token: &str, keys: &KeySet) -> Result<Value, &'static str> {
    let decoded = |part: &str| {
        let bytes = encoding::base64(part).ok_or(MALFORMED)?;
        String::from_utf8(bytes).map_err(|_| NOT_JSON)
    };
    let mut token = token.to_owned();
    loop {
        let [header, payload, signature] = parts(&token)?;
        let signed = &token[..header.len() + 1 + payload.len()];
        let header = encoding::json_object(&decoded(header)?).ok_or(NOT_JSON)?;
        check_header(&header)?;
        keys.verify(&header, signed, signature)?;
        let payload = decoded(payload)?;
        let content_type = header["cty"].as_str().map(str::to_ascii_lowercase);
        if !matches!(content_type.as_deref(), Some("jwt" | "application/jwt")) {
            return encoding::json_object(&payload).ok_or(NOT_JSON);
        }
        token = payload;
    }
}

fn unsigned_claims(token: &str) -> Result<Value, &'static str> {
    let [header, payload, signature] = parts(token)?;
    if json(header).ok_or(NOT_JSON)?["alg"] != "none" || !signature.is_empty() {
        return Err("the token is signed, and this listener has no keys");
    }
    json(payload).ok_or(NOT_JSON)
}

fn parts(token: &str) -> Result<[&str; 3], &'static str> {
    let parts: Vec<_> = token.splitn(4, '.').collect();
    let [header, payload, signature] = parts[..] else {
        return Err(MALFORMED);
    };
    if header.len() > HEADER_BYTES_MAX {
        return Err("the token's header is longer than 16 KiB");
    }
    Ok([header, payload, signature])
}

/// The only known extension is `b64` (RFC 7797), and SASL cannot carry the unencoded payload that `false` stands for.
fn check_header(header: &Value) -> Result<(), &'static str> {
    let critical = &header["crit"];
    let are_known = |names: &Vec<Value>| names.iter().all(|name| name == "b64");
    if !(critical.is_null() || critical.as_array().is_some_and(are_known)) || header["b64"] == false
    {
        return Err("the token's header has an unsupported crit or b64");
    }
    let names = ["kid", "cty", "x5t", "x5t#S256"];
    if !names.iter().all(|name| is_optional_text(&header[*name])) {
        return Err("the token's kid, cty or thumbprint is not a string");
    }
    Ok(())
}

/// Kafka rejects a registered claim of the wrong type, also one that it does not use.
fn check_types(claims: &Value) -> Result<(), &'static str> {
    let single = ["sub", "iss", "jti"].map(|name| &claims[name]);
    let audiences = claims["aud"].as_array().into_iter().flatten();
    if !single.into_iter().chain(audiences).all(is_optional_text) {
        return Err("the token's sub, iss, jti or aud is not a string");
    }
    Ok(())
}

fn check_scopes(claim: &Value) -> Result<(), &'static str> {
    let mut seen = BTreeSet::new();
    let are_texts = claim
        .as_array()
        .is_none_or(|all| all.iter().all(Value::is_string));
    let are_distinct = texts(claim)
        .map(trimmed)
        .all(|text| !text.is_empty() && seen.insert(text));
    if are_texts && are_distinct {
        Ok(())
    } else {
        Err("the token has an empty, repeated or malformed scope")
    }
}

/// A missing member is null.
pub(super) fn is_optional_text(member: &Value) -> bool {
    member.is_null() || member.is_string()
}

/// As Java trims: a name that ends in a no-break space is another principal.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c <= ' ')
}

/// Returns the expiry time that a token claims, without validating the token.
pub(super) fn expires_ms(token: &str) -> Option<i64> {
    time_ms(&json(token.split('.').nth(1)?)?["exp"])
}

/// Returns the subject that a token claims, without validating the token.
pub(crate) fn claimed_subject(token: &str) -> Option<String> {
    let claims = json(token.split('.').nth(1)?)?;
    claims["sub"].as_str().map(str::to_owned)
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

/// A time of a signed token, without the fraction of a second; `None` if the claim is missing.
fn whole_seconds_ms(claim: &Value) -> Result<Option<i64>, &'static str> {
    if claim.is_null() {
        return Ok(None);
    }
    let in_range = time_ms(claim).filter(|time_ms| ![i64::MIN, i64::MAX].contains(time_ms));
    let time_ms =
        in_range.ok_or("the token's exp, iat or nbf is not a number, or is out of range")?;
    Ok(Some(time_ms - time_ms % 1000))
}

/// Returns the strings of a claim that is a string or a list of strings.
fn texts(claim: &Value) -> impl Iterator<Item = &str> {
    claim
        .as_array()
        .into_iter()
        .flatten()
        .chain([claim])
        .filter_map(Value::as_str)
}
