//! `AlterPartition`: a partition leader updates its ISR. The checks for stale and future epochs run in Kafka's
//! order. Pure.

use std::collections::HashSet;

use metadata::delta::merge_partition_change;
use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_request::PartitionData;
use protocol::messages::{
    AlterPartitionRequest, AlterPartitionResponse, BrokerState,
    alter_partition_response as response,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::partition_change::{RECOVERED, RECOVERING};
use crate::replication_rules::ReplicationRules;
use crate::{ControllerSettings, Outcome};

/// Before this version a request has no broker epochs.
const EPOCHS_FROM_VERSION: i16 = 3;
const ANY_EPOCH: i64 = -1;

pub fn alter_partition(
    image: &ClusterImage,
    request: &AlterPartitionRequest,
    version: i16,
    settings: &ControllerSettings,
) -> Outcome<AlterPartitionResponse> {
    if !image.is_registered(request.broker_id, request.broker_epoch) {
        let response = AlterPartitionResponse {
            error_code: ErrorCode::StaleBrokerEpoch.code(),
            ..Default::default()
        };
        return (Vec::new(), response);
    }
    let mut handler = AlterPartitionHandler {
        rules: ReplicationRules::new(image, settings),
        leader: request.broker_id,
        version,
        altered: HashSet::new(),
        records: Vec::new(),
    };
    let topics = request.topics.iter().map(|requested| {
        let partitions = requested.partitions.iter();
        response::TopicData {
            topic_id: requested.topic_id,
            partitions: partitions
                .map(|partition| handler.handle(requested.topic_id, partition))
                .collect(),
        }
    });
    let response = AlterPartitionResponse {
        topics: topics.collect(),
        ..Default::default()
    };
    (handler.records, response)
}

struct AlterPartitionHandler<'a> {
    rules: ReplicationRules<'a>,
    leader: i32,
    version: i16,
    altered: HashSet<PartitionId>,
    records: Vec<MetadataRecord>,
}

impl AlterPartitionHandler<'_> {
    fn handle(&mut self, topic_id: Uuid, requested: &PartitionData) -> response::PartitionData {
        let base = response::PartitionData {
            partition_index: requested.partition_index,
            ..Default::default()
        };
        match self.alter(topic_id, requested) {
            Ok(partition) => response::PartitionData {
                leader_id: partition.leader,
                leader_epoch: partition.leader_epoch,
                isr: partition.isr,
                leader_recovery_state: partition.leader_recovery_state,
                partition_epoch: partition.partition_epoch,
                ..base
            },
            Err(code) => response::PartitionData {
                error_code: code.code(),
                ..base
            },
        }
    }

    /// Validates and applies one partition's change, and returns its new state.
    fn alter(
        &mut self,
        topic_id: Uuid,
        requested: &PartitionData,
    ) -> Result<PartitionImage, ErrorCode> {
        let index = requested.partition_index;
        let topic = self.rules.image.topic_by_id(topic_id);
        let topic: &TopicImage = topic.ok_or(ErrorCode::UnknownTopicId)?;
        let partition = topic
            .partition(index)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        check_epochs(partition, requested, self.leader)?;
        let members = members(requested, self.version);
        let isr: Vec<i32> = members.iter().map(|member| member.broker_id).collect();
        check_isr(partition, &isr, requested.leader_recovery_state)?;
        if !members
            .iter()
            .all(|member| self.is_eligible_for_isr(member))
        {
            return Err(ErrorCode::IneligibleReplica);
        }
        if !self.altered.insert(PartitionId::new(topic_id, index)) {
            return Err(ErrorCode::InvalidUpdateVersion); // Its earlier entry makes the epoch stale.
        }
        let mut change = self.rules.change(partition, self.rules.topic_rules(topic));
        change.recovery_state = requested.leader_recovery_state;
        let is_same = isr.len() == partition.isr.len()
            && isr.iter().all(|replica| partition.isr.contains(replica));
        change.is_handover = is_same;
        if !is_same {
            change.isr = isr;
        }
        let mut partition = partition.clone();
        let previous_leader = partition.leader;
        if let Some(record) = change.record(topic_id, index) {
            merge_partition_change(&mut partition, &record);
            self.records.push(record.into());
        }
        // The leader is in maintenance, or the change completed a reassignment that removes it.
        if partition.leader != previous_leader {
            return Err(ErrorCode::NewLeaderElected);
        }
        Ok(partition)
    }

    fn is_eligible_for_isr(&self, member: &BrokerState) -> bool {
        let broker = self.rules.image.brokers.get(&member.broker_id);
        broker.is_some_and(|broker| {
            broker.is_active()
                && (member.broker_epoch == ANY_EPOCH || member.broker_epoch == broker.epoch)
        })
    }
}

fn members(requested: &PartitionData, version: i16) -> Vec<BrokerState> {
    if version >= EPOCHS_FROM_VERSION {
        return requested.new_isr_with_epochs.clone();
    }
    let member = |broker_id: &i32| BrokerState {
        broker_id: *broker_id,
        broker_epoch: ANY_EPOCH,
    };
    requested.new_isr.iter().map(member).collect()
}

/// Checks the leader and its epochs. An epoch above the controller's means that this controller is stale:
/// `NOT_CONTROLLER`.
fn check_epochs(
    partition: &PartitionImage,
    requested: &PartitionData,
    leader: i32,
) -> Result<(), ErrorCode> {
    if requested.leader_epoch > partition.leader_epoch
        || requested.partition_epoch > partition.partition_epoch
    {
        return Err(ErrorCode::NotController);
    }
    if requested.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if leader != partition.leader {
        return Err(ErrorCode::InvalidRequest);
    }
    if requested.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    Ok(())
}

fn check_isr(partition: &PartitionImage, isr: &[i32], recovery: i8) -> Result<(), ErrorCode> {
    let mut seen = HashSet::new();
    let are_replicas = isr
        .iter()
        .all(|replica| partition.replicas.contains(replica) && seen.insert(replica));
    let may_recover = match recovery {
        RECOVERED => true,
        RECOVERING => partition.leader_recovery_state == RECOVERING && isr.len() == 1,
        _ => false,
    };
    if are_replicas && isr.contains(&partition.leader) && may_recover {
        Ok(())
    } else {
        Err(ErrorCode::InvalidRequest)
    }
}
