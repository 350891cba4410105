//! Parses log filters. Pure.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Loggers that are not named after a module, each with the module that logs its lines. Their names do not depend on
/// how the source is divided into crates.
const ALIASES: [(&str, &str); 16] = [
    ("millrace::control", "millrace_quorum"),
    ("millrace::controller", "millrace_quorum::active"),
    ("millrace::group", "millrace_coordinator::group"),
    ("millrace::limits", "millrace_host::system"),
    ("millrace::logging", "millrace_host::logging"),
    ("millrace::metadata", "millrace_quorum::link"),
    ("millrace::quorum", "millrace_quorum"),
    ("millrace::security", "millrace_security"),
    ("millrace_console", "console"),
    ("millrace_gssapi", "gssapi"),
    ("millrace_operations", "operations"),
    ("millrace_raft", "millrace_quorum::driver"),
    ("millrace_runtime", "runtime"),
    ("millrace_storage", "storage"),
    ("millrace_tier", "tier"),
    ("millrace_tools", "tools"),
];

/// Parses a list of `level` and `target=level`. A target applies to every module and alias that begins with it.
pub(super) fn parse(filter: &str) -> Result<EnvFilter, ParseError> {
    let (mut inherited, mut renamed) = (Vec::new(), Vec::new());
    for directive in filter.split(',') {
        let (target, level) = directive.split_once('=').unwrap_or((directive, "trace"));
        let target = target.trim();
        for (alias, module) in ALIASES {
            if let Some(rest) = target.strip_prefix(alias) {
                renamed.push(format!("{module}{rest}={level}"));
            } else if alias.starts_with(target) && !module.starts_with(target) {
                inherited.push((target.len(), format!("{module}={level}")));
            }
        }
    }
    // Of two directives for one module, the later one applies. So the nearest ancestor's must be the last.
    inherited.sort_by_key(|(ancestor_length, _)| *ancestor_length);
    let inherited = inherited.into_iter().map(|(_, text)| text).collect();
    let directives = [inherited, vec![filter.to_owned()], renamed].concat();
    EnvFilter::builder().parse(directives.join(","))
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::layer::SubscriberExt as _;

    #[test]
    fn a_logger_applies_to_the_crate_that_has_its_code() {
        let filter = super::parse("warn,millrace::quorum=debug,millrace::group=error").unwrap();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            assert!(enabled!(target: "millrace_quorum::link", Level::DEBUG));
            assert!(!enabled!(target: "millrace_coordinator::group::classic", Level::WARN));
            assert!(!enabled!(target: "millrace_security", Level::INFO));
        });
    }

    #[test]
    fn the_loggers_that_stand_for_those_of_kafka_have_an_effect() {
        let filter = "warn,millrace::controller=info,millrace_raft=debug,millrace_storage=error";
        let subscriber = tracing_subscriber::registry().with(super::parse(filter).unwrap());
        tracing::subscriber::with_default(subscriber, || {
            assert!(enabled!(target: "millrace_quorum::active::decision_log", Level::INFO));
            assert!(enabled!(target: "millrace_quorum::driver", Level::DEBUG));
            assert!(!enabled!(target: "millrace_quorum::link", Level::INFO));
            assert!(!enabled!(target: "storage::log", Level::WARN));
        });
    }

    #[test]
    fn millrace_applies_to_every_crate_without_a_level_of_its_own() {
        let filter = "off,millrace_quorum=debug,tier=error,millrace_runtime=info,millrace=warn";
        let subscriber = tracing_subscriber::registry().with(super::parse(filter).unwrap());
        tracing::subscriber::with_default(subscriber, || {
            assert!(enabled!(target: "storage::log", Level::WARN));
            assert!(!enabled!(target: "storage::log", Level::INFO));
            assert!(enabled!(target: "operations::auto_balance", Level::WARN));
            assert!(enabled!(target: "millrace_quorum::link", Level::DEBUG));
            assert!(!enabled!(target: "tier::store", Level::WARN));
            assert!(enabled!(target: "runtime::ring", Level::INFO));
            assert!(!enabled!(target: "hyper", Level::ERROR));
        });
    }

    #[test]
    fn the_later_of_two_aliases_of_a_module_applies() {
        let filter = super::parse("off,millrace::quorum=off,millrace::control=info");
        let subscriber = tracing_subscriber::registry().with(filter.unwrap());
        tracing::subscriber::with_default(subscriber, || {
            assert!(enabled!(target: "millrace_quorum::link", Level::INFO));
        });
    }
}
