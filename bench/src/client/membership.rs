//! Membership of a classic consumer group: join, sync, heartbeat, commit, leave. Shell. The group
//! leader assigns the partitions of each topic in ranges.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use client::ResponseError;
use protocol::codec::DecodeError;
use protocol::embedded;
use protocol::error_code::ErrorCode;
use protocol::messages::data::consumer_protocol_assignment::TopicPartition;
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
    LeaveGroupRequest, MemberIdentity, OffsetCommitRequest, OffsetCommitRequestPartition,
    OffsetCommitRequestTopic, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchRequestGroup,
    OffsetFetchRequestTopic, OffsetFetchRequestTopics, OffsetFetchResponse, SyncGroupRequest,
    SyncGroupRequestAssignment,
};
use protocol::types::Uuid;
use runtime::{clock, tasks};

use super::cluster::Topic;
use super::coordinator::{Coordinator, CoordinatorError, first_error};

const SESSION_TIMEOUT_MS: i32 = 45_000;
const REBALANCE_TIMEOUT_MS: i32 = 60_000;
/// How long a member keeps joining a group whose rebalances do not complete.
const JOIN_TIMEOUT: Duration = Duration::from_mins(2);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
const PROTOCOL_TYPE: &str = "consumer";
const PROTOCOL: &str = "range";
/// The version of subscriptions and assignments that every client can read.
const FORMAT: i16 = 0;
/// Versions 9 and older of the offset APIs name topics; newer ones have only ids.
const OFFSETS_BY_NAME: i16 = 9;

#[derive(Debug, thiserror::Error)]
pub(crate) enum MembershipError {
    #[error(transparent)]
    Coordinator(#[from] CoordinatorError),
    #[error("group {group}: {operation}: {refusal}")]
    Refused {
        group: String,
        operation: &'static str,
        refusal: ResponseError,
    },
    #[error("group {group}: a subscription or an assignment cannot be read: {source}")]
    Unreadable { group: String, source: DecodeError },
}

/// A topic index and a partition.
pub(crate) type PartitionKey = (usize, i32);

#[derive(Debug)]
pub(crate) struct Member {
    coordinator: Coordinator,
    group: String,
    member_id: String,
    generation: i32,
}

impl Member {
    pub(crate) fn new(coordinator: Coordinator, group: String) -> Self {
        Self {
            coordinator,
            group,
            member_id: String::new(),
            generation: -1,
        }
    }

    /// Joins or rejoins the group, and returns this member's assignment.
    pub(crate) async fn join(
        &mut self,
        topics: &[Topic],
    ) -> Result<Vec<PartitionKey>, MembershipError> {
        let deadline = clock::monotonic() + JOIN_TIMEOUT;
        loop {
            let joined = self.send_join_group(topics).await?;
            let refused = match ResponseError::check(joined.error_code) {
                Ok(()) => {
                    self.member_id.clone_from(&joined.member_id);
                    self.generation = joined.generation_id;
                    match self.sync(&joined, topics).await? {
                        Ok(assigned) => return Ok(assigned),
                        Err(refusal) => refusal,
                    }
                }
                Err(refusal) => {
                    if refusal.is(ErrorCode::MemberIdRequired) {
                        self.member_id = joined.member_id;
                        if clock::monotonic() < deadline {
                            continue;
                        }
                    }
                    refusal
                }
            };
            if refused.is(ErrorCode::UnknownMemberId) {
                self.member_id.clear();
            }
            if !requires_rejoin(refused) || clock::monotonic() >= deadline {
                return Err(self.refused("joining", refused));
            }
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn send_join_group(
        &mut self,
        topics: &[Topic],
    ) -> Result<JoinGroupResponse, MembershipError> {
        let subscription = ConsumerProtocolSubscription {
            topics: topics.iter().map(|topic| topic.name.clone()).collect(),
            ..ConsumerProtocolSubscription::default()
        };
        let request = JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: SESSION_TIMEOUT_MS,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            member_id: self.member_id.clone(),
            protocol_type: PROTOCOL_TYPE.to_owned(),
            protocols: vec![JoinGroupRequestProtocol {
                name: PROTOCOL.to_owned(),
                metadata: embedded::encode(&subscription, FORMAT),
            }],
            ..JoinGroupRequest::default()
        };
        let response = self
            .coordinator
            .call(&request, i16::MAX, |response| response.error_code);
        Ok(response.await?)
    }

    async fn sync(
        &mut self,
        joined: &JoinGroupResponse,
        topics: &[Topic],
    ) -> Result<Result<Vec<PartitionKey>, ResponseError>, MembershipError> {
        let is_leader = joined.leader == joined.member_id && !joined.skip_assignment;
        let members: Vec<&str> = joined
            .members
            .iter()
            .map(|member| member.member_id.as_str())
            .collect();
        let assignments = if is_leader {
            assignments(&members, topics)
        } else {
            Vec::new()
        };
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: None,
            protocol_type: Some(PROTOCOL_TYPE.to_owned()),
            protocol_name: Some(PROTOCOL.to_owned()),
            assignments,
        };
        let response = self
            .coordinator
            .call(&request, i16::MAX, |response| response.error_code);
        let response = response.await?;
        if let Err(refusal) = ResponseError::check(response.error_code) {
            return Ok(Err(refusal));
        }
        let assigned = decode_assignment(&response.assignment, topics);
        let assigned = assigned.map_err(|source| MembershipError::Unreadable {
            group: self.group.clone(),
            source,
        })?;
        Ok(Ok(assigned))
    }

    /// Sends a heartbeat. Returns false if the member must rejoin.
    pub(crate) async fn heartbeat(&mut self) -> Result<bool, MembershipError> {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: None,
        };
        let response = self
            .coordinator
            .call(&request, i16::MAX, |response| response.error_code);
        let response = response.await?;
        self.is_member(response.error_code, "a heartbeat")
    }

    /// Commits offsets. Returns false if the member must rejoin.
    pub(crate) async fn commit(
        &mut self,
        topics: &[Topic],
        positions: &BTreeMap<PartitionKey, i64>,
    ) -> Result<bool, MembershipError> {
        let mut committed: BTreeMap<usize, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for ((topic, partition), offset) in positions {
            let partition = OffsetCommitRequestPartition {
                partition_index: *partition,
                committed_offset: *offset,
                committed_leader_epoch: -1,
                committed_metadata: None,
                ..Default::default()
            };
            committed.entry(*topic).or_default().push(partition);
        }
        let of_topic = |(topic, partitions): (usize, _)| OffsetCommitRequestTopic {
            name: topics[topic].name.clone(),
            topic_id: topics[topic].id,
            partitions,
        };
        let request = OffsetCommitRequest {
            group_id: self.group.clone(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: None,
            retention_time_ms: -1,
            topics: committed.into_iter().map(of_topic).collect(),
        };
        let response = self
            .coordinator
            .call(&request, OFFSETS_BY_NAME, commit_error);
        let code = commit_error(&response.await?);
        self.is_member(code, "a commit")
    }

    /// Fetches the group's committed offsets for these partitions.
    pub(crate) async fn committed(
        &mut self,
        topics: &[Topic],
        wanted: &[PartitionKey],
    ) -> Result<BTreeMap<PartitionKey, i64>, MembershipError> {
        let mut by_topic: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
        for (topic, partition) in wanted {
            by_topic.entry(*topic).or_default().push(*partition);
        }
        let named = |(topic, partitions): (&usize, &Vec<i32>)| OffsetFetchRequestTopic {
            name: topics[*topic].name.clone(),
            partition_indexes: partitions.clone(),
        };
        let of_group = |(topic, partitions): (&usize, &Vec<i32>)| OffsetFetchRequestTopics {
            name: topics[*topic].name.clone(),
            topic_id: Uuid::ZERO,
            partition_indexes: partitions.clone(),
        };
        let request = OffsetFetchRequest {
            group_id: self.group.clone(),
            topics: Some(by_topic.iter().map(named).collect()),
            groups: vec![OffsetFetchRequestGroup {
                group_id: self.group.clone(),
                member_id: None,
                member_epoch: -1,
                topics: Some(by_topic.iter().map(of_group).collect()),
            }],
            require_stable: false,
        };
        let response = self
            .coordinator
            .call(&request, OFFSETS_BY_NAME, offset_fetch_error);
        let response = response.await?;
        ResponseError::check(offset_fetch_error(&response))
            .map_err(|refusal| self.refused("fetching offsets", refusal))?;
        let mut found = Vec::new();
        for topic in &response.topics {
            let partitions = topic.partitions.iter();
            found.extend(partitions.map(|partition| {
                (
                    &topic.name,
                    partition.partition_index,
                    partition.committed_offset,
                )
            }));
        }
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            let partitions = topic.partitions.iter();
            found.extend(partitions.map(|partition| {
                (
                    &topic.name,
                    partition.partition_index,
                    partition.committed_offset,
                )
            }));
        }
        let mut committed = BTreeMap::new();
        for (name, partition, offset) in found {
            let topic_index = topics.iter().position(|topic| topic.name == *name);
            if let Some(topic_index) = topic_index
                && offset >= 0
            {
                committed.insert((topic_index, partition), offset);
            }
        }
        Ok(committed)
    }

    /// Leaves the group, so that the other members need not wait for the session timeout.
    pub(crate) async fn leave(&mut self) -> Result<(), MembershipError> {
        let request = LeaveGroupRequest {
            group_id: self.group.clone(),
            member_id: self.member_id.clone(),
            members: vec![MemberIdentity {
                member_id: self.member_id.clone(),
                ..MemberIdentity::default()
            }],
        };
        let response = self
            .coordinator
            .call(&request, i16::MAX, |response| response.error_code);
        response.await?;
        Ok(())
    }

    fn is_member(&self, code: i16, operation: &'static str) -> Result<bool, MembershipError> {
        match ResponseError::check(code) {
            Ok(()) => Ok(true),
            Err(refusal) if requires_rejoin(refusal) => Ok(false),
            Err(refusal) => Err(self.refused(operation, refusal)),
        }
    }

    fn refused(&self, operation: &'static str, refusal: ResponseError) -> MembershipError {
        MembershipError::Refused {
            group: self.group.clone(),
            operation,
            refusal,
        }
    }
}

fn requires_rejoin(refusal: ResponseError) -> bool {
    refusal.is(ErrorCode::RebalanceInProgress)
        || refusal.is(ErrorCode::IllegalGeneration)
        || refusal.is(ErrorCode::UnknownMemberId)
}

fn commit_error(response: &OffsetCommitResponse) -> i16 {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    first_error(partitions.map(|partition| partition.error_code))
}

fn offset_fetch_error(response: &OffsetFetchResponse) -> i16 {
    let of_groups = response.groups.iter().map(|group| group.error_code);
    first_error(of_groups.chain([response.error_code]))
}

/// The range assignor: each member gets one range of each topic's partitions. Pure.
fn assign_ranges(members: &[&str], topics: &[Topic]) -> BTreeMap<String, Vec<TopicPartition>> {
    let mut sorted = members.to_vec();
    sorted.sort_unstable();
    let mut assigned: BTreeMap<String, Vec<TopicPartition>> = BTreeMap::new();
    for member in &sorted {
        assigned.insert((*member).to_owned(), Vec::new());
    }
    for topic in topics {
        let count = topic.leaders.len();
        let (each, remainder) = (count / sorted.len(), count % sorted.len());
        let mut partitions = 0..i32::try_from(count).unwrap_or(i32::MAX);
        for (number, member) in sorted.iter().enumerate() {
            let share = each + usize::from(number < remainder);
            let member_partitions: Vec<i32> = partitions.by_ref().take(share).collect();
            if let Some(of_member) = assigned.get_mut(*member)
                && !member_partitions.is_empty()
            {
                of_member.push(TopicPartition {
                    topic: topic.name.clone(),
                    partitions: member_partitions,
                });
            }
        }
    }
    assigned
}

fn assignments(members: &[&str], topics: &[Topic]) -> Vec<SyncGroupRequestAssignment> {
    if members.is_empty() {
        return Vec::new();
    }
    let of_member = |(member_id, assigned_partitions)| {
        let assignment = ConsumerProtocolAssignment {
            assigned_partitions,
            user_data: None,
        };
        SyncGroupRequestAssignment {
            member_id,
            assignment: embedded::encode(&assignment, FORMAT),
        }
    };
    assign_ranges(members, topics)
        .into_iter()
        .map(of_member)
        .collect()
}

fn decode_assignment(
    assignment: &Bytes,
    topics: &[Topic],
) -> Result<Vec<PartitionKey>, DecodeError> {
    if assignment.is_empty() {
        return Ok(Vec::new());
    }
    let assignment: ConsumerProtocolAssignment = embedded::decode(assignment)?;
    let mut partitions = Vec::new();
    for assigned in assignment.assigned_partitions {
        let topic_index = topics.iter().position(|topic| topic.name == assigned.topic);
        if let Some(topic_index) = topic_index {
            partitions.extend(
                assigned
                    .partitions
                    .into_iter()
                    .map(|partition| (topic_index, partition)),
            );
        }
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::connector::Endpoint;

    fn topic(name: &str, partitions: usize) -> Topic {
        let leader = Endpoint {
            host: "localhost".to_owned(),
            address: ([127, 0, 0, 1], 9092).into(),
        };
        Topic {
            name: name.to_owned(),
            id: Uuid::ZERO,
            replication_factor: 1,
            leaders: vec![leader; partitions],
        }
    }

    #[test]
    fn every_partition_has_one_reader_and_ranges_differ_by_one() {
        let topics = [topic("a", 7), topic("b", 2)];
        let assigned = assignments(&["m2", "m1", "m3"], &topics);
        let mut all = Vec::new();
        for (assignment, expected) in assigned.into_iter().zip([3 + 1, 2 + 1, 2]) {
            let member_partitions = decode_assignment(&assignment.assignment, &topics).unwrap();
            assert_eq!(
                member_partitions.len(),
                expected,
                "{}",
                assignment.member_id
            );
            all.extend(member_partitions);
        }
        all.sort_unstable();
        let first = (0..7).map(|partition| (0, partition));
        let second = (0..2).map(|partition| (1, partition));
        assert_eq!(all, first.chain(second).collect::<Vec<_>>());
    }

    #[test]
    fn a_surplus_member_gets_no_partitions() {
        let topics = [topic("a", 1)];
        let assigned = assignments(&["m1", "m2"], &topics);
        let second = decode_assignment(&assigned[1].assignment, &topics).unwrap();
        assert!(second.is_empty());
        assert!(
            decode_assignment(&Bytes::new(), &topics)
                .unwrap()
                .is_empty()
        );
    }
}
