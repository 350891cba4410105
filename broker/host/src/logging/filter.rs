//! Parses log filters. Pure.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Loggers of the form `millrace::x`, each with the module path under which its crate logs. Operators use the logger's
/// name, which does not depend on how the source is divided into crates.
const CRATE_TARGETS: [(&str, &str); 7] = [
    ("millrace::group", "millrace_coordinator::group"),
    ("millrace::host", "millrace_host"),
    ("millrace::logging", "millrace_host::logging"),
    ("millrace::quorum", "millrace_quorum"),
    ("millrace::quorum::observer", "millrace_quorum::link"),
    ("millrace::quorum::raft_driver", "millrace_quorum::driver"),
    ("millrace::security", "millrace_security"),
];

/// Parses a list of `level` and `target=level`.
pub(super) fn parse(filter: &str) -> Result<EnvFilter, ParseError> {
    let mut directives = vec![filter.to_owned()];
    for directive in filter.split(',') {
        for (logger, target) in CRATE_TARGETS {
            if let Some(rest) = directive.trim_start().strip_prefix(logger) {
                directives.push(format!("{target}{rest}"));
            }
        }
    }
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
}
