//! The one rule for when an append may begin: the journal has room for it, and the backlog that was appended before it
//! arrived is within its limit. Later appends do not delay it, so clients and followers cannot starve each other. Shell.

use super::{Store, StoreFailed};
use crate::journal::space::{NOTE_BYTES, append_bytes, entry_bytes};
use crate::units::to_usize;

/// What some appends wait for in one store.
#[derive(Debug, Clone, Copy)]
pub struct AppendTicket {
    journal_bytes: u64,
    backlog: u64,
}

impl Store {
    /// For appends to one or more logs; `journal_bytes` is the sum of their [`append_bytes`]. If they need a large part of
    /// the journal, the last ones may still find it full.
    #[inline]
    #[must_use]
    pub fn ticket(&self, journal_bytes: u64) -> AppendTicket {
        AppendTicket {
            journal_bytes: journal_bytes.min(self.journal.space().admitted_bytes_max()),
            backlog: self.backlog.ticket(),
        }
    }

    /// For a small append that overtakes those that wait. Such appends have half the backlog's limit in addition.
    #[must_use]
    pub fn overtaking_ticket(&self, journal_bytes: u64) -> AppendTicket {
        let mut ticket = self.ticket(journal_bytes);
        ticket.backlog = ticket.backlog.saturating_sub(self.backlog.bytes_max / 2);
        ticket
    }

    /// Whether the appends may begin now, or would be rejected for another reason.
    #[inline]
    #[must_use]
    pub fn is_due(&self, ticket: AppendTicket) -> bool {
        let has_capacity =
            self.backlog.is_due(ticket.backlog) && self.has_room_for(ticket.journal_bytes);
        has_capacity || self.failed.get() || self.is_disk_full()
    }

    /// Waits for [`Self::is_due`]. A full journal is checkpointed at once.
    pub async fn wait_until_due(&self, ticket: AppendTicket) {
        let needs_only_journal = || self.backlog.is_due(ticket.backlog) || self.is_due(ticket);
        self.events.room.until(needs_only_journal).await;
        if !self.is_due(ticket) {
            let _urgent = self.writes.urgent();
            self.request_checkpoint();
            self.events.room.until(|| self.is_due(ticket)).await;
        }
    }

    /// Waits until one batch of `bytes` may be appended.
    ///
    /// # Errors
    /// The storage failed meanwhile.
    pub async fn admit(&self, bytes: usize) -> Result<(), StoreFailed> {
        let ticket = self.ticket(append_bytes(bytes as u64));
        self.wait_until_due(ticket).await;
        if self.failed.get() {
            return Err(StoreFailed);
        }
        Ok(())
    }

    /// The appended bytes that are neither part of a journal commit nor written to a segment.
    pub fn unwritten_bytes(&self) -> usize {
        to_usize(self.backlog.bytes())
    }

    pub(crate) fn remove_from_backlog(&self, bytes: u64) {
        self.backlog.remove(bytes);
        self.events.room.notify();
    }

    /// Whether a log that may append on a full disk can append `bytes` now.
    #[must_use]
    pub fn has_reserve(&self, bytes: usize) -> bool {
        !self.is_disk_full() || self.fits(bytes)
    }

    /// Whether the journal has room for an entry that carries so many bytes.
    pub(crate) fn fits(&self, bytes: usize) -> bool {
        self.has_room_for(entry_bytes(bytes as u64))
    }

    #[inline(always)]
    pub(super) fn has_room_for(&self, more: u64) -> bool {
        let notes = (self.dirty.notes_max() + 1) as u64 * NOTE_BYTES;
        let reserved = self.pending.bytes.get() + self.deferred.journal_bytes.get();
        self.journal.space().fits(reserved + more + notes)
    }
}
