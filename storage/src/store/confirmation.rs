//! Confirms the last writes, so that recovery does not take their corruption for a torn write. Shell.
//!
//! A commit confirms those that were acknowledged before it, and a log's entry its earlier direct writes. That leaves the
//! last commits of a store, and the last direct writes of each log. So a store that has become idle writes one more commit,
//! with a note for each such log. A busy store adds those notes to a commit that it writes anyway.

use std::cell::Cell;
use std::rc::{Rc, Weak};
use std::time::Duration;

use super::{Events, Store, running};
use crate::journal::space::NOTE_BYTES;
use crate::journal::staging::Staging;
use runtime::{clock, tasks};

/// A store is idle after this long without a commit. Relaxed logs under a steady load commit once a second.
const IDLE_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Confirmation {
    /// When the store is idle. `None` if all its appends are confirmed.
    due: Cell<Option<Duration>>,
    /// The next commit takes the notes.
    are_notes_due: Cell<bool>,
    is_in_flight: Cell<bool>,
}

impl Confirmation {
    pub(super) fn is_in_flight(&self) -> bool {
        self.is_in_flight.get()
    }
}

/// Writes the confirmations, until the store is dropped.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    let running = || running(&store).filter(|store| !store.is_failed() && !store.is_closing());
    let due = || running().and_then(|store| store.confirmation.due.get());
    let has_ended = || running().is_none();
    loop {
        let is_over = || has_ended() || due().is_some();
        events.confirmation.until(is_over).await;
        let Some(time) = due() else {
            return;
        };
        let (Ok(()) | Err(tasks::Elapsed)) =
            tasks::until(time, events.confirmation.until(has_ended)).await;
        let Some(store) = running() else {
            return;
        };
        if due() == Some(time) {
            store.confirm().await;
        } else {
            store.confirmation.are_notes_due.set(true);
        }
    }
}

impl Store {
    /// Records that a commit with appends was acknowledged.
    pub(super) fn schedule_confirmation(&self, now: Duration) {
        if self
            .confirmation
            .due
            .replace(Some(now + IDLE_AFTER))
            .is_none()
        {
            self.events.confirmation.notify();
        }
    }

    /// Adds the notes to a commit of a busy store, if it is time. The logs' entries must not have been gathered yet.
    pub(super) fn add_due_confirmations(&self, staging: &mut Staging) {
        if self.confirmation.are_notes_due.take() {
            self.add_confirmations(staging);
        }
    }

    async fn confirm(&self) {
        let confirmation = &self.confirmation;
        let is_writing = self.journal.commits_in_flight() > 0 || self.backlog.bytes() > 0;
        if is_writing || !self.has_room_for(NOTE_BYTES) {
            return self.schedule_confirmation(clock::monotonic());
        }
        confirmation.due.set(None);
        if self.journal.space().live_bytes() == 0 {
            return; // a checkpoint has covered everything
        }
        let mut staging = Staging::new(&self.pool, self.journal.space().commit_bytes_max());
        if !self.add_confirmations(&mut staging) {
            self.schedule_confirmation(clock::monotonic());
        }
        confirmation.is_in_flight.set(true);
        self.commit_without_appends(staging).await;
        confirmation.is_in_flight.set(false);
    }

    /// Returns whether all notes have fitted. A running checkpoint confirms its logs itself.
    fn add_confirmations(&self, staging: &mut Staging) -> bool {
        let mut bytes = NOTE_BYTES;
        for log in self.dirty.logs.borrow().iter() {
            if !staging.fits(0) || !self.has_room_for(bytes) {
                return false;
            }
            if let Some(note) = log.take_confirmation() {
                staging.add(&note, std::iter::empty());
                bytes += NOTE_BYTES;
            }
        }
        true
    }
}
