//! Limits the files of unsealed segments that stay open between writes. Each active partition keeps
//! one, up to a fraction of the process's descriptor limit. Beyond that, the least recently used
//! are closed, and the next write or sync reopens them. Reads have descriptors of their own
//! (`log::reading::shared_file`). Shell.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Store;
use crate::log::{SegmentWriter, SharedFiles};
use runtime::ring::{File, descriptors_max};

/// These files may use one in this many descriptors. The rest are for connections and reads.
const DESCRIPTORS_ONE_IN: u64 = 4;
/// How many files are closed at once when the process is out of descriptors.
const CLOSED_AT_ONCE: usize = 16;
/// A file that is open for reading is closed when it has not been read for a whole such period.
const IDLE_SECONDS: u64 = 30;

/// The number of these files, across all shards.
static COUNT: AtomicU64 = AtomicU64::new(0);

/// A file that counts towards the limit.
#[derive(Debug)]
pub(crate) struct OpenFile(File);

impl OpenFile {
    pub(crate) fn new(file: File) -> Self {
        COUNT.fetch_add(1, Ordering::Relaxed);
        Self(file)
    }

    pub(crate) fn file(&self) -> &File {
        &self.0
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        COUNT.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug, Default)]
pub(crate) struct OpenFiles {
    /// Those of this shard, in the order in which they were opened or last found to be in use.
    writers: RefCell<VecDeque<Weak<SegmentWriter>>>,
    pub(crate) shared: Arc<SharedFiles>,
}

impl OpenFiles {
    /// Closes up to `count` idle files, preferring those not used since the last scan. Returns how
    /// many it closed.
    fn close(&self, count: usize) -> usize {
        let mut closed = 0;
        // Second chance: the first pass clears a file's used flag, and the second closes it.
        let attempts = 2 * self.writers.borrow().len();
        for _ in 0..attempts {
            if closed == count {
                break;
            }
            let Some(writer) = self.writers.borrow_mut().pop_front() else {
                break;
            };
            let Some(open) = writer.upgrade().filter(|writer| writer.is_open()) else {
                continue;
            };
            if open.closes() {
                closed += 1;
            } else {
                self.writers.borrow_mut().push_back(writer);
            }
        }
        closed
    }

    /// Must be called every second.
    pub(super) fn close_idle(&self, second: u64) {
        if second.is_multiple_of(IDLE_SECONDS) {
            self.shared.close_idle();
        }
    }

    /// Records that the file of an unsealed segment was opened, and closes another if there are too
    /// many.
    pub(crate) fn note_open(&self, writer: &Weak<SegmentWriter>) {
        let mut writers = self.writers.borrow_mut();
        if writers.len() == writers.capacity() {
            writers.retain(|writer| writer.upgrade().is_some_and(|writer| writer.is_open()));
        }
        writers.push_back(Weak::clone(writer));
        drop(writers);
        // The limit may have changed since startup.
        if COUNT.load(Ordering::Relaxed) > descriptors_max() / DESCRIPTORS_ONE_IN {
            self.close(1);
        }
    }
}

impl Store {
    /// Lets the ring close idle files when the process is out of descriptors.
    pub(super) fn close_files_when_short(self: &Rc<Self>) {
        let store = Rc::downgrade(self);
        self.ring.close_idle_with(move || {
            let Some(store) = store.upgrade() else {
                return false;
            };
            let closed = store.open_files.close(CLOSED_AT_ONCE);
            closed > 0 || store.open_files.shared.close_oldest()
        });
    }
}
