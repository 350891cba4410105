//! `MetadataDelta` applies metadata records to an image in order, and produces the next image and an
//! `ImageChange`. Pure and total: an invalid record is an error, never a panic, and replaying the same records
//! always gives the same image. A changed topic is copied once and stored by `finish`, so a topic with n
//! partitions costs O(n), not O(n²).

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use protocol::messages::metadata::{
    BrokerRegistrationChangeRecord, ConfigRecord, FeatureLevelRecord, PartitionChangeRecord,
    PartitionRecord, RegisterBrokerRecord, TopicRecord,
};
use protocol::types::Uuid;

use crate::image::{
    BrokerEndpoint, BrokerImage, ChangedAt, ClusterImage, ConfigResource, FeatureRange,
    KRAFT_VERSION, LogPosition, PartitionImage, ResourceType, Starting, TopicImage, directories,
    is_internal_topic,
};
use crate::partitions::Partitions;
use crate::records::MetadataRecord;

/// `PartitionChangeRecord.leader` when the leader stays.
const NO_LEADER_CHANGE: i32 = -2;
/// `PartitionChangeRecord.leader_recovery_state` when it stays.
const NO_RECOVERY_CHANGE: i8 = -1;

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ApplyError {
    #[error("metadata record names the unknown topic id {id}")]
    UnknownTopic { id: Uuid },
    #[error("metadata record creates the existing topic {name}")]
    DuplicateTopic { name: String },
    #[error("metadata record for partition {partition} of topic id {id}, which has {partitions}")]
    PartitionOutOfOrder {
        id: Uuid,
        partition: i32,
        partitions: usize,
    },
    #[error("metadata record for broker {id} at epoch {epoch}, which is not registered")]
    UnknownBroker { id: i32, epoch: i64 },
    #[error("metadata record configures the unknown resource type {code}")]
    UnknownResource { code: i8 },
    #[error("unexpected begin or end of a metadata transaction")]
    TransactionOutOfOrder,
    #[error("metadata record moves the next producer id back from {from} to {to}")]
    ProducerIdWentBack { from: i64, to: i64 },
}

/// The differences between an image and its predecessor, for components that keep per-topic state.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImageChange {
    /// The first image since the process started: everything in it is listed as created.
    pub initial: bool,
    pub topics_created: Vec<Arc<TopicImage>>,
    pub topics_deleted: Vec<Arc<TopicImage>>,
    /// Existing topics that gained partitions, each with the index of its first new partition.
    pub partitions_added: Vec<(Arc<TopicImage>, i32)>,
    /// Partitions that were there before and whose leader, replicas or epochs changed.
    pub partitions_changed: Vec<(Arc<TopicImage>, i32)>,
    pub configs_changed: BTreeSet<ConfigResource>,
    pub brokers_changed: bool,
    pub features_changed: bool,
}

impl ImageChange {
    /// The change that describes a shard's first image.
    pub fn initial(image: &ClusterImage) -> Self {
        let resources = image.configs.iter().map(|(resource, _)| resource.clone());
        Self {
            initial: true,
            topics_created: image.topics.sorted().into_iter().cloned().collect(),
            configs_changed: resources.collect(),
            brokers_changed: true,
            features_changed: true,
            ..Self::default()
        }
    }
}

/// The image that results from applying `records`. The log position does not advance.
///
/// # Errors
/// A record is inconsistent with the image.
pub fn after(image: &ClusterImage, records: &[MetadataRecord]) -> Result<ClusterImage, ApplyError> {
    let mut delta = MetadataDelta::new(image);
    for record in records {
        delta.apply(record, image.applied)?;
    }
    Ok(delta.finish().0)
}

/// The image with this broker registration applied.
pub fn with_registration(image: &ClusterImage, record: &RegisterBrokerRecord) -> ClusterImage {
    let mut delta = MetadataDelta::new(image);
    delta.register_broker(record, false);
    delta.finish().0
}

/// A mutable copy of a topic that this delta changes.
#[derive(Debug)]
struct OpenTopic {
    image: TopicImage,
    /// How many partitions the topic had before; `None` when it was created by this delta.
    partitions_before: Option<usize>,
    changed: BTreeSet<i32>,
}

#[derive(Debug)]
pub struct MetadataDelta {
    image: ClusterImage,
    open: HashMap<Uuid, OpenTopic>,
    created_names: HashMap<Arc<str>, Uuid>,
    deleted: BTreeMap<Uuid, Arc<TopicImage>>,
    change: ImageChange,
    /// The offset of the record that is being applied.
    at: ChangedAt,
}

impl MetadataDelta {
    pub fn new(base: &ClusterImage) -> Self {
        Self {
            image: base.clone(),
            open: HashMap::new(),
            created_names: HashMap::new(),
            deleted: BTreeMap::new(),
            change: ImageChange::default(),
            at: ChangedAt(base.applied.offset),
        }
    }

    /// Applies the record at `position` in the log.
    ///
    /// # Errors
    /// The record is inconsistent with the image, or is a transaction marker.
    pub fn apply(
        &mut self,
        record: &MetadataRecord,
        position: LogPosition,
    ) -> Result<(), ApplyError> {
        // All records of a snapshot have its position.
        let is_from_log = position.offset > self.at.0;
        self.at = ChangedAt(position.offset);
        match record {
            MetadataRecord::RegisterBroker(record) => self.register_broker(record, is_from_log),
            MetadataRecord::UnregisterBroker(record) => {
                self.find_broker(record.broker_id, record.broker_epoch)?;
                Arc::make_mut(&mut self.image.brokers).remove(&record.broker_id);
                self.image.racks_changed_at = self.at;
                self.change.brokers_changed = true;
            }
            MetadataRecord::FenceBroker(record) => {
                self.change_broker(record.id, record.epoch, |broker| broker.fenced = true)?;
            }
            MetadataRecord::UnfenceBroker(record) => {
                self.change_broker(record.id, record.epoch, |broker| {
                    broker.fenced = false;
                    broker.starting = Starting(false);
                })?;
            }
            MetadataRecord::BrokerRegistrationChange(record) => self.registration_change(record)?,
            MetadataRecord::Topic(record) => self.create_topic(record)?,
            MetadataRecord::Partition(record) => self.set_partition(record)?,
            MetadataRecord::PartitionChange(record) => self.change_partition(record)?,
            MetadataRecord::RemoveTopic(record) => self.remove_topic(record.topic_id)?,
            MetadataRecord::ClearElr(record) => self.clear_elr(&record.topic_name),
            MetadataRecord::Config(record) => self.set_config(record)?,
            MetadataRecord::FeatureLevel(record) => self.set_feature(record),
            MetadataRecord::ClientQuota(record) => self.image.client_quotas.apply(record, self.at),
            MetadataRecord::UserScramCredential(record) => {
                self.image.scram_credentials.set(record);
            }
            MetadataRecord::RemoveUserScramCredential(record) => {
                self.image.scram_credentials.remove(record);
            }
            MetadataRecord::ProducerIds(record) => {
                self.advance_producer_ids(record.next_producer_id)?
            }
            MetadataRecord::RegisterController(record) => {
                let controllers = Arc::make_mut(&mut self.image.controllers);
                controllers.insert(record.controller_id, record.clone());
            }
            MetadataRecord::UnregisterController(record) => {
                Arc::make_mut(&mut self.image.controllers).remove(&record.controller_id);
            }
            MetadataRecord::AccessControlEntry(record) => self.image.acls.add(record),
            MetadataRecord::RemoveAccessControlEntry(record) => self.image.acls.remove(record.id),
            MetadataRecord::DelegationToken(record) => {
                let tokens = &mut self.image.delegation_tokens;
                tokens.insert(record.token_id.clone(), record.clone());
            }
            MetadataRecord::RemoveDelegationToken(record) => {
                self.image.delegation_tokens.remove(&record.token_id);
            }
            MetadataRecord::ZkMigrationState(record) => {
                self.image.zk_migration_state = record.zk_migration_state;
            }
            MetadataRecord::NoOp(_) => {}
            MetadataRecord::BeginTransaction(_)
            | MetadataRecord::EndTransaction(_)
            | MetadataRecord::AbortTransaction(_) => return Err(ApplyError::TransactionOutOfOrder),
        }
        self.image.applied = position;
        Ok(())
    }

    /// Sets `kraft.version`, which comes from the log's control records.
    pub fn set_kraft_version(&mut self, level: i16) {
        self.image.kraft_version = level;
        self.change.features_changed = true;
    }

    /// Advances the position over entries that are not metadata records.
    pub fn skip_to(&mut self, position: LogPosition) {
        self.image.applied = position;
    }

    /// Returns the new image and its changes.
    pub fn finish(mut self) -> (ClusterImage, ImageChange) {
        for (_, topic) in self.open {
            let OpenTopic {
                image,
                partitions_before,
                changed,
            } = topic;
            let image = Arc::new(image);
            self.image.topics.put(&image);
            let Some(before) = partitions_before else {
                self.change.topics_created.push(image);
                continue;
            };
            for partition in changed {
                self.change
                    .partitions_changed
                    .push((Arc::clone(&image), partition));
            }
            if image.partitions.len() > before {
                let first = i32::try_from(before).unwrap_or(i32::MAX);
                self.change.partitions_added.push((image, first));
            }
        }
        self.change.topics_deleted = self.deleted.into_values().collect();
        // The maps lose the order of the records. Sorting by name gives the same order on every node.
        self.change
            .topics_created
            .sort_by(|left, right| left.name.cmp(&right.name));
        self.change
            .partitions_added
            .sort_by(|left, right| left.0.name.cmp(&right.0.name));
        self.change
            .partitions_changed
            .sort_by(|left, right| (&left.0.name, left.1).cmp(&(&right.0.name, right.1)));
        (self.image, self.change)
    }

    fn register_broker(&mut self, record: &RegisterBrokerRecord, is_from_log: bool) {
        let endpoints = record.end_points.iter().map(|endpoint| BrokerEndpoint {
            listener: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        });
        let features = record.features.iter().map(|feature| FeatureRange {
            name: feature.name.clone(),
            min: feature.min_supported_version,
            max: feature.max_supported_version,
        });
        let broker = BrokerImage {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            endpoints: endpoints.collect(),
            features: features.collect(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            log_dirs: record.log_dirs.clone(),
            cordoned_log_dirs: record.cordoned_log_dirs.clone(),
            starting: Starting(is_from_log && record.fenced),
        };
        Arc::make_mut(&mut self.image.brokers).insert(broker.id, Arc::new(broker));
        self.image.racks_changed_at = self.at;
        self.change.brokers_changed = true;
    }

    fn registration_change(
        &mut self,
        record: &BrokerRegistrationChangeRecord,
    ) -> Result<(), ApplyError> {
        self.change_broker(record.broker_id, record.broker_epoch, |broker| {
            match record.fenced {
                0 => {}
                sign => (broker.fenced, broker.starting) = (sign > 0, Starting(false)),
            }
            if record.in_controlled_shutdown != 0 {
                broker.in_controlled_shutdown = true;
            }
            if !record.log_dirs.is_empty() {
                broker.log_dirs.clone_from(&record.log_dirs);
            }
            if record.cordoned_log_dirs.is_some() {
                broker
                    .cordoned_log_dirs
                    .clone_from(&record.cordoned_log_dirs);
            }
        })
    }

    fn find_broker(&self, id: i32, epoch: i64) -> Result<(), ApplyError> {
        match self.image.brokers.get(&id) {
            Some(broker) if broker.epoch == epoch => Ok(()),
            _ => Err(ApplyError::UnknownBroker { id, epoch }),
        }
    }

    fn change_broker(
        &mut self,
        id: i32,
        epoch: i64,
        change: impl FnOnce(&mut BrokerImage),
    ) -> Result<(), ApplyError> {
        self.find_broker(id, epoch)?;
        if let Some(broker) = Arc::make_mut(&mut self.image.brokers).get_mut(&id) {
            change(Arc::make_mut(broker));
        }
        self.change.brokers_changed = true;
        Ok(())
    }

    fn create_topic(&mut self, record: &TopicRecord) -> Result<(), ApplyError> {
        let name: Arc<str> = Arc::from(record.name.as_str());
        let exists = self.image.topics.by_name(&name).is_some()
            || self.created_names.contains_key(&name)
            || self.image.topics.by_id(record.topic_id).is_some()
            || self.open.contains_key(&record.topic_id);
        if exists {
            return Err(ApplyError::DuplicateTopic {
                name: record.name.clone(),
            });
        }
        let mut partitions = Partitions::default();
        partitions.assigned_at = self.at;
        let image = TopicImage {
            name: Arc::clone(&name),
            id: record.topic_id,
            partitions,
            internal: is_internal_topic(&name),
        };
        self.created_names.insert(name, record.topic_id);
        let topic = OpenTopic {
            image,
            partitions_before: None,
            changed: BTreeSet::new(),
        };
        self.open.insert(record.topic_id, topic);
        Ok(())
    }

    fn open_topic(&mut self, id: Uuid) -> Result<&mut OpenTopic, ApplyError> {
        use std::collections::hash_map::Entry;
        match self.open.entry(id) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => {
                let topic = self
                    .image
                    .topics
                    .by_id(id)
                    .ok_or(ApplyError::UnknownTopic { id })?;
                Ok(entry.insert(OpenTopic {
                    image: (**topic).clone(),
                    partitions_before: Some(topic.partitions.len()),
                    changed: BTreeSet::new(),
                }))
            }
        }
    }

    /// Replaces an existing partition, or adds one, which must have the next index.
    fn set_partition(&mut self, record: &PartitionRecord) -> Result<(), ApplyError> {
        let at = self.at;
        let topic = self.open_topic(record.topic_id)?;
        let partitions = topic.image.partitions.len();
        topic.image.partitions.assigned_at = at;
        let partition = partition_image(record);
        match usize::try_from(record.partition_id) {
            Ok(index) if index < partitions => {
                topic.image.partitions.replace(index, partition);
                topic.mark_changed(index, record.partition_id);
                Ok(())
            }
            Ok(index) if index == partitions => {
                topic.image.partitions.push(partition);
                Ok(())
            }
            _ => Err(ApplyError::PartitionOutOfOrder {
                id: record.topic_id,
                partition: record.partition_id,
                partitions,
            }),
        }
    }

    fn change_partition(&mut self, record: &PartitionChangeRecord) -> Result<(), ApplyError> {
        let at = self.at;
        let topic = self.open_topic(record.topic_id)?;
        let partitions = topic.image.partitions.len();
        let out_of_order = ApplyError::PartitionOutOfOrder {
            id: record.topic_id,
            partition: record.partition_id,
            partitions,
        };
        let index = usize::try_from(record.partition_id).map_err(|_| out_of_order)?;
        let Some(partition) = topic.image.partitions.get_mut(index) else {
            return Err(ApplyError::PartitionOutOfOrder {
                id: record.topic_id,
                partition: record.partition_id,
                partitions,
            });
        };
        merge_partition_change(partition, record);
        if record.replicas.is_some() {
            topic.image.partitions.assigned_at = at;
        }
        topic.mark_changed(index, record.partition_id);
        Ok(())
    }

    fn remove_topic(&mut self, id: Uuid) -> Result<(), ApplyError> {
        let open = self.open.remove(&id);
        let name = match (self.image.topics.remove(id), open) {
            (Some(topic), _) => {
                let name = Arc::clone(&topic.name);
                self.deleted.insert(id, topic);
                name
            }
            (None, Some(topic)) => topic.image.name,
            (None, None) => return Err(ApplyError::UnknownTopic { id }),
        };
        self.created_names.remove(&name);
        self.image.topic_deleted_at = self.at;
        let resource = ConfigResource::topic(&name);
        if self.image.configs.remove(&resource) {
            self.change.configs_changed.insert(resource);
        }
        Ok(())
    }

    /// An empty name clears the eligible leaders of every topic.
    fn clear_elr(&mut self, name: &str) {
        let cleared = PartitionChangeRecord {
            eligible_leader_replicas: Some(Vec::new()),
            last_known_elr: Some(Vec::new()),
            ..Default::default()
        };
        let ids: Vec<Uuid> = if name.is_empty() {
            let existing = self.image.topics.iter().map(|topic| topic.id);
            existing
                .chain(self.created_names.values().copied())
                .collect()
        } else {
            let created = self.created_names.get(name).copied();
            let existing = || self.image.topics.by_name(name).map(|topic| topic.id);
            created.or_else(existing).into_iter().collect()
        };
        for id in ids {
            let Ok(topic) = self.open_topic(id) else {
                continue;
            };
            for index in 0..topic.image.partitions.len() {
                let PartitionImage {
                    elr,
                    last_known_elr,
                    ..
                } = &topic.image.partitions[index];
                if (!elr.is_empty() || !last_known_elr.is_empty())
                    && let Some(partition) = topic.image.partitions.get_mut(index)
                {
                    merge_partition_change(partition, &cleared);
                    topic.mark_changed(index, i32::try_from(index).unwrap_or(i32::MAX));
                }
            }
        }
    }

    fn set_config(&mut self, record: &ConfigRecord) -> Result<(), ApplyError> {
        // In its snapshots, an older Kafka controller writes this in place of a resource type that it does not know.
        const UNKNOWN_TO_WRITER: i8 = 0;
        if record.resource_type == UNKNOWN_TO_WRITER {
            return Ok(());
        }
        let kind =
            ResourceType::from_code(record.resource_type).ok_or(ApplyError::UnknownResource {
                code: record.resource_type,
            })?;
        let resource = ConfigResource {
            kind,
            name: record.resource_name.clone(),
        };
        self.image
            .configs
            .set(&resource, &record.name, record.value.as_deref());
        self.change.configs_changed.insert(resource);
        Ok(())
    }

    fn set_feature(&mut self, record: &FeatureLevelRecord) {
        if record.name == KRAFT_VERSION {
            return; // Control records set this level.
        }
        let features = Arc::make_mut(&mut self.image.features);
        if record.feature_level == 0 {
            features.remove(record.name.as_str());
        } else {
            features.insert(Arc::from(record.name.as_str()), record.feature_level);
        }
        self.change.features_changed = true;
    }

    fn advance_producer_ids(&mut self, next: i64) -> Result<(), ApplyError> {
        let from = self.image.next_producer_id;
        if next <= from {
            return Err(ApplyError::ProducerIdWentBack { from, to: next });
        }
        self.image.next_producer_id = next;
        Ok(())
    }
}

impl OpenTopic {
    fn mark_changed(&mut self, index: usize, partition: i32) {
        if self.partitions_before.is_some_and(|before| index < before) {
            self.changed.insert(partition);
        }
    }
}

fn partition_image(record: &PartitionRecord) -> PartitionImage {
    PartitionImage {
        replicas: record.replicas.clone(),
        directories: known_directories(&record.directories, record.replicas.len()),
        isr: record.isr.clone(),
        adding_replicas: record.adding_replicas.clone(),
        removing_replicas: record.removing_replicas.clone(),
        elr: record.eligible_leader_replicas.clone().unwrap_or_default(),
        last_known_elr: record.last_known_elr.clone().unwrap_or_default(),
        leader: record.leader,
        leader_recovery_state: record.leader_recovery_state,
        leader_epoch: record.leader_epoch,
        partition_epoch: record.partition_epoch,
    }
}

/// Every change raises the partition epoch; a change that names a leader raises the leader epoch.
pub fn merge_partition_change(partition: &mut PartitionImage, record: &PartitionChangeRecord) {
    set_if_given(&mut partition.isr, record.isr.as_ref());
    set_if_given(&mut partition.replicas, record.replicas.as_ref());
    set_if_given(
        &mut partition.removing_replicas,
        record.removing_replicas.as_ref(),
    );
    set_if_given(
        &mut partition.adding_replicas,
        record.adding_replicas.as_ref(),
    );
    set_if_given(&mut partition.directories, record.directories.as_ref());
    let replicas = partition.replicas.len();
    partition.directories = known_directories(&partition.directories, replicas);
    set_if_given(&mut partition.elr, record.eligible_leader_replicas.as_ref());
    set_if_given(
        &mut partition.last_known_elr,
        record.last_known_elr.as_ref(),
    );
    if record.leader_recovery_state != NO_RECOVERY_CHANGE {
        partition.leader_recovery_state = record.leader_recovery_state;
    }
    if record.leader != NO_LEADER_CHANGE {
        partition.leader = record.leader;
        partition.leader_epoch = partition.leader_epoch.saturating_add(1);
    }
    partition.partition_epoch = partition.partition_epoch.saturating_add(1);
}

/// Records that predate directory ids have none, so each replica gets `MIGRATING`.
fn known_directories(given: &[Uuid], replicas: usize) -> Vec<Uuid> {
    if given.iter().all(|id| *id == directories::MIGRATING) {
        vec![directories::MIGRATING; replicas]
    } else {
        given.to_vec()
    }
}

fn set_if_given<T: Clone>(target: &mut Vec<T>, given: Option<&Vec<T>>) {
    if let Some(given) = given {
        target.clone_from(given);
    }
}
