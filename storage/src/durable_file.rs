//! Replaces a small file atomically: a crash leaves either the old or the new file. Shell; it uses
//! blocking system calls, for callers without a ring.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Writes a temporary file, syncs it, renames it and syncs the directory.
///
/// # Errors
/// A step failed. The name may refer to either the old or the new file.
pub fn replace(directory: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    replace_using(directory, name, content, |part| File::create(part))
}

/// As [`replace`], for a file that holds secrets: no other user can open it at any time.
///
/// # Errors
/// As [`replace`].
pub fn replace_private(directory: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    const OWNER_ONLY: u32 = 0o600;
    replace_using(directory, name, content, |part| {
        if part.exists() {
            fs::remove_file(part)?; // left by a crash, perhaps with another mode
        }
        let mut options = File::options();
        options.write(true).create_new(true).mode(OWNER_ONLY);
        options.open(part)
    })
}

fn replace_using(
    directory: &Path,
    name: &str,
    content: &[u8],
    create: impl FnOnce(&Path) -> io::Result<File>,
) -> io::Result<()> {
    let part = directory.join(format!("{name}.part"));
    let mut file = create(&part)?;
    file.write_all(content)?;
    publish(&file, &part, &directory.join(name))
}

/// Replaces a file with a copy of its first `bytes`, so that hard links to it keep all the data.
///
/// # Errors
/// A step failed. The name may refer to either the old or the new file.
pub(crate) fn replace_by_part(path: &Path, bytes: u64) -> io::Result<()> {
    let part = path.with_extension("tmp");
    let mut file = File::create(&part)?;
    io::copy(&mut File::open(path)?.take(bytes), &mut file)?;
    publish(&file, &part, path)
}

/// Syncs a file that was written at `part`, renames it to `path` and syncs the directory.
pub(crate) fn publish(file: &File, part: &Path, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    fs::rename(part, path)?;
    path.parent().map_or(Ok(()), sync_directory)
}

/// Makes what was created, renamed or removed in a directory durable.
///
/// # Errors
/// As open(2) and fsync(2).
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}
