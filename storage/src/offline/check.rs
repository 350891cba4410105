//! Verifies one partition: every batch, the order of the offsets, and the auxiliary files. Shell;
//! `classify` decides.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::ops::Range;
use std::path::Path;

use protocol::types::Uuid;

use super::classify::{AbortedCheck, IndexCheck, SegmentContext, cost_of, missing_between};
use super::finding::{Effect, Finding};
use super::journal::{Journals, Patch};
use super::partition_files::PartitionFiles;
use super::segment_bytes::SegmentBytes;
use super::segment_walk::{Piece, SegmentWalk};
use crate::log::Hole;
use crate::log::directory::{self, DAMAGED_FILE};
use crate::log::indexes::aborted::{self, AbortedIndex, Digest};
use crate::log::indexes::derived::DerivedFiles;
use crate::log::indexes::index::Index;
use crate::log::indexes::leader_epochs::{EpochFileError, LeaderEpochs};
use crate::log::partition_dir::{DirectoryTopic, Snapshots};
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::producer_state::transactions::TransactionEnd;
use crate::log::reading::batch_rules::{EpochCheck, Misplaced};
use crate::log::repair::incomplete;
use crate::log::repair::segment_end::{self, Loss};

/// What was found in one partition.
#[derive(Debug)]
pub struct PartitionReport {
    pub files: PartitionFiles,
    pub segments: Vec<SegmentReport>,
    pub point: Option<RecoveryPoint>,
    /// What the snapshot of that point records.
    pub(super) derived: Option<DerivedFiles>,
    /// Everything before this offset is known to have been durable.
    pub durable: i64,
    pub start_offset: i64,
    pub end_offset: i64,
    /// Below this offset the log has gaps, as compaction leaves them.
    pub gaps_below: i64,
    pub findings: Vec<Finding>,
}

/// What was found in one segment.
#[derive(Debug)]
pub struct SegmentReport {
    pub base_offset: i64,
    /// The size after recovery, including the data in the journals.
    pub bytes: u64,
    /// The offset after the last batch.
    pub end_offset: i64,
    pub holes: Vec<Hole>,
    /// A batch whose leader epoch must be corrected.
    pub(super) wrong_epoch: Option<Misplaced>,
    /// Whether its index must be rebuilt.
    pub index_corrupt: bool,
    /// Whether its transaction index must be rebuilt.
    pub aborted_corrupt: bool,
    /// Whether a journal has data that recovery would write to its file.
    pub in_journal: bool,
}

impl PartitionReport {
    /// The leader epochs of the snapshot, if it covers this offset.
    pub(super) fn epochs_for(&self, offset: i64) -> Option<&LeaderEpochs> {
        let derived = self.derived.as_ref()?;
        (offset < self.point?.end_offset).then_some(&derived.epochs)
    }

    #[must_use]
    pub fn has_corruption(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.effect.needs_attention())
    }

    pub(super) fn segment(&self, base: i64) -> Option<&SegmentReport> {
        self.segments.iter().find(|one| one.base_offset == base)
    }

    /// The base offset of the segment that follows the one at `base`.
    pub(super) fn base_after(&self, base: i64) -> Option<i64> {
        let mut bases = self.segments.iter().map(|segment| segment.base_offset);
        bases.find(|other| *other > base)
    }

    fn note(&mut self, file: &Path, position: Option<u64>, what: impl Display, effect: Effect) {
        self.findings.push(Finding {
            file: file.to_owned(),
            position,
            what: what.to_string(),
            effect,
        });
    }
}

/// Verifies the partition in `dir`. `listed` is its topic id in the inventory, if any. `progress`
/// is called with the number of bytes read.
///
/// # Errors
/// The directory or a journal cannot be read. Corruption within the files is reported as a finding
/// instead.
pub fn check_partition(
    dir: &Path,
    listed: Option<Uuid>,
    journals: &Journals,
    progress: &mut dyn FnMut(u64),
) -> io::Result<PartitionReport> {
    let files = PartitionFiles::read(dir, listed)?;
    // Without the offsets file, allow gaps anywhere.
    let offsets = files.offsets.unwrap_or_else(|_| PartitionOffsets {
        gaps_below: i64::MAX,
        ..PartitionOffsets::default()
    });
    // Treat an unreadable snapshot as corrupt, and go on to the others.
    let read = |path: &Path| Ok(std::fs::read(path).unwrap_or_default());
    let bytes_of = |path: &Path| std::fs::metadata(path).map(|file| file.len());
    let snapshots = Snapshots::read(dir, &files.bases, &files.snapshots, read, bytes_of)?;
    let mut report = PartitionReport {
        segments: Vec::new(),
        point: snapshots.point,
        derived: snapshots.derived,
        durable: snapshots.durable,
        start_offset: offsets.log_start,
        end_offset: offsets.log_start,
        gaps_below: 0,
        findings: Vec::new(),
        files,
    };
    if let Some(topic_id) = report.files.missing {
        let partition = report.files.partition;
        report.durable = journals.durable_end(topic_id, partition).offset();
        let what = "the inventory lists this partition, and nothing is left of its log";
        report.note(dir, None, what, Effect::Offline);
        return Ok(report);
    }
    check_small_files(dir, &mut report);
    check_snapshots(dir, &mut report);
    if !report.files.swaps.is_empty() {
        let what = "a compaction was interrupted here; the segments are not checked before a start has completed it";
        report.note(dir, None, what, Effect::Harmless);
        return Ok(report);
    }
    let segments = recovered_segments(&mut report, offsets, journals);
    let scan = Segments {
        dir,
        report: &mut report,
        offsets,
        aborted: AbortedCheck::default(),
        progress,
    };
    scan.check(segments)?;
    Ok(report)
}

fn check_small_files(dir: &Path, report: &mut PartitionReport) {
    if let Some(reason) = report.files.marker.clone() {
        let what = format!("the broker refuses this partition: {}", reason.trim_end());
        report.note(&dir.join(DAMAGED_FILE), None, what, Effect::Offline);
    }
    if !matches!(report.files.topic_id, DirectoryTopic::Is(_)) {
        let what = "does not say which topic the directory belongs to";
        let path = dir.join(directory::METADATA_FILE);
        report.note(&path, None, what, Effect::Offline);
    }
    if let Err(error) = report.files.offsets {
        let what = format!("{error}: where the log starts is not known");
        let path = dir.join(directory::OFFSETS_FILE);
        report.note(&path, None, what, Effect::Offline);
    }
    if let (Some(point), Some(derived)) = (report.point, &report.derived)
        && let (Ok(offsets), Ok(stored)) = (report.files.offsets, &report.files.epochs)
    {
        let covered = offsets.earliest()..point.end_offset;
        if stored.within(covered.clone()) != derived.epochs.within(covered) {
            report.files.epochs = Err(EpochFileError::Outdated);
        }
    }
    if let Err(error) = &report.files.epochs {
        let path = dir.join(directory::EPOCHS_FILE);
        report.note(&path, None, error.to_string(), Effect::Rebuildable);
    }
    let marker = dir.join(incomplete::FILE);
    if marker.exists() {
        let what = "a repair has marked this replica as incomplete";
        report.note(&marker, None, what, Effect::Harmless);
    }
    for path in report.files.repaired.clone() {
        let what = "left by a repair that was interrupted";
        report.note(&path, None, what, Effect::Harmless);
    }
}

fn check_snapshots(dir: &Path, report: &mut PartitionReport) {
    let (offsets, first_base) = (report.files.offsets, report.files.bases.first().copied());
    let is_tiered = offsets.is_ok_and(|offsets| offsets.has_remote_before(first_base));
    if is_tiered && report.point.is_none() {
        let what = "has no usable snapshot, and begins in the remote tier";
        report.note(dir, None, what, Effect::Offline);
    }
    for offset in report.files.snapshots.clone() {
        let path = directory::snapshot_path(dir, offset);
        let decoded = std::fs::read(&path).map(|bytes| snapshot::decode(&bytes));
        let what = match decoded {
            Ok(Ok((point, _))) if point.end_offset == offset => continue,
            Ok(Ok((point, _))) => format!("is the snapshot of offset {}", point.end_offset),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        report.note(&path, None, what, Effect::Rebuildable);
    }
}

/// The segments that recovery would leave, by base offset, each with the journal data that it would replay. Raises the
/// durable end of the report to that of the journals.
fn recovered_segments<'a>(
    report: &mut PartitionReport,
    offsets: PartitionOffsets,
    journals: &'a Journals,
) -> BTreeMap<i64, Vec<Patch<'a>>> {
    if let DirectoryTopic::Is(topic_id) = report.files.topic_id {
        let durable = journals.durable_end(topic_id, report.files.partition);
        report.durable = report.durable.max(durable.offset());
    }
    let sealed_before = report.point.map_or(0, |point| point.segment_base);
    let compacted_before = report.files.offsets.map_or(0, |offsets| offsets.gaps_below);
    let mut segments = journals.patches(&report.files);
    segments.retain(|base, _| *base >= sealed_before.max(compacted_before));
    for base in &report.files.bases {
        segments.entry(*base).or_default();
    }
    // Ignore segments wholly before the log start offset.
    if let Some((&first, _)) = segments.range(..=offsets.log_start).next_back() {
        segments.retain(|base, _| *base >= first);
    }
    segments
}

/// The scan of all segments of a partition.
struct Segments<'a> {
    dir: &'a Path,
    report: &'a mut PartitionReport,
    offsets: PartitionOffsets,
    aborted: AbortedCheck,
    progress: &'a mut dyn FnMut(u64),
}

impl Segments<'_> {
    fn check(mut self, segments: BTreeMap<i64, Vec<Patch<'_>>>) -> io::Result<()> {
        let bases: Vec<i64> = segments.keys().copied().collect();
        let first = bases.first().copied().unwrap_or(self.offsets.log_start);
        self.report.start_offset = self.offsets.log_start.max(first);
        let mut end = first;
        if first > self.offsets.log_start && self.report.durable > self.offsets.log_start {
            self.check_between(self.offsets.log_start, first);
            if segment_end::is_missing(self.offsets.log_start..first, self.offsets) {
                self.note_missing_compacted(self.offsets.log_start..first);
            }
        }
        for (at, (base, patches)) in segments.into_iter().enumerate() {
            self.check_between(end, base);
            let context = SegmentContext {
                next_base: bases.get(at + 1).copied(),
                durable: self.report.durable,
                is_sealed: self.is_sealed(base),
                in_journal: !patches.is_empty(),
            };
            end = self.check_segment(base, patches, context)?;
            if let Some(point) = self.report.point.filter(|_| context.is_sealed) {
                self.check_end(context.next_base.unwrap_or(point.segment_base), base);
            }
            if let Some(torn) = self.torn_offset(base, context) {
                end = torn;
                self.note_beyond_end(&bases[at + 1..]);
                break;
            }
        }
        self.check_between(end, self.report.durable.max(end));
        self.report.end_offset = end.max(self.offsets.log_start);
        Ok(())
    }

    /// Where an interrupted direct write ends the log, in the segment that has just been checked.
    fn torn_offset(&self, base: i64, context: SegmentContext) -> Option<i64> {
        let last = self.report.segments.last();
        let segment = last.filter(|segment| segment.base_offset == base)?;
        let holes = segment.holes.iter().map(|hole| hole.first_offset);
        let mut ends = holes.chain([segment.end_offset]);
        ends.find(|offset| context.is_torn_at(*offset))
    }

    fn note_beyond_end(&mut self, bases: &[i64]) {
        for base in bases {
            let path = directory::segment_path(self.dir, *base);
            let what = "follows an incomplete write; recovery removes it";
            self.report.note(&path, None, what, Effect::Harmless);
        }
    }

    /// Checks that each segment begins where the previous one ends, and that the last one reaches
    /// the durable end.
    fn check_between(&mut self, end: i64, next: i64) {
        let gaps_below = self.offsets.gaps_below.max(self.offsets.log_start);
        self.note_gap(end, next.saturating_sub(1));
        let holes = self.report.segments.last().map(|last| &last.holes);
        let is_reported =
            holes.is_some_and(|holes| holes.iter().any(|hole| hole.next_offset.is_none()));
        let path = directory::segment_path(self.dir, next);
        if let Some(missing) = missing_between(end, next, gaps_below).filter(|_| !is_reported) {
            let what = format!("the log has nothing between offsets {end} and {next}");
            self.report.note(&path, None, what, Effect::Lost(missing));
        } else if end > next {
            let what = format!("begins at offset {next}, but the segment before ends at {end}");
            self.report.note(&path, None, what, Effect::Offline);
        }
    }

    /// Compares a compacted segment that has just been checked with the last entry of its index.
    fn check_end(&mut self, next_base: i64, base: i64) {
        let is_whole =
            |segment: &&SegmentReport| segment.base_offset == base && segment.holes.is_empty();
        let Some(segment) = self.report.segments.last().filter(is_whole) else {
            return;
        };
        let [path, index, _] = directory::segment_files(self.dir, base);
        let stored = std::fs::read(index).unwrap_or_default();
        let (bytes, rest) = (segment.bytes, segment.end_offset..next_base);
        match segment_end::loss(&stored, base..next_base, bytes, self.offsets) {
            Some(Loss::Segment(missing)) => self.note_missing_compacted(missing..next_base),
            Some(Loss::Size(expected))
                if !rest.is_empty() && next_base <= self.offsets.gaps_below =>
            {
                let what = format!("has {bytes} bytes, but its index says {expected}");
                self.report
                    .note(&path, Some(bytes), what, Effect::Lost(rest));
            }
            Some(Loss::Size(_)) | None => {}
        }
    }

    /// [`Self::check_between`] finds the other missing segments.
    fn note_missing_compacted(&mut self, offsets: Range<i64>) {
        if offsets.end <= self.offsets.gaps_below {
            let path = directory::segment_path(self.dir, offsets.start);
            self.report
                .note(&path, None, "is missing", Effect::Lost(offsets));
        }
    }

    /// Records a gap. Only `partition.offsets` distinguishes gaps of compaction from missing data.
    fn note_gap(&mut self, expected: i64, base_offset: i64) {
        if base_offset > expected {
            let gaps_below = &mut self.report.gaps_below;
            *gaps_below = (*gaps_below).max(base_offset + 1);
        }
    }

    /// Returns the offset after the last batch.
    fn check_segment(
        &mut self,
        base: i64,
        patches: Vec<Patch<'_>>,
        context: SegmentContext,
    ) -> io::Result<i64> {
        let path = directory::segment_path(self.dir, base);
        let bytes = match SegmentBytes::with_patches(&path, patches) {
            Ok(bytes) => bytes,
            Err(error) => {
                let lost =
                    Effect::Lost(base..context.next_base.unwrap_or(context.durable).max(base));
                self.report.note(&path, None, error, lost);
                return Ok(context.next_base.unwrap_or(base));
            }
        };
        let (mut index, index_corrupt) = self.stored_index(base, &bytes);
        let below = context.next_base.unwrap_or(i64::MAX);
        let mut walk = SegmentWalk::new(bytes, base, self.offsets.gaps_below, below);
        let mut segment = SegmentReport {
            base_offset: base,
            bytes: walk.segment().bytes(),
            end_offset: base,
            holes: Vec::new(),
            wrong_epoch: None,
            index_corrupt,
            aborted_corrupt: false,
            in_journal: context.in_journal,
        };
        self.check_batches(&mut walk, &mut segment, context, &mut index)?;
        segment.end_offset = walk.next_offset();
        for page in walk.segment().unreadable() {
            let what = "cannot be read";
            self.report
                .note(&path, Some(*page), what, Effect::Lost(0..0));
        }
        segment.index_corrupt |= self.check_index(base, index);
        segment.aborted_corrupt = self.check_aborted(base, segment.bytes);
        let end_offset = segment.end_offset;
        self.report.segments.push(segment);
        Ok(end_offset)
    }

    fn check_batches(
        &mut self,
        walk: &mut SegmentWalk<'_>,
        segment: &mut SegmentReport,
        context: SegmentContext,
        index: &mut IndexCheck,
    ) -> io::Result<()> {
        let path = directory::segment_path(self.dir, segment.base_offset);
        let mut epochs = EpochCheck::default();
        loop {
            let expected = walk.next_offset();
            let Some(piece) = walk.next_piece()? else {
                break;
            };
            match piece {
                Piece::Batch { position, header } => {
                    self.note_gap(expected, header.base_offset);
                    (self.progress)(header.size_bytes() as u64);
                    index.note_batch(position, &header);
                    if let Some(recorded) = self.report.epochs_for(header.base_offset) {
                        epochs.note(recorded, &header);
                    }
                    self.aborted.note_data(&header);
                    if header.is_control() {
                        let batch = walk.bytes_of(position..walk.position())?;
                        if let Some(end) = TransactionEnd::of_batch(&batch, &header) {
                            self.aborted.note_marker(&header, end);
                        }
                    }
                }
                Piece::Hole(hole) => {
                    index.note_hole(hole.position..hole.position + hole.bytes);
                    self.note_hole(&path, &hole, context);
                    segment.holes.push(hole);
                }
            }
        }
        segment.wrong_epoch = epochs.finish();
        if let Some(error) = segment.wrong_epoch {
            self.report.note(&path, None, error, Effect::Rebuildable);
        }
        Ok(())
    }

    fn note_hole(&mut self, path: &Path, hole: &Hole, context: SegmentContext) {
        let effect = cost_of(hole, context);
        let Hole { bytes, reason, .. } = hole;
        let what = if effect.needs_attention() {
            format!("{bytes} bytes are no valid batch: {reason}")
        } else {
            format!("{bytes} bytes behind the last batch: {reason}")
        };
        self.report.note(path, Some(hole.position), what, effect);
    }

    /// Whether a segment is before the recovery point's, so that recovery does not modify it.
    fn is_sealed(&self, base: i64) -> bool {
        self.report
            .point
            .is_some_and(|point| base < point.segment_base)
    }

    /// Loads a segment's stored index for comparison, and returns whether it is corrupt.
    fn stored_index(&mut self, base: i64, bytes: &SegmentBytes<'_>) -> (IndexCheck, bool) {
        let path = directory::index_path(self.dir, base);
        let stored = std::fs::read(&path).unwrap_or_default();
        if !self.is_sealed(base) {
            let point = self.report.point.filter(|point| point.segment_base == base);
            let covered = point.map_or(0, |point| point.position);
            let index = Index::decode(&stored, base, covered);
            return (IndexCheck::new(base, index.entries()), false);
        }
        if let Some(index) = Index::decode_sealed(&stored, base, bytes.bytes()) {
            return (IndexCheck::new(base, index.entries()), false);
        }
        let what = "is damaged, or does not end where its segment does";
        self.report.note(&path, None, what, Effect::Rebuildable);
        (IndexCheck::new(base, &[]), true)
    }

    fn check_index(&mut self, base: i64, index: IndexCheck) -> bool {
        let Some(position) = index.finish() else {
            return false;
        };
        let path = directory::index_path(self.dir, base);
        let what = format!("says something else than byte {position} of the segment");
        self.report.note(&path, None, what, Effect::Rebuildable);
        true
    }

    fn check_aborted(&mut self, base: i64, segment_bytes: u64) -> bool {
        let path = directory::txn_index_path(self.dir, base);
        let stored = std::fs::read(&path).unwrap_or_default();
        let listed = AbortedIndex::decode(&stored);
        let whole = stored.len().is_multiple_of(aborted::ENTRY_BYTES);
        let missing = self.aborted.missing_in(listed.as_ref());
        if !self.is_sealed(base) {
            return false;
        }
        let derived = self.report.derived.as_ref();
        let recorded = derived.and_then(|files| files.digest_of(base, segment_bytes));
        let is_intact = recorded.is_none_or(|digest| digest.matches(Digest::of(&stored)));
        let what = match listed {
            Some(_) if whole && missing == 0 && is_intact => return false,
            Some(_) if whole && missing == 0 && base < self.offsets.gaps_below => {
                let what = "differs from the snapshot, as it may after compaction; the next start rebuilds it";
                self.report.note(&path, None, what, Effect::Harmless);
                return false;
            }
            Some(_) if whole && missing > 0 => {
                format!("lacks {missing} aborted transactions of its segment")
            }
            Some(_) | None => "is damaged".to_owned(),
        };
        self.report.note(&path, None, what, Effect::Rebuildable);
        true
    }
}

/// The total size of a partition's segments, for progress reports.
///
/// # Errors
/// The directory cannot be read.
pub fn bytes_of(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        if name.to_str().is_some_and(|name| name.ends_with(".log")) {
            bytes += entry.metadata()?.len();
        }
    }
    Ok(bytes)
}
