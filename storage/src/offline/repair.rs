//! Repairs a corrupt partition so that it can be served again, after the operator has seen what is
//! lost. `plan` is pure; [`RepairPlan::apply`] is the shell.
//!
//! Every replaced or removed file is kept under `repaired/` in the data directory. The repair is
//! crash-safe. It first writes and syncs all new files under temporary names, then writes a marker
//! that keeps the partition offline and lists the files to remove, then renames the new files into
//! place, and finally removes the marker. The next repair finishes an interrupted one.
//!
//! Offsets are never reused: lost records leave a gap, as compaction does. Other replicas may still
//! have them, so the replica is marked as incomplete first.

use std::fmt;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use protocol::types::Uuid;
use runtime::ring::if_there;
use thiserror::Error;

use super::check::{PartitionReport, SegmentReport};
use super::finding::{Effect, Finding};
use super::incomplete;
use super::journal::Journals;
use super::rewrite::{final_path, write_index, write_segment, write_small};
use super::segment_bytes::SegmentBytes;
use super::segment_walk::SegmentWalk;
use crate::durable_file::{self, sync_directory};
use crate::log::directory::{self, DAMAGED_FILE, EPOCHS_FILE, METADATA_FILE, OFFSETS_FILE};
use crate::log::indexes::aborted;
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::partition_dir::DirectoryTopic;
use crate::log::partition_offsets::{OffsetsFileError, PartitionOffsets};
use crate::log::producer_state::producers::Producers;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};

/// Where replaced files are kept, in the data directory.
pub(super) const KEPT_DIR: &str = "repaired";
const NOTE: &str = "a repair is under way: run `millrace log repair` again\n";
const NOTE_REMOVE: &str = "remove ";

/// Values that only the operator can supply.
#[derive(Debug, Clone, Copy, Default)]
pub struct RepairOptions {
    /// Needed if `partition.offsets` is corrupt, the directory is missing, or the leader epochs of
    /// the remote tier are lost.
    pub log_start_offset: Option<i64>,
    /// Needed if `partition.metadata` is corrupt.
    pub topic_id: Option<Uuid>,
}

/// Why there is no plan, or why it was not carried out.
#[derive(Debug, Error)]
pub enum RepairError {
    #[error(
        "partition.offsets is damaged, and says where the log starts: give --log-start-offset, at least {first}, or records that were deleted are there again"
    )]
    NeedsLogStart { first: i64 },
    #[error(
        "partition.metadata is damaged: give --topic-id, the id that `kafka-topics --describe` shows for the topic"
    )]
    NeedsTopicId,
    #[error(
        "nothing is left of this log: give its directory back, or say with --log-start-offset where it goes on without the records that it had; an offset that was given out must not be given out again. If the partition has a healthy replica on another broker, only start this broker: it replicates the partition again"
    )]
    NeedsOffsetOfMissing,
    #[error(
        "the log had acknowledged records up to offset {least}: give --log-start-offset {least} or more, or offsets are given out again"
    )]
    OffsetAlreadyUsed { least: i64 },
    #[error(
        "the leader epochs of the records in the remote tier are lost: restore leader-epoch-checkpoint, or delete those records with --log-start-offset {local_start}. If the partition has a healthy replica on another broker, only start this broker: it replicates the partition again"
    )]
    NeedsRemoteEpochs { local_start: i64 },
    #[error("a compaction was interrupted here: a start of the broker completes it")]
    InCompaction,
    #[error("partition.offsets is of a newer version of Millrace: use that one")]
    NewerOffsets,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// One step of a repair.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairStep {
    /// Finish an interrupted repair by renaming its files into place.
    Finish,
    /// Rewrite a segment with its valid batches, including the data in the journals.
    Rewrite {
        base: i64,
        holes: usize,
    },
    /// Add an empty segment, so that the offsets of lost records are not reused.
    EndAt {
        offset: i64,
    },
    RebuildIndex {
        base: i64,
    },
    /// Remove a file that the next startup rebuilds from the log.
    Remove {
        file: PathBuf,
    },
    WriteOffsets(PartitionOffsets),
    WriteTopicId(Uuid),
    WriteEpochs(LeaderEpochs),
    /// Write the snapshot from which the local segments of a tiered log are scanned.
    WriteSnapshot {
        base: i64,
    },
}

/// The steps that repair one partition, and the records that are lost.
#[derive(Debug)]
pub struct RepairPlan {
    pub dir: PathBuf,
    pub steps: Vec<RepairStep>,
    /// Offsets of records that are lost, whether it is carried out or not.
    pub lost: Vec<Range<i64>>,
    /// The repaired log may have less than the replica had, so it gets the marker of [`crate::log::repair::incomplete`].
    pub leaves_incomplete: bool,
}

impl RepairPlan {
    /// Plans the repair of a verified partition. The plan has no steps if the partition is intact.
    ///
    /// # Errors
    /// The operator must supply a value, or the broker must run first.
    pub fn new(report: &PartitionReport, options: RepairOptions) -> Result<Self, RepairError> {
        let files = &report.files;
        let lost: Vec<Range<i64>> = report.findings.iter().filter_map(lost_of).collect();
        // What an interrupted repair drops is not known, and a log start offset from the operator may be too high.
        let leaves_incomplete = !lost.is_empty()
            || files.missing.is_some()
            || files.marker.is_some()
            || files.offsets.is_err();
        let mut plan = Self {
            dir: files.dir.clone(),
            steps: Vec::new(),
            lost,
            leaves_incomplete,
        };
        if files.marker.is_some() {
            plan.steps.push(RepairStep::Finish);
            return Ok(plan);
        }
        if let Some(topic_id) = files.missing {
            plan.steps = Self::plan_empty_log(topic_id, report.durable, options)?;
            return Ok(plan);
        }
        if !files.swaps.is_empty() {
            return Err(RepairError::InCompaction);
        }
        if matches!(files.topic_id, DirectoryTopic::Unreadable) {
            let topic_id = options.topic_id.ok_or(RepairError::NeedsTopicId)?;
            plan.steps.push(RepairStep::WriteTopicId(topic_id));
        }
        let offsets = offsets_of(report, options)?;
        plan.leaves_incomplete |= files.offsets != Ok(offsets);
        plan.plan_segments(report, offsets);
        Ok(plan)
    }

    /// Plans an empty log in place of a missing one, at the offset that the operator gives. Its
    /// journal entries belong to segments before that offset, and are no longer replayed.
    fn plan_empty_log(
        topic_id: Uuid,
        durable: i64,
        options: RepairOptions,
    ) -> Result<Vec<RepairStep>, RepairError> {
        let log_start = options.log_start_offset;
        let offset = log_start.ok_or(RepairError::NeedsOffsetOfMissing)?;
        if offset < durable {
            return Err(RepairError::OffsetAlreadyUsed { least: durable });
        }
        Ok(vec![
            RepairStep::WriteTopicId(topic_id),
            RepairStep::WriteOffsets(PartitionOffsets {
                log_start: offset,
                tier_start: None,
                first_dirty: 0,
                gaps_below: offset,
            }),
            RepairStep::EndAt { offset },
        ])
    }

    fn plan_segments(&mut self, report: &PartitionReport, offsets: PartitionOffsets) {
        let last = report.segments.last();
        let end_offset = last.map_or(report.end_offset, |last| last.end_offset);
        let ends_early = !self.lost.is_empty() && end_offset < report.durable;
        let gaps_below = self.gaps_below(report, ends_early);
        let has_corruption = |segment: &SegmentReport| {
            let within = |lost: &Range<i64>| segment.base_offset <= lost.start;
            let next = |lost: &Range<i64>| lost.start <= segment.end_offset;
            !segment.holes.is_empty() && self.lost.iter().any(|lost| within(lost) && next(lost))
        };
        // The journal is not replayed into segments below `gaps_below`, so write its data in now.
        let rewritten = |segment: &&SegmentReport| {
            has_corruption(segment)
                || segment.wrong_epoch.is_some()
                || (segment.in_journal && segment.base_offset < gaps_below)
        };
        let rewritten: Vec<&SegmentReport> = report.segments.iter().filter(rewritten).collect();
        let from_log = !rewritten.is_empty()
            || ends_early
            || report.files.epochs.is_err()
            || has_corrupt_txn_index(report);
        for segment in &report.segments {
            let base = segment.base_offset;
            if rewritten.iter().any(|other| other.base_offset == base) {
                let holes = segment.holes.len();
                self.steps.push(RepairStep::Rewrite { base, holes });
                self.remove(directory::index_path(&self.dir, base));
            } else if segment.index_corrupt && from_log {
                self.remove(directory::index_path(&self.dir, base));
            } else if segment.index_corrupt {
                self.steps.push(RepairStep::RebuildIndex { base });
            }
            if segment.aborted_corrupt {
                self.remove(directory::txn_index_path(&self.dir, base));
            }
        }
        self.plan_other_files(report, from_log);
        if begins_in_tier(report, offsets) && (from_log || report.point.is_none()) {
            self.plan_remote_state(report);
        }
        if ends_early {
            let offset = report.durable;
            self.steps.push(RepairStep::EndAt { offset });
        }
        let lost_from = self.lost.iter().map(|lost| lost.start);
        let offsets = PartitionOffsets {
            // No segment may be missing below it.
            first_dirty: lost_from.fold(offsets.first_dirty, i64::min),
            gaps_below: offsets.gaps_below.max(gaps_below),
            ..offsets
        };
        if report.files.offsets != Ok(offsets) {
            self.steps.push(RepairStep::WriteOffsets(offsets));
        }
    }

    /// The offset below which the repaired log has gaps.
    fn gaps_below(&self, report: &PartitionReport, ends_early: bool) -> i64 {
        let ends = self.lost.iter().filter(|lost| !lost.is_empty());
        let is_base = |offset| report.files.bases.contains(&offset);
        let behind = ends.map(|lost| lost.end + i64::from(!is_base(lost.end)));
        let behind = behind.max().unwrap_or_default();
        if ends_early { report.durable } else { behind }
    }

    fn plan_other_files(&mut self, report: &PartitionReport, from_log: bool) {
        let is_corrupt = |path: &Path| {
            let mut findings = report.findings.iter();
            findings.any(|finding| finding.file == path && finding.effect.needs_attention())
        };
        for offset in &report.files.snapshots {
            let path = directory::snapshot_path(&self.dir, *offset);
            if from_log || is_corrupt(&path) {
                self.remove(path);
            }
        }
        if report.files.epochs.is_err() {
            self.remove(self.dir.join(EPOCHS_FILE));
        }
        for finding in &report.findings {
            let is_segment = finding.file.extension().is_some_and(|end| end == "log");
            let walked = |segment: &SegmentReport| {
                directory::segment_path(&self.dir, segment.base_offset) == finding.file
            };
            let cannot_be_read = is_segment
                && finding.file.exists()
                && finding.position.is_none()
                && matches!(finding.effect, Effect::Lost(_))
                && !report.segments.iter().any(walked);
            if cannot_be_read {
                self.remove(finding.file.clone());
            }
        }
    }

    /// Keeps what a scan of the local segments would not find.
    fn plan_remote_state(&mut self, report: &PartitionReport) {
        let base = report
            .segments
            .first()
            .map_or(report.start_offset, |first| first.base_offset);
        self.replace(
            directory::snapshot_path(&self.dir, base),
            RepairStep::WriteSnapshot { base },
        );
        if let (Err(_), Some(derived)) = (&report.files.epochs, &report.derived) {
            let step = RepairStep::WriteEpochs(derived.epochs.clone());
            self.replace(self.dir.join(EPOCHS_FILE), step);
        }
        self.leaves_incomplete |= report.point.is_none() || has_corrupt_txn_index(report);
    }

    /// Cancels the removal of a file that a step writes. A resumed repair would remove the new one.
    fn replace(&mut self, file: PathBuf, step: RepairStep) {
        let removal = RepairStep::Remove { file };
        self.steps.retain(|other| *other != removal);
        self.steps.push(step);
    }

    fn remove(&mut self, file: PathBuf) {
        let step = RepairStep::Remove { file };
        if !self.steps.contains(&step) {
            self.steps.push(step);
        }
    }

    /// Executes the plan. Returns the directory in which the replaced files are kept.
    ///
    /// # Errors
    /// A file cannot be read or written. Running the repair again resumes it.
    pub fn apply(
        &self,
        journals: &Journals,
        report: &PartitionReport,
        now_ms: i64,
    ) -> Result<PathBuf, RepairError> {
        let data_dir = self.dir.parent().unwrap_or(&self.dir);
        let name = format!("{}.{now_ms}", report.files.name);
        let kept = data_dir.join(KEPT_DIR).join(name);
        std::fs::create_dir_all(&kept)?;
        if !self.dir.exists() {
            std::fs::create_dir(&self.dir)?;
            sync_directory(data_dir)?;
        }
        if self.leaves_incomplete {
            incomplete::forget_clean_shutdown(data_dir)?;
            incomplete::mark(&self.dir)?;
        }
        let mut note = NOTE.to_owned();
        if self.steps.contains(&RepairStep::Finish) {
            note = report.files.marker.clone().unwrap_or_default();
            sync_directory(&self.dir)?;
        } else {
            for leftover in &report.files.repaired {
                std::fs::remove_file(leftover)?;
            }
            for step in &self.steps {
                self.prepare(step, journals, report, &mut note)?;
            }
            durable_file::replace(&self.dir, DAMAGED_FILE, note.as_bytes())?;
        }
        self.finish(&note, &kept)?;
        sync_directory(&kept)?;
        Ok(kept)
    }

    /// Writes the new file of a step under a temporary name.
    fn prepare(
        &self,
        step: &RepairStep,
        journals: &Journals,
        report: &PartitionReport,
        note: &mut String,
    ) -> io::Result<()> {
        let write_text = |name, text: String| write_small(&self.dir.join(name), text.as_bytes());
        match step {
            RepairStep::Finish => Ok(()),
            RepairStep::Rewrite { base, .. } => {
                let segment = report.segment(*base);
                let has_wrong_epoch = segment.is_some_and(|segment| segment.wrong_epoch.is_some());
                let epoch_of = |offset| {
                    report
                        .epochs_for(offset)
                        .filter(|_| has_wrong_epoch)?
                        .epoch_of(offset)
                };
                write_segment(&self.dir, *base, walk(report, journals, *base)?, epoch_of)
            }
            RepairStep::EndAt { offset } => {
                write_small(&directory::segment_path(&self.dir, *offset), &[])
            }
            RepairStep::RebuildIndex { base } => {
                let end = report.base_after(*base).unwrap_or(report.end_offset);
                write_index(&self.dir, *base, end, walk(report, journals, *base)?)
            }
            RepairStep::Remove { file } => {
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                note.push_str(&format!("{NOTE_REMOVE}{name}\n"));
                Ok(())
            }
            RepairStep::WriteOffsets(offsets) => write_text(OFFSETS_FILE, offsets.to_text()),
            RepairStep::WriteEpochs(epochs) => write_text(EPOCHS_FILE, epochs.to_text()),
            RepairStep::WriteSnapshot { base } => write_first_snapshot(report, *base),
            RepairStep::WriteTopicId(topic_id) => {
                write_text(METADATA_FILE, directory::metadata_text(*topic_id))
            }
        }
    }

    /// Moves the old files aside and renames the prepared ones into place.
    fn finish(&self, note: &str, kept: &Path) -> io::Result<()> {
        for name in note
            .lines()
            .filter_map(|line| line.strip_prefix(NOTE_REMOVE))
        {
            keep(&self.dir.join(name), kept)?;
            if_there(std::fs::remove_file(self.dir.join(name)))?;
        }
        for entry in std::fs::read_dir(&self.dir)? {
            let prepared = entry?.path();
            let Some(destination) = final_path(&prepared) else {
                continue;
            };
            keep(&destination, kept)?;
            std::fs::rename(&prepared, &destination)?;
        }
        sync_directory(&self.dir)?;
        if_there(std::fs::remove_file(self.dir.join(DAMAGED_FILE)))?;
        sync_directory(&self.dir)
    }
}

/// The snapshot has the aborted transactions that begin before `base`, from the transaction indexes.
fn write_first_snapshot(report: &PartitionReport, base: i64) -> io::Result<()> {
    let (dir, mut producers) = (&report.files.dir, Producers::default());
    for segment in &report.segments {
        let path = directory::txn_index_path(dir, segment.base_offset);
        if !segment.aborted_corrupt && path.try_exists()? {
            aborted::restore_open_at(base, &std::fs::read(path)?, &mut producers);
        }
    }
    let bytes = snapshot::encode(&RecoveryPoint::at_roll(base), &producers, None);
    write_small(&directory::snapshot_path(dir, base), &bytes)
}

fn has_corrupt_txn_index(report: &PartitionReport) -> bool {
    let mut segments = report.segments.iter();
    segments.any(|segment| segment.aborted_corrupt)
}

fn begins_in_tier(report: &PartitionReport, offsets: PartitionOffsets) -> bool {
    offsets.has_remote_before(report.files.bases.first().copied())
}

/// The batches of a segment, with what the journals carry.
fn walk<'a>(
    report: &PartitionReport,
    journals: &'a Journals,
    base: i64,
) -> io::Result<SegmentWalk<'a>> {
    let files = &report.files;
    let path = directory::segment_path(&files.dir, base);
    let bytes = if report.segment(base).is_some_and(|one| one.in_journal) {
        SegmentBytes::with_journals(&path, base, files, journals)?
    } else {
        SegmentBytes::open(&path)?
    };
    let gaps_below = files.offsets.map_or(i64::MAX, |offsets| offsets.gaps_below);
    let below = report.base_after(base).unwrap_or(i64::MAX);
    Ok(SegmentWalk::new(bytes, base, gaps_below, below))
}

fn lost_of(finding: &Finding) -> Option<Range<i64>> {
    match &finding.effect {
        Effect::Lost(offsets) => Some(offsets.clone()),
        Effect::Harmless | Effect::Rebuildable | Effect::Offline => None,
    }
}

/// The offsets of the partition, using the operator's value if the file is corrupt.
fn offsets_of(
    report: &PartitionReport,
    options: RepairOptions,
) -> Result<PartitionOffsets, RepairError> {
    let has_epochs = report.derived.is_some()
        || (report.files.epochs.as_ref()).is_ok_and(|epochs| epochs.latest().is_some());
    match report.files.offsets {
        Ok(offsets) if begins_in_tier(report, offsets) && !has_epochs => {
            let local_start = offsets.log_start;
            if options.log_start_offset != Some(local_start) {
                return Err(RepairError::NeedsRemoteEpochs { local_start });
            }
            Ok(PartitionOffsets {
                tier_start: None,
                ..offsets
            })
        }
        Ok(offsets) => Ok(offsets),
        Err(OffsetsFileError::UnknownVersion) => Err(RepairError::NewerOffsets),
        Err(OffsetsFileError::Corrupt) => {
            let first = report.start_offset;
            let log_start = options.log_start_offset;
            Ok(PartitionOffsets {
                log_start: log_start.ok_or(RepairError::NeedsLogStart { first })?,
                tier_start: None,
                first_dirty: 0,
                gaps_below: report.gaps_below,
            })
        }
    }
}

/// Keeps a file that is about to be replaced, as a hard link or else as a copy.
fn keep(file: &Path, kept: &Path) -> io::Result<()> {
    let to = kept.join(file.file_name().unwrap_or_default());
    match std::fs::hard_link(file, &to) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(_) => std::fs::copy(file, &to).map(drop),
    }
}

impl fmt::Display for RepairStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Finish => write!(f, "finish the repair that was interrupted"),
            Self::Rewrite { base, holes } => {
                write!(
                    f,
                    "write segment {base} again without {holes} damaged places"
                )
            }
            Self::EndAt { offset } => write!(
                f,
                "let the log go on at offset {offset}, so that no offset is given out twice"
            ),
            Self::RebuildIndex { base } => write!(f, "make the index of segment {base} again"),
            Self::Remove { file } => {
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                write!(
                    f,
                    "remove {name}; the next start makes it again where the log tells it"
                )
            }
            Self::WriteOffsets(offsets) => write!(
                f,
                "note that the log starts at offset {} and may leave out others before {}",
                offsets.log_start, offsets.gaps_below
            ),
            Self::WriteEpochs(_) => write!(f, "write leader-epoch-checkpoint from the snapshot"),
            Self::WriteSnapshot { base } => write!(
                f,
                "write a snapshot at offset {base}; a transaction that begins in the remote tier counts as aborted only if an intact .txnindex lists it"
            ),
            Self::WriteTopicId(topic_id) => {
                write!(f, "note that the directory belongs to topic {topic_id}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::rewrite::repaired;
    use super::*;

    #[test]
    fn a_repaired_file_maps_to_its_final_path() {
        let path = Path::new("/d/t-0/00000000000000000000.log");
        assert_eq!(final_path(&repaired(path)).as_deref(), Some(path));
        assert_eq!(final_path(path), None);
    }
}
