//! Derives the `server.properties` of the Millrace nodes from the configs of the Apache Kafka brokers. Pure.

use std::fmt::Write as _;
use std::path::Path;

use admin::text::join;
use config::listeners::Endpoint;

use super::settings::carried_over;
use super::survey::{KafkaBroker, Survey, Values, elements};
use crate::cli::storage::format_command;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
const LISTENERS: [&str; 2] = ["listeners", "advertised.listeners"];
/// Stands for a host that only the operator knows. It is not a valid host, so a node does not start with it.
const NEW_HOST: &str = "<new host>";

/// The configuration of a Millrace node.
#[derive(Clone, Debug)]
pub(super) struct NodeFile {
    pub(super) role: &'static str,
    pub(super) node_id: i64,
    /// The id of the Apache Kafka node that it succeeds.
    pub(super) replaces: i32,
    /// Listeners still have the old node's hosts.
    pub(super) values: Values,
    /// Whether the values come from another node than the one that it succeeds.
    is_derived: bool,
}

/// A broker for each Apache Kafka broker, and a controller for each voter whose address is known or free to choose.
pub(super) fn node_files(survey: &Survey) -> Vec<NodeFile> {
    let voters = survey.voters();
    let old_ids = survey.brokers.iter().map(|broker| broker.id);
    let highest = i64::from(old_ids.chain(voters.iter().copied()).max().unwrap_or(0));
    // Broker 1 is succeeded by 101, and voter 1 of a dynamic quorum by 201.
    let step = 10_i64.pow(highest.max(10).ilog10() + 1);
    let brokers = survey
        .brokers
        .iter()
        .map(|old| broker(survey, old, i64::from(old.id) + step));
    let controllers = voters.iter().filter_map(|&voter| {
        let is_dynamic = survey.has_dynamic_quorum();
        let node_id = i64::from(voter) + if is_dynamic { 2 * step } else { 0 };
        controller(survey, voter, node_id)
    });
    brokers.chain(controllers).collect()
}

fn broker(survey: &Survey, old: &KafkaBroker, node_id: i64) -> NodeFile {
    let mut file = NodeFile::new(survey, old, "broker", node_id);
    file.keep_listeners(|name| {
        !controller_listeners(old).any(|other| other.eq_ignore_ascii_case(name))
    });
    file
}

/// A dedicated controller does not describe its configs to clients, so a broker's stand in for them.
fn controller(survey: &Survey, voter: i32, node_id: i64) -> Option<NodeFile> {
    let combined = survey.brokers.iter().find(|broker| broker.id == voter);
    let old = combined.or_else(|| survey.brokers.first())?;
    let mut file = NodeFile {
        replaces: voter,
        is_derived: combined.is_none(),
        ..NodeFile::new(survey, old, "controller", node_id)
    };
    file.values.remove("broker.rack");
    file.keep_listeners(|name| {
        combined.is_some()
            && controller_listeners(old).any(|other| other.eq_ignore_ascii_case(name))
    });
    let is_dynamic = survey.has_dynamic_quorum();
    if combined.is_none() {
        let address = if is_dynamic {
            elements(file.values.get(BOOTSTRAP_SERVERS)?.as_deref()).next()?
        } else {
            elements(old.value(VOTERS))
                .find_map(|entry| entry.strip_prefix(&format!("{voter}@")))?
        };
        let listener = format!("{}://{address}", controller_listeners(old).next()?);
        file.set("listeners", listener);
    }
    if is_dynamic {
        file.set("controller.quorum.auto.join.enable", "true");
    }
    Some(file)
}

fn controller_listeners(broker: &KafkaBroker) -> impl Iterator<Item = &str> {
    elements(broker.value("controller.listener.names"))
}

impl NodeFile {
    fn new(survey: &Survey, old: &KafkaBroker, role: &'static str, node_id: i64) -> Self {
        let mut file = Self {
            role,
            node_id,
            replaces: old.id,
            values: carried_over(old),
            is_derived: false,
        };
        file.values.remove("broker.id");
        file.values.remove("cordoned.log.dirs"); // they would refuse the partitions
        file.set("node.id", node_id.to_string());
        file.set("process.roles", role);
        file.set("cluster.id", survey.state.cluster_id.as_str());
        if survey.has_dynamic_quorum() {
            file.values.remove(VOTERS);
            if elements(old.value(BOOTSTRAP_SERVERS)).next().is_none() {
                let addresses =
                    elements(old.value(VOTERS)).filter_map(|voter| Some(voter.split_once('@')?.1));
                file.set(BOOTSTRAP_SERVERS, join(addresses, ","));
            }
        }
        file
    }

    fn set(&mut self, name: &str, value: impl Into<String>) {
        self.values.insert(name.to_owned(), Some(value.into()));
    }

    fn keep_listeners(&mut self, is_kept: impl Fn(&str) -> bool) {
        for name in LISTENERS {
            let list = self.values.remove(name).flatten();
            let kept = elements(list.as_deref())
                .filter(|listener| is_kept(listener.split("://").next().unwrap_or_default()));
            let kept = join(kept, ",");
            if !kept.is_empty() {
                self.set(name, kept);
            }
        }
    }

    pub(super) fn name(&self) -> String {
        format!("{}-{}.properties", self.role, self.node_id)
    }

    /// The command that formats the node, if its file is in `directory`.
    pub(super) fn format_command(&self, directory: Option<&Path>) -> String {
        let file = directory.unwrap_or_else(|| Path::new("")).join(self.name());
        // The file has the cluster id.
        let joins = self.role == "controller" && !self.values.contains_key(VOTERS);
        let option = joins.then(|| String::from("--no-initial-controllers"));
        format_command(Some(&file), option.as_slice())
    }

    pub(super) fn text(&self) -> String {
        let Self {
            role,
            node_id,
            replaces,
            ..
        } = self;
        let keeps_address = *node_id == i64::from(*replaces);
        let mut text = format!(
            "# {}: the Millrace {role} that succeeds node {replaces}.\n",
            self.name()
        );
        text.push_str(if keeps_address {
            "# It takes over that voter's address. Give it empty log directories.\n"
        } else {
            "# Give it its own addresses and empty log directories.\n"
        });
        if self.is_derived {
            text.push_str("# These are a broker's values. Check the old controller's file for policy classes and other settings.\n");
        }
        for (name, value) in &self.values {
            let key = escape(name, &['=', ':', ' ', '#', '!']);
            // writing to a String cannot fail
            let _ = match value {
                None => writeln!(text, "# Copy the value from the old node:\n#{key}="),
                Some(list) if LISTENERS.contains(&name.as_str()) && !keeps_address => {
                    let listeners = elements(Some(list)).map(without_host);
                    writeln!(text, "{key}={}", escape(&join(listeners, ","), &[]))
                }
                Some(value) => writeln!(text, "{key}={}", escape(value.trim(), &[])),
            };
        }
        text
    }
}

/// Replaces the old node's host, which a new node must never advertise.
fn without_host(listener: &str) -> String {
    match Endpoint::parse(listener) {
        Ok(endpoint) if !endpoint.is_on_every_interface() => {
            format!("{}://{NEW_HOST}:{}", endpoint.name, endpoint.port)
        }
        Ok(_) | Err(_) => listener.to_owned(),
    }
}

/// Escapes text for a Java properties file. The result is printable ASCII.
fn escape(text: &str, special: &[char]) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if character == '\\' || special.contains(&character) {
            escaped.extend(['\\', character]);
        } else if character == ' ' || character.is_ascii_graphic() {
            escaped.push(character);
        } else {
            for unit in character.encode_utf16(&mut [0; 2]) {
                // writing to a String cannot fail
                let _ = write!(escaped, "\\u{unit:04x}");
            }
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use protocol::types::Uuid;

    use super::*;
    use operations::state::{Controller, Quorum};

    /// The files for broker and voter 1, and the dedicated voter 2, as a node reads them.
    fn files(
        directory_id: Uuid,
        configs: &[(&str, &str)],
    ) -> BTreeMap<String, BTreeMap<String, String>> {
        let voter = |id| Controller {
            id,
            directory_id,
            is_voter: true,
            last_fetch_age_ms: None,
        };
        let mut survey = Survey {
            brokers: vec![KafkaBroker::example(configs)],
            ..Survey::default()
        };
        survey.state.quorum = Some(Quorum {
            leader: 1,
            controllers: vec![voter(1), voter(2)],
        });
        let parsed = |file: &NodeFile| {
            let properties = config::properties::parse(&file.text()).into_iter();
            (
                file.name(),
                properties
                    .map(|property| (property.name, property.value))
                    .collect(),
            )
        };
        node_files(&survey).iter().map(parsed).collect()
    }

    #[test]
    fn brokers_get_new_ids_and_hosts_and_static_voters_keep_theirs() {
        let rules = "RULE:^CN=(\\w+)é$/$1/,\nDEFAULT";
        let configs = [
            ("ssl.principal.mapping.rules", rules),
            ("ssl.key.password", ""),
            ("num.io.threads", "8"),
            ("cordoned.log.dirs", "*"),
        ];
        let files = files(Uuid::ZERO, &configs);
        let broker = &files["broker-101.properties"];
        assert_eq!(broker["node.id"], "101");
        assert_eq!(broker["process.roles"], "broker");
        assert!(!broker.contains_key("cordoned.log.dirs"));
        assert_eq!(broker["listeners"], "PLAINTEXT://<new host>:9092");
        assert!(Endpoint::parse(&broker["advertised.listeners"]).is_err());
        assert_eq!(broker["ssl.principal.mapping.rules"], rules);
        assert!(!broker.contains_key("ssl.key.password") && !broker.contains_key("num.io.threads"));
        assert_eq!(
            files["controller-1.properties"]["listeners"],
            "CONTROLLER://:9093"
        );
        assert_eq!(
            files["controller-2.properties"]["listeners"],
            "CONTROLLER://other:9093"
        );
    }

    #[test]
    fn controllers_of_a_dynamic_quorum_get_new_ids_and_join() {
        let files = files(Uuid::from_bytes([1; 16]), &[]);
        let controller = &files["controller-202.properties"];
        assert_eq!(controller["listeners"], "CONTROLLER://<new host>:9093");
        assert_eq!(controller[BOOTSTRAP_SERVERS], "old:9093,other:9093");
        assert_eq!(controller["controller.quorum.auto.join.enable"], "true");
        assert!(!controller.contains_key(VOTERS));
    }
}
