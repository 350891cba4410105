//! The inventory of a data directory: the partitions that have, or had, a segment. Pure; a shard's
//! `store` appends to it, and `recovery` reads and rewrites it.
//!
//! A lost partition directory leaves no evidence of its records, so opening the log would silently
//! create an empty one. The metadata log does not know which partitions were ever written to, and
//! the journal drops entries once they are in a segment. A partition is therefore listed here,
//! durably and only once, after its first segment has been created and before anything in it counts
//! as written. It is removed when its topic is deleted. A listed partition without files is not
//! opened.
//!
//! `inventory` holds the state at the last startup. Each shard appends its changes to
//! `inventory.<shard>`, which the next startup merges. Both consist of checksummed lines:
//!
//! ```text
//! + <topic id> <partition> <topic> <crc32c>     listed
//! - <topic id> <partition> <topic> <crc32c>     taken off the list
//! ```
//!
//! A partition that is removed and immediately listed again has been truncated, which invalidates
//! the notes that the last startup kept for it.
//!
//! A partition that has moved between shards has lines in several files, which have no order. But
//! they were written alternately, so if one file ends by listing it and another by removing it, it is
//! listed if it has more listings than removals. It is also listed then if it has files.
//!
//! An invalid line was torn by a power failure or is corrupt. Startup then lists the partitions
//! that it finds on disk in addition to the valid lines. It does the same if the file is missing,
//! as in a directory of an older version. A lost line loses no data, only the knowledge that the
//! partition must exist.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::partition_id::PartitionId;

use crate::log::LogId;
use crate::log::opening::tail_scan::DurableEnd;

/// The file written at startup. The shards' files add a suffix to this name.
pub(crate) const FILE: &str = "inventory";

/// A listed partition, as found at startup.
#[derive(Debug, Clone, Copy)]
pub struct ListedPartition {
    pub id: PartitionId,
    /// The durable end according to the journals, until the partition's own files record it.
    pub(crate) noted: Option<DurableEnd>,
}

/// What a line does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Listed,
    Removed,
}

/// The file that a shard appends to.
pub(crate) fn shard_path(data_dir: &Path, shard: u32) -> PathBuf {
    data_dir.join(format!("{FILE}.{shard}"))
}

/// Whether this is the name of a shard's inventory file.
pub(crate) fn is_of_shard(name: &str) -> bool {
    let shard = name
        .strip_prefix(FILE)
        .and_then(|rest| rest.strip_prefix('.'));
    shard.is_some_and(|shard| shard.parse::<u32>().is_ok())
}

/// Encodes a line, including the newline.
pub(crate) fn line(change: Change, id: &LogId) -> String {
    let sign = match change {
        Change::Listed => '+',
        Change::Removed => '-',
    };
    let fields = format!("{sign} {} {} {}", id.topic_id, id.partition, id.topic);
    let crc = crc32c::crc32c(fields.as_bytes());
    format!("{fields} {crc:08x}\n")
}

/// Parses a line; returns `None` if it is incomplete or corrupt.
fn parse(line: &str) -> Option<(Change, LogId)> {
    let mut fields = line.split(' ');
    let change = match fields.next()? {
        "+" => Change::Listed,
        "-" => Change::Removed,
        _ => return None,
    };
    let id = LogId {
        topic_id: fields.next()?.parse().ok()?,
        partition: fields.next()?.parse().ok()?,
        topic: Arc::from(fields.next()?),
    };
    (format!("{line}\n") == self::line(change, &id)).then_some((change, id))
}

/// Which other files may have lines of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OtherFiles {
    None,
    OfStartup,
    OfShards,
}

/// A shard's file without the lines that later ones cancel.
#[derive(Debug, Default)]
pub(crate) struct CompactedFile<'a> {
    removed: BTreeMap<PartitionId, &'a str>,
    listed: BTreeMap<PartitionId, &'a str>,
    /// All lines of the partitions that came from other shards, because startup counts them.
    adopted: String,
}

impl<'a> CompactedFile<'a> {
    /// Takes the next line, with its newline. Returns `None` if it is invalid, because the next startup must see that.
    pub(crate) fn add(
        &mut self,
        line: &'a str,
        other_files: impl Fn(PartitionId) -> OtherFiles,
    ) -> Option<()> {
        let (change, id) = parse(line.strip_suffix('\n')?)?;
        let id = id.partition_id();
        let other_files = other_files(id);
        if other_files == OtherFiles::OfShards {
            self.adopted.push_str(line);
        } else if change == Change::Listed {
            self.listed.insert(id, line);
        } else {
            self.listed.remove(&id);
            if other_files == OtherFiles::OfStartup {
                self.removed.insert(id, line);
            }
        }
        Some(())
    }

    pub(crate) fn into_text(self) -> String {
        self.removed
            .into_values()
            .chain(self.listed.into_values())
            .chain([self.adopted.as_str()])
            .collect()
    }
}

/// The listed partitions, with their topics' names.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    pub(crate) listed: BTreeMap<PartitionId, Arc<str>>,
    /// Partitions that were removed from the list, even if they were listed again later.
    pub(crate) removed: BTreeSet<PartitionId>,
    /// The last change of each partition in the shards' files so far.
    last_changes: BTreeMap<PartitionId, Change>,
    /// The listings minus the removals of each partition in those files, and one more if it was listed before them.
    balances: BTreeMap<PartitionId, i64>,
    /// Partitions for which the files of two shards end with different changes. Their balances decide.
    pub(crate) disputed: BTreeSet<PartitionId>,
}

impl Inventory {
    /// Applies the lines of a file. Returns whether all of them are valid.
    pub(crate) fn add_lines(&mut self, file: &[u8]) -> bool {
        let text = String::from_utf8_lossy(file);
        let mut is_whole = text.is_empty() || text.ends_with('\n');
        for line in text.lines() {
            match parse(line) {
                Some((Change::Listed, id)) => self.list(&id),
                Some((Change::Removed, id)) => {
                    self.listed.remove(&id.partition_id());
                    self.removed.insert(id.partition_id());
                }
                None => is_whole = false,
            }
        }
        is_whole
    }

    /// Like [`Self::add_lines`], for the file of a shard. The result does not depend on the order of these files.
    pub(crate) fn add_shard_lines(&mut self, file: &[u8]) -> bool {
        let text = String::from_utf8_lossy(file);
        let mut last = BTreeMap::new();
        for (change, log) in text.lines().filter_map(parse) {
            let id = log.partition_id();
            let was_listed = self.listed.contains_key(&id);
            *self.balances.entry(id).or_insert_with(|| was_listed.into()) += match change {
                Change::Listed => 1,
                Change::Removed => -1,
            };
            last.insert(id, (change, log));
        }
        let is_whole = self.add_lines(file);
        for (id, (change, log)) in last {
            if *self.last_changes.entry(id).or_insert(change) != change {
                self.disputed.insert(id);
            }
            if !self.disputed.contains(&id) {
                continue;
            }
            if self.balances[&id] > 0 {
                self.list(&log);
            } else {
                self.listed.remove(&id);
            }
        }
        is_whole
    }

    pub(crate) fn list(&mut self, id: &LogId) {
        let topic = Arc::clone(&id.topic);
        self.listed.insert(id.partition_id(), topic);
    }

    /// The listed partitions, in the order of their ids.
    pub(crate) fn ids(&self) -> impl Iterator<Item = LogId> {
        self.listed.iter().map(|(id, topic)| LogId {
            topic_id: id.topic_id,
            topic: Arc::clone(topic),
            partition: id.index,
        })
    }

    /// Encodes the inventory as a file.
    pub(crate) fn to_text(&self) -> String {
        self.ids().map(|id| line(Change::Listed, &id)).collect()
    }
}

#[cfg(test)]
mod tests {

    use protocol::types::Uuid;

    use super::*;

    fn compacted(file: &str, other_files: fn(PartitionId) -> OtherFiles) -> Option<String> {
        let mut compacted = CompactedFile::default();
        for line in file.split_inclusive('\n') {
            compacted.add(line, other_files)?;
        }
        Some(compacted.into_text())
    }

    #[test]
    fn compaction_keeps_what_differs_from_the_state_at_startup() {
        use Change::{Listed, Removed};
        let text = |changes: &[(Change, i32)]| -> String {
            let id = |partition| LogId {
                topic_id: Uuid::from_u128(7),
                topic: "t".into(),
                partition,
            };
            changes
                .iter()
                .map(|(change, index)| line(*change, &id(*index)))
                .collect()
        };
        let file = text(&[
            (Listed, 2),
            (Removed, 0),
            (Listed, 0),
            (Removed, 1),
            (Listed, 3),
            (Removed, 2),
        ]);
        let left = text(&[(Removed, 0), (Removed, 1), (Listed, 0), (Listed, 3)]);
        let first_two_at_startup = |id: PartitionId| match id.index {
            0 | 1 => OtherFiles::OfStartup,
            _ => OtherFiles::None,
        };
        assert_eq!(compacted(&file, first_two_at_startup), Some(left));
        assert_eq!(compacted(file.trim_end(), |_| OtherFiles::None), None);
        assert_eq!(compacted(&file, |_| OtherFiles::OfShards), Some(file));
    }

    fn id(partition: i32) -> LogId {
        LogId {
            topic_id: Uuid::from_bytes([7; 16]),
            topic: Arc::from("orders"),
            partition,
        }
    }

    #[test]
    fn what_was_added_and_not_removed_is_listed() {
        let lines = [
            line(Change::Listed, &id(0)),
            line(Change::Listed, &id(3)),
            line(Change::Removed, &id(0)),
        ];
        let mut inventory = Inventory::default();
        assert!(inventory.add_lines(lines.concat().as_bytes()));
        assert_eq!(inventory.ids().collect::<Vec<_>>(), [id(3)]);
        let mut again = Inventory::default();
        assert!(again.add_lines(inventory.to_text().as_bytes()));
        assert_eq!(again.listed, inventory.listed);
    }

    #[test]
    fn a_corrupt_line_is_reported_and_the_others_are_used() {
        let text = [line(Change::Listed, &id(0)), line(Change::Listed, &id(1))].concat();
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[at] ^= 1;
            let mut inventory = Inventory::default();
            assert!(!inventory.add_lines(&changed), "byte {at}");
            assert!(
                inventory
                    .ids()
                    .all(|listed| listed == id(0) || listed == id(1))
            );
        }
        let mut inventory = Inventory::default();
        assert!(!inventory.add_lines(&text.as_bytes()[..text.len() - 1]));
        assert!(inventory.add_lines(b""));
    }

    #[test]
    fn only_shards_have_a_number() {
        let path = shard_path(Path::new("/data"), 12);
        assert!(is_of_shard(path.file_name().unwrap().to_str().unwrap()));
        for other in [FILE, "inventory.tmp", "inventory-0", "inventory."] {
            assert!(!is_of_shard(other), "{other}");
        }
    }

    #[test]
    fn the_order_of_the_shards_files_does_not_matter() {
        let log = |partition| LogId {
            topic_id: Uuid::from_u128(1),
            topic: Arc::from("orders"),
            partition,
        };
        let (removed, truncated) = (log(0), log(1));
        let first_owner = [&removed, &truncated].map(|id| line(Change::Listed, id));
        let second_owner = [
            line(Change::Removed, &removed),
            line(Change::Removed, &truncated),
            line(Change::Listed, &truncated),
        ];
        let files = [first_owner.concat(), second_owner.concat()];
        for order in [[0, 1], [1, 0]] {
            let mut inventory = Inventory::default();
            for shard in order {
                assert!(inventory.add_shard_lines(files[shard].as_bytes()));
            }
            assert_eq!(inventory.to_text(), line(Change::Listed, &truncated));
            assert_eq!(inventory.disputed, [removed.partition_id()].into());
        }
    }
}
