//! Reads and writes the files that `storage format` leaves for the first startup: the initial voters and the
//! bootstrap records. They are the same files as those of Apache Kafka's tool. Shell.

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
use crate::log::metadata_log::{BOOTSTRAP_SNAPSHOT, DIRECTORY};

/// The file with the bootstrap records.
pub(crate) const BOOTSTRAP: &str = "bootstrap.checkpoint";

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error("{file}: {source}")]
    Io { file: String, source: io::Error },
    #[error("{file}: {source}")]
    Corrupt {
        file: String,
        source: CheckpointError,
    },
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BootstrapMetadata {
    /// The initial voters of a dynamic quorum.
    pub quorum: Option<Quorum>,
    /// The bootstrap records. If there are none, the defaults of this release apply.
    pub records: Vec<MetadataRecord>,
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
        let records = read(directory, BOOTSTRAP)?.map(|contents| contents.records);
        Ok(Self {
            quorum: first.map(|contents| contents.quorum),
            records: supported(records.unwrap_or_default()),
        })
    }

    /// # Errors
    /// The directory cannot be written to.
    pub fn write(self, directory: &Path) -> io::Result<()> {
        let bytes = |contents: SnapshotContents| contents.encode(0, clock::now_ms(), 0);
        let Self { quorum, records } = self;
        let first = SnapshotContents {
            records,
            quorum: Quorum::default(),
        };
        durable_file::replace_private(directory, BOOTSTRAP, &bytes(first))?;
        let Some(quorum) = quorum else {
            return Ok(());
        };
        let log = directory.join(DIRECTORY);
        fs::create_dir_all(&log)?;
        durable_file::sync_directory(directory)?;
        let records = Vec::new();
        let voters = bytes(SnapshotContents { records, quorum });
        durable_file::replace(&log, &checkpoint::file_name(BOOTSTRAP_SNAPSHOT), &voters)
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

/// Drops feature levels that this release does not support, and puts `metadata.version` first. Without a
/// `metadata.version` the records are unusable, and none are returned.
fn supported(mut records: Vec<MetadataRecord>) -> Vec<MetadataRecord> {
    records.retain(|record| {
        let MetadataRecord::FeatureLevel(level) = record else {
            return true;
        };
        let mut supported = SUPPORTED.iter();
        supported.any(|known| {
            known.name == level.name && (known.min..=known.max).contains(&level.feature_level)
        })
    });
    let is_version = |record: &MetadataRecord| matches!(record, MetadataRecord::FeatureLevel(level) if level.name == METADATA_VERSION);
    records.sort_by_key(|record| !is_version(record));
    if records.first().is_some_and(is_version) {
        records
    } else {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::messages::metadata::feature_level_record::FeatureLevelRecord;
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
        };
        formatted.clone().write(folder.path()).unwrap();
        assert_eq!(BootstrapMetadata::read(folder.path()).unwrap(), formatted);
    }

    #[test]
    fn unsupported_features_are_dropped() {
        let from_kafka = vec![
            level("later.version", 1),
            level("group.version", 1),
            level(METADATA_VERSION, 30),
        ];
        assert_eq!(
            supported(from_kafka),
            [level(METADATA_VERSION, 30), level("group.version", 1)]
        );
        assert!(supported(vec![level(METADATA_VERSION, 34), level("group.version", 1)]).is_empty());
    }
}
