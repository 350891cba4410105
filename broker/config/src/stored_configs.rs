//! Which of the dynamic broker configs in the metadata apply. Apache Kafka's controller stores any value. Pure.

use super::listener_config::LISTENER_PREFIX;
use super::maintenance::{self, MAINTENANCE_BROKERS};
use super::older_releases::raise_to_minimum;
use super::setting::Update;
use super::table;

const STORE_PREFIXES: [&str; 3] = ["ssl.keystore.", "ssl.truststore.", "ssl.key."];
/// These values replace an invalid one. The next lower layer could delete records that the overwritten value retained.
const RETAIN_ALL: [(&str, &str); 3] = [
    ("log.retention.ms", "-1"),
    ("log.retention.bytes", "-1"),
    ("log.cleanup.policy", ""),
];

/// Whether this is a keystore or truststore config without a listener's prefix, which it needs in order to be dynamic.
pub fn lacks_listener(name: &str) -> bool {
    let is_store = STORE_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    is_store && table::find_broker(name).is_some()
}

/// Why a config is invalid whatever the other settings are. `is_default` means that it is for all brokers.
pub fn defect(name: &str, text: &str, is_default: bool) -> Option<String> {
    let setting = table::find_broker(name)?;
    let is_zero = text.trim().parse() == Ok(0);
    let reason = match setting.name {
        _ if setting.update == Update::ReadOnly && !name.starts_with(LISTENER_PREFIX) => {
            "cannot be updated dynamically"
        }
        _ if setting.update == Update::PerBroker && is_default => "needs a broker id",
        _ if lacks_listener(name) => "needs the prefix of a listener",
        "log.retention.ms" if is_zero => "must be unlimited (-1) or, greater than or equal to 1",
        // No client could connect to undo it.
        "max.connections" | "max.connection.creation.rate" if is_zero => "must be at least 1",
        MAINTENANCE_BROKERS if !is_default => {
            "applies to the whole cluster, so it takes no broker id"
        }
        MAINTENANCE_BROKERS if !maintenance::is_valid(text) => "must be a list of broker ids",
        _ => return setting.check(&raise_to_minimum(name, text)).err(),
    };
    Some(reason.to_owned())
}

/// The value that a stored config takes, if any.
pub(crate) fn applied_text(name: &str, text: &str, is_default: bool) -> Option<String> {
    if defect(name, text, is_default).is_none() {
        return Some(raise_to_minimum(name, text));
    }
    let (_, replacement) = RETAIN_ALL.iter().find(|(setting, _)| *setting == name)?;
    Some((*replacement).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_config_that_kafka_would_drop_or_that_blocks_all_clients_does_not_apply() {
        for (name, text, is_default) in [
            ("log.retention.hours", "1", false),
            ("ssl.client.auth", "none", true),
            ("ssl.truststore.type", "PEM", false),
            ("max.connections.per.ip", "1k", true),
            ("max.connections", "0", true),
            ("listener.name.controller.max.connections", "0", false),
        ] {
            assert_eq!(applied_text(name, text, is_default), None, "{name}");
        }
        assert_eq!(
            applied_text("ssl.client.auth", "none", false).unwrap(),
            "none"
        );
    }
}
