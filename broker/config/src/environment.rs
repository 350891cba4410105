//! Environment variables as settings, as Kafka's container images map them: `KAFKA_` (or
//! `KAFKA_CFG_`), then `_` is a dot, `__` an underscore and `___` a dash. `MILLRACE_X` is
//! `millrace.x`. Pure; the variables are a parameter.
//!
//! Unlike a file, the environment also contains unrelated variables (service links, JVM options),
//! so an unknown `KAFKA_` name causes a warning, not an error (`notices`).

use host::logging::loggers::AUDIT;

use super::address::RawAddress;
use super::problem::{Notice, Origin, Severity};

/// The cluster id for a new data directory, in Bitnami's images.
pub(crate) const INITIAL_CLUSTER_ID: &str = "KAFKA_KRAFT_CLUSTER_ID";
/// Names the profile of the client commands. It is no setting.
pub const PROFILE_VARIABLE: &str = "MILLRACE_PROFILE";
/// These variables are translated into a Millrace log filter.
const LOG_VARIABLES: [&str; 2] = ["KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS"];

/// A setting taken from one environment variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) variable: String,
}

/// The kinds of variables, lowest precedence first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    InitialClusterId,
    ClusterId,
    KafkaCfg,
    Kafka,
    Millrace,
}

/// Returns the settings in the environment, lowest precedence first: `KAFKA_CFG_`, `KAFKA_`,
/// `MILLRACE_`.
pub(crate) fn assignments(variables: &[(String, String)]) -> Vec<Assignment> {
    let mut found: Vec<(Precedence, Assignment)> = Vec::new();
    let mut add = |precedence: Precedence, name: String, value: &str, variable: &str| {
        let value = value.to_owned();
        let variable = variable.to_owned();
        found.push((
            precedence,
            Assignment {
                name,
                value,
                variable,
            },
        ));
    };
    for (variable, value) in variables {
        if variable == INITIAL_CLUSTER_ID {
            add(
                Precedence::InitialClusterId,
                "cluster.id".to_owned(),
                value,
                variable,
            );
        } else if variable == "CLUSTER_ID" {
            add(
                Precedence::ClusterId,
                "cluster.id".to_owned(),
                value,
                variable,
            );
        } else if let ("KAFKA_OPTS", Some(path)) = (variable.as_str(), jaas_file(value)) {
            add(
                Precedence::Kafka,
                "millrace.jaas.file".to_owned(),
                path,
                variable,
            );
        } else if variable == PROFILE_VARIABLE
            || is_for_java(variable)
            || is_set_by_platform(variable, value)
        {
        } else if let Some(rest) = variable.strip_prefix("KAFKA_CFG_") {
            add(Precedence::KafkaCfg, property_name(rest), value, variable);
        } else if let Some(rest) = variable.strip_prefix("KAFKA_") {
            add(Precedence::Kafka, property_name(rest), value, variable);
        } else if let Some(rest) = variable.strip_prefix("MILLRACE_") {
            let name = format!("millrace.{}", property_name(rest));
            add(Precedence::Millrace, name, value, variable);
        }
    }
    if let Some(filter) = log_filter(variables) {
        let name = "millrace.log.level".to_owned();
        add(Precedence::Kafka, name, &filter, LOG_VARIABLES[0]);
    }
    found.sort_by_key(|(precedence, _)| *precedence);
    found
        .into_iter()
        .map(|(_, assignment)| assignment)
        .collect()
}

/// The JAAS file among the options for a Java process.
pub(crate) fn jaas_file(options: &str) -> Option<&str> {
    path_property(options, "java.security.auth.login.config")
}

/// The Kerberos configuration among the options for a Java process.
pub fn krb5_conf(options: &str) -> Option<&str> {
    path_property(options, "java.security.krb5.conf")
}

/// A system property that names a file, without the quotes that a shell would remove.
pub(crate) fn path_property<'a>(options: &'a str, name: &str) -> Option<&'a str> {
    system_property(options, name).map(|path| path.trim_matches(['"', '\'']))
}

/// The value of `-Dname=value` among the options for a Java process; the last one counts.
pub fn system_property<'a>(options: &'a str, name: &str) -> Option<&'a str> {
    options.split_whitespace().rev().find_map(|option| {
        let option = if option.starts_with(['"', '\'']) {
            option.trim_matches(['"', '\''])
        } else {
            option
        };
        option
            .strip_prefix("-D")?
            .strip_prefix(name)?
            .strip_prefix('=')
    })
}

fn property_name(upper: &str) -> String {
    let mut name = String::with_capacity(upper.len());
    let mut rest = upper;
    while let Some(c) = rest.chars().next() {
        let underscores = rest.bytes().take_while(|byte| *byte == b'_').count();
        if underscores == 0 {
            name.push(c.to_ascii_lowercase());
            rest = &rest[c.len_utf8()..];
        } else {
            let run = underscores.min(3);
            name.push(['.', '_', '-'][run - 1]);
            rest = &rest[run..];
        }
    }
    name
}

/// Variables for the Java broker's process and for the scripts of container images.
fn is_for_java(variable: &str) -> bool {
    const OTHERS: &[&str] = &[
        "KAFKA_DEBUG",
        "KAFKA_ENABLE_KRAFT",
        "KAFKA_SKIP_KRAFT_STORAGE_INIT",
        "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    ];
    let parts = ["KAFKA_JMX_", "KAFKA_LOG4J_"];
    let is_options = variable.starts_with("KAFKA_") && variable.ends_with("_OPTS");
    is_options || parts.iter().any(|part| variable.starts_with(part)) || OTHERS.contains(&variable)
}

/// Whether the variable was set by the platform: image metadata, or the service links that
/// Kubernetes adds to every pod for a service whose name starts with kafka or millrace.
fn is_set_by_platform(variable: &str, value: &str) -> bool {
    matches!(variable, "KAFKA_HOME" | "KAFKA_VERSION")
        || variable.ends_with("_SERVICE_HOST")
        || variable.contains("_SERVICE_PORT")
        || variable.contains("_PORT_") && (variable.contains("_TCP") || variable.contains("_UDP"))
        || variable.ends_with("_PORT") && value.contains("://")
}

/// Drops empty variables, except for the endpoint identification algorithm, where an empty value
/// disables host name verification.
pub(crate) fn without_empty(variables: &[(String, String)]) -> Vec<(String, String)> {
    let given = variables.iter().filter(|(name, value)| {
        !value.trim().is_empty() || name.ends_with("SSL_ENDPOINT_IDENTIFICATION_ALGORITHM")
    });
    given.cloned().collect()
}

/// Warns about variables that only a Java broker would read.
pub(crate) fn notice(variables: &[(String, String)]) -> Option<Notice> {
    let is_log_filter = log_filter(variables).is_some();
    let unused = variables
        .iter()
        .filter(|(_, value)| jaas_file(value).or_else(|| krb5_conf(value)).is_none());
    let names = unused.map(|(variable, _)| variable);
    let names = names
        .filter(|variable| is_for_java(variable))
        .filter(|variable| !(is_log_filter && LOG_VARIABLES.contains(&variable.as_str())));
    let mut names: Vec<_> = names
        .map(|variable| (variable.clone(), Origin::Environment(variable.clone())))
        .collect();
    names.sort_by(|left, right| left.0.cmp(&right.0));
    (!names.is_empty()).then(|| Notice {
        severity: Severity::Warning,
        names,
        reason: "for a Java process and its container image, without effect here".to_owned(),
    })
}

/// Derives default listeners from the advertised ones, bound to every interface.
pub(crate) fn advertised_listeners(assignments: &[Assignment]) -> Option<Assignment> {
    let mut advertised = assignments.iter().rev();
    let advertised = advertised.find(|assignment| assignment.name == "advertised.listeners")?;
    let listeners = advertised.value.split(',').map(on_every_interface);
    Some(Assignment {
        name: "listeners".to_owned(),
        value: listeners.collect::<Vec<_>>().join(","),
        variable: advertised.variable.clone(),
    })
}

fn on_every_interface(advertised: &str) -> String {
    match (advertised.split_once("://"), RawAddress::split(advertised)) {
        (Some((name, _)), Some(address)) => format!("{}://:{}", name.trim(), address.port),
        _ => advertised.to_owned(),
    }
}

/// Translates Log4j levels into a log filter. Loggers without a counterpart are skipped.
fn log_filter(variables: &[(String, String)]) -> Option<String> {
    let value = |wanted: &str| {
        variables
            .iter()
            .find(|(name, _)| name == wanted)
            .map(|(_, value)| value.as_str())
    };
    let root = value(LOG_VARIABLES[0]).and_then(log_level);
    let loggers = value(LOG_VARIABLES[1])
        .unwrap_or_default()
        .split(',')
        .filter_map(|pair| {
            let (logger, level) = pair.split_once('=')?;
            Some(format!(
                "{}={}",
                log_target(logger.trim())?,
                log_level(level)?
            ))
        });
    let loggers: Vec<String> = loggers.collect();
    if root.is_none() && loggers.is_empty() {
        return None;
    }
    let mut filter = root.unwrap_or("info").to_owned();
    for logger in loggers {
        filter.push(',');
        filter.push_str(&logger);
    }
    Some(filter)
}

fn log_level(level: &str) -> Option<&'static str> {
    match level.trim().to_ascii_uppercase().as_str() {
        "ALL" | "TRACE" => Some("trace"),
        "DEBUG" => Some("debug"),
        "INFO" => Some("info"),
        "WARN" => Some("warn"),
        "ERROR" | "FATAL" => Some("error"),
        "OFF" => Some("off"),
        _ => None,
    }
}

fn log_target(logger: &str) -> Option<&'static str> {
    match logger {
        "kafka" | "org.apache.kafka" => Some("millrace"),
        "kafka.controller" | "org.apache.kafka.controller" => Some("millrace::controller"),
        "kafka.network.RequestChannel$" | "kafka.request.logger" => Some("millrace::api"),
        AUDIT => Some(AUDIT),
        "kafka.log" => Some("millrace_storage"),
        "kafka.log.LogCleaner" => Some("millrace::maintenance::compaction"),
        "org.apache.kafka.raft" => Some("millrace_raft"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(variables: &[(&str, &str)]) -> Vec<(String, String)> {
        let owned: Vec<_> = variables
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        assignments(&owned)
            .into_iter()
            .map(|assignment| (assignment.name, assignment.value))
            .collect()
    }

    fn pair(name: &str, value: &str) -> (String, String) {
        (name.to_owned(), value.to_owned())
    }

    #[test]
    fn underscores_become_dots_underscores_and_dashes() {
        assert_eq!(
            property_name("AUTO_CREATE_TOPICS_ENABLE"),
            "auto.create.topics.enable"
        );
        assert_eq!(property_name("A__B___C"), "a_b-c");
        assert_eq!(property_name("A____B"), "a-.b");
    }

    #[test]
    fn the_plain_prefix_beats_the_alias() {
        let found = map(&[
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_CFG_NUM_PARTITIONS", "2"),
        ]);
        assert_eq!(
            found,
            [pair("num.partitions", "2"), pair("num.partitions", "3")]
        );
    }

    #[test]
    fn own_settings_have_their_own_prefix() {
        assert_eq!(
            map(&[("MILLRACE_TAIL_BYTES", "64MiB")]),
            [pair("millrace.tail.bytes", "64MiB")]
        );
        assert_eq!(map(&[("CLUSTER_ID", "abc")]), [pair("cluster.id", "abc")]);
    }

    #[test]
    fn unrelated_variables_are_ignored() {
        let others = [
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("KAFKA_PORT", "tcp://10.0.0.1:9092"),
            ("KAFKA_PORT_9092_TCP_ADDR", "10.0.0.1"),
            ("KAFKA_SERVICE_HOST", "10.0.0.1"),
            ("MILLRACE_SERVICE_PORT_KAFKA", "9092"),
            ("MILLRACE_HEADLESS_PORT", "tcp://10.0.0.1:9092"),
            ("KAFKA_HEADLESS_SERVICE_HOST", "10.0.0.1"),
            ("PATH", "/bin"),
        ];
        assert_eq!(map(&others), []);
    }

    #[test]
    fn java_variables_get_one_warning() {
        let warning = |variables: &[(&str, &str)]| {
            let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
            let variables: Vec<_> = variables.iter().map(own).collect();
            notice(&variables).map(|notice| notice.to_string())
        };
        let variables = [
            ("KAFKA_JMX_PORT", "9101"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("KAFKA_LOG4J_ROOT_LOGLEVEL", "WARN"),
            ("KAFKA_LOG4J_OPTS", "-Dx"),
            ("KAFKA_NODE_ID", "1"),
        ];
        let expected = "environment KAFKA_HEAP_OPTS, environment KAFKA_JMX_PORT, environment \
                        KAFKA_LOG4J_OPTS: for a Java process and its container image, without \
                        effect here";
        assert_eq!(warning(&variables).as_deref(), Some(expected));
        assert_eq!(warning(&variables[4..]), None);
    }

    #[test]
    fn files_in_java_options_may_be_quoted() {
        let options =
            "-Xmx1g -Djava.security.krb5.conf='/k' \"-Djava.security.auth.login.config=/j\"";
        assert_eq!(
            (krb5_conf(options), jaas_file(options)),
            (Some("/k"), Some("/j"))
        );
        assert!(notice(&[pair("KAFKA_OPTS", "-Djava.security.krb5.conf=/k")]).is_none());
    }

    #[test]
    fn listeners_follow_the_advertised_ones() {
        let advertised = Assignment {
            name: "advertised.listeners".to_owned(),
            value: "A://host:9092,B://[::1]:9093".to_owned(),
            variable: "KAFKA_ADVERTISED_LISTENERS".to_owned(),
        };
        let listeners = advertised_listeners(&[advertised]).unwrap();
        assert_eq!(listeners.value, "A://:9092,B://:9093");
        assert_eq!(advertised_listeners(&[]), None);
    }

    #[test]
    fn log4j_levels_become_a_filter_and_our_own_variable_beats_it() {
        let found = map(&[
            ("MILLRACE_LOG_LEVEL", "trace"),
            ("KAFKA_LOG4J_ROOT_LOGLEVEL", "WARN"),
            (
                "KAFKA_LOG4J_LOGGERS",
                "kafka.controller=DEBUG,com.example=INFO,kafka.log.LogCleaner=OFF",
            ),
        ]);
        let filter = "warn,millrace::controller=debug,millrace::maintenance::compaction=off";
        assert_eq!(
            found,
            [
                pair("millrace.log.level", filter),
                pair("millrace.log.level", "trace")
            ]
        );
    }
}
