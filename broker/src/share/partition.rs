//! One share partition on the shard that owns its log: its window, the fetches that wait for it, and its writes. Shell.
//!
//! One write is under way at a time, and has everything that was acknowledged during the one before.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use foldhash::HashSet;
use futures_lite::future;
use protocol::error_code::ErrorCode;
use runtime::event::Event;
use runtime::{clock, tasks};

use super::acknowledgement::Acknowledgements;
use super::leader::{Delivery, Taking};
use super::persister;
use super::read_ahead::ReadAhead;
use super::state::{Operation, ShareKey, State};
use super::window::{Holder, Window};
use crate::config::share_groups::{DeliveryRules, Reset};
use crate::partition::{Isolation, Partition};
use crate::shard::Shard;
use crate::shard::budget::Budget;
use crate::tiering::read;

/// A piece of the log that nobody has taken from for so long is let go of.
const READ_AHEAD_TIME: Duration = Duration::from_secs(1);
/// Pieces of the log that one fetch looks at.
const PIECES_MAX: usize = 64;

pub(super) struct SharePartition {
    key: ShareKey,
    log: Rc<Partition>,
    leader_epoch: i32,
    /// None until the state is loaded.
    state_epoch: Cell<Option<i32>>,
    /// Why it serves no more; the next fetch makes another.
    ended: Cell<Option<ErrorCode>>,
    /// As the last request has found them.
    rules: Cell<DeliveryRules>,
    window: RefCell<Window>,
    /// One permit: to read the log.
    reading: Budget,
    read_ahead: RefCell<Option<(ReadAhead, Duration)>>,
    /// Without any it is forgotten, so that offsets that are altered meanwhile count.
    sessions: RefCell<HashSet<u64>>,
    waiting_fetches: RefCell<VecDeque<Sender<()>>>,
    /// Acknowledgements that are answered after the next write.
    unwritten: RefCell<Vec<Sender<ErrorCode>>>,
    is_writing: Cell<bool>,
    changed: Event,
    settled: Event,
}

impl SharePartition {
    /// The one that serves, or a new one that loads its state.
    pub(super) fn open(
        shard: &Rc<Shard>,
        key: ShareKey,
        log: Rc<Partition>,
        rules: DeliveryRules,
    ) -> Rc<Self> {
        if let Some(known) = Self::find(shard, &key) {
            return known;
        }
        let new = Rc::new(Self {
            key: key.clone(),
            leader_epoch: log.leader_epoch(),
            log,
            state_epoch: Cell::default(),
            ended: Cell::default(),
            rules: Cell::new(rules),
            window: RefCell::default(),
            reading: Budget::new(1),
            read_ahead: RefCell::default(),
            sessions: RefCell::default(),
            waiting_fetches: RefCell::default(),
            unwritten: RefCell::default(),
            is_writing: Cell::default(),
            changed: Event::default(),
            settled: Event::default(),
        });
        shard
            .shares
            .partitions
            .borrow_mut()
            .insert(key, Rc::clone(&new));
        tasks::spawn(Rc::clone(&new).run(Rc::clone(shard))).detach();
        new
    }

    pub(super) fn find(shard: &Shard, key: &ShareKey) -> Option<Rc<Self>> {
        let known = shard.shares.partitions.borrow().get(key).cloned()?;
        known.check(shard).ok().map(|()| known)
    }

    /// Locks records for a fetch. If there is none, the fetch is told when it is worth asking again.
    pub(super) async fn acquire(
        &self,
        shard: &Rc<Shard>,
        taking: &mut Taking,
    ) -> Result<Delivery, ErrorCode> {
        self.rules.set(taking.rules);
        self.sessions
            .borrow_mut()
            .insert(taking.appetite.holder.session);
        self.settled
            .until(|| self.state_epoch.get().is_some() || self.ended.get().is_some())
            .await;
        let _reading = self.reading.acquire(1).await;
        let mut delivery = Delivery::default();
        for _ in 0..PIECES_MAX {
            self.check(shard)?;
            self.window
                .borrow_mut()
                .pass_over(&(0..self.log.log().earliest_offset()));
            // clients need the records of an answer in order
            let is_behind = |offset: &i64| *offset >= delivery.end_offset;
            let Some(offset) = self.readable_offset().filter(is_behind) else {
                break;
            };
            match self.take_from(shard, offset, taking, &mut delivery).await {
                Ok(true) => {}
                Ok(false) | Err(ErrorCode::OffsetOutOfRange) => break,
                Err(_) if !delivery.acquired.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        if delivery.acquired.is_empty() {
            let mut waiting = self.waiting_fetches.borrow_mut();
            if waiting.len() == waiting.capacity() {
                waiting.retain(|fetch| !fetch.is_closed());
            }
            waiting.push_back(taking.wake.clone());
        }
        self.look_again();
        Ok(delivery)
    }

    /// Of one piece of the log; whether the fetch takes more.
    async fn take_from(
        &self,
        shard: &Rc<Shard>,
        offset: i64,
        taking: &mut Taking,
        delivery: &mut Delivery,
    ) -> Result<bool, ErrorCode> {
        let isolation = self.isolation();
        let piece = match self.read_ahead.take() {
            Some((piece, _)) if !piece.from(offset, isolation).is_empty() => piece,
            _ => ReadAhead::read(shard, &self.log, offset, isolation).await?,
        };
        self.check(shard)?;
        let (mut window, now, parts) = (
            self.window.borrow_mut(),
            clock::monotonic(),
            piece.from(offset, isolation),
        );
        let takes_more = !taking.wake.is_closed()
            && parts.iter().all(|(offsets, batch)| {
                let Some(batch) = batch else {
                    window.pass_over(offsets);
                    return true;
                };
                let before = taking.appetite.records;
                let fits = taking.bytes == 0 || taking.bytes + batch.len() <= taking.bytes_max;
                let takes_more = fits
                    && window.acquire(
                        offsets,
                        &mut taking.appetite,
                        &mut delivery.acquired,
                        &taking.rules,
                        now,
                    );
                if taking.appetite.records < before {
                    taking.bytes += batch.len();
                    delivery.batches.push(batch.clone());
                    delivery.end_offset = offsets.end;
                }
                takes_more
            });
        if !takes_more {
            self.read_ahead
                .replace(Some((piece, now + READ_AHEAD_TIME)));
            return Ok(false);
        }
        Ok(!parts.is_empty())
    }

    /// `written` hears when they are durable, and with them all that they may repeat.
    pub(super) fn acknowledge(
        &self,
        member: &str,
        all: &Acknowledgements,
        rules: DeliveryRules,
        written: &Sender<ErrorCode>,
    ) -> Result<(), ErrorCode> {
        self.rules.set(rules);
        self.window
            .borrow_mut()
            .acknowledge(member, all, &rules, clock::monotonic())?;
        self.unwritten.borrow_mut().push(written.clone());
        self.look_again();
        Ok(())
    }

    /// A session has ended, and its records are free; if its member has said so, those of its earlier sessions too.
    pub(super) fn leave(&self, gone: &Holder, is_said: bool) {
        self.sessions.borrow_mut().remove(&gone.session);
        self.window
            .borrow_mut()
            .unlock(&self.rules.get(), |holder, _| {
                holder == gone || (is_said && holder.member == gone.member)
            });
        self.look_again();
    }

    pub(super) fn look_again(&self) {
        self.changed.notify();
    }

    fn isolation(&self) -> Isolation {
        if self.rules.get().reads_committed {
            Isolation::ReadCommitted
        } else {
            Isolation::ReadUncommitted
        }
    }

    fn readable_offset(&self) -> Option<i64> {
        let next = self.window.borrow().next_offset(&self.rules.get());
        next.filter(|next| *next < self.log.readable_end(self.isolation()).get())
    }

    /// Ends it if its log is not led here as it was.
    fn check(&self, shard: &Shard) -> Result<(), ErrorCode> {
        if !self.log.is_led_here()
            || self.log.leader_epoch() != self.leader_epoch
            || self.log.log().is_deleted()
        {
            self.end(shard, ErrorCode::NotLeaderOrFollower);
        }
        self.ended.get().map_or(Ok(()), Err)
    }

    fn end(&self, shard: &Shard, error: ErrorCode) {
        if self.ended.get().is_none() {
            self.ended.set(Some(error));
            let removed = shard.shares.partitions.borrow_mut().remove(&self.key);
            assert!(
                removed.is_some_and(|removed| std::ptr::eq(&*removed, self)),
                "one share partition serves a key at a time"
            );
            tell(self.waiting_fetches.take(), ());
            tell(self.unwritten.take(), error);
            self.settled.notify();
            self.look_again();
        }
    }

    async fn run(self: Rc<Self>, shard: Rc<Shard>) {
        if let Err(error) = self.load(&shard).await {
            return self.end(&shard, for_clients(error));
        }
        self.settled.notify();
        while self.check(&shard).is_ok() {
            let now = clock::monotonic();
            self.window
                .borrow_mut()
                .unlock(&self.rules.get(), |_, until| until <= now);
            self.read_ahead
                .borrow_mut()
                .take_if(|(_, until)| *until <= now);
            if self.has_unwritten() && !self.is_writing.replace(true) {
                tasks::spawn(Rc::clone(&self).write_all(Rc::clone(&shard))).detach();
            }
            let lock_ends = self.window.borrow().next_deadline();
            if lock_ends.is_none() && !self.is_writing.get() && self.sessions.borrow().is_empty() {
                return self.end(&shard, ErrorCode::NotLeaderOrFollower);
            }
            let deadline = lock_ends
                .into_iter()
                .chain(self.read_ahead.borrow().as_ref().map(|it| it.1))
                .min();
            let mut is_woken = false;
            let woken = future::or(
                self.changed
                    .until(|| std::mem::replace(&mut is_woken, true)),
                self.wake_a_fetch(),
            );
            match deadline {
                Some(deadline) => future::or(woken, tasks::sleep_until(deadline)).await,
                None => woken.await,
            }
        }
    }

    /// One at a time, when there is something to take: each that has taken some wakes the next.
    async fn wake_a_fetch(&self) {
        let next = self.window.borrow().next_offset(&self.rules.get());
        let is_awaited = !self.waiting_fetches.borrow().is_empty();
        if let (Some(next), true) = (next, is_awaited)
            && self
                .log
                .readable_end(self.isolation())
                .wait_for(next.saturating_add(1))
                .await
                .is_ok()
        {
            let mut waiting = self.waiting_fetches.borrow_mut();
            while waiting
                .pop_front()
                .is_some_and(|fetch| fetch.try_send(()).is_err())
            {}
        }
        pending().await
    }

    async fn load(&self, shard: &Rc<Shard>) -> Result<(), ErrorCode> {
        let leader_epoch = self.leader_epoch;
        let mut state = persister::ask(shard, &self.key, &Operation::Read { leader_epoch }).await?;
        if state.start_offset < 0 {
            // written at once: after a crash `latest` would be later, and the records between be lost
            state = State {
                leader_epoch,
                start_offset: self.first_offset(shard).await?,
                finished: 0,
                ..state
            };
            persister::ask(shard, &self.key, &Operation::Write(state.clone())).await?;
        }
        self.window
            .replace(Window::new(state.start_offset, &state.batches));
        self.state_epoch.set(Some(state.state_epoch));
        Ok(())
    }

    /// Of a group that has never fetched here.
    async fn first_offset(&self, shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
        let bounds = self.log.bounds();
        match self.rules.get().reset {
            Reset::Earliest => Ok(bounds.log_start_offset),
            Reset::Latest | Reset::Back(_) if !self.log.knows_end() => {
                Err(ErrorCode::OffsetNotAvailable)
            }
            Reset::Latest => Ok(bounds.high_watermark),
            Reset::Back(ms) => {
                let found = read::offset_for_timestamp(
                    shard,
                    &self.log,
                    (clock::now_ms() - ms).max(0),
                    Isolation::ReadUncommitted,
                )
                .await?;
                Ok(found.map_or(bounds.high_watermark, |found| found.offset))
            }
        }
    }

    fn has_unwritten(&self) -> bool {
        self.window.borrow().is_changed() || !self.unwritten.borrow().is_empty()
    }

    async fn write_all(self: Rc<Self>, shard: Rc<Shard>) {
        while self.has_unwritten() && self.ended.get().is_none() {
            let waiting = self.unwritten.take();
            let written = self
                .write(&shard)
                .await
                .inspect_err(|error| self.end(&shard, *error));
            tell(waiting, written.err().unwrap_or(ErrorCode::None));
        }
        self.is_writing.set(false);
        self.look_again();
    }

    /// While the coordinator is away the locks hold, and the write is tried again.
    async fn write(&self, shard: &Rc<Shard>) -> Result<(), ErrorCode> {
        let (true, Some(state_epoch)) = (self.window.borrow().is_changed(), self.state_epoch.get())
        else {
            return Ok(());
        };
        let changes = self.window.borrow_mut().take_changes();
        let write = Operation::Write(State {
            state_epoch,
            leader_epoch: self.leader_epoch,
            ..changes
        });
        loop {
            match persister::ask(shard, &self.key, &write).await {
                Err(ErrorCode::CoordinatorNotAvailable) if !shard.stop.is_requested() => {
                    self.check(shard)?
                }
                written => return written.map(drop).map_err(for_clients),
            }
        }
    }
}

fn tell<T: Copy>(waiting: impl IntoIterator<Item = Sender<T>>, what: T) {
    for waiter in waiting {
        let _is_gone = waiter.try_send(what).is_err();
    }
}

/// An error of the coordinator as a member hears it.
fn for_clients(error: ErrorCode) -> ErrorCode {
    if matches!(
        error,
        ErrorCode::FencedLeaderEpoch
            | ErrorCode::FencedStateEpoch
            | ErrorCode::CoordinatorNotAvailable
    ) {
        ErrorCode::NotLeaderOrFollower
    } else if error == ErrorCode::InvalidRequest {
        ErrorCode::UnknownServerError
    } else {
        error
    }
}
