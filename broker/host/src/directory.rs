//! The lock that gives one process a data directory: a locked file that contains the process id. Taking it also
//! makes the directory private. Shell.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use runtime::clock;
use thiserror::Error;

use super::ports;
use super::system::add_to_umask;
pub use super::system::{Volume, volume};

/// A killed broker's rings keep the lock until its last in-flight write completes, because a new broker must not
/// read the journals before that. This timeout allows for a slow disk.
const DEAD_HOLDER_WAIT: Duration = Duration::from_mins(1);
const DEAD_HOLDER_POLL: Duration = Duration::from_millis(2);
const LOG_WAIT_AFTER: Duration = Duration::from_secs(1);
/// The permissions of users other than the owner and the group.
const OTHERS: u32 = 0o007;
/// Marks a directory that all users share, such as `/tmp`.
const STICKY: u32 = 0o1000;
/// The same name as in Kafka.
pub const LOCK_FILE: &str = ".lock";

#[derive(Debug, Error)]
pub enum DirectoryError {
    #[error("cannot use the data directory {}: {source}", path.display())]
    Unusable { path: PathBuf, source: io::Error },
    #[error("the data directory {} is in use by {holder}; stop it, or give another one with --data DIR", path.display())]
    InUse { path: PathBuf, holder: String },
}

/// The data directory, held until this is dropped or the process ends.
#[derive(Debug)]
pub struct DirectoryLock {
    file: File,
}

impl DirectoryLock {
    /// Creates the directory if necessary, and locks it. Other users of the machine lose access to it, and get none to
    /// what this process creates from now on.
    ///
    /// # Errors
    /// It cannot be created or written, or another process holds it.
    pub fn take(directory: &Path) -> Result<Self, DirectoryError> {
        let unusable = |source| DirectoryError::Unusable {
            path: directory.to_owned(),
            source,
        };
        fs::create_dir_all(directory).map_err(unusable)?;
        add_to_umask(OTHERS);
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(directory.join(LOCK_FILE))
            .map_err(unusable)?;
        lock(&mut file).map_err(|error| match error {
            LockError::Held(pid) => DirectoryError::InUse {
                path: directory.to_owned(),
                holder: describe(pid),
            },
            LockError::Io(source) => unusable(source),
        })?;
        if let Err(error) = make_private(directory) {
            tracing::warn!(
                path = %directory.display(),
                %error,
                "other users of this machine can list the data directory; give it to this user with chown, and restart"
            );
        }
        file.set_len(0).map_err(unusable)?;
        file.rewind().map_err(unusable)?;
        match writeln!(file, "{}", std::process::id()) {
            Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(unusable(error)),
            // The pid only improves a message, and the holder of the lock may be about to free space.
            Ok(()) | Err(_) => Ok(Self { file }),
        }
    }

    /// The locked file. A duplicate of it keeps the directory locked for as long as it is open.
    pub fn file(&self) -> &File {
        &self.file
    }
}

/// This also protects the files that have other modes, as after a restore.
fn make_private(directory: &Path) -> io::Result<()> {
    let mode = fs::metadata(directory)?.mode();
    if mode & OTHERS == 0 || mode & STICKY != 0 {
        return Ok(());
    }
    fs::set_permissions(directory, fs::Permissions::from_mode(mode & !OTHERS))
}

/// Why a lock file cannot be locked.
#[derive(Debug)]
pub enum LockError {
    /// Another process holds it; with its pid, if known.
    Held(Option<u32>),
    Io(io::Error),
}

/// Locks the lock file of a data directory. Waits if the holder is dead.
///
/// # Errors
/// A live process holds it, or the file cannot be read.
pub fn lock(file: &mut File) -> Result<(), LockError> {
    let begun = clock::monotonic();
    let mut is_logged = false;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(LockError::Io(error)),
        }
        let pid = holder(file).map_err(LockError::Io)?;
        if pid.is_some_and(|pid| has_open(pid, file)) {
            return Err(LockError::Held(pid));
        }
        let waited = clock::monotonic() - begun;
        if waited > DEAD_HOLDER_WAIT {
            return Err(LockError::Held(None));
        }
        if waited > LOG_WAIT_AFTER && !std::mem::replace(&mut is_logged, true) {
            tracing::info!(
                "waiting for the data directory: a killed broker still has writes in flight, or a broker in another container holds the lock"
            );
        }
        #[expect(clippy::disallowed_methods, reason = "before there is any task")]
        thread::sleep(DEAD_HOLDER_POLL);
    }
}

/// The pid in the file, if there is one.
fn holder(file: &mut File) -> io::Result<Option<u32>> {
    let mut text = String::new();
    file.rewind()?;
    file.take(32).read_to_string(&mut text)?;
    Ok(text.trim().parse().ok())
}

/// Whether a process has the lock file open. The pid alone proves little: the broker in a restarted container has
/// the same pid as its predecessor, and the pid of a killed broker may have been reused.
fn has_open(pid: u32, file: &File) -> bool {
    let inode = |metadata: io::Result<fs::Metadata>| metadata.map(|of| (of.dev(), of.ino())).ok();
    let locked = inode(file.metadata());
    let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else {
        // Another user's process, or one that was killed and has no memory any more.
        let status = fs::read_to_string(format!("/proc/{pid}/status"));
        return status.is_ok_and(|status| status.contains("VmSize:"));
    };
    let open = descriptors.flatten();
    let count = open.filter(|entry| inode(fs::metadata(entry.path())) == locked);
    let own = usize::from(pid == std::process::id());
    count.count() > own
}

fn describe(pid: Option<u32>) -> String {
    let Some(pid) = pid else {
        return "a process of another user or container".to_owned();
    };
    match ports::command(pid) {
        command if command.is_empty() => format!("process {pid}"),
        command => format!("process {pid} ({command})"),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_second_lock_attempt_names_the_holder() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a/b");
        let lock = DirectoryLock::take(&path).unwrap();
        let error = DirectoryLock::take(&path).unwrap_err().to_string();
        assert!(
            error.contains(&format!("in use by process {} (", std::process::id())),
            "{error}"
        );
        drop(lock);
        DirectoryLock::take(&path).unwrap();
    }

    /// The lock file names this process, and what holds the lock is no process any more: a kill leaves writes that
    /// go on. Here a thread has the lock in a file that this process does not show by that name.
    #[test]
    fn a_former_holder_with_the_same_pid_is_waited_for() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(LOCK_FILE);
        let mut killed = Command::new("flock")
            .arg(&path)
            .args(["sleep", "0.3"])
            .spawn()
            .unwrap();
        while File::open(&path).is_ok_and(|file| file.try_lock().is_ok()) || !path.exists() {
            thread::yield_now();
        }
        fs::write(&path, format!("{}\n", std::process::id())).unwrap();
        DirectoryLock::take(folder.path()).unwrap();
        assert!(killed.wait().unwrap().success());
    }

    #[test]
    fn a_directory_that_cannot_be_created_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("file");
        fs::write(&file, "").unwrap();
        let error = DirectoryLock::take(&file.join("below")).unwrap_err();
        assert_matches!(error, DirectoryError::Unusable { .. });
    }
}
