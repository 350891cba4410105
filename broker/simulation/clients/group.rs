//! A member of a consumer group of the classic protocol. One member at a time is assigned the topic: it resumes from the
//! group's committed offsets, and commits what it has read.

use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupRequestProtocol, OffsetCommitRequest,
    OffsetCommitRequestPartition, OffsetCommitRequestTopic, SyncGroupRequest,
    SyncGroupRequestAssignment,
};
use protocol::partition_id::PartitionId;

use super::Client;
use super::consumer::{Isolation, Positions};
use super::transaction::CoordinatorType;

const GROUP: &str = "readers";
const COORDINATOR: (CoordinatorType, &str) = (CoordinatorType::Group, GROUP);
/// The last version that names topics.
const COMMIT_VERSION: i16 = 9;

struct Member {
    client: Rc<Client>,
    topic: String,
    id: String,
    generation: i32,
}

/// Consumes until the faults are over, and checks the group's offsets once more then.
pub(crate) async fn run(client: Rc<Client>, topic: String) {
    client.discover(&topic).await;
    let mut member = Member {
        client: Rc::clone(&client),
        topic,
        id: String::new(),
        generation: -1,
    };
    while !client.context.is_over.get() {
        match member.join().await {
            Some(is_assigned) => member.consume(is_assigned).await,
            None => client.pause((1, 100)).await,
        }
    }
    member.committed().await;
}

impl Member {
    /// Takes part in a rebalance; whether the topic is assigned to this member. `None`: it has to join again.
    async fn join(&mut self) -> Option<bool> {
        let client = &self.client;
        let request = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms: 2_000,
            rebalance_timeout_ms: 2_000,
            member_id: self.id.clone(),
            protocol_type: "simulated".to_owned(),
            protocols: vec![JoinGroupRequestProtocol {
                name: "one-reads".to_owned(),
                metadata: Bytes::new(),
            }],
            ..Default::default()
        };
        let request = (&request, i16::MAX);
        let joining =
            client.call_coordinator_once(COORDINATOR, request, |joined| joined.error_code);
        let (joined, code) = joining.await?;
        if code == ErrorCode::UnknownMemberId {
            self.id.clear();
        } else if matches!(code, ErrorCode::None | ErrorCode::MemberIdRequired) {
            self.id = joined.member_id;
        }
        if code != ErrorCode::None {
            return None;
        }
        self.generation = joined.generation_id;
        // only the leader receives the member list
        let members = joined.members.into_iter().map(|member| member.member_id);
        let assignment = |member_id| SyncGroupRequestAssignment {
            member_id,
            assignment: Bytes::from(self.topic.clone()),
        };
        let request = SyncGroupRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            protocol_type: joined.protocol_type,
            protocol_name: joined.protocol_name,
            assignments: members.min().map(assignment).into_iter().collect(),
            ..Default::default()
        };
        let request = (&request, i16::MAX);
        let syncing =
            client.call_coordinator_once(COORDINATOR, request, |synced| synced.error_code);
        let (synced, code) = syncing.await?;
        (code == ErrorCode::None).then_some(!synced.assignment.is_empty())
    }

    /// Until the next rebalance, or the end.
    async fn consume(&self, is_assigned: bool) {
        let client = &self.client;
        client.context.env.world.coverage.count("members synced");
        let mut positions = self.committed().await;
        while !client.context.is_over.get() && self.heartbeat().await {
            if is_assigned {
                let is_subscribed = |topic: &str| topic == self.topic;
                let fetching =
                    client.fetch(&mut positions, Isolation::Uncommitted, 0, &is_subscribed);
                let fetched = fetching.await;
                if !fetched.is_complete {
                    client.refresh().await;
                }
                if !fetched.records.is_empty() {
                    self.commit(&positions).await;
                }
            }
            client.idle().await;
        }
    }

    /// Returns whether the generation is still current.
    async fn heartbeat(&self) -> bool {
        let request = HeartbeatRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            group_instance_id: None,
        };
        let (client, request) = (&self.client, (&request, i16::MAX));
        let pending = client.call_coordinator(COORDINATOR, request, |response| response.error_code);
        pending.await.1 == ErrorCode::None
    }

    async fn commit(&self, positions: &Positions) {
        let env = &self.client.context.env;
        let partitions = positions.iter().map(|(PartitionId { index, .. }, offset)| {
            OffsetCommitRequestPartition {
                partition_index: *index,
                committed_offset: *offset,
                committed_leader_epoch: -1,
                committed_metadata: None,
                ..Default::default()
            }
        });
        let request = OffsetCommitRequest {
            group_id: GROUP.to_owned(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.id.clone(),
            topics: vec![OffsetCommitRequestTopic {
                name: self.topic.clone(),
                partitions: partitions.collect(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let offsets = &env.checker.group_offsets;
        let number = offsets.sent(positions, env.world.now());
        let (client, request) = (&self.client, (&request, COMMIT_VERSION));
        let pending = client.call_coordinator_once(COORDINATOR, request, |response| {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let mut codes = partitions.map(|partition| partition.error_code);
            codes.find(|code| *code != 0).unwrap_or(0)
        });
        if let Some((_, ErrorCode::None)) = pending.await {
            env.world.coverage.count("offsets committed by members");
            offsets.acknowledged(number, env.world.now());
        }
    }

    /// The group's offsets, compared with what its members have committed.
    async fn committed(&self) -> Positions {
        let env = &self.client.context.env;
        let requested_at = env.world.now();
        let fetched = self.client.committed_offsets(GROUP).await;
        if let Some(id) = env.checker.group_offsets.stale(&fetched, requested_at) {
            let detail = format!("{id:?} is at {:?} again", fetched.get(&id));
            env.world.report("GroupOffsetsSurvive", detail);
        }
        fetched
    }
}
