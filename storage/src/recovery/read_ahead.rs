//! Scans several journals at once, and delivers their commits as a scan of one after the other
//! would. The order matters, because journals of different shard counts may have entries of the same
//! partition. Shell.

use std::collections::VecDeque;
use std::path::PathBuf;

use async_channel::{Receiver, Sender};

use super::RecoveryError;
use super::journal_scan::{JournalScan, ScannedCommit, ScannedJournal};
use super::workers::Workers;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks::Task;

/// Commits are handed over in batches of at least this size, and at most one commit more.
const BATCH_BYTES: usize = 1 << 20;
/// Journals that are scanned at once.
const SCANS_MAX: usize = 8;

/// Consecutive commits of one journal.
pub(super) struct Batch {
    pub(super) commits: Vec<ScannedCommit>,
    /// The writer acknowledged before syncing, so the entries' durable offsets cannot be trusted.
    pub(super) is_relaxed: bool,
}

/// The scan of one journal. Dropping it ends the scan.
pub(super) struct RunningScan {
    pub(super) path: PathBuf,
    /// The channel closes after the last commits, or after an error, which `end` returns.
    pub(super) batches: Receiver<Batch>,
    pub(super) end: Task<Result<ScannedJournal, RecoveryError>>,
}

/// Yields the scans of journals in order, and starts the following ones early.
/// `bytes_max` is what all scans together may queue.
pub(super) fn scan_in_order(
    workers: &Workers<'_>,
    paths: Vec<PathBuf>,
    bytes_max: usize,
) -> impl Iterator<Item = RunningScan> {
    let scans = workers.count().min(SCANS_MAX);
    let batches_max = (bytes_max / scans / BATCH_BYTES).max(1);
    let mut waiting = paths.into_iter().enumerate();
    let mut running = VecDeque::new();
    std::iter::from_fn(move || {
        for (number, path) in waiting.by_ref().take(scans - running.len()) {
            let (sender, batches) = async_channel::bounded(batches_max);
            let journal = path.clone();
            let job = move |ring, pool| scan(ring, pool, journal, sender);
            let end = workers.spawn(number, job);
            running.push_back(RunningScan { path, batches, end });
        }
        running.pop_front()
    })
}

/// Sends the live commits of a journal, and checks its end.
async fn scan(
    ring: Ring,
    pool: ExtentPool,
    path: PathBuf,
    batches: Sender<Batch>,
) -> Result<ScannedJournal, RecoveryError> {
    let mut scan = JournalScan::open(&ring, &pool, &path).await?;
    loop {
        let (mut commits, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some(commit) = scan.next().await?
        {
            bytes += commit.len();
            commits.push(commit);
        }
        let batch = Batch {
            commits,
            is_relaxed: scan.is_relaxed(),
        };
        let is_abandoned = batches.send(batch).await.is_err();
        if is_abandoned || bytes < BATCH_BYTES {
            break;
        }
    }
    scan.check_end().await?;
    Ok(scan.journal)
}
