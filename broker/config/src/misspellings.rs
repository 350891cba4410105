//! Recognizes the unknown names that are misspelt security settings, with which a node would be less protected than its
//! operator expects. Pure.
//!
//! Plugins, container images and clients have names of their own that look similar, such as `ssl.keystore.filename`,
//! `tls.client.auth` and `sasl.mechanism`. So these rules are much stricter than those for a suggestion.

use super::listener_config::LISTENER_PREFIX;
use super::table;

/// Every setting with one of these prefixes is a security setting.
const PREFIXES: [&str; 4] = ["ssl.", "sasl.", "security.", "delegation.token."];
/// Without one of these, a node may admit more clients or grant them more. They are also recognized if a word is
/// missing or text is appended.
const GUARDS: [&str; 9] = [
    "authorizer.class.name",
    "allow.everyone.if.no.acl.found",
    "connections.max.reauth.ms",
    "listener.security.protocol.map",
    "security.inter.broker.protocol",
    "ssl.client.auth",
    "ssl.principal.mapping.rules",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
];
const OTHERS: [&str; 3] = ["listeners", "super.users", "principal.builder.class"];
const SEPARATORS: [char; 3] = ['.', '_', '-'];
const ERRORS_MAX: usize = 2;
/// A word of this length may have two typing errors, and a shorter one only one.
const LONG_WORD_CHARS: usize = 6;

/// The security setting that an unknown name was meant to be.
pub(crate) fn security_setting(unknown: &str) -> Option<String> {
    let name = unknown.to_lowercase();
    let words: Vec<&str> = name.split(SEPARATORS).collect();
    let meant = table::broker()
        .map(|setting| setting.name)
        .filter(|known| is_security(known))
        .filter_map(|known| Some((typing_errors(&words, known)?, known)))
        .min()
        .map(|(_, known)| known)
        .or_else(|| GUARDS.into_iter().find(|guard| is_variant(&words, guard)));
    meant
        .map(str::to_owned)
        .or_else(|| with_listener_prefix(&words))
}

fn is_security(name: &str) -> bool {
    PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || GUARDS.contains(&name)
        || OTHERS.contains(&name)
}

/// `None` if there are too many. One is allowed anywhere, and a second if each word is still recognizable.
fn typing_errors(words: &[&str], known: &str) -> Option<usize> {
    let letters = words.concat();
    let known_letters = known.replace('.', "");
    // This bounds the work for a long name.
    if letters.len().abs_diff(known_letters.len()) > ERRORS_MAX {
        return None;
    }
    let errors = strsim::osa_distance(&letters, &known_letters);
    let is_recognizable = |(word, known): (&&str, &str)| {
        strsim::osa_distance(word, known) <= 1 + usize::from(known.len() >= LONG_WORD_CHARS)
    };
    let has_same_words = words.len() == known.split('.').count()
        && words.iter().zip(known.split('.')).all(is_recognizable);
    (errors <= 1 || (errors <= ERRORS_MAX && has_same_words)).then_some(errors)
}

/// Whether the name is the guard with text appended, or without one of the words after its first.
fn is_variant(words: &[&str], guard: &str) -> bool {
    let whole: Vec<&str> = guard.split('.').collect();
    let lacks = |index: usize| {
        let mut rest = whole.clone();
        rest.remove(index);
        typing_errors(words, &rest.join(".")).is_some()
    };
    words.join(".").starts_with(guard) || (1..whole.len()).any(lacks)
}

/// A listener's own security setting with an error in `listener.name.`.
fn with_listener_prefix(words: &[&str]) -> Option<String> {
    let (&first, mut rest) = words.split_first()?;
    typing_errors(&[first], "listener")?;
    if typing_errors(rest.get(..1)?, "name").is_some() {
        rest = &rest[1..];
    }
    let name = format!("{LISTENER_PREFIX}{}", rest.join("."));
    is_security(table::find_broker(&name)?.name).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_security_settings_are_recognized() {
        let own = "listener.name.clients.ssl.client.auth";
        for (unknown, meant) in [
            ("authorizer.class", "authorizer.class.name"),
            ("authoriser.class", "authorizer.class.name"),
            ("authorizer.classname", "authorizer.class.name"),
            ("AUTHORIZER_CLASS_NAME", "authorizer.class.name"),
            ("ssl.client.auht", "ssl.client.auth"),
            ("ssl.client.authentication", "ssl.client.auth"),
            ("ssl.trustore.location", "ssl.truststore.location"),
            ("superusers", "super.users"),
            ("listener", "listeners"),
            ("connections.max.reauth", "connections.max.reauth.ms"),
            (
                "sasl.oauthbearer.issuer",
                "sasl.oauthbearer.expected.issuer",
            ),
            ("listeners.name.clients.ssl.client.auth", own),
            ("listener.clients.ssl.client.auth", own),
        ] {
            assert_eq!(
                security_setting(unknown).as_deref(),
                Some(meant),
                "{unknown}"
            );
        }
    }

    #[test]
    fn the_names_of_plugins_images_and_clients_are_not() {
        for unknown in [
            "",
            "log.retention.hour",
            "security.protocol",
            "sasl.mechanism",
            "sasl.mechanisms",
            "ssl.ca.location",
            "ssl.key.location",
            "ssl.key.credentials",
            "ssl.keystore.filename",
            "ssl.keystore.pem",
            "ssl.truststore.credentials",
            "keystore.password",
            "tls.client.auth",
            "tls.type",
            "client.listener.name",
            "inter.broker.password",
            "authorizer.zookeeper.url",
            "opa.authorizer.url",
            "strimzi.authorization.client.id",
            "cruise.control.metrics.reporter.ssl.keystore.location",
            "kafka.rest.ssl.client.authentication",
        ] {
            assert_eq!(security_setting(unknown), None, "{unknown}");
        }
    }
}
