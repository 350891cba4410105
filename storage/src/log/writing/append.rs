//! Appends batches from producers, transaction coordinators and the partition leader. Shell.

use std::cell::RefMut;
use std::rc::Rc;

use protocol::records::{BatchError, BatchHeader, NO_SEQUENCE, ValidBatch, check_crc};
use thiserror::Error;

use crate::log::producer_state::producers::{Arrival, Expiry, Sequence, SequenceError};
use crate::log::producer_state::transactions::{Marker, TransactionEnd};
use crate::log::state::State;
use crate::log::writing::writer;
use crate::log::{Log, LogConfig, gap};

/// The source of a batch, which determines how it is validated and who assigns its offsets.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// A producer. The batch has been validated, and this log assigns its offsets.
    Client {
        batch: &'a [u8],
        valid: &'a ValidBatch,
        leader_epoch: i32,
    },
    /// A transaction coordinator, with a marker that ends the producer's open transaction. It is
    /// accepted even on a full disk, as long as the journal has room.
    Coordinator {
        marker: &'a Marker,
        leader_epoch: i32,
    },
    /// The partition leader, which this broker follows. The batch keeps its offsets and leader
    /// epoch. A gap in the leader's offsets before it is filled with an empty batch.
    Leader { batch: &'a [u8] },
    /// The same for a replica that catches up. Its producer may have ended long ago, which only the batch's timestamp can tell.
    History { batch: &'a [u8] },
}

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: i64,
    /// Inclusive; the batch is acknowledged when the watermark is above it.
    pub last_offset: i64,
    /// -1 unless the topic uses `LogAppendTime`.
    pub log_append_time_ms: i64,
    pub log_start_offset: i64,
    /// The batch is a duplicate of the one at these offsets.
    pub duplicate: bool,
}

/// Why an append was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AppendError {
    #[error(transparent)]
    Sequence(#[from] SequenceError),
    #[error("the leader's batch is corrupt: {0}")]
    Corrupt(#[from] BatchError),
    /// The batch begins before the log end offset, or its offsets are implausible.
    #[error("the leader's batch begins at offset {got}, the log ends at {end}")]
    NotNext { end: i64, got: i64 },
    #[error("the log is being truncated")]
    Truncating,
    #[error("batch of {bytes} bytes, at most {bytes_max} are allowed")]
    BatchTooLarge { bytes: usize, bytes_max: usize },
    /// Retriable. The producer is new to the log, and all others have written too recently to be evicted.
    #[error("the producer state is full")]
    TooManyProducers,
    /// Wait with [`Store::admit`] and append again.
    #[error("the journal is temporarily full")]
    JournalFull,
    #[error("no space left on the disk")]
    DiskFull,
    #[error("a write or sync failed, a restart is needed")]
    StorageFailed,
    #[error("the store is being closed")]
    Closing,
}

/// A batch that is about to be appended.
struct Entry<'a> {
    batch: &'a [u8],
    /// The header as it will be stored.
    stored_header: BatchHeader,
    /// The transaction result, if the batch is a marker.
    end: Option<TransactionEnd>,
    now_ms: i64,
    arrival: Arrival,
}

impl Log {
    /// Appends one batch. It is durable when [`Self::durable`] is above its last offset, and committed when
    /// [`Self::high_watermark`] is.
    ///
    /// # Errors
    /// The batch conflicts with the producer state or the log end offset, there is no room, or the
    /// storage has failed.
    pub fn append(
        self: &Rc<Self>,
        origin: Origin<'_>,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let config = self.config.get();
        let state = self.state.borrow_mut();
        self.check_writable(&state)?;
        match origin {
            Origin::Client {
                batch,
                valid,
                leader_epoch,
            } => self.append_from_client(state, &config, (batch, valid, leader_epoch), now_ms),
            Origin::Coordinator {
                marker,
                leader_epoch,
            } => self.append_marker(state, &config, (marker, leader_epoch), now_ms),
            Origin::Leader { batch } | Origin::History { batch } => {
                let is_history = matches!(origin, Origin::History { .. });
                self.append_as_follower(state, &config, batch, now_ms, is_history)
            }
        }
    }

    /// Prepares for an append of this producer, whose state is seldom in the CPU cache.
    #[inline]
    pub fn prefetch_producer(&self, producer_id: i64) {
        self.state.borrow().producers.prefetch(producer_id);
    }

    /// Takes the space for an append from the directory's account. Returns false if the append must be refused.
    #[inline]
    pub fn take_space(&self, bytes: usize) -> bool {
        self.store.take_space(bytes) || self.config.get().uses_reserve
    }

    /// Whether [`Self::take_space`] fails.
    pub fn lacks_space(&self) -> bool {
        self.store.lacks_space() && !self.config.get().uses_reserve
    }

    /// The disk space that the appended records have yet to take.
    pub(crate) fn unallocated_bytes(&self) -> u64 {
        let state = self.state.borrow();
        if state.failed {
            return 0;
        }
        state
            .unsealed()
            .map(|segment| segment.unallocated_bytes())
            .sum()
    }

    /// Reports records for which a producer waits, so that background work makes way for them, and keeps up with them.
    pub fn note_produced(&self, bytes: usize) {
        let passes = u64::from(self.config.get().background_passes);
        self.store.scheduler().note_producer(bytes as u64 * passes);
    }

    fn append_from_client<'a>(
        self: &'a Rc<Self>,
        mut state: RefMut<'a, State>,
        config: &LogConfig,
        (batch, valid, leader_epoch): (&[u8], &ValidBatch, i32),
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let expiry = Expiry {
            now_ms,
            expiration_ms: config.producer_expiration_ms,
        };
        let sequence = state.producers.check(&valid.header, expiry)?;
        if let Sequence::Duplicate(mark) = sequence {
            return Ok(Appended {
                base_offset: mark.base_offset,
                last_offset: mark.last_offset,
                log_append_time_ms: writer::log_append_time(config, mark.timestamp).unwrap_or(-1),
                log_start_offset: state.earliest_offset(),
                duplicate: true,
            });
        }
        if self.store.is_disk_full() && !config.uses_reserve {
            return Err(AppendError::DiskFull);
        }
        check_size(batch.len(), config)?;
        self.check_room(batch.len())?;
        // A coordinator's batches have no sequence, and are never refused.
        if matches!(sequence, Sequence::First) && valid.header.base_sequence != NO_SEQUENCE {
            drop(state);
            if !self.admit_producer(&valid.header) {
                return Err(AppendError::TooManyProducers);
            }
            state = self.state.borrow_mut();
        }
        self.note_produced(batch.len());
        let rewrite = writer::rewrite_of(valid, config, now_ms);
        let entry = Entry {
            batch,
            stored_header: writer::assign_offsets(
                batch,
                &valid.header,
                &state,
                leader_epoch,
                rewrite,
            ),
            end: None,
            now_ms,
            arrival: Arrival::admitted(),
        };
        Ok(Appended {
            log_append_time_ms: writer::log_append_time_of(rewrite),
            ..self.enter(state, &entry, config)
        })
    }

    #[inline(never)]
    fn append_marker(
        self: &Rc<Self>,
        state: RefMut<'_, State>,
        config: &LogConfig,
        (marker, leader_epoch): (&Marker, i32),
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        state.producers.check_marker(marker)?;
        let batch = marker.to_batch(now_ms);
        check_size(batch.len(), config)?;
        self.check_room(batch.len())?;
        let header = writer::header_of(&batch);
        let stored_header = writer::assign_offsets(&batch, &header, &state, leader_epoch, None);
        let entry = Entry {
            batch: &batch,
            stored_header,
            end: Some(marker.end),
            now_ms,
            arrival: Arrival::admitted(),
        };
        Ok(self.enter(state, &entry, config))
    }

    /// Appends as a follower. The leader has checked producer state, size and space, so this only
    /// verifies the checksum and that the offsets follow the log end offset.
    fn append_as_follower(
        self: &Rc<Self>,
        state: RefMut<'_, State>,
        config: &LogConfig,
        batch: &[u8],
        now_ms: i64,
        is_history: bool,
    ) -> Result<Appended, AppendError> {
        let stored_header = BatchHeader::parse(batch)?;
        state.producers.prefetch(stored_header.producer_id);
        check_crc(batch, &stored_header)?;
        let end = state.end_offset;
        let got = stored_header.base_offset;
        if !gap::may_follow(end, &stored_header) {
            return Err(AppendError::NotNext { end, got });
        }
        drop(state);
        if got > end {
            self.fill_gap_before(&stored_header, config, now_ms)?;
        }
        let age_seconds = if is_history {
            now_ms.saturating_sub(stored_header.max_timestamp).max(0) / 1000
        } else {
            0
        };
        self.append_unchanged(config, (batch, stored_header), now_ms, age_seconds)
    }

    #[cold]
    fn fill_gap_before(
        self: &Rc<Self>,
        next: &BatchHeader,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        let epoch = self.latest_epoch().unwrap_or(next.partition_leader_epoch);
        while let Some(filler) = gap::filler(self.end_offset(), next.base_offset, epoch) {
            self.append_unchanged(config, (&filler, writer::header_of(&filler)), now_ms, 0)?;
        }
        Ok(())
    }

    #[inline]
    fn append_unchanged(
        self: &Rc<Self>,
        config: &LogConfig,
        (batch, stored_header): (&[u8], BatchHeader),
        now_ms: i64,
        age_seconds: i64,
    ) -> Result<Appended, AppendError> {
        let state = self.state.borrow_mut();
        self.check_room(batch.len())?;
        let is_marker = stored_header.is_control();
        let entry = Entry {
            batch,
            stored_header,
            end: is_marker
                .then(|| TransactionEnd::of_batch(batch, &stored_header))
                .flatten(),
            now_ms,
            arrival: Arrival::copied(age_seconds),
        };
        Ok(self.enter(state, &entry, config))
    }

    fn check_writable(&self, state: &State) -> Result<(), AppendError> {
        if state.failed || self.store.is_failed() || self.deleted.get() {
            return Err(AppendError::StorageFailed);
        }
        if self.store.is_closing() {
            return Err(AppendError::Closing); // the journal will be emptied, and the log may already be flushed
        }
        if self.is_truncating() {
            return Err(AppendError::Truncating);
        }
        Ok(())
    }

    /// Writes a validated batch at the end of the log.
    fn enter(
        self: &Rc<Self>,
        mut state: RefMut<'_, State>,
        entry: &Entry<'_>,
        config: &LogConfig,
    ) -> Appended {
        let stored_header = &entry.stored_header;
        let log_start_offset = state.earliest_offset();
        let rolled = writer::roll_if_due(&mut state, stored_header, config, entry.now_ms);
        let active = state.active();
        active.appended_ms = entry.now_ms;
        let (before, blocks_before) = (active.pending(), active.tail.blocks());
        let taken = writer::write(
            &mut state,
            &self.store.pool,
            stored_header,
            entry.batch,
            config,
        );
        let producers_before = state.producers.len();
        state.note_producer(stored_header, entry.end, entry.now_ms, entry.arrival);
        let is_new_producer = state.producers.len() > producers_before;
        let after = before + entry.batch.len() as u64;
        let blocks = (taken > 0).then(|| state.active().tail.blocks() - blocks_before);
        // A lost marker would leave its transaction open for ever, and a lost record would commit a part of one.
        let is_relaxed = config.is_relaxed
            && !stored_header.is_transactional()
            && stored_header.partition_leader_epoch >= self.leader_epoch.get();
        if is_relaxed {
            state.relaxed_offset = state.end_offset;
        } else {
            state.required_offset = state.end_offset;
        }
        if is_relaxed && !rolled {
            self.store
                .appended_relaxed(self, &mut state.listed, before..after);
        } else {
            self.store.appended(self, &mut state.listed, before..after);
        }
        let acknowledged = state.acknowledged_offset();
        if rolled && !std::mem::replace(&mut state.listed.sealing, true) {
            self.start_sealing();
        }
        drop(state);
        if is_new_producer {
            self.producer_added();
        }
        self.appended.advance(stored_header.next_offset());
        self.watchers.log_end_moved();
        if let Some(blocks) = blocks {
            self.note_new_blocks(blocks, taken);
        }
        if is_relaxed {
            self.advance_durable(acknowledged);
        }
        self.check_invariants();
        Appended {
            base_offset: stored_header.base_offset,
            last_offset: stored_header.last_offset(),
            log_append_time_ms: -1,
            log_start_offset,
            duplicate: false,
        }
    }

    fn note_new_blocks(self: &Rc<Self>, blocks: usize, bytes: usize) {
        self.store.memory.taken(self, bytes);
        if blocks > 1 {
            // Each block is evicted by a ticket of its own.
            self.store.memory.release_when_due(&self.this, blocks - 1);
        }
    }

    /// Checks that the journal has room for a batch of this size, even if it rolls a new segment.
    fn check_room(&self, bytes: usize) -> Result<(), AppendError> {
        if self.store.fits(bytes) {
            Ok(())
        } else {
            Err(AppendError::JournalFull)
        }
    }
}

fn check_size(bytes: usize, config: &LogConfig) -> Result<(), AppendError> {
    let bytes_max = config.max_message_bytes;
    if bytes > bytes_max {
        return Err(AppendError::BatchTooLarge { bytes, bytes_max });
    }
    Ok(())
}
