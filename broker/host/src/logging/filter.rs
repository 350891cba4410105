//! Parses log filters. Pure.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Loggers, each with the module path under which its crate logs. Operators use the logger's name, which does not
/// depend on how the source is divided into crates.
const CRATE_TARGETS: [(&str, &str); 13] = [
    ("millrace::control", "millrace_quorum"),
    ("millrace::controller", "millrace_quorum::active"),
    ("millrace::group", "millrace_coordinator::group"),
    ("millrace::host", "millrace_host"),
    ("millrace::limits", "millrace_host::system"),
    ("millrace::logging", "millrace_host::logging"),
    ("millrace::metadata", "millrace_quorum::link"),
    ("millrace::quorum", "millrace_quorum"),
    ("millrace::quorum::observer", "millrace_quorum::link"),
    ("millrace::quorum::raft_driver", "millrace_quorum::driver"),
    ("millrace::security", "millrace_security"),
    ("millrace_raft", "millrace_quorum::driver"),
    ("millrace_storage", "storage"),
];

/// Targets that filters may name from earlier releases, each with the module that now logs their lines.
const MOVED_TARGETS: [(&str, &str); 2] = [
    (
        "tools::cli::cluster::auto_balance",
        "operations::auto_balance",
    ),
    ("tools::scripts", "tools::kafka_scripts"),
];

/// Parses a list of `level` and `target=level`.
pub(super) fn parse(filter: &str) -> Result<EnvFilter, ParseError> {
    // Of two directives for one target, the later one applies.
    let mut directives = for_moved_targets(filter);
    directives.push(filter.to_owned());
    for directive in filter.split(',') {
        for (logger, target) in CRATE_TARGETS {
            if let Some(rest) = directive.trim_start().strip_prefix(logger) {
                directives.push(format!("{target}{rest}"));
            }
        }
    }
    EnvFilter::builder().parse(directives.join(","))
}

/// Repeats each directive that applied to a moved target, or to a module within it, for its present name.
fn for_moved_targets(filter: &str) -> Vec<String> {
    let mut given: Vec<_> = filter
        .split(',')
        .map(|directive| directive.split_once('=').unwrap_or((directive, "trace")))
        .map(|(target, level)| (target.trim(), level))
        .filter(|(target, _)| !target.is_empty())
        .collect();
    given.sort_by_key(|(target, _)| target.len());
    let mut directives = Vec::new();
    for (target, level) in given {
        for (former, present) in MOVED_TARGETS {
            if former.starts_with(target) {
                directives.push(format!("{present}={level}"));
            } else if let Some(rest) = target.strip_prefix(former) {
                directives.push(format!("{present}{rest}={level}"));
            }
        }
    }
    directives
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
    fn a_former_target_applies_to_the_module_that_has_moved() {
        for (filter, logs_info) in [
            ("info", true),
            ("info,tools=warn", false),
            ("warn,tools", true),
            ("warn,tools::cli::cluster=info,tools=off", true),
            (
                "warn,tools::cli::cluster::auto_balance::internal_topics=info",
                true,
            ),
            ("warn,tools::scripts=info", false),
            ("warn,operations::auto_balance=info,tools=off", true),
        ] {
            let subscriber = tracing_subscriber::registry().with(super::parse(filter).unwrap());
            let is_enabled = tracing::subscriber::with_default(
                subscriber,
                || enabled!(target: "operations::auto_balance::internal_topics", Level::INFO),
            );
            assert_eq!(is_enabled, logs_info, "{filter}");
        }
    }
}
