//! The rules for the old and the new copy of a replica: which has more records, and when
//! the old one may be deleted. Pure.

use storage::store::StoredLog;

/// Whether a former copy has records that the new one has yet to fetch. Once the new one has a later leader epoch, the
/// rest of the former one has diverged.
pub(super) fn is_ahead(former: &StoredLog, end_offset: i64, latest_epoch: Option<i32>) -> bool {
    let has_diverged = (former.epochs.latest()).is_some_and(|epoch| latest_epoch > Some(epoch));
    former.bytes > 0 && former.end_offset > end_offset && !has_diverged
}

/// Orders the copies of a replica by how far they have followed the partition. An old one may be the longest, with records
/// that no later leader has. One without leader epochs counts with the epoch in which it was set aside.
pub(super) fn progress(copy: &StoredLog, aside_epoch: Option<i32>) -> (Option<i32>, i64) {
    (copy.epochs.latest().or(aside_epoch), copy.end_offset)
}

/// Whether a copy has every record of `part`. The sizes count too, because a log that did not open may reach beyond its
/// end offset.
fn contains(copy: &StoredLog, part: &StoredLog) -> bool {
    let reaches_end = |epoch| {
        let common = copy.epochs.end_offset_for(epoch, copy.end_offset);
        common.is_some_and(|(found, end_offset)| found == epoch && end_offset >= part.end_offset)
    };
    copy.bytes >= part.bytes && part.epochs.latest().is_some_and(reaches_end)
}

/// Whether a former copy adds nothing to the other ones. One of them is not enough, because each may be corrupt.
pub(super) fn is_redundant<'a>(
    copy: &StoredLog,
    others: impl Iterator<Item = &'a StoredLog>,
) -> bool {
    others.filter(|other| contains(other, copy)).count() >= 2
}

#[derive(Clone, Copy, Debug)]
pub(super) enum NewCopy {
    Incomplete,
    /// `has_all_records`: no unclean election can have dropped a committed record of the former copy.
    InSync {
        has_all_records: bool,
    },
    /// The partition has no replica on this broker any more.
    Reassigned {
        in_sync_count: usize,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct FormerCopy {
    pub(super) new_copy: NewCopy,
    pub(super) has_leader: bool,
    /// An operator has had time to save it.
    pub(super) is_old: bool,
    pub(super) is_disk_full: bool,
}

pub(super) fn may_delete(former: &FormerCopy) -> bool {
    let is_replaced = match former.new_copy {
        NewCopy::Incomplete => false,
        NewCopy::InSync { has_all_records } => has_all_records || former.is_old,
        NewCopy::Reassigned { in_sync_count } => {
            former.is_old || (former.is_disk_full && in_sync_count >= 2)
        }
    };
    former.has_leader && is_replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With the start offset of each epoch, and a byte for each record.
    fn stored(starts: &[(i32, i64)], end_offset: i64) -> StoredLog {
        let mut log = StoredLog {
            bytes: end_offset.unsigned_abs(),
            end_offset,
            ..StoredLog::default()
        };
        for (epoch, start_offset) in starts {
            log.epochs.assign(*epoch, *start_offset);
        }
        log
    }

    #[test]
    fn a_former_copy_is_ahead_until_its_end_or_a_later_epoch_is_reached() {
        let former = stored(&[(3, 0)], 100);
        assert!(is_ahead(&former, 0, None) && is_ahead(&former, 99, Some(3)));
        assert!(!is_ahead(&former, 100, Some(3)) && !is_ahead(&former, 99, Some(4)));
        assert!(!is_ahead(&StoredLog { bytes: 0, ..former }, 0, None));
    }

    #[test]
    fn a_later_epoch_counts_more_than_a_longer_log() {
        let stale = progress(&stored(&[(0, 0)], 74), Some(2));
        assert!(progress(&stored(&[(0, 0), (2, 64)], 67), Some(2)) > stale);
        assert!(progress(&stored(&[], 67), Some(2)) > stale);
        assert!(progress(&stored(&[(0, 0)], 64), Some(2)) < stale);
    }

    #[test]
    fn a_copy_is_redundant_only_if_two_others_have_all_its_records() {
        let complete = stored(&[(0, 0), (2, 64)], 100);
        let beside_two = |copy: StoredLog| is_redundant(&copy, [&complete, &complete].into_iter());
        assert!(beside_two(stored(&[(0, 0)], 15)));
        assert!(beside_two(complete.clone()));
        assert!(!is_redundant(&complete, [&complete].into_iter()));
        let diverged = [stored(&[(0, 0)], 74), stored(&[(0, 0), (1, 60)], 62)];
        let unopened = StoredLog {
            bytes: 101,
            ..stored(&[(0, 0)], 15)
        };
        for copy in diverged.into_iter().chain([stored(&[], 15), unopened]) {
            assert!(!beside_two(copy.clone()), "{copy:?}");
        }
    }

    #[test]
    fn neither_age_nor_a_full_disk_deletes_what_has_not_been_copied() {
        let mut former = FormerCopy {
            new_copy: NewCopy::Incomplete,
            has_leader: true,
            is_old: true,
            is_disk_full: true,
        };
        assert!(!may_delete(&former));
        former.new_copy = NewCopy::InSync {
            has_all_records: false,
        };
        assert!(may_delete(&former));
        former.is_old = false;
        assert!(!may_delete(&former));
    }
}
