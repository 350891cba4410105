//! Committed offsets belong to the id of a topic: a new topic with an old name has none.

use std::time::Duration;

use protocol::types::Uuid;

use crate::group::harness::{GROUP, Harness, committer};
use crate::group::record::GroupRecord;

/// What the log says about the partitions of `t` in the end: the offset and the topic's id.
fn recorded(harness: &Harness, partition: i32) -> Option<(i64, Uuid)> {
    let records = harness.log.iter().rev().map(|(record, _)| record);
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
fn without_ids(harness: &mut Harness) {
    for (record, _) in &mut harness.log {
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
    let mut harness = Harness::new();
    harness
        .commit("", -1, &[("t", 0, 1), ("t", 1, 2), ("u", 0, 3)])
        .unwrap();
    harness.replace_topic("t");
    assert_eq!(
        harness.offset("t", 0, false),
        Ok(-1),
        "before anything is done"
    );
    harness.commit("", -1, &[("t", 1, 4)]).unwrap();
    let deleted = harness.groups.topics_deleted();
    harness.apply(deleted);
    harness.advance(Duration::ZERO);
    for _ in 0..2 {
        assert_eq!(harness.offset("t", 0, false), Ok(-1));
        assert_eq!(harness.offset("t", 1, false), Ok(4));
        assert_eq!(harness.offset("u", 0, false), Ok(3));
        harness.restart();
        harness.advance(Duration::ZERO);
    }
    assert_eq!(recorded(&harness, 0), None, "a tombstone is written");
}

#[test]
fn a_coordinator_that_loads_learns_of_topics_deleted_before_and_meanwhile() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 1), ("u", 0, 3)]).unwrap();
    harness
        .commit_in_transaction(7, &committer("", -1), &[("t", 1, 5)])
        .unwrap();
    harness.replace_topic("t");
    harness.restart(); // the crash came before the tombstones
    assert_eq!(harness.offset("t", 0, false), Ok(-1));
    assert_eq!(harness.offset("t", 1, true), Ok(-1));
    harness.advance(Duration::ZERO);
    assert_eq!(recorded(&harness, 0), None);
    assert_eq!(recorded(&harness, 1), None);
    harness.restart_while(|harness| harness.replace_topic("u"));
    assert_eq!(harness.offset("u", 0, false), Ok(-1));
    harness.advance(Duration::ZERO);
    assert!(harness.groups.get(GROUP).unwrap().offsets.is_empty());
}

#[test]
fn a_transaction_commits_no_offset_of_a_topic_that_is_gone() {
    let mut harness = Harness::new();
    harness
        .commit_in_transaction(7, &committer("", -1), &[("t", 0, 5)])
        .unwrap();
    harness.replace_topic("t");
    harness.end_transaction(7, true);
    assert_eq!(harness.offset("t", 0, true), Ok(-1));
    harness
        .commit_in_transaction(7, &committer("", -1), &[("t", 0, 6)])
        .unwrap();
    harness.end_transaction(7, true);
    assert_eq!(harness.offset("t", 0, true), Ok(6));
}

#[test]
fn a_record_without_a_topic_id_is_rewritten_with_the_id_at_startup() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 1), ("t", 1, 2)]).unwrap();
    let topic_id = harness.image.topic("t").unwrap().id;
    without_ids(&mut harness);
    harness.restart();
    assert_eq!(harness.offset("t", 0, false), Ok(1));
    harness.advance(Duration::ZERO);
    assert_eq!(recorded(&harness, 0), Some((1, topic_id)));
    assert_eq!(recorded(&harness, 1), Some((2, topic_id)));
    without_ids(&mut harness);
    harness.restart_while(|harness| harness.replace_topic("t"));
    assert_eq!(harness.offset("t", 0, false), Ok(-1));
    harness.advance(Duration::ZERO);
    assert_eq!(recorded(&harness, 0), None);
}
