//! Decides when a consumer reports the open transactions that keep records from it. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::cluster::TopicPartition;
use admin::cluster::offsets::Offsets;
use admin::text::some_of;

/// Most transactions end sooner.
const NOTICE_DELAY: Duration = Duration::from_secs(3);

#[derive(Debug)]
struct Wait {
    offset: i64,
    /// `None` once it has been reported.
    notice_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct TransactionWaits(BTreeMap<TopicPartition, Wait>);

impl TransactionWaits {
    /// Takes the offsets of the transactions that are waited for now. Returns those that have lasted, each only once.
    pub(super) fn overdue(&mut self, open: &Offsets, now: Duration) -> Offsets {
        self.0
            .retain(|partition, wait| open.get(partition) == Some(&wait.offset));
        let mut overdue = Offsets::new();
        for (partition, &offset) in open {
            let wait = self.0.entry(partition.clone()).or_insert(Wait {
                offset,
                notice_at: Some(now + NOTICE_DELAY),
            });
            if wait.notice_at.take_if(|time| now >= *time).is_some() {
                overdue.insert(partition.clone(), offset);
            }
        }
        overdue
    }
}

/// Names the offsets at which open transactions begin, and what the user can do.
pub(crate) fn describe(open: &Offsets) -> String {
    let places = open
        .iter()
        .map(|((topic, index), offset)| format!("{topic}-{index} at offset {offset}"));
    format!(
        "an open transaction in {}; `millrace transaction list` shows it, and --uncommitted reads past it",
        some_of(places)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_transaction_is_reported_and_only_once() {
        let at = |offset| Offsets::from([(("t".to_owned(), 0), offset)]);
        let mut waits = TransactionWaits::default();
        let mut overdue = |offset, second| waits.overdue(&at(offset), Duration::from_secs(second));
        assert!(overdue(5, 0).is_empty());
        assert!(overdue(7, 4).is_empty());
        assert_eq!(overdue(7, 8), at(7));
        assert!(overdue(7, 20).is_empty());
    }
}
