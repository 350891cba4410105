//! Tells committed records from the others. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use protocol::messages::fetch_response::AbortedTransaction;
use protocol::records::BatchHeader;

/// Why a transactional record does not count as committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Uncommitted {
    Aborted,
    /// It is not below the last stable offset, so the broker does not say how its transaction ends.
    Unstable,
}

impl Uncommitted {
    pub fn name(self) -> &'static str {
        match self {
            Self::Aborted => "aborted",
            Self::Unstable => "unstable",
        }
    }
}

/// Classifies the batches that one fetch returned for a partition.
#[derive(Debug)]
pub(super) struct Transactions {
    /// The aborted transactions that no batch has reached yet, the first one last.
    upcoming: Vec<AbortedTransaction>,
    /// The producers whose current transaction is aborted.
    aborting: BTreeSet<i64>,
    is_stable: bool,
}

impl Transactions {
    /// For batches below the last stable offset.
    pub(super) fn stable(mut aborted: Vec<AbortedTransaction>) -> Self {
        aborted.sort_unstable_by_key(|transaction| Reverse(transaction.first_offset));
        Self {
            upcoming: aborted,
            aborting: BTreeSet::new(),
            is_stable: true,
        }
    }

    pub(super) fn unstable() -> Self {
        Self {
            is_stable: false,
            ..Self::stable(Vec::new())
        }
    }

    /// Takes every batch in the order of the log, also those with markers.
    pub(super) fn classify(&mut self, batch: &BatchHeader) -> Option<Uncommitted> {
        let has_begun = |next: &mut AbortedTransaction| next.first_offset <= batch.last_offset();
        while let Some(transaction) = self.upcoming.pop_if(has_begun) {
            self.aborting.insert(transaction.producer_id);
        }
        if batch.is_control() {
            self.aborting.remove(&batch.producer_id);
            None
        } else if !batch.is_transactional() {
            None
        } else if self.is_stable {
            let is_aborted = self.aborting.contains(&batch.producer_id);
            is_aborted.then_some(Uncommitted::Aborted)
        } else {
            Some(Uncommitted::Unstable)
        }
    }
}
