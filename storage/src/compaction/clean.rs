//! One round of compaction of one log: builds the offset map, then copies the segments without
//! superseded records. Shell; it reads sealed segments and writes its own files.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use foldhash::HashMap;
use protocol::records::{
    BatchError, BatchHeader, Record, StoredRecords, records_of, write_compacted, write_emptied,
};
use thiserror::Error;

use super::cleaned_transactions::CleanedTransactions;
use super::key_map::KeyMap;
use super::output::{Output, OutputDir};
use super::plan::{Candidate, OutputSegment};
use super::remains::{Parts, Remains};
use super::retain::{LastWritten, Left, RetainRules};
use crate::journal::new_incarnation;
use crate::log::indexes::aborted::{AbortedTransaction, Digest};
use crate::log::producer_state::transactions::TransactionEnd;
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::scan::{ScanError, SegmentScan};
use crate::log::{ReadError, directory, is_full};
use crate::scheduler::DiskScheduler;
use crate::throttle::{SharedRate, Throttle};
use runtime::extent::ExtentPool;
use runtime::ring::{Ring, is_shortage};

/// The input of a round, created by the log.
#[derive(Debug, Clone)]
pub struct CleanJob {
    pub(crate) dir: OutputDir,
    pub(crate) scheduler: Arc<DiskScheduler>,
    /// All segments before the end of the cleanable range, oldest first.
    pub(crate) segments: Vec<Candidate>,
    /// Their modification times, by base offset.
    pub(crate) modified_ms: HashMap<i64, i64>,
    /// How often the log had been truncated.
    pub(crate) truncations: u64,
    pub(crate) first_dirty: i64,
    pub(crate) gaps_below: i64,
    /// Every aborted transaction that these segments list.
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) last_written: HashMap<i64, LastWritten>,
    pub(crate) limits: CleanLimits,
    pub(crate) now_ms: i64,
    pub(crate) delete_retention_ms: i64,
    /// Tombstones and transaction markers from this offset on stay. The owner of a replicated log lowers it from `i64::MAX`.
    pub removable_below: i64,
    /// The largest batch that the round reads, decompressed.
    pub decompressed_bytes_max: usize,
    /// Starts at the `bytes_per_second` of the limits. The log's owner may change it during the round.
    pub rate: SharedRate,
    /// The number of rounds that are running, which share `rate`.
    pub rounds_running: Arc<AtomicUsize>,
    /// The log's owner sets it to end the round after the current batch.
    pub is_cancelled: Arc<AtomicBool>,
}

impl CleanJob {
    /// Accounts for bytes that this round has read or written, so that all rounds together keep the rate.
    async fn spend(&self, throttle: &mut Throttle, bytes: usize) -> Result<(), CleanError> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(CleanError::Superseded);
        }
        let rounds = self.rounds_running.load(Ordering::Relaxed).max(1);
        throttle.spend(&self.scheduler, bytes, rounds).await;
        Ok(())
    }
}

/// How large segments become, and what a round may take.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CleanLimits {
    pub segment_bytes: u64,
    pub index_interval_bytes: u64,
    pub index_bytes_max: u64,
    /// `log.cleaner.dedupe.buffer.size` and its load factor.
    pub key_bytes_max: usize,
    pub key_load_factor: f64,
    /// `log.cleaner.io.max.bytes.per.second`.
    pub bytes_per_second: f64,
}

/// Segments and the files that are to replace them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CleanedGroup {
    /// The base offsets of the replaced segments. The new segment takes the first.
    pub(crate) bases: Vec<i64>,
    /// How often the log had been truncated.
    pub(crate) truncations: u64,
    pub(crate) end_offset: i64,
    /// The size of the new segment.
    pub(crate) bytes: u64,
    pub(crate) max_timestamp: Option<i64>,
    pub(crate) aborted: Digest,
}

/// What a round did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Round {
    /// The new first dirty offset.
    pub end_offset: i64,
    pub bytes_before: u64,
    pub bytes_after: u64,
    pub records_before: u64,
    pub records_after: u64,
    pub keys_count: usize,
    /// How often the log had been truncated.
    pub(crate) truncations: u64,
}

/// Why a round was aborted. The log is unchanged, except for the groups already swapped in.
#[derive(Debug, Error)]
pub enum CleanError {
    #[error(transparent)]
    Scan(#[from] ScanError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the batch at offsets {base_offset} to {last_offset} cannot be read: {error}")]
    Unreadable {
        base_offset: i64,
        last_offset: i64,
        error: BatchError,
    },
    #[error("a batch cannot be rebuilt: {0}")]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("the log changed during compaction")]
    Superseded,
}

impl CleanError {
    /// The base offset of the segment that the round could not read.
    #[must_use]
    pub fn corrupt_segment(&self) -> Option<i64> {
        let Self::Scan(
            ScanError::Corrupt { segment_base, .. } | ScanError::Io { segment_base, .. },
        ) = self
        else {
            return None;
        };
        (!self.is_shortage()).then_some(*segment_base)
    }

    /// Whether the error is retriable: a lack of space, file descriptors or memory.
    #[must_use]
    pub fn is_shortage(&self) -> bool {
        match self {
            Self::Io(error)
            | Self::Scan(ScanError::Io { error, .. })
            | Self::Read(ReadError::Io(error)) => is_shortage(error) || is_full(error),
            Self::Scan(_)
            | Self::Unreadable { .. }
            | Self::Batch(_)
            | Self::Read(_)
            | Self::Superseded => false,
        }
    }
}

/// Runs a round; `swap` puts each group into the log before the next one is made.
///
/// # Errors
/// A segment cannot be read, or the result cannot be written, or `swap` failed.
pub async fn clean(
    ring: &Ring,
    pool: &ExtentPool,
    job: &CleanJob,
    mut swap: impl AsyncFnMut(CleanedGroup) -> Result<(), CleanError>,
) -> Result<Round, CleanError> {
    let mut cleaner = Cleaner {
        ring,
        pool,
        job,
        throttle: Throttle::new(job.rate.clone()),
        round: Round::default(),
    };
    let (keys, remains) = cleaner.build_offset_map().await?;
    let end_offset = keys.latest_offset().saturating_add(1);
    let touched = job
        .segments
        .partition_point(|segment| segment.base_offset < end_offset);
    let rules = RetainRules {
        keys: &keys,
        last_written: &job.last_written,
        end_offset,
        now_ms: job.now_ms,
        delete_retention_ms: job.delete_retention_ms,
        removable_below: job.removable_below,
    };
    let mut transactions = CleanedTransactions::new(job.aborted.clone());
    let mut rest = &job.segments[..touched];
    while !rest.is_empty() {
        let copy = cleaner.copy(rest, &remains, &rules, &mut transactions);
        let cleaned = copy.await?;
        rest = &rest[cleaned.bases.len()..];
        swap(cleaned).await?;
    }
    Ok(Round {
        end_offset,
        keys_count: keys.keys_count(),
        truncations: job.truncations,
        ..cleaner.round
    })
}

struct Cleaner<'a> {
    ring: &'a Ring,
    pool: &'a ExtentPool,
    job: &'a CleanJob,
    throttle: Throttle,
    round: Round,
}

impl Cleaner<'_> {
    async fn scan(&self, segment: &Candidate) -> Result<SegmentScan, ScanError> {
        let path = directory::segment_path(&self.job.dir.path, segment.base_offset);
        let order =
            OffsetOrder::of_segment(segment.base_offset..segment.end_offset, self.job.gaps_below);
        SegmentScan::open(self.ring, self.pool, &path, order, segment.bytes).await
    }

    /// Maps each key of the dirty range to its last offset, until the map is full, and finds the
    /// parts of the range that have retained records.
    async fn build_offset_map(&mut self) -> Result<(KeyMap, Remains), CleanError> {
        let job = self.job;
        let limits = &job.limits;
        let first_dirty = job.first_dirty;
        let end_offset = job.segments.last().map_or(0, |last| last.end_offset);
        let records_max = (end_offset - first_dirty).unsigned_abs();
        let bytes = limits.key_bytes_max;
        let load_factor = limits.key_load_factor;
        let random_seed = [new_incarnation(), new_incarnation()];
        let mut keys = KeyMap::new(bytes, load_factor, records_max, random_seed);
        let is_dirty = |segment: &&Candidate| segment.end_offset > first_dirty;
        let dirty = job.segments.iter().filter(is_dirty);
        let begin = dirty.clone().next().map_or(0, |first| first.base_offset);
        let mut aborted = job.aborted.clone();
        aborted.retain(|transaction| transaction.last_offset >= begin);
        let mut transactions = CleanedTransactions::new(aborted);
        let mut remains = Remains::new(dirty.clone().map(|segment| segment.bytes).sum());
        'all: for segment in dirty {
            let mut scan = self.scan(segment).await?;
            loop {
                let position = scan.position();
                let Some((header, batch)) = scan.next().await? else {
                    break;
                };
                let has_room = map_keys(&mut keys, &mut transactions, &header, batch, job);
                let unreadable = |error| CleanError::Unreadable {
                    base_offset: header.base_offset,
                    last_offset: header.last_offset(),
                    error,
                };
                if !has_room.map_err(unreadable)? {
                    break 'all;
                }
                // Keys alone do not determine whether these batches are retained.
                let stays = header.is_control()
                    || header.is_transactional()
                    || header.base_offset < first_dirty;
                remains.note(segment.base_offset, position, &header, stays);
                self.job.spend(&mut self.throttle, batch.len()).await?;
            }
            scan.check_complete()?;
            keys.note_seen(segment.end_offset - 1);
        }
        let last_written = job.last_written.values();
        let emptied = last_written.filter_map(|last| last.last_data_offset);
        for offset in keys.offsets().chain(emptied).chain([keys.latest_offset()]) {
            remains.mark(offset);
        }
        Ok((keys, remains))
    }

    /// Copies the retained records of the first segment, and of as many following ones as fit, into
    /// a new segment.
    async fn copy(
        &mut self,
        segments: &[Candidate],
        remains: &Remains,
        rules: &RetainRules<'_>,
        transactions: &mut CleanedTransactions,
    ) -> Result<CleanedGroup, CleanError> {
        let dir = &self.job.dir;
        let limits = &self.job.limits;
        let base_offset = segments[0].base_offset;
        let mut output = Output::create(self.ring, self.pool, self.job, base_offset).await?;
        let mut copied = 0;
        for segment in segments {
            let parts = remains.parts_of(segment);
            let so_far = OutputSegment {
                base_offset,
                bytes: output.bytes(),
            };
            if copied > 0 && !so_far.takes(segment, parts.bytes, limits) {
                break;
            }
            self.copy_parts(segment, &parts, rules, transactions, &mut output)
                .await?;
            copied += 1;
        }
        let group = output.finish(&segments[..copied]).await?;
        // The retention of records without a timestamp counts from this time, so compaction must not renew it. The call
        // blocks its thread while the disk hangs, so a shard must not make it.
        let times = group.bases.iter().map(|base| self.job.modified_ms[base]);
        let file = directory::cleaned(&directory::segment_path(&dir.path, base_offset));
        let _locked = dir.lock(self.ring).await?;
        self.ring.set_modified_ms(&file, times.fold(0, i64::max))?;
        Ok(group)
    }

    async fn copy_parts(
        &mut self,
        segment: &Candidate,
        parts: &Parts,
        rules: &RetainRules<'_>,
        transactions: &mut CleanedTransactions,
        output: &mut Output<'_>,
    ) -> Result<(), CleanError> {
        self.round.bytes_before += segment.bytes;
        self.round.records_before += parts.records_gone;
        let mut scan = self.scan(segment).await?;
        for part in &parts.positions {
            scan.skip_to(part.start);
            while scan.position() < part.end
                && let Some((header, batch)) = scan.next().await?
            {
                let out = output.buffer();
                let begin = out.len();
                write_retained(self.job, rules, transactions, &header, batch, out)?;
                self.round.records_before += u64::from(header.records_count.unsigned_abs());
                let written = out.len() - begin;
                if written > 0 {
                    let header = BatchHeader::parse(&out[begin..])?;
                    self.round.bytes_after += written as u64;
                    self.round.records_after += u64::from(header.records_count.unsigned_abs());
                    output.appended(&header).await?;
                }
                output.list_aborted(transactions.take_kept());
                self.job
                    .spend(&mut self.throttle, batch.len() + written)
                    .await?;
            }
        }
        Ok(())
    }
}

/// Adds the keys of a batch to the map. Returns `false` if the map is full.
fn map_keys(
    keys: &mut KeyMap,
    transactions: &mut CleanedTransactions,
    header: &BatchHeader,
    batch: &[u8],
    job: &CleanJob,
) -> Result<bool, BatchError> {
    let first_dirty = job.first_dirty;
    let skipped = is_discardable(transactions, header, batch) || header.is_control();
    if !skipped && header.last_offset() >= first_dirty {
        let payload = records_of(batch, header, job.decompressed_bytes_max)?;
        let mut has_room = true;
        // The batch is read to its end even if the map is full: the keys of an unreadable batch must not be used.
        for record in StoredRecords::new(header, &payload) {
            let record = record?;
            let offset = header.base_offset + i64::from(record.offset_delta);
            let Some(key) = record.key.filter(|_| offset >= first_dirty) else {
                continue;
            };
            has_room = has_room && keys.put(key, offset);
        }
        if !has_room {
            return Ok(false);
        }
    }
    keys.note_seen(header.last_offset());
    Ok(true)
}

/// Whether a batch was aborted, or is a marker whose transaction has no records left.
fn is_discardable(
    transactions: &mut CleanedTransactions,
    header: &BatchHeader,
    batch: &[u8],
) -> bool {
    if header.is_control() {
        transactions.see_marker(header, TransactionEnd::of_batch(batch, header))
    } else {
        transactions.see_batch(header)
    }
}

/// Appends the retained part of a batch to `out`.
fn write_retained(
    job: &CleanJob,
    rules: &RetainRules<'_>,
    transactions: &mut CleanedTransactions,
    header: &BatchHeader,
    batch: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), BatchError> {
    let discardable = is_discardable(transactions, header, batch);
    if rules.keeps_all(header, discardable) {
        out.extend_from_slice(batch);
        return Ok(());
    }
    let payload = records_of(batch, header, job.decompressed_bytes_max)?;
    let records: Vec<Record<'_>> =
        StoredRecords::new(header, &payload).collect::<Result<_, _>>()?;
    match rules.left(header, discardable, records.into_iter()) {
        Left::Nothing => Ok(()),
        Left::Emptied => write_emptied(header, out),
        Left::All => {
            out.extend_from_slice(batch);
            Ok(())
        }
        Left::Some {
            records,
            delete_horizon,
        } => write_compacted(header, &records, delete_horizon, out),
    }
}
