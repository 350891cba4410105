//! `ClusterImage`, the immutable view of the cluster metadata that every shard reads. Pure. A new image shares
//! all unchanged parts with its predecessor, so a clone costs a few reference counts. Only `delta` builds new
//! images, from metadata records.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::dynamic::{ConfigMap, DynamicConfigs};
use config::internal_topics::{GROUP_OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{DelegationTokenRecord, RegisterControllerRecord};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::acls::AclsImage;
use crate::buckets::BucketMap;
use crate::client_quotas::ClientQuotasImage;
use crate::partitions::Partitions;
use crate::scram_credentials::ScramCredentialsImage;
use crate::topic_names::{DottedNames, folded};

/// The leader of a partition that has none.
pub const NO_LEADER: i32 = -1;

pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// The same in every cluster.
pub const METADATA_TOPIC_ID: Uuid = Uuid::from_u128(1);

pub const METADATA_VERSION: &str = "metadata.version";
pub const KRAFT_VERSION: &str = "kraft.version";

/// Topics that clients see as internal; `__cluster_metadata` is not among the topics at all.
pub fn is_internal_topic(name: &str) -> bool {
    matches!(
        name,
        GROUP_OFFSETS_TOPIC | TRANSACTION_STATE_TOPIC | SHARE_STATE_TOPIC
    )
}

/// The position of the last applied record in the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    pub offset: i64,
    pub epoch: i32,
}

impl LogPosition {
    /// Before the first record.
    pub const START: Self = Self {
        offset: -1,
        epoch: -1,
    };
}

/// The offset of the record or snapshot that last changed a part of the image. A cache keeps this offset instead of
/// that part. All values are equal, because images with the same content are equal whatever their history.
#[derive(Clone, Copy, Debug, Eq)]
pub(crate) struct ChangedAt(pub(crate) i64);

impl Default for ChangedAt {
    fn default() -> Self {
        Self(LogPosition::START.offset)
    }
}

impl PartialEq for ChangedAt {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct ClusterImage {
    /// Kafka's form: 22 characters of base64url. It is not a record: `meta.properties` holds it.
    pub cluster_id: Arc<str>,
    pub brokers: Arc<BTreeMap<i32, Arc<BrokerImage>>>,
    /// The controller registrations, which exist from `metadata.version` 15.
    pub controllers: Arc<BTreeMap<i32, RegisterControllerRecord>>,
    pub topics: TopicsImage,
    pub configs: ConfigsImage,
    /// Finalized level of each feature; a feature at level 0 is absent.
    pub features: Arc<BTreeMap<Arc<str>, i16>>,
    /// The level of `kraft.version`, which comes from control records rather than metadata records.
    pub kraft_version: i16,
    pub client_quotas: ClientQuotasImage,
    pub scram_credentials: ScramCredentialsImage,
    pub acls: AclsImage,
    pub delegation_tokens: BucketMap<String, DelegationTokenRecord>,
    pub next_producer_id: i64,
    /// The state of the migration from ZooKeeper, or 0 if there was none. Snapshots keep it for Kafka 3 controllers,
    /// which exit if it contradicts their configuration.
    pub zk_migration_state: i8,
    pub applied: LogPosition,
    /// When a broker was last registered or unregistered.
    pub(crate) racks_changed_at: ChangedAt,
    pub(crate) topic_deleted_at: ChangedAt,
}

impl ClusterImage {
    pub fn empty(cluster_id: Arc<str>) -> Self {
        Self {
            cluster_id,
            brokers: Arc::default(),
            controllers: Arc::default(),
            topics: TopicsImage::default(),
            configs: ConfigsImage::default(),
            features: Arc::default(),
            kraft_version: 0,
            client_quotas: ClientQuotasImage::default(),
            scram_credentials: ScramCredentialsImage::default(),
            acls: AclsImage::default(),
            delegation_tokens: BucketMap::default(),
            next_producer_id: 0,
            zk_migration_state: 0,
            applied: LogPosition::START,
            racks_changed_at: ChangedAt::default(),
            topic_deleted_at: ChangedAt::default(),
        }
    }

    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.by_name(name)
    }

    pub fn topic_by_id(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.topics.by_id(id)
    }

    pub fn partition(&self, id: PartitionId) -> Option<&PartitionImage> {
        self.topic_by_id(id.topic_id)?.partition(id.index)
    }

    /// The topic of a request that names it by name or by id.
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_OR_PARTITION` or `UNKNOWN_TOPIC_ID`.
    pub fn resolve(&self, topic: &TopicRef) -> Result<&Arc<TopicImage>, ErrorCode> {
        match topic {
            TopicRef::Name(name) => self.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition),
            TopicRef::Id(id) => self.topic_by_id(*id).ok_or(ErrorCode::UnknownTopicId),
        }
    }

    /// Whether a topic of this name may have been created or deleted after `offset`, or may have got other partitions,
    /// replicas or racks. Leaders and ISRs do not count.
    pub fn is_assignment_newer(&self, name: &str, offset: i64) -> bool {
        let topic = self.topic(name);
        let changed_at = topic.map_or(self.topic_deleted_at, |topic| topic.partitions.assigned_at);
        changed_at.0.max(self.racks_changed_at.0) > offset
    }

    pub fn feature(&self, name: &str) -> i16 {
        match name {
            KRAFT_VERSION => self.kraft_version,
            _ => self.features.get(name).copied().unwrap_or(0),
        }
    }

    /// Decides the versions of the metadata records.
    pub fn metadata_version(&self) -> i16 {
        self.feature(METADATA_VERSION)
    }

    /// Whether this is a used cluster that Kafka 3.2 or older formatted, which wrote no feature levels.
    pub fn predates_metadata_version(&self) -> bool {
        self.features.is_empty()
            && (!self.brokers.is_empty() || self.topics.iter().next().is_some())
    }

    /// Brokers that may lead and follow partitions, in order of their ids.
    pub fn usable_brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values().filter(|broker| broker.is_active())
    }

    /// Every feature that is on, with its level.
    pub fn finalized_features(&self) -> impl Iterator<Item = (&str, i16)> {
        let kraft = (self.kraft_version > 0).then_some((KRAFT_VERSION, self.kraft_version));
        let features = self.features.iter();
        features.map(|(name, level)| (&**name, *level)).chain(kraft)
    }

    /// A copy with one broker changed, so that the controller can plan a change before writing it.
    pub fn with_broker(&self, id: i32, change: impl FnOnce(&mut BrokerImage)) -> Self {
        let mut image = self.clone();
        if let Some(broker) = Arc::make_mut(&mut image.brokers).get_mut(&id) {
            change(Arc::make_mut(broker));
        }
        image
    }

    /// Whether `epoch` is the broker's current registration.
    pub fn is_registered(&self, broker: i32, epoch: i64) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|broker| broker.epoch == epoch)
    }

    pub fn is_active(&self, broker: i32) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|broker| broker.is_active())
    }

    /// Whether a broker is active and has a replica of the partition in an online directory.
    pub fn is_replica_online(&self, partition: &PartitionImage, broker: i32) -> bool {
        let found = self.brokers.get(&broker).zip(partition.directory(broker));
        found.is_some_and(|(broker, directory)| broker.is_active() && broker.has_online(directory))
    }
}

/// Reserved directory ids, as in Kafka's `DirectoryId`.
pub mod directories {
    use protocol::types::Uuid;

    /// The replica predates directory ids.
    pub const MIGRATING: Uuid = Uuid::from_u128(0);
    /// The broker has not reported the replica's directory yet.
    pub const UNASSIGNED: Uuid = Uuid::from_u128(1);
    pub const LOST: Uuid = Uuid::from_u128(2);

    /// The directory id under which the metadata has a replica that is in `directory` but must not lead for now. No broker
    /// registers this id, so every controller takes it for an offline directory.
    pub fn withdrawn_id(directory: Uuid) -> Uuid {
        Uuid::from_u128(directory.to_u128() ^ u128::from(u64::MAX))
    }

    /// Like [`withdrawn_id`], for a replica that has lost no record, but whose disk is full or hangs. Millrace's controller
    /// elects it if no other replica can lead. Applied to its own result, it returns the directory.
    pub fn standby_id(directory: Uuid) -> Uuid {
        Uuid::from_u128(directory.to_u128() ^ u128::from(u32::MAX))
    }

    /// Like [`standby_id`], for a corrupt replica that cannot be replicated again yet. It accepts writes, so Millrace's
    /// controller keeps it in the ISR, and prefers it to one on standby.
    pub fn corrupt_id(directory: Uuid) -> Uuid {
        Uuid::from_u128(directory.to_u128() ^ u128::from(u16::MAX))
    }

    /// The ids under which the metadata may have a replica that is in `directory`. The reverse holds too: if the metadata
    /// has a replica under `directory`, it is in one of these.
    pub fn aliases(directory: Uuid) -> [Uuid; 4] {
        [
            directory,
            withdrawn_id(directory),
            standby_id(directory),
            corrupt_id(directory),
        ]
    }

    /// Ids below this value are reserved.
    pub const RESERVED: u128 = 100;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerImage {
    pub id: i32,
    pub epoch: i64,
    pub incarnation_id: Uuid,
    pub endpoints: Vec<BrokerEndpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    pub log_dirs: Vec<Uuid>,
    /// Directories that accept no new partitions. `None` until the broker has reported them.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
    pub(crate) starting: Starting,
}

/// The log has a broker's registration, and nothing that has unfenced it. A snapshot does not record this, so it is no
/// difference between two images.
#[derive(Clone, Copy, Debug, Eq)]
pub(crate) struct Starting(pub(crate) bool);

impl PartialEq for Starting {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl BrokerImage {
    /// Whether it has registered, and has not been unfenced since. False if only a snapshot has the registration.
    pub fn is_starting(&self) -> bool {
        self.starting.0
    }

    /// Whether it may lead and follow partitions.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the directory is online. A directory that is not known yet counts as online.
    pub fn has_online(&self, directory: Uuid) -> bool {
        match directory {
            directories::MIGRATING | directories::UNASSIGNED => true,
            directories::LOST => false,
            // A registration that predates directory ids lists none.
            _ => self.log_dirs.is_empty() || self.log_dirs.contains(&directory),
        }
    }

    /// The directory in which the broker will put a new replica, if that is known.
    pub fn default_directory(&self) -> Uuid {
        match self.log_dirs[..] {
            [] => directories::MIGRATING,
            [only] => only,
            _ => directories::UNASSIGNED,
        }
    }

    /// Whether it takes new partitions: some directory is not cordoned.
    pub fn has_uncordoned_directory(&self) -> bool {
        let cordoned = self.cordoned_log_dirs.as_deref().unwrap_or_default();
        self.log_dirs.is_empty() || self.log_dirs.iter().any(|id| !cordoned.contains(id))
    }

    pub fn endpoint(&self, listener: &str) -> Option<&BrokerEndpoint> {
        self.endpoints
            .iter()
            .find(|endpoint| endpoint.listener == listener)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerEndpoint {
    pub listener: String,
    pub host: String,
    pub port: u16,
    /// Kafka's number of the security protocol: 0 plaintext, 1 TLS, 2 SASL, 3 SASL over TLS.
    pub security_protocol: i16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureRange {
    pub name: String,
    pub min: i16,
    pub max: i16,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicsImage {
    names: BucketMap<Arc<str>, Arc<TopicImage>>,
    ids: BucketMap<Uuid, Arc<TopicImage>>,
    dotted: DottedNames,
    partitions: usize,
}

impl TopicsImage {
    pub fn by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.names.get(name)
    }

    pub fn by_id(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.ids.get(&id)
    }

    /// A topic whose name differs from this one only in `.` versus `_`, so that their metric names would collide.
    pub fn colliding_with(&self, name: &str) -> Option<&str> {
        let folded = folded(name);
        let without_dots = self.by_name(&folded).map(|topic| &topic.name);
        let similar = without_dots.into_iter().chain(self.dotted.of(&folded));
        similar.map(Arc::as_ref).find(|other| *other != name)
    }

    pub fn len(&self) -> usize {
        self.names.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// All topics, in no order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.names.values()
    }

    /// All topics in the order of their names.
    pub fn sorted(&self) -> Vec<&Arc<TopicImage>> {
        self.names.sorted().map(|(_, topic)| topic).collect()
    }

    /// Adds the topic, or replaces the one with the same name.
    pub(crate) fn put(&mut self, topic: &Arc<TopicImage>) {
        self.partitions += topic.partitions.len();
        self.ids.insert(topic.id, Arc::clone(topic));
        if let Some(old) = self
            .names
            .insert(Arc::clone(&topic.name), Arc::clone(topic))
        {
            self.partitions -= old.partitions.len();
            if old.id != topic.id {
                self.ids.remove(&old.id);
            }
        } else {
            self.dotted.add(&topic.name);
        }
    }

    pub(crate) fn remove(&mut self, id: Uuid) -> Option<Arc<TopicImage>> {
        let topic = self.ids.remove(&id)?;
        self.names.remove(&topic.name);
        self.dotted.remove(&topic.name);
        self.partitions -= topic.partitions.len();
        Some(topic)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    pub id: Uuid,
    pub partitions: Partitions,
    pub internal: bool,
}

impl TopicImage {
    pub fn partition(&self, index: i32) -> Option<&PartitionImage> {
        usize::try_from(index)
            .ok()
            .and_then(|index| self.partitions.get(index))
    }

    pub fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).unwrap_or(i32::MAX)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionImage {
    pub replicas: Vec<i32>,
    pub directories: Vec<Uuid>,
    pub isr: Vec<i32>,
    pub adding_replicas: Vec<i32>,
    pub removing_replicas: Vec<i32>,
    pub elr: Vec<i32>,
    pub last_known_elr: Vec<i32>,
    pub leader: i32,
    /// Kafka's `LeaderRecoveryState`: 0 recovered, 1 recovering from an unclean election.
    pub leader_recovery_state: i8,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
}

impl PartitionImage {
    /// The directory in which a broker has its replica; `None` when it has none.
    pub fn directory(&self, broker: i32) -> Option<Uuid> {
        let index = self
            .replicas
            .iter()
            .position(|replica| *replica == broker)?;
        let known = self.directories.get(index).copied();
        Some(known.unwrap_or(directories::MIGRATING))
    }

    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }
}

/// The type of a config resource. `code` gives Kafka's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResourceType {
    Topic,
    Broker,
    BrokerLogger,
    ClientMetrics,
    Group,
}

impl ResourceType {
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            2 => Some(Self::Topic),
            4 => Some(Self::Broker),
            8 => Some(Self::BrokerLogger),
            16 => Some(Self::ClientMetrics),
            32 => Some(Self::Group),
            _ => None,
        }
    }

    pub fn code(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::BrokerLogger => 8,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }
}

/// A config resource. A broker resource with an empty name is the cluster-wide default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigResource {
    pub kind: ResourceType,
    pub name: String,
}

impl ConfigResource {
    pub fn topic(name: &str) -> Self {
        Self {
            kind: ResourceType::Topic,
            name: name.to_owned(),
        }
    }

    pub fn broker(id: i32) -> Self {
        Self {
            kind: ResourceType::Broker,
            name: id.to_string(),
        }
    }

    pub fn default_broker() -> Self {
        Self {
            kind: ResourceType::Broker,
            name: String::new(),
        }
    }
}

impl DynamicConfigs for ClusterImage {
    fn group_configs(&self, group_id: &str) -> Option<&ConfigMap> {
        let group = ConfigResource {
            kind: ResourceType::Group,
            name: group_id.to_owned(),
        };
        self.configs.of(&group).map(Arc::as_ref)
    }

    fn broker_configs(&self, node_id: i32) -> Option<&ConfigMap> {
        self.configs
            .of(&ConfigResource::broker(node_id))
            .map(Arc::as_ref)
    }

    fn default_broker_configs(&self) -> Option<&ConfigMap> {
        self.configs
            .of(&ConfigResource::default_broker())
            .map(Arc::as_ref)
    }
}

/// The values that were set, by resource; a resource without any is absent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConfigsImage {
    resources: BucketMap<ConfigResource, Arc<ConfigMap>>,
}

impl ConfigsImage {
    pub fn of(&self, resource: &ConfigResource) -> Option<&Arc<ConfigMap>> {
        self.resources.get(resource)
    }

    pub fn value(&self, resource: &ConfigResource, name: &str) -> Option<&str> {
        self.of(resource)
            .and_then(|map| map.get(name))
            .map(String::as_str)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&ConfigResource, &Arc<ConfigMap>)> {
        self.resources.iter()
    }

    pub(crate) fn set(&mut self, resource: &ConfigResource, name: &str, value: Option<&str>) {
        let mut map = self
            .of(resource)
            .map_or_else(ConfigMap::new, |map| (**map).clone());
        match value {
            Some(value) => map.insert(name.to_owned(), value.to_owned()),
            None => map.remove(name),
        };
        if map.is_empty() {
            self.resources.remove(resource);
        } else {
            self.resources.insert(resource.clone(), Arc::new(map));
        }
    }

    pub(crate) fn remove(&mut self, resource: &ConfigResource) -> bool {
        self.resources.remove(resource).is_some()
    }
}
