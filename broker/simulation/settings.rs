//! The configuration of the simulated brokers: short times, so that a few seconds hold many failovers.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use super::network::{PORT, address_of};
use super::world::MachineId;
use crate::config::Settings;
use crate::config::effective::Machine;
use crate::config::load::{Inputs, Override, load};
use crate::controller::{ControllerSettings, TopicLimits};
use crate::metadata::config_catalog::ConfigCatalog;

pub(crate) const CLUSTER_ID: &str = "c2ltdWxhdGVkLWNsdXN0ZQ";
pub(crate) const LISTENER: &str = "PLAINTEXT";

/// What all nodes have in common, beside their names.
const COMMON: [(&str, &str); 22] = [
    ("log.dirs", "/data"),
    ("millrace.shards", "1"),
    ("millrace.tail.bytes", "1048576"),
    ("millrace.scrub.bytes.per.second", "0"),
    ("log.cleaner.enable", "false"),
    ("log.segment.bytes", "1048576"),
    ("num.partitions", "2"),
    ("default.replication.factor", "3"),
    ("broker.heartbeat.interval.ms", "400"),
    ("broker.session.timeout.ms", "2000"),
    ("replica.lag.time.max.ms", "1500"),
    ("replica.fetch.wait.max.ms", "500"),
    ("replica.fetch.backoff.ms", "200"),
    ("leader.imbalance.check.interval.seconds", "3"),
    ("unclean.leader.election.interval.ms", "3000"),
    ("offsets.topic.num.partitions", "2"),
    ("offsets.topic.replication.factor", "3"),
    ("transaction.state.log.num.partitions", "2"),
    ("transaction.state.log.replication.factor", "3"),
    ("transaction.state.log.min.isr", "2"),
    ("group.initial.rebalance.delay.ms", "100"),
    ("group.min.session.timeout.ms", "500"),
];

fn settings(own: &[(&str, String)]) -> Settings {
    let common = COMMON
        .iter()
        .map(|(name, value)| (*name, (*value).to_owned()));
    let all = common.chain(own.iter().cloned());
    let overrides = all.map(|(name, value)| Override {
        name: name.to_owned(),
        value,
        flag: "--override",
    });
    let inputs = Inputs {
        mounted_file: PathBuf::from("/nonexistent/server.properties"),
        overrides: overrides.collect(),
        ..Inputs::default()
    };
    let machine = Machine {
        cores: 1,
        memory_bytes: None,
        host_name: || "box".to_owned(),
    };
    load(&inputs, &machine).unwrap().0
}

/// Read once for all seeds.
pub(crate) fn of_broker(id: MachineId) -> Arc<Settings> {
    static ALL: [OnceLock<Arc<Settings>>; 256] = [const { OnceLock::new() }; 256];
    Arc::clone(ALL[usize::from(id)].get_or_init(|| read_for_broker(id)))
}

fn read_for_broker(id: MachineId) -> Arc<Settings> {
    let own = [
        ("process.roles", "broker".to_owned()),
        ("node.id", id.to_string()),
        (
            "listeners",
            format!("{LISTENER}://{}:{PORT}", address_of(id)),
        ),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        (
            "controller.quorum.bootstrap.servers",
            "10.0.0.201:9093".to_owned(),
        ),
    ];
    Arc::new(settings(&own))
}

pub(crate) fn of_controller() -> ControllerSettings {
    let settings = settings(&[("node.id", "200".to_owned())]);
    ControllerSettings {
        node_id: settings.node_id,
        num_partitions: settings.topics.partitions_default,
        default_replication_factor: settings.topics.replication_factor_default,
        delete_topic_enable: settings.topics.delete_enabled,
        limits: TopicLimits {
            topics_max: settings.limits.topics_max as usize,
            partitions_max: settings.limits.partitions_max as usize,
            partitions_per_topic_max: settings.limits.partitions_per_topic_max as usize,
        },
        catalog: ConfigCatalog::new(settings.layers().clone()),
    }
}
