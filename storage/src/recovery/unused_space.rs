//! Frees the space that a stopped broker held without using it, so that recovery can write on a full disk. Shell; it
//! blocks, and changes neither the content nor the length of a segment.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};
use rustix::io::Errno;

use crate::log::directory;

/// The caller holds the directory's lock. A file that fails is logged, and the others are still freed.
///
/// # Errors
/// The directory cannot be listed.
pub fn free_unused_space(data_dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(data_dir)? {
        let path = entry?.path();
        let freed = if is_reserve_file(&path) {
            fs::remove_file(&path)
        } else if path.join(directory::METADATA_FILE).exists() {
            free_in_partition(&path)
        } else {
            continue;
        };
        if let Err(error) = freed {
            tracing::warn!(path = %path.display(), %error, "cannot free unused space");
        }
    }
    Ok(())
}

/// A store creates this file again when it opens.
fn is_reserve_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.strip_prefix("reserve-")
        .is_some_and(|shard| shard.parse::<u32>().is_ok())
        && path.is_file()
}

fn free_in_partition(dir: &Path) -> io::Result<()> {
    let mut last_segment = None;
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(directory::DELETED_FILE_SUFFIX) && directory::is_own_file(&name) {
            fs::remove_file(dir.join(&name))?;
        }
        last_segment = last_segment.max(directory::offset_in(&name, "log"));
    }
    last_segment.map_or(Ok(()), |base| {
        free_preallocation(&directory::segment_path(dir, base))
    })
}

/// File systems report preallocated space as a hole until it is written.
fn free_preallocation(segment: &Path) -> io::Result<()> {
    let file = File::options().write(true).open(segment)?;
    let before = file.metadata()?;
    let mut data_end = 0;
    loop {
        match seek(&file, SeekFrom::Data(data_end)) {
            Ok(data) => data_end = seek(&file, SeekFrom::Hole(data))?,
            Err(Errno::NXIO) => break,
            Err(error) => return Err(error.into()),
        }
    }
    if data_end < before.len() {
        let punch = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(&file, punch, data_end, before.len() - data_end)?;
        // The retention of records without a timestamp counts from this time.
        file.set_modified(before.modified()?)?;
    }
    Ok(())
}
