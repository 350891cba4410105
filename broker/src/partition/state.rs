//! The states of a replica, and the response of each to every request that reads or writes its log. Pure.
//!
//! `deploy/docs/replica-states.md` has the same table. It does not depend on `metadata.version`, or on the client's leader epoch.

use protocol::error_code::ErrorCode;

/// The state of this broker's replica of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplicaState {
    /// Requests wait for the log. Only an append that is already queued cannot, because it would lose its order.
    Opening,
    Leader,
    /// Its disk is below the reserve.
    FullLeader,
    /// A write has failed, and no other replica is in the ISR.
    ReadOnlyLeader,
    /// Its log has failed or cannot be opened.
    OfflineLeader,
    /// A follower in the ISR.
    Follower,
    /// A follower outside the ISR: it is new, lags or heals.
    CatchingUp,
    /// Its log has failed, cannot be opened or is being set aside.
    OfflineFollower,
    /// The partition has no replica on this broker.
    Removed,
    /// The partition does not exist.
    Deleted,
}

/// What a request needs of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Produce,
    /// A write that may use the disk's reserve: `WriteTxnMarkers`, `DeleteRecords`.
    Write,
    /// A read that only the leader serves.
    Read,
    /// A consumer's fetch that a follower may serve (KIP-392).
    Consume,
    /// A read of this replica, however far behind it is: `DescribeProducers`, a fetch with the debugging replica id.
    Inspect,
    /// A broker's `OffsetForLeaderEpoch`. Healing relies on a peer unless it gets a storage error.
    Probe,
}

impl ReplicaState {
    /// The state of a replica whose log has failed or cannot be opened.
    pub(crate) fn offline(is_leader: bool) -> Self {
        if is_leader {
            Self::OfflineLeader
        } else {
            Self::OfflineFollower
        }
    }

    /// # Errors
    /// The response to a request that a replica in this state does not serve. Clients retry after all of them.
    pub(crate) fn check(self, access: Access) -> Result<(), ErrorCode> {
        use Access::{Consume, Inspect, Probe, Produce, Read, Write};
        match (self, access) {
            (Self::Leader, _)
            | (Self::FullLeader, Write | Read | Consume | Inspect | Probe)
            | (Self::ReadOnlyLeader, Read | Consume | Inspect)
            | (Self::Follower, Consume | Inspect)
            | (Self::CatchingUp, Inspect) => Ok(()),

            (Self::FullLeader, Produce)
            | (Self::ReadOnlyLeader, Produce | Write | Probe)
            | (Self::OfflineLeader, _)
            | (Self::OfflineFollower, Consume | Inspect | Probe) => {
                Err(ErrorCode::KafkaStorageError)
            }

            (Self::Opening | Self::Removed, _)
            | (Self::Follower, Produce | Write | Read | Probe)
            | (Self::CatchingUp, Produce | Write | Read | Consume | Probe)
            | (Self::OfflineFollower, Produce | Write | Read) => {
                Err(ErrorCode::NotLeaderOrFollower)
            }

            (Self::Deleted, _) => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    /// The response to a fetch offset outside the log. Clients reset their offset after `OFFSET_OUT_OF_RANGE`, and a
    /// follower cannot know that the leader lacks the offset too.
    pub(crate) fn out_of_range(self, access: Access) -> ErrorCode {
        match self.check(Access::Read) {
            Err(error) if access != Access::Inspect => error,
            Ok(()) | Err(_) => ErrorCode::OffsetOutOfRange,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Access::{Consume, Inspect, Probe, Produce, Read, Write};
    use super::*;

    #[test]
    fn the_manual_has_the_same_table() {
        let manual = include_str!("../../../deploy/docs/replica-states.md");
        for (state, name) in [
            (ReplicaState::Leader, "leader"),
            (ReplicaState::FullLeader, "full leader"),
            (ReplicaState::ReadOnlyLeader, "read-only leader"),
            (ReplicaState::OfflineLeader, "offline leader"),
            (ReplicaState::Follower, "follower"),
            (ReplicaState::CatchingUp, "catching up"),
            (ReplicaState::OfflineFollower, "offline follower"),
            (ReplicaState::Removed, "removed"),
            (ReplicaState::Deleted, "deleted"),
        ] {
            let cell = |access| match state.check(access) {
                Ok(()) => "served",
                Err(ErrorCode::NotLeaderOrFollower) => "not leader",
                Err(ErrorCode::KafkaStorageError) => "storage",
                Err(ErrorCode::UnknownTopicOrPartition) => "unknown",
                Err(error) => error.name(),
            };
            let cells = [Produce, Write, Read, Consume, Inspect, Probe].map(cell);
            let row = format!("| {name} | {} |", cells.join(" | "));
            assert!(manual.contains(&row), "{row}");
        }
    }

    #[test]
    fn only_a_leader_makes_a_consumer_reset_its_offset() {
        assert_eq!(
            ReplicaState::Leader.out_of_range(Consume),
            ErrorCode::OffsetOutOfRange
        );
        for state in [ReplicaState::Follower, ReplicaState::CatchingUp] {
            assert_eq!(state.out_of_range(Consume), ErrorCode::NotLeaderOrFollower);
            assert_eq!(state.out_of_range(Inspect), ErrorCode::OffsetOutOfRange);
        }
    }
}
