//! Checks at startup that the data and metadata directories belong to this broker and to each other. Shell
//! around one rule, `validate`. Nothing is written before it passes, so a rejected directory is left unchanged.
//!
//! The broker would lose track of existing partitions if it started with an empty metadata log, or with another
//! node's. Typical causes are an unmounted disk, a partial backup and swapped disks.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use config::Settings;

use crate::format::bootstrap::BOOTSTRAP;
use crate::format::meta_properties::{MetaProperties, MetaPropertiesError};
use crate::log::checkpoint;
use crate::log::metadata_log::{BOOTSTRAP_SNAPSHOT, DIRECTORY};

/// Files that Apache Kafka leaves in a data directory, and Millrace does not.
const KAFKA_FILES: [&str; 4] = [
    "recovery-point-offset-checkpoint",
    "log-start-offset-checkpoint",
    "replication-offset-checkpoint",
    ".kafka_cleanshutdown",
];
/// The first file that Millrace creates in a data directory.
const FORMAT_MARKER: &str = "format.version";
/// Files that Millrace creates in a directory that it serves from. An operator creates an empty `inventory` to
/// confirm that the partitions are permanently lost.
const MILLRACE_FILES: [&str; 2] = ["journal-0", "inventory"];

/// Why startup rejects its directories.
#[derive(Debug, thiserror::Error)]
pub enum DataDirsError {
    #[error(
        "{} is a data directory of Apache Kafka; it was left unchanged. Give Millrace its own directory (log.dirs, \
         metadata.log.dir, or --data DIR). To migrate, join Kafka's KRaft cluster with process.roles=broker and reassign \
         the partitions, or copy the topics with MirrorMaker 2", path.display()
    )]
    Kafka { path: PathBuf },
    #[error(
        "{} has partitions ({partition} is one), but {} has no metadata log that knows them: is a disk not mounted, is \
         metadata.log.dir not set as it was, or is a part of a backup missing? Bring {DIRECTORY} and meta.properties back \
         there. To begin without these records, move the partitions' directories and each meta.properties away", data.display(), metadata.display()
    )]
    NoMetadata {
        data: PathBuf,
        partition: String,
        metadata: PathBuf,
    },
    #[error(
        "{} has no metadata log, but {} has one: metadata.log.dir has changed. Move {DIRECTORY} and meta.properties to \
         the new location, or set metadata.log.dir as it was", metadata.display(), data.display()
    )]
    Moved { data: PathBuf, metadata: PathBuf },
    #[error(
        "{} has a metadata log, but {} has never been a data directory: is a disk not mounted? When its records are \
         permanently lost, create an empty file `inventory` there, and the topics begin again without them",
        metadata.display(), data.display()
    )]
    NoData { data: PathBuf, metadata: PathBuf },
    #[error(
        "{} belongs to other metadata than {} has (directory.id in their meta.properties): were two disks swapped? If \
         they do belong together, remove {}/meta.properties", data.display(), metadata.display(), data.display()
    )]
    Swapped { data: PathBuf, metadata: PathBuf },
    #[error(
        "{} belongs to a cluster, but this node has no metadata log: is a disk not mounted, or has process.roles changed? To \
         join that cluster, list its controllers in controller.quorum.bootstrap.servers and run millrace storage format \
         --no-initial-controllers. To create a new cluster, empty all log directories", path.display()
    )]
    MetadataLost { path: PathBuf },
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    Identity {
        path: PathBuf,
        source: MetaPropertiesError,
    },
}

/// Which implementation wrote a directory's metadata log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum MetadataWriter {
    /// There is none, or it is empty.
    #[default]
    Absent,
    Millrace,
    Kafka,
}

/// The result of inspecting a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Inspection {
    /// One of its partitions, if there are any.
    partition: Option<String>,
    metadata: MetadataWriter,
    /// A Millrace startup has at least begun with this directory.
    is_marked: bool,
    /// Millrace has served from it.
    has_served: bool,
    /// It contains files that only Apache Kafka writes.
    has_kafka_files: bool,
}

/// Why `validate` rejects the directories.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Rejection {
    KafkaData,
    KafkaMetadata,
    NoMetadata { partition: String },
    Moved,
    NoData,
}

/// Decides whether the broker may start. `metadata` is `None` if the metadata log is in the data directory.
fn validate(data: &Inspection, metadata: Option<&Inspection>) -> Result<(), Rejection> {
    if data.has_kafka_files && !data.has_served {
        return Err(Rejection::KafkaData);
    }
    match metadata.unwrap_or(data).metadata {
        MetadataWriter::Kafka => return Err(Rejection::KafkaMetadata),
        MetadataWriter::Millrace if metadata.is_some() && !data.is_marked => {
            return Err(Rejection::NoData);
        }
        MetadataWriter::Millrace => return Ok(()),
        MetadataWriter::Absent => {}
    }
    match &data.partition {
        _ if data.has_kafka_files => Err(Rejection::KafkaData),
        _ if data.metadata == MetadataWriter::Millrace => Err(Rejection::Moved),
        Some(partition) => Err(Rejection::NoMetadata {
            partition: partition.clone(),
        }),
        None => Ok(()),
    }
}

/// The directory whose `meta.properties` identifies the node.
pub fn identity_directory(settings: &Settings) -> &Path {
    if settings.cluster.has_controller {
        &settings.metadata_dir
    } else {
        &settings.data_dir
    }
}

/// The directories in which the node keeps records or metadata. One may be listed twice.
pub fn in_use(settings: &Settings) -> Vec<PathBuf> {
    let mut all = settings.log_dirs.clone();
    let identity = identity_directory(settings);
    if !all.iter().any(|path| path == identity) {
        all.push(identity.to_owned());
    }
    all
}

/// Those of [`in_use`] that have no `meta.properties`. A directory that cannot be read has failed instead. One that
/// Millrace has used gets the file again at startup, unless it identifies the node.
pub fn unformatted(settings: &Settings) -> Vec<PathBuf> {
    let mut all = in_use(settings);
    all.retain(|path| {
        matches!(identity(path), Ok(None))
            && (is_same(path, identity_directory(settings)) || !is_marked(path))
    });
    all
}

/// Makes every check of this module that applies to the node's roles. Read-only.
///
/// # Errors
/// The directories are rejected or unreadable. The message of a rejection gives the remedy.
pub fn check_all(settings: &Settings) -> Result<(), DataDirsError> {
    if !settings.cluster.has_controller {
        return check_broker_only(&settings.data_dir);
    }
    check(&settings.data_dir, &settings.metadata_dir)?;
    let mut additional = settings.additional_dirs().iter();
    additional.try_for_each(|path| check_additional(path, &settings.metadata_dir))
}

/// Rejects directories that belong to Apache Kafka or another broker, or that do not belong together.
/// Read-only.
///
/// # Errors
/// The directories are rejected or unreadable. The message of a rejection gives the remedy.
pub fn check(data: &Path, metadata: &Path) -> Result<(), DataDirsError> {
    let found = |path: &Path| {
        inspect(path).map_err(|source| DataDirsError::Io {
            path: path.to_owned(),
            source,
        })
    };
    let data_state = found(data)?;
    let metadata_state = if is_same(data, metadata) {
        None
    } else {
        Some(found(metadata)?)
    };
    let (data, metadata) = (data.to_owned(), metadata.to_owned());
    match validate(&data_state, metadata_state.as_ref()) {
        // A data directory that has never served adopts any metadata.
        Ok(()) if metadata_state.is_some() && data_state.has_served => {
            check_identity(&data, &metadata)
        }
        Ok(()) => Ok(()),
        Err(Rejection::KafkaData) => Err(DataDirsError::Kafka { path: data }),
        Err(Rejection::KafkaMetadata) => Err(DataDirsError::Kafka { path: metadata }),
        Err(Rejection::NoMetadata { partition }) => Err(DataDirsError::NoMetadata {
            data,
            partition,
            metadata,
        }),
        Err(Rejection::Moved) => Err(DataDirsError::Moved { data, metadata }),
        Err(Rejection::NoData) => Err(DataDirsError::NoData { data, metadata }),
    }
}

/// Rejects an Apache Kafka data directory on a broker-only node, which has no metadata log. The cluster id and
/// node id are checked separately. Read-only.
///
/// # Errors
/// The directory is Kafka's, or cannot be read.
pub fn check_broker_only(data: &Path) -> Result<(), DataDirsError> {
    let path = data.to_owned();
    match inspect(data) {
        Ok(found) if found.has_kafka_files && !found.has_served => {
            Err(DataDirsError::Kafka { path })
        }
        Ok(found) if found.partition.is_some() && matches!(identity(data), Ok(None)) => {
            tracing::warn!(
                directory = %path.display(),
                "meta.properties is missing, so the directory gets a new id and its replicas count as lost; \
                 restore the file if a partition has no other replica"
            );
            Ok(())
        }
        Ok(_) => Ok(()),
        Err(source) => Err(DataDirsError::Io { path, source }),
    }
}

/// Rejects an additional log directory that holds Millrace partitions when there is no metadata log.
fn check_additional(additional: &Path, metadata: &Path) -> Result<(), DataDirsError> {
    let partition = inspect(additional)
        .ok()
        .filter(|found| found.has_served)
        .and_then(|found| found.partition);
    match partition
        .filter(|_| inspect(metadata).is_ok_and(|found| found.metadata == MetadataWriter::Absent))
    {
        Some(partition) => Err(DataDirsError::NoMetadata {
            data: additional.to_owned(),
            partition,
            metadata: metadata.to_owned(),
        }),
        None => Ok(()),
    }
}

/// Whether a directory has a metadata log that is not empty.
pub fn has_metadata_log(path: &Path) -> bool {
    metadata_writer(&path.join(DIRECTORY)).is_ok_and(|writer| writer != MetadataWriter::Absent)
}

/// For a node that would create a cluster without being told to. Read-only.
///
/// # Errors
/// A log directory has a cluster id, and was formatted or served from. An interrupted first startup leaves only the id.
pub fn check_unused(settings: &Settings) -> Result<(), DataDirsError> {
    let belongs_to_cluster = |path: &&PathBuf| {
        let has = |name: &&str| path.join(name).exists();
        matches!(identity(path), Ok(Some(_))) && (has(&BOOTSTRAP) || MILLRACE_FILES.iter().any(has))
    };
    match settings.log_dirs.iter().find(belongs_to_cluster) {
        Some(path) => Err(DataDirsError::MetadataLost { path: path.clone() }),
        None => Ok(()),
    }
}

/// Whether two paths lead to one directory.
pub fn is_same(one: &Path, other: &Path) -> bool {
    one == other
        || matches!((one.canonicalize(), other.canonicalize()), (Ok(one), Ok(other)) if one == other)
}

/// Compares directory ids. With a separate metadata directory, the data directory has a copy of its
/// `meta.properties`.
fn check_identity(data: &Path, metadata: &Path) -> Result<(), DataDirsError> {
    match (identity(data)?, identity(metadata)?) {
        (Some(data_identity), Some(metadata_identity))
            if data_identity.directory_id != metadata_identity.directory_id =>
        {
            Err(DataDirsError::Swapped {
                data: data.to_owned(),
                metadata: metadata.to_owned(),
            })
        }
        _ => Ok(()),
    }
}

/// Copies `meta.properties` from a separate metadata directory to the data directory, to record that they
/// belong together. Kafka's format tool gives each directory its own id.
///
/// # Errors
/// A file cannot be read or written.
pub fn copy_identity(data: &Path, metadata: &Path) -> Result<(), DataDirsError> {
    match identity(metadata)? {
        Some(metadata_identity) if identity(data)?.as_ref() != Some(&metadata_identity) => {
            metadata_identity
                .store(data)
                .map_err(|source| DataDirsError::Identity {
                    path: data.to_owned(),
                    source,
                })
        }
        _ => Ok(()),
    }
}

fn identity(path: &Path) -> Result<Option<MetaProperties>, DataDirsError> {
    MetaProperties::load(path).map_err(|source| DataDirsError::Identity {
        path: path.to_owned(),
        source,
    })
}

fn is_marked(path: &Path) -> bool {
    let has = |name: &&str| path.join(name).exists();
    has(&FORMAT_MARKER) || MILLRACE_FILES.iter().any(has)
}

fn inspect(path: &Path) -> io::Result<Inspection> {
    let has = |name: &&str| path.join(name).exists();
    let mut found = Inspection {
        is_marked: is_marked(path),
        has_served: MILLRACE_FILES.iter().any(has),
        has_kafka_files: KAFKA_FILES.iter().any(has),
        ..Inspection::default()
    };
    let entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == DIRECTORY {
            found.metadata = metadata_writer(&entry.path())?;
            found.has_kafka_files |= found.metadata == MetadataWriter::Kafka;
        } else if found.partition.is_none() && is_partition(&entry.path(), &name) {
            let metadata = fs::read_to_string(entry.path().join("partition.metadata"));
            // Millrace's file has a third line with a checksum.
            found.has_kafka_files |= metadata.is_ok_and(|text| text.lines().count() == 2);
            found.partition = Some(name);
        }
    }
    Ok(found)
}

/// Whether a directory is named like a partition and contains a segment or `partition.metadata`.
fn is_partition(path: &Path, name: &str) -> bool {
    let number = name.rsplit_once('-').map(|(_, number)| number);
    let is_named = number.is_some_and(|number| number.parse::<u32>().is_ok());
    is_named
        && fs::read_dir(path).is_ok_and(|mut entries| {
            entries.any(|entry| {
                entry.is_ok_and(|entry| {
                    let file = PathBuf::from(entry.file_name());
                    file == Path::new("partition.metadata")
                        || file.extension() == Some("log".as_ref())
                })
            })
        })
}

fn metadata_writer(directory: &Path) -> io::Result<MetadataWriter> {
    // Only Millrace writes `votedNode`.
    let vote = fs::read_to_string(directory.join("quorum-state")).unwrap_or_default();
    let has_kafka_files = vote.contains("\"leaderEpoch\"") && !vote.contains("\"votedNode\"");
    if has_kafka_files || directory.join("partition.metadata").exists() {
        return Ok(MetadataWriter::Kafka);
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let has_entries = name.ends_with(".log") && entry.metadata()?.len() > 0;
        let is_snapshot =
            checkpoint::parse_name(&name).is_some_and(|end| end != BOOTSTRAP_SNAPSHOT);
        if has_entries || is_snapshot {
            return Ok(MetadataWriter::Millrace);
        }
    }
    Ok(MetadataWriter::Absent)
}

/// Removes group and other permissions from the metadata, which holds SCRAM keys and dynamically configured
/// passwords.
///
/// # Errors
/// The files belong to another user.
pub fn restrict_permissions(metadata_dir: &Path) -> io::Result<()> {
    for path in [DIRECTORY, BOOTSTRAP].map(|name| metadata_dir.join(name)) {
        if let Ok(found) = fs::metadata(&path) {
            fs::set_permissions(
                &path,
                fs::Permissions::from_mode(found.permissions().mode() & !0o077),
            )?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use protocol::types::Uuid;

    use super::*;

    const KAFKA_VOTE: &str = r#"{"leaderId":1,"leaderEpoch":2,"votedId":-1,"data_version":1}"#;
    const MILLRACE_VOTE: &str = r#"{"leaderId":-1,"leaderEpoch":2,"votedId":1,"votedNode":"7"}"#;

    fn put(dir: &Path, files: &[(&str, &str)]) {
        for (name, text) in files {
            let path = dir.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }

    fn identity_text(directory_id: u128) -> String {
        let id = Uuid::from_u128(directory_id);
        format!("version=1\ncluster.id=c\nnode.id=1\ndirectory.id={id}\n")
    }

    /// A broker's directory with one partition, and its metadata log if wanted.
    fn fill(dir: &Path, has_metadata: bool) {
        let own = "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\ncrc32c: 00000000\n";
        put(
            dir,
            &[
                ("format.version", "Millrace data directory\nformat: 1\n"),
                ("journal-0", ""),
                ("orders-0/partition.metadata", own),
                ("orders-0/00000000000000000000.log", "records"),
            ],
        );
        if has_metadata {
            fill_metadata(dir);
        }
    }

    fn fill_metadata(dir: &Path) {
        let log = format!("{DIRECTORY}/00000000000000000000.log");
        let vote = format!("{DIRECTORY}/quorum-state");
        put(dir, &[(&log, "entries"), (&vote, MILLRACE_VOTE)]);
    }

    fn paths_below(dir: &Path) -> Vec<PathBuf> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                names.extend(paths_below(&path));
            }
            names.push(path);
        }
        names.sort();
        names
    }

    #[test]
    fn kafka_directories_are_rejected_and_left_unchanged() {
        let kafka_metadata = "version: 0\ntopic_id: rsFvfFTmQ0Kk2fPBXGkG5A";
        let vote = format!("{DIRECTORY}/quorum-state");
        for files in [
            vec![
                ("orders-0/partition.metadata", kafka_metadata),
                ("orders-0/0.log", ""),
            ],
            vec![("recovery-point-offset-checkpoint", "0\n0\n")],
            vec![(vote.as_str(), KAFKA_VOTE)],
            // An older Millrace release has already tried to start on it.
            vec![("format.version", ""), (vote.as_str(), KAFKA_VOTE)],
        ] {
            let folder = tempfile::tempdir().unwrap();
            let (dir, missing_dir) = (folder.path().join("kafka"), folder.path().join("none"));
            put(&dir, &[("meta.properties", &identity_text(1))]);
            put(&dir, &files);
            let before = paths_below(folder.path());
            let checked = [
                check(&dir, &dir),
                check(&dir, &missing_dir),
                check_broker_only(&dir),
            ];
            for rejected in checked {
                let rejected = rejected.unwrap_err().to_string();
                assert!(rejected.contains("Apache Kafka"), "{rejected}");
                assert!(rejected.contains("MirrorMaker"), "{rejected}");
            }
            assert_eq!(paths_below(folder.path()), before);
        }
    }

    #[test]
    fn an_unused_directory_formatted_by_kafka_is_accepted() {
        let folder = tempfile::tempdir().unwrap();
        let identity = identity_text(1);
        let files = [
            ("meta.properties", identity.as_str()),
            ("bootstrap.checkpoint", "x"),
        ];
        put(folder.path(), &files);
        check(folder.path(), folder.path()).unwrap();
    }

    #[test]
    fn partitions_without_their_metadata_are_not_served() {
        let folder = tempfile::tempdir().unwrap();
        let (data, metadata) = (folder.path().join("data"), folder.path().join("meta"));
        check(&data, &metadata).unwrap(); // a first start
        fill(&data, false);
        let missing = check(&data, &metadata).unwrap_err();
        assert_matches!(missing, DataDirsError::NoMetadata { .. });
        let missing = check(&data, &data).unwrap_err().to_string();
        assert!(missing.contains("orders-0"), "{missing}");
        fill_metadata(&metadata);
        check(&data, &metadata).unwrap();
    }

    #[test]
    fn a_moved_metadata_directory_and_a_missing_data_disk_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let (data, metadata) = (folder.path().join("data"), folder.path().join("meta"));
        fill(&data, true);
        check(&data, &data).unwrap();
        let moved = check(&data, &metadata).unwrap_err();
        assert_matches!(moved, DataDirsError::Moved { .. });
        let empty = folder.path().join("not mounted");
        let gone = check(&empty, &data).unwrap_err();
        assert_matches!(gone, DataDirsError::NoData { .. });
        put(&empty, &[("inventory", "")]);
        check(&empty, &data).unwrap();
    }

    #[test]
    fn swapped_disks_are_detected_by_directory_id() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        for (data, metadata, id) in [("d1", "m1", 1), ("d2", "m2", 2)] {
            fill(&at(data), false);
            fill_metadata(&at(metadata));
            put(&at(metadata), &[("meta.properties", &identity_text(id))]);
            check(&at(data), &at(metadata)).unwrap();
            copy_identity(&at(data), &at(metadata)).unwrap();
            check(&at(data), &at(metadata)).unwrap();
        }
        let swapped = check(&at("d1"), &at("m2")).unwrap_err();
        assert_matches!(swapped, DataDirsError::Swapped { .. });
    }

    #[test]
    fn a_symlink_is_the_same_directory() {
        let folder = tempfile::tempdir().unwrap();
        let (data, link) = (folder.path().join("data"), folder.path().join("link"));
        fill(&data, true);
        std::os::unix::fs::symlink(&data, &link).unwrap();
        assert!(is_same(&data, &link));
        check(&data, &link).unwrap();
    }
}
