//! Blocking system calls for small files, directory listings, and operations that are rare or have
//! no ring equivalent. They block the thread.

use std::ffi::OsString;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use super::simulator::{Request, Simulator};
use super::{Driver, File, Ring, sys};
use crate::clock;

/// A name in a directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    pub name: OsString,
    pub is_dir: bool,
}

impl DirEntry {
    /// The name, when it is text, as all of ours are.
    #[must_use]
    pub fn name(&self) -> &str {
        self.name.to_str().unwrap_or_default()
    }
}

/// What is known of a file by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileInfo {
    pub bytes: u64,
    /// When it was last written, in milliseconds since the epoch.
    pub modified_ms: i64,
}

impl Ring {
    fn simulator(&self) -> Option<&dyn Simulator> {
        match &self.0.driver {
            Driver::Kernel(_) | Driver::Polled(_) => None,
            Driver::Simulated(simulator) => Some(&**simulator),
        }
    }

    /// The bytes of a small file.
    ///
    /// # Errors
    /// As open(2) and read(2).
    pub fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        match self.simulator() {
            None => self.call_with_descriptor(|| std::fs::read(path)),
            Some(simulator) => simulator.read_file(path),
        }
    }

    /// Reads a small file, or returns `None` if it does not exist. An unreadable file is an error.
    ///
    /// # Errors
    /// As open(2) and read(2).
    pub fn read_file_if_there(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        super::if_there(self.read_file(path))
    }

    /// What a directory holds, in no particular order.
    ///
    /// # Errors
    /// As open(2).
    pub fn list_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        if let Some(simulator) = self.simulator() {
            return simulator.list_dir(path);
        }
        self.call_with_descriptor(|| std::fs::read_dir(path))?
            .map(|entry| {
                let entry = entry?;
                Ok(DirEntry {
                    name: entry.file_name(),
                    is_dir: entry.file_type()?.is_dir(),
                })
            })
            .collect()
    }

    /// A file's length and age.
    ///
    /// # Errors
    /// As stat(2).
    pub fn file_info(&self, path: &Path) -> io::Result<FileInfo> {
        if let Some(simulator) = self.simulator() {
            return simulator.file_info(path);
        }
        let metadata = std::fs::metadata(path)?;
        Ok(FileInfo {
            bytes: metadata.len(),
            modified_ms: clock::ms_of(metadata.modified()?),
        })
    }

    /// The space that the file system of `path` has for this process. `None` if it reports no size, as ramfs does.
    #[must_use]
    pub fn free_bytes(&self, path: &Path) -> Option<u64> {
        if let Some(simulator) = self.simulator() {
            return simulator.free_bytes(path);
        }
        let stats = rustix::fs::statvfs(path).ok()?;
        (stats.f_blocks > 0).then(|| stats.f_bavail.saturating_mul(stats.f_frsize))
    }

    /// Sets a file's modification time.
    ///
    /// # Errors
    /// As open(2) and utimensat(2).
    pub fn set_modified_ms(&self, path: &Path, modified_ms: i64) -> io::Result<()> {
        let modified = Duration::from_millis(modified_ms.try_into().unwrap_or(0));
        if let Some(simulator) = self.simulator() {
            return simulator.set_modified(path, modified);
        }
        let file = self.call_with_descriptor(|| std::fs::File::open(path))?;
        file.set_modified(UNIX_EPOCH + modified)
    }

    /// Whether there is a file or a directory of this name.
    pub fn exists(&self, path: &Path) -> bool {
        self.file_info(path).is_ok()
    }

    /// The length of an open file.
    ///
    /// # Errors
    /// As fstat(2).
    pub fn file_len(&self, file: &File) -> io::Result<u64> {
        match self.simulator() {
            None => sys::with_std(file, |file| Ok(file.metadata()?.len())),
            Some(simulator) => Ok(simulator.file_len(file.simulated())),
        }
    }

    /// Whether an open file has other hard links, as from a backup, which a write would also
    /// change.
    pub fn has_other_name(&self, file: &File) -> bool {
        let links = sys::with_std(file, |file| Ok(file.metadata()?.nlink()));
        self.simulator().is_none() && links.is_ok_and(|links| links > 1)
    }

    /// Makes a directory and those above it, as far as they are not there.
    ///
    /// # Errors
    /// As mkdir(2).
    pub fn make_dirs(&self, path: &Path) -> io::Result<()> {
        match self.simulator() {
            None => std::fs::create_dir_all(path),
            Some(simulator) if simulator.file_info(path).is_ok() => Ok(()),
            Some(simulator) => checked(simulator.call(Request::MakeDir { path })),
        }
    }

    /// Removes a file.
    ///
    /// # Errors
    /// As unlink(2).
    pub fn unlink_now(&self, path: &Path) -> io::Result<()> {
        match self.simulator() {
            None => std::fs::remove_file(path),
            Some(simulator) => checked(simulator.call(Request::Unlink {
                path,
                directory: false,
            })),
        }
    }
}

/// A simulated call's result.
fn checked(result: i32) -> io::Result<()> {
    if result < 0 {
        return Err(io::Error::from_raw_os_error(-result));
    }
    Ok(())
}
