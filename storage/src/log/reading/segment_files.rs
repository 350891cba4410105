//! The three files of a segment as its readers share them. Each is created by its first read, and
//! retired when the log stops using it. Shell.

use std::cell::OnceCell;
use std::ops::Range;
use std::sync::{Arc, Weak};

use crate::log::reading::shared_file::{SharedFile, Written};
use crate::log::segment::Segment;
use crate::log::{Log, directory};

#[derive(Debug, Clone, Copy)]
pub(in crate::log) enum FileKind {
    Records,
    Index,
    Aborted,
}

#[derive(Debug, Default)]
pub(in crate::log) struct SegmentFiles {
    by_kind: [OnceCell<Arc<SharedFile>>; 3],
    is_retired: bool,
}

impl SegmentFiles {
    /// Tells readers where to find a block of the tail. Must be called before the block is freed.
    pub(in crate::log) fn note_evicted(&self, written: impl FnOnce() -> Written) {
        if let Some(records) = self.records().filter(|_| !self.is_retired) {
            records.set_written(written());
        }
    }

    /// Must be called before the files are renamed, replaced or removed. Responses in flight go on
    /// for as long as the file stays open.
    pub(in crate::log) fn retire(&mut self) {
        self.is_retired = true;
        for file in self.by_kind.iter().filter_map(OnceCell::get) {
            file.retire();
        }
    }

    fn invalidate(&mut self) {
        self.retire();
        if let Some(records) = self.records() {
            records.set_written(Written::default());
        }
    }

    pub(in crate::log) fn records(&self) -> Option<&Arc<SharedFile>> {
        self.by_kind[FileKind::Records as usize].get()
    }
}

impl Drop for SegmentFiles {
    fn drop(&mut self) {
        self.retire();
    }
}

impl Segment {
    /// Retires the files of a sealed segment. Responses in flight find its tail in the file.
    pub(in crate::log) fn retire_sealed(&mut self) {
        self.files.note_evicted(|| Written {
            end: self.appended,
            last_page: None,
        });
        self.files.retire();
    }
}

impl Log {
    /// Must be called before a truncation. Responses in flight read no more of the files, because
    /// other records will take the same positions.
    pub(in crate::log) fn invalidate_files(&self) {
        for segment in &mut self.state.borrow_mut().segments {
            segment.files.invalidate();
        }
        for file in self.inherited_files.take().iter().filter_map(Weak::upgrade) {
            file.set_written(Written::default());
        }
    }

    /// Makes the next reads verify their batches, whatever earlier ones have found.
    pub(in crate::log) fn forget_verified(&self) {
        let state = self.state.borrow();
        for file in state
            .segments
            .iter()
            .filter_map(|segment| segment.files.records())
        {
            file.forget_verified();
        }
    }

    /// Opens the segments with these base offsets that responses may refer to, so that those
    /// responses are completed after the segments have been retired.
    pub(in crate::log) async fn open_for_responses(&self, bases: Range<i64>) {
        let is_read = |segment: &&Segment| {
            let is_shared = |file| Arc::strong_count(file) > 1;
            segment.has_memory() || segment.files.records().is_some_and(is_shared)
        };
        let files: Vec<_> = {
            let state = self.state.borrow();
            let segments = state.segments.range(state.segment_of(bases.start)..);
            segments
                .take_while(|segment| segment.base_offset < bases.end)
                .filter(is_read)
                .map(|segment| Arc::clone(self.file_of(segment, FileKind::Records)))
                .collect()
        };
        for file in files {
            // After a failure, such a response closes its connection.
            drop(file.open(&self.store.ring).await);
        }
    }

    pub(in crate::log) fn file_of<'a>(
        &self,
        segment: &'a Segment,
        kind: FileKind,
    ) -> &'a Arc<SharedFile> {
        segment.files.by_kind[kind as usize].get_or_init(|| {
            let path_of = match kind {
                FileKind::Records => directory::segment_path,
                FileKind::Index => directory::index_path,
                FileKind::Aborted => directory::txn_index_path,
            };
            let path = path_of(&self.dir.path, segment.base_offset);
            let file = SharedFile::new(path, &self.store.open_files.shared);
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
