//! For which other replicas a restarted leader waits, and what it takes from them. Pure.

use std::time::Duration;

use crate::replication::plan::Position;

/// For a peer that is not waited for without a limit.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(10);
/// For a running peer, if another one has responded. That one is mostly as complete, and a crash is far more likely than a restore.
const SECOND_PEER_WAIT: Duration = Duration::from_secs(30);
/// Brokers that start together register within this time.
const REGISTRATION_WAIT: Duration = Duration::from_secs(1);

/// What the replica may have lost while its broker was down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Risk {
    /// Nothing: the controller knows of its clean shutdown. Another replica may still have records with `acks=1`.
    None,
    /// Any records, if its files were restored or repaired. That cannot be told from a crash, which loses none.
    Restore,
    /// The newest records of a relaxed topic, by a crash.
    Crash,
}

/// Why a peer has not returned its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// It is fenced, and nothing listens at its address.
    Down,
    /// It is fenced, but its port is open: it hangs, or a new process has yet to register.
    Listening,
    /// It has registered, and its port is open.
    Starting,
    /// It is not fenced, and does not respond.
    Silent,
    /// It has not applied the metadata of this leader epoch yet.
    Behind,
    /// Its log has failed, cannot be opened, or is corrupt at this offset.
    Offline,
    /// It has more records, but copying them fails.
    Ahead,
    /// Any other error, which may be permanent and says nothing about its records.
    Rejected,
}

impl Failure {
    /// Whether it applies to all partitions of the peer.
    pub(super) fn is_of_broker(self) -> bool {
        matches!(
            self,
            Self::Down | Self::Listening | Self::Starting | Self::Silent
        )
    }
}

/// Whether the leader goes on without a peer that has had this failure for `time`.
pub(super) fn gives_up(
    risk: Risk,
    failure: Failure,
    time: Duration,
    has_other_response: bool,
    allows_unclean_election: bool,
) -> bool {
    let has_timed_out = time >= WAIT_MAX;
    match (risk, failure) {
        (Risk::None | Risk::Restore, Failure::Down | Failure::Offline) => true,
        (Risk::None | Risk::Restore, Failure::Listening) => time >= REGISTRATION_WAIT,
        (Risk::None, _) | (Risk::Restore, Failure::Rejected) => has_timed_out,
        (Risk::Restore, Failure::Starting | Failure::Silent | Failure::Behind)
            if has_other_response && time >= SECOND_PEER_WAIT =>
        {
            true
        }
        (Risk::Restore | Risk::Crash, _) => has_timed_out && allows_unclean_election,
    }
}

/// Whether the leader drops its records from `offset` on for those of a peer, which begin there in `peer_epoch`. A later
/// epoch alone proves nothing, because a leader also commits records of earlier epochs.
pub(super) fn replaces_own_records(
    own: Position,
    own_high_watermark: i64,
    offset: i64,
    peer_epoch: i32,
    peer_high_watermark: i64,
) -> bool {
    let is_committed_elsewhere = (own_high_watermark..peer_high_watermark).contains(&offset);
    peer_epoch > own.last_epoch && (offset == own.end_offset || is_committed_elsewhere)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_durable_partition_waits_for_running_brokers_only() {
        let after = |failure, time| gives_up(Risk::Restore, failure, time, false, false);
        assert!(after(Failure::Down, Duration::ZERO));
        assert!(after(Failure::Offline, Duration::ZERO));
        assert!(after(Failure::Listening, REGISTRATION_WAIT));
        assert!(!after(Failure::Starting, Duration::MAX));
        assert!(!after(Failure::Silent, Duration::MAX));
        assert!(gives_up(
            Risk::None,
            Failure::Silent,
            WAIT_MAX,
            false,
            false
        ));
        let beside_another =
            |failure| gives_up(Risk::Restore, failure, SECOND_PEER_WAIT, true, false);
        assert!(beside_another(Failure::Silent) && beside_another(Failure::Starting));
        assert!(!beside_another(Failure::Ahead));
    }

    #[test]
    fn a_relaxed_partition_waits_for_every_replica_unless_it_may_lose_records() {
        for failure in [Failure::Down, Failure::Offline, Failure::Starting] {
            assert!(!gives_up(Risk::Crash, failure, Duration::MAX, true, false));
            assert!(!gives_up(Risk::Crash, failure, Duration::ZERO, true, true));
            assert!(gives_up(Risk::Crash, failure, WAIT_MAX, true, true));
        }
    }

    #[test]
    fn only_committed_records_of_a_later_epoch_replace_the_leaders_own() {
        let own = Position {
            leader_epoch: 9,
            end_offset: 20,
            last_epoch: 3,
            start_offset: 0,
        };
        assert!(replaces_own_records(own, 10, 15, 4, 16));
        assert!(!replaces_own_records(own, 10, 15, 4, 15));
        assert!(!replaces_own_records(own, 10, 15, 2, 16));
        assert!(!replaces_own_records(own, 16, 15, 4, 30));
        assert!(replaces_own_records(own, 20, 20, 4, 0), "an empty epoch");
    }
}
