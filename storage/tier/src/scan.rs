//! Scans a segment during its upload: verifies every batch and builds Kafka's indexes. Pure.

use std::mem;

use anyhow::{Context as _, Result, ensure};
use protocol::records::{BATCH_HEADER_BYTES, BatchHeader};
use storage::log::Copyable;
use storage::log::producer_state::producers::{Arrival, Expiry, Producers};
use storage::log::producer_state::transactions::TransactionEnd;
use storage::log::reading::batch_rules::{OffsetOrder, check_epoch_up_to};

use crate::segment::Segment;
use crate::snapshot;

const INDEX_INTERVAL_BYTES: usize = 16 << 10;

pub(crate) struct Scan<'a> {
    segment: &'a Segment,
    /// The producer state at `known_until`, updated with the batches after it.
    producers: Producers,
    known_until: i64,
    expiry: Expiry,
    producers_max: usize,
    /// The start of a batch that continues in the next piece.
    partial: Vec<u8>,
    position: usize,
    order: OffsetOrder,
    indexed_at: Option<usize>,
    /// The offset and the epoch of the last batch.
    last: (i64, i32),
    /// The max timestamp so far with its relative offset, and the last such pair in the time index.
    latest: Option<(i64, u32)>,
    indexed: Option<(i64, u32)>,
    offsets: Vec<u8>,
    times: Vec<u8>,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(
        segment: &'a Segment,
        (known_until, producers): (i64, Producers),
        expiry: Expiry,
        producers_max: usize,
    ) -> Self {
        Self {
            segment,
            producers,
            known_until,
            expiry,
            producers_max,
            partial: Vec::new(),
            position: 0,
            order: OffsetOrder::of_segment(segment.offsets.clone(), i64::MAX),
            indexed_at: None,
            last: (segment.offsets.start - 1, -1),
            latest: None,
            indexed: None,
            offsets: Vec::new(),
            times: Vec::new(),
        }
    }

    pub(crate) fn take(&mut self, mut piece: &[u8]) -> Result<()> {
        while !piece.is_empty() {
            if self.partial.is_empty()
                && let Some((batch, rest)) = piece.split_at_checked(bytes_needed(piece)?)
            {
                self.note(batch)?;
                piece = rest;
                continue;
            }
            let (more, rest) = piece.split_at(
                piece
                    .len()
                    .min(bytes_needed(&self.partial)? - self.partial.len()),
            );
            self.partial.extend_from_slice(more);
            piece = rest;
            if self.partial.len() == bytes_needed(&self.partial)? {
                let batch = mem::take(&mut self.partial);
                self.note(&batch)?;
            }
        }
        Ok(())
    }

    fn note(&mut self, batch: &[u8]) -> Result<()> {
        let header = BatchHeader::parse(batch)?;
        let position = || format!("the batch at byte {}", self.position);
        self.order.verify(&header, batch).with_context(position)?;
        let mut epochs = self.segment.epochs.iter();
        let epoch = epochs.rfind(|epoch| epoch.start_offset <= header.base_offset);
        check_epoch_up_to(epoch.map_or(i32::MAX, |start| start.epoch), &header)
            .with_context(position)?;
        self.last = (header.last_offset(), header.partition_leader_epoch);
        let relative = u32::try_from(self.last.0 - self.segment.offsets.start)?;
        if self
            .latest
            .is_none_or(|latest| header.max_timestamp > latest.0)
        {
            self.latest = Some((header.max_timestamp, relative));
        }
        if self
            .indexed_at
            .is_none_or(|at| self.position >= at + INDEX_INTERVAL_BYTES)
        {
            self.indexed_at = Some(self.position);
            self.offsets.extend(
                [relative, u32::try_from(self.position)?]
                    .into_iter()
                    .flat_map(u32::to_be_bytes),
            );
            self.index_time();
        }
        self.position += batch.len();
        if header.base_offset < self.known_until {
            return Ok(());
        }
        self.producers.limit_replay(self.producers_max);
        if !header.is_control() {
            self.producers
                .record(&header, self.expiry.now_ms, Arrival::REPLAYED);
        } else if let Some(end) = TransactionEnd::of_batch(batch, &header) {
            self.producers
                .record_marker(&header, end, self.expiry.now_ms, Arrival::REPLAYED);
        }
        Ok(())
    }

    fn index_time(&mut self) {
        if let Some((timestamp, offset)) = self.latest
            && self.indexed != self.latest
        {
            self.indexed = self.latest;
            self.times.extend(
                timestamp
                    .to_be_bytes()
                    .into_iter()
                    .chain(offset.to_be_bytes()),
            );
        }
    }

    /// Returns the indexes, in their order in the indexes object.
    pub(crate) fn finish(mut self, local: &Copyable) -> Result<[Vec<u8>; 5]> {
        let is_same = self.position == self.segment.bytes as usize
            && local
                .epochs
                .epoch_of(self.last.0)
                .is_none_or(|epoch| epoch == self.last.1);
        ensure!(is_same, "the local segment changed during the upload");
        self.index_time();
        self.producers.expire(self.expiry);
        Ok([
            self.offsets,
            self.times,
            snapshot::encode(&self.producers),
            local.epochs.to_text().into_bytes(),
            local.aborted.clone(),
        ])
    }
}

/// The size of the batch that starts with these bytes, or the header size while the header is
/// incomplete.
pub(crate) fn bytes_needed(begin: &[u8]) -> Result<usize> {
    /// A larger batch length is treated as corrupt.
    const BATCH_BYTES_MAX: usize = 256 << 20;
    if begin.len() < BATCH_HEADER_BYTES {
        return Ok(BATCH_HEADER_BYTES);
    }
    let bytes = BatchHeader::parse(begin)?.size_bytes();
    ensure!(
        (BATCH_HEADER_BYTES..=BATCH_BYTES_MAX).contains(&bytes),
        "invalid batch length of {bytes} bytes"
    );
    Ok(bytes)
}
