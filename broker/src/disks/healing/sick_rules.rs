//! When an intact replica goes on standby because it delays its partition, and when it returns. Pure.
//!
//! It goes on fetching meanwhile. So its leader keeps seeing whether it is slow, and it is nearly up to date when the ISR
//! needs it.

use std::time::Duration;

use crate::watchdog::Cause;
use crate::watchdog::reachability::ListenerState;

const UNREACHABLE_AFTER_MAX: Duration = Duration::from_secs(5);

/// For how long no follower must have fetched. The leader has to act before it removes them from the ISR for their lag.
pub(super) fn unreachable_after(lag_max: Duration, fetch_wait_max: Duration) -> Duration {
    UNREACHABLE_AFTER_MAX
        .min(lag_max / 3)
        .max(2 * fetch_wait_max)
}

/// Whether this broker is unreachable, given the attempts of the other in-sync replicas to connect to it, and whether they
/// `are_silent` as its followers. A single follower that makes no attempt may be silent because of its own disk.
pub(super) fn is_unreachable(attempts: &[ListenerState], are_silent: bool) -> bool {
    !attempts.contains(&ListenerState::Reachable)
        && (attempts.contains(&ListenerState::Unreachable) || (are_silent && attempts.len() > 1))
}

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Facts {
    pub(super) symptom: Option<Cause>,
    /// The other members of the ISR have just responded, and shown that the fault is this replica's alone.
    pub(super) is_confirmed: bool,
    /// The ISR is large enough without this replica.
    pub(super) can_be_spared: bool,
    /// It leads, and the ISR could spare it with the replicas that are out.
    pub(super) is_replaceable: bool,
    pub(super) is_on_standby: bool,
    pub(super) is_preferred: bool,
    /// Another replica leads.
    pub(super) has_leader: bool,
    /// Of its log directory.
    pub(super) is_in_quiet_period: bool,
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
    let is_unreachable = facts.symptom == Some(Cause::Unreachable);
    if facts.is_on_standby {
        // These join an ISR that needs them without leaving standby, or they would be elected again.
        let may_stay =
            facts.can_be_spared || ((is_unreachable || facts.is_preferred) && facts.has_leader);
        let stays = facts.is_enabled && facts.is_in_quiet_period && may_stay;
        return if stays { Step::Wait } else { Step::Serve };
    }
    if facts.symptom.is_none() {
        return Step::Serve;
    }
    // A leader that no follower reaches commits nothing, and it can still follow.
    let keeps_writes = facts.can_be_spared || facts.is_replaceable || is_unreachable;
    if facts.is_enabled && facts.is_confirmed && keeps_writes {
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
        is_confirmed: true,
        can_be_spared: true,
        is_replaceable: false,
        is_on_standby: false,
        is_preferred: false,
        has_leader: true,
        is_in_quiet_period: true,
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
        assert_eq!(step_with(SLOW, |it| it.is_confirmed = false), Step::Wait);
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
        assert_eq!(step_with(needed, |it| it.is_confirmed = false), Step::Wait);
    }

    #[test]
    fn a_replica_returns_after_the_quiet_period_or_when_the_isr_needs_it() {
        let out = Facts {
            is_on_standby: true,
            ..SLOW
        };
        assert_eq!(step_with(out, |it| it.symptom = None), Step::Wait);
        assert_eq!(
            step_with(out, |it| it.is_in_quiet_period = false),
            Step::Serve
        );
        assert_eq!(step_with(out, |it| it.can_be_spared = false), Step::Serve);
        assert_eq!(step_with(out, |it| it.is_enabled = false), Step::Serve);
    }

    #[test]
    fn an_unreachable_or_preferred_replica_stays_on_standby_in_an_isr_that_needs_it_while_another_leads()
     {
        for (cause, is_preferred) in [(Cause::Unreachable, false), (Cause::SlowDisk, true)] {
            let needed = Facts {
                is_on_standby: true,
                can_be_spared: false,
                symptom: Some(cause),
                is_preferred,
                ..SLOW
            };
            assert_eq!(next_step(needed), Step::Wait);
            assert_eq!(step_with(needed, |it| it.has_leader = false), Step::Serve);
        }
    }

    #[test]
    fn a_leader_is_unreachable_if_a_follower_fails_to_connect_or_several_are_silent() {
        use ListenerState::{Reachable, Unreachable, Untested};
        for are_silent in [false, true] {
            assert!(is_unreachable(&[Unreachable], are_silent));
            assert_eq!(
                is_unreachable(&[Untested, Untested], are_silent),
                are_silent
            );
            assert!(!is_unreachable(&[Untested], are_silent));
            assert!(!is_unreachable(&[Unreachable, Reachable], are_silent));
        }
    }
}
