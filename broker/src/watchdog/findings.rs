//! What a broker knows about the replicas of one of its log directories. Pure.

use std::time::Duration;

use super::quiet_period::{QuietPeriod, RELAPSE_WITHIN};
use super::waits::Waits;

/// A directory is strained if it was in this many of the last so many seconds. That shows sooner than a slow replica.
const STRAINED_SECONDS: (usize, usize) = (3, 10);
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
    confirmed_until: Duration,
    handovers_fail_until: Duration,
}

impl Findings {
    /// What this broker sees by itself. Other brokers may be as slow.
    pub(crate) fn symptom(&self, now: Duration) -> Option<Cause> {
        let pauses = self.pauses.is_slow(now).then_some(Cause::Pauses);
        pauses.or(self.writes.is_slow(now).then_some(Cause::SlowDisk))
    }

    pub(crate) fn is_overloaded(&self, now: Duration) -> bool {
        let (seconds_min, span) = STRAINED_SECONDS;
        self.overload.slow_seconds(span, now) >= seconds_min
    }

    /// Whether it has a reason of its own to be late, and would be no better as a leader.
    pub(crate) fn is_strained(&self, now: Duration) -> bool {
        self.is_overloaded(now) || self.writes.is_recent(now) || self.pauses.is_recent(now)
    }

    /// The cause for which the quiet period lasts.
    pub(crate) fn sickness(&self, now: Duration) -> Option<Cause> {
        self.cause.filter(|_| self.quiet_period.lasts(now))
    }

    /// The cause for which further replicas go on standby.
    pub(crate) fn confirmed(&self, now: Duration) -> Option<Cause> {
        let is_current = |cause: &Cause| *cause == Cause::Unreachable || now < self.confirmed_until;
        self.sickness(now).filter(is_current)
    }

    pub(crate) fn longest_wait(&self, now: Duration) -> Duration {
        let longest = [&self.writes, &self.pauses, &self.reported].map(|waits| waits.longest(now));
        longest.into_iter().max().unwrap_or_default()
    }

    /// Records that its replicas delay their partitions while others do not. A leader's report has no `cause`.
    pub(crate) fn confirm(&mut self, cause: Option<Cause>, lag_max: Duration, now: Duration) {
        let is_unreachable = self.sickness(now) == Some(Cause::Unreachable);
        self.cause = cause.or(Some(if is_unreachable {
            Cause::Unreachable
        } else if self.pauses.is_recent(now) {
            Cause::Pauses
        } else if self.writes.is_recent(now) {
            Cause::SlowDisk
        } else {
            self.sickness(now).unwrap_or(Cause::SlowLink)
        }));
        self.quiet_period.begin_or_extend(lag_max, now);
        self.confirmed_until = now + CONFIRMED_FOR;
    }

    /// Records that a symptom has followed the leadership from one broker to the next.
    pub(crate) fn note_failed_handover(&mut self, now: Duration) {
        self.handovers_fail_until = now + RELAPSE_WITHIN;
    }

    pub(crate) fn do_handovers_fail(&self, now: Duration) -> bool {
        now < self.handovers_fail_until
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
    fn no_further_replica_leaves_once_the_reports_have_ended() {
        let mut findings = Findings::default();
        findings.confirm(Some(Cause::SlowDisk), LAG_MAX, NOW);
        assert_eq!(findings.confirmed(NOW), Some(Cause::SlowDisk));
        assert_eq!(findings.confirmed(NOW + CONFIRMED_FOR), None);
        assert_eq!(findings.sickness(NOW + 14 * SECOND), Some(Cause::SlowDisk));
        assert_eq!(findings.sickness(NOW + 15 * SECOND), None);
    }
}
