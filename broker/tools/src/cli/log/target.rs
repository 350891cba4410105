//! Resolves the data directory and partitions that a command operates on, and locks out brokers.
//! Shell.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use host::directory::{LOCK_FILE, LockError, lock};
use quorum::log::metadata_log;
use storage::offline::{Listed, partitions_in};

use super::arguments::VerifyArguments;

/// The data directory and partitions to verify or repair.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) data_dir: PathBuf,
    /// The partition directories, including missing ones.
    pub(super) partitions: Vec<PathBuf>,
    pub(super) listed: Listed,
    /// Whether the whole data directory is selected, not only some partitions.
    pub(super) is_whole: bool,
    /// `None` when the directory was never locked by a broker.
    lock: Option<File>,
}

impl Target {
    /// Resolves the arguments and locks the data directory, without writing anything.
    ///
    /// # Errors
    /// Fails if a broker holds the lock, or the directory or partition does not exist.
    pub(super) fn lock_for_reading(arguments: &VerifyArguments) -> anyhow::Result<Self> {
        let Found {
            data_dir,
            partitions,
            listed,
            is_whole,
        } = find(arguments)?;
        let lock = match File::open(data_dir.join(LOCK_FILE)) {
            Ok(mut file) => match lock(&mut file) {
                Ok(()) => Some(file),
                Err(LockError::Held(_)) => bail!(
                    "a broker has {} open; stop it first (`millrace log dump` works meanwhile)",
                    data_dir.display()
                ),
                Err(LockError::Io(error)) => return Err(error.into()),
            },
            Err(_) => None,
        };
        Ok(Self {
            data_dir,
            partitions,
            listed,
            is_whole,
            lock,
        })
    }

    /// Releases the lock.
    pub(super) fn unlock(&mut self) {
        self.lock = None;
    }
}

/// What the arguments name.
struct Found {
    data_dir: PathBuf,
    partitions: Vec<PathBuf>,
    listed: Listed,
    is_whole: bool,
}

fn find(arguments: &VerifyArguments) -> anyhow::Result<Found> {
    let dir = &arguments.dir;
    let dir = dir
        .canonicalize()
        .with_context(|| dir.display().to_string())?;
    let of_partitions = |data_dir: PathBuf, partitions| {
        Ok(Found {
            listed: Listed::read(&data_dir)?,
            data_dir,
            partitions,
            is_whole: false,
        })
    };
    if is_partition(&dir) {
        let data_dir = dir.parent().unwrap_or(&dir).to_owned();
        return of_partitions(data_dir, vec![dir]);
    }
    if !arguments.partition.is_empty() {
        let partitions = arguments.partition.iter().map(|name| dir.join(name));
        let found: Found = of_partitions(dir.clone(), partitions.collect())?;
        let mut paths = found.partitions.iter();
        let missing = paths.find(|path| !path.is_dir() && found.listed.topic_of(path).is_none());
        if let Some(missing) = missing {
            bail!("there is no partition directory {}", missing.display());
        }
        return Ok(found);
    }
    let mut partitions = partitions_in(&dir)?;
    let marks = [LOCK_FILE, "meta.properties", metadata_log::DIRECTORY];
    if partitions.is_empty() && !marks.iter().any(|name| dir.join(name).exists()) {
        bail!("{} is no data directory", dir.display());
    }
    let listed = Listed::read(&dir)?;
    partitions.extend(listed.directories().cloned());
    partitions.sort();
    partitions.dedup();
    Ok(Found {
        data_dir: dir,
        partitions,
        listed,
        is_whole: true,
    })
}

/// Whether `dir` is a partition directory rather than a data directory.
fn is_partition(dir: &Path) -> bool {
    dir.join("partition.metadata").exists() || dir.join(format!("{:020}.log", 0)).exists()
}

/// Returns a warning if a broker has locked the data directory that contains `path`.
pub(super) fn in_use(path: &Path) -> Option<String> {
    let path = path.canonicalize().ok()?;
    let data_dir = path.ancestors().find(|dir| dir.join(LOCK_FILE).exists())?;
    let mut file = File::open(data_dir.join(LOCK_FILE)).ok()?;
    let is_held = matches!(lock(&mut file), Err(LockError::Held(_)));
    is_held.then(|| {
        format!(
            "a broker has {} open: writes in progress may be missing or incomplete",
            data_dir.display()
        )
    })
}
