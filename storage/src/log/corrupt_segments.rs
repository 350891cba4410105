//! The one handler of failed reads: remembers where a log is corrupt, also across a restart, until
//! the broker has replaced those segments or the whole replica. Shell.

use std::collections::BTreeSet;
use std::io;

use crate::log::disk::write_file_over;
use crate::log::{Log, directory};

#[derive(Debug, Default)]
pub(super) struct CorruptSegments {
    /// Their base offsets. Some may have been deleted or truncated since.
    pub(super) bases: BTreeSet<i64>,
    /// The reported segments in which a copy found nothing wrong.
    pub(super) found_intact: BTreeSet<i64>,
    /// The segment in which a truncation last found corruption.
    pub(super) blocks_truncation: Option<i64>,
    /// Replacing segments would not help.
    is_whole_log: bool,
}

impl Log {
    /// Records that the segment file with this offset is corrupt or unreadable, for
    /// [`crate::store::Store::take_corrupt`]. `None` means that the whole replica has to be copied.
    pub fn report_corruption(&self, offset: Option<i64>) {
        if self.has_failed() {
            return;
        }
        let mut segments = self.corrupt_segments.borrow_mut();
        match offset {
            Some(offset) if offset < self.segment_base(offset) => return, // deleted meanwhile
            Some(offset) => {
                segments.bases.insert(self.segment_base(offset));
            }
            None => segments.is_whole_log = true,
        }
        let mut corrupt = self.store.corrupt.borrow_mut();
        corrupt.insert(self.id.partition_id());
    }

    /// The base offsets of the corrupt segments, or `None` if the whole replica has to be copied.
    pub fn corrupt_segments(&self) -> Option<Vec<i64>> {
        let state = self.state.borrow();
        let has_records = |base: &i64| *base < state.end_offset && state.by_base(*base).is_some();
        let mut segments = self.corrupt_segments.borrow_mut();
        segments.bases.retain(has_records);
        segments.found_intact.retain(has_records);
        (!segments.is_whole_log).then(|| segments.bases.iter().copied().collect())
    }

    /// Whether a copy of this log would stop at a segment that is known to be corrupt.
    pub fn has_corrupt_segment(&self) -> bool {
        let segments = self.corrupt_segments.borrow();
        (segments.bases.iter()).any(|base| self.state.borrow().by_base(*base).is_some())
    }

    /// The segment that has to be replaced before the log can be truncated.
    pub(super) fn truncation_blocker(&self) -> Option<i64> {
        let segments = self.corrupt_segments.borrow();
        let is_corrupt = |base: &i64| {
            segments.bases.contains(base) && self.state.borrow().by_base(*base).is_some()
        };
        segments.blocks_truncation.filter(is_corrupt)
    }

    /// Writes [`Self::corrupt_segments`] to the marker file, or removes that if there are none.
    ///
    /// # Errors
    /// The file cannot be written, or the log was shut down.
    pub async fn save_corruption(&self) -> io::Result<()> {
        let _saving = self.saving_offsets.acquire().await;
        let _using = self.dir.enter()?;
        let (ring, pool) = (&self.store.ring, &self.store.pool);
        let marker = self.dir.path.join(directory::CORRUPT_FILE);
        match self.corrupt_segments() {
            Some(bases) if bases.is_empty() => {
                ring.unlink_if_there(&marker).await?;
            }
            bases => {
                let line = |base: &i64| base.to_string() + "\n";
                let mut text: String = self
                    .corrupt_segments
                    .borrow()
                    .bases
                    .iter()
                    .map(line)
                    .collect();
                text.extend(bases.is_none().then_some("all\n"));
                let unfinished = directory::deleted_file(&marker);
                write_file_over(ring, pool, &unfinished, &marker, text.as_bytes()).await?;
            }
        }
        ring.sync_dir(&self.dir.path).await
    }

    /// Reports what the marker file says. A line that is no offset stands for the whole replica.
    pub fn restore_corruption(&self) {
        let marker = self.dir.path.join(directory::CORRUPT_FILE);
        if !self.dir.exists() || self.store.ring.file_info(&marker).is_err() {
            return;
        }
        let text = self.store.ring.read_file(&marker).unwrap_or_default();
        for line in String::from_utf8_lossy(&text).trim_end().split('\n') {
            self.report_corruption(line.parse().ok());
        }
    }
}
