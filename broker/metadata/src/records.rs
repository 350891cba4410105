//! `MetadataRecord` and its encoding: Kafka's metadata record types in Kafka's framing. Pure. A frame is three
//! unsigned varints (frame version 1, record type, record version) followed by the message. An unknown type or
//! version is an error, because skipping it would silently lose state.

use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader, Writer};
use protocol::messages::metadata::{
    AbortTransactionRecord, AccessControlEntryRecord, BeginTransactionRecord,
    BrokerRegistrationChangeRecord, ClearElrRecord, ClientQuotaRecord, ConfigRecord,
    DelegationTokenRecord, EndTransactionRecord, FeatureLevelRecord, FenceBrokerRecord, NoOpRecord,
    PartitionChangeRecord, PartitionRecord, ProducerIdsRecord, RegisterBrokerRecord,
    RegisterControllerRecord, RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord,
    RemoveTopicRecord, RemoveUserScramCredentialRecord, TopicRecord, UnfenceBrokerRecord,
    UnregisterBrokerRecord, UnregisterControllerRecord, UserScramCredentialRecord,
    ZkMigrationStateRecord,
};

const FRAME_VERSION: u32 = 1;
/// Most records fit in a buffer of this size, which then need not grow.
const USUAL_RECORD_BYTES: usize = 128;

#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    #[error("malformed metadata record: {0}")]
    Malformed(#[from] DecodeError),
    #[error("metadata record frame version {version} is unknown")]
    UnknownFrame { version: u32 },
    #[error("metadata record type {key} version {version} is unknown to this release")]
    UnknownType { key: u32, version: u32 },
    #[error("{bytes} bytes follow a metadata record of type {key}")]
    TrailingBytes { key: u32, bytes: usize },
}

/// Declares the enum. Each record type has its key and the `metadata.version` levels that introduced its
/// versions 1, 2 and so on. All versions can be read. The newest one that the finalized level allows is
/// written, because older nodes cannot read later ones.
macro_rules! metadata_records {
    ($($variant:ident($message:ty) = $key:literal, $levels:expr;)*) => {
        #[derive(Clone, Debug, PartialEq)]
        pub enum MetadataRecord {
            $($variant($message),)*
        }

        impl MetadataRecord {
            /// `metadata_version` is the finalized level of that feature.
            pub fn encode(&self, metadata_version: i16) -> Bytes {
                let mut writer = Writer::with_capacity(USUAL_RECORD_BYTES);
                writer.unsigned_varint(FRAME_VERSION);
                match self {
                    $(Self::$variant(message) => {
                        let (short, version) = version_at(metadata_version, &$levels);
                        writer.unsigned_varint($key);
                        writer.unsigned_varint(version);
                        message.encode(&mut writer, short);
                    })*
                }
                writer.freeze()
            }

            /// # Errors
            /// The record is malformed, or its type or version is unknown.
            pub fn decode(bytes: Bytes) -> Result<Self, RecordError> {
                let mut reader = Reader::new(bytes);
                let frame = reader.unsigned_varint()?;
                if frame != FRAME_VERSION {
                    return Err(RecordError::UnknownFrame { version: frame });
                }
                let key = reader.unsigned_varint()?;
                let version = reader.unsigned_varint()?;
                let short = i16::try_from(version).unwrap_or(-1);
                let record = match key {
                    $($key if <$message>::VERSIONS.contains(short) => {
                        Self::$variant(<$message>::decode(&mut reader, short)?)
                    })*
                    _ => return Err(RecordError::UnknownType { key, version }),
                };
                match reader.remaining() {
                    0 => Ok(record),
                    bytes => Err(RecordError::TrailingBytes { key, bytes }),
                }
            }
        }

        $(impl From<$message> for MetadataRecord {
            fn from(message: $message) -> Self {
                Self::$variant(message)
            }
        })*
    };
}

/// The record version for this `metadata.version`, as `i16` for the message and as `u32` for the frame.
fn version_at(metadata_version: i16, levels: &[i16]) -> (i16, u32) {
    let reached = levels.iter().filter(|level| metadata_version >= **level);
    reached.fold((0, 0), |(short, version), _| (short + 1, version + 1))
}

/// Levels of `metadata.version` that records depend on.
const OLDEST: i16 = 7;
const MIGRATION: i16 = 8;
pub const DELEGATION_TOKENS: i16 = 14;
pub const CONTROLLER_REGISTRATION: i16 = 15;
pub const DIRECTORIES: i16 = 17;
pub const ELIGIBLE_LEADERS: i16 = 23;
pub const CORDONED_DIRECTORIES: i16 = 30;
pub const CIDR_HOSTS: i16 = 32;
pub const CONTROLLER_UNREGISTRATION: i16 = 33;

metadata_records! {
    RegisterBroker(RegisterBrokerRecord) = 0, [OLDEST, MIGRATION, DIRECTORIES, CORDONED_DIRECTORIES];
    UnregisterBroker(UnregisterBrokerRecord) = 1, [];
    Topic(TopicRecord) = 2, [];
    Partition(PartitionRecord) = 3, [DIRECTORIES, ELIGIBLE_LEADERS];
    Config(ConfigRecord) = 4, [];
    PartitionChange(PartitionChangeRecord) = 5, [DIRECTORIES, ELIGIBLE_LEADERS];
    FenceBroker(FenceBrokerRecord) = 7, [];
    UnfenceBroker(UnfenceBrokerRecord) = 8, [];
    RemoveTopic(RemoveTopicRecord) = 9, [];
    DelegationToken(DelegationTokenRecord) = 10, [];
    UserScramCredential(UserScramCredentialRecord) = 11, [];
    FeatureLevel(FeatureLevelRecord) = 12, [];
    ClientQuota(ClientQuotaRecord) = 14, [];
    ProducerIds(ProducerIdsRecord) = 15, [];
    BrokerRegistrationChange(BrokerRegistrationChangeRecord) = 17, [OLDEST, DIRECTORIES, CORDONED_DIRECTORIES];
    AccessControlEntry(AccessControlEntryRecord) = 18, [];
    RemoveAccessControlEntry(RemoveAccessControlEntryRecord) = 19, [];
    NoOp(NoOpRecord) = 20, [];
    ZkMigrationState(ZkMigrationStateRecord) = 21, [];
    RemoveUserScramCredential(RemoveUserScramCredentialRecord) = 22, [];
    BeginTransaction(BeginTransactionRecord) = 23, [];
    EndTransaction(EndTransactionRecord) = 24, [];
    AbortTransaction(AbortTransactionRecord) = 25, [];
    RemoveDelegationToken(RemoveDelegationTokenRecord) = 26, [];
    RegisterController(RegisterControllerRecord) = 27, [];
    ClearElr(ClearElrRecord) = 28, [];
    UnregisterController(UnregisterControllerRecord) = 29, [];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_written_in_the_version_of_the_finalized_level() {
        let version = |record: MetadataRecord, level| record.encode(level)[2];
        let levels = [7, 8, 16, 17, 22, 23, 29, 30];
        let versions = |record: MetadataRecord| levels.map(|level| version(record.clone(), level));
        let broker = RegisterBrokerRecord::default();
        assert_eq!(versions(broker.into()), [1, 2, 2, 3, 3, 3, 3, 4]);
        let partition = PartitionRecord::default();
        assert_eq!(versions(partition.into()), [0, 0, 0, 1, 1, 2, 2, 2]);
        let change = PartitionChangeRecord::default();
        assert_eq!(versions(change.into()), [0, 0, 0, 1, 1, 2, 2, 2]);
        let change = BrokerRegistrationChangeRecord::default();
        assert_eq!(versions(change.into()), [1, 1, 1, 2, 2, 2, 2, 3]);
        assert_eq!(versions(TopicRecord::default().into()), [0; 8]);
    }
}
