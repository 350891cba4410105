//! Generates the types that store a share or streams group as the latest value of each record.
//! Pure.

/// Generates the record enum and the `Stored` struct of one group type. Among the records
/// `of group`, the tombstone of `Epoch` deletes the group. Tombstones are written in list order,
/// those of members first.
macro_rules! stored_records {
    ($kind:ident, $record:ident,
     of group { $($one:ident $field:ident: $value:ty,)* }
     of member { $($each:ident $map:ident: $of_member:ty,)* }) => {
        /// A record of this group type. A record without a value is a tombstone.
        #[derive(Debug, Clone, PartialEq)]
        pub enum $record {
            $($one(Option<$value>),)*
            $($each(String, Option<$of_member>),)*
        }

        #[derive(Debug, Default)]
        pub(crate) struct Stored {
            $($field: Option<$value>,)*
            $($map: std::collections::BTreeMap<String, $of_member>,)*
        }

        const _: () = {
            use bytes::Bytes;
            use protocol::codec::{DecodeError, Message, Reader};
            // The keys of all record types have one of these two layouts.
            use protocol::messages::coordinator::{ShareGroupMemberMetadataKey as MemberKey, ShareGroupMetadataKey as GroupKey};
            use $crate::machine::EncodedRecord;
            use $crate::codec::{decode_value, versioned};
            use $crate::group::record::GroupRecord;
            use $crate::group::{Groups, Kind};

            impl $record {
                pub(crate) fn encode(&self, group_id: &str) -> EncodedRecord {
                    let group_id = group_id.to_owned();
                    match self {
                        $(Self::$one(value) => EncodedRecord {
                            key: versioned(<$value>::TYPE, &GroupKey { group_id }, 0),
                            value: value.as_ref().map(|value| versioned(0, value, 0)),
                        },)*
                        $(Self::$each(id, value) => EncodedRecord {
                            key: versioned(<$of_member>::TYPE, &MemberKey { group_id, member_id: id.clone() }, 0),
                            value: value.as_ref().map(|value| versioned(0, value, 0)),
                        },)*
                    }
                }

                /// Decodes a record. Returns `None` if it belongs to another group type.
                pub(crate) fn decode(
                    kind: i16,
                    key: &mut Reader,
                    value: Option<&Bytes>,
                ) -> Result<Option<GroupRecord>, DecodeError> {
                    $(if kind == <$value>::TYPE {
                        let record = Self::$one(value.map(decode_value).transpose()?);
                        return Ok(Some(GroupRecord::$kind(GroupKey::decode(key, 0)?.group_id, record)));
                    })*
                    $(if kind == <$of_member>::TYPE {
                        let key = MemberKey::decode(key, 0)?;
                        let record = Self::$each(key.member_id, value.map(decode_value).transpose()?);
                        return Ok(Some(GroupRecord::$kind(key.group_id, record)));
                    })*
                    Ok(None)
                }

                /// Applies the record. A tombstone is ignored if the group now has another type.
                pub(in $crate::group) fn replay(self, groups: &mut Groups, group_id: &str) {
                    if !matches!(groups.get(group_id).map(|group| &group.kind), Some(Kind::$kind(_))) {
                        if matches!(self, $(Self::$one(None))|* | $(Self::$each(_, None))|*) {
                            return;
                        }
                        groups.group_or_new(group_id).kind = Kind::$kind(Box::default());
                    }
                    if self == Self::Epoch(None) {
                        groups.remove_kind(group_id);
                    } else if let Kind::$kind(group) = &mut groups.group_or_new(group_id).kind {
                        group.stored.apply_record(self);
                    }
                }

                fn member_tombstones(id: &str) -> Vec<Self> {
                    vec![$(Self::$each(id.to_owned(), None),)*]
                }
            }

            impl Stored {
                fn apply_record(&mut self, record: $record) {
                    match record {
                        $($record::$one(value) => self.$field = value,)*
                        $($record::$each(id, Some(value)) => drop(self.$map.insert(id, value)),
                        $record::$each(id, None) => drop(self.$map.remove(&id)),)*
                    }
                }

                /// Applies the record immediately, so that the rest of the operation sees it, and
                /// queues it.
                fn write(&mut self, context: &mut $crate::group::operation::OperationContext<'_>, record: $record) {
                    self.apply_record(record.clone());
                    context.records.push(GroupRecord::$kind(context.group_id.to_owned(), record));
                }

                /// Returns the tombstones that delete an empty group.
                pub(crate) fn tombstones(group_id: &str) -> Vec<GroupRecord> {
                    vec![$(GroupRecord::$kind(group_id.to_owned(), $record::$one(None)),)*]
                }

                pub(crate) fn is_empty(&self) -> bool {
                    self.members.is_empty()
                }

                fn group_epoch(&self) -> i32 {
                    self.epoch.as_ref().map_or(1, |record| record.epoch)
                }

                fn assignment_epoch(&self) -> i32 {
                    self.assigned.as_ref().map_or(1, |record| record.assignment_epoch)
                }

                fn assigned_at_ms(&self) -> i64 {
                    self.assigned.as_ref().map_or(0, |record| record.assignment_timestamp)
                }
            }
        };
    };
}

pub(super) use stored_records;
