//! The configuration of the simulated brokers: short times, so that a few seconds hold many failovers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use config::effective::Machine;
use config::load::{Inputs, Override, load};
use controller::{ControllerSettings, TopicLimits};
use metadata::config_catalog::ConfigCatalog;

use super::host::LOG_DIRS;
use super::network::{PORT, address_of};
use super::world::MachineId;

pub(crate) const CLUSTER_ID: &str = "c2ltdWxhdGVkLWNsdXN0ZQ";
pub(crate) const LISTENER: &str = "PLAINTEXT";

/// Of the response to a follower where fetch sessions are scarce: a few batches are a backlog.
const SMALL_FETCH_BYTES: i32 = 400;
const MAINTENANCE_INTERVAL: Duration = Duration::from_millis(700);
const SCRUB_BYTES_PER_SECOND: f64 = 1e8;

/// How soon a silent broker leaves the ISR and is fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timeouts {
    Short,
    /// As `Short`, but a leader notices that it is unreachable before its followers lag.
    LongLag,
    /// Later than a coordinator's write times out, as with the default settings.
    Long,
    Default,
}

impl Timeouts {
    /// `broker.session.timeout.ms`.
    pub(crate) fn session(self) -> Duration {
        match self {
            Self::Short | Self::LongLag => Duration::from_secs(2),
            Self::Long | Self::Default => Duration::from_secs(9),
        }
    }

    /// `replica.lag.time.max.ms`.
    pub(crate) fn replica_lag(self) -> Duration {
        match self {
            Self::Short => Duration::from_millis(1_500),
            Self::LongLag => Duration::from_secs(6),
            Self::Long => Duration::from_secs(8),
            Self::Default => Duration::from_secs(30),
        }
    }
}

/// The settings that differ from seed to seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tuning {
    pub(crate) shards: u32,
    pub(crate) directories: usize,
    pub(crate) timeouts: Timeouts,
    pub(crate) mailbox_messages: u32,
    /// Of each shard; `None` leaves the default, as below.
    pub(crate) request_memory_bytes: Option<u64>,
    pub(crate) fetch_sessions: Option<u32>,
    pub(crate) disk_writes_per_second: Option<NonZeroU32>,
    /// Commits choose between journal and segment at random.
    pub(crate) direct_writes_seed: Option<u64>,
    /// The mean time between random moves of replicas to other shards.
    pub(crate) shard_moves_interval: Option<Duration>,
    /// Retention and compaction run.
    pub(crate) has_maintenance: bool,
    pub(crate) cleaner_bytes_per_second: Option<u32>,
    /// `None`: there is no scrubber.
    pub(crate) scrub_interval: Option<Duration>,
    /// Of each store.
    pub(crate) tail_bytes: usize,
    /// Each broker has its own rack, and leaders redirect consumers to it.
    pub(crate) has_racks: bool,
    /// How often coordinators abort the transactions that have timed out; `None` leaves the default.
    pub(crate) abort_interval: Option<Duration>,
    /// `millrace.sick.replica.standby.enable`.
    pub(crate) has_sick_standby: bool,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            shards: 1,
            directories: 1,
            timeouts: Timeouts::Short,
            mailbox_messages: 64,
            request_memory_bytes: None,
            fetch_sessions: None,
            disk_writes_per_second: None,
            direct_writes_seed: None,
            shard_moves_interval: None,
            has_maintenance: false,
            cleaner_bytes_per_second: None,
            scrub_interval: None,
            tail_bytes: 1 << 20,
            has_racks: false,
            abort_interval: None,
            has_sick_standby: true,
        }
    }
}

/// What all nodes have in common, beside their names.
const COMMON: &[(&str, &str)] = &[
    // allows two cleaner threads; each start of a broker sets its own number
    ("millrace.shards", "2"),
    ("millrace.tail.bytes", "1048576"),
    ("millrace.scrub.bytes.per.second", "0"),
    ("log.cleaner.enable", "false"),
    ("log.cleaner.backoff.ms", "300"),
    ("log.cleaner.dedupe.buffer.size", "2097152"),
    ("log.cleaner.threads", "2"),
    ("log.dir.failure.timeout.ms", "3000"),
    ("log.segment.bytes", "1048576"),
    ("num.partitions", "2"),
    ("default.replication.factor", "3"),
    ("broker.heartbeat.interval.ms", "400"),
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

fn settings(timeouts: Timeouts, own: &[(&str, String)]) -> Settings {
    let common = COMMON
        .iter()
        .map(|(name, value)| (*name, (*value).to_owned()));
    let times = [
        ("broker.session.timeout.ms", timeouts.session()),
        ("replica.lag.time.max.ms", timeouts.replica_lag()),
    ];
    let times = times.map(|(name, time)| (name, time.as_millis().to_string()));
    let all = common.chain(times).chain(own.iter().cloned());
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

/// The settings of one start of a broker.
pub(crate) fn of_broker(id: MachineId, tuning: &Tuning) -> Arc<Settings> {
    type Key = (MachineId, Timeouts, usize, Option<u32>, bool);
    thread_local! {
        /// Reading takes longer than many a seed.
        static READ: RefCell<BTreeMap<Key, Settings>> = RefCell::default();
    }
    let mut settings = READ.with_borrow_mut(|read| {
        let entry = read.entry((
            id,
            tuning.timeouts,
            tuning.directories,
            tuning.cleaner_bytes_per_second,
            tuning.has_sick_standby,
        ));
        entry.or_insert_with(|| read_for_broker(id, tuning)).clone()
    });
    // set directly: most of these are below what the table of settings allows
    settings.shards = tuning.shards;
    settings.limits.mailbox_messages = tuning.mailbox_messages;
    settings.limits.disk_writes_per_second = tuning.disk_writes_per_second;
    if let Some(bytes) = tuning.request_memory_bytes {
        settings.limits.request_memory_bytes = bytes * u64::from(tuning.shards);
    }
    if let Some(sessions) = tuning.fetch_sessions {
        settings.limits.fetch_sessions_max = sessions;
        settings.replication.response_bytes_max = SMALL_FETCH_BYTES;
    }
    if tuning.has_maintenance {
        settings.cleaner.enabled = true;
        settings.replication.checkpoint_interval = MAINTENANCE_INTERVAL;
        settings.initial_task_delay = MAINTENANCE_INTERVAL;
        settings.retention_check_interval = MAINTENANCE_INTERVAL;
    }
    if let Some(interval) = tuning.scrub_interval {
        settings.scrub.bytes_per_second = SCRUB_BYTES_PER_SECOND;
        settings.scrub.interval = interval;
        settings.initial_task_delay = MAINTENANCE_INTERVAL;
    }
    if let Some(interval) = tuning.abort_interval {
        settings.transactions.abort_interval = interval;
    }
    settings.rack = tuning.has_racks.then(|| rack_of(id));
    settings.replication.has_rack_aware_selector = tuning.has_racks;
    Arc::new(settings)
}

pub(crate) fn rack_of(broker: MachineId) -> String {
    format!("rack-{broker}")
}

fn read_for_broker(id: MachineId, tuning: &Tuning) -> Settings {
    let mut own = vec![
        ("process.roles", "broker".to_owned()),
        ("node.id", id.to_string()),
        (
            "millrace.sick.replica.standby.enable",
            tuning.has_sick_standby.to_string(),
        ),
        ("log.dirs", LOG_DIRS[..tuning.directories].join(",")),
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
    if let Some(rate) = tuning.cleaner_bytes_per_second {
        own.push(("log.cleaner.io.max.bytes.per.second", rate.to_string()));
    }
    settings(tuning.timeouts, &own)
}

pub(crate) fn of_controller(timeouts: Timeouts) -> ControllerSettings {
    let settings = settings(timeouts, &[("node.id", "200".to_owned())]);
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
