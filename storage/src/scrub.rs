//! Detects corruption in sealed segments before a reader hits it. Reads every batch of a segment
//! from disk at a given rate, bypassing the page cache, and verifies its checksum, offsets and
//! leader epoch. Shell.
//!
//! The caller runs this on its own thread and ring. A log hands out [`ScrubJob`]s and receives the
//! results (`log::repair::corruption`). Corrupt ranges are located by the same scan that `millrace log verify`
//! uses.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::opening::tail_scan::EndReason;
use crate::log::reading::batch_rules::{EpochCheck, Misplaced, OffsetOrder};
use crate::log::reading::scan::{ScanError, SegmentScan, unreadable};
use crate::log::{Generation, Hole};
use crate::offline::{Piece, SegmentBytes, SegmentWalk};
use crate::scheduler::DiskScheduler;
use crate::throttle::Throttle;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use thiserror::Error;

/// A segment to check.
#[derive(Debug, Clone)]
pub struct ScrubJob {
    pub path: PathBuf,
    pub(crate) scheduler: Arc<DiskScheduler>,
    pub base_offset: i64,
    pub(crate) end_offset: i64,
    pub bytes: u64,
    /// The log's generation when the job was created.
    pub(crate) generation: Generation,
    pub(crate) gaps_below: i64,
    pub(crate) epochs: LeaderEpochs,
}

/// The result of scrubbing a segment.
#[derive(Debug)]
pub enum ScrubResult {
    Intact,
    /// The segment no longer exists.
    Gone,
    Corrupt(Vec<Hole>),
    /// All records are intact, but a batch has a wrong leader epoch.
    WrongEpoch(Misplaced),
    /// The segment cannot be read from `position` on.
    Unreadable {
        position: u64,
        error: io::Error,
    },
}

/// Why a file does not have the batches of a [`ScrubJob`].
#[derive(Debug, Error)]
pub(crate) enum SegmentFault {
    #[error("{error}")]
    Scan { position: u64, error: ScanError },
    #[error(transparent)]
    Epoch(Misplaced),
}

/// Verifies the file of a [`ScrubJob`], and passes each batch to `on_batch`, which sets the pace. An error of
/// `on_batch` ends the check like a failed read.
pub(crate) async fn check_segment(
    ring: &Ring,
    pool: &ExtentPool,
    job: &ScrubJob,
    mut on_batch: impl AsyncFnMut(&[u8]) -> io::Result<()>,
) -> Result<(), SegmentFault> {
    let order = OffsetOrder::of_segment(job.base_offset..job.end_offset, job.gaps_below);
    let scan = SegmentScan::open(ring, pool, &job.path, order, job.bytes).await;
    let mut scan = scan.map_err(at(0))?;
    let mut epochs = EpochCheck::default();
    loop {
        let position = scan.position();
        let Some((header, batch)) = scan.next().await.map_err(at(position))? else {
            break;
        };
        epochs.note(&job.epochs, &header);
        let paced = on_batch(batch).await.map_err(unreadable(job.base_offset));
        paced.map_err(at(position))?;
    }
    scan.check_complete().map_err(at(job.bytes))?;
    let wrong_epoch = epochs.finish();
    wrong_epoch.map_or(Ok(()), |error| Err(SegmentFault::Epoch(error)))
}

fn at(position: u64) -> impl FnOnce(ScanError) -> SegmentFault {
    move |error| SegmentFault::Scan { position, error }
}

/// Checks a segment, no faster than the throttle allows.
pub async fn scrub(
    ring: &Ring,
    pool: &ExtentPool,
    job: &ScrubJob,
    throttle: &mut Throttle,
) -> ScrubResult {
    let pace = async |batch: &[u8]| {
        throttle.spend(&job.scheduler, batch.len(), 1).await;
        Ok(())
    };
    match check_segment(ring, pool, job, pace).await {
        Ok(()) => ScrubResult::Intact,
        Err(SegmentFault::Scan { position, error }) => failed(job, position, error),
        Err(SegmentFault::Epoch(error)) => ScrubResult::WrongEpoch(error),
    }
}

/// Handles a scan that failed at `position`. Unreadable pages also count as a corrupt range, so the
/// data around them is still served.
fn failed(job: &ScrubJob, position: u64, error: ScanError) -> ScrubResult {
    match error {
        ScanError::Io { error, .. } if error.kind() == io::ErrorKind::NotFound => ScrubResult::Gone,
        ScanError::Io { error, .. } => match holes_of(job) {
            Ok(holes) if !holes.is_empty() => ScrubResult::Corrupt(holes),
            Ok(_) | Err(_) => ScrubResult::Unreadable { position, error },
        },
        ScanError::Corrupt { .. } => match holes_of(job) {
            Ok(holes) => ScrubResult::Corrupt(holes),
            Err(error) => ScrubResult::Unreadable { position, error },
        },
    }
}

/// Locates every corrupt range of a segment. This is rare, so it may be slow.
fn holes_of(job: &ScrubJob) -> io::Result<Vec<Hole>> {
    let bytes = SegmentBytes::open(&job.path)?;
    let file_bytes = bytes.bytes();
    let mut walk = SegmentWalk::new(bytes, job.base_offset, job.gaps_below, job.end_offset);
    let mut holes = Vec::new();
    while let Some(piece) = walk.next_piece()? {
        if let Piece::Hole(hole) = piece {
            holes.push(hole);
        }
    }
    let missing = job.bytes.saturating_sub(file_bytes);
    let ends_early = walk.next_offset().max(job.gaps_below) < job.end_offset;
    match holes.last_mut() {
        Some(last) if last.next_offset.is_none() => last.bytes += missing,
        _ if missing > 0 || ends_early => holes.push(Hole {
            position: file_bytes,
            bytes: missing,
            first_offset: walk.next_offset(),
            next_offset: None,
            reason: EndReason::EndOfFile,
        }),
        Some(_) | None => {}
    }
    Ok(holes)
}
