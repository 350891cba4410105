//! The three files of a segment as its readers share them. Each is created by its first read, and
//! retired when the log stops using it. Does no I/O.

use std::cell::OnceCell;
use std::sync::Arc;

use crate::log::segment::Segment;
use crate::log::shared_file::{SharedFile, Written};
use crate::log::{Log, directory};

#[derive(Debug, Clone, Copy)]
pub(super) enum FileKind {
    Records,
    Index,
    Aborted,
}

#[derive(Debug, Default)]
pub(super) struct SegmentFiles {
    by_kind: [OnceCell<Arc<SharedFile>>; 3],
    is_retired: bool,
}

impl SegmentFiles {
    /// Tells readers where to find a block of the tail. Must be called before the block is freed.
    pub(super) fn note_evicted(&self, written: impl FnOnce() -> Written) {
        if let Some(records) = self.records().filter(|_| !self.is_retired) {
            records.set_written(written());
        }
    }

    /// Must be called before the files are renamed, replaced or removed. Responses in flight go on
    /// for as long as the file stays open.
    pub(super) fn retire(&mut self) {
        self.is_retired = true;
        for file in self.by_kind.iter().filter_map(OnceCell::get) {
            file.retire();
        }
    }

    /// Must be called before the segment is truncated. Responses in flight read no more of the
    /// file, because other records will take the same positions.
    pub(super) fn invalidate(&mut self) {
        self.retire();
        if let Some(records) = self.records() {
            records.set_written(Written::default());
        }
    }

    fn records(&self) -> Option<&Arc<SharedFile>> {
        self.by_kind[FileKind::Records as usize].get()
    }
}

impl Drop for SegmentFiles {
    fn drop(&mut self) {
        self.retire();
    }
}

impl Log {
    pub(super) fn file_of<'a>(&self, segment: &'a Segment, kind: FileKind) -> &'a Arc<SharedFile> {
        segment.files.by_kind[kind as usize].get_or_init(|| {
            let path_of = match kind {
                FileKind::Records => directory::segment_path,
                FileKind::Index => directory::index_path,
                FileKind::Aborted => directory::txn_index_path,
            };
            let path = path_of(&self.dir.path, segment.base_offset);
            let file = SharedFile::new(path, self.store.shared_files());
            if segment.files.is_retired || self.deleted.get() {
                file.retire();
            } else if matches!(kind, FileKind::Records) {
                file.set_written(Written {
                    end: segment.tail_start(),
                    last_page: None,
                });
            }
            file
        })
    }
}
