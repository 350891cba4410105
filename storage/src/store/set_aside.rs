//! Takes a partition's files out of use without deleting them, so that its log can start again from another replica. Shell.
//!
//! A restart must not replay entries of the old log into the new one, so the order is fixed: [`crate::log::Log::shut_down`],
//! [`Store::release_entries`], [`Store::detach_salvaged_entries`], [`Store::set_aside`]. A crash in between leaves the old
//! directory, or none.

use std::io;
use std::path::{Path, PathBuf};

use super::Store;
use crate::journal::format::EntryHeader;
use crate::log::LogId;
use crate::log::directory::{self, ASIDE_EPOCH_FILE, ASIDE_SUFFIX, SALVAGE_EXTENSION};
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::partition_dir::{displace, list, read_epochs, topic_of};
use crate::recovery::{RecoveryError, salvage};
use protocol::types::Uuid;
use runtime::ring::if_there;

/// A partition's former directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetAside {
    pub path: PathBuf,
    pub topic: String,
    pub partition: i32,
    /// When it was renamed, in milliseconds since the epoch.
    pub since_ms: i64,
}

/// How far the files of a log that is not open reach, by their names and sizes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredLog {
    pub bytes: u64,
    /// That of the last recovery point, or of the journal entries that the directory keeps.
    pub end_offset: i64,
    /// Empty if their file is unreadable, or may lack the epochs of those entries.
    pub epochs: LeaderEpochs,
}

impl SetAside {
    fn parse(path: PathBuf) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let before = directory::name_before(name, ASIDE_SUFFIX)?;
        let (_, time) = name.strip_suffix(ASIDE_SUFFIX)?.rsplit_once('.')?;
        let (topic, _) = before.rsplit_once('-')?;
        Some(Self {
            topic: topic.trim_end_matches('%').to_owned(),
            partition: directory::partition_in(&before)?,
            since_ms: i64::from_str_radix(time, 16).ok()?,
            path,
        })
    }
}

impl Store {
    /// The path of a partition's directory in this store.
    pub(crate) fn path_of(&self, id: &LogId) -> PathBuf {
        directory::partition_path(&self.options.data_dir, &id.topic, id.partition)
    }

    /// The size of a partition's segments here, also if its log cannot be opened.
    pub fn stored_bytes(&self, id: &LogId) -> u64 {
        self.stored_log(&self.path_of(id), id.topic_id).bytes
    }

    /// Whether a partition certainly has neither a segment nor salvaged records in this directory.
    pub fn has_no_records(&self, id: &LogId) -> bool {
        let dir = self.path_of(id);
        match list(&self.ring, &dir) {
            Ok((segments, _)) => segments.is_empty() && matches!(self.salvaged_end(&dir), Ok(None)),
            Err(error) => error.kind() == io::ErrorKind::NotFound && self.is_data_dir_present(),
        }
    }

    /// Describes the log in a directory. What is unreadable or of another topic does not count.
    pub fn stored_log(&self, dir: &Path, topic_id: Uuid) -> StoredLog {
        if self.is_of_other_topic(dir, topic_id) {
            return StoredLog::default();
        }
        let (bases, snapshots) = list(&self.ring, dir).unwrap_or_default();
        let salvaged_end = self.salvaged_end(dir).unwrap_or_default();
        let segments = bases.iter().map(|base| directory::segment_path(dir, *base));
        let files = segments.chain(salvaged_end.map(|end| directory::salvage_path(dir, end)));
        let sizes = files.filter_map(|path| Some(self.ring.file_info(&path).ok()?.bytes));
        let end_offset = bases
            .last()
            .max(snapshots.last())
            .copied()
            .max(salvaged_end);
        let epochs = read_epochs(&self.ring, dir).ok();
        let epochs = epochs.filter(|_| salvaged_end.is_none());
        StoredLog {
            bytes: sizes.sum(),
            end_offset: end_offset.unwrap_or(0),
            epochs: epochs.unwrap_or_default(),
        }
    }

    /// The end offset of the journal entries that a partition's directory keeps, if it has any.
    fn salvaged_end(&self, dir: &Path) -> io::Result<Option<i64>> {
        let files = if_there(self.ring.list_dir(dir))?.unwrap_or_default();
        Ok((files.iter()).find_map(|file| directory::offset_in(file.name(), SALVAGE_EXTENSION)))
    }

    fn is_of_other_topic(&self, dir: &Path, topic_id: Uuid) -> bool {
        self.is_deleted_topic(topic_id)
            || topic_of(&self.ring, dir).is_ok_and(|found| found.is_other_than(topic_id))
    }

    /// Returns when the journal has no entry of the logs that were shut down before the call.
    ///
    /// # Errors
    /// As [`Self::checkpoint`].
    pub async fn release_entries(&self) -> io::Result<()> {
        // the second checkpoint drops the notes that one in progress has written
        self.checkpoint().await?;
        self.checkpoint().await
    }

    /// Moves the entries of these partitions from the salvage files into their directories, where no startup replays them.
    /// All shards share the salvage files, so callers must use the same shard's store.
    ///
    /// # Errors
    /// A file cannot be read or replaced.
    pub async fn detach_salvaged_entries(&self, ids: &[LogId]) -> Result<(), RecoveryError> {
        let _turn = self.file_work.rewriting_salvage.acquire().await;
        let (ring, pool, data_dir) = (&self.ring, &self.pool, &self.options.data_dir);
        let sources = salvage::list(ring, data_dir)?;
        if sources.is_empty() {
            return Ok(());
        }
        for id in ids {
            let dir = self.path_of(id);
            let io = RecoveryError::io(&dir);
            // An attempt that was interrupted has left a complete file, and may have dropped some of the entries since.
            if self.has_directory(id) && self.salvaged_end(&dir).map_err(io)?.is_none() {
                let to = |end_offset| directory::salvage_path(&dir, end_offset);
                let is_own = |entry: &EntryHeader| entry.partition_id() == id.partition_id();
                salvage::filter(ring, pool, &sources, to, is_own).await?;
            }
        }
        let partitions: Vec<_> = ids.iter().map(LogId::partition_id).collect();
        salvage::drop_entries(ring, pool, data_dir, &partitions).await
    }

    fn has_directory(&self, id: &LogId) -> bool {
        let path = self.path_of(id);
        self.ring.exists(&path) && !self.is_of_other_topic(&path, id.topic_id)
    }

    /// Renames a partition's directory durably, if there is one, and removes the partition from the inventory. Its log opens
    /// empty afterwards.
    ///
    /// # Errors
    /// The directory cannot be renamed.
    pub async fn set_aside(&self, id: &LogId) -> io::Result<Option<SetAside>> {
        let path = self.path_of(id);
        let _locked = self.options.directory_locks.lock(&path).await;
        let mut renamed = None;
        if self.has_directory(id) {
            renamed = SetAside::parse(displace(&self.ring, &path, ASIDE_SUFFIX).await?);
        }
        self.unlist(id).await;
        Ok(renamed)
    }

    /// Records the epoch of the leader from which the new copy begins. A crash may lose the file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub async fn save_aside_epoch(&self, directory: &SetAside, epoch: i32) -> io::Result<()> {
        let (path, text) = (directory.path.join(ASIDE_EPOCH_FILE), format!("{epoch}\n"));
        self.write_file(&path, text).await
    }

    /// What [`Self::save_aside_epoch`] has recorded, if that is readable.
    pub fn aside_epoch(&self, directory: &SetAside) -> Option<i32> {
        let text = self
            .ring
            .read_file(&directory.path.join(ASIDE_EPOCH_FILE))
            .ok()?;
        String::from_utf8_lossy(&text)
            .strip_suffix('\n')?
            .parse()
            .ok()
    }

    /// Makes a former directory the partition's again, after the current one has been set aside.
    ///
    /// # Errors
    /// The directory cannot be renamed, or the inventory cannot be written.
    pub async fn put_back(&self, id: &LogId, directory: &SetAside) -> io::Result<()> {
        self.ring
            .unlink_if_there(&directory.path.join(ASIDE_EPOCH_FILE))
            .await?;
        let path = self.path_of(id);
        let _locked = self.options.directory_locks.lock(&path).await;
        self.ring.rename(&directory.path, &path).await?;
        self.ring.sync_dir(&self.options.data_dir).await?;
        self.list(id).await
    }

    /// Turns the journal entries that a partition's directory keeps into a salvage file again, and returns whether it had any.
    pub(crate) async fn attach_salvaged_entries(&self, id: &LogId) -> io::Result<bool> {
        let dir = self.path_of(id);
        let Some(end_offset) = self.salvaged_end(&dir)?.filter(|_| self.has_directory(id)) else {
            return Ok(false);
        };
        let _numbering = self.checkpoints.running.acquire().await;
        let next = &self.checkpoints.next_salvage;
        let number = next.replace(next.get() + 1);
        let to = |_| salvage::path(&self.options.data_dir, self.options.shard, number);
        let kept = [directory::salvage_path(&dir, end_offset)];
        match salvage::filter(&self.ring, &self.pool, &kept, to, |_| true).await {
            Ok(_) => {}
            Err(RecoveryError::Io { source, .. }) => return Err(source),
            Err(corrupt) => return Err(io::Error::new(io::ErrorKind::InvalidData, corrupt)),
        }
        self.ring.unlink(&kept[0]).await?;
        self.ring.sync_dir(&dir).await?;
        Ok(true)
    }

    /// The directories that any shard has set aside here, sorted by name.
    ///
    /// # Errors
    /// The data directory cannot be listed.
    pub fn list_set_aside(&self) -> io::Result<Vec<SetAside>> {
        let data_dir = &self.options.data_dir;
        let entries = self.ring.list_dir(data_dir)?.into_iter();
        let named = entries.filter(|entry| entry.is_dir && entry.name().ends_with(ASIDE_SUFFIX));
        let mut found: Vec<_> = named
            .filter_map(|entry| SetAside::parse(data_dir.join(entry.name)))
            .collect();
        found.sort_unstable_by(|left, right| left.path.cmp(&right.path));
        Ok(found)
    }

    /// Deletes such a directory. Files that no log has made stay.
    ///
    /// # Errors
    /// As unlink(2) and rmdir(2).
    pub async fn remove_set_aside(&self, directory: &SetAside) -> io::Result<()> {
        self.remove_dir(&directory.path).await
    }
}
