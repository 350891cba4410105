//! Committed offsets belong to the id of a topic: a new topic with an old name has none.

use std::time::Duration;

use protocol::types::Uuid;

use crate::group::harness::{Bed, GROUP, committer};
use crate::group::record::GroupRecord;

/// What the log says about the partitions of `t` in the end: the offset and the topic's id.
fn recorded(bed: &Bed, partition: i32) -> Option<(i64, Uuid)> {
    let records = bed.log.iter().rev().map(|(record, _)| record);
    let mut of_partition = records.filter_map(|record| match record {
        GroupRecord::OffsetCommit { key, value } => {
            ((&*key.topic, key.partition) == ("t", partition)).then_some(value)
        }
        GroupRecord::GroupMetadata { .. }
        | GroupRecord::Consumer { .. }
        | GroupRecord::Share(..)
        | GroupRecord::Streams(..) => None,
    });
    let value = of_partition.next()?.as_ref()?;
    Some((value.offset, value.topic_id))
}

/// Rewrites the records as releases without topic ids wrote them.
fn without_ids(bed: &mut Bed) {
    for (record, _) in &mut bed.log {
        if let GroupRecord::OffsetCommit {
            value: Some(value), ..
        } = record
        {
            value.topic_id = Uuid::ZERO;
        }
    }
}

#[test]
fn a_new_topic_with_an_old_name_has_no_offsets() {
    let mut bed = Bed::new();
    bed.commit("", -1, &[("t", 0, 1), ("t", 1, 2), ("u", 0, 3)])
        .unwrap();
    bed.replace_topic("t");
    assert_eq!(bed.offset("t", 0, false), Ok(-1), "before anything is done");
    bed.commit("", -1, &[("t", 1, 4)]).unwrap();
    let deleted = bed.groups.topics_deleted();
    bed.take(deleted);
    bed.pass(Duration::ZERO);
    for _ in 0..2 {
        assert_eq!(bed.offset("t", 0, false), Ok(-1));
        assert_eq!(bed.offset("t", 1, false), Ok(4));
        assert_eq!(bed.offset("u", 0, false), Ok(3));
        bed.restart();
        bed.pass(Duration::ZERO);
    }
    assert_eq!(recorded(&bed, 0), None, "a tombstone is written");
}

#[test]
fn a_coordinator_that_loads_learns_of_topics_deleted_before_and_meanwhile() {
    let mut bed = Bed::new();
    bed.commit("", -1, &[("t", 0, 1), ("u", 0, 3)]).unwrap();
    bed.commit_in_transaction(7, &committer("", -1), &[("t", 1, 5)])
        .unwrap();
    bed.replace_topic("t");
    bed.restart(); // the crash came before the tombstones
    assert_eq!(bed.offset("t", 0, false), Ok(-1));
    assert_eq!(bed.offset("t", 1, true), Ok(-1));
    bed.pass(Duration::ZERO);
    assert_eq!(recorded(&bed, 0), None);
    assert_eq!(recorded(&bed, 1), None);
    bed.restart_while(|bed| bed.replace_topic("u"));
    assert_eq!(bed.offset("u", 0, false), Ok(-1));
    bed.pass(Duration::ZERO);
    assert!(bed.groups.get(GROUP).unwrap().offsets.is_empty());
}

#[test]
fn a_transaction_commits_no_offset_of_a_topic_that_is_gone() {
    let mut bed = Bed::new();
    bed.commit_in_transaction(7, &committer("", -1), &[("t", 0, 5)])
        .unwrap();
    bed.replace_topic("t");
    bed.end_transaction(7, true);
    assert_eq!(bed.offset("t", 0, true), Ok(-1));
    bed.commit_in_transaction(7, &committer("", -1), &[("t", 0, 6)])
        .unwrap();
    bed.end_transaction(7, true);
    assert_eq!(bed.offset("t", 0, true), Ok(6));
}

#[test]
fn a_record_without_an_id_counts_for_the_topic_at_the_start_and_is_written_again_with_it() {
    let mut bed = Bed::new();
    bed.commit("", -1, &[("t", 0, 1), ("t", 1, 2)]).unwrap();
    let topic_id = bed.image.topic("t").unwrap().id;
    without_ids(&mut bed);
    bed.restart();
    assert_eq!(bed.offset("t", 0, false), Ok(1));
    bed.pass(Duration::ZERO);
    assert_eq!(recorded(&bed, 0), Some((1, topic_id)));
    assert_eq!(recorded(&bed, 1), Some((2, topic_id)));
    without_ids(&mut bed);
    bed.restart_while(|bed| bed.replace_topic("t"));
    assert_eq!(bed.offset("t", 0, false), Ok(-1));
    bed.pass(Duration::ZERO);
    assert_eq!(recorded(&bed, 0), None);
}
