//! The effective configuration: typed values, validated individually and against each other. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU32;
use std::path::Path;
use std::path::PathBuf;
use std::time::Duration;

use host::logging::LogFormat;
use host::memory::Budgets;

use super::access::AccessSettings;
use super::cluster::{self, ClusterSettings};
use super::cordoned;
use super::groups::GroupSettings;
use super::internal_topics::InternalTopic;
use super::layers::{Layers, Value};
use super::listener_config::ListenerConfig;
use super::listeners::{Endpoint, SecurityProtocol};
use super::memory;
use super::monitoring::MonitoringSettings;
use super::notices;
use super::problem::{Notice, Origin, Problem};
use super::relations;
use super::replication::ReplicationSettings;
use super::setting::list_elements;
use super::setting::parse_integer;
use super::stored_configs;
use super::tiering::TieringSettings;
use super::topic::TopicConfig;
use super::topic::{DURABILITY, Durability};
use super::transactions::TransactionSettings;
use super::{broker_changes, table};

/// What the configuration has to know about the machine.
#[derive(Clone, Debug)]
pub struct Machine {
    /// Cores that this process may use; at least 1.
    pub cores: u32,
    /// The memory limit of this process, if known.
    pub memory_bytes: Option<u64>,
    /// Returns the host name to advertise for a wildcard listener without an advertised host. It is
    /// called only then, because the DNS lookup may be slow.
    pub host_name: fn() -> String,
}

/// A listener to open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    pub endpoint: Endpoint,
    pub protocol: SecurityProtocol,
    /// Whether this is a controller listener rather than a client listener.
    pub controller: bool,
    /// The advertised address. Port 0 stands for the port that was bound.
    pub advertised_host: String,
    pub advertised_port: u16,
}

/// Resource limits. Each has a row in the settings table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The limit of the process, from which the defaults of the other memory budgets derive.
    pub memory_bytes: u64,
    pub request_bytes_max: u32,
    /// Total over all shards, like the next two fields.
    pub request_memory_bytes: u64,
    pub tail_bytes: u64,
    pub tail_bytes_max: u64,
    /// Whether the tail takes free memory even if no consumer lags. It does unless its size is configured.
    pub tail_fills_share: bool,
    pub producers_max: u64,
    /// Journal size per shard.
    pub journal_bytes: u64,
    pub mailbox_messages: u32,
    pub connections_max: u32,
    pub connection_rate_max: u32,
    pub connections_per_ip_max: u32,
    pub connections_per_ip_overrides: Vec<(String, u32)>,
    pub connection_requests_max: u32,
    /// The same while a connection sends only offset commits.
    pub connection_commits_max: u32,
    /// `None` disables the idle timeout.
    pub connection_idle_max: Option<Duration>,
    pub fetch_bytes_max: u32,
    pub fetch_sessions_max: u32,
    pub describe_partitions_max: u32,
    /// Maximum size of one client metrics push.
    pub telemetry_bytes_max: u32,
    pub decompressed_bytes_max: u32,
    pub topics_max: u32,
    pub partitions_max: u32,
    pub partitions_per_topic_max: u32,
    pub disk_reserve_bytes: u64,
    /// For each log directory. `None` means no limit.
    pub disk_writes_per_second: Option<NonZeroU32>,
}

impl Limits {
    pub fn memory_budgets(&self) -> Budgets {
        Budgets {
            limit: self.memory_bytes,
            tail_max: self.tail_bytes_max,
            idle_max: self.tail_bytes,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketSettings {
    /// `None` leaves the size to the kernel.
    pub send_buffer_bytes: Option<u32>,
    pub receive_buffer_bytes: Option<u32>,
    pub backlog: i32,
}

/// Broker-wide settings for topics.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicSettings {
    pub auto_create: bool,
    pub delete_enabled: bool,
    pub partitions_default: i32,
    pub replication_factor_default: i16,
    /// The configuration of a topic without overrides.
    pub defaults: TopicConfig,
}

/// How logs are compacted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CleanerSettings {
    pub enabled: bool,
    /// How long the cleaner sleeps when no log needs compaction.
    pub backoff: Duration,
    /// At least 1.
    pub threads: usize,
    /// For all threads together, like `bytes_per_second`.
    pub key_bytes_max: usize,
    pub key_load_factor: f64,
    pub bytes_per_second: f64,
}

/// Settings of the background check of sealed segments for corruption.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScrubSettings {
    /// 0 disables scrubbing.
    pub bytes_per_second: f64,
    /// Time between the starts of two full scrubs.
    pub interval: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetadataLogSettings {
    pub snapshot_after_bytes: u64,
}

/// All settings of the node, parsed. `layers` keeps the raw values and their origins.
#[derive(Clone, Debug)]
pub struct Settings {
    pub node_id: i32,
    pub cluster_id: Option<String>,
    pub rack: Option<String>,
    pub listeners: Vec<Listener>,
    /// The first of `log_dirs`, which holds the node's identity.
    pub data_dir: PathBuf,
    pub log_dirs: Vec<PathBuf>,
    pub tiering: TieringSettings,
    pub metadata_dir: PathBuf,
    pub shards: u32,
    pub pin_cores: bool,
    /// How long the shards must be uneven before a replica moves. `None`: no replica moves.
    pub shard_balance_delay: Option<Duration>,
    pub durability: Durability,
    pub limits: Limits,
    pub access: AccessSettings,
    pub sockets: SocketSettings,
    pub topics: TopicSettings,
    pub metadata_log: MetadataLogSettings,
    pub cleaner: CleanerSettings,
    pub scrub: ScrubSettings,
    pub monitoring: MonitoringSettings,
    pub groups: GroupSettings,
    pub group_offsets_topic: InternalTopic,
    pub transaction_state_topic: InternalTopic,
    pub share_state_topic: InternalTopic,
    pub transactions: TransactionSettings,
    pub cluster: ClusterSettings,
    pub replication: ReplicationSettings,
    pub producer_id_expiration: Duration,
    pub producer_id_expiration_check_interval: Duration,
    pub retention_check_interval: Duration,
    /// Delay before the first retention check.
    pub initial_task_delay: Duration,
    pub shutdown_timeout: Duration,
    pub tls_files_check_interval: Duration,
    pub log_filter: String,
    pub log_format: LogFormat,
    machine: Machine,
    layers: Layers,
}

impl Settings {
    /// Validates and parses all values.
    ///
    /// # Errors
    /// Every problem found, in the order of names.
    pub fn resolve(layers: Layers, machine: &Machine) -> Result<(Self, Vec<Notice>), Vec<Problem>> {
        let mut problems = notices::problems(&layers);
        let mut listeners = Vec::new();
        if problems.is_empty() {
            listeners = relations::listeners(&layers, machine, &mut problems);
            relations::check(&layers, &mut problems);
        }
        if !problems.is_empty() {
            // An unknown name may be a misspelling that explains one of the problems.
            problems.extend(notices::unknown_names(&layers));
            return Err(problems);
        }
        let notices = notices::notices(&layers, &listeners);
        Ok((Self::read(layers, machine.clone(), listeners), notices))
    }

    /// The settings of a running broker with these dynamic configs. The invalid ones are left out, and returned as
    /// problems. The controller or an earlier version may have accepted them, or the static settings may have changed.
    /// If the invalid ones cannot be told from the others, the settings stay as they are.
    pub fn with_dynamic(
        &self,
        cluster: &BTreeMap<String, String>,
        broker: &BTreeMap<String, String>,
    ) -> (Self, Vec<Problem>) {
        let defects = |configs: &BTreeMap<String, String>, is_default| -> Vec<Problem> {
            let problems = configs.iter().filter_map(|(name, text)| {
                Some(Problem {
                    reason: stored_configs::defect(name, text, is_default)?,
                    origin: Some(Origin::Dynamic),
                    name: name.clone(),
                    value: None,
                })
            });
            problems.collect()
        };
        let mut ignored = [defects(cluster, true), defects(broker, false)].concat();
        let (mut cluster, mut broker) = (cluster.clone(), broker.clone());
        loop {
            let layers = self.layers.with_dynamic(&cluster, &broker);
            let problems = match Self::resolve(layers, &self.machine) {
                Ok((settings, _)) => return (settings, ignored),
                Err(problems) => problems,
            };
            let can_retry = broker_changes::remove_causes(&mut cluster, &mut broker, &problems);
            ignored.extend(problems.into_iter().filter(|problem| {
                table::find_broker(&problem.name).is_some() // an unknown name is only a hint
            }));
            if !can_retry {
                return (self.clone(), ignored);
            }
        }
    }

    /// Returns the effective value of a broker setting, with its source and origin.
    pub fn value_of(&self, name: &str) -> Option<Value<'_>> {
        self.layers.value_of(name)
    }

    /// Returns the configured names that match no setting.
    pub fn unknown_names(&self) -> Vec<Problem> {
        notices::unknown_names(&self.layers)
    }

    pub fn layers(&self) -> &Layers {
        &self.layers
    }

    /// Listeners for clients, in the order given.
    pub fn client_listeners(&self) -> impl Iterator<Item = &Listener> {
        self.listeners
            .iter()
            .filter(|listener| !listener.controller)
    }

    /// The listeners shown at startup: the client listeners, or the controller listeners of a
    /// dedicated controller.
    pub fn shown_listeners(&self) -> impl Iterator<Item = &Listener> {
        self.listeners
            .iter()
            .filter(|listener| listener.controller != self.cluster.has_broker)
    }

    /// Whether a listener is for other nodes, which broker-wide limits must not lock out. That is a
    /// controller listener, or the inter-broker listener if clients have another one.
    pub fn is_inter_node(&self, listener: &Listener) -> bool {
        listener.controller
            || (listener.endpoint.name == self.replication.listener
                && self.client_listeners().count() > 1)
    }

    /// Returns a limit that is set with this listener's prefix.
    pub fn listener_limit(&self, listener: &Listener, name: &str) -> Option<u32> {
        ListenerConfig::new(&self.layers, &listener.endpoint.name)
            .own(name)?
            .parse()
            .ok()
    }

    /// The data directories other than the first.
    pub fn additional_dirs(&self) -> &[PathBuf] {
        if self.cluster.has_broker {
            &self.log_dirs[1..]
        } else {
            &[]
        }
    }

    /// Whether the directory with this absolute path is cordoned, and so gets no new partitions.
    pub fn is_cordoned(&self, path: &Path) -> bool {
        let named = Reader {
            layers: &self.layers,
        }
        .text(cordoned::CORDONED_LOG_DIRS);
        cordoned::contains(named, path)
    }

    /// Divides a broker-wide amount among the shards.
    pub fn per_shard(&self, amount: u64) -> usize {
        usize::try_from(amount / u64::from(self.shards)).unwrap_or(usize::MAX)
    }

    fn read(layers: Layers, machine: Machine, listeners: Vec<Listener>) -> Self {
        let read = Reader { layers: &layers };
        let log_dirs: Vec<_> = list_elements(read.data_dir()).map(PathBuf::from).collect();
        let data_dir = log_dirs.first().cloned().unwrap_or_default();
        let shards = match read.u32("millrace.shards") {
            0 if !cluster::has_broker(&read) => 1, // a dedicated controller barely uses its shard
            0 => machine.cores.max(1),
            count => count,
        };
        Self {
            node_id: read.node_id(),
            cluster_id: read.optional("cluster.id"),
            rack: read.optional("broker.rack"),
            listeners,
            metadata_dir: read
                .optional("metadata.log.dir")
                .filter(|_| cluster::has_controller(&read)) // only controllers keep a metadata log
                .map_or_else(|| data_dir.clone(), PathBuf::from),
            data_dir,
            log_dirs,
            tiering: TieringSettings::read(&read),
            shards,
            pin_cores: read.bool("millrace.pin.cores"),
            durability: Durability::from_name(read.text(DURABILITY)),
            limits: read.limits(),
            access: AccessSettings::read(&layers),
            sockets: SocketSettings {
                send_buffer_bytes: read.positive("socket.send.buffer.bytes"),
                receive_buffer_bytes: read.positive("socket.receive.buffer.bytes"),
                backlog: read.i32("socket.listen.backlog.size"),
            },
            topics: read.topics(),
            metadata_log: MetadataLogSettings {
                snapshot_after_bytes: read.u64("metadata.log.max.record.bytes.between.snapshots"),
            },
            groups: GroupSettings::read(&read),
            group_offsets_topic: InternalTopic::group_offsets(&read),
            transaction_state_topic: InternalTopic::transaction_state(&read),
            share_state_topic: InternalTopic::share_state(&read),
            transactions: TransactionSettings::read(&read),
            cluster: ClusterSettings::read(&read),
            replication: ReplicationSettings::read(&read),
            cleaner: read.cleaner(shards),
            monitoring: MonitoringSettings::read(&read),
            scrub: read.scrub(),
            shard_balance_delay: (read.bool("millrace.shard.balance.enable"))
                .then(|| read.duration("millrace.shard.balance.delay.ms")),
            producer_id_expiration: read.duration("producer.id.expiration.ms"),
            producer_id_expiration_check_interval: read
                .duration("producer.id.expiration.check.interval.ms"),
            retention_check_interval: read.duration("log.retention.check.interval.ms"),
            initial_task_delay: read.duration("log.initial.task.delay.ms"),
            shutdown_timeout: read.duration("millrace.shutdown.timeout.ms"),
            tls_files_check_interval: read.duration("millrace.tls.files.check.interval.ms"),
            log_filter: read.text("millrace.log.level").to_owned(),
            log_format: match read.text("millrace.log.format") {
                "json" => LogFormat::Json,
                _ => LogFormat::Text,
            },
            machine,
            layers,
        }
    }
}

/// Parses validated values. Parsing cannot fail for a value that has passed validation.
pub struct Reader<'a> {
    pub layers: &'a Layers,
}

/// Omits the values, which include passwords.
impl fmt::Debug for Reader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}

impl<'a> Reader<'a> {
    pub fn text(&self, name: &str) -> &'a str {
        self.layers
            .value_of(name)
            .map_or("", |value| value.text.trim())
    }

    /// None when there is no value, or an empty one.
    pub fn optional(&self, name: &str) -> Option<String> {
        Some(self.text(name))
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
    }

    pub fn long(&self, name: &str) -> i64 {
        let number = table::find_broker(name).and_then(|row| parse_integer(row, self.text(name)));
        debug_assert!(number.is_some(), "{name} is a number in the table");
        number.unwrap_or(0)
    }

    /// The data directories. `log.dirs` takes precedence over `log.dir`.
    pub fn data_dir(&self) -> &'a str {
        match self.text("log.dirs") {
            "" => self.text("log.dir"),
            dirs => dirs,
        }
    }

    pub fn node_id(&self) -> i32 {
        if self.layers.is_given("node.id") || self.long("broker.id") < 0 {
            self.i32("node.id")
        } else {
            self.i32("broker.id")
        }
    }

    pub fn bool(&self, name: &str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    pub fn i32(&self, name: &str) -> i32 {
        i32::try_from(self.long(name)).unwrap_or(i32::MAX)
    }

    fn u32(&self, name: &str) -> u32 {
        u32::try_from(self.long(name)).unwrap_or(0)
    }

    pub fn u64(&self, name: &str) -> u64 {
        u64::try_from(self.long(name)).unwrap_or(0)
    }

    fn positive(&self, name: &str) -> Option<u32> {
        u32::try_from(self.long(name))
            .ok()
            .filter(|number| *number > 0)
    }

    pub fn duration(&self, name: &str) -> Duration {
        Duration::from_millis(self.u64(name))
    }

    fn double(&self, name: &str) -> f64 {
        self.text(name).parse().unwrap_or(0.0)
    }

    fn topics(&self) -> TopicSettings {
        TopicSettings {
            auto_create: self.bool("auto.create.topics.enable"),
            delete_enabled: self.bool("delete.topic.enable"),
            partitions_default: self.i32("num.partitions"),
            replication_factor_default: i16::try_from(self.long("default.replication.factor"))
                .unwrap_or(i16::MAX),
            defaults: TopicConfig::from_layers(&BTreeMap::new(), self.layers),
        }
    }

    fn scrub(&self) -> ScrubSettings {
        ScrubSettings {
            #[expect(clippy::cast_precision_loss, reason = "a rate need not be exact")]
            bytes_per_second: self.u64("millrace.scrub.bytes.per.second") as f64,
            interval: self.duration("millrace.scrub.interval.ms"),
        }
    }

    fn cleaner(&self, shards: u32) -> CleanerSettings {
        const SHARDS_PER_THREAD: u32 = 8;
        const THREAD_KEY_BYTES_MIN: u64 = 1 << 20;
        let key_bytes_max = self.u64("log.cleaner.dedupe.buffer.size");
        let wanted = if self.layers.is_given("log.cleaner.threads") {
            self.u32("log.cleaner.threads")
        } else {
            shards.div_ceil(SHARDS_PER_THREAD)
        };
        let with_memory = u32::try_from(key_bytes_max / THREAD_KEY_BYTES_MIN).unwrap_or(u32::MAX);
        let rate = self.double("log.cleaner.io.max.bytes.per.second");
        // A shard compacts one log at a time.
        let threads = wanted.min(shards).min(with_memory).max(1);
        CleanerSettings {
            enabled: self.bool("log.cleaner.enable"),
            backoff: self.duration("log.cleaner.backoff.ms"),
            threads: threads as usize,
            key_bytes_max: usize::try_from(key_bytes_max).unwrap_or(usize::MAX),
            key_load_factor: self.double("log.cleaner.io.buffer.load.factor"),
            // As in Kafka, a negative rate is no limit.
            bytes_per_second: if rate < 0.0 { f64::MAX } else { rate },
        }
    }

    fn limits(&self) -> Limits {
        let queued = u64::try_from(self.long("queued.max.request.bytes")).ok();
        Limits {
            memory_bytes: memory::limit(self.layers).unwrap_or(memory::UNKNOWN_LIMIT),
            request_bytes_max: self.u32("socket.request.max.bytes"),
            request_memory_bytes: queued
                .filter(|bytes| *bytes > 0)
                .unwrap_or_else(|| self.u64("millrace.request.memory.bytes")),
            tail_bytes: self.u64("millrace.tail.bytes"),
            tail_bytes_max: self.u64("millrace.tail.bytes.max"),
            tail_fills_share: !memory::is_configured(self.layers, "millrace.tail.bytes"),
            producers_max: self.u64("millrace.producers.max"),
            journal_bytes: self.u64("millrace.journal.bytes"),
            mailbox_messages: self.u32("millrace.mailbox.messages"),
            connections_max: self.u32("max.connections"),
            connection_rate_max: self.u32("max.connection.creation.rate"),
            connections_per_ip_max: self.u32("max.connections.per.ip"),
            connections_per_ip_overrides: relations::per_ip_overrides(
                self.text("max.connections.per.ip.overrides"),
            )
            .unwrap_or_default(),
            connection_requests_max: self.u32("millrace.connection.requests.max"),
            connection_commits_max: self.connection_commits_max(),
            connection_idle_max: u64::try_from(self.long("connections.max.idle.ms"))
                .ok()
                .map(Duration::from_millis),
            fetch_bytes_max: self.u32("fetch.max.bytes"),
            fetch_sessions_max: self.u32("max.incremental.fetch.session.cache.slots"),
            describe_partitions_max: self.u32("max.request.partition.size.limit"),
            telemetry_bytes_max: self.u32("telemetry.max.bytes"),
            decompressed_bytes_max: self.u32("millrace.decompressed.bytes.max"),
            topics_max: self.u32("millrace.topics.max"),
            partitions_max: self.u32("millrace.partitions.max"),
            partitions_per_topic_max: self.u32("millrace.partitions.per.topic.max"),
            disk_writes_per_second: self
                .optional("millrace.disk.writes.per.second")
                .and_then(|_| NonZeroU32::new(self.u32("millrace.disk.writes.per.second"))),
            disk_reserve_bytes: self.u64("millrace.disk.reserve.bytes"),
        }
    }

    /// A consumer that commits after each poll has far more requests in flight than a producer.
    fn connection_commits_max(&self) -> u32 {
        const NAME: &str = "millrace.connection.requests.max";
        const DEFAULT: u32 = 1024;
        if self.layers.is_given(NAME) {
            self.u32(NAME)
        } else {
            DEFAULT
        }
    }
}
