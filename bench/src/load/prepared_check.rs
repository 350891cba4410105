//! Identifies the records of prepared batches, and recognizes a batch that was verified before. Pure.
//!
//! The stamp of such a record says only where it belongs in its partition's cycle. Its producer, its
//! number and its time are the producer id, the sequence and the base timestamp of its batch.

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader, Header};

use super::prepared::CYCLE_BATCHES;
use super::stamp::Stamp;

/// Set in the producer field of a prepared record's stamp. No run has so many producers.
const PREPARED: u32 = 1 << 31;
const NANOS_PER_MILLI: u64 = 1_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PlaceInCycle {
    pub(super) partition: u32,
    pub(super) index: u64,
    pub(super) cycle_records: u64,
    /// See [`key_checksum`].
    pub(super) key_checksum: u64,
}

impl PlaceInCycle {
    pub(super) fn to_stamp(self, run: u32) -> Stamp {
        Stamp {
            run,
            producer: PREPARED | self.partition,
            sequence: self.index,
            intended: self.key_checksum << u32::BITS | self.cycle_records,
        }
    }

    /// `None` for a record that was not prepared.
    pub(super) fn of(stamp: &Stamp) -> Option<Self> {
        (stamp.producer & PREPARED != 0).then_some(Self {
            partition: stamp.producer & !PREPARED,
            index: stamp.sequence,
            cycle_records: stamp.intended & u64::from(u32::MAX),
            key_checksum: stamp.intended >> u32::BITS,
        })
    }

    /// Whether a producer sends this record with that sequence to that partition.
    pub(super) fn fits(self, partition: i32, sequence: u64) -> bool {
        self.partition == partition.cast_unsigned()
            && sequence.checked_rem(self.cycle_records) == Some(self.index)
    }
}

/// The 32-bit checksum of a record's key and headers.
pub(super) fn key_checksum<'a>(
    key: Option<&'a [u8]>,
    headers: impl IntoIterator<Item = Header<'a>>,
) -> u64 {
    let of_headers = headers
        .into_iter()
        .flat_map(|header| [Some(header.key), header.value]);
    let parts = of_headers.chain([key]).flatten();
    parts.fold(0, crc32c::crc32c_append).into()
}

/// What identifies a producer of prepared batches in the ledger: the low half of its producer id.
pub(super) fn ledger_number(producer_id: i64) -> u32 {
    u32::try_from(producer_id & i64::from(u32::MAX)).unwrap_or(0)
}

/// The stamp that a prepared record would have, had it been created by itself.
pub(super) fn stamp_from_header(header: &BatchHeader, offset_delta: i32, run: u32) -> Stamp {
    let sequence = header.base_sequence.wrapping_add(offset_delta);
    let timestamp_ms = u64::try_from(header.base_timestamp).unwrap_or(0);
    Stamp {
        run,
        producer: ledger_number(header.producer_id),
        sequence: sequence.cast_unsigned().into(),
        intended: timestamp_ms.saturating_mul(NANOS_PER_MILLI),
    }
}

/// The prepared batches of one partition whose records have all been checked.
#[derive(Debug, Default)]
pub(super) struct VerifiedBatches(Vec<Verified>);

#[derive(Debug)]
struct Verified {
    header: BatchHeader,
    payload: Vec<u8>,
    first: PlaceInCycle,
    value_bytes: u64,
}

impl VerifiedBatches {
    pub(super) fn add(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        first: PlaceInCycle,
        value_bytes: u64,
    ) {
        if self.0.len() == CYCLE_BATCHES {
            self.0.remove(0);
        }
        self.0.push(Verified {
            header: *header,
            payload: batch[BATCH_HEADER_BYTES..].to_vec(),
            first,
            value_bytes,
        });
    }

    /// The size of the batch's values, if it has exactly the records that its sequence calls for.
    pub(super) fn value_bytes(
        &self,
        header: &BatchHeader,
        batch: &[u8],
        partition: i32,
    ) -> Option<u64> {
        let form = |of: &BatchHeader| (of.attributes, of.records_count, of.last_offset_delta);
        let sequence = u64::try_from(header.base_sequence).ok()?;
        let same = self.0.iter().find(|known| {
            known.first.fits(partition, sequence)
                && form(&known.header) == form(header)
                && known.payload == batch[BATCH_HEADER_BYTES..]
        });
        same.map(|known| known.value_bytes)
    }
}
