//! The end of a log: renamed at once, removed in the background. Shell.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use crate::log::Log;
use crate::log::partition_dir::{DirectoryTopic, take_name, topic_of};
use crate::store::Store;
use runtime::ring::is_shortage;
use runtime::tasks;

/// Without a descriptor to list its files a directory stays for a moment.
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(200);

impl Log {
    /// Takes the log out of service, because its topic is deleted; [`Self::delete`] does the rest, perhaps later. The next
    /// topic of this name need not wait for that.
    pub fn begin_deletion(&self) {
        self.deleted.set(true);
        self.fail("deleted");
        self.dir.note_removed();
        // the report must not be taken for one of this partition's next log
        let mut corrupt = self.store.corrupt.borrow_mut();
        corrupt.remove(&self.id.partition_id());
    }

    /// Deletes the log. When this returns, its name is free; the files go afterwards. Reads under
    /// way keep the memory and the files that they have.
    ///
    /// # Errors
    /// The directory cannot be renamed.
    pub async fn delete(self: Rc<Self>) -> io::Result<()> {
        self.begin_deletion();
        self.store.note_deleted();
        self.dir.wait_until_unused().await;
        let _maintenance = self.maintenance.acquire().await;
        if !self.dir.exists() {
            return Ok(());
        }
        // before its name is gone: the metadata log says already that the topic is
        self.store.unlist(&self.id).await;
        let store = Rc::clone(&self.store);
        let found = topic_of(&store.ring, &self.dir.path)?;
        if found != DirectoryTopic::Is(self.id.topic_id) {
            return Ok(()); // the next topic of this name was faster, or somebody has exchanged it
        }
        let renamed = take_name(&store.ring, &self.dir.path).await?;
        // the journal may know this log for long, and with the last descriptor a large file would go at once
        self.state.borrow_mut().close_files();
        remove_in_background(store, renamed);
        Ok(())
    }

    /// Takes the log out of service for good and leaves its files. Nothing is written to them after this returns.
    pub async fn shut_down(&self) {
        self.begin_deletion();
        self.store.note_deleted();
        self.dir.wait_until_unused().await;
        let _maintenance = self.maintenance.acquire().await;
        self.state.borrow_mut().close_files();
    }

    /// The journal goes on holding entries of this log; says whether that is news.
    pub(crate) fn set_dirty(&self) -> bool {
        !std::mem::replace(&mut self.state.borrow_mut().listed.dirty, true)
    }
}

/// Removes a directory that has lost its name.
pub(super) fn remove_in_background(store: Rc<Store>, renamed: PathBuf) {
    tasks::spawn(async move {
        while let Err(error) = store.remove_dir(&renamed).await {
            if !is_shortage(&error) || store.is_closing() {
                tracing::warn!("cannot remove {}: {error}", renamed.display());
                return; // the next start does
            }
            tasks::sleep(TRY_AGAIN_AFTER).await;
        }
    })
    .detach();
}
