//! Converts the message set that a producer sent for one partition to one batch, with the checks of
//! Kafka 3.9. Pure.

use super::convert::{Placement, Source, TruncatedEnd, convert};
use super::error::MessageSetError;
use super::message::{Message, magic_of, take_entry};
use crate::produce::RECORD_BATCHES_SINCE;
use crate::records::batch::{MAGIC, NO_TIMESTAMP, TimestampType};
use crate::records::compression::Compression;
use crate::records::error::{BatchError, RecordFault, RecordFaultKind};
use crate::records::recompress::StoredForm;
use crate::records::validate::ProduceRules;

/// Whether the data of a partition is to be read as a message set. Some clients send a record batch in
/// an old request, and Kafka accepts it.
#[must_use]
pub fn is_message_set(records: &[u8], produce_version: i16) -> bool {
    produce_version < RECORD_BATCHES_SINCE && magic_of(records) != Some(MAGIC)
}

/// Returns the batch that a current producer would have sent, which remains to be validated. Without a
/// `codec` it has that of the set. Messages of format v0 have the timestamp -1.
///
/// # Errors
/// The set is empty or invalid, or it or the batch exceeds a limit of `rules`.
pub fn convert_produced(
    set: &[u8],
    rules: &ProduceRules,
    codec: Option<Compression>,
    level: Option<i32>,
) -> Result<Vec<u8>, BatchError> {
    let first = check_entries(set, rules)?;
    let source = Source::new(set, &first, rules.decompressed_bytes_max)?;
    let form = StoredForm {
        codec: codec.unwrap_or(source.codec),
        level,
        bytes_max: rules.max_message_bytes,
    };
    let mut offset_deltas = 0..i32::MAX;
    let mut last_inner_offset = 0;
    let converted = convert(&source, form, TruncatedEnd::Rejected, |message| {
        let (magic, offset) = (message.magic, message.offset);
        if magic != first.magic {
            return Err(MessageSetError::MixedMagic { magic }.into());
        }
        last_inner_offset = offset;
        let offset_delta = offset_deltas.next();
        let offset_delta = offset_delta.ok_or(MessageSetError::Offsets { offset })?;
        if source.wrapper.is_some() && message.entry_bytes > rules.record_bytes_max {
            return Err(BatchError::RecordTooLarge {
                index: offset_delta,
                bytes: message.entry_bytes,
                bytes_max: rules.record_bytes_max,
            });
        }
        let outer = source.wrapper.as_ref().unwrap_or(message);
        check_timestamp_type(outer, offset_delta, rules)?;
        Ok(Some(offset_delta))
    })?;
    // The producer's offsets are not used, but Kafka checks this much. Some clients always send 0.
    let has_relative_offsets = source.wrapper.is_some() && first.magic > 0 && first.offset != 0;
    if has_relative_offsets && first.offset < last_inner_offset {
        let offset = first.offset;
        return Err(MessageSetError::Offsets { offset }.into());
    }
    let last_offset_delta = converted.records_count - 1;
    converted.finish(Placement {
        base_offset: 0,
        last_offset_delta,
        leader_epoch: -1,
        has_log_append_time: false,
    })
}

/// Checks the entries without decompressing them, and returns the first.
fn check_entries(set: &[u8], rules: &ProduceRules) -> Result<Message, BatchError> {
    let bytes_max = rules.max_message_bytes;
    let mut first = None;
    let mut rest = set;
    while !rest.is_empty() {
        let entry = take_entry(&mut rest)?;
        let bytes = entry.len();
        if bytes > bytes_max {
            return Err(BatchError::TooLarge { bytes, bytes_max });
        }
        if magic_of(entry) == Some(MAGIC) {
            return Err(MessageSetError::MixedMagic { magic: MAGIC }.into());
        }
        let message = Message::parse(entry)?;
        if message.codec()? != Compression::None && bytes < set.len() {
            return Err(MessageSetError::WrapperNotAlone.into());
        }
        first.get_or_insert(message);
    }
    first.ok_or(BatchError::Empty)
}

/// Only the broker may set `LogAppendTime`, but Kafka overlooks it if it uses the message's timestamp.
fn check_timestamp_type(
    outer: &Message,
    index: i32,
    rules: &ProduceRules,
) -> Result<(), BatchError> {
    let is_timestamp_used =
        rules.timestamp_type == TimestampType::CreateTime && outer.timestamp != NO_TIMESTAMP;
    if !outer.has_log_append_time() || is_timestamp_used {
        return Ok(());
    }
    let kind = RecordFaultKind::LogAppendTimeFromClient;
    let faults = vec![RecordFault { index, kind }];
    Err(BatchError::InvalidRecords { faults })
}
