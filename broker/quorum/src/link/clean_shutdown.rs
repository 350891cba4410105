//! The file `clean-shutdown` in each log directory: the broker epoch in which all logs were flushed and closed. Shell.
//! It never exists while logs are written, so neither a crash nor a snapshot of a running node has it.

use std::fs;
use std::io;

use host::log_dir::{LogDir, LogDirs};
use storage::durable_file;

use super::incarnation::clean_shutdown_epoch;

const MARKER: &str = "clean-shutdown";
/// Earlier versions kept this file while they ran, so it proves nothing.
const LEGACY_MARKER: &str = "broker-epoch";

/// The epoch of the previous process, if it shut down cleanly. An unreadable marker counts as a missing one.
pub(super) fn read(dirs: &LogDirs) -> Option<i64> {
    let markers: Vec<Option<i64>> = dirs.iter().map(|dir| read_marker(dir)).collect();
    clean_shutdown_epoch(&markers)
}

fn read_marker(dir: &LogDir) -> Option<i64> {
    if dir.is_offline() {
        return None;
    }
    let text = fs::read_to_string(dir.path.join(MARKER)).ok()?;
    text.trim().parse().ok()
}

/// Call this when all logs are flushed and closed.
pub(super) fn write(dirs: &LogDirs, epoch: i64) -> io::Result<()> {
    let text = format!("{epoch}\n");
    let mut online = dirs.iter().filter(|dir| !dir.is_offline());
    online.try_for_each(|dir| durable_file::replace(&dir.path, MARKER, text.as_bytes()))
}

/// Call this after registration and before any log is opened. An additional directory that fails goes offline.
pub(super) fn remove(dirs: &LogDirs) -> io::Result<()> {
    for dir in dirs[1..].iter().filter(|dir| !dir.is_offline()) {
        if let Err(error) = remove_markers(dir) {
            dir.take_offline(error);
        }
    }
    remove_markers(&dirs[0])
}

fn remove_markers(dir: &LogDir) -> io::Result<()> {
    for name in [MARKER, LEGACY_MARKER] {
        match fs::remove_file(dir.path.join(name)) {
            Ok(()) => durable_file::sync_directory(&dir.path)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marker_in_every_directory_counts() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let dirs: LogDirs = folders.iter().map(|dir| LogDir::new(dir.path())).collect();
        for dir in dirs.iter() {
            fs::write(dir.path.join(LEGACY_MARKER), "77\n").unwrap();
        }
        assert_eq!(read(&dirs), None);
        write(&dirs, 77).unwrap();
        assert_eq!(read(&dirs), Some(77));
        fs::remove_file(dirs[1].path.join(MARKER)).unwrap();
        assert_eq!(read(&dirs), None);
        remove(&dirs).unwrap();
        for dir in dirs.iter() {
            assert_eq!(fs::read_dir(&dir.path).unwrap().count(), 0);
        }
    }
}
