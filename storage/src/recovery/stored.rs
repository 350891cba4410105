//! Finds the journal entries that their segments already have. Shell.
//!
//! Most have been flushed, or were part of a later direct write. They lie scattered between the direct writes, so writing
//! them again would take a read and a small write for each.

use std::io;
use std::path::Path;

use crate::journal::format::EntryHeader;
use crate::log::directory;
use crate::units::{page_ceil, page_floor, to_usize};
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{FileOptions, Ring};

/// One read covers the entries that end within this distance.
const READ_BYTES_MAX: u64 = 128 * 1024;

/// Takes the bytes out of the first entries of each segment, as far as the disk has them. The segments must still be synced.
pub(super) async fn clear_stored(
    ring: &Ring,
    pool: &ExtentPool,
    dir: &Path,
    appends: &mut [(EntryHeader, Option<ExtentSlice>)],
) {
    for entries in appends.chunk_by_mut(|(a, _), (b, _)| a.segment_base == b.segment_base) {
        let path = directory::segment_path(dir, entries[0].0.segment_base);
        // What cannot be read is written, and that reports any error.
        drop(clear_of_segment(ring, pool, &path, entries).await);
    }
}

async fn clear_of_segment(
    ring: &Ring,
    pool: &ExtentPool,
    path: &Path,
    mut entries: &mut [(EntryHeader, Option<ExtentSlice>)],
) -> io::Result<()> {
    let file = ring.open(path, FileOptions::READ.direct()).await?;
    if !file.is_direct() {
        return Ok(()); // the page cache may have bytes whose write has failed
    }
    while let [(first, _), later @ ..] = &*entries {
        let start = page_floor(first.byte_position);
        let is_near = |header: &EntryHeader| {
            header.byte_position >= start && header.end_position() <= start + READ_BYTES_MAX
        };
        let count = 1 + later
            .iter()
            .take_while(|(header, _)| is_near(header))
            .count();
        let (near, rest) = entries.split_at_mut(count);
        let len = to_usize(page_ceil(near[count - 1].0.end_position()) - start);
        let stored = ring.read_at(&file, pool.allocate(len), len, start).await?;
        for (header, bytes) in near {
            let range =
                to_usize(header.byte_position - start)..to_usize(header.end_position() - start);
            if stored.as_slice().get(range) != bytes.as_deref() {
                return Ok(());
            }
            *bytes = None;
        }
        entries = rest;
    }
    Ok(())
}
