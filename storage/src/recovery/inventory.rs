//! Loads the inventory at startup, finds the listed partitions that have lost their files, and
//! writes the updated list. Shell; `crate::inventory` has the format and the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Topics, displaced, is_notes};
use crate::inventory::{self, Inventory, ListedPartition};
use crate::journal::format::EntryHeader;
use crate::log::opening::tail_scan::DurableEnd;
use crate::log::partition_dir::has_log;
use crate::log::writing::disk::write_file;
use crate::log::{DirectoryTopic, LogId, OpenError, directory, partition_dir};
use protocol::partition_id::PartitionId;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;

/// The inventory of a data directory during recovery.
pub(super) struct RecoveryInventory<'a> {
    ring: &'a Ring,
    pub(super) data_dir: &'a Path,
    pub(super) topics: Topics<'a>,
    inventory: Inventory,
    /// The shards' files since the last startup, which are merged now.
    folded: Vec<String>,
    /// The names of the directories.
    directories: BTreeSet<String>,
    /// Listed partitions that have neither a topic nor a directory.
    abandoned: BTreeSet<PartitionId>,
    /// Whether the inventory file must be rewritten.
    changed: bool,
}

impl<'a> RecoveryInventory<'a> {
    /// Reads the inventory and drops deleted topics. If it is missing or corrupt, every partition
    /// on disk is added.
    pub(super) async fn take(
        ring: &'a Ring,
        data_dir: &'a Path,
        topics: Topics<'a>,
    ) -> io::Result<Self> {
        let mut recovery_inventory = Self {
            ring,
            data_dir,
            topics,
            inventory: Inventory::default(),
            folded: Vec::new(),
            directories: BTreeSet::new(),
            abandoned: BTreeSet::new(),
            changed: false,
        };
        for entry in ring.list_dir(data_dir)? {
            let name = entry.name();
            if entry.is_dir {
                recovery_inventory.directories.insert(name.to_owned());
            } else if inventory::is_of_shard(name) {
                recovery_inventory.folded.push(name.to_owned());
            }
        }
        let is_whole = recovery_inventory.read()?;
        if !is_whole || !recovery_inventory.inventory.disputed.is_empty() {
            recovery_inventory.add_directories(is_whole).await?;
        }
        let before = recovery_inventory.inventory.listed.len();
        let listed = &mut recovery_inventory.inventory.listed;
        listed.retain(|PartitionId { topic_id, .. }, _| !(topics.is_deleted)(*topic_id));
        recovery_inventory.changed |= listed.len() < before;
        recovery_inventory.mark_strays().await?;
        displaced::check_unlisted(ring, recovery_inventory.unlisted(), &topics).await?;
        Ok(recovery_inventory)
    }

    /// Renames the directories of listed partitions whose topics the metadata does not know. They
    /// stay listed, which keeps their journal entries.
    async fn mark_strays(&mut self) -> io::Result<()> {
        let names = self.directories.iter();
        let strays: BTreeSet<PathBuf> = names
            .filter_map(|name| directory::name_before(name, directory::STRAY_SUFFIX))
            .map(|name| self.data_dir.join(name))
            .collect();
        let is_unknown = |id: &LogId| (self.topics.name_of)(id.topic_id).is_none();
        let unknown: Vec<LogId> = self.inventory.ids().filter(is_unknown).collect();
        for id in unknown {
            let dir = self.path_of(&id);
            match partition_dir::topic_of(self.ring, &dir) {
                Ok(DirectoryTopic::Is(topic_id)) if topic_id == id.topic_id => {
                    partition_dir::set_aside(self.ring, &dir).await?;
                }
                Ok(DirectoryTopic::Is(_) | DirectoryTopic::Nothing) if !strays.contains(&dir) => {
                    self.abandoned.insert(id.partition_id());
                }
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// Removes the abandoned partitions, except those whose journal entries are kept: the topic and
    /// the directory may both return.
    pub(super) fn remove_abandoned(&mut self, offline: &BTreeMap<PartitionId, OpenError>) {
        self.abandoned.retain(|id| !offline.contains_key(id));
        self.changed |= !self.abandoned.is_empty();
        self.inventory
            .listed
            .retain(|id, _| !self.abandoned.contains(id));
    }

    /// Reads the inventory files. Returns whether all were present and valid.
    fn read(&mut self) -> io::Result<bool> {
        let first = self
            .ring
            .read_file_if_there(&self.data_dir.join(inventory::FILE))?;
        let mut is_whole = first.is_some_and(|file| self.inventory.add_lines(&file));
        for name in &self.folded {
            let file = self.ring.read_file(&self.data_dir.join(name))?;
            is_whole &= self.inventory.add_shard_lines(&file);
        }
        self.changed = !is_whole || !self.folded.is_empty();
        Ok(is_whole)
    }

    /// Lists the partitions that have files: the disputed ones if the inventory `is_whole`, otherwise all.
    async fn add_directories(&mut self, is_whole: bool) -> io::Result<()> {
        for name in &self.directories {
            let dir = self.data_dir.join(name);
            let Some(id) = self.partition_in(&dir) else {
                continue;
            };
            let is_in_doubt = !is_whole || self.inventory.disputed.contains(&id.partition_id());
            if is_in_doubt && has_log(self.ring, &dir, id.topic_id)? {
                // The directory's entries must be durable before the inventory lists it.
                self.ring.sync_dir(&dir).await?;
                self.inventory.list(&id);
            }
        }
        Ok(())
    }

    /// The partition of a directory, when its topic is known and its metadata can be read.
    fn partition_in(&self, dir: &Path) -> Option<LogId> {
        let partition = directory::partition_in(dir.file_name()?.to_str()?)?;
        let DirectoryTopic::Is(topic_id) = partition_dir::topic_of(self.ring, dir).ok()? else {
            return None;
        };
        let topic = (self.topics.name_of)(topic_id)?;
        let id = LogId {
            topic_id,
            topic: Arc::from(topic),
            partition,
        };
        (self.path_of(&id) == dir).then_some(id)
    }

    /// The listed partitions of topics that the metadata knows.
    fn known(&self) -> impl Iterator<Item = LogId> {
        let ids = self.inventory.ids();
        ids.filter(|id| (self.topics.name_of)(id.topic_id).is_some())
    }

    /// The directories that have the name of a partition and are not listed for a topic that the metadata knows.
    fn unlisted(&self) -> Vec<PathBuf> {
        let listed: BTreeSet<PathBuf> = self.known().map(|id| self.path_of(&id)).collect();
        let directories = self.directories.iter();
        directories
            .filter(|name| directory::partition_in(name).is_some())
            .map(|name| self.data_dir.join(name))
            .filter(|path| !listed.contains(path))
            .collect()
    }

    fn path_of(&self, id: &LogId) -> PathBuf {
        directory::partition_path(self.data_dir, &id.topic, id.partition)
    }

    /// Whether a partition must have files.
    pub(super) fn lists(&self, id: PartitionId) -> bool {
        self.inventory.listed.contains_key(&id)
    }

    /// The listed partitions whose directories are gone.
    pub(super) fn missing(&self) -> Vec<(PartitionId, OpenError)> {
        let mut missing = Vec::new();
        for id in self.known() {
            let path = self.path_of(&id);
            let name = path.file_name().and_then(|name| name.to_str());
            if name.is_some_and(|name| !self.directories.contains(name)) {
                missing.push((id.partition_id(), OpenError::Missing { path }));
            }
        }
        missing
    }

    /// Lists a partition that recovery has written to.
    pub(super) fn list(&mut self, id: PartitionId) {
        if let Some(topic) = (self.topics.name_of)(id.topic_id)
            && !self.lists(id)
        {
            self.changed = true;
            self.inventory.listed.insert(id, Arc::from(topic));
        }
    }

    /// Durably writes the inventory. The directories that it lists must already be durable.
    pub(super) async fn save(&mut self, pool: &ExtentPool) -> io::Result<()> {
        if !self.changed {
            return Ok(());
        }
        let path = self.data_dir.join(inventory::FILE);
        let text = self.inventory.to_text();
        write_file(self.ring, pool, &path, text.as_bytes()).await?;
        self.ring.sync_dir(self.data_dir).await?;
        if self.folded.is_empty() {
            return Ok(());
        }
        for name in self.folded.drain(..) {
            self.ring.unlink(&self.data_dir.join(name)).await?;
        }
        // A shard's file that reappeared would invalidate the notes of this startup.
        self.ring.sync_dir(self.data_dir).await
    }

    /// Whether a journal entry is still valid. A note of an earlier startup is not if the log has
    /// been truncated since.
    pub(super) fn counts(&self, journal: &Path, entry: &EntryHeader) -> bool {
        !is_notes(journal) || !self.inventory.removed.contains(&entry.partition_id())
    }

    /// Returns the sorted partitions, each with the durable end from its note.
    pub(super) fn into_listed(self, notes: &[EntryHeader]) -> Arc<[ListedPartition]> {
        let mut ends: BTreeMap<PartitionId, DurableEnd> = BTreeMap::new();
        for note in notes {
            ends.entry(note.partition_id()).or_default().note(note);
        }
        let listed = self.inventory.listed.into_keys().map(|id| ListedPartition {
            id,
            noted: ends.get(&id).copied(),
        });
        listed.collect()
    }
}
