//! A test harness for the controller: it calls the handlers, applies their records as another node would, and
//! checks each record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::delta::MetadataDelta;
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage, ResourceType};
use metadata::records::MetadataRecord;
use protocol::messages::alter_partition_request::{PartitionData, TopicData};
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::metadata::{ConfigRecord, FeatureLevelRecord, TopicRecord};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionRequest, BrokerHeartbeatRequest,
    BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse, BrokerState,
    ElectLeadersRequest, ReassignablePartition, ReassignableTopic, alter_partition_response,
};
use protocol::types::Uuid;

use crate::ControllerContext;
use crate::alter_partition::alter_partition;
use crate::broker_changes::fence_broker;
use crate::elections::elect_leaders;
use crate::fixtures::{cluster, registration, settings};
use crate::heartbeats::broker_heartbeat;
use crate::placement::new_partition;
use crate::reassignments::alter_partition_reassignments;
use crate::registration::register_broker;
use crate::sessions::Sessions;

const SESSION: u64 = 9;
/// The controller's own broker.
pub(super) const LOCAL_BROKER: i32 = 1;

/// A controller with its brokers, of which 1 runs in its process.
pub(super) struct Harness {
    pub(super) image: ClusterImage,
    pub(super) sessions: Sessions,
    pub(super) second: u64,
    incarnations: u128,
    /// The leader of each partition in each epoch.
    leaders: BTreeMap<(Uuid, usize, i32), i32>,
    pub(super) written: Vec<Bytes>,
}

impl Harness {
    /// All brokers are up, and topic `t` has these replicas for each of its partitions.
    pub(super) fn new(brokers: i32, assignments: &[&[i32]], configs: &[(&str, &str)]) -> Self {
        let mut harness = Self::of(cluster(brokers));
        harness.create("t", assignments, configs);
        harness
    }

    pub(super) fn of(image: ClusterImage) -> Self {
        let mut sessions = Sessions::new(Duration::from_secs(SESSION), LOCAL_BROKER);
        sessions.begin(&image, Duration::ZERO);
        Self {
            image,
            sessions,
            second: 0,
            incarnations: 0,
            leaders: BTreeMap::new(),
            written: Vec::new(),
        }
    }

    /// A new cluster at these levels, with five brokers.
    pub(super) fn at_levels(metadata_version: i16, elr: i16) -> Self {
        let mut harness = Self::of(ClusterImage::empty(Arc::from("cluster")));
        let level = |name: &str, feature_level| FeatureLevelRecord {
            name: name.to_owned(),
            feature_level,
        };
        harness.write(&[level("metadata.version", metadata_version).into()]);
        harness.write(&[level("eligible.leader.replicas.version", elr).into()]);
        harness.restart(true);
        for id in 2..=5 {
            harness.register(id, true);
            harness.heartbeat(id, (false, false));
        }
        harness
    }

    pub(super) fn create(&mut self, name: &str, assignments: &[&[i32]], configs: &[(&str, &str)]) {
        let topic_id = Uuid::from_u128(77);
        let topic = TopicRecord {
            name: name.to_owned(),
            topic_id,
        };
        let mut records = vec![topic.into()];
        for (key, value) in configs {
            let config = ConfigRecord {
                resource_type: ResourceType::Topic.code(),
                resource_name: name.to_owned(),
                name: (*key).to_owned(),
                value: Some((*value).to_owned()),
            };
            records.push(config.into());
        }
        for (index, replicas) in (0_i32..).zip(assignments) {
            let partition = new_partition(&self.image, topic_id, index, replicas).unwrap();
            records.push(partition.into());
        }
        self.write(&records);
    }

    pub(super) fn call<R>(
        &mut self,
        call: impl FnOnce(&ClusterImage, &mut ControllerContext<'_>) -> R,
    ) -> R {
        call(
            &self.image,
            &mut ControllerContext {
                settings: &settings(),
                sessions: &mut self.sessions,
                now: Duration::from_secs(self.second),
                next_offset: self.image.applied.offset + 1,
                forwarded: true,
                is_sole_controller: true,
            },
        )
    }

    /// Applies the records one by one, as another node reads them, and checks each.
    pub(super) fn write(&mut self, records: &[MetadataRecord]) {
        for record in records {
            let before = self.image.clone();
            let mut position = before.applied;
            position.offset += 1;
            let mut delta = MetadataDelta::new(&before);
            let bytes = record.encode(before.metadata_version());
            let read = MetadataRecord::decode(bytes.clone()).unwrap();
            self.written.push(bytes);
            delta.apply(&read, position).unwrap();
            self.image = delta.finish().0;
            check_record(&before, record, &self.image);
            self.check_partitions();
        }
    }

    pub(super) fn check_partitions(&mut self) {
        for topic in self.image.topics.iter() {
            for (index, partition) in topic.partitions.iter().enumerate() {
                check_partition(partition);
                let leader = partition.leader;
                let key = (topic.id, index, partition.leader_epoch);
                let known = *self.leaders.entry(key).or_insert(leader);
                assert_eq!(known, leader, "one leader in an epoch");
            }
        }
    }

    pub(super) fn partition(&self, index: usize) -> &PartitionImage {
        &self.image.topic("t").unwrap().partitions[index]
    }

    pub(super) fn leader_and_isr(&self, index: usize) -> (i32, &[i32]) {
        let partition = self.partition(index);
        (partition.leader, &partition.isr)
    }

    pub(super) fn epochs(&self, index: usize) -> (i32, i32) {
        let partition = self.partition(index);
        (partition.leader_epoch, partition.partition_epoch)
    }

    pub(super) fn request(&mut self, id: i32, was_clean: bool) -> BrokerRegistrationRequest {
        self.incarnations += 1;
        let former = self.image.brokers.get(&id).map(|broker| broker.epoch);
        BrokerRegistrationRequest {
            incarnation_id: Uuid::from_u128(1 << 64 | self.incarnations),
            previous_broker_epoch: former.filter(|_| was_clean).unwrap_or(-1),
            ..registration(id)
        }
    }

    pub(super) fn register(&mut self, id: i32, was_clean: bool) -> BrokerRegistrationResponse {
        let request = self.request(id, was_clean);
        let (records, response) =
            self.call(|image, context| register_broker(image, &request, context));
        self.write(&records);
        response
    }

    /// Restarts the controller's process, which loses the broker sessions.
    pub(super) fn restart(&mut self, was_clean: bool) -> usize {
        let request = self.request(LOCAL_BROKER, was_clean);
        let (records, _) = self.call(|image, context| {
            context.forwarded = false;
            register_broker(image, &request, context)
        });
        self.write(&records);
        let now = Duration::from_secs(self.second);
        self.sessions.begin(&self.image, now);
        records.len()
    }

    pub(super) fn heartbeat(&mut self, id: i32, want: (bool, bool)) -> BrokerHeartbeatResponse {
        let applied = self.image.applied.offset;
        self.heartbeat_at(id, want, applied)
    }

    pub(super) fn heartbeat_at(
        &mut self,
        id: i32,
        (want_fence, want_shut_down): (bool, bool),
        current_metadata_offset: i64,
    ) -> BrokerHeartbeatResponse {
        let request = BrokerHeartbeatRequest {
            broker_id: id,
            broker_epoch: self
                .image
                .brokers
                .get(&id)
                .map_or(-1, |broker| broker.epoch),
            current_metadata_offset,
            want_fence,
            want_shut_down,
            ..Default::default()
        };
        let (records, response) =
            self.call(|image, context| broker_heartbeat(image, &request, context));
        self.write(&records);
        response
    }

    pub(super) fn fence(&mut self, id: i32) {
        let records = fence_broker(&self.image, id, &settings());
        self.write(&records);
        self.sessions.remove(id);
    }

    /// Sends `AlterPartition` with a new ISR, as the partition's leader.
    pub(super) fn alter(
        &mut self,
        index: usize,
        isr: &[i32],
    ) -> alter_partition_response::PartitionData {
        let leader = self.partition(index).leader;
        self.alter_as(index, leader, isr, |_| {})
    }

    pub(super) fn alter_as(
        &mut self,
        index: usize,
        broker_id: i32,
        isr: &[i32],
        adjust: impl FnOnce(&mut PartitionData),
    ) -> alter_partition_response::PartitionData {
        let epoch = |id: i32| {
            self.image
                .brokers
                .get(&id)
                .map_or(-1, |broker| broker.epoch)
        };
        let partition = self.partition(index);
        let mut requested = PartitionData {
            partition_index: i32::try_from(index).unwrap(),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            new_isr_with_epochs: (isr.iter())
                .map(|id| BrokerState {
                    broker_id: *id,
                    broker_epoch: epoch(*id),
                })
                .collect(),
            ..Default::default()
        };
        adjust(&mut requested);
        let request = AlterPartitionRequest {
            broker_id,
            broker_epoch: epoch(broker_id),
            topics: vec![TopicData {
                topic_id: self.image.topic("t").unwrap().id,
                partitions: vec![requested],
            }],
        };
        let (records, response) = alter_partition(&self.image, &request, 3, &settings());
        self.write(&records);
        assert_eq!(response.error_code, 0);
        response.topics[0].partitions[0].clone()
    }

    pub(super) fn elect(&mut self, index: usize, kind: i8) -> i16 {
        let request = ElectLeadersRequest {
            election_type: kind,
            topic_partitions: Some(vec![TopicPartitions {
                topic: String::from("t"),
                partitions: vec![i32::try_from(index).unwrap()],
            }]),
            ..Default::default()
        };
        let (records, response) = elect_leaders(&self.image, &request, &settings());
        self.write(&records);
        response.replica_election_results[0].partition_result[0].error_code
    }

    pub(super) fn reassign(&mut self, index: usize, replicas: Option<&[i32]>) -> i16 {
        let request = AlterPartitionReassignmentsRequest {
            allow_replication_factor_change: true,
            topics: vec![ReassignableTopic {
                name: String::from("t"),
                partitions: vec![ReassignablePartition {
                    partition_index: i32::try_from(index).unwrap(),
                    replicas: replicas.map(<[i32]>::to_vec),
                }],
            }],
            ..Default::default()
        };
        let (records, response) = alter_partition_reassignments(&self.image, &request, &settings());
        self.write(&records);
        response.responses[0].partitions[0].error_code
    }
}

/// Checks that a partition change bumps its epochs by one, and that no record is written without a change.
fn check_record(before: &ClusterImage, record: &MetadataRecord, after: &ClusterImage) {
    if let MetadataRecord::BrokerRegistrationChange(_) = record {
        assert_ne!(before.brokers, after.brokers, "changes nothing: {record:?}");
    }
    let MetadataRecord::PartitionChange(record) = record else {
        return;
    };
    let of = |image: &ClusterImage| {
        let topic = image.topic_by_id(record.topic_id).unwrap();
        topic.partition(record.partition_id).unwrap().clone()
    };
    let (before, mut after) = (of(before), of(after));
    let names_leader = record.leader != -2;
    assert_eq!(after.partition_epoch, before.partition_epoch + 1);
    assert_eq!(
        after.leader_epoch,
        before.leader_epoch + i32::from(names_leader)
    );
    after.partition_epoch = before.partition_epoch;
    after.leader_epoch = before.leader_epoch;
    assert!(
        names_leader || after != before,
        "changes nothing: {record:?}"
    );
}

fn check_partition(partition: &PartitionImage) {
    let set = |replicas: &[i32]| -> BTreeSet<i32> { replicas.iter().copied().collect() };
    let replicas = set(&partition.replicas);
    let (isr, elr) = (set(&partition.isr), set(&partition.elr));
    assert_eq!(replicas.len(), partition.replicas.len(), "{partition:?}");
    assert_eq!(partition.directories.len(), replicas.len(), "{partition:?}");
    assert!(
        isr.is_subset(&replicas) && elr.is_subset(&replicas),
        "{partition:?}"
    );
    assert!(isr.is_disjoint(&elr), "{partition:?}");
    assert!(
        partition.leader == NO_LEADER || isr.contains(&partition.leader),
        "{partition:?}"
    );
    assert!(
        set(&partition.adding_replicas).is_subset(&replicas),
        "{partition:?}"
    );
    assert!(
        set(&partition.removing_replicas).is_subset(&replicas),
        "{partition:?}"
    );
}
