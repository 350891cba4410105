//! The one handler of failed reads: remembers where a log is corrupt, also across a restart, until
//! the broker has replaced those segments or the whole replica. Shell.

use std::cell::RefMut;
use std::collections::BTreeSet;
use std::io;

use crate::log::file_changes::Scope;
use crate::log::writing::disk::write_file_over;
use crate::log::{Log, directory};

/// In the marker file, alone or after a base offset: the whole replica has to be copied.
const WHOLE_LOG: &str = "all";

#[derive(Debug, Default)]
pub(in crate::log) struct CorruptSegments {
    /// Their base offsets. Some may have been deleted or truncated since.
    pub(in crate::log) bases: BTreeSet<i64>,
    /// The reported segments in which a copy found nothing wrong.
    pub(in crate::log) found_intact: BTreeSet<i64>,
    /// The segment in which a truncation last found corruption.
    pub(in crate::log) blocks_truncation: Option<i64>,
    /// The segments with a fault that only their deletion or a copy of the whole replica removes.
    irreplaceable: BTreeSet<i64>,
    /// Such a fault in an unknown place.
    is_whole_log: bool,
}

impl Log {
    /// Records that the segment file with this offset is corrupt or unreadable, for
    /// [`crate::store::Store::take_corrupt`]. `None` means that the whole replica has to be copied.
    pub fn report_corruption(&self, offset: Option<i64>) {
        if self.has_failed() {
            return;
        }
        self.forget_verified();
        let mut segments = self.corrupt_segments.borrow_mut();
        match offset {
            Some(offset) if offset < self.segment_base(offset) => return, // deleted meanwhile
            Some(offset) => {
                segments.bases.insert(self.segment_base(offset));
            }
            None => segments.is_whole_log = true,
        }
        let mut corrupt = self.store.faults.corrupt.borrow_mut();
        corrupt.insert(self.id.partition_id());
    }

    /// Records that the whole replica has to be copied, for as long as it has this segment.
    pub fn report_irreplaceable(&self, base: i64) {
        if !self.has_failed() {
            self.corrupt_segments
                .borrow_mut()
                .irreplaceable
                .insert(base);
            self.store
                .faults
                .corrupt
                .borrow_mut()
                .insert(self.id.partition_id());
        }
    }

    /// Forgets the segments that are gone.
    fn current_corruption(&self) -> RefMut<'_, CorruptSegments> {
        let state = self.state.borrow();
        let has_records = |base: &i64| *base < state.end_offset && state.by_base(*base).is_some();
        let mut segments = self.corrupt_segments.borrow_mut();
        segments.bases.retain(has_records);
        segments.found_intact.retain(has_records);
        segments.irreplaceable.retain(has_records);
        segments
    }

    /// The base offsets of the corrupt segments that a [`crate::log::SegmentCopy`] may repair.
    pub fn replaceable_segments(&self) -> Vec<i64> {
        let segments = self.current_corruption();
        segments
            .bases
            .difference(&segments.irreplaceable)
            .copied()
            .collect()
    }

    /// Whether the log has corruption that replacing segments does not remove.
    pub fn needs_whole_copy(&self) -> bool {
        let segments = self.current_corruption();
        segments.is_whole_log || !segments.irreplaceable.is_empty()
    }

    /// Whether any corruption is known.
    pub fn is_corrupt(&self) -> bool {
        self.needs_whole_copy() || !self.current_corruption().bases.is_empty()
    }

    /// The text that the marker file should have.
    pub fn corruption_marker(&self) -> String {
        let segments = self.current_corruption();
        let irreplaceable = segments.irreplaceable.iter();
        (segments.bases.iter().map(i64::to_string))
            .chain(irreplaceable.map(|base| format!("{base} {WHOLE_LOG}")))
            .chain(segments.is_whole_log.then(|| WHOLE_LOG.to_owned()))
            .map(|line| line + "\n")
            .collect()
    }

    /// Whether a copy of this log would stop at a segment that is known to be corrupt.
    pub fn has_corrupt_segment(&self) -> bool {
        let segments = self.corrupt_segments.borrow();
        (segments.bases.iter()).any(|base| self.state.borrow().by_base(*base).is_some())
    }

    /// The segment that has to be replaced before the log can be truncated.
    pub(in crate::log) fn truncation_blocker(&self) -> Option<i64> {
        let segments = self.corrupt_segments.borrow();
        let is_corrupt = |base: &i64| {
            segments.bases.contains(base) && self.state.borrow().by_base(*base).is_some()
        };
        segments.blocks_truncation.filter(is_corrupt)
    }

    /// Writes the marker file, or removes it if the log is not corrupt.
    ///
    /// # Errors
    /// The file cannot be written, or the log was shut down.
    pub async fn save_corruption(&self) -> io::Result<()> {
        let _guard = self.lock_files(Scope::Offsets).await;
        let _using = self.dir.enter()?;
        let (ring, pool) = (&self.store.ring, &self.store.pool);
        let marker = self.dir.path.join(directory::CORRUPT_FILE);
        let text = self.corruption_marker();
        if text.is_empty() {
            ring.unlink_if_there(&marker).await?;
        } else {
            let unfinished = directory::deleted_file(&marker);
            write_file_over(ring, pool, &unfinished, &marker, text.as_bytes()).await?;
        }
        ring.sync_dir(&self.dir.path).await
    }

    /// Reports what the marker file says. A line without an offset stands for the whole replica.
    pub fn restore_corruption(&self) {
        let marker = self.dir.path.join(directory::CORRUPT_FILE);
        if !self.dir.exists() || self.store.ring.file_info(&marker).is_err() {
            return;
        }
        let text = self.store.ring.read_file(&marker).unwrap_or_default();
        for line in String::from_utf8_lossy(&text).trim_end().split('\n') {
            match line.strip_suffix(WHOLE_LOG).map(|base| base.trim().parse()) {
                Some(Ok(base)) => self.report_irreplaceable(base),
                Some(Err(_)) | None => self.report_corruption(line.parse().ok()),
            }
        }
    }
}
