//! What a broker knows about the replicas of one of its log directories. Pure.

use std::time::Duration;

use super::quiet_period::{QuietPeriod, RELAPSE_WITHIN};
use super::waits::{WAIT_MIN, WORSE_FACTOR, Waits};

/// A directory is overloaded if it was in this many of the last so many seconds. That shows sooner than a slow replica.
const OVERLOADED_SECONDS: (usize, usize) = (3, 10);
/// After a long wait. That is longer than a peer suspects itself for a wait that both have had.
const STRAINED_FOR_SECONDS: usize = 6;
/// For how long replicas go on standby after a confirmation. Leaders repeat theirs every second.
const CONFIRMED_FOR: Duration = Duration::from_secs(3);

/// Why the replicas of a broker delay their partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    SlowDisk,
    SlowLink,
    Pauses,
    Unreachable,
}

impl Cause {
    pub(crate) const ALL: [Self; 4] = [
        Self::SlowDisk,
        Self::SlowLink,
        Self::Pauses,
        Self::Unreachable,
    ];

    /// The value of the metrics' label.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::SlowDisk => "slow_disk",
            Self::SlowLink => "slow_link",
            Self::Pauses => "pauses",
            Self::Unreachable => "unreachable",
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::SlowDisk => "writes to its log directory are slow or hang. Check the disk",
            Self::SlowLink => {
                "its replication is slow although its disk is not. Check its network and its CPU"
            }
            Self::Pauses => "its process keeps pausing. Check its host and its memory",
            Self::Unreachable => {
                "its followers cannot reach it. Check the firewall and its inter-broker listener"
            }
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Findings {
    /// Until its appends are durable.
    pub(crate) writes: Waits,
    /// Of the process.
    pub(crate) pauses: Waits,
    /// The seconds in which the disk was saturated, or a shard was starved of CPU time.
    pub(crate) overload: Waits,
    /// What the leaders of its replicas have waited.
    pub(crate) reported: Waits,
    /// Its replicas stay on standby meanwhile. One that begins at startup has no cause until a leader reports a wait.
    pub(crate) quiet_period: QuietPeriod,
    cause: Option<Cause>,
    pub(crate) confirmed_at: Duration,
    /// When a handover has not helped, and the longest wait then.
    failed_handover: Option<(Duration, Duration)>,
}

impl Findings {
    /// What this broker sees by itself. Other brokers may be as slow.
    pub(crate) fn symptom(&self, now: Duration) -> Option<Cause> {
        let pauses = self.pauses.is_slow(now).then_some(Cause::Pauses);
        pauses.or_else(|| self.writes.is_slow(now).then_some(Cause::SlowDisk))
    }

    pub(crate) fn is_overloaded(&self, now: Duration) -> bool {
        let (seconds_min, span) = OVERLOADED_SECONDS;
        self.overload.slow_seconds(span, now) >= seconds_min
    }

    /// Whether it has a reason of its own to be late, and would be no better as a leader.
    pub(crate) fn is_strained(&self, now: Duration) -> bool {
        let has_waited = |waits: &Waits| waits.slow_seconds(STRAINED_FOR_SECONDS, now) > 0;
        self.is_overloaded(now)
            || has_waited(&self.writes)
            || has_waited(&self.pauses)
            || self.pauses.is_repeated(now)
    }

    /// The cause for which the quiet period lasts.
    pub(crate) fn sickness(&self, now: Duration) -> Option<Cause> {
        self.cause.filter(|_| self.quiet_period.lasts(now))
    }

    /// The cause for which further replicas go on standby.
    pub(crate) fn confirmed(&self, now: Duration) -> Option<Cause> {
        let is_current =
            |cause: &Cause| *cause == Cause::Unreachable || now < self.confirmed_at + CONFIRMED_FOR;
        self.sickness(now).filter(is_current)
    }

    pub(crate) fn longest_wait(&self, now: Duration) -> Duration {
        let longest = [&self.writes, &self.pauses, &self.reported].map(|waits| waits.longest(now));
        longest.into_iter().max().unwrap_or_default()
    }

    /// Records that its replicas delay their partitions while others do not. A leader's report has no `cause`.
    pub(crate) fn confirm(&mut self, cause: Option<Cause>, lag_max: Duration, now: Duration) {
        let is_unreachable = self.sickness(now) == Some(Cause::Unreachable);
        let likely = if is_unreachable {
            Cause::Unreachable
        } else if self.pauses.is_recent(now) {
            Cause::Pauses
        } else if self.writes.is_recent(now) {
            Cause::SlowDisk
        } else {
            self.sickness(now).unwrap_or(Cause::SlowLink)
        };
        self.cause = Some(cause.unwrap_or(likely));
        self.quiet_period.begin_or_extend(lag_max, now);
        self.confirmed_at = now;
    }

    /// Records that a symptom has followed the leadership from one broker to the next.
    pub(crate) fn note_failed_handover(&mut self, wait: Duration, now: Duration) {
        self.failed_handover = Some((now, wait.max(WAIT_MIN)));
    }

    /// A symptom that is much worse has another cause.
    pub(crate) fn do_handovers_fail(&self, now: Duration) -> bool {
        self.failed_handover.is_some_and(|(at, wait)| {
            now < at + RELAPSE_WITHIN && self.longest_wait(now) < WORSE_FACTOR * wait
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(100);
    const SECOND: Duration = Duration::from_secs(1);
    const LAG_MAX: Duration = Duration::from_secs(30);

    #[test]
    fn a_broker_names_the_cause_of_what_a_leader_reports() {
        let mut findings = Findings::default();
        let cause_after_report = |findings: &mut Findings| {
            findings.confirm(None, LAG_MAX, NOW);
            findings.sickness(NOW).unwrap()
        };
        assert_eq!(cause_after_report(&mut findings), Cause::SlowLink);
        findings.writes.record(SECOND, NOW);
        assert_eq!(cause_after_report(&mut findings), Cause::SlowDisk);
        findings.pauses.record(SECOND, NOW);
        assert_eq!(cause_after_report(&mut findings), Cause::Pauses);
        findings.confirm(Some(Cause::Unreachable), LAG_MAX, NOW);
        assert_eq!(cause_after_report(&mut findings), Cause::Unreachable);
    }

    #[test]
    fn a_failed_handover_prevents_the_next_unless_the_symptom_is_much_worse() {
        let mut findings = Findings::default();
        findings.note_failed_handover(SECOND, NOW);
        findings.writes.record(2 * SECOND, NOW);
        assert!(findings.do_handovers_fail(NOW));
        assert!(!findings.do_handovers_fail(NOW + RELAPSE_WITHIN));
        findings.writes.record(4 * SECOND, NOW);
        assert!(!findings.do_handovers_fail(NOW));
    }

    #[test]
    fn no_further_replica_leaves_once_the_reports_have_ended() {
        let mut findings = Findings::default();
        findings.confirm(Some(Cause::SlowDisk), LAG_MAX, NOW);
        assert_eq!(findings.confirmed(NOW), Some(Cause::SlowDisk));
        assert_eq!(findings.confirmed(NOW + CONFIRMED_FOR), None);
        assert_eq!(findings.sickness(NOW + 14 * SECOND), Some(Cause::SlowDisk));
        assert_eq!(findings.sickness(NOW + 15 * SECOND), None);
    }
}
