//! Fixes up the files when a log is opened, so that segments end where the log ends and indexes are
//! complete. Shell.

use crate::durable_file;
use crate::log::directory;
use crate::log::indexes::index::{self, Index};
use crate::log::opening::open::Scanned;
use crate::store::Store;
use runtime::ring::{FileOptions, Ring};
use std::io;
use std::path::Path;

/// Truncates a segment after its last batch, and returns whether that removed anything. It also
/// syncs what no recovery point covers, because a killed process may have left batches, or the
/// truncation itself, only in the page cache.
pub(in crate::log) async fn settle_segment(
    ring: &Ring,
    dir: &Path,
    segment: &Scanned,
    is_covered: bool,
) -> io::Result<bool> {
    let is_truncated = segment.file_bytes != segment.bytes;
    if !is_truncated && (is_covered || segment.bytes == 0) {
        return Ok(false);
    }
    if is_truncated {
        unseal_index(ring, dir, segment).await?;
    }
    let path = directory::segment_path(dir, segment.base_offset);
    make_durable(ring, &path, is_truncated.then_some(segment.bytes)).await?;
    Ok(is_truncated)
}

/// Removes the index entry that marks a segment as complete, if there is one. A power failure during
/// a truncation can leave the file with its old length and zeros after the new end, which recovery
/// takes for corruption in a complete segment.
async fn unseal_index(ring: &Ring, dir: &Path, segment: &Scanned) -> io::Result<()> {
    if Index::sealed_end(&segment.index_file, segment.base_offset, segment.file_bytes).is_none() {
        return Ok(());
    }
    let kept_bytes = (segment.stored_entries() - 1) * index::ENTRY_BYTES;
    let path = directory::index_path(dir, segment.base_offset);
    make_durable(ring, &path, Some(kept_bytes as u64)).await
}

/// Syncs a file, after truncating it to `truncate_at` if given. A hard-linked backup keeps all its
/// data.
pub(in crate::log) async fn make_durable(
    ring: &Ring,
    path: &Path,
    truncate_at: Option<u64>,
) -> io::Result<()> {
    let file = ring.open(path, FileOptions::WRITE).await?;
    if let Some(bytes) = truncate_at {
        if ring.has_other_name(&file) {
            return durable_file::replace_by_part(path, bytes);
        }
        ring.truncate(&file, bytes).await?;
    }
    ring.sync_all(&file).await
}

/// Rewrites a segment's index file unless it matches the scan, and returns whether it did. A sealed
/// segment has an `end_offset`.
pub(in crate::log) async fn settle_index(
    store: &Store,
    dir: &Path,
    segment: &Scanned,
    end_offset: Option<i64>,
) -> io::Result<bool> {
    let mut last_entries = segment.encode_index();
    if let Some(end_offset) = end_offset {
        last_entries.extend(segment.index.encode_end(end_offset, segment.base_offset));
    }
    if segment.index_file == last_entries {
        return Ok(false);
    }
    let path = directory::index_path(dir, segment.base_offset);
    let kept_bytes = segment.index.evicted_count() * index::ENTRY_BYTES;
    let (_only_one, mut bytes) = if kept_bytes > 0 {
        let only_one = store.file_work.rebuilding_index.acquire().await;
        (Some(only_one), store.ring.read_file(&path)?)
    } else {
        (None, Vec::new())
    };
    bytes.resize(kept_bytes, 0);
    bytes.extend(last_entries);
    store.write_file(&path, &bytes).await?;
    Ok(true)
}

/// Durably makes a segment's transaction index file match the scan, and returns whether the
/// directory needs a sync. Entries that a recovery point covers are already durable.
pub(in crate::log) async fn settle_aborted(
    store: &Store,
    dir: &Path,
    segment: &Scanned,
    is_covered: bool,
) -> io::Result<bool> {
    let ring = &store.ring;
    let bytes = segment.aborted.encode_from(0);
    let is_same = bytes == segment.aborted_file;
    if is_same && (is_covered || bytes.is_empty()) {
        return Ok(false);
    }
    let path = directory::txn_index_path(dir, segment.base_offset);
    if is_same {
        // A killed process may have left it in the page cache alone.
        let file = ring.open(&path, FileOptions::READ).await?;
        ring.sync_all(&file).await?;
    } else if bytes.is_empty() {
        ring.unlink(&path).await?;
    } else {
        store.write_file(&path, &bytes).await?;
    }
    Ok(true)
}
