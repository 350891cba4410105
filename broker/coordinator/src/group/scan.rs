//! An incremental scan of all groups of a coordinator. Pure.
//!
//! It proceeds in group id order, so it can resume after groups were added or removed.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::group::record::GroupRecord;
use crate::group::{Group, GroupId};

/// The maximum number of groups and topics with offsets that one step visits.
const VISITED_MAX: usize = 2_000;
/// The maximum number of records that one step produces.
pub(super) const RECORDS_MAX: usize = 500;

/// The position of an incremental scan.
#[derive(Debug, Default)]
pub(crate) struct GroupScan {
    /// Where the next step begins; `None` when nothing is left to do.
    next: Option<Bound<GroupId>>,
}

impl GroupScan {
    /// Starts at the first group, even if a scan is in progress.
    pub(crate) fn begin(&mut self) {
        self.next = Some(Bound::Unbounded);
    }

    pub(crate) fn is_in_progress(&self) -> bool {
        self.next.is_some()
    }

    /// Collects records from the next few groups. A group whose records do not fit is visited
    /// again.
    pub(super) fn step(
        &mut self,
        groups: &BTreeMap<GroupId, Group>,
        records: &mut Vec<GroupRecord>,
        visit: impl Fn(&Group, &mut Vec<GroupRecord>),
    ) {
        let Some(next) = self.next.take() else { return };
        let mut visited = 0;
        for (group_id, group) in groups.range::<GroupId, _>((next, Bound::Unbounded)) {
            if visited >= VISITED_MAX || records.len() >= RECORDS_MAX {
                self.next = Some(Bound::Included(group_id.clone()));
                return;
            }
            visit(group, records);
            visited += 1 + group.offsets.topic_count();
            if records.len() >= RECORDS_MAX {
                self.next = Some(Bound::Included(group_id.clone()));
                return;
            }
        }
    }
}
