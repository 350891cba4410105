//! Loggers and their levels: the broker-logger resources of `DescribeConfigs` and `IncrementalAlterConfigs`. Pure;
//! `logging` applies the filter.
//!
//! A logger is a log target, which is a module of the program. `root` applies to all that have no level of their
//! own. As in Kafka, levels have Log4j's names and are lost at a restart.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

pub(crate) const ROOT: &str = "root";
/// The logger for authorization decisions, under its name in Kafka.
pub const AUDIT: &str = "kafka.authorizer.logger";
/// The logger for the events of brokers, topics, partitions and the quorum.
pub const CLUSTER: &str = "millrace::cluster";

/// The loggers that can be configured.
const NAMES: [&str; 18] = [
    AUDIT,
    "millrace",
    "millrace::api",
    CLUSTER,
    "millrace::config",
    "millrace::control",
    "millrace::controller",
    "millrace::coordinator",
    "millrace::group",
    "millrace::limits",
    "millrace::metadata",
    "millrace::net",
    "millrace::partition",
    "millrace::shard",
    "millrace::startup",
    "millrace::txn",
    "millrace_raft",
    "millrace_storage",
];
/// Kafka's level names, in the order in which it lists them, and ours. Nothing is logged at FATAL, so it maps to
/// `off`.
const LEVELS: [(&str, &str); 6] = [
    ("DEBUG", "debug"),
    ("ERROR", "error"),
    ("FATAL", "off"),
    ("INFO", "info"),
    ("TRACE", "trace"),
    ("WARN", "warn"),
];

/// The loggers with an explicit level, which always include `root`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loggers {
    levels: BTreeMap<String, &'static str>,
}

impl Loggers {
    /// Parses a configured filter: a list of `level` and `target=level`.
    pub fn read(filter: &str) -> Self {
        let mut levels = BTreeMap::from([(ROOT.to_owned(), "ERROR")]);
        for directive in filter.split(',') {
            let (name, level) = directive.split_once('=').unwrap_or((ROOT, directive));
            let level = level.trim();
            let known = LEVELS
                .iter()
                .find(|(_, ours)| ours.eq_ignore_ascii_case(level));
            if let Some((kafka, _)) = known {
                levels.insert(name.trim().to_owned(), kafka);
            }
        }
        Self { levels }
    }

    /// Every logger with its effective level.
    pub fn all(&self) -> BTreeMap<&str, &'static str> {
        let own = self.levels.keys().map(String::as_str);
        let names = own.chain(NAMES);
        names.map(|name| (name, self.level_of(name))).collect()
    }

    /// The logger's own level, or that of its nearest ancestor. `millrace` is the ancestor of `millrace_storage`.
    fn level_of(&self, name: &str) -> &'static str {
        let mut part = name;
        loop {
            if let Some(level) = self.levels.get(part) {
                return level;
            }
            part = match part.rsplit_once("::").or_else(|| part.split_once('_')) {
                Some((outer, _)) => outer,
                None if part == ROOT => return "ERROR",
                None => ROOT,
            };
        }
    }

    /// Sets a logger's level.
    ///
    /// # Errors
    /// Kafka's text for a logger or a level that does not exist.
    pub fn set(&mut self, name: &str, level: &str) -> Result<(), ApiError> {
        self.check_name(name)?;
        let Some((level, _)) = LEVELS.iter().find(|(kafka, _)| *kafka == level) else {
            let known: Vec<&str> = LEVELS.iter().map(|(kafka, _)| *kafka).collect();
            let known = known.join(", ");
            return Err(invalid(format!(
                "Cannot set the log level of {name} to {level} as it is not a supported log level. \
                 Valid log levels are {known}"
            )));
        };
        self.levels.insert(name.to_owned(), level);
        Ok(())
    }

    /// Removes a logger's own level.
    ///
    /// # Errors
    /// There is no such logger, or it is the root.
    pub fn unset(&mut self, name: &str) -> Result<(), ApiError> {
        self.check_name(name)?;
        if name == ROOT {
            let text = "Removing the log level of the root logger is not allowed";
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        }
        self.levels.remove(name);
        Ok(())
    }

    fn check_name(&self, name: &str) -> Result<(), ApiError> {
        if self.levels.contains_key(name) || NAMES.contains(&name) {
            return Ok(());
        }
        Err(invalid(format!("Logger {name} does not exist!")))
    }

    /// Formats the levels as a log filter.
    pub fn filter(&self) -> String {
        let mut filter = String::new();
        for (name, kafka) in &self.levels {
            let ours = LEVELS.iter().find(|(level, _)| level == kafka);
            let ours = ours.map_or("error", |(_, ours)| ours);
            let separator = if filter.is_empty() { "" } else { "," };
            // writing to a String cannot fail
            let _ = if name == ROOT {
                write!(filter, "{separator}{ours}")
            } else {
                write!(filter, "{separator}{name}={ours}")
            };
        }
        filter
    }
}

fn invalid(text: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(refused: Result<(), ApiError>) -> String {
        refused.unwrap_err().message.unwrap_or_default()
    }

    #[test]
    fn a_filter_is_read_and_written() {
        let loggers = Loggers::read("info, millrace::net=debug,other=trace");
        assert_eq!(loggers.filter(), "millrace::net=debug,other=trace,info");
        assert_eq!(Loggers::read(&loggers.filter()), loggers);
        let all = loggers.all();
        assert_eq!(
            (all[ROOT], all["millrace::net"], all["other"]),
            ("INFO", "DEBUG", "TRACE")
        );
        assert_eq!(all["millrace_storage"], "INFO");
    }

    #[test]
    fn a_part_has_the_level_of_what_is_around_it() {
        let mut loggers = Loggers::read("warn");
        loggers.set("millrace", "TRACE").unwrap();
        assert_eq!(loggers.all()["millrace::net"], "TRACE");
        assert_eq!(loggers.all()["millrace_raft"], "TRACE");
        assert_eq!(loggers.all()[AUDIT], "WARN");
        loggers.set("millrace::net", "FATAL").unwrap();
        assert_eq!(loggers.filter(), "millrace=trace,millrace::net=off,warn");
        loggers.unset("millrace::net").unwrap();
        assert_eq!(loggers.all()["millrace::net"], "TRACE");
    }

    #[test]
    fn unknown_loggers_and_levels_are_refused_in_kafkas_words() {
        let mut loggers = Loggers::read("info");
        let text = message(loggers.set(ROOT, "warn"));
        assert!(
            text.ends_with("Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN"),
            "{text}"
        );
        let text = message(loggers.set("kafka.server.KafkaApis", "WARN"));
        assert_eq!(text, "Logger kafka.server.KafkaApis does not exist!");
        let text = message(loggers.unset(ROOT));
        assert_eq!(
            text,
            "Removing the log level of the root logger is not allowed"
        );
    }
}
