//! OAUTHBEARER (RFC 7628): the client sends one message with a token. The broker validates the
//! token itself. Pure.

use crate::{Denied, Mechanism, Secret, split_header};

/// The broker's response to an invalid token. The client acknowledges it, and authentication then
/// fails.
pub const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// Parses a client's message into its authorization id, which may be empty, and its token.
/// Extensions are ignored.
///
/// # Errors
/// The message is malformed.
pub fn read(message: &[u8]) -> Result<(&str, &str), Denied> {
    let read = split_header(message).and_then(|(identity, rest)| {
        if !message.starts_with(b"n,,") && !is_sasl_name(identity) {
            return None;
        }
        let pairs = rest.strip_prefix('\x01')?.strip_suffix("\x01\x01")?;
        let (scheme, token) = auth_value(pairs)?.split_once(' ')?;
        let token = token.trim_start_matches(' ');
        (scheme.eq_ignore_ascii_case("bearer") && is_token(token)).then_some((identity, token))
    });
    read.ok_or_else(|| Mechanism::OAuthBearer.denied("malformed"))
}

/// The value of the last `auth` pair, as in Kafka. Returns `None` if there is none, or if an
/// extension is malformed.
fn auth_value(pairs: &str) -> Option<&str> {
    let is_value_byte = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    let mut auth = None;
    for pair in pairs.split('\x01') {
        let (key, value) = pair.split_once('=')?;
        if !consists_of(key, |byte| byte.is_ascii_alphabetic())
            || !consists_of(value, is_value_byte)
        {
            return None;
        }
        if key == "auth" {
            auth = Some(value);
        }
    }
    auth
}

/// RFC 5801, restricted to ASCII as in Kafka.
fn is_sasl_name(name: &str) -> bool {
    let mut escapes = name.split('=').skip(1);
    consists_of(name, |byte| byte.is_ascii() && byte != 0)
        && escapes.all(|rest| rest.starts_with("2C") || rest.starts_with("3D"))
}

/// RFC 6750, `b64token`.
fn is_token(token: &str) -> bool {
    consists_of(token.trim_end_matches('='), |byte| {
        byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte)
    })
}

/// Whether the text is non-empty and has only allowed bytes.
fn consists_of(text: &str, is_allowed: impl Fn(u8) -> bool) -> bool {
    !text.is_empty() && text.bytes().all(is_allowed)
}

/// Builds the client's message.
pub fn message(token: &Secret) -> String {
    format!("n,,\x01auth=Bearer {}\x01\x01", token.expose())
}
