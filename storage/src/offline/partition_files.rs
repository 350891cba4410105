//! Lists the files of a partition directory and parses the small ones. Shell.

use std::io;
use std::path::{Path, PathBuf};

use protocol::types::Uuid;
use runtime::ring::if_there;

use crate::log::directory::{self, DAMAGED_FILE, REPAIRED_SUFFIX};
use crate::log::indexes::leader_epochs::{EpochFileError, LeaderEpochs};
use crate::log::partition_dir::{DirectoryTopic, is_of_log};
use crate::log::partition_offsets::{OffsetsFileError, PartitionOffsets};

/// The files of one partition directory.
#[derive(Debug)]
pub struct PartitionFiles {
    pub dir: PathBuf,
    pub name: String,
    pub partition: i32,
    pub topic_id: DirectoryTopic,
    /// Base offsets of the segments, sorted.
    pub bases: Vec<i64>,
    /// End offsets of the snapshots, sorted.
    pub snapshots: Vec<i64>,
    pub offsets: Result<PartitionOffsets, OffsetsFileError>,
    pub epochs: Result<LeaderEpochs, EpochFileError>,
    /// Files left by an interrupted compaction.
    pub swaps: Vec<PathBuf>,
    /// Files left by an interrupted repair.
    pub repaired: Vec<PathBuf>,
    /// The topic id in the inventory, if the partition is listed but its log is gone.
    pub missing: Option<Uuid>,
    /// The text of the repair marker, which prevents the broker from opening the partition.
    pub marker: Option<String>,
}

impl PartitionFiles {
    /// Lists the files and reads the small ones; `listed` is the topic that the inventory has the
    /// directory listed with.
    ///
    /// # Errors
    /// The directory or one of those files cannot be read.
    pub fn read(dir: &Path, listed: Option<Uuid>) -> io::Result<Self> {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        let partition = partition_in(&name).unwrap_or(-1);
        let mut files = Self {
            dir: dir.to_owned(),
            name: name.into_owned(),
            partition,
            topic_id: DirectoryTopic::Nothing,
            bases: Vec::new(),
            snapshots: Vec::new(),
            offsets: Ok(PartitionOffsets::default()),
            epochs: Ok(LeaderEpochs::default()),
            swaps: Vec::new(),
            repaired: Vec::new(),
            missing: listed,
            marker: None,
        };
        if listed.is_some() && !dir.exists() {
            return Ok(files);
        }
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name();
            let Some(name) = name.to_str() else { continue };
            if is_of_log(name) {
                files.missing = None;
            }
            files.bases.extend(directory::offset_in(name, "log"));
            files
                .snapshots
                .extend(directory::offset_in(name, "snapshot"));
            if name.ends_with(directory::SWAP_SUFFIX) {
                files.swaps.push(entry.path());
            } else if name.ends_with(REPAIRED_SUFFIX) {
                files.repaired.push(entry.path());
            }
        }
        files.bases.sort_unstable();
        files.snapshots.sort_unstable();
        let metadata = text_of(&dir.join(directory::METADATA_FILE))?;
        let metadata = metadata.as_deref().map(str::as_bytes);
        files.topic_id = DirectoryTopic::new(metadata, !files.bases.is_empty());
        if let Some(text) = text_of(&dir.join(directory::OFFSETS_FILE))? {
            files.offsets = PartitionOffsets::from_text(&text);
        }
        if let Some(text) = text_of(&dir.join(directory::EPOCHS_FILE))? {
            files.epochs = LeaderEpochs::from_text(&text);
        }
        files.marker = text_of(&dir.join(DAMAGED_FILE))?;
        Ok(files)
    }
}

/// The paths of all entries of a directory, in no particular order.
pub(super) fn paths_in(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir)?;
    entries.map(|entry| Ok(entry?.path())).collect()
}

/// A small text; `None` when there is no such file.
fn text_of(path: &Path) -> io::Result<Option<String>> {
    let bytes = if_there(std::fs::read(path))?;
    Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

/// The number of the partition in the name of its directory.
fn partition_in(name: &str) -> Option<i32> {
    let (topic, number) = name.rsplit_once('-')?;
    let number: i32 = number.parse().ok()?;
    (number >= 0 && !topic.is_empty()).then_some(number)
}

/// Lists the partition directories, sorted, without the metadata log.
///
/// # Errors
/// The data directory cannot be read.
pub fn partitions_in(data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(data_dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_str().unwrap_or_default();
        let is_partition = partition_in(name).is_some() && !name.starts_with("__cluster_metadata-");
        if is_partition && entry.file_type()?.is_dir() {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_ends_with_the_number_of_the_partition() {
        assert_eq!(partition_in("orders-3"), Some(3));
        assert_eq!(partition_in("a-b-12"), Some(12));
        for other in ["orders", "journal-x", "-3", "orders-3.18f-delete"] {
            assert_eq!(partition_in(other), None, "{other}");
        }
    }
}
