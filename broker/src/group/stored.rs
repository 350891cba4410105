//! Share and streams groups are kept as the newest value of each of their records; this makes the types for that. Pure.

/// Makes the enum of the records of one kind of group, and `Stored`. Of the records `of group` the tombstone of `Epoch`
/// ends the group; tombstones are written in the order of the lists, the members' first.
macro_rules! stored_records {
    ($kind:ident, $record:ident,
     of group { $($one:ident $field:ident: $value:ty,)* }
     of member { $($each:ident $map:ident: $of_member:ty,)* }) => {
        /// Without a value it is a tombstone.
        #[derive(Debug, Clone, PartialEq)]
        pub(crate) enum $record {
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
            // the keys of all kinds have the layout of one of these
            use protocol::messages::coordinator::share_group_member_metadata_key::ShareGroupMemberMetadataKey as MemberKey;
            use protocol::messages::coordinator::share_group_metadata_key::ShareGroupMetadataKey as GroupKey;
            use $crate::coordinator::machine::EncodedRecord;
            use $crate::group::record::{GroupRecord, decode_value, versioned};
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

                /// `None` for a record of another kind.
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

                /// A tombstone does nothing to a group that is of another kind by now.
                pub(in $crate::group) fn replay(self, groups: &mut Groups, group_id: &str) {
                    if !matches!(groups.get(group_id).map(|it| &it.kind), Some(Kind::$kind(_))) {
                        if matches!(self, $(Self::$one(None))|* | $(Self::$each(_, None))|*) {
                            return;
                        }
                        groups.group_or_new(group_id).kind = Kind::$kind(Box::default());
                    }
                    if self == Self::Epoch(None) {
                        groups.remove_kind(group_id);
                    } else if let Kind::$kind(group) = &mut groups.group_or_new(group_id).kind {
                        group.stored.take_up(self);
                    }
                }

                fn ends_of_member(id: &str) -> Vec<Self> {
                    vec![$(Self::$each(id.to_owned(), None),)*]
                }
            }

            impl Stored {
                fn take_up(&mut self, record: $record) {
                    match record {
                        $($record::$one(value) => self.$field = value,)*
                        $($record::$each(id, Some(value)) => drop(self.$map.insert(id, value)),
                        $record::$each(id, None) => drop(self.$map.remove(&id)),)*
                    }
                }

                /// The record counts at once, so that the rest of the turn sees it.
                fn write(&mut self, turn: &mut $crate::group::turn::Turn<'_>, record: $record) {
                    self.take_up(record.clone());
                    turn.records.push(GroupRecord::$kind(turn.group_id.to_owned(), record));
                }

                /// The end of a group without members.
                pub(crate) fn tombstones(group_id: &str) -> Vec<GroupRecord> {
                    vec![$(GroupRecord::$kind(group_id.to_owned(), $record::$one(None)),)*]
                }

                pub(crate) fn is_empty(&self) -> bool {
                    self.members.is_empty()
                }

                fn group_epoch(&self) -> i32 {
                    self.epoch.as_ref().map_or(1, |it| it.epoch)
                }

                fn assignment_epoch(&self) -> i32 {
                    self.assigned.as_ref().map_or(1, |it| it.assignment_epoch)
                }

                fn assigned_at_ms(&self) -> i64 {
                    self.assigned.as_ref().map_or(0, |it| it.assignment_timestamp)
                }
            }
        };
    };
}

pub(super) use stored_records;
