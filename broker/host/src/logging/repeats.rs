//! The rate limit of all log lines: it suppresses what one statement logs too often, and counts it. The writer thread
//! applies it, so a statement needs no code of its own. Pure but for the types of the log library.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use tracing::{Level, Metadata};

use super::line_limit::SUPPRESSED_FIELD;
use super::lists::PartitionSet;
use super::loggers::{AUDIT, CLUSTER};

/// The logger of the lines that report what was suppressed.
pub(super) const REPORTS: &str = "millrace::logging";
/// Loggers whose lines are bounded in another way.
const UNLIMITED_LOGGERS: [&str; 4] = [AUDIT, CLUSTER, REPORTS, "millrace::config"];
/// Loggers with a larger quota. Many groups often rebalance together, and one client's admin requests must not hide
/// who sent another.
const BUSY_LOGGERS: [&str; 2] = [
    "millrace_coordinator::group",
    "millrace_quorum::active::decision_log",
];

/// How often the same line is logged in a period.
const IDENTICAL_LINES_MAX: usize = 5;
/// A report lists the partitions of at most this many lines.
const LISTED_LINES_MAX: u64 = 100_000;

/// How many lines one statement may log in a period, which begins with the first of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Quota {
    level: Level,
    lines_max: usize,
    period: Duration,
}

impl Quota {
    /// Returns `None` for a statement that is not limited here.
    pub(super) fn of(statement: &Metadata<'_>) -> Option<Self> {
        let has_own_limit = statement.fields().field(SUPPRESSED_FIELD).is_some();
        if has_own_limit || UNLIMITED_LOGGERS.contains(&statement.target()) {
            return None;
        }
        let level = *statement.level();
        let is_below = |logger: &&str| statement.target().starts_with(logger);
        let (lines_max, seconds) = match level {
            Level::ERROR | Level::WARN => (30, 60),
            Level::INFO if BUSY_LOGGERS.iter().any(is_below) => (500, 10),
            Level::INFO => (20, 10),
            _ => return None,
        };
        Some(Self {
            level,
            lines_max,
            period: Duration::from_secs(seconds),
        })
    }
}

/// The lines of one statement that were suppressed in a period.
#[derive(Debug)]
pub(super) struct Suppressed {
    pub(super) level: Level,
    pub(super) count: u64,
    /// The values of their `partition` fields.
    pub(super) partitions: PartitionSet,
    pub(super) last_line: String,
}

#[derive(Debug)]
struct Period {
    ends_at: Duration,
    /// The lines that were logged, without their times.
    logged: Vec<String>,
    suppressed: Suppressed,
}

/// The current period of each statement.
#[derive(Debug)]
pub(super) struct Repeats<Statement> {
    periods: HashMap<Statement, Period>,
}

impl<Statement: Hash + Eq> Repeats<Statement> {
    pub(super) fn new() -> Self {
        Self {
            periods: HashMap::new(),
        }
    }

    /// Whether the line is to be written. Call [`Self::end_periods`] first.
    pub(super) fn admit(
        &mut self,
        statement: Statement,
        quota: Quota,
        line: &str,
        now: Duration,
    ) -> bool {
        let period = self.periods.entry(statement).or_insert_with(|| Period {
            ends_at: now + quota.period,
            logged: Vec::new(),
            suppressed: Suppressed {
                level: quota.level,
                count: 0,
                partitions: PartitionSet::default(),
                last_line: String::new(),
            },
        });
        let event = without_time(line);
        let identical = period.logged.iter().filter(|logged| *logged == event);
        if period.logged.len() < quota.lines_max && identical.count() < IDENTICAL_LINES_MAX {
            period.logged.push(event.to_owned());
            return true;
        }
        let suppressed = &mut period.suppressed;
        suppressed.count += 1;
        line.trim_end().clone_into(&mut suppressed.last_line);
        if suppressed.count <= LISTED_LINES_MAX
            && let Some((topic, index)) = partition_of(line)
        {
            suppressed.partitions.insert(topic.into(), index);
        }
        false
    }

    /// Ends the periods that are over, and returns what they suppressed.
    pub(super) fn end_periods(&mut self, now: Duration) -> Vec<Suppressed> {
        let ended = self.periods.extract_if(|_, period| period.ends_at <= now);
        let ended = ended.map(|(_, period)| period.suppressed);
        ended.filter(|suppressed| suppressed.count > 0).collect()
    }

    /// When the next report is due, if any line is suppressed.
    pub(super) fn next_report(&self) -> Option<Duration> {
        let periods = self.periods.values();
        let suppressing = periods.filter(|period| period.suppressed.count > 0);
        suppressing.map(|period| period.ends_at).min()
    }
}

/// Both formats begin with the time, which ends with `Z`.
fn without_time(line: &str) -> &str {
    line.split_once('Z').map_or(line, |(_, event)| event)
}

/// The value of the field `partition`, in either format.
fn partition_of(line: &str) -> Option<(&str, i32)> {
    let in_json = line.rsplit_once(",\"partition\":\"");
    let (_, rest) = in_json.or_else(|| line.rsplit_once(" partition="))?;
    let (topic, index) = rest.split([' ', '"', '\n']).next()?.rsplit_once('-')?;
    Some((topic, index.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUOTA: Quota = Quota {
        level: Level::WARN,
        lines_max: 8,
        period: Duration::from_secs(10),
    };

    #[test]
    fn a_repeated_line_is_counted_and_does_not_hide_others() {
        let mut repeats = Repeats::new();
        let mut admit = |line: &str| repeats.admit("read", QUOTA, line, Duration::ZERO);
        let admitted = (0..100).filter(|time| admit(&format!("{time}Z failed partition=a-0\n")));
        assert_eq!(admitted.count(), IDENTICAL_LINES_MAX);
        assert!(admit("100Z failed partition=b-0\n"));
        assert_eq!(repeats.next_report(), Some(QUOTA.period));
        assert!(repeats.end_periods(QUOTA.period / 2).is_empty());
        let reports = repeats.end_periods(QUOTA.period);
        assert_eq!(reports[0].count, 95);
        assert_eq!(reports[0].last_line, "99Z failed partition=a-0");
        assert_eq!(repeats.next_report(), None);
        assert!(repeats.admit("read", QUOTA, "101Z failed partition=a-0\n", QUOTA.period));
    }

    #[test]
    fn a_report_names_the_partitions_in_both_formats() {
        let mut repeats = Repeats::new();
        for index in 0..20 {
            let text = format!("0Z truncated partition=a-b-{index} from=3\n");
            let json = format!("{{\"ts\":\"0Z\",\"partition\":\"a-b-{index}\"}}\n");
            repeats.admit("text", QUOTA, &text, Duration::ZERO);
            repeats.admit("json", QUOTA, &json, Duration::ZERO);
        }
        let reports = repeats.end_periods(Duration::MAX);
        assert_eq!(reports.len(), 2);
        for report in reports {
            assert_eq!(report.partitions.lists()[0].text, "a-b[8-19]");
        }
    }
}
