//! The configs of a support bundle, without secrets. Pure.
//!
//! Brokers hide only the configs that have the type of a password. A secret may also be part of a URL, or have been put
//! into the wrong config.

use std::collections::BTreeMap;

use admin::cluster::configs::source_name;
use protocol::messages::DescribeConfigsResourceResult;
use serde::Serialize;

use crate::target::profile::{HIDDEN, shown_value};

/// What begins or ends the parts of a URL that can have credentials: user information, path, query, fragment, parameters.
const URL_SECRET_MARKS: [char; 5] = ['@', '/', '?', '#', ';'];
/// In lower case.
const SECRET_VALUE_MARKS: [&str; 5] = [
    "password=",
    "secret=",
    "token=",
    "loginmodule",
    "private key",
];

#[derive(Debug, Serialize)]
pub(super) struct Config {
    pub(super) value: Option<String>,
    source: &'static str,
}

pub(super) type Configs = BTreeMap<String, Config>;

pub(super) fn described_configs(configs: &[DescribeConfigsResourceResult]) -> Configs {
    let shown = configs.iter().map(|config| {
        let value = if config.is_sensitive {
            Some(HIDDEN.to_owned())
        } else {
            let value = config.value.as_deref();
            value.map(|value| shown_config(&config.name, value))
        };
        let source = source_name(config.config_source);
        (config.name.clone(), Config { value, source })
    });
    shown.collect()
}

/// A suspect value is hidden as a whole, since a password may contain any separator.
pub(super) fn shown_config(name: &str, value: &str) -> String {
    let is_url = value.contains("://") || name.rsplit('.').next() == Some("url");
    let without_schemes = value.replace("://", "");
    let lower_case = value.to_lowercase();
    if (is_url
        && without_schemes
            .trim_end_matches('/')
            .contains(URL_SECRET_MARKS))
        || SECRET_VALUE_MARKS
            .iter()
            .any(|mark| lower_case.contains(mark))
    {
        return HIDDEN.to_owned();
    }
    shown_value(name, value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden_wherever_they_are() {
        for (name, value) in [
            ("ssl.key.password", "x"),
            (
                "sasl.oauthbearer.jwks.endpoint.url",
                "https://a:x@host/keys",
            ),
            ("sasl.oauthbearer.jwks.endpoint.url", "host/keys?key=x"),
            (
                "sasl.oauthbearer.expected.issuer",
                "https://a,https://b:x@c",
            ),
            ("sasl.login.class", "a.PlainLoginModule required user_a=x;"),
            ("sasl.oauthbearer.jwks.endpoint.url", "host/x"),
            ("sasl.oauthbearer.expected.issuer", "https://a,https://b/x/"),
            ("broker.rack", "Password=x"),
        ] {
            assert_eq!(shown_config(name, value), HIDDEN, "{value}");
        }
        for (name, value) in [
            ("listeners", "A://host:1,B://[::1]:2"),
            ("controller.quorum.voters", "1@host:9093"),
            ("sasl.oauthbearer.expected.issuer", "https://host:1/"),
            ("log.dirs", "/var/lib/millrace"),
            ("super.users", "User:a@REALM;User:b"),
        ] {
            assert_eq!(shown_config(name, value), value);
        }
    }
}
