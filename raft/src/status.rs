//! One node's view of the quorum, as shown by Kafka's `DescribeQuorum`.
//!
//! Pure values.

use std::time::Duration;

use crate::batch::Position;
use crate::output::EpochState;
use crate::quorum::{Quorum, ReplicaKey};
use crate::replica::Replica;
use crate::role::Role;
pub use crate::role::progress::Progress;

/// The state of a node at one point in time.
#[derive(Clone, Debug)]
pub struct Status {
    /// Role, epoch and leader.
    pub epoch_state: EpochState,
    /// The candidate that it voted for in this epoch.
    pub voted: Option<ReplicaKey>,
    /// Everything before it is committed.
    pub committed: i64,
    /// On a leader, the high watermark that it reports. `None` until a record of its epoch is committed.
    pub high_watermark: Option<i64>,
    /// The end of the log.
    pub log_end: Position,
    /// The durable log end offset.
    pub durable_end: i64,
    /// The beginning of the log.
    pub log_start: Position,
    /// The newest snapshot.
    pub snapshot: Position,
    /// The current quorum.
    pub quorum: Quorum,
    /// Whether this node is among its voters.
    pub is_voter: bool,
    /// On a leader, the voters and observers that fetch from it.
    pub followers: Vec<(ReplicaKey, Progress)>,
    /// The current time, on the same clock as the times in `followers`.
    pub now: Duration,
}

impl Status {
    pub(crate) fn of(replica: &Replica, role: &Role) -> Self {
        let (mut high_watermark, mut followers) = (None, Vec::new());
        if let Role::Leader(leader) = role {
            let replicas = leader.followers.replicas.iter();
            followers.extend(replicas.map(|(key, progress)| (*key, *progress)));
            high_watermark = leader.high_watermark();
        }
        Self {
            epoch_state: EpochState {
                role: role.kind(),
                epoch: replica.epoch(),
                leader: replica.leader,
            },
            voted: replica.voted(),
            committed: replica.committed(),
            high_watermark,
            log_end: replica.log_end(),
            durable_end: replica.durability.log_end(),
            log_start: replica.log.start(),
            snapshot: replica.log.snapshot(),
            is_voter: replica.is_voter(),
            quorum: replica.quorum().clone(),
            followers,
            now: replica.now,
        }
    }
}
