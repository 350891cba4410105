//! When an intact replica goes on standby because it delays its partition, and when it returns. Pure.
//!
//! It goes on fetching meanwhile. So its disk keeps showing whether it is slow, and it is nearly up to date when the ISR
//! needs it.

use std::time::Duration;

use crate::watchdog::{Cause, Symptom};

/// A peer is well if the delay of this replica is at least this multiple of its own.
const WELL_FACTOR: u32 = 5;
/// Longer than the followers need to replace a dead connection.
const UNREACHABLE_AFTER_MAX: Duration = Duration::from_secs(7);

/// For how long no follower must have fetched. The leader has to act before it removes them from the ISR for their lag.
pub(super) fn unreachable_after(lag_max: Duration, fetch_wait_max: Duration) -> Duration {
    UNREACHABLE_AFTER_MAX
        .min(lag_max / 2)
        .max(2 * fetch_wait_max)
}

pub(super) fn is_well(peer_delay: Duration, own: Symptom) -> bool {
    peer_delay.saturating_mul(WELL_FACTOR) <= own.delay
}

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Facts {
    pub(super) symptom: Option<Cause>,
    /// The ISR has other members, and all of them have just responded and are well.
    pub(super) are_peers_well: bool,
    /// The ISR is large enough without this replica.
    pub(super) can_be_spared: bool,
    pub(super) is_on_standby: bool,
    /// The quiet period of its log directory lasts.
    pub(super) is_quiet: bool,
    /// `millrace.sick.replica.standby.enable`, at a `metadata.version` with directory assignments.
    pub(super) is_enabled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    /// Give up leadership, and leave the ISR if it can spare the replica.
    StandBy,
    /// The replica belongs online.
    Serve,
}

pub(super) fn next_step(facts: Facts) -> Step {
    if facts.is_on_standby {
        let stays = facts.is_enabled && facts.is_quiet && facts.can_be_spared;
        return if stays { Step::Wait } else { Step::Serve };
    }
    let Some(cause) = facts.symptom else {
        return Step::Serve;
    };
    // A leader that no follower reaches commits nothing, and it can still follow.
    let is_harmless = facts.can_be_spared || cause == Cause::Unreachable;
    if facts.is_enabled && facts.are_peers_well && is_harmless {
        Step::StandBy
    } else {
        Step::Wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: Facts = Facts {
        symptom: Some(Cause::SlowDisk),
        are_peers_well: true,
        can_be_spared: true,
        is_on_standby: false,
        is_quiet: true,
        is_enabled: true,
    };

    fn step_with(facts: Facts, change: fn(&mut Facts)) -> Step {
        let mut facts = facts;
        change(&mut facts);
        next_step(facts)
    }

    #[test]
    fn a_replica_goes_on_standby_only_if_that_does_no_harm() {
        assert_eq!(next_step(SLOW), Step::StandBy);
        assert_eq!(step_with(SLOW, |it| it.are_peers_well = false), Step::Wait);
        assert_eq!(step_with(SLOW, |it| it.can_be_spared = false), Step::Wait);
        assert_eq!(step_with(SLOW, |it| it.is_enabled = false), Step::Wait);
        assert_eq!(step_with(SLOW, |it| it.symptom = None), Step::Serve);
    }

    #[test]
    fn an_unreachable_leader_hands_over_even_if_the_isr_needs_it() {
        let needed = Facts {
            symptom: Some(Cause::Unreachable),
            can_be_spared: false,
            ..SLOW
        };
        assert_eq!(next_step(needed), Step::StandBy);
        assert_eq!(
            step_with(needed, |it| it.are_peers_well = false),
            Step::Wait
        );
    }

    #[test]
    fn a_replica_returns_after_the_quiet_period_or_when_the_isr_needs_it() {
        let out = Facts {
            is_on_standby: true,
            ..SLOW
        };
        assert_eq!(step_with(out, |it| it.symptom = None), Step::Wait);
        assert_eq!(step_with(out, |it| it.is_quiet = false), Step::Serve);
        assert_eq!(step_with(out, |it| it.can_be_spared = false), Step::Serve);
        assert_eq!(step_with(out, |it| it.is_enabled = false), Step::Serve);
    }

    #[test]
    fn a_peer_that_is_nearly_as_slow_is_not_well() {
        let own = Symptom {
            cause: Cause::SlowDisk,
            delay: Duration::from_millis(300),
        };
        assert!(is_well(Duration::from_millis(60), own));
        assert!(!is_well(Duration::from_millis(61), own));
    }
}
