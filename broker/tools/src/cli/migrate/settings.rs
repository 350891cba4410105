//! Checks the configs of a cluster's brokers and topics for a migration, with the rules by which Millrace starts. Pure.

use std::collections::BTreeMap;

use admin::text::{join, some_of};
use config::Settings;
use config::effective::Machine;
use config::layers::Layers;
use config::listener_config::{
    EXPECTED_ISSUER, ISSUER_REMEDY, ListenerConfig, accepts_unsigned_tokens, client_auth,
    lacks_issuer,
};
use config::older_releases::{self, CHANGED, Change, ChangedSetting};
use config::setting::{Kind, Treatment};
use config::table;
use sasl::Mechanism;

use super::finding::{Finding, Level, Subject};
use super::survey::{KafkaBroker, Values};

/// The SASL settings that name a class. Only the behaviour of Apache Kafka's own classes is built in.
const SASL_CLASSES: [&str; 4] = [
    "callback.handler.class",
    "sasl.login.class",
    "jwt.retriever.class",
    "jwt.validator.class",
];
const KAFKA_PACKAGE: &str = "org.apache.kafka.";
const SOCKET_BUFFERS: [&str; 2] = ["socket.receive.buffer.bytes", "socket.send.buffer.bytes"];
/// Their size in Kafka's sample file, which few operators have chosen.
const SAMPLE_BUFFER_BYTES: &str = "102400";
const KERNEL_SIZED: &str = "-1";

/// The configs of a broker that its successor gets. Those without effect are dropped. Those that Millrace refuses stay,
/// so that it does not start without, say, the authorizer.
pub(super) fn carried_over(broker: &KafkaBroker) -> Values {
    let mut values = broker.own.clone();
    values.retain(|name, _| reason_to_drop(name).is_none());
    for name in SOCKET_BUFFERS {
        if own_value(broker, name) == Some(SAMPLE_BUFFER_BYTES) {
            values.remove(name);
        }
    }
    for changed in changes_for(broker) {
        let name = changed.broker_name;
        match changed.change {
            Change::Default { old } => {
                values
                    .entry(name.to_owned())
                    .or_insert_with(|| Some(old.to_owned()));
            }
            Change::Minimum { new, .. } => {
                if let Some(Some(value)) = values.get_mut(name)
                    && is_affected(changed, value)
                {
                    *value = new.to_string();
                }
            }
            Change::Replaced { .. } | Change::Removed | Change::Added { .. } => {}
        }
    }
    values
}

fn own_value<'a>(broker: &'a KafkaBroker, name: &str) -> Option<&'a str> {
    broker.own.get(name)?.as_deref().map(str::trim)
}

fn socket_buffer(broker: &KafkaBroker, name: &str) -> Option<Finding> {
    let detail = match own_value(broker, name)? {
        KERNEL_SIZED => return None,
        SAMPLE_BUFFER_BYTES => format!(
            "{name}: the files omit the {SAMPLE_BUFFER_BYTES} of Kafka's sample file, so that the kernel sizes the buffer"
        ),
        bytes => format!(
            "{name}={bytes} is kept, and limits what a connection carries in each round trip; without it, the kernel sizes the buffer"
        ),
    };
    Some(Level::Change.finding(Subject::Settings, detail))
}

fn reason_to_drop(name: &str) -> Option<&'static str> {
    match table::find_broker(name).map(|setting| setting.treatment) {
        None => Some("Millrace has no such setting"),
        Some(Treatment::Ignored(reason) | Treatment::Later(reason)) => Some(reason),
        Some(Treatment::Honoured | Treatment::Mapped(_) | Treatment::Refused(_)) => None,
    }
}

/// The changes since the broker's release.
fn changes_for(broker: &KafkaBroker) -> impl Iterator<Item = &'static ChangedSetting> {
    let release = broker.release();
    CHANGED
        .iter()
        .filter(move |changed| release.is_some_and(|release| release < changed.release))
}

/// Whether a change concerns a setting that has this value.
fn is_affected(changed: &ChangedSetting, value: &str) -> bool {
    match changed.change {
        Change::Minimum { old, new } => value
            .trim()
            .parse()
            .is_ok_and(|value: i64| (old..new).contains(&value)),
        Change::Replaced { .. } | Change::Removed => true,
        Change::Default { .. } | Change::Added { .. } => false,
    }
}

/// `file` has the configs of the broker's successor.
pub(super) fn of_broker(broker: &KafkaBroker, file: &Values) -> Vec<Finding> {
    let mut findings = dropped(broker);
    findings.extend(broker.overriding.iter().filter_map(|name| {
        let value = file.get(name)?.as_deref().unwrap_or("VALUE");
        let id = file.get("node.id")?.as_deref()?;
        let detail = format!(
            "a cluster-wide value outranks {name} in the file; before `migrate run`: kafka-configs --alter --entity-type brokers --entity-name {id} --add-config {name}={value}"
        );
        Some(Level::Action.finding(Subject::Settings, detail))
    }));
    findings.extend(changes_for(broker).filter_map(|changed| changed_setting(broker, changed)));
    findings.extend(
        SOCKET_BUFFERS
            .iter()
            .filter_map(|name| socket_buffer(broker, name)),
    );
    let hidden: Vec<_> = file
        .iter()
        .filter(|(_, value)| value.is_none())
        .map(|(name, _)| name)
        .collect();
    if !hidden.is_empty() {
        let detail = format!(
            "Kafka does not reveal these values, so copy them into the files: {}",
            join(hidden, ", ")
        );
        findings.push(Level::Action.finding(Subject::Settings, detail));
    }
    findings.extend(
        file.iter()
            .filter_map(|(name, value)| custom_sasl_class(name, value.as_deref()?)),
    );
    if let Some(settings) = resolve(broker, file, &mut findings) {
        findings.extend(authentication(&settings, file));
    }
    if findings
        .iter()
        .all(|finding| finding.subject != Subject::Plugins)
    {
        findings.push(Level::Ok.finding(
            Subject::Plugins,
            "no custom Java class is configured on the brokers",
        ));
    }
    findings
}

fn dropped(broker: &KafkaBroker) -> Vec<Finding> {
    let mut by_reason: BTreeMap<(Subject, &str), Vec<&str>> = BTreeMap::new();
    for (name, value) in broker.own.iter().chain(&broker.cluster_wide) {
        let default = table::find_broker(name).and_then(|setting| setting.default);
        let is_default = default.is_some() && value.as_deref() == default;
        if let Some(reason) =
            reason_to_drop(name).filter(|_| !is_default && older_releases::find(name).is_none())
        {
            by_reason
                .entry((subject_of(name), reason))
                .or_default()
                .push(name);
        }
    }
    let finding = |((subject, reason), names): ((Subject, &str), Vec<&str>)| {
        Level::Change.finding(
            subject,
            format!("no effect: {}: {reason}", join(names, ", ")),
        )
    };
    by_reason.into_iter().map(finding).collect()
}

fn changed_setting(broker: &KafkaBroker, changed: &ChangedSetting) -> Option<Finding> {
    let ChangedSetting {
        broker_name: name,
        effect,
        ..
    } = changed;
    let configured = broker
        .cluster_wide
        .get(*name)
        .or_else(|| broker.own.get(*name));
    let detail = match (changed.change, configured) {
        (Change::Default { old }, None) => {
            format!("{name}: {effect}; the files set it to {old}, as before")
        }
        (Change::Added { disabled_by }, None) => {
            format!("{name}: {effect}; set it to {disabled_by} to prevent that")
        }
        (_, Some(value)) if is_affected(changed, value.as_deref().unwrap_or_default()) => {
            format!("{name}: {effect}")
        }
        _ => return None,
    };
    Some(Level::Change.finding(Subject::Settings, detail))
}

fn subject_of(name: &str) -> Subject {
    let is_class = table::find_broker(name).is_some_and(|setting| setting.kind == Kind::Class);
    if is_class
        || [".class.name", ".class", ".reporters"]
            .iter()
            .any(|ending| name.ends_with(ending))
    {
        Subject::Plugins
    } else {
        Subject::Settings
    }
}

fn custom_sasl_class(name: &str, class: &str) -> Option<Finding> {
    let names_class = SASL_CLASSES.iter().any(|ending| name.ends_with(ending));
    let class = class.trim();
    (names_class && !class.is_empty() && !class.starts_with(KAFKA_PACKAGE)).then(|| {
        Level::Blocker.finding(
            Subject::Plugins,
            format!("{name}={class}: Java classes cannot be loaded"),
        )
    })
}

/// Resolves the settings as a starting node does. Each rejected one is reported and then left out, to find all of them.
fn resolve(broker: &KafkaBroker, file: &Values, findings: &mut Vec<Finding>) -> Option<Settings> {
    let machine = Machine {
        cores: 1,
        memory_bytes: None,
        host_name: || String::from("localhost"),
    };
    let mut dynamic = broker.cluster_wide.clone();
    dynamic
        .retain(|name, _| reason_to_drop(name).is_none() && older_releases::find(name).is_none());
    let known = file
        .iter()
        .chain(&dynamic)
        .filter_map(|(name, value)| Some((name.as_str(), value.as_deref()?)));
    let mut values: BTreeMap<&str, &str> = known.collect();
    loop {
        let layers = Layers::of(values.iter().map(|(name, value)| (*name, *value)));
        let problems = match Settings::resolve(layers, &machine) {
            Ok((settings, _)) => {
                findings.extend(
                    values
                        .iter()
                        .filter_map(|(name, value)| other_effect(name, value)),
                );
                return Some(settings);
            }
            Err(problems) => problems,
        };
        let count = values.len();
        for mut problem in problems {
            values.remove(problem.name.as_str());
            problem.origin = None;
            findings.push(Level::Blocker.finding(subject_of(&problem.name), problem.to_string()));
        }
        if values.len() == count {
            return None;
        }
    }
}

/// Reports a setting that Millrace accepts with another meaning.
fn other_effect(name: &str, value: &str) -> Option<Finding> {
    let setting = table::find_broker(name).filter(|_| older_releases::find(name).is_none())?;
    let is_custom_selector =
        name == "replica.selector.class" && !value.is_empty() && !value.starts_with(KAFKA_PACKAGE);
    let reason = if is_custom_selector {
        "Java classes cannot be loaded; consumers fetch from the leader"
    } else if let Treatment::Mapped(reason) = setting.treatment {
        reason
    } else {
        return None;
    };
    Some(Level::Change.finding(subject_of(name), format!("{name}: {reason}")))
}

fn authentication(settings: &Settings, file: &Values) -> Vec<Finding> {
    let subject = Subject::Authentication;
    let mut findings = Vec::new();
    for listener in &settings.listeners {
        let name = &listener.endpoint.name;
        let config = ListenerConfig::new(settings.layers(), name);
        let has_sasl = listener.protocol.has_sasl();
        let mechanisms: Vec<&str> = config
            .list("sasl.enabled.mechanisms")
            .filter(|_| has_sasl)
            .collect();
        let has_certificates =
            listener.protocol.has_tls() && client_auth(&config, has_sasl).is_some();
        let certificates = has_certificates.then_some("client certificates");
        let methods = [listener.protocol.name()]
            .into_iter()
            .chain(certificates)
            .chain(mechanisms.iter().copied());
        findings
            .push(Level::Ok.finding(subject, format!("listener {name}: {}", join(methods, ", "))));
        for mechanism in mechanisms {
            let config = config.for_mechanism(mechanism);
            let problems = mechanism_problem(&config, mechanism, file).into_iter();
            for (level, text) in problems.chain(missing_issuer(&config, mechanism, file)) {
                findings
                    .push(level.finding(subject, format!("listener {name}, {mechanism}: {text}")));
            }
        }
    }
    findings
}

fn mechanism_problem(
    config: &ListenerConfig<'_>,
    name: &str,
    file: &Values,
) -> Option<(Level, &'static str)> {
    let Some(mechanism) = Mechanism::named(name) else {
        return Some((Level::Blocker, "Millrace has no such SASL mechanism"));
    };
    if mechanism == Mechanism::OAuthBearer && accepts_unsigned_tokens(config) {
        return Some((
            Level::Action,
            "it accepts unsigned tokens, which Millrace does only if the JAAS entry has an unsecured... option",
        ));
    }
    let uses_jaas_file = !file.contains_key(&config.own_name("sasl.jaas.config"));
    uses_jaas_file.then_some((
        Level::Action,
        "its login module is in a JAAS file: name that file in millrace.jaas.file",
    ))
}

/// Kafka starts without an expected issuer before 4.4.
fn missing_issuer(
    config: &ListenerConfig<'_>,
    mechanism: &str,
    file: &Values,
) -> Option<(Level, &'static str)> {
    let is_hidden = file
        .iter()
        .any(|(name, value)| name.ends_with(EXPECTED_ISSUER) && value.is_none());
    let is_missing = mechanism == Mechanism::OAuthBearer.name()
        && !accepts_unsigned_tokens(config)
        && lacks_issuer(config)
        && !is_hidden;
    is_missing.then_some((Level::Action, ISSUER_REMEDY))
}

/// Reports the topic configs that have no effect or another one, with the topics that set them.
pub(super) fn of_topics(topics: &BTreeMap<String, BTreeMap<String, String>>) -> Vec<Finding> {
    let mut affected: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
    for (topic, configs) in topics {
        for (name, value) in configs {
            if let Some(effect) = topic_effect(name, value) {
                affected.entry((name, effect)).or_default().push(topic);
            }
        }
    }
    let finding = |((name, effect), topics): ((&str, String), Vec<&str>)| {
        Level::Change.finding(
            Subject::Settings,
            format!("{name} of topic {}: {effect}", some_of(topics)),
        )
    };
    affected.into_iter().map(finding).collect()
}

fn topic_effect(name: &str, value: &str) -> Option<String> {
    if let Some(changed) = older_releases::find(name).filter(|changed| is_affected(changed, value))
    {
        return Some(changed.effect.to_owned());
    }
    let Some(setting) = table::find_topic(name) else {
        return Some(String::from("Millrace has no such setting"));
    };
    match setting.check(value) {
        Err(reason) => Some(format!("the default applies instead: {reason}")),
        Ok(()) => setting.treatment.reason().map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn details(configs: &[(&str, &str)], level: Level) -> Vec<String> {
        let broker = KafkaBroker::example(configs);
        let findings = of_broker(&broker, &carried_over(&broker)).into_iter();
        findings
            .filter(|finding| finding.level == level)
            .map(|finding| finding.detail)
            .collect()
    }

    #[test]
    fn every_custom_class_blocks_and_stays_in_the_file() {
        assert_eq!(details(&[], Level::Blocker), [""; 0]);
        let plugins = [
            ("authorizer.class.name", "com.example.Authorizer"),
            ("create.topic.policy.class.name", "com.example.Policy"),
            (
                "listener.name.plaintext.plain.sasl.server.callback.handler.class",
                "com.example.Ldap",
            ),
        ];
        let blockers = details(&plugins, Level::Blocker);
        assert_eq!(blockers.len(), plugins.len(), "{blockers:?}");
        for (name, _) in plugins {
            assert!(
                blockers.iter().any(|detail| detail.starts_with(name)),
                "{name}"
            );
            assert!(carried_over(&KafkaBroker::example(&plugins)).contains_key(name));
        }
    }

    #[test]
    fn settings_of_kafka_3_keep_their_meaning_or_are_reported() {
        let configs = [
            ("log.segment.bytes", "5000"),
            ("num.io.threads", "64"),
            ("plugin.url", ""),
        ];
        let mut broker = KafkaBroker::example(&configs);
        let file = carried_over(&broker);
        assert_eq!(file["log.segment.bytes"].as_deref(), Some("1048576"));
        assert_eq!(
            file["log.message.timestamp.after.max.ms"].as_deref(),
            Some(older_releases::NO_LIMIT)
        );
        let changes = details(&configs, Level::Change).concat();
        assert!(
            configs.iter().all(|(name, _)| changes.contains(name)),
            "{changes}"
        );
        assert!(!changes.contains("producer.id.expiration.ms"));
        broker.newest_level = older_releases::KAFKA_4_METADATA_VERSION;
        assert!(!carried_over(&broker).contains_key("log.message.timestamp.after.max.ms"));
    }

    #[test]
    fn mechanisms_and_hidden_values_are_reported() {
        let configs = [
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            ("inter.broker.listener.name", "PLAINTEXT"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,AWS_MSK_IAM"),
            ("listener.name.plaintext.plain.sasl.jaas.config", ""),
        ];
        assert_eq!(
            details(&configs, Level::Blocker),
            ["listener PLAINTEXT, AWS_MSK_IAM: Millrace has no such SASL mechanism"]
        );
        let actions = details(&configs, Level::Action);
        assert_eq!(actions.len(), 2, "{actions:?}");
        assert!(
            actions[0].ends_with("plain.sasl.jaas.config")
                && actions[1].contains("SCRAM-SHA-256: its login")
        );
    }

    #[test]
    fn oauth_without_an_expected_issuer_is_reported() {
        let mut configs = vec![
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            ("inter.broker.listener.name", "PLAINTEXT"),
            ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
            ("sasl.enabled.mechanisms", "OAUTHBEARER"),
            (
                "listener.name.plaintext.oauthbearer.sasl.server.callback.handler.class",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            ),
        ];
        assert!(
            details(&configs, Level::Action)
                .concat()
                .contains(EXPECTED_ISSUER)
        );
        configs.push((EXPECTED_ISSUER, "https://login.example.com"));
        assert!(
            !details(&configs, Level::Action)
                .concat()
                .contains(EXPECTED_ISSUER)
        );
    }

    #[test]
    fn only_topic_configs_with_another_effect_are_reported() {
        assert!(topic_effect("segment.bytes", "5000").is_some());
        assert!(topic_effect("message.format.version", "0.10.2").is_some());
        assert_eq!(topic_effect("segment.bytes", "5000000"), None);
        assert_eq!(topic_effect("retention.ms", "1"), None);
    }

    #[test]
    fn the_socket_buffers_of_the_sample_file_are_omitted_and_others_reported() {
        let [receive, send] = SOCKET_BUFFERS;
        let configs = [(receive, "102400"), (send, "65536")];
        let file = carried_over(&KafkaBroker::example(&configs));
        assert!(!file.contains_key(receive) && file.contains_key(send));
        let changes = details(&configs, Level::Change).concat();
        assert!(
            changes.contains("omit the 102400") && changes.contains("=65536 is kept"),
            "{changes}"
        );
        assert!(
            !details(&[(send, "-1")], Level::Change)
                .concat()
                .contains(send)
        );
    }
}
