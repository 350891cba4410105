//! Reads the inventory without a broker. Shell; it is read-only, and `crate::inventory` has the
//! format.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::finding::{Effect, Finding};
use super::partition_files::paths_in;
use crate::inventory::{FILE, Inventory, is_of_shard};
use crate::log::directory;

/// The partition directories that the inventory lists, and any corruption found in it.
#[derive(Debug, Default)]
pub struct Listed {
    topics: BTreeMap<PathBuf, Uuid>,
    pub findings: Vec<Finding>,
}

impl Listed {
    /// Reads the inventory of a data directory.
    ///
    /// # Errors
    /// The directory or a file of the inventory cannot be read.
    pub fn read(data_dir: &Path) -> io::Result<Self> {
        let mut found = Self::default();
        let inventory = read(data_dir, |path| found.findings.push(corrupt(path)))?;
        let strays = strays(data_dir)?;
        for id in inventory
            .ids()
            .filter(|id| !strays.contains(&id.partition_id()))
        {
            let dir = directory::partition_path(data_dir, &id.topic, id.partition);
            found.topics.insert(dir, id.topic_id);
        }
        Ok(found)
    }

    /// The topic of a directory, when it is listed and must have files.
    #[must_use]
    pub fn topic_of(&self, dir: &Path) -> Option<Uuid> {
        self.topics.get(dir).copied()
    }

    /// Every listed directory, sorted.
    pub fn directories(&self) -> impl Iterator<Item = &PathBuf> {
        self.topics.keys()
    }
}

/// The partitions that have a `-stray` directory, so that their files are not missing.
fn strays(data_dir: &Path) -> io::Result<BTreeSet<PartitionId>> {
    let partition_in = |dir: PathBuf| {
        let name = directory::name_before(dir.file_name()?.to_str()?, directory::STRAY_SUFFIX)?;
        let metadata = std::fs::read_to_string(dir.join(directory::METADATA_FILE)).ok()?;
        let topic_id = directory::topic_id_in(&metadata)?;
        Some(PartitionId::new(topic_id, directory::partition_in(&name)?))
    };
    let paths = paths_in(data_dir)?;
    Ok(paths.into_iter().filter_map(partition_in).collect())
}

/// Reads all files of the inventory, and passes those with an invalid line to `corrupt`.
pub(super) fn read(data_dir: &Path, mut corrupt: impl FnMut(PathBuf)) -> io::Result<Inventory> {
    let mut paths = vec![data_dir.join(FILE)];
    for entry in std::fs::read_dir(data_dir)? {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(is_of_shard) {
            paths.push(entry.path());
        }
    }
    let mut inventory = Inventory::default();
    for path in paths {
        let add = if path.ends_with(FILE) {
            Inventory::add_lines
        } else {
            Inventory::add_shard_lines
        };
        match std::fs::read(&path) {
            Ok(file) if add(&mut inventory, &file) => {}
            Ok(_) => corrupt(path),
            // The directory was last used by a version without an inventory.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(inventory)
}

fn corrupt(file: PathBuf) -> Finding {
    Finding {
        file,
        position: None,
        what: "has a line that is not whole: a partition that it listed may not be missed"
            .to_owned(),
        effect: Effect::Rebuildable,
    }
}
