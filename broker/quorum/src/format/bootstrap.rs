//! Reads and writes the files that `storage format` leaves for the first startup: the initial voters and the
//! bootstrap records. They are the same files as those of Apache Kafka's tool, apart from the file of an [`Intent`]. Shell.
//!
//! Up to Kafka 4.3 the records are in `bootstrap.checkpoint`. From 4.4 on they are in the first snapshot of the
//! metadata log, with the voters. Both layouts are read; the older one is written, which every release reads.

use std::path::Path;
use std::{fs, io};

use bytes::Bytes;
use controller::features::SUPPORTED;
use metadata::image::METADATA_VERSION;
use metadata::records::MetadataRecord;
use raft::Quorum;
use runtime::clock;
use storage::durable_file;

use crate::log::checkpoint::{self, CheckpointError, SnapshotContents};
use crate::log::markers;
use crate::log::metadata_log::{BOOTSTRAP_SNAPSHOT, DIRECTORY};

/// The file with the bootstrap records.
pub(crate) const BOOTSTRAP: &str = "bootstrap.checkpoint";

/// Why Millrace formatted a directory without voters. An empty file records it, since Kafka's files are the same for both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// `--no-initial-controllers`.
    Join,
    /// The node is the only static voter, or is standalone and has no controller listener.
    Lead,
}

impl Intent {
    const ALL: [Self; 2] = [Self::Join, Self::Lead];

    fn file_name(self) -> &'static str {
        match self {
            Self::Join => "formatted-to-join",
            Self::Lead => "formatted-to-lead",
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error("{file}: {source}")]
    Io { file: String, source: io::Error },
    #[error("{file}: {source}")]
    Corrupt {
        file: String,
        source: CheckpointError,
    },
    #[error(
        "the metadata directory was formatted with {name}={level}, and this version of Millrace supports levels {min} \
         to {max}: empty the directory and format it with millrace storage format, or with a supported --release-version"
    )]
    Unsupported {
        name: String,
        level: i16,
        min: i16,
        max: i16,
    },
    #[error(
        "the bootstrap records of the metadata directory have no {METADATA_VERSION}: empty the directory and format it again"
    )]
    NoMetadataVersion,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BootstrapMetadata {
    /// The initial voters of a dynamic quorum.
    pub quorum: Option<Quorum>,
    /// The bootstrap records. If there are none, the defaults of this release apply.
    pub records: Vec<MetadataRecord>,
    pub intent: Option<Intent>,
}

impl BootstrapMetadata {
    /// Reads the files from the metadata directory.
    ///
    /// # Errors
    /// A file exists but is unreadable or corrupt.
    pub fn read(directory: &Path) -> Result<Self, BootstrapError> {
        let first = read(
            &directory.join(DIRECTORY),
            &checkpoint::file_name(BOOTSTRAP_SNAPSHOT),
        )?;
        let SnapshotContents {
            mut records,
            quorum,
        } = first.unwrap_or_default();
        if records.is_empty() {
            records = read(directory, BOOTSTRAP)?.unwrap_or_default().records;
        }
        // `metadata.version` determines the versions of the records after it.
        records.sort_by_key(|record| !is_metadata_version(record));
        let is_recorded = |intent: &Intent| directory.join(intent.file_name()).exists();
        Ok(Self {
            quorum: Some(quorum).filter(|quorum| !quorum.voters.is_empty()),
            records,
            intent: Intent::ALL.into_iter().find(is_recorded),
        })
    }

    /// Checks that a cluster can start with these records.
    pub(crate) fn check_supported(&self) -> Result<(), BootstrapError> {
        if !self.records.is_empty() && !self.records.iter().any(is_metadata_version) {
            return Err(BootstrapError::NoMetadataVersion);
        }
        for record in &self.records {
            let MetadataRecord::FeatureLevel(record) = record else {
                continue;
            };
            let known = SUPPORTED.iter().find(|known| known.name == record.name);
            let (min, max) = known.map_or((0, 0), |known| (known.min, known.max));
            if !(min..=max).contains(&record.feature_level) {
                return Err(BootstrapError::Unsupported {
                    name: record.name.clone(),
                    level: record.feature_level,
                    min,
                    max,
                });
            }
        }
        Ok(())
    }

    /// Writes the files, and removes those that an interrupted run with other options has left.
    ///
    /// # Errors
    /// The directory cannot be written to.
    pub fn write(self, directory: &Path) -> io::Result<()> {
        let bytes = |contents: SnapshotContents| contents.encode(0, clock::now_ms(), 0);
        let Self {
            quorum,
            records,
            intent,
        } = self;
        let log = directory.join(DIRECTORY);
        let first_snapshot = checkpoint::file_name(BOOTSTRAP_SNAPSHOT);
        markers::remove(&log, &first_snapshot)?;
        for earlier in Intent::ALL {
            markers::remove(directory, earlier.file_name())?;
        }
        if let Some(intent) = intent {
            durable_file::replace(directory, intent.file_name(), b"")?;
        }
        let first = SnapshotContents {
            records,
            quorum: Quorum::default(),
        };
        durable_file::replace_private(directory, BOOTSTRAP, &bytes(first))?;
        let Some(quorum) = quorum else {
            return Ok(());
        };
        fs::create_dir_all(&log)?;
        durable_file::sync_directory(directory)?;
        let records = Vec::new();
        let voters = bytes(SnapshotContents { records, quorum });
        durable_file::replace(&log, &first_snapshot, &voters)
    }
}

fn read(directory: &Path, file: &str) -> Result<Option<SnapshotContents>, BootstrapError> {
    let file = file.to_owned();
    match fs::read(directory.join(&file)) {
        Ok(bytes) => match SnapshotContents::decode(&Bytes::from(bytes)) {
            Ok(contents) => Ok(Some(contents)),
            Err(source) => Err(BootstrapError::Corrupt { file, source }),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(BootstrapError::Io { file, source }),
    }
}

fn is_metadata_version(record: &MetadataRecord) -> bool {
    matches!(record, MetadataRecord::FeatureLevel(level) if level.name == METADATA_VERSION)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::messages::metadata::FeatureLevelRecord;
    use protocol::types::Uuid;
    use raft::VoterSet;

    use super::*;
    use crate::log::voters::voter;

    fn level(name: &str, feature_level: i16) -> MetadataRecord {
        let name = name.to_owned();
        FeatureLevelRecord {
            name,
            feature_level,
        }
        .into()
    }

    #[test]
    fn the_bootstrap_files_round_trip() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(
            BootstrapMetadata::read(folder.path()).unwrap(),
            BootstrapMetadata::default()
        );
        let voters = VoterSet::new([voter(1, Uuid::from_u128(7), &[])]);
        let quorum = Quorum {
            kraft_version: 1,
            voters: Arc::new(voters),
        };
        let formatted = BootstrapMetadata {
            quorum: Some(quorum),
            records: vec![level(METADATA_VERSION, 30), level("group.version", 1)],
            intent: None,
        };
        let joining = BootstrapMetadata {
            quorum: None,
            intent: Some(Intent::Join),
            ..formatted.clone()
        };
        // Nothing remains of the previous files.
        for written in [&formatted, &joining, &formatted] {
            written.clone().write(folder.path()).unwrap();
            assert_eq!(&BootstrapMetadata::read(folder.path()).unwrap(), written);
        }
    }

    #[test]
    fn the_records_of_the_first_snapshot_take_precedence() {
        let folder = tempfile::tempdir().unwrap();
        let older = BootstrapMetadata {
            records: vec![level(METADATA_VERSION, 30)],
            ..BootstrapMetadata::default()
        };
        older.write(folder.path()).unwrap();
        let records = vec![level(METADATA_VERSION, 27), level("group.version", 1)];
        let snapshot = SnapshotContents {
            records: records.clone(),
            quorum: Quorum::default(),
        };
        let log = folder.path().join(DIRECTORY);
        fs::create_dir_all(&log).unwrap();
        let path = log.join(checkpoint::file_name(BOOTSTRAP_SNAPSHOT));
        fs::write(path, snapshot.encode(27, 0, 0)).unwrap();
        let read = BootstrapMetadata::read(folder.path()).unwrap();
        assert_eq!((read.quorum, read.records), (None, records));
    }

    #[test]
    fn unsupported_levels_are_rejected() {
        let check = |records| {
            let formatted = BootstrapMetadata {
                records,
                ..BootstrapMetadata::default()
            };
            formatted
                .check_supported()
                .map_err(|error| error.to_string())
        };
        let version = || level(METADATA_VERSION, 33);
        assert_eq!(check(Vec::new()), Ok(()));
        assert_eq!(check(vec![version(), level("later.version", 0)]), Ok(()));
        for (records, part) in [
            (
                vec![version(), level("later.version", 1)],
                "later.version=1",
            ),
            (vec![level(METADATA_VERSION, 99)], "metadata.version=99"),
            (vec![level("group.version", 1)], "no metadata.version"),
        ] {
            let text = check(records).unwrap_err();
            assert!(text.contains(part), "{text}");
        }
    }
}
