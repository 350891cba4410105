//! Deletes a log: renames its directory at once and removes it in the background. Shell.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use crate::log::Log;
use crate::log::file_changes::Scope;
use crate::log::partition_dir::{DirectoryTopic, rename_for_deletion, topic_of};
use crate::store::Store;
use runtime::ring::is_shortage;
use runtime::tasks;

/// The retry backoff when no file descriptor is available to list the directory.
const RETRY_AFTER: Duration = Duration::from_millis(200);

impl Log {
    /// Takes the log offline because its topic was deleted. [`Self::delete`] does the rest,
    /// possibly later; a new topic of the same name waits only for the accesses in flight.
    pub fn begin_deletion(&self) {
        self.deleted.set(true);
        self.fail("deleted");
        self.dir.note_removed();
        for segment in &mut self.state.borrow_mut().segments {
            segment.files.retire();
        }
        // A corruption report must not be attributed to this partition's next log.
        let mut corrupt = self.store.faults.corrupt.borrow_mut();
        corrupt.remove(&self.id.partition_id());
    }

    /// Deletes the log. On return its name is free, and the files are removed later.
    ///
    /// # Errors
    /// The directory cannot be renamed.
    pub async fn delete(self: Rc<Self>) -> io::Result<()> {
        self.begin_deletion();
        self.store.note_deleted();
        self.dir.wait_until_unused().await;
        let _guard = self.lock_files(Scope::Writes).await;
        if !self.dir.exists() {
            return Ok(());
        }
        // Unlist before the rename. The metadata log already records the topic's deletion.
        self.store.unlist(&self.id).await;
        let store = Rc::clone(&self.store);
        let _turn = self.store.file_work.deleting.acquire().await;
        let _locked = self
            .store
            .options
            .directory_locks
            .lock(&self.dir.path)
            .await;
        let read_topic = async || topic_of(&store.ring, &self.dir.path);
        let found = store.ring.retry_on_shortage(read_topic).await?;
        if found != DirectoryTopic::Is(self.id.topic_id) {
            return Ok(()); // a new topic of this name has taken it, or it was replaced externally
        }
        let renamed = rename_for_deletion(&store.ring, &self.dir.path).await?;
        // Close the files now: the journal may hold this log for a long time, and closing the last
        // descriptor of an unlinked file would free all of a large file at once.
        self.state.borrow_mut().close_files();
        remove_in_background(store, renamed);
        Ok(())
    }

    /// Writes all records and a recovery point, so that the files open without the journal.
    ///
    /// # Errors
    /// A file cannot be written.
    pub async fn complete_files(self: &Rc<Self>) -> io::Result<()> {
        if self.size_bytes() == 0 || self.is_directory_missing() {
            return Ok(());
        }
        // As before a truncation, appends wait and the checkpoint writes no journal note.
        let _pause = self.pause_appends();
        self.checkpoint(&async_lock::Semaphore::new(1)).await
    }

    /// Takes the log offline permanently and keeps its files. Nothing is written to them after this
    /// returns.
    pub async fn shut_down(&self) {
        self.begin_deletion();
        self.store.note_deleted();
        self.dir.wait_until_unused().await;
        let _guard = self.lock_files(Scope::Writes).await;
        self.state.borrow_mut().close_files();
    }

    /// Marks the log as still having entries in the journal. Returns whether the mark is new.
    pub(crate) fn set_dirty(&self) -> bool {
        !std::mem::replace(&mut self.state.borrow_mut().listed.dirty, true)
    }
}

/// Removes a directory that has been renamed for deletion.
pub(in crate::log) fn remove_in_background(store: Rc<Store>, renamed: PathBuf) {
    tasks::spawn_background(async move {
        while let Err(error) = store.remove_dir(&renamed).await {
            if !is_shortage(&error) || store.is_closing() {
                tracing::warn!("cannot remove {}: {error}", renamed.display());
                return; // the next startup removes it
            }
            tasks::sleep(RETRY_AFTER).await;
        }
    })
    .detach();
}
