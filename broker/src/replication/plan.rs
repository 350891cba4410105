//! Builds a follower's next fetch request. Pure.
//!
//! In a fetch session (KIP-227) a request lists only the partitions that changed since the previous one, so idle
//! partitions cost nothing. A leader may decline to create a session. Every request then lists all partitions, those
//! that have waited longest first, because the leader fills its response in request order.
//!
//! With a leader that accepts pipelining, a partition stays in the session while its records are written, and the leader
//! continues after what it has sent. The plan then keeps the durable position. Whenever a response cannot be appended,
//! the partition is *reset*: the responses in flight are ignored for it, and a request has the leader start over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::replication::ReplicationSettings;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use protocol::partition_id::PartitionId;

use crate::replication::fetch_size::FetchSize;
use crate::shard::fetch_sessions::{EPOCH_INITIAL, next_epoch};

/// How long a request waits at the leader while a partition is suspended, which without pipelining cannot join a request in
/// flight.
const WAIT_WHILE_SUSPENDED: Duration = Duration::from_millis(20);

/// The position of a replica, as reported to its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) leader_epoch: i32,
    /// Everything before it is durable here.
    pub(super) end_offset: i64,
    /// The epoch of the last record; -1 for an empty log.
    pub(super) last_epoch: i32,
    pub(super) start_offset: i64,
}

/// Why a partition is left out of the requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pause {
    /// For a backoff or a throttle.
    Until(Duration),
    /// Until the job with this ticket has updated its replica.
    Suspended(u64),
}

#[derive(Debug, Default)]
struct Progress {
    /// The value of `Plan::sequence` when it last moved.
    moved_at: u64,
    /// It had reached the leader's high watermark in the last response.
    is_caught_up: bool,
    /// A response has not continued at the log's end, as happens in compacted records.
    has_gaps: bool,
    /// `None` from a reset until a request lists the partition.
    reported: Option<Reported>,
}

/// A position, with the first request whose response applies to it.
#[derive(Debug, Clone, Copy)]
struct Reported {
    position: Position,
    first_request: u64,
}

/// What a request says about a replica.
#[derive(Debug, Clone, Copy)]
pub(super) struct Listed {
    pub(super) position: Position,
    /// A replication throttle may apply.
    pub(super) is_throttled: bool,
}

/// The partitions that are fetched from one leader.
#[derive(Debug, Default)]
pub(super) struct Plan {
    partitions: BTreeMap<PartitionId, Progress>,
    /// A subset of `partitions`.
    paused: BTreeMap<PartitionId, Pause>,
    /// Partitions whose current position the leader's session does not have. None of them is paused.
    to_send: BTreeSet<PartitionId>,
    /// Partitions that are in the leader's session.
    in_session: BTreeSet<PartitionId>,
    /// Partitions that were removed or paused since the previous request.
    left: BTreeSet<PartitionId>,
    /// A partition was resumed since the previous request. The leader serves those that join in the order of the request.
    has_resumed: bool,
    /// Incremented for every move and every ticket.
    sequence: u64,
    session_id: i32,
    session_epoch: i32,
    /// The number of the last request, and of the last one before the current session.
    last_request: u64,
    last_request_before_session: u64,
    /// The leader has accepted pipelining for the session.
    is_pipelined: bool,
}

impl Plan {
    /// Fetches a partition from now on. That ends its backoff, but not a suspension.
    pub(super) fn add(&mut self, id: PartitionId) {
        self.partitions.entry(id).or_default();
        if !self.is_being_updated(id) {
            self.resume(id);
        }
    }

    /// Whether the leader's session still has a partition that was removed.
    pub(super) fn is_left_in_session(&self, id: PartitionId) -> bool {
        !self.partitions.contains_key(&id) && self.in_session.contains(&id)
    }

    pub(super) fn remove(&mut self, id: PartitionId) {
        self.partitions.remove(&id);
        self.paused.remove(&id);
        self.take_out(id);
    }

    fn take_out(&mut self, id: PartitionId) {
        self.to_send.remove(&id);
        if self.in_session.contains(&id) {
            self.left.insert(id);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Whether a partition is neither removed nor suspended.
    pub(super) fn takes_outcomes(&self, id: PartitionId) -> bool {
        self.partitions.contains_key(&id) && !self.is_being_updated(id)
    }

    fn is_being_updated(&self, id: PartitionId) -> bool {
        matches!(self.paused.get(&id), Some(Pause::Suspended(_)))
    }

    pub(super) fn has_fetchable(&self) -> bool {
        self.partitions.len() > self.paused.len()
    }

    /// The partitions that are not paused.
    pub(super) fn fetchable(&self) -> impl Iterator<Item = PartitionId> {
        let ids = self.partitions.keys().copied();
        ids.filter(|id| !self.paused.contains_key(id))
    }

    /// The partitions whose position the next request carries.
    pub(super) fn to_send(&self) -> impl Iterator<Item = PartitionId> {
        self.to_send.iter().copied()
    }

    pub(super) fn is_pipelined(&self) -> bool {
        self.is_pipelined
    }

    pub(super) fn last_request(&self) -> u64 {
        self.last_request
    }

    /// How many partitions the next request would list or forget.
    pub(super) fn changes(&self) -> usize {
        self.to_send.len() + self.left.len()
    }

    /// Whether a request belongs to the current session.
    pub(super) fn is_of_session(&self, request: u64) -> bool {
        request > self.last_request_before_session
    }

    /// Whether the response to a request applies to a partition.
    pub(super) fn accepts(&self, id: PartitionId, request: u64) -> bool {
        let reported = self
            .partitions
            .get(&id)
            .and_then(|progress| progress.reported);
        reported.is_some_and(|reported| reported.first_request <= request)
    }

    /// The durable position of a partition whose responses the leader continues.
    pub(super) fn continued_position(&self, id: PartitionId) -> Option<Position> {
        let reported = self.partitions.get(&id)?.reported;
        reported
            .filter(|_| self.is_pipelined)
            .map(|reported| reported.position)
    }

    /// Ignores the responses in flight for a partition, and lists it in the next request.
    pub(super) fn reset(&mut self, id: PartitionId) {
        let Some(progress) = self.partitions.get_mut(&id) else {
            return;
        };
        progress.reported = None;
        if !self.paused.contains_key(&id) {
            self.to_send.insert(id);
        }
    }

    /// Resets a partition that was requested in another leader epoch. The leader may have truncated the records of those
    /// responses since, and must check the whole log for divergence.
    pub(super) fn reset_in_new_epoch(&mut self, id: PartitionId, leader_epoch: i32) {
        let progress = self.partitions.get(&id);
        let reported = progress.and_then(|progress| progress.reported);
        if reported.is_some_and(|reported| reported.position.leader_epoch != leader_epoch) {
            self.reset(id);
        }
    }

    /// Resets a partition whose response has skipped offsets. Until it has caught up, it gets one response at a time.
    pub(super) fn reset_at_gap(&mut self, id: PartitionId) {
        if let Some(progress) = self.partitions.get_mut(&id) {
            progress.has_gaps = true;
        }
        self.reset(id);
    }

    /// Records that the response to a request is durable up to `position`. Responses may complete in any order.
    pub(super) fn written(&mut self, id: PartitionId, request: u64, mut position: Position) {
        let Some(progress) = self.partitions.get_mut(&id) else {
            return;
        };
        let Some(reported) = progress
            .reported
            .as_mut()
            .filter(|reported| reported.first_request <= request)
        else {
            // The partition was reset or suspended meanwhile, but it has had its turn.
            self.sequence += 1;
            progress.moved_at = self.sequence;
            return;
        };
        // The position keeps the epoch of its request, so that a new epoch resets the partition.
        position.leader_epoch = reported.position.leader_epoch;
        if position.end_offset < reported.position.end_offset {
            position = Position {
                start_offset: position.start_offset,
                ..reported.position
            };
        }
        if std::mem::replace(&mut reported.position, position) != position {
            self.sequence += 1;
            progress.moved_at = self.sequence;
            self.to_send.insert(id);
        }
    }

    /// Sorts the partitions that have not moved for the longest time to the front.
    pub(super) fn sort_by_last_progress(&self, ids: &mut [PartitionId]) {
        ids.sort_by_cached_key(|id| self.partitions.get(id).map(|progress| progress.moved_at));
    }

    pub(super) fn set_caught_up(&mut self, id: PartitionId, is_caught_up: bool) {
        if let Some(progress) = self.partitions.get_mut(&id) {
            progress.is_caught_up = is_caught_up;
            progress.has_gaps &= !is_caught_up;
        }
    }

    pub(super) fn is_caught_up(&self, id: PartitionId) -> bool {
        let progress = self.partitions.get(&id);
        progress.is_some_and(|progress| progress.is_caught_up)
    }

    /// Leaves a partition out of the requests for a while.
    pub(super) fn pause(&mut self, id: PartitionId, until: Duration) {
        self.leave_out(id, Pause::Until(until));
    }

    /// Leaves partitions out until they are resumed. Returns the ticket for [`Self::is_suspended`].
    pub(super) fn suspend(&mut self, ids: &[PartitionId]) -> u64 {
        self.sequence += 1;
        for id in ids {
            self.leave_out(*id, Pause::Suspended(self.sequence));
        }
        self.sequence
    }

    /// False also when the partition was removed since it got this ticket.
    pub(super) fn is_suspended(&self, id: PartitionId, ticket: u64) -> bool {
        self.paused.get(&id) == Some(&Pause::Suspended(ticket))
    }

    fn leave_out(&mut self, id: PartitionId, pause: Pause) {
        if let Some(progress) = self.partitions.get_mut(&id) {
            progress.reported = None;
            self.paused.insert(id, pause);
            self.take_out(id);
        }
    }

    pub(super) fn resume(&mut self, id: PartitionId) {
        assert!(
            self.partitions.contains_key(&id),
            "resumed a removed partition"
        );
        self.has_resumed |= self.paused.remove(&id).is_some();
        self.to_send.insert(id);
    }

    /// When the next pause ends.
    pub(super) fn next_due(&self) -> Option<Duration> {
        let ends = self.paused.values().filter_map(|pause| match pause {
            Pause::Until(until) => Some(*until),
            Pause::Suspended(_) => None,
        });
        ends.min()
    }

    pub(super) fn resume_due(&mut self, now: Duration) {
        let is_due = |pause: &Pause| matches!(pause, Pause::Until(until) if *until <= now);
        let due = self.paused.extract_if(.., |_, pause| is_due(pause));
        self.to_send.extend(due.map(|(id, _)| id));
    }

    /// How long the next request may wait at the leader: not beyond `deadline`, nor beyond the time when a paused
    /// partition is due, unless a further request can end the wait.
    pub(super) fn wait_max(
        &self,
        configured: Duration,
        now: Duration,
        deadline: Option<Duration>,
    ) -> Duration {
        // rounded up, because the request has whole milliseconds
        let time_until = |time: Duration| time.saturating_sub(now) + Duration::from_millis(1);
        let wait_max = deadline.map_or(configured, |time| configured.min(time_until(time)));
        if self.is_pipelined {
            return wait_max;
        }
        let waits = self.paused.values().map(|pause| match pause {
            Pause::Until(until) => time_until(*until),
            Pause::Suspended(_) => WAIT_WHILE_SUSPENDED,
        });
        waits.fold(wait_max, Duration::min)
    }

    /// Makes the next request a full fetch. Call it for a new connection, or when the leader does not know the session.
    /// The request names the previous session, so that the leader closes it.
    pub(super) fn begin_session(&mut self) {
        self.session_epoch = EPOCH_INITIAL;
        self.is_pipelined = false;
        self.last_request_before_session = self.last_request;
        for progress in self.partitions.values_mut() {
            progress.reported = None;
        }
        self.in_session.clear();
        self.left.clear();
        self.to_send = self.fetchable().collect();
    }

    /// Builds the next request. A replica for which `describe` returns `None` is left out.
    pub(super) fn request(
        &mut self,
        replica: ReplicaState,
        settings: &ReplicationSettings,
        size: &FetchSize,
        wait_max: Duration,
        describe: impl Fn(PartitionId, Option<Position>) -> Option<Listed>,
    ) -> FetchRequest {
        self.check_invariants();
        self.last_request += 1;
        let mut ids: Vec<PartitionId> = std::mem::take(&mut self.to_send).into_iter().collect();
        if std::mem::take(&mut self.has_resumed) || self.session_epoch == EPOCH_INITIAL {
            self.sort_by_last_progress(&mut ids);
        }
        let mut topics: Vec<FetchTopic> = Vec::new();
        for id in ids {
            let Some(partition) = self.list(id, size, &describe) else {
                continue;
            };
            match topics.last_mut() {
                Some(topic) if topic.topic_id == id.topic_id => topic.partitions.push(partition),
                _ => topics.push(FetchTopic {
                    topic_id: id.topic_id,
                    partitions: vec![partition],
                    ..Default::default()
                }),
            }
        }
        let session_epoch = self.session_epoch;
        if self.is_pipelined {
            self.session_epoch = next_epoch(session_epoch);
        }
        FetchRequest {
            // Up to version 14, which is the newest of Kafka 3.4, the follower is named here.
            replica_id: replica.replica_id,
            replica_state: replica,
            max_wait_ms: i32::try_from(wait_max.as_millis()).unwrap_or(i32::MAX),
            min_bytes: settings.fetch_bytes_min,
            max_bytes: limit(size.response_bytes_max()),
            unwritten_bytes_max: limit(size.unwritten_bytes_max().max(1)),
            session_id: self.session_id,
            session_epoch,
            topics,
            forgotten_topics_data: self.forgotten(),
            ..Default::default()
        }
    }

    /// Lists a partition in the request that is being built. `describe` gets its [`Self::continued_position`].
    fn list(
        &mut self,
        id: PartitionId,
        size: &FetchSize,
        describe: impl Fn(PartitionId, Option<Position>) -> Option<Listed>,
    ) -> Option<FetchPartition> {
        let progress = self.partitions.get_mut(&id)?;
        let continued = progress.reported.filter(|_| self.is_pipelined);
        let Listed {
            position,
            is_throttled,
        } = describe(id, continued.map(|reported| reported.position))?;
        if continued.is_none() {
            self.in_session.insert(id);
            progress.reported = Some(Reported {
                position,
                first_request: self.last_request,
            });
        }
        Some(FetchPartition {
            partition: id.index,
            current_leader_epoch: position.leader_epoch,
            fetch_offset: position.end_offset,
            last_fetched_epoch: position.last_epoch,
            log_start_offset: position.start_offset,
            partition_max_bytes: limit(size.partition_bytes_max(id)),
            is_reset: self.is_pipelined && continued.is_none(),
            waits_for_write: is_throttled || progress.has_gaps,
            ..Default::default()
        })
    }

    /// Removes the partitions that are no longer fetched from the session, and returns them.
    fn forgotten(&mut self) -> Vec<ForgottenTopic> {
        let (partitions, paused) = (&self.partitions, &self.paused);
        let is_fetched = |id: &PartitionId| partitions.contains_key(id) && !paused.contains_key(id);
        let left = std::mem::take(&mut self.left).into_iter();
        let gone = left.filter(|id| !is_fetched(id) && self.in_session.remove(id));
        let mut topics: Vec<ForgottenTopic> = Vec::new();
        for PartitionId {
            topic_id,
            index: partition,
        } in gone
        {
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

    /// Advances the session after a response has been processed. A `session_id` of 0 means that there is no session.
    pub(super) fn response_processed(&mut self, session_id: i32, accepts_pipelining: bool) {
        self.session_id = session_id;
        if session_id == 0 {
            self.begin_session();
        } else if !self.is_pipelined {
            self.session_epoch = next_epoch(self.session_epoch);
            self.is_pipelined = accepts_pipelining;
        }
        self.check_invariants();
    }

    /// Does nothing in a release build.
    fn check_invariants(&self) {
        debug_assert!(
            self.session_epoch == EPOCH_INITIAL || (self.session_epoch > 0 && self.session_id != 0),
            "an incremental fetch has a session"
        );
        debug_assert!(
            self.paused
                .keys()
                .all(|id| self.partitions.contains_key(id)),
            "a removed partition is not paused"
        );
        debug_assert!(
            self.to_send()
                .all(|id| self.partitions.contains_key(&id) && !self.paused.contains_key(&id)),
            "a removed or paused partition is not sent"
        );
        debug_assert!(
            self.left.is_subset(&self.in_session),
            "only partitions of the session are forgotten"
        );
    }
}

fn limit(bytes: usize) -> i32 {
    i32::try_from(bytes).unwrap_or(i32::MAX)
}

#[cfg(test)]
pub(super) mod tests {
    use protocol::types::Uuid;

    use super::*;
    use crate::shard::fixtures::configured;

    const TOPIC: Uuid = Uuid::from_u128(7);

    pub(in crate::replication) fn settings() -> ReplicationSettings {
        ReplicationSettings {
            listener: "PLAINTEXT".to_owned(),
            lag_max: Duration::from_secs(30),
            has_sick_standby: true,
            fetch_wait_max: Duration::from_millis(500),
            fetch_bytes_min: 1,
            fetch_bytes_max: 1 << 20,
            response_bytes_max: 10 << 20,
            adapts_fetch_size: true,
            backoff: Duration::from_secs(1),
            checkpoint_interval: Duration::from_secs(5),
            has_rack_aware_selector: false,
            move_rate: 0,
            leader_rate: 0,
            follower_rate: 0,
            quota_window: Duration::ZERO,
            quota_span: Duration::ZERO,
            move_quota_window: Duration::ZERO,
        }
    }

    #[test]
    fn a_fetch_has_the_configured_wait_and_sizes() {
        const MIB: i32 = 1 << 20;
        for (name, value, expected) in [
            ("replica.fetch.wait.max.ms", "70", [70, 1, MIB, MIB]),
            ("replica.fetch.min.bytes", "900", [500, 900, MIB, MIB]),
            ("replica.fetch.max.bytes", "0", [500, 1, 0, 10 * MIB]),
            (
                "replica.fetch.max.bytes",
                "4194304",
                [500, 1, 4 * MIB, 10 * MIB],
            ),
            (
                "replica.fetch.response.max.bytes",
                "900",
                [500, 1, MIB, 900],
            ),
            (
                "replica.fetch.response.max.bytes",
                "4194304",
                [500, 1, MIB, 4 * MIB],
            ),
        ] {
            let settings = configured(&[(name, value)]).replication;
            let mut plan = Plan::default();
            plan.add(PartitionId::new(TOPIC, 0));
            let size = FetchSize::new(&settings);
            let request = plan.request(
                ReplicaState::default(),
                &settings,
                &size,
                plan.wait_max(settings.fetch_wait_max, Duration::ZERO, None),
                describe,
            );
            let sent = [
                request.max_wait_ms,
                request.min_bytes,
                request.topics[0].partitions[0].partition_max_bytes,
                request.max_bytes,
            ];
            assert_eq!(sent, expected, "{name}={value}");
        }
    }

    fn ending_at(end_offset: i64) -> Position {
        Position {
            leader_epoch: 3,
            end_offset,
            last_epoch: 2,
            start_offset: 0,
        }
    }

    fn describe(id: PartitionId, continued: Option<Position>) -> Option<Listed> {
        (id.index < 100).then_some(Listed {
            position: continued.unwrap_or_else(|| ending_at(5)),
            is_throttled: false,
        })
    }

    fn build(plan: &mut Plan) -> FetchRequest {
        let size = FetchSize::new(&settings());
        plan.request(
            ReplicaState::default(),
            &settings(),
            &size,
            settings().fetch_wait_max,
            describe,
        )
    }

    fn moved(plan: &mut Plan, id: PartitionId) {
        plan.written(id, plan.last_request(), ending_at(6));
    }

    fn pipelined(id: PartitionId) -> Plan {
        let mut plan = Plan::default();
        plan.add(id);
        build(&mut plan);
        plan.response_processed(9, true);
        plan
    }

    #[test]
    fn a_pipelined_request_reports_the_highest_position_that_is_written() {
        let id = PartitionId::new(TOPIC, 0);
        let mut plan = pipelined(id);
        assert_eq!([(); 2].map(|()| build(&mut plan).session_epoch), [1, 2]);
        plan.written(id, 3, ending_at(30));
        plan.written(id, 2, ending_at(20));
        let partition = &build(&mut plan).topics[0].partitions[0];
        assert_eq!((partition.fetch_offset, partition.is_reset), (30, false));
        assert_eq!(plan.changes(), 0);
    }

    #[test]
    fn a_response_that_is_written_in_a_later_epoch_keeps_that_of_its_request() {
        let id = PartitionId::new(TOPIC, 0);
        let mut plan = pipelined(id);
        let later = Position {
            leader_epoch: 5,
            ..ending_at(30)
        };
        plan.written(id, 1, later);
        assert_eq!(plan.continued_position(id), Some(ending_at(30)));
    }

    #[test]
    fn after_a_reset_the_responses_in_flight_are_ignored() {
        let id = PartitionId::new(TOPIC, 0);
        let resets: [fn(&mut Plan, PartitionId); 3] = [
            Plan::reset,
            |plan, id| plan.pause(id, Duration::ZERO),
            Plan::remove,
        ];
        for reset in resets {
            let mut plan = pipelined(id);
            build(&mut plan);
            reset(&mut plan, id);
            plan.add(id);
            let partition = &build(&mut plan).topics[0].partitions[0];
            assert_eq!((partition.fetch_offset, partition.is_reset), (5, true));
            assert!(!plan.accepts(id, 2) && plan.accepts(id, 3));
            plan.written(id, 2, ending_at(20));
            assert_eq!(plan.changes(), 0);
        }
    }

    #[test]
    fn the_response_to_a_request_of_another_epoch_is_ignored() {
        let id = PartitionId::new(TOPIC, 0);
        for accepts_pipelining in [false, true] {
            let mut plan = Plan::default();
            plan.add(id);
            build(&mut plan);
            plan.response_processed(9, accepts_pipelining);
            build(&mut plan);
            plan.reset_in_new_epoch(id, 3);
            assert!(plan.accepts(id, 2));
            plan.reset_in_new_epoch(id, 4);
            assert!(!plan.accepts(id, 2));
            assert_eq!(next_request(&mut plan).0, [0]);
        }
    }

    #[test]
    fn after_a_suspension_partitions_that_got_records_rejoin_last() {
        let ids = [0, 1, 2].map(|index| PartitionId::new(TOPIC, index));
        let mut plan = pipelined(ids[0]);
        for id in ids {
            plan.add(id);
        }
        build(&mut plan);
        plan.suspend(&ids);
        for id in ids {
            plan.resume(id);
        }
        moved(&mut plan, ids[0]);
        assert_eq!(next_request(&mut plan).0, [1, 2, 0]);
    }

    fn next_request(plan: &mut Plan) -> (Vec<i32>, Vec<i32>) {
        let request = build(plan);
        let topics = request.topics.iter().flat_map(|topic| &topic.partitions);
        let forgotten = request.forgotten_topics_data;
        let forgotten = forgotten.into_iter().flat_map(|topic| topic.partitions);
        (
            topics.map(|partition| partition.partition).collect(),
            forgotten.collect(),
        )
    }

    #[test]
    fn an_incremental_fetch_lists_only_changes() {
        let mut plan = Plan::default();
        (0..3).for_each(|index| plan.add(PartitionId::new(TOPIC, index)));
        plan.add(PartitionId::new(TOPIC, 100)); // gone before the first request
        assert_eq!(next_request(&mut plan), (vec![0, 1, 2], vec![]));
        plan.response_processed(9, false);
        assert_eq!(next_request(&mut plan), (vec![], vec![]));
        plan.response_processed(9, false);
        moved(&mut plan, PartitionId::new(TOPIC, 1));
        plan.remove(PartitionId::new(TOPIC, 2));
        assert_eq!(next_request(&mut plan), (vec![1], vec![2]));
        plan.response_processed(0, false);
        assert_eq!(
            next_request(&mut plan),
            (vec![0, 1], vec![]),
            "without a session, all of it"
        );
    }

    #[test]
    fn a_paused_partition_is_left_out_until_it_is_due_or_added_again() {
        let mut plan = Plan::default();
        (0..3).for_each(|index| plan.add(PartitionId::new(TOPIC, index)));
        next_request(&mut plan);
        plan.response_processed(9, false);
        let second = Duration::from_secs(1);
        plan.pause(PartitionId::new(TOPIC, 0), second);
        plan.pause(PartitionId::new(TOPIC, 1), 2 * second);
        moved(&mut plan, PartitionId::new(TOPIC, 0));
        assert_eq!(next_request(&mut plan), (vec![], vec![0, 1]));
        assert_eq!(plan.next_due(), Some(second));
        plan.resume_due(second);
        assert_eq!(next_request(&mut plan), (vec![0], vec![]));
        plan.add(PartitionId::new(TOPIC, 1));
        assert_eq!(next_request(&mut plan), (vec![1], vec![]));
    }

    #[test]
    fn a_suspension_outlasts_new_metadata_and_sessions_but_not_a_removal() {
        let (mut plan, id) = (Plan::default(), PartitionId::new(TOPIC, 0));
        plan.add(id);
        let ticket = plan.suspend(&[id]);
        plan.add(id);
        plan.begin_session();
        plan.resume_due(Duration::MAX);
        assert!(plan.is_suspended(id, ticket) && !plan.has_fetchable());
        plan.remove(id);
        plan.add(id);
        assert_eq!(next_request(&mut plan), (vec![0], vec![]));
        plan.suspend(&[id]);
        assert!(!plan.is_suspended(id, ticket));
    }

    #[test]
    fn a_request_does_not_wait_at_the_leader_beyond_a_pause() {
        let (mut plan, millis) = (Plan::default(), Duration::from_millis);
        plan.add(PartitionId::new(TOPIC, 0));
        assert_eq!(plan.wait_max(millis(500), millis(0), None), millis(500));
        plan.pause(PartitionId::new(TOPIC, 0), millis(1000));
        assert_eq!(plan.wait_max(millis(500), millis(0), None), millis(500));
        assert_eq!(plan.wait_max(millis(500), millis(900), None), millis(101));
        plan.suspend(&[PartitionId::new(TOPIC, 0)]);
        assert_eq!(
            plan.wait_max(millis(500), millis(0), None),
            WAIT_WHILE_SUSPENDED
        );
    }

    #[test]
    fn a_request_does_not_wait_at_the_leader_beyond_its_deadline() {
        let millis = Duration::from_millis;
        for is_pipelined in [false, true] {
            let plan = Plan {
                is_pipelined,
                ..Plan::default()
            };
            let wait_max = |now| plan.wait_max(millis(500), now, Some(millis(1000)));
            assert_eq!(wait_max(millis(0)), millis(500));
            assert_eq!(wait_max(millis(900)), millis(101));
        }
    }

    #[test]
    fn without_a_session_partitions_that_got_records_go_to_the_end() {
        let mut plan = Plan::default();
        (0..3).for_each(|index| plan.add(PartitionId::new(TOPIC, index)));
        assert_eq!(next_request(&mut plan).0, [0, 1, 2]);
        moved(&mut plan, PartitionId::new(TOPIC, 0));
        moved(&mut plan, PartitionId::new(TOPIC, 2));
        plan.response_processed(0, false);
        assert_eq!(next_request(&mut plan).0, [1, 0, 2]);
        moved(&mut plan, PartitionId::new(TOPIC, 1));
        plan.response_processed(0, false);
        assert_eq!(next_request(&mut plan).0, [0, 2, 1]);
    }

    fn next_session(plan: &mut Plan) -> (i32, i32) {
        let request = build(plan);
        (request.session_id, request.session_epoch)
    }

    #[test]
    fn a_new_session_closes_the_previous_one() {
        let mut plan = Plan::default();
        plan.response_processed(9, false);
        plan.begin_session();
        assert_eq!(next_session(&mut plan), (9, 0));
        plan.response_processed(13, false);
        assert_eq!(next_session(&mut plan), (13, 1));
        plan.response_processed(0, false);
        assert_eq!(next_session(&mut plan), (0, 0));
    }

    #[test]
    fn the_session_epoch_wraps_to_one() {
        let mut plan = Plan {
            session_epoch: i32::MAX - 1,
            ..Plan::default()
        };
        for epoch in [i32::MAX, 1, 2] {
            plan.response_processed(9, false);
            assert_eq!(next_session(&mut plan), (9, epoch));
        }
    }
}
