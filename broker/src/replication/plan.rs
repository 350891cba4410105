//! What a follower asks its leader for next, and what the leader's answer about one partition means. Pure.
//!
//! In a fetch session (KIP-227) a request names only what has changed since the one before, so many partitions that rest cost
//! nothing. A leader may refuse a session; then every request names all.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState,
};
use protocol::messages::fetch_response::PartitionData;

use crate::config::replication::ReplicationSettings;
use crate::partition::table::PartitionId;

/// The session epoch of a request for a new session.
const NEW_SESSION: i32 = 0;

/// How far a replica is, as its leader is to know it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) leader_epoch: i32,
    /// Everything before it is durable here.
    pub(super) end_offset: i64,
    /// The epoch of the last record; -1 for an empty log.
    pub(super) last_epoch: i32,
    pub(super) start_offset: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    Fetched,
    /// An error may have passed by then.
    RestsUntil(Duration),
    /// Until the metadata says something new.
    Stopped,
}

/// The partitions that are fetched from one leader.
#[derive(Debug, Default)]
pub(super) struct Plan {
    partitions: BTreeMap<PartitionId, Status>,
    /// Those whose position the leader's session does not know.
    to_tell: BTreeSet<PartitionId>,
    /// Those that the leader's session knows.
    told: BTreeSet<PartitionId>,
    session_id: i32,
    session_epoch: i32,
}

impl Plan {
    /// Fetches a partition from now on, whatever happened to it before.
    pub(super) fn add(&mut self, id: PartitionId) {
        self.partitions.insert(id, Status::Fetched);
        self.to_tell.insert(id);
    }

    pub(super) fn remove(&mut self, id: PartitionId) {
        self.partitions.remove(&id);
        self.to_tell.remove(&id);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Those whose position the next request tells.
    pub(super) fn to_tell(&self) -> impl Iterator<Item = PartitionId> {
        self.to_tell.iter().copied()
    }

    /// The replica has more than the leader knows, or less.
    pub(super) fn moved(&mut self, id: PartitionId) {
        if self.partitions.get(&id) == Some(&Status::Fetched) {
            self.to_tell.insert(id);
        }
    }

    /// Leaves a partition out of the requests for a while.
    pub(super) fn rest(&mut self, id: PartitionId, until: Duration) {
        self.set_aside(id, Status::RestsUntil(until));
    }

    /// Leaves a partition out until it is added again. If that has happened since the request, the answer was about what was
    /// before.
    pub(super) fn stop(&mut self, id: PartitionId) {
        if !self.to_tell.contains(&id) {
            self.set_aside(id, Status::Stopped);
        }
    }

    fn set_aside(&mut self, id: PartitionId, status: Status) {
        if let Some(before) = self.partitions.get_mut(&id) {
            *before = status;
            self.to_tell.remove(&id);
        }
    }

    /// When the next partition has rested.
    pub(super) fn next_rested(&self) -> Option<Duration> {
        let rests = self.partitions.values().filter_map(|status| match status {
            Status::RestsUntil(until) => Some(*until),
            Status::Fetched | Status::Stopped => None,
        });
        rests.min()
    }

    /// Whether there is anything to fetch now.
    pub(super) fn wake_rested(&mut self, now: Duration) -> bool {
        let mut any = false;
        for (id, status) in &mut self.partitions {
            if matches!(status, Status::RestsUntil(until) if *until <= now) {
                *status = Status::Fetched;
                self.to_tell.insert(*id);
            }
            any |= *status == Status::Fetched;
        }
        any
    }

    /// The connection is a new one, or the leader does not know the session: everything is told again.
    pub(super) fn begin_session(&mut self) {
        (self.session_id, self.session_epoch) = (0, NEW_SESSION);
        self.told.clear();
        let fetched = self.partitions.iter();
        let fetched = fetched.filter(|(_, status)| **status == Status::Fetched);
        self.to_tell = fetched.map(|(id, _)| *id).collect();
    }

    /// The next request. `position_of` says how far a replica is; one that is gone is left out.
    pub(super) fn request(
        &mut self,
        replica: ReplicaState,
        settings: &ReplicationSettings,
        position_of: impl Fn(PartitionId) -> Option<Position>,
    ) -> FetchRequest {
        let mut topics: Vec<FetchTopic> = Vec::new();
        for id in std::mem::take(&mut self.to_tell) {
            let Some(position) = position_of(id) else {
                continue;
            };
            self.told.insert(id);
            let partition = FetchPartition {
                partition: id.1,
                current_leader_epoch: position.leader_epoch,
                fetch_offset: position.end_offset,
                last_fetched_epoch: position.last_epoch,
                log_start_offset: position.start_offset,
                partition_max_bytes: settings.fetch_bytes_max,
                ..Default::default()
            };
            match topics.last_mut() {
                Some(topic) if topic.topic_id == id.0 => topic.partitions.push(partition),
                _ => topics.push(FetchTopic {
                    topic_id: id.0,
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }
        FetchRequest {
            replica_state: replica,
            max_wait_ms: i32::try_from(settings.fetch_wait_max.as_millis()).unwrap_or(i32::MAX),
            min_bytes: settings.fetch_bytes_min,
            max_bytes: settings.response_bytes_max,
            session_id: self.session_id,
            session_epoch: self.session_epoch,
            topics,
            forgotten_topics_data: self.forgotten(),
            ..Default::default()
        }
    }

    /// What the leader's session knows and is not to be fetched any more.
    fn forgotten(&mut self) -> Vec<ForgottenTopic> {
        let partitions = &self.partitions;
        let is_fetched = |id: &PartitionId| partitions.get(id) == Some(&Status::Fetched);
        let gone = self.told.extract_if(.., |id| !is_fetched(id));
        let mut topics: Vec<ForgottenTopic> = Vec::new();
        for (topic_id, partition) in gone {
            match topics.last_mut() {
                Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
                _ => topics.push(ForgottenTopic {
                    topic_id,
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }
        topics
    }

    /// The leader has answered in a session, or without one (id 0), and what it says of each partition is done.
    pub(super) fn answered(&mut self, session_id: i32) {
        if session_id == 0 {
            self.begin_session();
        } else {
            self.session_id = session_id;
            self.session_epoch = self.session_epoch.checked_add(1).unwrap_or(1);
        }
    }
}

/// What an answer about one partition asks the follower to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Append the records, if there are any.
    Append,
    /// The logs differ: the leader's epoch ended there.
    Truncate { epoch: i32, end_offset: i64 },
    /// The leader has nothing at this offset.
    OutOfRange,
    /// The leader has the next records in the remote tier only.
    Tiered,
    /// Fetch again soon: the leader does not know yet that it leads, or this broker that another does.
    Soon,
    /// Fetch again after a while.
    Rest,
    /// Another leader is in office: the metadata will say which.
    Stop,
}

pub(super) fn judge(data: &PartitionData) -> Verdict {
    match ErrorCode::from_code(data.error_code) {
        Some(ErrorCode::None) if data.diverging_epoch.end_offset >= 0 => Verdict::Truncate {
            epoch: data.diverging_epoch.epoch,
            end_offset: data.diverging_epoch.end_offset,
        },
        Some(ErrorCode::None) => Verdict::Append,
        Some(ErrorCode::OffsetOutOfRange) => Verdict::OutOfRange,
        Some(ErrorCode::OffsetMovedToTieredStorage) => Verdict::Tiered,
        Some(ErrorCode::FencedLeaderEpoch) => Verdict::Stop,
        Some(
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition,
        ) => Verdict::Soon,
        Some(_) | None => Verdict::Rest,
    }
}

/// Where a follower cuts its log when the leader's `epoch` ended at `end_offset`. `own` is the largest epoch here that is not
/// above it, and where that ended.
pub(super) fn cut_at(own: Option<(i32, i64)>, epoch: i32, end_offset: i64, log_end: i64) -> i64 {
    let cut = match own {
        // the leader is asked again from there: its epochs may have ended earlier still
        Some((own_epoch, own_end)) if own_epoch != epoch => own_end,
        Some((_, own_end)) => own_end.min(end_offset),
        None => end_offset,
    };
    cut.min(log_end)
}

#[cfg(test)]
mod tests {
    use protocol::messages::fetch_response::EpochEndOffset;
    use protocol::types::Uuid;

    use super::*;

    const TOPIC: Uuid = Uuid::from_u128(7);

    fn settings() -> ReplicationSettings {
        ReplicationSettings {
            listener: "PLAINTEXT".to_owned(),
            lag_max: Duration::from_secs(30),
            fetch_wait_max: Duration::from_millis(500),
            fetch_bytes_min: 1,
            fetch_bytes_max: 1 << 20,
            response_bytes_max: 10 << 20,
            backoff: Duration::from_secs(1),
            finds_replica_in_rack: false,
            move_rate: 0,
            leader_rate: 0,
            follower_rate: 0,
        }
    }

    fn asked(plan: &mut Plan) -> (Vec<i32>, Vec<i32>) {
        let position = |id: PartitionId| {
            (id.1 < 100).then_some(Position {
                leader_epoch: 3,
                end_offset: 5,
                last_epoch: 2,
                start_offset: 0,
            })
        };
        let request = plan.request(ReplicaState::default(), &settings(), position);
        let topics = request.topics.iter().flat_map(|topic| &topic.partitions);
        let forgotten = request.forgotten_topics_data;
        let forgotten = forgotten.into_iter().flat_map(|topic| topic.partitions);
        (
            topics.map(|partition| partition.partition).collect(),
            forgotten.collect(),
        )
    }

    #[test]
    fn a_session_is_told_only_what_is_new() {
        let mut plan = Plan::default();
        (0..3).for_each(|index| plan.add((TOPIC, index)));
        plan.add((TOPIC, 100)); // gone before the first request
        assert_eq!(asked(&mut plan), (vec![0, 1, 2], vec![]));
        plan.answered(9);
        assert_eq!(asked(&mut plan), (vec![], vec![]));
        plan.answered(9);
        plan.moved((TOPIC, 1));
        plan.remove((TOPIC, 2));
        assert_eq!(asked(&mut plan), (vec![1], vec![2]));
        plan.answered(0);
        assert_eq!(
            asked(&mut plan),
            (vec![0, 1], vec![]),
            "without a session, all of it"
        );
    }

    #[test]
    fn a_partition_rests_after_an_error_and_one_that_has_stopped_waits_for_the_metadata() {
        let mut plan = Plan::default();
        (0..3).for_each(|index| plan.add((TOPIC, index)));
        asked(&mut plan);
        plan.answered(9);
        let second = Duration::from_secs(1);
        plan.rest((TOPIC, 0), second);
        plan.stop((TOPIC, 1));
        plan.moved((TOPIC, 0));
        assert_eq!(asked(&mut plan), (vec![], vec![0, 1]));
        assert_eq!(plan.next_rested(), Some(second));
        assert!(plan.wake_rested(second));
        assert_eq!(asked(&mut plan), (vec![0], vec![]));
        plan.add((TOPIC, 1));
        assert_eq!(asked(&mut plan), (vec![1], vec![]));
    }

    #[test]
    fn an_answer_from_before_the_metadata_came_stops_nothing() {
        let mut plan = Plan::default();
        plan.add((TOPIC, 0));
        asked(&mut plan);
        plan.add((TOPIC, 0)); // another leader epoch, while the request is under way
        plan.stop((TOPIC, 0));
        plan.answered(9);
        assert_eq!(asked(&mut plan), (vec![0], vec![]));
    }

    #[test]
    fn an_answer_says_what_to_do() {
        let data = |error: ErrorCode, end_offset| PartitionData {
            error_code: error.code(),
            diverging_epoch: EpochEndOffset {
                epoch: 4,
                end_offset,
            },
            ..Default::default()
        };
        assert_eq!(judge(&data(ErrorCode::None, -1)), Verdict::Append);
        let cut = Verdict::Truncate {
            epoch: 4,
            end_offset: 0,
        };
        assert_eq!(judge(&data(ErrorCode::None, 0)), cut);
        for (error, verdict) in [
            (ErrorCode::OffsetOutOfRange, Verdict::OutOfRange),
            (ErrorCode::FencedLeaderEpoch, Verdict::Stop),
            (ErrorCode::UnknownLeaderEpoch, Verdict::Soon),
            (ErrorCode::NotLeaderOrFollower, Verdict::Soon),
            (ErrorCode::KafkaStorageError, Verdict::Rest),
        ] {
            assert_eq!(judge(&data(error, -1)), verdict);
        }
    }

    #[test]
    fn a_log_is_cut_where_both_still_agree() {
        // the leader's epoch 4 ended at 20, ours at 25 or at 15
        assert_eq!(cut_at(Some((4, 25)), 4, 20, 30), 20);
        assert_eq!(cut_at(Some((4, 15)), 4, 20, 30), 15);
        // no epoch 4 here: back to the end of the one before
        assert_eq!(cut_at(Some((2, 12)), 4, 20, 30), 12);
        assert_eq!(cut_at(None, 4, 20, 30), 20);
        assert_eq!(cut_at(None, 4, 20, 10), 10);
    }
}
