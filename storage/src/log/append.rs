//! How a batch enters a log, wherever it comes from. Shell.

use std::cell::RefMut;
use std::rc::Rc;

use protocol::records::{BatchError, BatchHeader, ValidBatch, check_crc};
use thiserror::Error;

use crate::log::producers::{Expiry, Sequence, SequenceError};
use crate::log::state::State;
use crate::log::transactions::{Marker, TransactionEnd};
use crate::log::{Log, LogConfig, gap, writer};

/// Where a batch comes from: that decides what is checked, and who gives out its offsets.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// A client. The batch is valid; this log gives it the next offsets.
    Client {
        batch: &'a [u8],
        valid: &'a ValidBatch,
        leader_epoch: i32,
    },
    /// A transaction's coordinator: a marker that ends the transaction that its producer has open here. A full disk does
    /// not keep it out as long as the journal has room.
    Coordinator {
        marker: &'a Marker,
        leader_epoch: i32,
    },
    /// The partition's leader, which this broker follows. The batch keeps its offsets and its epoch. Offsets that the leader
    /// has left out before it are those of a batch without records here.
    Leader { batch: &'a [u8] },
}

/// Where a batch went.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: i64,
    /// Inclusive; the batch is acknowledged when the watermark is above it.
    pub last_offset: i64,
    /// -1 unless the topic's timestamps are the broker's.
    pub log_append_time_ms: i64,
    pub log_start_offset: i64,
    /// The batch was in the log already, at these offsets.
    pub duplicate: bool,
}

/// Why a batch is not appended.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AppendError {
    #[error(transparent)]
    Sequence(#[from] SequenceError),
    #[error("the leader's batch is damaged: {0}")]
    Damaged(#[from] BatchError),
    /// It begins before the end of the log, or has offsets that no log has.
    #[error("the leader's batch begins at offset {got}, the log ends at {end}")]
    NotNext { end: i64, got: i64 },
    #[error("the log is being truncated")]
    Truncating,
    #[error("batch of {bytes} bytes, at most {bytes_max} are allowed")]
    BatchTooLarge { bytes: usize, bytes_max: usize },
    /// Wait with [`Store::admit`] and append again.
    #[error("the journal has no room just now")]
    JournalFull,
    #[error("no space left on the disk")]
    DiskFull,
    #[error("a write or sync failed, a restart is needed")]
    StorageFailed,
    #[error("the store is being closed")]
    Closing,
}

/// A batch on its way into the log.
struct Entry<'a> {
    batch: &'a [u8],
    /// Its header as it will stand in the log.
    placed: BatchHeader,
    /// What it says when it is a marker.
    end: Option<TransactionEnd>,
    now_ms: i64,
}

impl Log {
    /// Appends one batch. It is durable when [`Self::durable`] is above its last offset, and committed when
    /// [`Self::high_watermark`] is.
    ///
    /// # Errors
    /// What its producer, its coordinator or its leader did before forbids the batch, or there is no room, or the
    /// storage failed.
    pub fn append(
        self: &Rc<Self>,
        origin: Origin<'_>,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let config = self.config.get();
        let state = self.state.borrow_mut();
        self.check_in_service(&state)?;
        match origin {
            Origin::Client {
                batch,
                valid,
                leader_epoch,
            } => self.append_of_client(state, &config, (batch, valid, leader_epoch), now_ms),
            Origin::Coordinator {
                marker,
                leader_epoch,
            } => self.append_marker(state, &config, (marker, leader_epoch), now_ms),
            Origin::Leader { batch } => self.append_of_leader(state, &config, batch, now_ms),
        }
    }

    fn append_of_client(
        self: &Rc<Self>,
        state: RefMut<'_, State>,
        config: &LogConfig,
        (batch, valid, leader_epoch): (&[u8], &ValidBatch, i32),
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let expiry = Expiry {
            now_ms,
            expiration_ms: config.producer_expiration_ms,
        };
        if let Sequence::Duplicate(mark) = state.producers.check(&valid.header, expiry)? {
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
        let rewrite = writer::rewrite_of(valid, config, now_ms);
        let entry = Entry {
            batch,
            placed: writer::place(batch, &valid.header, &state, leader_epoch, rewrite),
            end: None,
            now_ms,
        };
        Ok(Appended {
            log_append_time_ms: writer::log_append_time_of(rewrite),
            ..self.enter(state, &entry, config)
        })
    }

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
        let placed = BatchHeader {
            base_offset: state.end_offset,
            partition_leader_epoch: leader_epoch,
            ..writer::header_of(&batch)
        };
        let entry = Entry {
            batch: &batch,
            placed,
            end: Some(marker.end),
            now_ms,
        };
        Ok(self.enter(state, &entry, config))
    }

    /// The leader has checked producers, sizes and space; what is checked here is that the batch came whole and follows.
    fn append_of_leader(
        self: &Rc<Self>,
        state: RefMut<'_, State>,
        config: &LogConfig,
        batch: &[u8],
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let placed = BatchHeader::parse(batch)?;
        check_crc(batch, &placed)?;
        let (end, got) = (state.end_offset, placed.base_offset);
        if !gap::may_follow(end, &placed) {
            return Err(AppendError::NotNext { end, got });
        }
        let epoch = state.epochs.latest();
        drop(state);
        let epoch = epoch.unwrap_or(placed.partition_leader_epoch);
        while let Some(filler) = gap::filler(self.end_offset(), got, epoch) {
            self.append_as_it_is(config, (&filler, writer::header_of(&filler)), now_ms)?;
        }
        self.append_as_it_is(config, (batch, placed), now_ms)
    }

    fn append_as_it_is(
        self: &Rc<Self>,
        config: &LogConfig,
        (batch, placed): (&[u8], BatchHeader),
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let state = self.state.borrow_mut();
        self.check_room(batch.len())?;
        let is_marker = placed.is_control();
        let entry = Entry {
            batch,
            placed,
            end: is_marker
                .then(|| TransactionEnd::of_batch(batch, &placed))
                .flatten(),
            now_ms,
        };
        Ok(self.enter(state, &entry, config))
    }

    fn check_in_service(&self, state: &State) -> Result<(), AppendError> {
        if state.failed || self.store.is_failed() || self.deleted.get() {
            return Err(AppendError::StorageFailed);
        }
        if self.store.is_closing() {
            return Err(AppendError::Closing); // the journal forgets it, and the log may be written out already
        }
        if self.is_truncating() {
            return Err(AppendError::Truncating);
        }
        Ok(())
    }

    /// Puts a batch that has been checked at the end.
    fn enter(
        self: &Rc<Self>,
        mut state: RefMut<'_, State>,
        entry: &Entry<'_>,
        config: &LogConfig,
    ) -> Appended {
        let placed = &entry.placed;
        let log_start_offset = state.earliest_offset();
        let rolled = writer::roll_if_due(&mut state, placed, config, entry.now_ms);
        let before = state.active().pending();
        let taken = writer::write(&mut state, &self.store.pool, placed, entry.batch, config);
        state.note_producer(placed, entry.end, entry.now_ms, config.producers_max);
        let after = state.active().pending();
        self.store.appended(self, &mut state.listed, before..after);
        if rolled && !std::mem::replace(&mut state.listed.sealing, true) {
            self.start_sealing();
        }
        drop(state);
        self.appended.advance(placed.next_offset());
        self.store.memory_taken(self, taken);
        if self.store.is_relaxed() {
            self.advance_durable(placed.next_offset());
        }
        Appended {
            base_offset: placed.base_offset,
            last_offset: placed.last_offset(),
            log_append_time_ms: -1,
            log_start_offset,
            duplicate: false,
        }
    }

    /// Whether the journal takes a batch of this many bytes now, also when it begins a new segment.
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
