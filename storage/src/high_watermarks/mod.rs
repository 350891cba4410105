//! The files `high-watermarks.<shard>`: what a shard knew to be committed of its replicated partitions. Shell; `format` has
//! the lines.
//!
//! A checkpoint is checked against the log when it is used ([`crate::log::Log::restore_high_watermark`]). A missing, corrupt or
//! stale line therefore only lowers the high watermark, unless it is above the log: that log has lost committed records.

mod format;

use std::collections::BTreeMap;
use std::io;

use protocol::partition_id::PartitionId;

pub use self::format::{Checkpoint, Committed};
use crate::log::writing::disk::write_file_over;
use crate::store::Store;

const PREFIX: &str = "high-watermarks.";

/// Checkpoints by topic id and partition.
pub type Checkpoints = BTreeMap<PartitionId, Checkpoint>;

/// Adds the wanted partitions from the files of all shards in a store's directory: the number of shards may have changed.
/// The shard's own file is added whole, so that [`write()`] keeps the lines that their new owners have not written yet.
/// Returns the highest sequence of all lines, wanted or not.
///
/// # Errors
/// The directory or one of the files cannot be read.
pub fn read(
    store: &Store,
    is_wanted: impl Fn(PartitionId) -> bool,
    checkpoints: &mut Checkpoints,
) -> io::Result<u64> {
    let data_dir = &store.options.data_dir;
    let mut last_sequence = 0;
    for entry in store.ring.list_dir(data_dir)? {
        let shard = entry.name().strip_prefix(PREFIX);
        let Some(Ok(shard)) = shard.map(str::parse::<u32>) else {
            continue;
        };
        let is_own_file = shard == store.options.shard;
        let path = data_dir.join(entry.name());
        let bytes = store.ring.read_file(&path)?;
        let mut corrupt_lines = 0_usize;
        for line in String::from_utf8_lossy(&bytes).lines() {
            let Some((id, found)) = Checkpoint::from_line(line) else {
                corrupt_lines += 1;
                continue;
            };
            last_sequence = last_sequence.max(found.sequence);
            if is_own_file || is_wanted(id) {
                let known = checkpoints.entry(id).or_insert(found);
                *known = known.newest(found);
            }
        }
        if corrupt_lines > 0 {
            let file = path.display();
            tracing::warn!(%file, corrupt_lines, "ignored corrupt high watermark checkpoints");
        }
    }
    Ok(last_sequence)
}

/// Durably replaces the file of a store's shard with lines of [`Checkpoint::to_line`]. One call at a time.
///
/// # Errors
/// The file cannot be written; the old one or the new one is there.
pub async fn write(store: &Store, lines: &str) -> io::Result<()> {
    let data_dir = &store.options.data_dir;
    let name = format!("{PREFIX}{}", store.options.shard);
    let unfinished = data_dir.join(format!("{name}.tmp"));
    let path = data_dir.join(name);
    let bytes = lines.as_bytes();
    write_file_over(&store.ring, &store.pool, &unfinished, &path, bytes).await?;
    store.ring.sync_dir(data_dir).await
}
