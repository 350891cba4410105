//! The records of a consumer group and their serialization. Pure.
//!
//! A key identifies the group and the part of its state. A record without a value is a tombstone
//! for that part. The formats are Kafka's, so that its tools can read them.

use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader};
use protocol::messages::coordinator::consumer_group_target_assignment_member_value::TopicPartition;
use protocol::messages::coordinator::{
    ConsumerGroupCurrentMemberAssignmentKey as CurrentKey,
    ConsumerGroupCurrentMemberAssignmentValue as CurrentValue,
    ConsumerGroupMemberMetadataKey as MemberKey, ConsumerGroupMemberMetadataValue as MemberValue,
    ConsumerGroupMetadataKey as GroupKey, ConsumerGroupMetadataValue as GroupValue,
    ConsumerGroupPartitionMetadataKey as PartitionsKey,
    ConsumerGroupRegularExpressionKey as PatternKey,
    ConsumerGroupRegularExpressionValue as PatternValue,
    ConsumerGroupTargetAssignmentMemberKey as TargetKey,
    ConsumerGroupTargetAssignmentMemberValue as TargetValue,
    ConsumerGroupTargetAssignmentMetadataKey as TargetEpochKey,
    ConsumerGroupTargetAssignmentMetadataValue as TargetEpochValue,
};

use crate::codec::{decode_value, versioned};
use crate::group::consumer::assignor::Assignment;
use crate::group::consumer::member::Member;

/// The only version so far of all keys and values.
const VALUE_VERSION: i16 = 0;

/// A record of one consumer group, without the group id. A `None` value is a tombstone.
/// `millrace log dump` prints the names of the variants.
#[derive(Clone, Debug, PartialEq)]
pub enum ConsumerRecord {
    /// The group epoch. Its tombstone deletes the group.
    Group(Option<GroupValue>),
    /// Releases before 4.1 kept partition metadata in this record. Only its tombstone is still
    /// written.
    PartitionsEnd,
    Partitions,
    Member(String, Option<MemberValue>),
    TargetEpoch(Option<TargetEpochValue>),
    Target(String, Option<TargetValue>),
    Current(String, Option<CurrentValue>),
    Pattern(String, Option<PatternValue>),
}

/// The types of record keys that belong to consumer groups.
pub(crate) fn is_consumer_key(kind: i16) -> bool {
    matches!(
        kind,
        GroupKey::TYPE
            | PartitionsKey::TYPE
            | MemberKey::TYPE
            | TargetEpochKey::TYPE
            | TargetKey::TYPE
            | CurrentKey::TYPE
            | PatternKey::TYPE
    )
}

impl ConsumerRecord {
    /// Whether the record is a tombstone.
    pub(crate) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Group(None)
                | Self::PartitionsEnd
                | Self::Member(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Pattern(_, None)
        )
    }

    pub(crate) fn epoch(epoch: i32, metadata_hash: i64) -> Self {
        Self::Group(Some(GroupValue {
            epoch,
            metadata_hash,
        }))
    }

    pub(crate) fn member(member: &Member) -> Self {
        Self::Member(member.id.clone(), Some(member.metadata_value()))
    }

    pub(crate) fn current(member: &Member) -> Self {
        Self::Current(member.id.clone(), Some(member.current_value()))
    }

    pub(crate) fn target_epoch(epoch: i32, now_ms: i64) -> Self {
        Self::TargetEpoch(Some(TargetEpochValue {
            assignment_epoch: epoch,
            assignment_timestamp: now_ms,
        }))
    }

    pub(crate) fn target(member: &str, assignment: &Assignment) -> Self {
        let topic_partitions = assignment
            .iter()
            .map(|(topic, partitions)| TopicPartition {
                topic_id: *topic,
                partitions: partitions.iter().copied().collect(),
            })
            .collect();
        Self::Target(member.to_owned(), Some(TargetValue { topic_partitions }))
    }

    /// Creates the record of a resolved pattern, with the image's offset and the time.
    pub(crate) fn pattern(
        text: &str,
        topics: Vec<String>,
        (version, timestamp): (i64, i64),
    ) -> Self {
        let value = PatternValue {
            topics,
            version,
            timestamp,
        };
        Self::Pattern(text.to_owned(), Some(value))
    }

    /// Returns the tombstones of a member's records, in the order in which they must be replayed.
    pub(crate) fn member_tombstones(member: &str) -> [Self; 3] {
        [
            Self::Current(member.to_owned(), None),
            Self::Target(member.to_owned(), None),
            Self::Member(member.to_owned(), None),
        ]
    }

    /// Serializes the key and the value.
    pub(crate) fn encode(&self, group_id: &str) -> (Bytes, Option<Bytes>) {
        let group_id = group_id.to_owned();
        match self {
            Self::Group(value) => pair(GroupKey::TYPE, &GroupKey { group_id }, value.as_ref()),
            Self::PartitionsEnd | Self::Partitions => {
                let key = PartitionsKey { group_id };
                pair::<_, GroupValue>(PartitionsKey::TYPE, &key, None)
            }
            Self::Member(member_id, value) => {
                let member_id = member_id.clone();
                let key = MemberKey {
                    group_id,
                    member_id,
                };
                pair(MemberKey::TYPE, &key, value.as_ref())
            }
            Self::TargetEpoch(value) => pair(
                TargetEpochKey::TYPE,
                &TargetEpochKey { group_id },
                value.as_ref(),
            ),
            Self::Target(member_id, value) => {
                let member_id = member_id.clone();
                let key = TargetKey {
                    group_id,
                    member_id,
                };
                pair(TargetKey::TYPE, &key, value.as_ref())
            }
            Self::Current(member_id, value) => {
                let member_id = member_id.clone();
                let key = CurrentKey {
                    group_id,
                    member_id,
                };
                pair(CurrentKey::TYPE, &key, value.as_ref())
            }
            Self::Pattern(text, value) => {
                let key = PatternKey {
                    group_id,
                    regular_expression: text.clone(),
                };
                pair(PatternKey::TYPE, &key, value.as_ref())
            }
        }
    }

    /// Decodes the group id and the record for a key type that [`is_consumer_key`] accepts.
    ///
    /// # Errors
    /// The bytes are not a valid record.
    pub(crate) fn decode(
        kind: i16,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<(String, Self), DecodeError> {
        Ok(match kind {
            GroupKey::TYPE => (
                key_of::<GroupKey>(key)?.group_id,
                Self::Group(value_of(value)?),
            ),
            PartitionsKey::TYPE => {
                let record = value.map_or(Self::PartitionsEnd, |_| Self::Partitions);
                (key_of::<PartitionsKey>(key)?.group_id, record)
            }
            MemberKey::TYPE => {
                let key: MemberKey = key_of(key)?;
                (key.group_id, Self::Member(key.member_id, value_of(value)?))
            }
            TargetEpochKey::TYPE => {
                let key: TargetEpochKey = key_of(key)?;
                (key.group_id, Self::TargetEpoch(value_of(value)?))
            }
            TargetKey::TYPE => {
                let key: TargetKey = key_of(key)?;
                (key.group_id, Self::Target(key.member_id, value_of(value)?))
            }
            CurrentKey::TYPE => {
                let key: CurrentKey = key_of(key)?;
                (key.group_id, Self::Current(key.member_id, value_of(value)?))
            }
            PatternKey::TYPE => {
                let key: PatternKey = key_of(key)?;
                (
                    key.group_id,
                    Self::Pattern(key.regular_expression, value_of(value)?),
                )
            }
            _ => return Err(DecodeError::UnknownRecordType(kind)),
        })
    }
}

fn pair<K: Message, V: Message>(kind: i16, key: &K, value: Option<&V>) -> (Bytes, Option<Bytes>) {
    (
        versioned(kind, key, VALUE_VERSION),
        value.map(|value| versioned(VALUE_VERSION, value, VALUE_VERSION)),
    )
}

/// Decodes what follows the type of a key.
fn key_of<K: Message>(key: Bytes) -> Result<K, DecodeError> {
    let mut reader = Reader::new(key);
    reader.i16()?;
    K::decode(&mut reader, VALUE_VERSION)
}

fn value_of<V: Message>(value: Option<Bytes>) -> Result<Option<V>, DecodeError> {
    value.map(|value| decode_value(&value)).transpose()
}
