//! Parses the record batches of the metadata log, as Millrace's and Kafka's controllers write them, into
//! entries for the broker and the quorum. Pure. Any input yields either a batch or an error.

use bytes::Bytes;
use metadata::records::{MetadataRecord, RecordError};
use protocol::codec::DecodeError;
use protocol::records::{
    BATCH_HEADER_BYTES, BatchError, BatchHeader, BatchIter, Compression, ControlRecord, RecordIter,
    check_crc,
};

use crate::log::voters::apply_control_record;

/// Controllers write batches of at most 8 MiB.
const BATCH_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, thiserror::Error)]
pub enum MetadataBatchError {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("a batch of {0} bytes")]
    Size(usize),
    #[error("a compressed batch")]
    Compressed,
    #[error("a control record that cannot be read")]
    Control,
    #[error("a batch of {records} records over {offsets} offsets")]
    Count { records: i32, offsets: i64 },
}

#[derive(Debug, thiserror::Error)]
pub enum EntryError {
    #[error("a record that cannot be read")]
    Frame,
    #[error(transparent)]
    Record(#[from] RecordError),
}

impl From<DecodeError> for EntryError {
    fn from(error: DecodeError) -> Self {
        Self::Record(error.into())
    }
}

/// A validated batch, which is applied atomically.
#[derive(Debug, Clone)]
pub(crate) struct Batch {
    pub base_offset: i64,
    pub next_offset: i64,
    pub epoch: i32,
    is_control: bool,
    payload: Bytes,
}

/// Converts the batches in `records` to Raft batches, extracting any voter set and `kraft.version`.
pub(crate) fn to_raft_batches(records: &Bytes) -> Result<Vec<raft::Batch>, MetadataBatchError> {
    let mut raft_batches = Vec::new();
    for (_, header, bytes) in &mut BatchIter::new(records) {
        let batch = validate(&header, bytes, records)?;
        let mut quorum = raft::Quorum::default();
        let (mut has_version, mut has_voters) = (false, false);
        if batch.is_control {
            for record in RecordIter::new(&batch.payload) {
                let control = record
                    .ok()
                    .and_then(|record| ControlRecord::from_record(&record).ok());
                let Some(control) = control.ok_or(MetadataBatchError::Control)? else {
                    continue;
                };
                apply_control_record(&mut quorum, &control)
                    .map_err(|_| MetadataBatchError::Control)?;
                has_version |= matches!(control, ControlRecord::KraftVersion { .. });
                has_voters |= matches!(control, ControlRecord::KraftVoters { .. });
            }
        }
        raft_batches.push(raft::Batch {
            base_offset: batch.base_offset,
            next_offset: batch.next_offset,
            epoch: batch.epoch,
            kraft_version: has_version.then_some(quorum.kraft_version),
            voters: has_voters.then_some(quorum.voters),
            bytes: records.slice_ref(bytes),
        });
    }
    Ok(raft_batches)
}

/// The voters of the `LeaderChange` record with which a leader begins its epoch, if this batch has one.
pub(crate) fn electorate(batch: &raft::Batch) -> Option<Vec<i32>> {
    let (batches, _) = split(&batch.bytes).ok()?;
    let batch = batches.first().filter(|batch| batch.is_control)?;
    let record = RecordIter::new(&batch.payload).next()?.ok()?;
    let ControlRecord::LeaderChange { voters, .. } = ControlRecord::from_record(&record).ok()??
    else {
        return None;
    };
    Some(voters)
}

/// One record.
#[derive(Debug, Clone, PartialEq)]
#[expect(
    clippy::large_enum_variant,
    reason = "one at a time, and the large one is the usual one"
)]
pub(crate) enum Entry {
    Record(MetadataRecord),
    KraftVersion(i16),
    SnapshotFooter,
    /// A control record that only the Raft layer uses.
    RaftControl,
}

/// Returns the complete batches at the start of `records` and their size in bytes. The remainder is a partial
/// batch.
pub(crate) fn split(records: &Bytes) -> Result<(Vec<Batch>, usize), MetadataBatchError> {
    let mut batches = Vec::new();
    let mut iter = BatchIter::new(records);
    for (_, header, bytes) in &mut iter {
        batches.push(validate(&header, bytes, records)?);
    }
    let rest = records.get(iter.position()..).unwrap_or_default();
    if rest.len() >= BATCH_HEADER_BYTES {
        let bytes = BatchHeader::parse(rest)?.size_bytes();
        if bytes > BATCH_BYTES_MAX {
            return Err(MetadataBatchError::Size(bytes));
        }
    }
    Ok((batches, iter.position()))
}

fn validate(
    header: &BatchHeader,
    bytes: &[u8],
    records_bytes: &Bytes,
) -> Result<Batch, MetadataBatchError> {
    if bytes.len() > BATCH_BYTES_MAX {
        return Err(MetadataBatchError::Size(bytes.len()));
    }
    check_crc(bytes, header)?;
    if header.compression()? != Compression::None {
        return Err(MetadataBatchError::Compressed);
    }
    let offsets = i64::from(header.last_offset_delta) + 1;
    let records = header.records_count;
    if offsets < 1 || offsets != i64::from(records) || header.base_offset < 0 {
        return Err(MetadataBatchError::Count { records, offsets });
    }
    Ok(Batch {
        base_offset: header.base_offset,
        next_offset: header.base_offset.saturating_add(offsets),
        epoch: header.partition_leader_epoch,
        is_control: header.is_control(),
        payload: records_bytes.slice_ref(bytes.get(BATCH_HEADER_BYTES..).unwrap_or_default()),
    })
}

impl Batch {
    pub(crate) fn bytes(&self) -> usize {
        self.payload.len()
    }

    /// Yields one entry or error for each offset of the batch.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Result<Entry, EntryError>> + '_ {
        let mut records = RecordIter::new(&self.payload);
        (self.base_offset..self.next_offset).map(move |_| {
            let record = records.next().and_then(Result::ok);
            let record = record.ok_or(EntryError::Frame)?;
            if !self.is_control {
                let value = self.payload.slice_ref(record.value.unwrap_or_default());
                return Ok(Entry::Record(MetadataRecord::decode(value)?));
            }
            Ok(match ControlRecord::from_record(&record)? {
                Some(ControlRecord::KraftVersion { kraft_version }) => {
                    Entry::KraftVersion(kraft_version)
                }
                Some(ControlRecord::SnapshotFooter) => Entry::SnapshotFooter,
                Some(_) | None => Entry::RaftControl,
            })
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;
    use protocol::codec::Writer;
    use protocol::messages::metadata::{BeginTransactionRecord, NoOpRecord};
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    /// A record frame with a type and no message.
    pub(crate) fn empty_record(key: u32) -> Bytes {
        let mut writer = Writer::new();
        for varint in [1, key, 0, 0] {
            writer.unsigned_varint(varint);
        }
        writer.freeze()
    }

    /// Records of one batch at an offset.
    pub(crate) fn batch(base_offset: i64, epoch: i32, values: &[Bytes]) -> Bytes {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset,
            partition_leader_epoch: epoch,
            ..BatchOptions::default()
        });
        for value in values {
            builder.append(7, None, Some(value), &[]);
        }
        builder.build()
    }

    #[test]
    fn split_leaves_a_partial_batch() {
        let no_op = MetadataRecord::from(NoOpRecord::default()).encode(30);
        let one = batch(4, 1, &[no_op.clone(), empty_record(23)]);
        let two = batch(6, 1, &[no_op]);
        let records_bytes = Bytes::from([one.clone(), two].concat());
        let (batches, used) = split(&records_bytes).unwrap();
        assert_eq!((batches.len(), used), (2, records_bytes.len()));
        assert_eq!((batches[0].next_offset, batches[1].base_offset), (6, 6));
        let entries: Vec<_> = batches[0].entries().map(Result::unwrap).collect();
        let expected = [
            NoOpRecord::default().into(),
            BeginTransactionRecord::default().into(),
        ];
        assert_eq!(entries, expected.map(Entry::Record));
        let (batches, used) = split(&records_bytes.slice(..records_bytes.len() - 1)).unwrap();
        assert_eq!((batches.len(), used), (1, one.len()));
    }

    #[test]
    fn an_unknown_record_type_is_an_error() {
        let (batches, _) = split(&batch(0, 1, &[empty_record(99)])).unwrap();
        let error = batches[0].entries().next().unwrap().unwrap_err();
        assert!(error.to_string().contains("type 99"), "{error}");
    }

    proptest! {
        #[test]
        fn corrupt_bytes_never_yield_more_entries_than_offsets(
            at in 0_usize..200, byte: u8, cut in 0_usize..200,
        ) {
            let whole = batch(0, 1, &[empty_record(18), empty_record(20), empty_record(24)]);
            let mut bytes = [whole.clone(), whole].concat();
            let (at, cut) = (at % bytes.len(), cut % bytes.len());
            bytes[at] = byte;
            bytes.truncate(cut);
            if let Ok((batches, used)) = split(&Bytes::from(bytes)) {
                prop_assert!(used <= cut);
                for batch in batches {
                    prop_assert_eq!(batch.entries().count(), 3);
                }
            }
        }
    }
}
