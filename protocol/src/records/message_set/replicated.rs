//! Converts the message sets in a leader's log for a follower. Pure.
//!
//! Each entry becomes one batch with the same offsets, codec and timestamps. If entries were merged,
//! the log of a replica on Kafka could end inside a batch of this one. Whatever Kafka's consumers can
//! read is accepted.

use super::convert::{Converted, Placement, Source, TruncatedEnd, convert};
use super::error::MessageSetError;
use super::message::{Message, magic_of, take_entry};
use crate::records::error::BatchError;
use crate::records::recompress::StoredForm;

/// A conversion ends with the batch that reaches this size.
const STEP_BYTES: usize = 1 << 20;

/// What a follower's log requires of converted batches.
#[derive(Debug, Clone, Copy)]
pub struct ReplicaRules {
    /// The log end offset. A wrapper may begin before it; those records are left out.
    pub from_offset: i64,
    /// Messages have no leader epoch, and a follower on Kafka rejects a batch without one.
    pub leader_epoch: i32,
    /// The maximum size of one batch, as it is stored.
    pub batch_bytes_max: usize,
}

/// The first entries of a log, converted.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ConvertedEntries {
    pub batches: Vec<u8>,
    /// The size of the entries.
    pub entry_bytes: usize,
    pub records: u64,
}

/// Whether the bytes begin with format v0 or v1. A fetch response may end with a part of an entry,
/// which does not count.
#[must_use]
pub fn starts_with_message(mut log: &[u8]) -> bool {
    matches!(magic_of(log), Some(0 | 1))
        && take_entry(&mut log) != Err(MessageSetError::Truncated.into())
}

/// Converts entries until about 1 MiB of batches is reached, or something other than a valid entry.
///
/// # Errors
/// The first entry is invalid.
pub fn convert_replicated(log: &[u8], rules: ReplicaRules) -> Result<ConvertedEntries, BatchError> {
    let mut converted = ConvertedEntries::default();
    let mut rest = log;
    while converted.batches.len() < STEP_BYTES && starts_with_message(rest) {
        match take_entry(&mut rest).and_then(|entry| converted.push(entry, rules)) {
            Ok(()) => {}
            Err(error) if converted.entry_bytes == 0 => return Err(error),
            Err(_) => break, // the next call reports it
        }
    }
    Ok(converted)
}

impl ConvertedEntries {
    fn push(&mut self, entry: &[u8], rules: ReplicaRules) -> Result<(), BatchError> {
        let outer = Message::parse(entry)?;
        if outer.offset >= rules.from_offset {
            let (converted, placement) = convert_entry(entry, &outer, rules)?;
            let records = converted.records_count.unsigned_abs();
            self.batches.extend(converted.finish(placement)?);
            self.records += u64::from(records);
        }
        self.entry_bytes += entry.len();
        Ok(())
    }
}

fn convert_entry(
    entry: &[u8],
    outer: &Message,
    rules: ReplicaRules,
) -> Result<(Converted, Placement), BatchError> {
    let invalid = MessageSetError::Offsets {
        offset: outer.offset,
    };
    // The leader has accepted the entry, and decompressing it takes no memory.
    let source = Source::new(entry, outer, usize::MAX)?;
    let (mut converted, mut inner) = convert_from(&source, 0, rules, invalid)?;
    if inner.last > outer.offset {
        return Err(invalid.into());
    }
    // What turns an inner offset into an offset of the log.
    let shift = if outer.magic > 0 {
        outer.offset - inner.last
    } else {
        0
    };
    if inner.first + shift < rules.from_offset {
        (converted, inner) = convert_from(&source, rules.from_offset - shift, rules, invalid)?;
    }
    let base_offset = inner.first + shift;
    let placement = Placement {
        base_offset,
        last_offset_delta: i32::try_from(outer.offset - base_offset).map_err(|_| invalid)?,
        leader_epoch: rules.leader_epoch,
        has_log_append_time: outer.has_log_append_time(),
    };
    Ok((converted, placement))
}

/// The offsets of the first and the last converted message, as the messages state them.
struct InnerOffsets {
    first: i64,
    last: i64,
}

/// Converts the messages that state an offset of at least `from`. Compaction leaves gaps between them.
fn convert_from(
    source: &Source<'_>,
    from: i64,
    rules: ReplicaRules,
    invalid: MessageSetError,
) -> Result<(Converted, InnerOffsets), BatchError> {
    let form = StoredForm {
        codec: source.codec,
        level: None,
        bytes_max: rules.batch_bytes_max,
    };
    let mut first = None;
    let mut last = -1;
    let converted = convert(source, form, TruncatedEnd::Ignored, |message| {
        if message.offset <= last {
            return Err(invalid.into());
        }
        last = message.offset;
        if last < from {
            return Ok(None);
        }
        let offset_delta = i32::try_from(last - *first.get_or_insert(last));
        Ok(Some(offset_delta.map_err(|_| invalid)?))
    })?;
    let first = first.ok_or(invalid)?;
    Ok((converted, InnerOffsets { first, last }))
}
