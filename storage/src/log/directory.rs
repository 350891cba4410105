//! File names and small text formats of a partition directory. Pure.

use std::path::{Path, PathBuf};

use protocol::types::Uuid;

/// Holds the topic id, in Kafka's format.
pub(crate) const METADATA_FILE: &str = "partition.metadata";
/// Kafka's file of leader epochs.
pub(crate) const EPOCHS_FILE: &str = "leader-epoch-checkpoint";
/// Holds the log start offset.
pub(crate) const OFFSETS_FILE: &str = "partition.offsets";
/// A discarded snapshot file, which the next snapshot overwrites.
pub(crate) const SPARE_SNAPSHOT: &str = "spare.tmp";
/// The suffix of a directory that is being deleted.
pub(crate) const DELETED_SUFFIX: &str = "-delete";
/// The suffix, as in Kafka, of a directory that had a partition's name but belongs to another topic
/// that is not known to be deleted. It is removed only if the metadata log records that deletion.
pub(crate) const STRAY_SUFFIX: &str = "-stray";
/// The suffix of a replica directory that is no longer used because it was corrupt, incomplete or
/// reassigned.
pub(crate) const ASIDE_SUFFIX: &str = "-aside";
/// The suffix, as in Kafka, of a copy that is being made in another data directory.
pub(crate) const FUTURE_SUFFIX: &str = "-future";
/// The suffix of a directory whose log has moved to another data directory.
pub(crate) const MOVED_SUFFIX: &str = "-moved";
/// Prevents the broker from opening a partition while its files are being repaired.
pub(crate) const DAMAGED_FILE: &str = "damaged.txt";
/// The broker has found this replica corrupt, and has not yet replicated it again.
pub(crate) const CORRUPT_FILE: &str = "corrupt-replica";
/// In a directory that was set aside: the epoch of the leader from which the new copy began.
pub(crate) const ASIDE_EPOCH_FILE: &str = "aside-epoch";
/// The unfinished copy of a corrupt segment. Its suffix makes an open remove it, and a move skip it.
pub(crate) const SEGMENT_COPY_FILE: &str = "segment.copy.deleted";
/// Of the file in which a directory that is set aside keeps the journal entries that recovery could not replay.
pub(crate) const SALVAGE_EXTENSION: &str = "salvage";
/// The temporary name of the metadata file.
pub(crate) const UNFINISHED_METADATA: &str = "partition.tmp";

/// Returns `<data dir>/<topic>-<partition>`. If that could collide with one of the store's own
/// files, `%` is added, which is illegal in topic names.
pub(crate) fn partition_path(data_dir: &Path, topic: &str, partition: i32) -> PathBuf {
    let is_ours = matches!(topic, "journal" | "reserve") || topic.starts_with("salvage-");
    let sign = if is_ours { "%" } else { "" };
    data_dir.join(format!("{topic}{sign}-{partition}"))
}

/// The new name of a partition directory that is renamed for deletion or set aside.
pub(crate) fn displaced_path(partition: &Path, now_ms: i64, suffix: &str) -> PathBuf {
    with_suffix(partition, &format!(".{now_ms:x}{suffix}"))
}

/// The original name of a renamed directory. Kafka's names of this kind have 32 digits and do not
/// match.
pub(crate) fn name_before(displaced: &str, suffix: &str) -> Option<String> {
    let (partition, time) = displaced.strip_suffix(suffix)?.rsplit_once('.')?;
    let is_time = i64::from_str_radix(time, 16).is_ok_and(|ms| format!("{ms:x}") == time);
    (is_time && partition_in(partition).is_some()).then(|| partition.to_owned())
}

/// Parses the partition number from a directory name.
pub(crate) fn partition_in(name: &str) -> Option<i32> {
    let (_, partition) = name.rsplit_once('-')?;
    let number: i32 = partition.parse().ok()?;
    (number >= 0 && number.to_string() == partition).then_some(number)
}

/// Whether a file in a partition directory has a name that the log uses. Any other file does not
/// belong to the log.
pub(crate) fn is_own_file(name: &str) -> bool {
    let suffixes = [
        CLEANED_SUFFIX,
        SWAP_SUFFIX,
        DELETED_FILE_SUFFIX,
        REPAIRED_SUFFIX,
    ];
    let whole = suffixes.iter().find_map(|suffix| name.strip_suffix(suffix));
    let whole = whole.unwrap_or(name);
    let small = [
        METADATA_FILE,
        UNFINISHED_METADATA,
        OFFSETS_FILE,
        EPOCHS_FILE,
        "leader-epoch-checkpoint.tmp",
        SPARE_SNAPSHOT,
        DAMAGED_FILE,
        CORRUPT_FILE,
        "corrupt-replica.tmp",
        ASIDE_EPOCH_FILE,
        "aside-epoch.tmp",
        "incomplete-replica.tmp",
        crate::log::repair::incomplete::FILE,
    ];
    let extensions = [
        "log",
        "index",
        "txnindex",
        "snapshot",
        "staged",
        SALVAGE_EXTENSION,
        "new",
        "tmp",
    ];
    let is_of_offset = |extension: &&str| offset_in(whole, extension).is_some();
    name == SEGMENT_COPY_FILE || small.contains(&whole) || extensions.iter().any(is_of_offset)
}

pub(crate) fn segment_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(format!("{base_offset:020}.log"))
}

pub(crate) fn index_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(format!("{base_offset:020}.index"))
}

/// Kafka's file of a segment's aborted transactions; there is none when none was aborted.
pub(crate) fn txn_index_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(format!("{base_offset:020}.txnindex"))
}

pub(crate) fn snapshot_path(dir: &Path, end_offset: i64) -> PathBuf {
    dir.join(format!("{end_offset:020}.snapshot"))
}

/// A snapshot that takes effect once the log starts at its offset.
pub(crate) fn staged_path(dir: &Path, end_offset: i64) -> PathBuf {
    dir.join(format!("{end_offset:020}.staged"))
}

/// The journal entries of a log that is set aside, up to an offset.
pub(crate) fn salvage_path(dir: &Path, end_offset: i64) -> PathBuf {
    dir.join(format!("{end_offset:020}.{SALVAGE_EXTENSION}"))
}

/// Every file that a segment may have.
pub(crate) fn segment_files(dir: &Path, base_offset: i64) -> [PathBuf; 3] {
    [
        segment_path(dir, base_offset),
        index_path(dir, base_offset),
        txn_index_path(dir, base_offset),
    ]
}

/// The name of a compacted segment's file before the swap is committed.
pub(crate) fn cleaned(path: &Path) -> PathBuf {
    with_suffix(path, CLEANED_SUFFIX)
}

/// The name of a compacted segment's file once it replaces the original segments.
pub(crate) fn swap(path: &Path) -> PathBuf {
    with_suffix(path, SWAP_SUFFIX)
}

/// The suffix of a compacted segment's file before the swap is committed.
pub(crate) const CLEANED_SUFFIX: &str = ".cleaned";
/// The suffix of a compacted segment's file once it replaces the original segments.
pub(crate) const SWAP_SUFFIX: &str = ".swap";
/// The suffix of a file that is waiting to be removed.
pub(crate) const DELETED_FILE_SUFFIX: &str = ".deleted";
/// The suffix of a repaired file before it replaces the original.
pub(crate) const REPAIRED_SUFFIX: &str = ".repaired";

/// The name of a file that only waits to be removed.
pub(crate) fn deleted_file(path: &Path) -> PathBuf {
    with_suffix(path, DELETED_FILE_SUFFIX)
}

pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// The offset in the name of a file with this extension.
pub(crate) fn offset_in(name: &str, extension: &str) -> Option<i64> {
    let digits = name.strip_suffix(extension)?.strip_suffix('.')?;
    let all_digits = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| all_digits)
}

/// The text of a small file: its lines, and one with their checksum.
pub(crate) fn with_checksum(fields: &str) -> String {
    let crc = crc32c::crc32c(fields.as_bytes());
    format!("{fields}crc32c: {crc:08x}\n")
}

/// Encodes Kafka's `partition.metadata`, followed by a checksum. A directory of another topic gets
/// renamed, so a corrupt id must not be mistaken for another topic's.
pub(crate) fn metadata_text(topic_id: Uuid) -> String {
    with_checksum(&format!("version: 0\ntopic_id: {topic_id}\n"))
}

/// The topic id in a `partition.metadata`; Kafka's own has no checksum.
pub(crate) fn topic_id_in(text: &str) -> Option<Uuid> {
    let mut lines = text.lines();
    if lines.next()?.trim() != "version: 0" {
        return None;
    }
    let topic_id = lines.next()?.strip_prefix("topic_id:")?.trim();
    let topic_id = topic_id.parse().ok()?;
    let is_whole = lines.next().is_none() || text == metadata_text(topic_id);
    is_whole.then_some(topic_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kafkas() {
        let dir = partition_path(Path::new("/data"), "orders", 3);
        assert_eq!(dir, Path::new("/data/orders-3"));
        assert_eq!(
            segment_path(&dir, 42),
            Path::new("/data/orders-3/00000000000000000042.log")
        );
        assert_eq!(offset_in("00000000000000000042.log", "log"), Some(42));
        assert_eq!(offset_in("00000000000000000042.index", "log"), None);
        assert_eq!(offset_in("42.log", "log"), None);
        assert_eq!(offset_in("-0000000000000000042.log", "log"), None);
    }

    #[test]
    fn only_our_own_names_are_taken_for_deleted_or_set_aside() {
        let partition = Path::new("/data/a.b-12");
        for suffix in [DELETED_SUFFIX, STRAY_SUFFIX] {
            let displaced = displaced_path(partition, 0x18c_0000_0000, suffix);
            let name = displaced.file_name().unwrap().to_str().unwrap();
            assert_eq!(name_before(name, suffix).as_deref(), Some("a.b-12"));
        }
        for name in [
            "orders-0.0123456789abcdef0123456789abcdef-delete", // Kafka's
            "notes-delete",
            "photos.2020-delete",
            "orders-x.18c00000000-delete",
            "orders-0",
        ] {
            assert_eq!(name_before(name, DELETED_SUFFIX), None, "{name}");
        }
    }

    #[test]
    fn log_files_are_distinguished_from_other_files() {
        let dir = Path::new("");
        let mut own: Vec<PathBuf> = segment_files(dir, 7).into();
        own.extend([snapshot_path(dir, 7), cleaned(&own[0]), swap(&own[1])]);
        own.extend([deleted_file(&own[2]), own[1].with_extension("tmp")]);
        own.extend([METADATA_FILE, OFFSETS_FILE, EPOCHS_FILE].map(PathBuf::from));
        own.extend([OFFSETS_FILE, EPOCHS_FILE].map(|name| Path::new(name).with_extension("tmp")));
        for path in own {
            assert!(is_own_file(path.to_str().unwrap()), "{}", path.display());
        }
        for name in [
            "",
            "README",
            "7.log",
            "notes.deleted",
            "00000000000000000007.timeindex",
        ] {
            assert!(!is_own_file(name), "{name}");
        }
    }

    #[test]
    fn no_partition_has_the_name_of_a_journal() {
        let data_dir = Path::new("/data");
        for topic in ["journal", "reserve", "salvage-3"] {
            let path = partition_path(data_dir, topic, 77);
            assert_eq!(path, data_dir.join(format!("{topic}%-77")));
            assert!(!crate::recovery::is_journal(&path), "{topic}");
        }
        for topic in ["journals", "salvage", "journal-1"] {
            let path = partition_path(data_dir, topic, 77);
            assert_eq!(path, data_dir.join(format!("{topic}-77")));
            assert!(!crate::recovery::is_journal(&path), "{topic}");
        }
    }

    #[test]
    fn the_topic_id_round_trips() {
        let id = Uuid::from_bytes([9; 16]);
        assert_eq!(topic_id_in(&metadata_text(id)), Some(id));
        assert_eq!(topic_id_in("version: 1\ntopic_id: x"), None);
        assert_eq!(topic_id_in(""), None);
        let kafkas = format!("version: 0\ntopic_id: {id}");
        assert_eq!(topic_id_in(&kafkas), Some(id));
    }

    #[test]
    fn a_changed_topic_id_is_none() {
        let written = metadata_text(Uuid::from_bytes([9; 16]));
        for at in 0..written.len() - 1 {
            let mut changed = written.clone().into_bytes();
            changed[at] ^= 2;
            let changed = String::from_utf8(changed).unwrap();
            assert_eq!(topic_id_in(&changed), None, "{changed}");
        }
    }
}
