//! OAUTHBEARER (RFC 7628): one message with a token. What makes a token valid is the broker's affair. Pure.

use crate::{Denied, Mechanism, Secret, split_header};

/// The broker's answer to a token that it does not take; the client acknowledges it, and is refused then.
pub const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// The authorization id of a client's message, perhaps an empty one, and its token. Extensions are passed over.
///
/// # Errors
/// It is no such message.
pub fn read(message: &[u8]) -> Result<(&str, &str), Denied> {
    let read = split_header(message).and_then(|(identity, rest)| {
        let pairs = rest.strip_prefix("\x01auth=")?.strip_suffix("\x01\x01")?;
        let (scheme, token) = pairs.split('\x01').next()?.split_once(' ')?;
        scheme
            .eq_ignore_ascii_case("bearer")
            .then(|| (identity, token.trim_start()))
    });
    read.ok_or_else(|| Mechanism::OAuthBearer.denied("malformed"))
}

/// What a client sends.
pub fn message(token: &Secret) -> String {
    format!("n,,\x01auth=Bearer {}\x01\x01", token.expose())
}
