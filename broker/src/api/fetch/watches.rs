//! The watches that a shard keeps on its partitions for the fetch sessions of all shards. Shell.
//!
//! Every read leaves a watch, which sends one notice when the partition changes and is then off until the next read.
//! So the notices for a session are bounded by its reads. A watch ends when the session forgets the partition, closes
//! or is unused for a while.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use foldhash::HashMap;
use runtime::event::Event;
use smallvec::SmallVec;
use storage::log::reading::watchers::{Interest, Watcher};

use super::inbox::{Inbox, SessionKey, Shared};
use super::partitions::ReadId;
use super::read::{FetchParams, PartitionRead};
use crate::partition::Partition;

/// The watches of one shard: those that it keeps as an owner, and the inboxes of its own sessions.
#[derive(Default)]
pub(crate) struct Watches {
    of_sessions: RefCell<HashMap<SessionKey, Rc<SessionWatches>>>,
    /// By the session's number.
    inboxes: RefCell<BTreeMap<u64, Rc<Inbox>>>,
    number_next: Cell<u64>,
    outbox: RefCell<Vec<Outgoing>>,
    outbox_filled: Event,
}

/// A message that `push::run` is to send.
pub(super) enum Outgoing {
    /// Watches for a session of another shard have fired.
    Changes(Rc<SessionWatches>),
    /// A session of this shard has closed, and these shards have watches for it.
    Closed(SessionKey, Vec<usize>),
}

/// The watches that one shard keeps for one session.
pub(super) struct SessionWatches {
    pub(super) session: Arc<Shared>,
    pub(super) params: FetchParams,
    route: Route,
    by_slot: RefCell<HashMap<usize, Rc<Watch>>>,
    /// The notices that wait in the outbox.
    fired: RefCell<SmallVec<ReadId, 4>>,
}

/// How notices reach a session.
enum Route {
    Local(Weak<Inbox>),
    Remote {
        owner: usize,
        watches: Weak<Watches>,
    },
}

/// The watch of one session on one partition.
pub(super) struct Watch {
    of_session: Weak<SessionWatches>,
    /// The last read. If it reached the partition's end, its fetch offset is that end.
    read: Cell<PartitionRead>,
    partition: RefCell<Weak<Partition>>,
    /// The partition's log will notify it.
    is_registered: Cell<bool>,
    is_on: Cell<bool>,
    /// The last read left the client nothing to do.
    is_idle: Cell<bool>,
}

impl Watches {
    /// Wakes all waiting fetches of this shard, so that each rechecks its connection and the broker's state.
    pub(crate) fn fire_all(&self) {
        let inboxes: Vec<_> = self.inboxes.borrow().values().cloned().collect();
        for inbox in inboxes {
            inbox.changed.notify();
        }
    }

    /// Creates the inbox for a new session of this shard.
    pub(super) fn open_inbox(&self, shard: usize, shards: usize) -> Rc<Inbox> {
        let number = self.number_next.replace(self.number_next.get() + 1);
        let inbox = Rc::new(Inbox::new(SessionKey { shard, number }, shards));
        self.inboxes.borrow_mut().insert(number, Rc::clone(&inbox));
        inbox
    }

    pub(super) fn inbox(&self, key: SessionKey) -> Option<Rc<Inbox>> {
        self.inboxes.borrow().get(&key.number).cloned()
    }

    /// Removes the inbox of a session, and has its watches on `owners` removed.
    pub(super) fn close_inbox(&self, key: SessionKey, owners: Vec<usize>) {
        self.inboxes.borrow_mut().remove(&key.number);
        self.enqueue(Outgoing::Closed(key, owners));
    }

    fn enqueue(&self, outgoing: Outgoing) {
        self.outbox.borrow_mut().push(outgoing);
        self.outbox_filled.notify();
    }

    /// Waits for messages to send, and moves them to `into`.
    pub(super) async fn take_outgoing(&self, into: &mut Vec<Outgoing>) {
        let is_filled = || !self.outbox.borrow().is_empty();
        self.outbox_filled.until(is_filled).await;
        into.append(&mut self.outbox.borrow_mut());
    }

    /// The watches that this shard, `owner`, keeps for a session. A session removes them before it changes `params`.
    pub(super) fn of_session(
        self: &Rc<Self>,
        owner: usize,
        session: Arc<Shared>,
        params: FetchParams,
    ) -> Rc<SessionWatches> {
        let key = session.key;
        let create = || {
            let route = if key.shard == owner {
                Route::Local(
                    self.inbox(key)
                        .as_ref()
                        .map_or_else(Weak::new, Rc::downgrade),
                )
            } else {
                let watches = Rc::downgrade(self);
                Route::Remote { owner, watches }
            };
            Rc::new(SessionWatches {
                session,
                params,
                route,
                by_slot: RefCell::default(),
                fired: RefCell::default(),
            })
        };
        let mut all = self.of_sessions.borrow_mut();
        Rc::clone(all.entry(key).or_insert_with(create))
    }

    /// Removes the watches of a session on some partitions.
    pub(super) fn remove(&self, key: SessionKey, slots: &[usize]) {
        if let Some(watches) = self.of_sessions.borrow().get(&key) {
            let by_slot = &mut *watches.by_slot.borrow_mut();
            for watch in slots.iter().filter_map(|slot| by_slot.remove(slot)) {
                watch.turn_off();
            }
            by_slot.shrink_to(2 * by_slot.len());
        }
    }

    /// Removes all watches of a session.
    pub(super) fn remove_all(&self, key: SessionKey) {
        let removed = self.of_sessions.borrow_mut().remove(&key);
        if let Some(watches) = removed {
            for watch in watches.by_slot.take().values() {
                watch.turn_off();
            }
        }
    }
}

impl SessionWatches {
    /// Turns a partition's watch off for a read, which supersedes those before it.
    pub(super) fn begin_read(self: &Rc<Self>, read: PartitionRead) {
        let create = || {
            Rc::new(Watch {
                of_session: Rc::downgrade(self),
                read: Cell::new(read),
                partition: RefCell::default(),
                is_registered: Cell::new(false),
                is_on: Cell::new(false),
                is_idle: Cell::new(false),
            })
        };
        let mut by_slot = self.by_slot.borrow_mut();
        let watch = by_slot.entry(read.id.slot).or_insert_with(create);
        watch.turn_off();
        watch.read.set(read);
        watch.is_idle.set(false);
    }

    /// The watch of a read, unless it was removed or a later read has begun.
    pub(super) fn get(&self, read: ReadId) -> Option<Rc<Watch>> {
        let by_slot = self.by_slot.borrow();
        let watch = by_slot.get(&read.slot)?;
        (watch.read.get().id == read).then(|| Rc::clone(watch))
    }

    pub(super) fn take_fired(&self) -> SmallVec<ReadId, 4> {
        self.fired.take()
    }

    fn send_notice(self: &Rc<Self>, read: ReadId) {
        match &self.route {
            Route::Local(inbox) => {
                if let Some(inbox) = inbox.upgrade() {
                    inbox.notice(read);
                }
            }
            Route::Remote { owner, watches } => {
                let is_first = self.fired.borrow().is_empty();
                self.fired.borrow_mut().push(read);
                if is_first && let Some(watches) = watches.upgrade() {
                    self.session.announce(*owner);
                    watches.enqueue(Outgoing::Changes(Rc::clone(self)));
                }
            }
        }
    }
}

impl Watch {
    /// Turns the watch on after its read. `idle_offset` is the partition's end, if the read left nothing to do.
    pub(super) fn turn_on(
        self: &Rc<Self>,
        partition: &Rc<Partition>,
        interest: Interest,
        idle_offset: Option<i64>,
    ) {
        if self.partition.borrow().as_ptr() != Rc::as_ptr(partition) {
            self.partition.replace(Rc::downgrade(partition));
            self.is_registered.set(false);
        }
        if !self.is_registered.replace(true) {
            let watchers = partition.log().watchers();
            watchers.add(interest, Rc::<Self>::downgrade(self));
        }
        self.is_on.set(true);
        self.is_idle.set(idle_offset.is_some());
        if let Some(offset) = idle_offset {
            let mut read = self.read.get();
            read.params.fetch_offset = offset;
            self.read.set(read);
        }
    }

    /// The read that an idle client is expected to ask for next.
    pub(super) fn next_read(&self) -> Option<PartitionRead> {
        self.is_idle.get().then(|| self.read.get())
    }

    /// Sends the notice, if the watch is on.
    pub(super) fn fire(&self) {
        if self.is_on.get()
            && let Some(of_session) = self.of_session.upgrade()
        {
            self.turn_off();
            of_session.send_notice(self.read.get().id);
        }
    }

    /// An idle follower was caught up in every fetch of its session until now, although none of them read the partition.
    fn turn_off(&self) {
        if self.is_on.replace(false)
            && self.is_idle.get()
            && let Some(of_session) = self.of_session.upgrade()
            && let Some(follower) = of_session.params.follower
            && let Some(partition) = self.partition.borrow().upgrade()
        {
            let offset = self.read.get().params.fetch_offset;
            partition.follower_was_idle(follower.id, offset, of_session.session.fetched_at());
        }
    }
}

impl Watcher for Watch {
    fn log_changed(&self) {
        self.is_registered.set(false);
        self.fire();
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        if self.is_registered.get()
            && let Some(partition) = self.partition.get_mut().upgrade()
        {
            partition.log().watchers().remove_dropped();
        }
    }
}
