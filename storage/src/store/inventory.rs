//! Appends a shard's changes to the inventory of the data directory: a durable line before a
//! partition's first segment counts as written, and one when its topic is deleted. Shell;
//! `crate::inventory` has the format.
//!
//! Waiting lines are batched, so many new partitions cost only a few writes.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use async_lock::Semaphore;
use protocol::partition_id::PartitionId;

use super::Store;
use crate::inventory::{Change, CompactedFile, ListedPartition, OtherFiles, line, shard_path};
use crate::log::LogId;
use crate::log::opening::tail_scan::DurableEnd;
use crate::log::writing::disk::write_file_over;
use runtime::ring::{File, FileOptions, WriteSync};

/// The shard's file is compacted after this many removals, or as many as it lists partitions.
const REMOVALS_MIN: usize = 128;
const LINES_PER_YIELD: usize = 256;

/// The inventory as one shard sees it: the state at startup and its own changes.
#[derive(Debug)]
pub(super) struct ShardInventory {
    /// The partitions of all shards that recovery found, sorted.
    found: Arc<[ListedPartition]>,
    /// Those of them that have since been deleted. A reassigned replica may come back.
    deleted: RefCell<BTreeSet<PartitionId>>,
    added: RefCell<BTreeSet<PartitionId>>,
    /// Partitions that came from another shard, whose file may list them.
    adopted: RefCell<BTreeSet<PartitionId>>,
    /// The lines of each partition that are not durable yet, oldest first.
    waiting: RefCell<BTreeMap<PartitionId, String>>,
    writing: Semaphore,
    /// Partitions removed since the file was last compacted.
    removals: Cell<usize>,
    /// The shard's file and where it ends; opened by the first write.
    file: RefCell<Option<(File, u64)>>,
}

impl ShardInventory {
    pub(super) fn new(found: Arc<[ListedPartition]>) -> Self {
        Self {
            found,
            deleted: RefCell::default(),
            added: RefCell::default(),
            adopted: RefCell::default(),
            waiting: RefCell::default(),
            writing: Semaphore::new(1),
            removals: Cell::default(),
            file: RefCell::default(),
        }
    }

    /// The partition as recovery found it, even if it has been deleted since.
    fn at_startup(&self, id: PartitionId) -> Option<&ListedPartition> {
        let at = self.found.binary_search_by_key(&id, |listed| listed.id);
        Some(&self.found[at.ok()?])
    }

    fn other_files(&self, id: PartitionId) -> OtherFiles {
        if self.adopted.borrow().contains(&id) {
            OtherFiles::OfShards
        } else if self.at_startup(id).is_some() {
            OtherFiles::OfStartup
        } else {
            OtherFiles::None
        }
    }

    fn add_waiting(&self, id: &LogId, line: &str) {
        let mut waiting = self.waiting.borrow_mut();
        let lines = waiting.entry(id.partition_id()).or_default();
        let is_retry = lines.ends_with(line);
        if !is_retry {
            lines.push_str(line);
        }
    }

    fn has_waiting(&self, id: &LogId) -> bool {
        self.waiting.borrow().contains_key(&id.partition_id())
    }

    /// Keeps the lines that were added during the write.
    fn remove_written(&self, written: &BTreeMap<PartitionId, String>) {
        self.waiting.borrow_mut().retain(|id, lines| {
            lines.drain(..written.get(id).map_or(0, String::len));
            !lines.is_empty()
        });
    }
}

/// What a shard has changed in the inventory for one partition since startup.
#[derive(Debug, Clone, Copy)]
pub struct InventoryChanges {
    is_added: bool,
    is_deleted: bool,
}

impl Store {
    /// Takes the changes of a partition that moves to another shard. Their lines stay in this shard's file.
    pub fn take_inventory_changes(&self, id: PartitionId) -> InventoryChanges {
        InventoryChanges {
            is_added: self.inventory.added.borrow_mut().remove(&id),
            is_deleted: self.inventory.deleted.borrow_mut().remove(&id),
        }
    }

    /// Continues from the changes of a partition's former shard.
    pub fn adopt_inventory_changes(&self, id: PartitionId, changes: InventoryChanges) {
        let inventory = &self.inventory;
        inventory.adopted.borrow_mut().insert(id);
        if changes.is_added {
            inventory.added.borrow_mut().insert(id);
        }
        if changes.is_deleted {
            inventory.deleted.borrow_mut().insert(id);
        }
    }

    /// Whether a partition has ever come from another shard.
    pub(crate) fn has_adopted(&self, id: &LogId) -> bool {
        self.inventory.adopted.borrow().contains(&id.partition_id())
    }

    /// Whether a partition has had a segment, so that it must have files.
    pub fn is_listed(&self, id: &LogId) -> bool {
        let added = self.inventory.added.borrow();
        added.contains(&id.partition_id()) || self.found(id).is_some()
    }

    /// The durable end of a partition, as recovery determined it.
    pub(crate) fn durable_end(&self, id: &LogId) -> DurableEnd {
        if self.inventory.added.borrow().contains(&id.partition_id()) {
            return DurableEnd::default(); // listed again since startup
        }
        self.found(id)
            .and_then(|found| found.noted)
            .unwrap_or_default()
    }

    /// Invalidates recovery's note for a partition, now and for the next startup, by durably
    /// listing the partition again.
    pub(crate) async fn forget_noted(&self, id: &LogId) -> io::Result<()> {
        if self.durable_end(id) == DurableEnd::default() {
            return Ok(());
        }
        let lines = [Change::Removed, Change::Listed].map(|change| line(change, id));
        self.write_line(id, &lines.concat()).await?;
        self.inventory.added.borrow_mut().insert(id.partition_id());
        Ok(())
    }

    /// Partitions that recovery has left in their post-crash state. Opening them makes their files
    /// consistent.
    pub fn unsettled(&self) -> Vec<PartitionId> {
        let found = self.inventory.found.iter();
        let unsettled = found.filter(|listed| listed.noted.is_some());
        unsettled.map(|listed| listed.id).collect()
    }

    fn found(&self, id: &LogId) -> Option<&ListedPartition> {
        let listed = self.inventory.at_startup(id.partition_id())?;
        (!self.inventory.deleted.borrow().contains(&listed.id)).then_some(listed)
    }

    /// Durably records that a partition has a segment.
    pub(crate) async fn list(&self, id: &LogId) -> io::Result<()> {
        self.write_line(id, &line(Change::Listed, id)).await?;
        self.inventory.added.borrow_mut().insert(id.partition_id());
        Ok(())
    }

    /// Removes a partition from the inventory, because its topic was deleted or its replica has
    /// moved. If the write fails, the next startup does it.
    pub(crate) async fn unlist(&self, id: &LogId) {
        if !self.is_listed(id) && !self.inventory.has_waiting(id) {
            return;
        }
        self.inventory.added.borrow_mut().remove(&id.partition_id());
        if let Some(found) = self.found(id) {
            self.inventory.deleted.borrow_mut().insert(found.id);
        }
        if let Err(error) = self.write_line(id, &line(Change::Removed, id)).await {
            tracing::warn!(
                "{id}: failed to remove the partition from the inventory; the next startup does it: {error}"
            );
        } else if let Err(error) = self.compact_inventory_if_due().await {
            tracing::warn!(%error, "failed to compact the inventory; the next startup does it");
        }
    }

    async fn compact_inventory_if_due(&self) -> io::Result<()> {
        let inventory = &self.inventory;
        inventory.removals.set(inventory.removals.get() + 1);
        if inventory.removals.get() < REMOVALS_MIN.max(inventory.added.borrow().len()) {
            return Ok(());
        }
        inventory.removals.set(0);
        let _writing = inventory.writing.acquire().await;
        let path = shard_path(&self.options.data_dir, self.options.shard);
        let file = self.ring.read_file(&path)?;
        let (file, mut compacted) = (String::from_utf8_lossy(&file), CompactedFile::default());
        for (number, line) in (1..).zip(file.split_inclusive('\n')) {
            if compacted
                .add(line, |id| inventory.other_files(id))
                .is_none()
            {
                return Ok(());
            }
            if number % LINES_PER_YIELD == 0 {
                runtime::tasks::yield_now().await;
            }
        }
        let text = compacted.into_text();
        // The next write opens the new file and makes its name durable. Until then both files mean the same.
        *inventory.file.borrow_mut() = None;
        let unfinished = path.with_extension(format!("{}.tmp", self.options.shard));
        write_file_over(&self.ring, &self.pool, &unfinished, &path, text.as_bytes()).await
    }

    /// After an error the line keeps waiting, and the next write retries it.
    async fn write_line(&self, id: &LogId, line: &str) -> io::Result<()> {
        let inventory = &self.inventory;
        inventory.add_waiting(id, line);
        let _writing = inventory.writing.acquire().await;
        if !inventory.has_waiting(id) {
            return Ok(()); // another write included it
        }
        let lines = inventory.waiting.borrow().clone();
        self.append_lines(&lines).await?;
        inventory.remove_written(&lines);
        Ok(())
    }

    async fn append_lines(&self, lines: &BTreeMap<PartitionId, String>) -> io::Result<()> {
        let (file, end) = self.inventory_file().await?;
        let bytes: usize = lines.values().map(String::len).sum();
        let mut block = self.pool.allocate(bytes);
        for line in lines.values() {
            let _all = block.append(line.as_bytes());
        }
        let slices = vec![block.freeze()];
        self.ring
            .write_at(&file, slices, end, WriteSync::Data)
            .await?;
        *self.inventory.file.borrow_mut() = Some((file, end + bytes as u64));
        Ok(())
    }

    async fn inventory_file(&self) -> io::Result<(File, u64)> {
        if let Some(open) = &*self.inventory.file.borrow() {
            return Ok(open.clone());
        }
        let path = shard_path(&self.options.data_dir, self.options.shard);
        let file = self.ring.open(&path, FileOptions::CREATE).await?;
        self.ring.sync_dir(&self.options.data_dir).await?;
        let end = self.ring.file_len(&file)?;
        *self.inventory.file.borrow_mut() = Some((file.clone(), end));
        Ok((file, end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::Inventory;
    use crate::store::fixtures::{log_id, with_store};

    /// Runs `change` while the shard's file cannot be opened.
    async fn while_unwritable<T>(store: &Store, change: impl Future<Output = T>) -> T {
        let path = shard_path(store.data_dir(), 0);
        std::fs::create_dir(&path).unwrap();
        let result = change.await;
        std::fs::remove_dir(&path).unwrap();
        result
    }

    fn listed_in_file(store: &Store) -> Vec<i32> {
        let mut inventory = Inventory::default();
        assert!(inventory.add_lines(&std::fs::read(shard_path(store.data_dir(), 0)).unwrap()));
        inventory.listed.keys().map(|id| id.index).collect()
    }

    #[test]
    fn a_failed_listing_does_not_outlast_the_removal_of_its_partition() {
        with_store(async |store| {
            let failed = while_unwritable(&store, store.list(&log_id(0))).await;
            failed.unwrap_err();
            store.unlist(&log_id(0)).await;
            store.list(&log_id(1)).await.unwrap();
            assert_eq!(listed_in_file(&store), [1]);
        });
    }

    #[test]
    fn a_failed_removal_is_written_before_the_next_listing_of_its_partition() {
        with_store(async |store| {
            let listed = InventoryChanges {
                is_added: true,
                is_deleted: false,
            };
            store.adopt_inventory_changes(log_id(0).partition_id(), listed);
            while_unwritable(&store, store.unlist(&log_id(0))).await;
            store.list(&log_id(0)).await.unwrap();
            assert_eq!(listed_in_file(&store), [0]);
        });
    }
}
