//! Prepares the log directories at startup. The first must be usable; any other that is not goes offline. Shell; runs
//! on the main thread.

use std::fs;
use std::path::Path;

use anyhow::ensure;
use config::Settings;
use host::directory::{DirectoryLock, LOCK_FILE};
use host::directory::{Volume, volume};
use host::log_dir::{ADDITIONAL_DIR_MARKER, LogDir, LogDirs};
use quorum::driver::startup::check_identity;
use quorum::format::data_dirs;
use storage::durable_file;
use storage::recovery::{Format, check_format, free_unused_space, raise_format};

/// Checks and locks the directories. The lock of the first directory is first in the result.
pub(crate) fn lock_all(settings: &Settings) -> anyhow::Result<(LogDirs, Vec<DirectoryLock>)> {
    let (first, metadata) = (&settings.data_dir, &settings.metadata_dir);
    data_dirs::check_all(settings)?;
    check_identity(settings)?;
    let (mut dirs, mut locks) = (vec![LogDir::new(first)], vec![DirectoryLock::take(first)?]);
    if !data_dirs::is_same(first, metadata) {
        locks.push(DirectoryLock::take(metadata)?);
    }
    check_format(first)?;
    for path in settings.additional_dirs() {
        if data_dirs::is_same(path, metadata)
            || dirs.iter().any(|dir| data_dirs::is_same(&dir.path, path))
        {
            tracing::warn!(
                "log.dirs: ignored {}: it is listed twice, or is metadata.log.dir and not the first entry",
                path.display()
            );
            continue;
        }
        raise_format(first, Format::Spread)?;
        let dir = LogDir::new(path);
        match lock_additional(path) {
            Ok(lock) => locks.push(lock),
            Err(error) => dir.take_offline(error),
        }
        dirs.push(dir);
    }
    for dir in &dirs {
        dir.set_cordoned(settings.is_cordoned(&dir.path));
        let is_full = |volume: Volume| {
            volume.usable_bytes
                < settings
                    .limits
                    .disk_reserve_bytes
                    .max(settings.limits.journal_bytes)
        };
        if !dir.is_offline()
            && volume(&dir.path).is_ok_and(is_full)
            && let Err(error) = free_unused_space(&dir.path)
        {
            tracing::warn!(path = %dir.path.display(), %error, "cannot free unused space");
        }
    }
    Ok((dirs.into(), locks))
}

fn lock_additional(path: &Path) -> anyhow::Result<DirectoryLock> {
    data_dirs::check_broker_only(path)?;
    if !path.join(ADDITIONAL_DIR_MARKER).exists() {
        ensure!(
            !path.join(LOCK_FILE).exists(),
            "it was previously the first log directory of a broker"
        );
        fs::create_dir_all(path)?;
        durable_file::replace(path, ADDITIONAL_DIR_MARKER, b"")?;
    }
    let lock = DirectoryLock::take(path)?;
    check_format(path)?;
    raise_format(path, Format::Spread)?;
    Ok(lock)
}
