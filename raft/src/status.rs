//! How the quorum looks from one node: what Kafka's `DescribeQuorum` shows.
//!
//! Pure values.

use std::time::Duration;

use crate::batch::Position;
use crate::output::Standing;
use crate::quorum::{Quorum, ReplicaKey};
use crate::replica::Replica;
use crate::role::Role;
pub use crate::role::progress::Progress;

/// A node and what it knows.
#[derive(Clone, Debug)]
pub struct Status {
    /// Role, epoch and leader.
    pub standing: Standing,
    /// For whom it has voted in this epoch.
    pub voted: Option<ReplicaKey>,
    /// Everything before it is committed.
    pub committed: i64,
    /// On a leader: as it tells it to others, which is nothing before something of its epoch is committed.
    pub high_watermark: Option<i64>,
    /// The end of the log.
    pub log_end: Position,
    /// The end of what no crash can take away.
    pub durable_end: i64,
    /// The beginning of the log.
    pub log_start: Position,
    /// The newest snapshot.
    pub snapshot: Position,
    /// The quorum in force.
    pub quorum: Quorum,
    /// On a leader: whoever follows it.
    pub followers: Vec<(ReplicaKey, Progress)>,
    /// The clock of these times.
    pub now: Duration,
}

impl Status {
    pub(crate) fn of(replica: &Replica, role: &Role) -> Self {
        let (mut high_watermark, mut followers) = (None, Vec::new());
        if let Role::Leader(leader) = role {
            let known = leader.followers.known.iter();
            followers.extend(known.map(|(key, progress)| (*key, *progress)));
            high_watermark = leader.high_watermark();
        }
        Self {
            standing: Standing {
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
            quorum: replica.quorum().clone(),
            followers,
            now: replica.now,
        }
    }
}
