//! Scrubbing on a shard: selects the segments that the scrubber thread checks for bit rot, and handles the results.
//! Shell.
//!
//! Corrupt data is logged with its file, position and offsets, and is no longer served: a fetch of it fails with
//! `CORRUPT_MESSAGE`. If the partition has other replicas, this one is repaired from them (`disks::healing`). A single
//! replica needs `millrace log repair`.

use std::rc::Rc;
use std::time::Duration;

use runtime::clock;
use runtime::ring::is_shortage;
use storage::log::{Hole, Log};
use storage::scrub::{ScrubJob, ScrubResult};

use crate::maintenance::retention;
use crate::maintenance::scrubber::Scrubber;
use crate::partition::Partition;
use crate::shard::Shard;

/// The backoff before a segment is scanned again.
const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A log that keeps changing must not keep the scrubber from the others.
const SCANS_MAX: usize = 3;

/// The totals of one pass over all partitions.
#[derive(Debug, Default)]
struct Totals {
    segments: u64,
    bytes: u64,
    corrupt_ranges: usize,
    unreadable_segments: u64,
}

/// Scrubs all partitions periodically, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>, scrubber: Scrubber) {
    runtime::tasks::sleep(shard.settings.initial_task_delay).await;
    while !shard.stop.is_requested() {
        let begun = clock::monotonic();
        let totals = check_all(&shard, &scrubber).await;
        if totals.segments > 0 {
            tracing::info!(
                segments = totals.segments,
                bytes = totals.bytes,
                damaged_places = totals.corrupt_ranges,
                unreadable_segments = totals.unreadable_segments,
                "shard {}: sealed segments checked",
                shard.index
            );
        }
        let next = begun.saturating_add(shard.settings.scrub.interval);
        runtime::tasks::sleep(next.saturating_sub(clock::monotonic())).await;
    }
}

async fn check_all(shard: &Rc<Shard>, scrubber: &Scrubber) -> Totals {
    let mut totals = Totals::default();
    let image = shard.image();
    for topic in image.topics.iter() {
        for id in shard.owned_of(topic) {
            runtime::tasks::yield_now().await;
            if let Some(partition) = retention::open_if_exists(shard, topic, id).await {
                check(shard, scrubber, &partition, &mut totals).await;
            }
        }
    }
    totals
}

async fn check(shard: &Shard, scrubber: &Scrubber, partition: &Partition, totals: &mut Totals) {
    let log = partition.log();
    let bases = log.sealed_bases();
    check_files(log, &bases).await;
    for base in bases {
        if let Some((job, found)) = scan_unchanged(shard, scrubber, log, base).await {
            totals.segments += 1;
            totals.bytes += job.bytes;
            record(log, &job, found, totals);
        }
    }
}

/// Returns a result that still applies. A change of the log, such as the repair of the segment before, outdates a
/// result, so a scan that has found a fault is then repeated.
async fn scan_unchanged(
    shard: &Shard,
    scrubber: &Scrubber,
    log: &Log,
    base: i64,
) -> Option<(ScrubJob, ScrubResult)> {
    for _ in 0..SCANS_MAX {
        let job = log.scrub_job(base).filter(|_| !log.has_failed())?;
        let found = scan(shard, scrubber, &job).await?;
        if log.is_unchanged_since(&job) {
            return Some((job, found));
        }
        if matches!(found, ScrubResult::Intact) {
            return None;
        }
        runtime::tasks::sleep(CHECK_AGAIN_AFTER).await;
    }
    tracing::warn!(partition = %log.id(), base_offset = base, "the scrubber skips a segment, because its log changed during each of {SCANS_MAX} scans");
    None
}

/// Returns `None` when the broker stops.
async fn scan(shard: &Shard, scrubber: &Scrubber, job: &ScrubJob) -> Option<ScrubResult> {
    while !shard.stop.is_requested() {
        match scrubber.check(job.clone()).await {
            Some(ScrubResult::Unreadable { error, .. }) if is_shortage(&error) => {
                runtime::tasks::sleep(CHECK_AGAIN_AFTER).await;
            }
            found => return found,
        }
    }
    None
}

/// These checks are cheap, so they do not wait for the scans.
async fn check_files(log: &Log, bases: &[i64]) {
    for &base in bases {
        runtime::tasks::yield_now().await;
        if let Err(error) = log.check_segment_files(base).await
            && error.is_corruption()
            && !log.has_failed()
        {
            tracing::error!(partition = %log.id(), "read failed: {error}");
        }
    }
}

fn record(log: &Log, job: &ScrubJob, found: ScrubResult, totals: &mut Totals) {
    let (partition, path) = (log.id(), job.path.display());
    match found {
        ScrubResult::Corrupt(holes) if !holes.is_empty() => {
            log.mark_corrupt_ranges(job, &holes);
            totals.corrupt_ranges += holes.len();
            log_corruption(log, job, &holes);
        }
        // A range that was unreadable before may be readable again.
        ScrubResult::Intact | ScrubResult::Corrupt(_) => return log.mark_corrupt_ranges(job, &[]),
        ScrubResult::Gone => {
            log.mark_corrupt_ranges(job, &[]);
            tracing::error!(%partition, segment = %path, "segment file is missing");
        }
        ScrubResult::WrongEpoch(error) => {
            log.mark_corrupt_ranges(job, &[]);
            totals.corrupt_ranges += 1;
            tracing::error!(%partition, "{path} is damaged: {error}; the broker repairs it from another replica; if there is none, `millrace log repair` corrects it");
        }
        ScrubResult::Unreadable { position, error } => {
            totals.unreadable_segments += 1;
            tracing::error!(%partition, position, "{path} cannot be read: {error}");
        }
    }
    log.report_corruption(Some(job.base_offset));
}

fn log_corruption(log: &Log, job: &ScrubJob, holes: &[Hole]) {
    for hole in holes {
        tracing::error!(
            partition = %log.id(), position = hole.position, bytes = hole.bytes,
            first_offset = hole.first_offset, next_offset = hole.next_offset,
            "{} is damaged: {}; reads of it fail. The broker repairs it from another replica; only if none has the records, `millrace log verify` says what is lost, `millrace log repair` drops it",
            job.path.display(), hole.reason
        );
    }
}
