//! Orders the changes to a log's files, and lets other work detect them. Shell.
//!
//! Work that changes files holds the [`FileGuard`] of its [`Scope`]. A truncation, a move and a
//! handover first take an [`AppendPause`], so that a checkpoint can release the log's journal
//! entries. That checkpoint takes a guard, so they lock the files only after it.
//!
//! Readers take no guard, and neither does a compaction, a scrub or a copy while it only reads the
//! log. They note the [`Generation`] first, and discard their result if it has changed.

use std::cell::Cell;
use std::rc::Rc;

use async_lock::{Semaphore, SemaphoreGuard};

use crate::log::Log;

/// What a [`FileGuard`] locks.
///
/// `Writes` and `Offsets` must not exclude each other. On a full disk a checkpoint keeps its guard
/// while it waits for space, and retention frees that space.
#[derive(Debug, Clone, Copy)]
pub(super) enum Scope {
    /// The unsealed segments, the recovery points and the unfinished files of a compaction.
    Writes,
    /// The partition's offsets, the segments before its start offset, and its corruption marker.
    Offsets,
    /// Both, for work that replaces segments or the directory.
    All,
}

/// Identifies the files of a log's segments. It changes when a segment is compacted, repaired,
/// truncated or moved, but not when one is appended to, rolled or deleted by retention.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Generation(u64);

/// The locks and counters of one log.
pub(super) struct FileChanges {
    writes: Semaphore,
    offsets: Semaphore,
    /// The number of [`AppendPause`]s.
    pauses: Cell<usize>,
    /// The files are a mixture of two generations, and must not be opened.
    is_replacing: Cell<bool>,
    generation: Cell<Generation>,
    /// A compaction round changes the generation itself, so it checks this count instead.
    truncations: Cell<u64>,
}

impl Default for FileChanges {
    fn default() -> Self {
        Self {
            writes: Semaphore::new(1),
            offsets: Semaphore::new(1),
            pauses: Cell::default(),
            is_replacing: Cell::default(),
            generation: Cell::default(),
            truncations: Cell::default(),
        }
    }
}

/// The right to change the files of a [`Scope`], until it is dropped.
#[must_use]
pub(super) struct FileGuard<'a> {
    log: &'a Log,
    offsets: Option<SemaphoreGuard<'a>>,
    writes: Option<SemaphoreGuard<'a>>,
}

impl FileGuard<'_> {
    /// Runs work that replaces segments in several steps, and begins a new generation. Readers wait
    /// meanwhile. If the future is dropped they keep waiting, because the files may be a mixture.
    pub(super) async fn replace_segments<T>(&self, work: impl AsyncFnOnce() -> T) -> T {
        let is_replacing = &self.log.file_changes.is_replacing;
        is_replacing.set(true);
        let result = work().await;
        self.next_generation();
        is_replacing.set(false);
        self.log.changed.notify();
        result
    }

    /// Begins a new generation, after a change of one step for which readers need not wait.
    pub(super) fn next_generation(&self) {
        debug_assert!(self.writes.is_some() && self.offsets.is_some());
        let generation = &self.log.file_changes.generation;
        generation.update(|Generation(number)| Generation(number + 1));
    }

    /// Invalidates the compaction in progress, and any other work that opens segments by path.
    pub(super) fn count_truncation(&self) {
        self.log.file_changes.truncations.update(|count| count + 1);
    }
}

/// While this exists, the log rejects appends and writes no notes to the journal.
#[must_use]
pub(super) struct AppendPause(Rc<Log>);

impl AppendPause {
    /// Whether no other work has paused the log's appends.
    pub(super) fn is_alone(&self) -> bool {
        self.0.file_changes.pauses.get() == 1
    }
}

impl Drop for AppendPause {
    fn drop(&mut self) {
        self.0.file_changes.pauses.update(|count| count - 1);
        self.0.changed.notify();
    }
}

impl Log {
    /// Waits until no other work changes the files of `scope`. A task holds one guard at a time.
    pub(super) async fn lock_files(&self, scope: Scope) -> FileGuard<'_> {
        // `Writes` comes first, so that retention can run while `All` waits for a checkpoint.
        let writes = match scope {
            Scope::Writes | Scope::All => Some(self.file_changes.writes.acquire().await),
            Scope::Offsets => None,
        };
        let offsets = match scope {
            Scope::Offsets | Scope::All => Some(self.file_changes.offsets.acquire().await),
            Scope::Writes => None,
        };
        FileGuard {
            log: self,
            offsets,
            writes,
        }
    }

    pub(super) fn pause_appends(self: &Rc<Self>) -> AppendPause {
        self.file_changes.pauses.update(|count| count + 1);
        AppendPause(Rc::clone(self))
    }

    /// Whether appends are paused for a truncation, or for the last steps of a move or a handover.
    pub fn is_truncating(&self) -> bool {
        self.file_changes.pauses.get() > 0
    }

    /// Waits until [`Self::is_truncating`] is false.
    pub async fn until_truncated(&self) {
        self.changed.until(|| !self.is_truncating()).await;
    }

    /// How many truncations have begun to change the files. A move to another data directory counts
    /// as one.
    #[must_use]
    pub fn truncations_count(&self) -> u64 {
        self.file_changes.truncations.get()
    }

    pub(super) fn generation(&self) -> Generation {
        self.file_changes.generation.get()
    }

    /// Whether segments are being replaced, so that their files must not be opened.
    pub(super) fn is_replacing_segments(&self) -> bool {
        self.file_changes.is_replacing.get()
    }

    /// Whether segments are being replaced, or have been since `generation` was read.
    pub(super) fn is_replaced_since(&self, generation: Generation) -> bool {
        self.is_replacing_segments() || self.generation() != generation
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_lite::future::poll_once;

    use super::*;
    use crate::log::LogConfig;
    use crate::store::fixtures::{log_id, with_store};

    #[test]
    fn retention_waits_for_no_checkpoint_even_behind_a_truncation() {
        with_store(async |store| {
            let log = Log::create(&store, log_id(0), LogConfig::default());
            let checkpoint = log.lock_files(Scope::Writes).await;
            let mut truncation = pin!(log.lock_files(Scope::All));
            assert!(poll_once(&mut truncation).await.is_none());

            let retention = poll_once(log.lock_files(Scope::Offsets)).await;
            assert!(retention.is_some());
            drop(checkpoint);
            assert!(poll_once(&mut truncation).await.is_none());

            drop(retention);
            let _truncating = truncation.await;
            for scope in [Scope::Writes, Scope::Offsets] {
                assert!(poll_once(log.lock_files(scope)).await.is_none());
            }
        });
    }
}
