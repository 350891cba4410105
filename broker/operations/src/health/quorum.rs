//! Decides from successive `DescribeQuorum` responses which nodes follow the metadata log now. Pure.
//!
//! Clients cannot reach the controller listeners, but every voter and broker fetches from the leader twice a second. So a
//! node is running and up to date if it fetches after the check began, beyond what was committed by then. All times are
//! from the leader's clock.

use std::collections::BTreeSet;
use std::time::Duration;

use metadata::image::METADATA_TOPIC;
use protocol::messages::describe_quorum_request::{self, TopicData};
use protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};
use protocol::messages::{DescribeQuorumRequest, DescribeQuorumResponse};
use serde::Serialize;

/// The leader holds a fetch for this long at most, and may record its time again when it responds.
const FETCH_WAIT_MS: i64 = 500;
/// A node that has not fetched for this long is not waited for.
const SILENCE_MAX_MS: i64 = 3_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    pub leader: i32,
    /// The voters, and then the observers that are fetching.
    pub controllers: Vec<Controller>,
}

/// A voter or an observer of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Controller {
    pub id: i32,
    pub state: ControllerState,
    /// Whether it fetched during the check, and has what was committed when the check began.
    pub is_caught_up: bool,
    /// In records; `None` if it has never fetched from this leader.
    pub lag: Option<i64>,
    /// The time since its last fetch.
    pub silent_ms: Option<i64>,
    pub directory_id: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ControllerState {
    Leader,
    Follower,
    /// A voter that fetches, but has not caught up.
    Lagging,
    /// A voter that does not fetch.
    Missing,
    Observer,
}

impl ControllerState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Lagging => "lagging",
            Self::Missing => "missing",
            Self::Observer => "observer",
        }
    }
}

impl Quorum {
    pub(super) fn voters(&self) -> impl Iterator<Item = &Controller> {
        let controllers = self.controllers.iter();
        controllers.filter(|controller| controller.state != ControllerState::Observer)
    }

    pub(super) fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// A node that has lost its disk has two entries: the voter that it was, and an observer.
    pub fn is_caught_up(&self, id: i32) -> bool {
        let mut controllers = self.controllers.iter();
        controllers.any(|controller| controller.id == id && controller.is_caught_up)
    }
}

/// A check in progress. The caller repeats [`Self::request`] until [`Self::is_complete`].
#[derive(Debug)]
pub struct QuorumCheck {
    began_ms: i64,
    /// The high watermark of the metadata log when the check began.
    committed: i64,
    latest: PartitionData,
}

impl QuorumCheck {
    pub const POLL_INTERVAL: Duration = Duration::from_millis(100);
    /// How long the caller waits for a response, since there may be no leader.
    pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
    /// When the caller stops polling, in case the leader keeps changing or its clock was set back.
    pub const TIMEOUT: Duration = Duration::from_secs(8);

    pub fn request() -> DescribeQuorumRequest {
        DescribeQuorumRequest {
            topics: vec![TopicData {
                topic_name: METADATA_TOPIC.to_owned(),
                partitions: vec![describe_quorum_request::PartitionData { partition_index: 0 }],
            }],
        }
    }

    /// The leader's description in a response, if it has one.
    pub fn description(response: DescribeQuorumResponse) -> Option<PartitionData> {
        let topics = response.topics.into_iter();
        let first = topics.flat_map(|topic| topic.partitions).next();
        first.filter(|partition| partition.error_code == 0)
    }

    pub fn begin(described: PartitionData) -> Self {
        // Without the leader's time, no fetch is known to be recent.
        let began_ms = leader_of(&described).map_or(i64::MAX, |leader| leader.last_fetch_timestamp);
        Self {
            began_ms,
            committed: described.high_watermark,
            latest: described,
        }
    }

    /// Begins again if the leader has changed, or did not know the high watermark yet.
    pub fn update(&mut self, described: PartitionData) {
        if described.leader_epoch == self.latest.leader_epoch && self.committed >= 0 {
            self.latest = described;
        } else {
            *self = Self::begin(described);
        }
    }

    /// Whether each voter, and each of `brokers`, has either caught up or been waited for long enough.
    pub fn is_complete(&self, brokers: &BTreeSet<i32>) -> bool {
        let is_decided = |replica: &ReplicaState| {
            let is_silent = self
                .silent_ms(replica)
                .is_some_and(|ms| ms > SILENCE_MAX_MS);
            is_silent || self.is_caught_up(replica)
        };
        let is_broker_decided = |id: &i32| {
            let replicas = self
                .latest
                .current_voters
                .iter()
                .chain(&self.latest.observers);
            let own = replicas.filter(|replica| replica.replica_id == *id);
            own.max_by_key(|replica| replica.last_fetch_timestamp)
                .is_some_and(is_decided)
        };
        self.now_ms().saturating_sub(self.began_ms) > FETCH_WAIT_MS + SILENCE_MAX_MS
            || (self.latest.current_voters.iter().all(is_decided)
                && brokers.iter().all(is_broker_decided))
    }

    /// `None` unless a majority of the voters has fetched: a leader that lost its majority takes a while to resign.
    pub fn finish(&self) -> Option<Quorum> {
        let voters = self.latest.current_voters.iter().map(|voter| {
            let state = if voter.replica_id == self.latest.leader_id {
                ControllerState::Leader
            } else if self.is_caught_up(voter) {
                ControllerState::Follower
            } else if self.has_fetched(voter) {
                ControllerState::Lagging
            } else {
                ControllerState::Missing
            };
            self.controller(voter, state)
        });
        // An observer that stopped fetching is either gone or the old identity of a node that lost its disk.
        let observers = (self.latest.observers.iter())
            .filter(|observer| {
                self.silent_ms(observer)
                    .is_some_and(|ms| ms <= SILENCE_MAX_MS)
            })
            .map(|observer| self.controller(observer, ControllerState::Observer));
        let quorum = Quorum {
            leader: self.latest.leader_id,
            controllers: voters.chain(observers).collect(),
        };
        let fetching = quorum
            .voters()
            .filter(|voter| voter.state != ControllerState::Missing);
        (fetching.count() >= quorum.majority()).then_some(quorum)
    }

    fn controller(&self, replica: &ReplicaState, state: ControllerState) -> Controller {
        let log_end = leader_of(&self.latest).map_or(0, |leader| leader.log_end_offset);
        Controller {
            id: replica.replica_id,
            state,
            is_caught_up: self.is_caught_up(replica),
            lag: (replica.log_end_offset >= 0)
                .then(|| log_end.saturating_sub(replica.log_end_offset)),
            silent_ms: self.silent_ms(replica),
            directory_id: replica.replica_directory_id.to_string(),
        }
    }

    fn now_ms(&self) -> i64 {
        leader_of(&self.latest).map_or(0, |leader| leader.last_fetch_timestamp)
    }

    fn silent_ms(&self, replica: &ReplicaState) -> Option<i64> {
        let fetched_ms = replica.last_fetch_timestamp;
        (fetched_ms >= 0).then(|| self.now_ms().saturating_sub(fetched_ms))
    }

    fn has_fetched(&self, replica: &ReplicaState) -> bool {
        replica.replica_id == self.latest.leader_id
            || replica.last_fetch_timestamp.saturating_sub(self.began_ms) > FETCH_WAIT_MS
    }

    fn is_caught_up(&self, replica: &ReplicaState) -> bool {
        self.has_fetched(replica) && (0..=replica.log_end_offset).contains(&self.committed)
    }
}

/// A leader that is being removed from the voters is among the observers.
fn leader_of(described: &PartitionData) -> Option<&ReplicaState> {
    let mut replicas = described.current_voters.iter().chain(&described.observers);
    replicas.find(|replica| replica.replica_id == described.leader_id)
}
