//! When compaction may remove the tombstones and transaction markers of a replicated partition, and which follower may have
//! missed some. Pure.
//!
//! A replica that has a record but misses its tombstone keeps the key for ever, and one that misses a marker treats aborted
//! records as committed. Two rules prevent that. Both use only the metadata and Fetch, so followers may be Apache Kafka's.
//!
//! 1. A replica removes them only while every assigned replica is in the ISR, and only below its *purge offset*: the end
//!    of what it had committed and compacted at a time when that was so. The purge offset is on disk before it is used.
//! 2. A follower that comes to a leader with a log that ends below the leader's purge offset replicates the partition again from
//!    the start. It was restored from a backup, or it began its copy at another leader, whose cleaner was behind and still had
//!    the deleted records.
//!
//! The second rule also covers a replica that applied the first one to an outdated ISR.

use metadata::image::PartitionImage;

/// An assigned replica that is not in the ISR.
pub(crate) fn missing_replica(assignment: &PartitionImage) -> Option<i32> {
    let mut replicas = assignment.replicas.iter().copied();
    replicas.find(|replica| !assignment.isr.contains(replica))
}

/// What the purge offset depends on in a replica's log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogOffsets {
    pub(crate) compacted_below: i64,
    pub(crate) high_watermark: i64,
    pub(crate) end_offset: i64,
}

/// The purge offset of the replica on broker `node_id`, which was `before` until now. It is as low as possible, because every
/// follower below it discards its log.
pub(crate) fn next_purge_offset(
    before: Option<i64>,
    assignment: &PartitionImage,
    node_id: i32,
    log: LogOffsets,
) -> Option<i64> {
    let Some(before) = before else {
        // A new replica lacks whatever its leader had removed.
        return assignment
            .isr
            .contains(&node_id)
            .then_some(log.high_watermark);
    };
    // An unclean leader election may have truncated the log.
    let before = before.min(log.end_offset);
    if missing_replica(assignment).is_some() {
        return Some(before);
    }
    // A tombstone or marker is removed only after an earlier round has set its delete horizon.
    Some(before.max(log.high_watermark.min(log.compacted_below)))
}

/// The offset below which the cleaner may remove expired tombstones and markers now.
pub(crate) fn removable_below(assignment: &PartitionImage, saved_purge_offset: Option<i64>) -> i64 {
    if assignment.replicas.len() <= 1 {
        i64::MAX
    } else if missing_replica(assignment).is_some() {
        0
    } else {
        saved_purge_offset.unwrap_or(0)
    }
}

/// Whether a follower whose log ends at `fetch_offset` may hold records whose tombstones or markers the leader no longer has.
/// A replica that may be elected has every committed record, and must never lose one.
pub(crate) fn may_have_missed(
    assignment: &PartitionImage,
    follower: i32,
    fetch_offset: i64,
    purge_offset: Option<i64>,
) -> bool {
    let is_electable = assignment.isr.contains(&follower) || assignment.elr.contains(&follower);
    !is_electable && purge_offset.is_some_and(|purge_offset| fetch_offset < purge_offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assignment(replicas: &[i32], isr: &[i32], elr: &[i32]) -> PartitionImage {
        PartitionImage {
            replicas: replicas.to_vec(),
            directories: Vec::new(),
            isr: isr.to_vec(),
            adding_replicas: Vec::new(),
            removing_replicas: Vec::new(),
            elr: elr.to_vec(),
            last_known_elr: Vec::new(),
            leader: 1,
            leader_recovery_state: 0,
            leader_epoch: 0,
            partition_epoch: 0,
        }
    }

    fn log(high_watermark: i64) -> LogOffsets {
        LogOffsets {
            compacted_below: 60,
            high_watermark,
            end_offset: 100,
        }
    }

    #[test]
    fn the_purge_offset_passes_neither_the_compacted_part_nor_the_log_end() {
        let full = assignment(&[1, 2], &[1, 2], &[]);
        assert_eq!(next_purge_offset(Some(10), &full, 2, log(90)), Some(60));
        assert_eq!(next_purge_offset(Some(500), &full, 2, log(90)), Some(100));
    }

    #[test]
    fn the_purge_offset_advances_only_with_a_full_isr() {
        let full = assignment(&[1, 2, 3], &[3, 2, 1], &[]);
        let shrunk = assignment(&[1, 2, 3], &[1, 2], &[]);
        assert_eq!(next_purge_offset(Some(10), &full, 2, log(50)), Some(50));
        assert_eq!(next_purge_offset(Some(10), &full, 2, log(5)), Some(10));
        assert_eq!(next_purge_offset(Some(10), &shrunk, 2, log(50)), Some(10));
    }

    #[test]
    fn a_new_replica_gets_its_purge_offset_when_it_joins_the_isr() {
        let shrunk = assignment(&[1, 2, 3], &[1, 2], &[]);
        assert_eq!(next_purge_offset(None, &shrunk, 3, log(50)), None);
        assert_eq!(next_purge_offset(None, &shrunk, 2, log(50)), Some(50));
    }

    #[test]
    fn nothing_is_removed_while_a_replica_is_out_of_the_isr() {
        assert_eq!(
            removable_below(&assignment(&[1, 2], &[1], &[]), Some(50)),
            0
        );
        assert_eq!(
            removable_below(&assignment(&[1, 2], &[1, 2], &[]), Some(50)),
            50
        );
        assert_eq!(removable_below(&assignment(&[1, 2], &[1, 2], &[]), None), 0);
        assert_eq!(
            removable_below(&assignment(&[1], &[1], &[]), None),
            i64::MAX
        );
    }

    #[test]
    fn only_a_follower_that_cannot_be_elected_is_replicated_again() {
        let partition = assignment(&[1, 2, 3, 4], &[1, 2], &[3]);
        assert!(may_have_missed(&partition, 4, 49, Some(50)));
        assert!(!may_have_missed(&partition, 4, 50, Some(50)));
        assert!(!may_have_missed(&partition, 4, 49, None));
        assert!(!may_have_missed(&partition, 3, 49, Some(50)));
        assert!(!may_have_missed(&partition, 2, 49, Some(50)));
    }
}
