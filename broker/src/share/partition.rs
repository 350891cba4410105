//! One share partition, on the shard that owns its log: its window of in-flight records, its
//! waiting fetches and its state writes. Shell.
//!
//! Only one write is in flight at a time. It includes everything that was acknowledged during the
//! previous write. A dead letter is produced after its record is durably in the state ARCHIVING, and
//! the record is archived after that, so a new leader repeats what the former did not finish.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::pending;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use config::share_groups::{DeliveryRules, Reset};
use coordinator::share::acknowledgement::Acknowledgements;
use coordinator::share::acquisition::Acquisition;
use coordinator::share::state::{Operation, ShareKey, State};
use coordinator::share::window::{Holder, Window};
use foldhash::HashSet;
use futures_lite::future;
use protocol::error_code::ErrorCode;
use runtime::event::Event;
use runtime::{clock, tasks};

use crate::partition::activities::ReplicaActivity;
use crate::partition::{Isolation, Partition};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::share::dead_letters::Writer;
use crate::share::leader::{Delivery, FetchPass};
use crate::share::persister;
use crate::share::read_ahead::ReadAhead;
use crate::tiering::read;

/// How long an unused read-ahead buffer is kept.
const READ_AHEAD_TIME: Duration = Duration::from_secs(1);
/// How long the error of a failed load waits for a fetch to return it.
const LOAD_ERROR_TIME: Duration = Duration::from_secs(1);
/// The maximum number of log chunks that one fetch scans.
const CHUNKS_MAX: usize = 64;

pub(crate) struct SharePartition {
    key: ShareKey,
    log: Rc<Partition>,
    /// The epoch in which it was opened. The share coordinator fences it once another leader has read the state.
    leader_epoch: i32,
    /// `None` until the state is loaded.
    state_epoch: Cell<Option<i32>>,
    load_error: Cell<Option<ErrorCode>>,
    /// The error with which it was closed. The next fetch creates a new instance.
    closed_with: Cell<Option<ErrorCode>>,
    /// The group's configuration as of the latest request or config change.
    rules: Cell<DeliveryRules>,
    window: RefCell<Window>,
    /// A single permit that serializes reads of the log.
    reading: Semaphore,
    read_ahead: RefCell<Option<(ReadAhead, Duration)>>,
    /// The sessions that use it. It is closed when there are none, so that altered offsets take
    /// effect.
    sessions: RefCell<HashSet<u64>>,
    waiting_fetches: RefCell<VecDeque<Sender<()>>>,
    /// The acknowledgements that get their response after the next write.
    unwritten: RefCell<Vec<Sender<ErrorCode>>>,
    is_writing: Cell<bool>,
    is_writing_dead_letters: Cell<bool>,
    /// Only its dead letters have kept it open, so the group's offsets may have been altered or
    /// deleted.
    may_be_stale: Cell<bool>,
    changed: Event,
}

impl SharePartition {
    /// Returns the open share partition, or creates one that loads its state.
    pub(crate) fn open(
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
            load_error: Cell::default(),
            closed_with: Cell::default(),
            rules: Cell::new(rules),
            window: RefCell::default(),
            reading: Semaphore::new(1),
            read_ahead: RefCell::default(),
            sessions: RefCell::default(),
            waiting_fetches: RefCell::default(),
            unwritten: RefCell::default(),
            is_writing: Cell::default(),
            is_writing_dead_letters: Cell::default(),
            may_be_stale: Cell::default(),
            changed: Event::default(),
        });
        let activity = shard
            .partitions
            .activities
            .begin(key.id, ReplicaActivity::Sharing);
        shard
            .shares
            .partitions
            .borrow_mut()
            .insert(key, (Rc::clone(&new), activity));
        tasks::spawn(Rc::clone(&new).run(Rc::clone(shard))).detach();
        new
    }

    pub(crate) fn find(shard: &Shard, key: &ShareKey) -> Option<Rc<Self>> {
        let known = Rc::clone(&shard.shares.partitions.borrow().get(key)?.0);
        known.check(shard).ok().map(|()| known)
    }

    /// Acquires records for a fetch. If none are available, registers the fetch to be woken later.
    /// Never waits for the share coordinator, because the fetch may have other partitions.
    pub(crate) async fn acquire(
        &self,
        shard: &Rc<Shard>,
        fetch_pass: &mut FetchPass,
    ) -> Result<Delivery, ErrorCode> {
        self.rules.set(fetch_pass.rules);
        self.sessions
            .borrow_mut()
            .insert(fetch_pass.acquire_limits.holder.session);
        if let Some(error) = self.load_error.get() {
            self.close(shard, error);
            return Err(error);
        }
        let _reading = self.reading.acquire(1).await;
        let (mut acquisition, mut delivery) = (Acquisition::default(), Delivery::default());
        for _ in 0..CHUNKS_MAX {
            self.check(shard)?;
            if self.state_epoch.get().is_none() || self.may_be_stale.get() {
                break;
            }
            self.window
                .borrow_mut()
                .archive_deleted(self.log.log().earliest_offset());
            // Clients require the records of a response in offset order.
            let is_in_order = |offset: &i64| *offset >= delivery.end_offset;
            let Some(offset) = self.readable_offset().filter(is_in_order) else {
                break;
            };
            match self
                .acquire_from(shard, offset, fetch_pass, &mut acquisition, &mut delivery)
                .await
            {
                Ok(true) => {}
                Ok(false) | Err(ErrorCode::OffsetOutOfRange | ErrorCode::RequestTimedOut) => break,
                Err(_) if !acquisition.records.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        delivery.acquired = acquisition.records;
        if delivery.acquired.is_empty() {
            let mut waiting = self.waiting_fetches.borrow_mut();
            if waiting.len() == waiting.capacity() {
                waiting.retain(|fetch| !fetch.is_closed());
            }
            waiting.push_back(fetch_pass.wake.clone());
        }
        self.notify_changed();
        Ok(delivery)
    }

    /// Acquires records from one chunk of the log. Returns whether the fetch should continue.
    async fn acquire_from(
        &self,
        shard: &Rc<Shard>,
        offset: i64,
        fetch_pass: &mut FetchPass,
        acquisition: &mut Acquisition,
        delivery: &mut Delivery,
    ) -> Result<bool, ErrorCode> {
        let isolation = self.isolation();
        let chunk = match self.read_ahead.take() {
            Some((chunk, _))
                if chunk.slice.is_current() && !chunk.from(offset, isolation).is_empty() =>
            {
                chunk
            }
            _ => {
                let deadline = fetch_pass.remote_deadline;
                ReadAhead::read(shard, &self.log, offset, isolation, deadline)
                    .await?
                    .0
            }
        };
        self.check(shard)?;
        let mut window = self.window.borrow_mut();
        let now = clock::monotonic();
        let parts = chunk.from(offset, isolation);
        let mut delivered: Vec<Range<usize>> = Vec::new();
        let wants_more = !fetch_pass.wake.is_closed()
            && parts.iter().all(|(offsets, batch)| {
                let Some(batch) = batch else {
                    window.archive_gap(offsets);
                    return true;
                };
                let before = fetch_pass.acquire_limits.records;
                let fits =
                    fetch_pass.bytes == 0 || fetch_pass.bytes + batch.len() <= fetch_pass.bytes_max;
                let wants_more = fits
                    && window.acquire(
                        offsets,
                        &mut fetch_pass.acquire_limits,
                        acquisition,
                        &fetch_pass.rules,
                        now,
                    );
                if fetch_pass.acquire_limits.records < before {
                    fetch_pass.bytes += batch.len();
                    match delivered.last_mut() {
                        Some(last) if last.end == batch.start => last.end = batch.end,
                        Some(_) | None => delivered.push(batch.clone()),
                    }
                    delivery.end_offset = offsets.end;
                }
                wants_more
            });
        for positions in delivered {
            delivery.batches.extend(chunk.slice.parts_within(positions));
        }
        if !wants_more {
            self.read_ahead
                .replace(Some((chunk, now + READ_AHEAD_TIME)));
            return Ok(false);
        }
        Ok(!parts.is_empty())
    }

    /// Applies acknowledgements. `written` is notified when they are durable, along with any
    /// earlier ones that they may repeat.
    pub(crate) fn acknowledge(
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
        self.notify_changed();
        Ok(())
    }

    /// Releases the records of a closed session. If the member closed it explicitly, also releases
    /// the records of the member's earlier sessions.
    pub(crate) fn leave(&self, closed: &Holder, is_explicit: bool) {
        self.sessions.borrow_mut().remove(&closed.session);
        self.window
            .borrow_mut()
            .unlock(&self.rules.get(), |holder, _| {
                holder == closed || (is_explicit && holder.member == closed.member)
            });
        self.notify_changed();
    }

    pub(crate) fn set_rules(&self, rules: DeliveryRules) {
        self.rules.set(rules);
        self.notify_changed();
    }

    pub(crate) fn notify_changed(&self) {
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

    /// Closes the share partition if its log was deleted, or another broker may have led it.
    fn check(&self, shard: &Shard) -> Result<(), ErrorCode> {
        if !self.log.is_only_leader_since(self.leader_epoch) || self.log.log().is_deleted() {
            self.close(shard, ErrorCode::NotLeaderOrFollower);
        }
        self.closed_with.get().map_or(Ok(()), Err)
    }

    fn close(&self, shard: &Shard, error: ErrorCode) {
        if self.closed_with.get().is_none() {
            self.closed_with.set(Some(error));
            let removed = shard.shares.partitions.borrow_mut().remove(&self.key);
            assert!(
                removed.is_some_and(|(removed, _)| std::ptr::eq(&*removed, self)),
                "one share partition serves a key at a time"
            );
            notify_all(self.waiting_fetches.take(), ());
            notify_all(self.unwritten.take(), error);
            self.notify_changed();
        }
    }

    /// Closes the share partition unless the coordinator still has the state that it loaded.
    ///
    /// # Errors
    /// The coordinator is unavailable.
    async fn close_if_stale(&self, shard: &Rc<Shard>) -> Result<(), ErrorCode> {
        let leader_epoch = self.leader_epoch;
        match persister::execute(shard, &self.key, &Operation::Read { leader_epoch }).await {
            Ok(state) if Some(state.state_epoch) == self.state_epoch.get() => {}
            Err(error @ ErrorCode::CoordinatorNotAvailable) => return Err(to_client_error(error)),
            Ok(_) | Err(_) => self.close(shard, ErrorCode::NotLeaderOrFollower),
        }
        Ok(())
    }

    async fn run(self: Rc<Self>, shard: Rc<Shard>) {
        if let Err(error) = self.load(&shard).await.map_err(to_client_error) {
            self.load_error.set(Some(error));
            notify_all(self.waiting_fetches.take(), ());
            tasks::sleep(LOAD_ERROR_TIME).await;
            return self.close(&shard, error);
        }
        while self.check(&shard).is_ok() {
            if self.may_be_stale.get() && !self.sessions.borrow().is_empty() {
                match Box::pin(self.close_if_stale(&shard)).await {
                    Ok(()) => self.may_be_stale.set(false),
                    Err(error) if shard.stop.is_requested() => self.close(&shard, error),
                    Err(_) => {}
                }
                continue;
            }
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
            let has_dead_letters = self.window.borrow().has_dead_letters();
            if has_dead_letters && !self.is_writing_dead_letters.replace(true) {
                tasks::spawn(Rc::clone(&self).write_dead_letters(Rc::clone(&shard))).detach();
            }
            let lock_ends = self.window.borrow().next_deadline();
            let is_unused = lock_ends.is_none() && self.sessions.borrow().is_empty();
            if is_unused && has_dead_letters {
                self.may_be_stale.set(true);
            } else if is_unused && !self.is_writing.get() {
                return self.close(&shard, ErrorCode::NotLeaderOrFollower);
            }
            let deadline = lock_ends
                .into_iter()
                .chain(self.read_ahead.borrow().as_ref().map(|(_, until)| *until))
                .min();
            let mut is_woken = false;
            let woken = future::or(
                self.changed
                    .until(|| std::mem::replace(&mut is_woken, true)),
                self.wake_next_fetch(),
            );
            match deadline {
                Some(deadline) => future::or(woken, tasks::sleep_until(deadline)).await,
                None => woken.await,
            }
        }
    }

    /// Wakes one fetch when records are available. Each fetch that acquires records wakes the next.
    async fn wake_next_fetch(&self) {
        let next = self.window.borrow().next_offset(&self.rules.get());
        let is_awaited = !self.waiting_fetches.borrow().is_empty();
        if is_awaited
            && let Some(next) = next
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
        let mut state =
            persister::execute(shard, &self.key, &Operation::Read { leader_epoch }).await?;
        if state.start_offset < 0 {
            // Persist the start offset now. After a crash, `latest` would resolve to a later offset
            // and skip the records in between.
            state = State {
                leader_epoch,
                start_offset: self.first_offset(shard).await?,
                delivery_complete_count: 0,
                ..state
            };
            persister::execute(shard, &self.key, &Operation::Write(state.clone())).await?;
        }
        self.window
            .replace(Window::new(state.start_offset, &state.batches));
        self.state_epoch.set(Some(state.state_epoch));
        Ok(())
    }

    /// Returns the start offset for a group that has never fetched from this partition.
    async fn first_offset(&self, shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
        let bounds = self.log.bounds();
        match self.rules.get().reset {
            Reset::Earliest => Ok(bounds.log_start_offset),
            Reset::Latest | Reset::ByDuration(_) if !self.log.knows_end() => {
                Err(ErrorCode::OffsetNotAvailable)
            }
            Reset::Latest => Ok(bounds.high_watermark),
            Reset::ByDuration(ms) => {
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

    /// Runs until no dead letters are left, or the share partition is closed.
    async fn write_dead_letters(self: Rc<Self>, shard: Rc<Shard>) {
        let mut writer = Writer::new(&shard, &self.key, &self.log);
        while self.check(&shard).is_ok() {
            let rules = self.rules.get();
            let letters = self
                .window
                .borrow()
                .dead_letters(&rules, writer.records_max());
            if letters.is_empty() || !self.wait_until_written().await {
                break;
            }
            match writer.write(&letters).await {
                Ok(finished) => {
                    self.window.borrow_mut().archive(&letters[..finished]);
                    self.notify_changed();
                }
                Err(backoff) => {
                    tasks::sleep(backoff).await;
                    if self.may_be_stale.get() {
                        // An unavailable coordinator is asked again after the next attempt.
                        let (Ok(()) | Err(_)) = Box::pin(self.close_if_stale(&shard)).await;
                    }
                }
            }
        }
        self.is_writing_dead_letters.set(false);
    }

    /// Waits until all changes so far are durable. Returns false if the share partition is closed
    /// first.
    async fn wait_until_written(&self) -> bool {
        let (sender, written) = async_channel::bounded(1);
        self.unwritten.borrow_mut().push(sender);
        self.notify_changed();
        written.recv().await == Ok(ErrorCode::None)
    }

    fn has_unwritten(&self) -> bool {
        self.window.borrow().is_changed() || !self.unwritten.borrow().is_empty()
    }

    async fn write_all(self: Rc<Self>, shard: Rc<Shard>) {
        while self.has_unwritten() && self.closed_with.get().is_none() {
            let waiting = self.unwritten.take();
            let written = self
                .write(&shard)
                .await
                .inspect_err(|error| self.close(&shard, *error));
            notify_all(waiting, written.err().unwrap_or(ErrorCode::None));
        }
        self.is_writing.set(false);
        self.notify_changed();
    }

    /// Persists the changes. While the coordinator is unavailable, the locks are kept and the write
    /// is retried.
    async fn write(&self, shard: &Rc<Shard>) -> Result<(), ErrorCode> {
        let is_changed = self.window.borrow().is_changed();
        let Some(state_epoch) = self.state_epoch.get().filter(|_| is_changed) else {
            return Ok(());
        };
        let changes = self.window.borrow_mut().take_changes();
        let write = Operation::Write(State {
            state_epoch,
            leader_epoch: self.leader_epoch,
            ..changes
        });
        loop {
            match persister::execute(shard, &self.key, &write).await {
                Err(ErrorCode::CoordinatorNotAvailable) if !shard.stop.is_requested() => {
                    self.check(shard)?
                }
                written => return written.map(drop).map_err(to_client_error),
            }
        }
    }
}

fn notify_all<T: Copy>(waiting: impl IntoIterator<Item = Sender<T>>, value: T) {
    for waiter in waiting {
        let _is_gone = waiter.try_send(value).is_err();
    }
}

/// Maps a share coordinator error to the error that the member receives.
fn to_client_error(error: ErrorCode) -> ErrorCode {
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
