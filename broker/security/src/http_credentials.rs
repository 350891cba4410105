//! SASL credentials in the HTTP header `Authorization`: a password as `Basic`, a token as `Bearer`. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use client::Credentials;
use sasl::Secret;

#[derive(Debug)]
pub(crate) enum HttpCredentials {
    Password { user: String, password: Secret },
    Token(Secret),
}

impl HttpCredentials {
    /// `None` if the header is malformed or has another scheme.
    pub(crate) fn parse(header: &Secret) -> Option<Self> {
        let (scheme, value) = header.expose().split_once(' ')?;
        if scheme.eq_ignore_ascii_case("Bearer") {
            return Some(Self::Token(Secret::new(value.trim())));
        }
        if !scheme.eq_ignore_ascii_case("Basic") {
            return None;
        }
        let decoded = Secret::new(String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok()?);
        let (user, password) = decoded.expose().split_once(':')?;
        Some(Self::Password {
            user: user.to_owned(),
            password: Secret::new(password),
        })
    }
}

/// The header for a client's credentials. Kerberos has none.
pub fn header(credentials: &Credentials) -> Option<Secret> {
    Some(Secret::new(match credentials {
        Credentials::Plain { user, password } | Credentials::Scram { user, password, .. } => {
            let pair = Secret::new(format!("{user}:{}", password.expose()));
            format!("Basic {}", STANDARD.encode(pair.expose()))
        }
        Credentials::Bearer(token) => format!("Bearer {}", token().expose()),
        Credentials::Kerberos(_) => return None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_may_have_colons() {
        let credentials = Credentials::Plain {
            user: "al".to_owned(),
            password: Secret::new("a:ü"),
        };
        let parsed = HttpCredentials::parse(&header(&credentials).unwrap());
        let Some(HttpCredentials::Password { user, password }) = parsed else {
            panic!("the header has no password");
        };
        assert_eq!((user.as_str(), password.expose()), ("al", "a:ü"));
    }

    #[test]
    fn other_headers_have_no_credentials() {
        for text in ["", "Basic", "Basic !", "Basic YWw=", "Negotiate YTpi"] {
            assert!(
                HttpCredentials::parse(&Secret::new(text)).is_none(),
                "{text}"
            );
        }
    }
}
