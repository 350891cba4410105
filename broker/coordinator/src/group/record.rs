//! The records of `__consumer_offsets`, in Kafka's format. Pure.
//!
//! A key starts with the record type, and a value with its schema version.

use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader};
use protocol::messages::coordinator::{
    GroupMetadataKey, GroupMetadataValue, LegacyOffsetCommitKey, OffsetCommitKey, OffsetCommitValue,
};

use crate::codec::{TAGGED_VALUES_METADATA_VERSION, decode_value, versioned};
use crate::group::consumer::records::{ConsumerRecord, is_consumer_key};
use crate::group::share::ShareRecord;
use crate::group::streams::StreamsRecord;
use crate::machine::EncodedRecord;

const KEY_VERSION: i16 = 0;
const GROUP_METADATA_VERSION: i16 = 3;
/// The version that includes the topic id.
const OFFSET_COMMIT_VERSION: i16 = 4;
const OFFSET_COMMIT_VERSION_WITHOUT_TAGS: i16 = 3;
/// The only version with an expiration time, used when the client overrides the retention.
const OFFSET_COMMIT_VERSION_WITH_EXPIRY: i16 = 1;

/// A record of `__consumer_offsets`. A record without a value is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupRecord {
    OffsetCommit {
        key: OffsetCommitKey,
        value: Option<OffsetCommitValue>,
    },
    GroupMetadata {
        group: String,
        value: Option<GroupMetadataValue>,
    },
    Consumer {
        group: String,
        record: ConsumerRecord,
    },
    Share(String, ShareRecord),
    Streams(String, StreamsRecord),
}

impl GroupRecord {
    /// Encodes the record in its newest version.
    pub fn encode(&self) -> EncodedRecord {
        self.encode_for(i16::MAX)
    }

    pub(crate) fn encode_for(&self, metadata_version: i16) -> EncodedRecord {
        match self {
            Self::Share(group, record) => record.encode(group),
            Self::Streams(group, record) => record.encode(group),
            Self::Consumer { group, record } => {
                let (key, value) = record.encode(group);
                EncodedRecord { key, value }
            }
            Self::OffsetCommit { key, value } => EncodedRecord {
                key: versioned(OffsetCommitKey::TYPE, key, KEY_VERSION),
                value: value.as_ref().map(|value| {
                    let version = if value.expire_timestamp != -1 {
                        OFFSET_COMMIT_VERSION_WITH_EXPIRY
                    } else if metadata_version < TAGGED_VALUES_METADATA_VERSION {
                        OFFSET_COMMIT_VERSION_WITHOUT_TAGS
                    } else {
                        OFFSET_COMMIT_VERSION
                    };
                    versioned(version, value, version)
                }),
            },
            Self::GroupMetadata { group, value } => {
                let key = GroupMetadataKey {
                    group: group.clone(),
                };
                let version = GROUP_METADATA_VERSION;
                EncodedRecord {
                    key: versioned(GroupMetadataKey::TYPE, &key, KEY_VERSION),
                    value: value
                        .as_ref()
                        .map(|value| versioned(version, value, version)),
                }
            }
        }
    }

    /// Decodes a record. Returns `None` for an unknown record type.
    ///
    /// # Errors
    /// The bytes are not a valid record of the type that the key specifies.
    pub fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<Option<Self>, DecodeError> {
        let mut reader = Reader::new(key.clone());
        let kind = reader.i16()?;
        let record = match kind {
            LegacyOffsetCommitKey::TYPE | OffsetCommitKey::TYPE => Self::OffsetCommit {
                key: OffsetCommitKey::decode(&mut reader, KEY_VERSION)?,
                value: value.map(decode_value).transpose()?,
            },
            GroupMetadataKey::TYPE => Self::GroupMetadata {
                group: GroupMetadataKey::decode(&mut reader, KEY_VERSION)?.group,
                value: value.map(decode_value).transpose()?,
            },
            kind if is_consumer_key(kind) => {
                let (group, record) = ConsumerRecord::decode(kind, key.clone(), value.cloned())?;
                Self::Consumer { group, record }
            }
            _ => {
                let record = ShareRecord::decode(kind, &mut reader, value)?;
                return record.map_or_else(
                    || StreamsRecord::decode(kind, &mut reader, value),
                    |record| Ok(Some(record)),
                );
            }
        };
        Ok(Some(record))
    }
}
