//! What a group has yet to consume, for the commands, the console and the metrics. Pure.

use std::ops::Range;

/// The lag of a group in one partition, or a sum of those.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// The offsets that are still in the log.
    pub records: i64,
    /// The offsets after the committed one that have been deleted.
    pub missed: i64,
}

impl Lag {
    /// `log` reaches from the log start offset to the high watermark. Without a committed offset, all of it is lag.
    pub fn new(committed: Option<i64>, log: Range<i64>) -> Self {
        let position = committed.unwrap_or(log.start);
        Self {
            records: log.end.saturating_sub(position.max(log.start)).max(0),
            missed: log.start.saturating_sub(position).max(0),
        }
    }

    /// A share group reports the offsets that it has not completed, even those that have been deleted.
    pub fn of_share_group(reported: i64, log: Range<i64>) -> Self {
        let records = reported.min(log.end.saturating_sub(log.start)).max(0);
        Self {
            records,
            missed: reported - records,
        }
    }

    /// Returns `None` if a part is unknown, because the sum of the others would mislead, and if there is no part.
    pub fn total(parts: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        let add = |sum: Option<Self>, part: Option<Self>| {
            Some(Self {
                records: sum?.records.saturating_add(part?.records),
                missed: sum?.missed.saturating_add(part?.missed),
            })
        };
        parts.into_iter().reduce(add)?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(records: i64, missed: i64) -> Lag {
        Lag { records, missed }
    }

    #[test]
    fn only_records_in_the_log_are_lag() {
        assert_eq!(Lag::new(Some(95), 90..100), lag(5, 0));
        assert_eq!(Lag::new(None, 90..100), lag(10, 0));
        assert_eq!(Lag::new(Some(20), 90..100), lag(10, 70));
        assert_eq!(Lag::new(Some(i64::MAX), 90..100), lag(0, 0));
        assert_eq!(Lag::of_share_group(100, 90..100), lag(10, 90));
    }

    #[test]
    fn a_total_is_unknown_if_a_part_is() {
        let known = Some(lag(1, 2));
        assert_eq!(Lag::total([known, known]), Some(lag(2, 4)));
        assert_eq!(Lag::total([known, None]), None);
        assert_eq!(Lag::total([]), None);
    }
}
