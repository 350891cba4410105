//! A test harness for groups. It stands in for the coordinator runtime, with a simulated clock. Every
//! delayed request must get exactly one response, and the log can be loaded again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::consumer_groups::ConsumerGroupSettings;
use config::effective::Reader;
use config::groups::GroupSettings;
use config::layers::Layers;
use config::share_groups::ShareGroupSettings;
use config::streams_groups::StreamsGroupSettings;
use controller::delete_topics::delete_topics;
use controller::fixtures;
use controller::topics::create_topics;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreateTopicsRequest, DeleteTopicsRequest, HeartbeatRequest, JoinGroupResponse, MemberResponse,
    SyncGroupResponse,
};

use crate::group::classic::delayed::{DelayedResponse, Token};
use crate::group::classic::{ClassicGroup, JoinRequest, LeavingMember, Protocol, SyncRequest};
use crate::group::offset_commit::{CommitResult, Committer, OffsetToCommit};
use crate::group::offset_fetch::{Fetcher, RequestedOffsets};
use crate::group::operation::{IfMissing, OperationContext, ShareOrStreamsGroup};
use crate::group::record::GroupRecord;
use crate::group::{GroupDecision, Groups, Kind};
use crate::machine::{Now, Replay, Transaction};

pub(crate) const GROUP: &str = "group";
const STARTED_MS: i64 = 1_700_000_000_000;

/// A group coordinator with a simulated clock, log and cluster.
pub(crate) struct Harness {
    pub(crate) groups: Groups,
    pub(crate) now: Now,
    pub(crate) image: Arc<ClusterImage>,
    /// The records in the log.
    pub(crate) log: Vec<(GroupRecord, Option<Transaction>)>,
    waiting: BTreeSet<u64>,
    responses: BTreeMap<u64, DelayedResponse>,
    numbers: u64,
}

pub(crate) fn settings() -> GroupSettings {
    let read = Reader {
        layers: &Layers::default(),
    };
    // Low bounds let the tests use short timeouts.
    let consumer_overrides = [
        ("group.consumer.min.session.timeout.ms", "0"),
        ("group.consumer.min.heartbeat.interval.ms", "0"),
        ("group.consumer.assignment.interval.ms", "0"),
        ("group.consumer.max.size", "1000"),
        ("group.max.size", "1000"),
    ];
    let layers = &Layers::of(consumer_overrides.into_iter());
    GroupSettings {
        share: ShareGroupSettings::read(&read),
        streams: StreamsGroupSettings::read(&read),
        consumer: ConsumerGroupSettings::read(&Reader { layers }),
        offset_metadata_length_max: 10,
        offsets_retention: Duration::from_hours(1),
        offsets_retention_check: Duration::from_mins(10),
        session_timeout_ms_min: 1,
        session_timeout_ms_max: 60_000,
        initial_rebalance_delay: Duration::from_secs(3),
        groups_max: 1000,
        members_max: 1000,
        record_bytes_max: 100_000,
    }
}

/// A cluster with topics `t` and `u`.
fn cluster() -> ClusterImage {
    with_topic(&with_topic(&fixtures::cluster(1), "t", 1), "u", 2)
}

/// The cluster with one topic more, whose id is made of `seed`.
fn with_topic(image: &ClusterImage, name: &str, seed: u64) -> ClusterImage {
    let request = CreateTopicsRequest {
        topics: vec![fixtures::topic(name, 4, 1)],
        ..Default::default()
    };
    let records = create_topics(image, &request, &fixtures::settings(), &mut || seed).0;
    fixtures::apply(image, &records)
}

/// A join of a new member that need not rejoin with an assigned id.
pub(crate) fn joining() -> JoinRequest {
    JoinRequest {
        token: Token {
            shard: 0,
            number: 0,
        },
        member_id: String::new(),
        fresh_id: String::new(),
        instance_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        rebalance_timeout_ms: 60_000,
        session_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![protocol("range", "m")],
        needs_known_id: false,
        can_skip_assignment: true,
        reason: None,
    }
}

pub(crate) fn protocol(name: &str, metadata: &str) -> Protocol {
    Protocol {
        name: name.to_owned(),
        metadata: Bytes::copy_from_slice(metadata.as_bytes()),
    }
}

impl Harness {
    pub(crate) fn new() -> Self {
        Self::with(settings())
    }

    pub(crate) fn with(settings: GroupSettings) -> Self {
        let now = Now {
            wall_ms: STARTED_MS,
            monotonic: Duration::from_secs(100),
        };
        let image = Arc::new(cluster());
        let mut groups = Groups::new(settings, Arc::clone(&image));
        groups.loaded(now, &image);
        Self {
            groups,
            now,
            image,
            log: Vec::new(),
            waiting: BTreeSet::new(),
            responses: BTreeMap::new(),
            numbers: 0,
        }
    }

    /// Simulates a crash: replays the log and drops the waiting requests.
    pub(crate) fn restart(&mut self) {
        self.restart_while(|_| ());
    }

    /// As [`Harness::restart`], with something that happens while the log is loaded.
    pub(crate) fn restart_while(&mut self, meanwhile: impl FnOnce(&mut Self)) {
        self.waiting.clear();
        self.responses.clear();
        let mut groups = Groups::new(self.groups.settings.clone(), Arc::clone(&self.image));
        for (record, transaction) in &self.log {
            let encoded = record.encode();
            let decoded = GroupRecord::decode(&encoded.key, encoded.value.as_ref());
            let decoded = decoded.unwrap().unwrap();
            assert_eq!(&decoded, record, "a record returns as it was written");
            groups.replay(decoded, *transaction, Replay::Load);
        }
        meanwhile(self);
        groups.loaded(self.now, &self.image);
        self.groups = groups;
    }

    /// Ends the transaction of a producer.
    pub(crate) fn end_transaction(&mut self, producer_id: i64, commits: bool) {
        let transaction = Transaction {
            producer_id,
            producer_epoch: 0,
        };
        self.groups.end_transaction(transaction, commits);
    }

    pub(crate) fn run_operation<G: ShareOrStreamsGroup, R>(
        &mut self,
        act: impl FnOnce(&mut G, &mut OperationContext<'_>) -> Result<R, ApiError>,
    ) -> Result<R, ErrorCode> {
        let decision =
            self.groups
                .run_operation((GROUP, IfMissing::Create), (self.now, &self.image), act);
        self.apply(decision).map_err(|error| error.code)
    }

    pub(crate) fn apply<R>(&mut self, decision: GroupDecision<R>) -> R {
        for record in decision.records {
            self.log.push((record.clone(), decision.transaction));
            self.groups
                .replay(record, decision.transaction, Replay::Live);
        }
        for reply in decision.effects {
            let number = reply.token.number;
            assert!(
                self.waiting.remove(&number),
                "{number} is not waiting for a response"
            );
            self.responses.insert(number, reply.response);
        }
        decision.response
    }

    /// Advances the clock and fires each timer at its deadline.
    pub(crate) fn advance(&mut self, time: Duration) {
        let end = self.now.monotonic + time;
        while let Some(due) = self.groups.next_deadline().filter(|due| *due <= end) {
            self.advance_to(due.max(self.now.monotonic));
            let expired = self.groups.expire(self.now, &self.image);
            self.apply(expired);
        }
        self.advance_to(end);
    }

    fn advance_to(&mut self, to: Duration) {
        let passed = i64::try_from((to - self.now.monotonic).as_millis()).unwrap();
        self.now.wall_ms += passed;
        self.now.monotonic = to;
    }

    /// Sends a join. Its response is stored under the returned number.
    pub(crate) fn join(&mut self, mut joining: JoinRequest) -> u64 {
        self.numbers += 1;
        let number = self.numbers;
        joining.token = Token { shard: 0, number };
        if joining.fresh_id.is_empty() {
            joining.fresh_id = format!("member-{number}");
        }
        self.waiting.insert(number);
        let joined = self.groups.join(GROUP, joining, (self.now, &self.image));
        self.apply(joined);
        number
    }

    pub(crate) fn sync(&mut self, joined: &JoinGroupResponse, assigned: &[(&str, &str)]) -> u64 {
        let assignments = assigned.iter();
        let assignments = assignments.map(|(member, assignment)| {
            (
                (*member).to_owned(),
                Bytes::copy_from_slice(assignment.as_bytes()),
            )
        });
        self.sync_as(SyncRequest {
            token: joining().token,
            member_id: joined.member_id.clone(),
            instance_id: None,
            generation: joined.generation_id,
            protocol_type: joined.protocol_type.clone(),
            protocol: joined.protocol_name.clone(),
            assignments: assignments.collect(),
        })
    }

    pub(crate) fn sync_as(&mut self, mut syncing: SyncRequest) -> u64 {
        self.numbers += 1;
        let number = self.numbers;
        syncing.token = Token { shard: 0, number };
        self.waiting.insert(number);
        let synced = self.groups.sync(GROUP, syncing, (self.now, &self.image));
        self.apply(synced);
        number
    }

    pub(crate) fn heartbeat(&mut self, member_id: &str, generation: i32) -> ErrorCode {
        self.heartbeat_as(member_id, None, generation)
    }

    pub(crate) fn heartbeat_as(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: GROUP.into(),
            generation_id: generation,
            member_id: member_id.into(),
            group_instance_id: instance_id.map(str::to_owned),
        };
        let result = self.groups.heartbeat(&request, (self.now, &self.image));
        self.apply(result)
    }

    pub(crate) fn leave(&mut self, leaving: &[(&str, Option<&str>)]) -> Vec<MemberResponse> {
        let leaving: Vec<LeavingMember> = leaving
            .iter()
            .map(|(member_id, instance_id)| LeavingMember {
                member_id: (*member_id).to_owned(),
                instance_id: instance_id.map(str::to_owned),
            })
            .collect();
        let left = self.groups.leave(GROUP, &leaving, (self.now, &self.image));
        self.apply(left)
    }

    pub(crate) fn commit(
        &mut self,
        member_id: &str,
        generation: i32,
        offsets: &[(&str, i32, i64)],
    ) -> CommitResult {
        let committed = self.groups.commit(
            &committer(member_id, generation),
            -1,
            self.to_commit(offsets),
            (self.now, &self.image),
        );
        self.apply(committed)
    }

    pub(crate) fn commit_in_transaction(
        &mut self,
        producer_id: i64,
        committer: &Committer,
        offsets: &[(&str, i32, i64)],
    ) -> CommitResult {
        let transaction = Transaction {
            producer_id,
            producer_epoch: 0,
        };
        let offsets = self.to_commit(offsets);
        let committed = self.groups.commit_in_transaction(
            committer,
            transaction,
            offsets,
            (self.now, &self.image),
        );
        self.apply(committed)
    }

    fn to_commit(&self, offsets: &[(&str, i32, i64)]) -> Vec<OffsetToCommit> {
        let offsets = offsets.iter();
        let offsets = offsets.map(|(topic, partition, offset)| OffsetToCommit {
            topic: (*topic).into(),
            topic_id: self.image.topic(topic).unwrap().id,
            partition: *partition,
            offset: *offset,
            leader_epoch: -1,
            metadata: None,
        });
        offsets.collect()
    }

    /// Deletes and recreates a topic without notifying the coordinator.
    pub(crate) fn replace_topic(&mut self, name: &str) {
        let request = DeleteTopicsRequest {
            topic_names: vec![name.to_owned()],
            ..Default::default()
        };
        let records = delete_topics(&self.image, &request, 1, &fixtures::settings()).0;
        let without = fixtures::apply(&self.image, &records);
        let seed = 100 + self.image.applied.offset.unsigned_abs();
        self.image = Arc::new(with_topic(&without, name, seed));
    }

    /// The committed offset of a partition, -1 for none.
    pub(crate) fn offset(
        &self,
        topic: &str,
        partition: i32,
        stable: bool,
    ) -> Result<i64, ErrorCode> {
        let fetcher = Fetcher {
            group_id: GROUP.into(),
            member_id: None,
            member_epoch: -1,
            require_stable: stable,
        };
        let wanted = RequestedOffsets {
            name: topic.into(),
            id: None,
            partitions: vec![partition],
        };
        let found = self.groups.fetch(&fetcher, vec![wanted], &self.image);
        let found = &found.unwrap()[0].offsets[0];
        if found.error == ErrorCode::None {
            Ok(found.offset)
        } else {
            Err(found.error)
        }
    }

    pub(crate) fn waits(&self, number: u64) -> bool {
        self.waiting.contains(&number)
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn take_response(&mut self, number: u64) -> Option<DelayedResponse> {
        self.responses.remove(&number)
    }

    /// Returns the response to a join, which must have arrived.
    pub(crate) fn joined(&mut self, number: u64) -> JoinGroupResponse {
        match self.take_response(number) {
            Some(DelayedResponse::Join(joined)) => joined,
            other => panic!("join {number} has {other:?}"),
        }
    }

    /// Returns the error and the assignment of a sync response, which must have arrived.
    pub(crate) fn synced(&mut self, number: u64) -> (ErrorCode, String) {
        match self.take_response(number) {
            Some(DelayedResponse::Sync(SyncGroupResponse {
                error_code,
                assignment,
                ..
            })) => (
                ErrorCode::from_code(error_code).unwrap(),
                String::from_utf8(assignment.to_vec()).unwrap(),
            ),
            other => panic!("sync {number} has {other:?}"),
        }
    }

    pub(crate) fn classic(&self) -> &ClassicGroup {
        let Kind::Classic(classic) = &self.groups.get(GROUP).unwrap().kind else {
            panic!("not a classic group");
        };
        classic
    }

    /// A stable group: members that joined together, the first one leading, with assignments `a0`,
    /// `a1` and so on.
    pub(crate) fn stable(&mut self, members: Vec<JoinRequest>) -> Vec<JoinGroupResponse> {
        let joins: Vec<u64> = members
            .into_iter()
            .map(|member| self.join(member))
            .collect();
        self.advance(Duration::from_secs(7));
        let joined: Vec<_> = joins.into_iter().map(|join| self.joined(join)).collect();
        self.assign(&joined);
        joined
    }

    /// Syncs all members. The leader sends the assignments.
    pub(crate) fn assign(&mut self, joined: &[JoinGroupResponse]) {
        let names: Vec<String> = (0..joined.len()).map(|index| format!("a{index}")).collect();
        let ids = joined.iter().map(|joined| joined.member_id.as_str());
        let assigned: Vec<_> = ids.zip(names.iter().map(String::as_str)).collect();
        let syncs: Vec<u64> = joined
            .iter()
            .map(|joined| {
                let leads = joined.leader == joined.member_id;
                self.sync(joined, if leads { &assigned } else { &[] })
            })
            .collect();
        for (sync, name) in syncs.into_iter().zip(names) {
            assert_eq!(self.synced(sync), (ErrorCode::None, name));
        }
    }
}

pub(crate) fn committer(member_id: &str, generation: i32) -> Committer {
    Committer {
        group_id: GROUP.into(),
        member_id: member_id.into(),
        group_instance_id: None,
        generation_or_epoch: generation,
        version: 9,
    }
}
