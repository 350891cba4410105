//! Validates each configured value against its row. Reports unknown names, invalid and unsupported
//! values, and values that are accepted without their usual effect. Pure.

use super::access::has_authorizer;
use super::cluster;
use super::effective::Listener;
use super::layers::{Given, Layer, Layers};
use super::listener_config::{LISTENER_PREFIX, ListenerConfig};
use super::listeners::SecurityProtocol;
use super::misspellings;
use super::problem::{Notice, Origin, Problem, Severity};
use super::replication::{self, SELECTORS};
use super::setting::{Kind, Setting, Treatment, parse_integer};
use super::table;

/// Returns the problems of individual values, ordered by name and then by precedence.
pub(crate) fn problems(layers: &Layers) -> Vec<Problem> {
    problems_of(layers, |name, given| match table::find_broker(name) {
        Some(setting) => invalid_value(name, setting, given),
        None => fatal_name(layers, name, given),
    })
}

/// Returns the unknown names that, as in Kafka, do not fail the startup.
pub(crate) fn unknown_names(layers: &Layers) -> Vec<Problem> {
    problems_of(layers, |name, given| {
        let is_unknown =
            table::find_broker(name).is_none() && fatal_name(layers, name, given).is_none();
        is_unknown.then(|| unknown_name(name, given))
    })
}

/// An unknown name fails the startup if it starts with [`OWN_PREFIX`], which no file written for Kafka contains, or if
/// it is a misspelt security setting whose correct name is not set too.
fn fatal_name(layers: &Layers, name: &str, given: &Given) -> Option<Problem> {
    if name.starts_with(OWN_PREFIX) {
        return Some(unknown_name(name, given));
    }
    let is_set = |meant: &str| {
        let highest = layers.given(meant).first();
        highest.is_some_and(|given| given.layer > Layer::Fallback)
    };
    let meant = misspellings::security_setting(name)
        .filter(|meant| given.layer < Layer::DynamicCluster && !is_set(meant))?;
    Some(Problem {
        reason: format!(
            "unknown name; did you mean {meant}? A misspelt security setting could leave the node open"
        ),
        ..unknown_name(name, given)
    })
}

const OWN_PREFIX: &str = "millrace.";

/// Apache Kafka's classes whose behaviour is built in.
const BUILT_IN: [&str; 2] = [
    "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory",
];

fn problems_of(
    layers: &Layers,
    problem: impl Fn(&str, &Given) -> Option<Problem> + Copy,
) -> Vec<Problem> {
    layers
        .iter()
        .flat_map(|(name, given)| given.iter().filter_map(move |given| problem(name, given)))
        .collect()
}

fn unknown_name(name: &str, given: &Given) -> Problem {
    Problem {
        origin: Some(given.origin.clone()),
        name: name.to_owned(),
        value: None,
        reason: unknown(name),
    }
}

fn invalid_value(name: &str, setting: &Setting, given: &Given) -> Option<Problem> {
    let reason = match (setting.check(&given.text), setting.treatment) {
        (Err(reason), _) => reason,
        (Ok(()), Treatment::Refused(reason))
            if !is_default(setting, &given.text) && !BUILT_IN.contains(&given.text.trim()) =>
        {
            format!("refused: {reason}")
        }
        (Ok(()), _) => return None,
    };
    Some(Problem {
        origin: Some(given.origin.clone()),
        name: name.to_owned(),
        value: (!setting.is_sensitive()).then(|| given.text.clone()),
        reason,
    })
}

/// Returns the message for an unknown name, with a suggestion if there is a close match.
pub(crate) fn unknown(name: &str) -> String {
    if table::topic().any(|setting| setting.name == name) {
        let synonym = super::rows::topic::broker_synonyms(name).first();
        let hint = synonym.map(|(name, _)| format!(": for all topics write {name}"));
        return format!("is a setting of topics{}", hint.unwrap_or_default());
    }
    match table::nearest(name, table::broker()) {
        Some(near) => format!("unknown name; did you mean {near}?"),
        None => "unknown name; `millrace config --doc` lists all".to_owned(),
    }
}

/// An empty text counts as no value.
fn is_default(setting: &Setting, text: &str) -> bool {
    let text = text.trim();
    let default = setting.default.unwrap_or_default();
    match setting.kind {
        Kind::Bool => text.eq_ignore_ascii_case(default),
        Kind::String
        | Kind::Int
        | Kind::Short
        | Kind::Long
        | Kind::Double
        | Kind::List
        | Kind::Class
        | Kind::Password => text == default || text.is_empty(),
    }
}

/// Returns the notices, one per reason, each with the names that it applies to.
pub(crate) fn notices(layers: &Layers, listeners: &[Listener]) -> Vec<Notice> {
    let mut notices = Vec::new();
    let is_clustered = cluster::is_clustered(layers);

    for (name, list) in layers.iter() {
        let Some(given) = list.first() else { continue };
        if given.origin == Origin::Dynamic {
            continue;
        }
        let found = without_usual_effect(name, given, is_clustered);
        let found = found.or_else(|| {
            let row = table::find_broker(name).filter(|row| !is_default(row, &given.text))?;
            let reason = unused_security(name, row, layers, listeners)
                .or_else(|| unused_by_listener(name, row, layers, listeners))?;
            Some((Severity::Warning, reason.to_owned()))
        });
        if let Some((severity, reason)) = found {
            add(&mut notices, severity, reason, name, &given.origin);
        }
        for overridden in &list[1..] {
            let is_default = overridden.layer <= Layer::Fallback;
            if !is_default && overridden.text.trim() != given.text.trim() {
                add_unused(&mut notices, name, overridden, &given.origin);
            }
        }
    }
    let of = |name| layers.given(name).first();
    if let (Some(dir), Some(dirs)) = (of("log.dir"), of("log.dirs"))
        && dir.layer > Layer::Fallback
        && !dirs.text.trim().is_empty()
    {
        add_unused(&mut notices, "log.dir", dir, &dirs.origin);
    }
    notices
}

/// Returns why a security setting has no effect, if it has none.
fn unused_security(
    name: &str,
    row: &Setting,
    layers: &Layers,
    listeners: &[Listener],
) -> Option<&'static str> {
    let none_has = |has: fn(SecurityProtocol) -> bool| {
        let to_controllers = ListenerConfig::new(layers, &cluster::listener(layers)).protocol();
        !has(to_controllers) && !listeners.iter().any(|listener| has(listener.protocol))
    };
    match row.name {
        own if own.starts_with("ssl.") && none_has(SecurityProtocol::has_tls) => {
            Some("no listener has TLS")
        }
        own if own.starts_with("sasl.") && none_has(SecurityProtocol::has_sasl) => {
            Some("no listener uses SASL")
        }
        "sasl.jaas.config" if name == row.name => {
            Some("it applies only as listener.name.LISTENER.MECHANISM.sasl.jaas.config")
        }
        "super.users" | "allow.everyone.if.no.acl.found" if !has_authorizer(layers) => {
            Some("authorizer.class.name is not set: all operations are allowed")
        }
        _ => None,
    }
}

/// Why a setting with a listener prefix has no effect on that listener, if it has none.
fn unused_by_listener(
    name: &str,
    row: &Setting,
    layers: &Layers,
    listeners: &[Listener],
) -> Option<&'static str> {
    let prefixed = name.strip_prefix(LISTENER_PREFIX)?.to_ascii_uppercase();
    let is_named = |listener: &str| prefixed.starts_with(&format!("{listener}."));
    // A node connects to controllers and brokers with their listeners' settings, also if it does not open those.
    let to_nodes = [cluster::listener(layers), replication::listener(layers)];
    let outbound = to_nodes.iter().find(|listener| is_named(listener));
    let open = listeners
        .iter()
        .filter(|listener| is_named(&listener.endpoint.name))
        .max_by_key(|listener| listener.endpoint.name.len());
    let protocol = match (open, outbound) {
        (Some(listener), _) => listener.protocol,
        (None, Some(listener)) => ListenerConfig::new(layers, listener).protocol(),
        (None, None) => return Some("no effect: this listener is not in listeners"),
    };
    if row.name.starts_with("ssl.") && !protocol.has_tls() {
        Some("no effect: this listener does not use TLS; see listener.security.protocol.map")
    } else if row.name.starts_with("sasl.") && !protocol.has_sasl() {
        Some("no effect: this listener does not use SASL; see listener.security.protocol.map")
    } else {
        None
    }
}

fn without_usual_effect(
    name: &str,
    given: &Given,
    is_clustered: bool,
) -> Option<(Severity, String)> {
    let Some(setting) = table::find_broker(name) else {
        return Some((Severity::Warning, unknown(name)));
    };
    match setting.treatment {
        Treatment::Honoured if !is_clustered && needs_more_brokers(setting, &given.text) => {
            Some((Severity::Warning, MORE_BROKERS.to_owned()))
        }
        Treatment::Honoured if is_unknown_selector(setting, &given.text) => {
            Some((Severity::Warning, UNKNOWN_SELECTOR.to_owned()))
        }
        Treatment::Later(_) if is_default(setting, &given.text) => None,
        Treatment::Honoured | Treatment::Refused(_) => None,
        Treatment::Mapped(reason) => Some((Severity::Info, reason.to_owned())),
        Treatment::Later(reason) | Treatment::Ignored(reason) => {
            Some((Severity::Warning, reason.to_owned()))
        }
    }
}

const MORE_BROKERS: &str = "this broker is alone, as it has no listener for a controller by which \
                            others could join, and a topic cannot have more replicas than there are \
                            brokers: the topics that this is for are not created; write 1";
const UNKNOWN_SELECTOR: &str = "Java classes cannot be loaded; consumers fetch from the leader";

fn is_unknown_selector(setting: &Setting, text: &str) -> bool {
    let text = text.trim();
    setting.name == "replica.selector.class" && !text.is_empty() && !SELECTORS.contains(&text)
}

fn needs_more_brokers(setting: &Setting, text: &str) -> bool {
    setting.name.ends_with("replication.factor")
        && parse_integer(setting, text).is_some_and(|replicas| replicas > 1)
}

fn add_unused(notices: &mut Vec<Notice>, name: &str, unused: &Given, used: &Origin) {
    let reason = format!("not used: {used} counts");
    add(notices, Severity::Info, reason, name, &unused.origin);
}

fn add(notices: &mut Vec<Notice>, severity: Severity, reason: String, name: &str, origin: &Origin) {
    let entry = (name.to_owned(), origin.clone());
    match notices.iter_mut().find(|notice| notice.reason == reason) {
        Some(notice) => notice.names.push(entry),
        None => notices.push(Notice {
            severity,
            names: vec![entry],
            reason,
        }),
    }
}
