//! Offline verification and repair: corruption is found and reported accurately, valid batches keep
//! their offsets, and no offset is reused.

use std::assert_matches;
use std::path::{Path, PathBuf};

use storage::log::repair::incomplete;
use storage::log::{Log, LogConfig, OpenError};
use storage::offline::{
    Effect, JournalRepair, Journals, Listed, PartitionReport, RepairError, RepairOptions,
    RepairPlan, RepairStep, check_partition,
};

use crate::faults::{commits, corrupt_byte, journal};
use crate::harness::{Setup, append, append_durably, batch, id, numbers, run, small_segments};

const RECORDS: u64 = 60;

fn partition(dir: &Path) -> PathBuf {
    dir.join("topic7-0")
}

fn segment(dir: &Path, base: i64) -> PathBuf {
    partition(dir).join(format!("{base:020}.log"))
}

fn config() -> LogConfig {
    small_segments(8_000)
}

/// Appends one batch at a time and stops cleanly, or crashes.
fn fill(dir: &Path, count: u64, cleanly: bool) {
    run(dir, Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), config()).await.unwrap();
        let first = log.end_offset().unsigned_abs();
        for number in first..first + count {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        if cleanly {
            broker.store.close().await.unwrap();
        }
    });
}

fn check(dir: &Path) -> (Journals, PartitionReport) {
    let journals = Journals::read(dir).unwrap();
    let listed = Listed::read(dir).unwrap().topic_of(&partition(dir));
    let report = check_partition(&partition(dir), listed, &journals, &mut |_| {}).unwrap();
    (journals, report)
}

fn lost(report: &PartitionReport) -> Vec<std::ops::Range<i64>> {
    let findings = report.findings.iter();
    let lost = findings.filter_map(|finding| match &finding.effect {
        Effect::Lost(lost) => Some(lost.clone()),
        Effect::Harmless | Effect::Rebuildable | Effect::Offline => None,
    });
    lost.collect()
}

fn repair(dir: &Path, options: RepairOptions) -> RepairPlan {
    let (journals, report) = check(dir);
    let plan = RepairPlan::new(&report, options).unwrap();
    let kept = plan.apply(&journals, &report, 1).unwrap();
    assert!(kept.exists());
    plan
}

fn is_marked(dir: &Path) -> bool {
    partition(dir).join(incomplete::FILE).exists()
}

fn bases(dir: &Path) -> Vec<i64> {
    check(dir).1.files.bases
}

/// The numbers of the records, read as a consumer does, and the end of the log.
fn records(dir: &Path) -> (Vec<u64>, i64) {
    run(dir, Setup::default(), async |broker| {
        assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
        let log = Log::open(&broker.store, id(0), config()).await.unwrap();
        let mut all = Vec::new();
        let mut offset = log.start_offset();
        while offset < log.end_offset() {
            let slice = log.read(offset, 1 << 20, i64::MAX, true).await.unwrap();
            if slice.bytes == 0 {
                break;
            }
            let bytes = slice.to_vec(broker.store.ring(), broker.store.pool());
            all.extend(numbers(&bytes.await.unwrap()));
            offset = slice.end_offset;
        }
        (all, log.end_offset())
    })
}

#[test]
fn an_intact_partition_has_no_findings() {
    for cleanly in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        fill(dir.path(), RECORDS, cleanly);
        let (_, report) = check(dir.path());
        assert!(!report.has_corruption(), "{:?}", report.findings);
        assert_eq!(report.end_offset, 60);
        assert!(report.segments.len() > 3);
        let plan = RepairPlan::new(&report, RepairOptions::default()).unwrap();
        assert!(plan.steps.is_empty(), "{:?}", plan.steps);
    }
}

#[test]
fn a_torn_direct_write_before_a_roll_needs_no_repair() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let log = Log::open(store, id(0), small_segments(72_000))
            .await
            .unwrap();
        append_durably(store, &log, &batch(0, 1, 500)).await;
        // One commit takes both, so no entry confirms the direct write.
        append(store, &log, &batch(1, 1, 70_000)).await;
        append_durably(store, &log, &batch(2, 1, 2_000)).await;
    });
    // The power failed before the write was complete, and so before the segment was sealed.
    corrupt_byte(&segment(dir.path(), 0), 30_000);
    for entry in std::fs::read_dir(partition(dir.path())).unwrap() {
        let path = entry.unwrap().path();
        if path
            .extension()
            .is_some_and(|end| end != "log" && end != "metadata")
        {
            std::fs::remove_file(path).unwrap();
        }
    }
    let (_, report) = check(dir.path());
    assert!(!report.has_corruption(), "{:?}", report.findings);
    assert_eq!(report.findings.last().unwrap().file, segment(dir.path(), 2));
    assert_eq!(report.end_offset, 1);
    let plan = RepairPlan::new(&report, RepairOptions::default()).unwrap();
    assert!(plan.steps.is_empty(), "{:?}", plan.steps);
    assert_eq!(records(dir.path()), (vec![0], 1));
}

#[test]
fn a_repair_of_a_sealed_segment_loses_only_the_corrupt_batch() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    let base = bases(dir.path())[1];
    corrupt_byte(&segment(dir.path(), base), 1_000);
    let (_, report) = check(dir.path());
    assert_eq!(lost(&report), vec![base + 1..base + 2]);
    let clean_shutdown = dir.path().join("clean-shutdown");
    std::fs::write(&clean_shutdown, "7\n").unwrap();
    repair(dir.path(), RepairOptions::default());
    assert!(is_marked(dir.path()) && !clean_shutdown.exists());
    let (_, report) = check(dir.path());
    assert!(!report.has_corruption(), "{:?}", report.findings);
    let gone = (base + 1).unsigned_abs();
    let left: Vec<u64> = (0..RECORDS).filter(|number| *number != gone).collect();
    assert_eq!(records(dir.path()), (left, 60));
}

#[test]
fn what_only_the_journal_has_survives_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 20, true);
    fill(dir.path(), 20, false);
    let base = *bases(dir.path()).last().unwrap();
    corrupt_byte(&segment(dir.path(), base), 700);
    let (_, report) = check(dir.path());
    assert_eq!(lost(&report), vec![base + 1..base + 2]);
    assert_eq!(report.end_offset, 40);
    repair(dir.path(), RepairOptions::default());
    let gone = (base + 1).unsigned_abs();
    let left: Vec<u64> = (0..40).filter(|number| *number != gone).collect();
    assert_eq!(records(dir.path()), (left.clone(), 40));
    assert_eq!(records(dir.path()), (left, 40));
}

#[test]
fn a_truncated_log_continues_after_the_lost_offsets() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    let base = *bases(dir.path()).last().unwrap();
    let file = std::fs::OpenOptions::new()
        .write(true)
        .open(segment(dir.path(), base));
    file.unwrap().set_len(600).unwrap();
    let rejected = run(dir.path(), Setup::default(), async |broker| {
        Log::open(&broker.store, id(0), config()).await.map(drop)
    });
    assert_matches!(rejected, Err(OpenError::Corrupt { .. }));
    let (_, report) = check(dir.path());
    assert_eq!(lost(&report).last(), Some(&(base + 1..60)));
    repair(dir.path(), RepairOptions::default());
    let left: Vec<u64> = (0..=base.unsigned_abs()).collect();
    assert_eq!(records(dir.path()), (left.clone(), 60));
    fill(dir.path(), 2, false);
    let after = left.into_iter().chain([60, 61]).collect();
    assert_eq!(records(dir.path()), (after, 62));
    let (_, report) = check(dir.path());
    assert!(!report.has_corruption(), "{:?}", report.findings);
}

#[test]
fn a_partition_that_stayed_closed_is_opened_again() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 10, true);
    fill(dir.path(), 3, false);
    std::fs::remove_file(partition(dir.path()).join("00000000000000000000.index")).ok();
    corrupt_byte(&segment(dir.path(), 0), 1_500);
    let rejected = run(dir.path(), Setup::default(), async |broker| {
        Log::open(&broker.store, id(0), config()).await.map(drop)
    });
    assert_matches!(rejected, Err(OpenError::Corrupt { .. }));
    repair(dir.path(), RepairOptions::default());
    let left: Vec<u64> = (0..13).filter(|number| *number != 2).collect();
    assert_eq!(records(dir.path()), (left, 13));
}

#[test]
fn indexes_and_snapshots_are_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    let all = bases(dir.path());
    let index = |base: i64| partition(dir.path()).join(format!("{base:020}.index"));
    corrupt_byte(&index(all[0]), 5);
    std::fs::write(index(all[1]), b"").unwrap();
    let snapshot = partition(dir.path()).join(format!("{:020}.snapshot", 60));
    corrupt_byte(&snapshot, 20);
    let (_, report) = check(dir.path());
    let corrupt = report
        .findings
        .iter()
        .filter(|one| one.effect.needs_attention());
    assert!(corrupt.clone().count() >= 2, "{:?}", report.findings);
    assert!(corrupt.clone().all(|one| one.effect == Effect::Rebuildable));
    repair(dir.path(), RepairOptions::default());
    assert!(!is_marked(dir.path()), "no record was dropped");
    assert_eq!(records(dir.path()), ((0..RECORDS).collect(), 60));
    let (_, report) = check(dir.path());
    assert!(!report.has_corruption(), "{:?}", report.findings);
}

#[test]
fn corrupt_offsets_need_a_log_start_offset_from_the_operator() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), config()).await.unwrap();
        log.advance_start_offset(25).await.unwrap();
        broker.store.close().await.unwrap();
    });
    corrupt_byte(&partition(dir.path()).join("partition.offsets"), 30);
    let (_, report) = check(dir.path());
    let first = report.start_offset;
    let rejected = RepairPlan::new(&report, RepairOptions::default());
    assert_matches!(rejected, Err(RepairError::NeedsLogStart { first: found }) if found == first);
    let options = RepairOptions {
        log_start_offset: Some(25),
        ..RepairOptions::default()
    };
    repair(dir.path(), options);
    let (found, end) = records(dir.path());
    // a read gives whole batches, and each has one record here
    assert_eq!((found, end), ((25..RECORDS).collect(), 60));
}

#[test]
fn an_interrupted_repair_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    let base = bases(dir.path())[1];
    corrupt_byte(&segment(dir.path(), base), 1_000);
    let before = std::fs::read(segment(dir.path(), base)).unwrap();
    repair(dir.path(), RepairOptions::default());
    // as it is after the note was written and before the segment took its place
    let path = segment(dir.path(), base);
    std::fs::rename(&path, path.with_extension("log.repaired")).unwrap();
    std::fs::write(&path, before).unwrap();
    let note = "a repair is under way: run `millrace log repair` again\nremove nothing.snapshot\n";
    std::fs::write(partition(dir.path()).join("damaged.txt"), note).unwrap();
    let rejected = run(dir.path(), Setup::default(), async |broker| {
        Log::open(&broker.store, id(0), config()).await.map(drop)
    });
    assert_matches!(rejected, Err(OpenError::RepairInProgress { .. }));
    let plan = repair(dir.path(), RepairOptions::default());
    assert_eq!(plan.steps, [RepairStep::Finish]);
    let gone = (base + 1).unsigned_abs();
    let left: Vec<u64> = (0..RECORDS).filter(|number| *number != gone).collect();
    assert_eq!(records(dir.path()), (left, 60));
}

#[test]
fn a_corrupt_topic_id_must_be_given_by_the_operator() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    corrupt_byte(&partition(dir.path()).join("partition.metadata"), 30);
    let (_, report) = check(dir.path());
    let rejected = RepairPlan::new(&report, RepairOptions::default());
    assert_matches!(rejected, Err(RepairError::NeedsTopicId));
    let topic_id = id(0).topic_id;
    let options = RepairOptions {
        topic_id: Some(topic_id),
        ..RepairOptions::default()
    };
    let plan = repair(dir.path(), options);
    assert_eq!(plan.steps, [RepairStep::WriteTopicId(topic_id)]);
    assert_eq!(records(dir.path()), ((0..RECORDS).collect(), 60));
    let (_, report) = check(dir.path());
    assert!(!report.has_corruption(), "{:?}", report.findings);
}

/// Appends to two partitions in turn, each batch in a commit of its own, and crashes.
fn fill_two(dir: &Path, count: u64) {
    run(dir, Setup::default(), async |broker| {
        let logs = [0, 1].map(|partition| Log::create(&broker.store, id(partition), config()));
        for number in 0..count {
            for log in &logs {
                append_durably(&broker.store, log, &batch(number, 1, 500)).await;
            }
        }
    });
}

#[test]
fn a_journal_without_superblocks_is_moved_aside() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    for page in [0, 4096] {
        corrupt_byte(&journal(dir.path()), page + 10);
    }
    let journals = Journals::read(dir.path()).unwrap();
    let repairs = JournalRepair::all(&journals);
    assert_eq!(repairs.len(), 1, "{repairs:?}");
    repairs[0].apply(dir.path(), &journals, 1).unwrap();
    assert!(is_marked(dir.path()));
    assert_eq!(records(dir.path()), ((0..RECORDS).collect(), 60));
}

#[test]
fn a_journal_repair_loses_only_the_corrupt_commit() {
    let dir = tempfile::tempdir().unwrap();
    fill_two(dir.path(), 10);
    let (journal_path, commits) = (journal(dir.path()), commits(&journal(dir.path())));
    // the sixth commit of the first partition's ten
    corrupt_byte(&journal_path, commits[10].0 + 300);
    let journals = Journals::read(dir.path()).unwrap();
    let repairs = JournalRepair::all(&journals);
    assert_eq!(repairs.len(), 1, "{repairs:?}");
    let kept = repairs[0].apply(dir.path(), &journals, 1).unwrap();
    assert!(kept.exists() && !journal_path.exists());
    assert!(JournalRepair::all(&Journals::read(dir.path()).unwrap()).is_empty());
    run(dir.path(), Setup::default(), async |broker| {
        let rejected = Log::open(&broker.store, id(0), config()).await.unwrap_err();
        assert_matches!(rejected, OpenError::Corrupt { .. });
        broker.store.close().await.unwrap();
    });
    // the journal that knew what was durable is empty now
    let (_, report) = check(dir.path());
    assert_eq!(lost(&report), vec![5..6], "{:?}", report.findings);
    repair(dir.path(), RepairOptions::default());
    let left: Vec<u64> = (0..10).filter(|number| *number != 5).collect();
    assert_eq!(records(dir.path()), (left, 10));
}

#[test]
fn a_journal_repair_marks_only_the_partitions_that_the_journal_mentions() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let idle = Log::create(&broker.store, id(1), config());
        append_durably(&broker.store, &idle, &batch(0, 1, 500)).await;
        broker.store.close().await.unwrap();
    });
    fill(dir.path(), 1, true);
    fill(dir.path(), 5, false);
    let journal_path = journal(dir.path());
    let commits = commits(&journal_path);
    corrupt_byte(&journal_path, commits[commits.len() - 2].0 + 300);
    let journals = Journals::read(dir.path()).unwrap();
    let repairs = JournalRepair::all(&journals);
    repairs[0].apply(dir.path(), &journals, 1).unwrap();
    assert!(is_marked(dir.path()));
    let idle = dir.path().join("topic7-1");
    assert!(idle.exists() && !idle.join(incomplete::FILE).exists());
}

#[test]
fn a_lost_log_continues_at_the_offset_from_the_operator() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    fill(dir.path(), 3, false);
    std::fs::remove_dir_all(partition(dir.path())).unwrap();
    let (_, report) = check(dir.path());
    assert!(report.has_corruption());
    let rejected = RepairPlan::new(&report, RepairOptions::default());
    assert_matches!(rejected, Err(RepairError::NeedsOffsetOfMissing));
    let from = |offset| RepairOptions {
        log_start_offset: Some(offset),
        ..RepairOptions::default()
    };
    let known = i64::try_from(RECORDS).unwrap() + 3;
    let rejected = RepairPlan::new(&report, from(known - 1));
    assert_matches!(rejected, Err(RepairError::OffsetAlreadyUsed { least }) if least == known);
    repair(dir.path(), from(100));
    assert!(is_marked(dir.path()));
    assert!(!check(dir.path()).1.has_corruption());
    assert_eq!(records(dir.path()), (Vec::new(), 100));
    fill(dir.path(), 2, true);
    assert_eq!(records(dir.path()), (vec![100, 101], 102));
}

#[test]
fn a_log_without_its_first_segment_keeps_the_others() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), RECORDS, true);
    std::fs::remove_file(segment(dir.path(), 0)).unwrap();
    let second = bases(dir.path())[0];
    let (_, report) = check(dir.path());
    assert_eq!(lost(&report), vec![0..second]);
    repair(dir.path(), RepairOptions::default());
    let (kept, end) = records(dir.path());
    let first = second.unsigned_abs();
    assert_eq!(kept, (first..RECORDS).collect::<Vec<_>>());
    assert_eq!(end.unsigned_abs(), RECORDS);
}

#[test]
fn what_is_appended_to_a_repaired_segment_outlives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 20, true);
    let base = *bases(dir.path()).last().unwrap();
    corrupt_byte(&segment(dir.path(), base), 700);
    repair(dir.path(), RepairOptions::default());
    fill(dir.path(), 5, false);
    let gone = (base + 1).unsigned_abs();
    let left: Vec<u64> = (0..25).filter(|number| *number != gone).collect();
    assert_eq!(records(dir.path()), (left, 25));
}
