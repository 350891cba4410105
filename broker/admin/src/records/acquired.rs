//! Delivers the records that a share fetch has acquired, and builds their acknowledgements. Pure.

use anyhow::{Context as _, Result};
use protocol::messages::share_acknowledge_request::AcknowledgementBatch;
use protocol::messages::share_fetch_response::PartitionData;
use protocol::records::{
    BatchIter, DECOMPRESSED_BYTES_MAX, StoredRecords, TimestampType, check_crc, records_of,
};

use crate::cluster::TopicPartition;
use crate::records::reader::Consumed;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum Acknowledgement {
    /// The offset has no record for the consumer: it is a control record, or was removed by compaction.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
}

/// Receives a record and its delivery count. Returns `None` if it takes no more records.
type OnRecord<'a> = &'a mut dyn FnMut(&Consumed<'_>, i16) -> Result<Option<Acknowledgement>>;

/// A response has whole batches, of which only the acquired offsets are delivered. After a failure, `batches` has
/// the acknowledgements of the records before it.
pub fn acknowledge_acquired(
    topic_partition: &TopicPartition,
    data: &PartitionData,
    on_record: OnRecord<'_>,
    batches: &mut Vec<AcknowledgementBatch>,
) -> Result<()> {
    let mut ranges = data.acquired_records.iter().peekable();
    // The offsets before it have been acknowledged.
    let mut next = 0;
    for (_, header, batch) in BatchIter::new(&data.records) {
        if header.is_control() {
            continue;
        }
        let unreadable = || {
            let (first, index) = (header.base_offset, topic_partition.1);
            format!("cannot read the batch at offset {first} of partition {index}")
        };
        check_crc(batch, &header).with_context(unreadable)?;
        let payload =
            records_of(batch, &header, DECOMPRESSED_BYTES_MAX).with_context(unreadable)?;
        for record in StoredRecords::new(&header, &payload) {
            let record = record.with_context(unreadable)?;
            let offset = header.base_offset + i64::from(record.offset_delta);
            while let Some(passed) = ranges.next_if(|range| range.last_offset < offset) {
                let first = passed.first_offset.max(next);
                append(batches, first, passed.last_offset, Acknowledgement::Gap);
            }
            let Some(range) = ranges.peek().filter(|range| range.first_offset <= offset) else {
                continue;
            };
            let timestamp = match header.timestamp_type() {
                TimestampType::CreateTime => {
                    header.base_timestamp.wrapping_add(record.timestamp_delta)
                }
                TimestampType::LogAppendTime => header.max_timestamp,
            };
            let consumed = Consumed {
                topic_partition,
                offset,
                timestamp,
                batch: &header,
                record,
                uncommitted: None,
            };
            let Some(acknowledgement) = on_record(&consumed, range.delivery_count)? else {
                return Ok(());
            };
            let first = range.first_offset.max(next);
            append(batches, first, offset - 1, Acknowledgement::Gap);
            append(batches, offset, offset, acknowledgement);
            next = offset + 1;
        }
    }
    for range in ranges {
        let first = range.first_offset.max(next);
        append(batches, first, range.last_offset, Acknowledgement::Gap);
    }
    Ok(())
}

/// Does nothing if the range is empty.
fn append(batches: &mut Vec<AcknowledgementBatch>, first: i64, last: i64, kind: Acknowledgement) {
    let types = [kind as i8];
    match batches.last_mut() {
        _ if first > last => {}
        Some(batch) if batch.last_offset == first - 1 && batch.acknowledge_types == types => {
            batch.last_offset = last;
        }
        Some(_) | None => batches.push(AcknowledgementBatch {
            first_offset: first,
            last_offset: last,
            acknowledge_types: types.to_vec(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::AcquiredRecords;
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    /// Offsets 1 to 4 and 6 to 9 are acquired, of a batch with the records 0, 1, 2, 5 and 7.
    fn acknowledgements(records_max: usize) -> Vec<(i64, i64, i8)> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        for offset in [0, 1, 2, 5, 7] {
            builder.append_at(offset, 0, None, Some(b"v"), &[]);
        }
        let acquired = [(1, 4), (6, 9)].map(|(first_offset, last_offset)| AcquiredRecords {
            first_offset,
            last_offset,
            delivery_count: 1,
        });
        let data = PartitionData {
            records: builder.build(),
            acquired_records: acquired.to_vec(),
            ..Default::default()
        };
        let mut seen = 0;
        let mut on_record = |_: &Consumed<'_>, _| {
            seen += 1;
            Ok((seen <= records_max).then_some(Acknowledgement::Accept))
        };
        let mut batches = Vec::new();
        acknowledge_acquired(&("t".into(), 0), &data, &mut on_record, &mut batches).unwrap();
        let summary = |batch: AcknowledgementBatch| {
            let kind = batch.acknowledge_types[0];
            (batch.first_offset, batch.last_offset, kind)
        };
        batches.into_iter().map(summary).collect()
    }

    #[test]
    fn acquired_offsets_without_a_record_are_gaps() {
        assert_eq!(
            acknowledgements(usize::MAX),
            [(1, 2, 1), (3, 4, 0), (6, 6, 0), (7, 7, 1), (8, 9, 0)]
        );
    }

    #[test]
    fn records_that_were_not_taken_are_not_acknowledged() {
        assert_eq!(acknowledgements(1), [(1, 1, 1)]);
    }
}
