//! Dumps indexes and producer snapshots, in Millrace's formats and in Apache Kafka's. Shell; read-only.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use protocol::checksum::crc32c_append;
use protocol::codec::{DecodeError, Reader};
use protocol::records::{BatchHeader, NO_TIMESTAMP};
use storage::log::indexes::aborted::AbortedIndex;
use storage::log::indexes::index::Index;
use storage::log::producer_state::snapshot;

use super::report::{Problem, Report};
use super::segment::{Segment, base_offset, last_offset, optional_long};

const KAFKA_INDEX_ENTRY_BYTES: usize = 8;
const KAFKA_TIME_INDEX_ENTRY_BYTES: usize = 12;
/// The version with which Kafka's producer snapshot begins. Millrace's begins with letters.
const KAFKA_SNAPSHOT_VERSION: [u8; 2] = [0, 1];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IndexMode {
    Print,
    VerifyOnly,
    SanityCheckOnly,
}

#[derive(Debug)]
struct OffsetIndex {
    /// Offsets and positions.
    entries: Vec<(i64, u64)>,
    is_corrupt: bool,
    /// Millrace indexes the first offset of a batch, and Kafka the last.
    indexed_offset: fn(&BatchHeader) -> i64,
}

impl OffsetIndex {
    fn read(path: &Path, segment_bytes: u64) -> Result<Self> {
        let base = base_offset(path)?;
        let stored = fs::read(path)?;
        let own = Index::decode(&stored, base, u64::MAX);
        // Only Kafka writes a time index.
        if own.entries().is_empty() && path.with_extension("timeindex").exists() {
            return Self::of_kafka(stored, base);
        }
        let entries = own.entries().iter().map(|entry| {
            let offset = base.saturating_add(entry.offset_delta.into());
            (offset, u64::from(entry.position))
        });
        let rest = &stored[usize::try_from(own.bytes())?..];
        Ok(Self {
            // The last entry of a sealed segment stands for its end.
            entries: entries.filter(|entry| entry.1 != segment_bytes).collect(),
            is_corrupt: rest.iter().any(|byte| *byte != 0),
            indexed_offset: |header| header.base_offset,
        })
    }

    fn of_kafka(stored: Vec<u8>, base: i64) -> Result<Self> {
        let mut is_corrupt = !stored.len().is_multiple_of(KAFKA_INDEX_ENTRY_BYTES);
        let mut reader = Reader::new(stored.into());
        let mut entries = Vec::new();
        while reader.remaining() >= KAFKA_INDEX_ENTRY_BYTES {
            let offset = base.saturating_add(reader.i32()?.into());
            // The rest is preallocated.
            if offset == base && !entries.is_empty() {
                break;
            }
            is_corrupt |= offset < base;
            entries.push((offset, reader.u32()?.into()));
        }
        Ok(Self {
            entries,
            is_corrupt,
            indexed_offset: last_offset,
        })
    }

    /// Where to start reading to find an offset.
    fn position_before(&self, offset: i64) -> u64 {
        let after = self.entries.partition_point(|entry| entry.0 <= offset);
        self.entries[..after].last().map_or(0, |entry| entry.1)
    }
}

pub(super) fn dump_offset_index(
    path: &Path,
    mut segment: Segment<'_>,
    mode: IndexMode,
    report: &mut Report,
) -> Result<()> {
    let index = OffsetIndex::read(path, segment.bytes)?;
    if index.entries.is_empty() && !index.is_corrupt {
        return Ok(report.line(&format!("{} is empty.", path.display()))?);
    }
    if mode != IndexMode::SanityCheckOnly {
        for &(offset, position) in &index.entries {
            let header = segment.header_at(position).ok().flatten();
            let in_log = header.as_ref().map_or(-1, index.indexed_offset);
            if in_log != offset {
                let detail = format!("  Index offset: {offset}, log offset: {in_log}");
                report.problem(Problem::IndexMismatch, path, detail);
            }
            if mode == IndexMode::Print {
                report.line(&format!("offset: {offset} position: {position}"))?;
            }
        }
    }
    ensure!(!index.is_corrupt, "Corrupt index found");
    if mode == IndexMode::SanityCheckOnly {
        report.line(&format!("{} passed sanity check.", path.display()))?;
    }
    Ok(())
}

pub(super) fn dump_time_index(
    path: &Path,
    mut segment: Segment<'_>,
    mode: IndexMode,
    report: &mut Report,
) -> Result<()> {
    let base = base_offset(path)?;
    let stored = fs::read(path).context(
        "cannot read the time index; Millrace writes none, and keeps timestamps in the .index file",
    )?;
    let is_whole = stored.len().is_multiple_of(KAFKA_TIME_INDEX_ENTRY_BYTES);
    let mut reader = Reader::new(stored.into());
    let mut entries = Vec::new();
    while reader.remaining() >= KAFKA_TIME_INDEX_ENTRY_BYTES {
        let timestamp = reader.i64()?;
        let offset = base.saturating_add(reader.i32()?.into());
        if offset == base && !entries.is_empty() {
            break;
        }
        entries.push((timestamp, offset));
    }
    if mode == IndexMode::SanityCheckOnly {
        let ends = entries.first().zip(entries.last());
        let is_ordered = ends.is_none_or(|(first, last)| first.0 <= last.0 && base <= last.1);
        ensure!(is_whole && is_ordered, "Corrupt time index found");
        return Ok(report.line(&format!("{} passed sanity check.", path.display()))?);
    }
    let index = OffsetIndex::read(&path.with_extension("index"), segment.bytes)?;
    let mut previous = NO_TIMESTAMP;
    for (timestamp, offset) in entries {
        let batch = batch_with(&mut segment, index.position_before(offset), offset)?;
        if let Some(batch) = batch.filter(|batch| last_offset(batch) == offset) {
            if batch.max_timestamp != timestamp {
                let in_log = batch.max_timestamp;
                let detail = format!("  Index timestamp: {timestamp}, log timestamp: {in_log}");
                report.problem(Problem::TimestampMismatch, path, detail);
            }
            if previous >= timestamp {
                let detail = format!(
                    "  Index timestamp: {timestamp}, Previously indexed timestamp: {previous}"
                );
                report.problem(Problem::TimestampOutOfOrder, path, detail);
            }
        } else {
            let found = batch.as_ref().map_or(-1, last_offset);
            let detail = format!("Indexed offset: {offset}, found log offset: {found}");
            report.problem(Problem::OffsetNotFound, path, detail);
        }
        if mode == IndexMode::Print {
            report.line(&format!("timestamp: {timestamp} offset: {offset}"))?;
        }
        previous = timestamp;
    }
    Ok(())
}

/// The first batch from `position` on that ends at or after `offset`.
fn batch_with(
    segment: &mut Segment<'_>,
    mut position: u64,
    offset: i64,
) -> Result<Option<BatchHeader>> {
    while let Some(header) = segment.header_at(position)? {
        if last_offset(&header) >= offset {
            return Ok(Some(header));
        }
        position += header.size_bytes() as u64;
    }
    Ok(None)
}

pub(super) fn dump_transaction_index(path: &Path, report: &mut Report) -> Result<()> {
    let stored = fs::read(path)?;
    for aborted in AbortedIndex::decode_before(&stored, i64::MAX).entries() {
        report.line(&format!(
            "version: 0 producerId: {} firstOffset: {} lastOffset: {} lastStableOffset: {}",
            aborted.producer_id,
            aborted.first_offset,
            aborted.last_offset,
            aborted.last_stable_offset
        ))?;
    }
    let whole = AbortedIndex::decode(&stored);
    whole.map(drop).context("Corrupt transaction index found")
}

/// A producer in a snapshot of either format.
#[derive(Debug)]
struct ProducerEntry {
    id: i64,
    epoch: i16,
    coordinator_epoch: i32,
    transaction_first_offset: Option<i64>,
    last_timestamp: i64,
    last_batch: Option<LastBatch>,
}

#[derive(Debug, Clone, Copy)]
struct LastBatch {
    last_sequence: i32,
    last_offset: i64,
    offset_delta: i32,
    timestamp: i64,
}

pub(super) fn dump_producer_snapshot(path: &Path, report: &mut Report) -> Result<()> {
    let stored = fs::read(path)?;
    let producers = if stored.starts_with(&KAFKA_SNAPSHOT_VERSION) {
        kafka_producers(stored)
    } else {
        own_producers(&stored)
    };
    let producers = match producers {
        Ok(producers) => producers,
        // Kafka's tool reports this and exits with 0.
        Err(error) => return Ok(report.error(&format!("Snapshot is corrupt: {error}"))?),
    };
    for producer in producers {
        let batch = producer.last_batch.map_or_else(String::new, |batch| {
            format!(
                " firstSequence: {} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {}",
                batch.last_sequence.wrapping_sub(batch.offset_delta) & i32::MAX,
                batch.last_sequence,
                batch.last_offset,
                batch.offset_delta,
                batch.timestamp
            )
        });
        report.line(&format!(
            "producerId: {} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {} lastTimestamp: {}{batch}",
            producer.id,
            producer.epoch,
            producer.coordinator_epoch,
            optional_long(producer.transaction_first_offset),
            producer.last_timestamp
        ))?;
    }
    Ok(())
}

fn own_producers(stored: &[u8]) -> Result<Vec<ProducerEntry>> {
    let (_, producers) = snapshot::decode(stored)?;
    let entries = producers.iter().map(|(id, producer)| ProducerEntry {
        id,
        epoch: producer.epoch,
        coordinator_epoch: producer.coordinator_epoch,
        transaction_first_offset: producer.txn_first_offset,
        last_timestamp: producer.last_timestamp,
        last_batch: producer.marks().last().map(|mark| LastBatch {
            last_sequence: mark.last_sequence,
            last_offset: mark.last_offset,
            offset_delta: mark.last_sequence.wrapping_sub(mark.first_sequence) & i32::MAX,
            timestamp: mark.timestamp,
        }),
    });
    Ok(entries.collect())
}

fn kafka_producers(stored: Vec<u8>) -> Result<Vec<ProducerEntry>> {
    let mut reader = Reader::new(stored.into());
    reader.skip(KAFKA_SNAPSHOT_VERSION.len())?;
    let crc = reader.u32()?;
    ensure!(
        crc == crc32c_append(0, &reader.rest()),
        "CRC is no longer valid"
    );
    Ok(reader.array(false, 1, kafka_producer)?)
}

fn kafka_producer(reader: &mut Reader) -> Result<ProducerEntry, DecodeError> {
    let id = reader.i64()?;
    let epoch = reader.i16()?;
    let batch = LastBatch {
        last_sequence: reader.i32()?,
        last_offset: reader.i64()?,
        offset_delta: reader.i32()?,
        timestamp: reader.i64()?,
    };
    Ok(ProducerEntry {
        id,
        epoch,
        coordinator_epoch: reader.i32()?,
        transaction_first_offset: Some(reader.i64()?).filter(|offset| *offset >= 0),
        last_timestamp: batch.timestamp,
        last_batch: (batch.last_offset >= 0).then_some(batch),
    })
}
