//! A loaded coordinator partition: its state machine, its log and its timer. Shell.
//!
//! Every write takes the same steps: decide, replay, append, wait, respond. The steps before the
//! wait run without yielding, so decisions reach the log in the order in which they were made.
//!
//! A write that the replicas do not commit in time fails for its request only. Its records stay in
//! the log and in the state, and its effects follow when they are committed. A coordinator is
//! unloaded when another broker may have led its partition, or when an append fails.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use coordinator::machine::{
    Decision, EncodedRecord, Machine, Now, Replay, Transaction, encoding_version,
};
use host::memory::{self, Pressure};
use protocol::error_code::ErrorCode;
use protocol::records::{BatchHeader, BatchOptions, ValidBatch};
use runtime::clock;
use runtime::tasks::Task;
use storage::journal::space::append_bytes;
use storage::log::Appended;
use storage::log::producer_state::transactions::Marker;

use super::Coordinated;
use super::batches::batches;
use super::commit_wait::{id_of, wait_for_commit};
use crate::partition::Partition;
use crate::shard::append_order::Source;
use crate::shard::stalls::{StallDetail, StallKind};
use crate::shard::{Shard, append_order};

/// The error for clients when the coordinator is unloaded or its log is offline. Kafka returns the
/// same after a storage error. It makes clients find the coordinator again.
const UNAVAILABLE: ErrorCode = ErrorCode::NotCoordinator;

/// Kafka's error for a write that is not replicated in time; clients retry.
pub(crate) const TIMED_OUT: ErrorCode = ErrorCode::CoordinatorNotAvailable;

/// A coordinator that is loaded and serves requests for as long as no other broker leads its partition.
pub(crate) struct Running<M: Machine> {
    index: i32,
    pub(crate) partition: Rc<Partition>,
    /// The coordinator epoch: the partition's leader epoch when the log was loaded. It stays
    /// when this broker begins further epochs, because the next coordinator's is higher anyway.
    pub(crate) epoch: i32,
    machine: RefCell<M>,
    /// Set when the coordinator is unloaded.
    is_unloaded: Cell<bool>,
    /// Writes whose requests have timed out and whose records still wait for the replicas.
    overdue_writes: Cell<usize>,
    /// The transactions whose records are replayed but still wait for journal space, oldest first.
    queued_transactions: RefCell<VecDeque<Transaction>>,
    alarm: Alarm,
}

impl<M: Machine> std::fmt::Debug for Running<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Running")
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

/// Resolves to the offset after a decision's records once they are in the log.
type Appending = Pin<Box<dyn Future<Output = Result<i64, ErrorCode>>>>;

impl<M: Coordinated> Running<M> {
    pub(super) fn start(
        shard: &Rc<Shard>,
        index: i32,
        partition: Rc<Partition>,
        mut machine: M,
    ) -> Rc<Self> {
        machine.loaded(now(), &shard.image());
        let running = Rc::new(Self {
            index,
            epoch: partition.leader_epoch(),
            partition,
            machine: RefCell::new(machine),
            is_unloaded: Cell::new(false),
            overdue_writes: Cell::new(0),
            queued_transactions: RefCell::default(),
            alarm: Alarm::default(),
        });
        runtime::tasks::spawn(run_timer(Rc::clone(shard), Rc::clone(&running))).detach();
        running
    }

    /// False once it is unloaded; its tasks check this before every attempt.
    pub(crate) fn is_loaded(&self) -> bool {
        !self.is_unloaded.get()
    }

    /// Whether it goes on when the metadata names this broker as the leader in `epoch`. The partition
    /// may not have applied that epoch yet.
    pub(super) fn continues_in(&self, epoch: i32) -> bool {
        let is_consecutive = epoch <= self.partition.leader_epoch().saturating_add(1);
        is_consecutive && self.partition.is_only_leader_since(self.epoch)
    }

    /// Runs `decide`, and returns its response once its records are durable. A decision without
    /// records returns immediately, unless earlier writes are overdue. The decision takes effect
    /// even if the caller drops the future.
    ///
    /// # Errors
    /// The coordinator is unloaded, its log is not writable, the records are too large, or
    /// replication timed out.
    pub(crate) async fn write<R>(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        decide: impl FnOnce(&mut M, Now) -> Decision<M, R>,
    ) -> Result<R, ErrorCode> {
        self.check_writable(shard)?;
        let now = now();
        let is_critical = memory::pressure() == Pressure::Critical;
        self.machine.borrow_mut().refuse_new_state(is_critical);
        let batch_bytes_max = self.partition.log().config().max_message_bytes;
        self.machine.borrow_mut().limit_batch_bytes(batch_bytes_max);
        if let Some(setting) = self.peek(M::reached_limit) {
            shard.reached_limits.report(setting);
        }
        let decision = decide(&mut self.machine.borrow_mut(), now);
        let appending = self.replay_and_append(
            shard,
            decision.records,
            decision.transaction,
            now.wall_ms,
            decision.is_divisible,
        );
        let deadline = self.machine.borrow_mut().next_deadline();
        self.alarm.set(deadline);
        match appending {
            None => {
                self.execute_effects(shard, decision.effects);
                // This may be the retry of a request whose records are not committed yet.
                if self.overdue_writes.get() > 0 {
                    Box::pin(self.read(shard, |_| ())).await?;
                }
            }
            Some(Ok(appending)) => {
                let commit = Rc::clone(self).commit(Rc::clone(shard), appending, decision.effects);
                Detached::run(commit).await?;
            }
            Some(Err(error)) => {
                self.fail_effects(shard, decision.effects);
                return Err(error);
            }
        }
        Ok(decision.response)
    }

    fn check_writable(&self, shard: &Shard) -> Result<(), ErrorCode> {
        if self.is_unloaded.get() {
            return Err(UNAVAILABLE);
        }
        if self.overdue_writes.get() >= OVERDUE_WRITES_MAX {
            return Err(TIMED_OUT);
        }
        let store = self.partition.log().store();
        let cause = if store.is_failed() {
            "the log directory has failed"
        } else if !store.has_reserve(RECORDS_BYTES) {
            "the disk is full"
        } else {
            return Ok(());
        };
        self.report_stall(shard, &cause);
        Err(UNAVAILABLE)
    }

    fn report_stall(&self, shard: &Shard, cause: &dyn std::fmt::Display) {
        let detail = StallDetail {
            partition: self.partition.log().id(),
            peer: None,
            cause,
        };
        let id = id_of(&self.partition);
        shard.stalls.report(StallKind::Coordinator, id, detail);
    }

    /// Waits until a decision's records are committed and executes its effects. After a timeout,
    /// another task continues to wait.
    async fn commit(
        self: Rc<Self>,
        shard: Rc<Shard>,
        appending: Appending,
        effects: Vec<M::Effect>,
    ) -> Result<(), ErrorCode> {
        let end = match appending.await {
            Ok(end) => end,
            Err(error) => return self.finish_write(&shard, Err(error), effects),
        };
        let outcome = self.wait_for_commit(&shard, end, REPLICATION_TIMEOUT).await;
        if outcome != Err(ErrorCode::RequestTimedOut) {
            return self.finish_write(&shard, outcome, effects);
        }
        self.overdue_writes.update(|count| count + 1);
        runtime::tasks::spawn(async move {
            let outcome = self.wait_for_commit(&shard, end, Duration::MAX).await;
            self.overdue_writes.update(|count| count - 1);
            let (Ok(()) | Err(_)) = self.finish_write(&shard, outcome, effects);
        })
        .detach();
        Err(TIMED_OUT)
    }

    /// Waits for the high watermark, until the timeout expires or the coordinator is unloaded.
    async fn wait_for_commit(
        &self,
        shard: &Shard,
        end: i64,
        timeout: Duration,
    ) -> Result<(), ErrorCode> {
        let has_timed_out = |waited| waited >= timeout || self.is_unloaded.get();
        wait_for_commit(shard, &self.partition, end, self.epoch, has_timed_out).await
    }

    fn finish_write(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        outcome: Result<(), ErrorCode>,
        effects: Vec<M::Effect>,
    ) -> Result<(), ErrorCode> {
        if let Err(error) = outcome {
            self.unload(shard, error);
        }
        if self.is_unloaded.get() {
            self.fail_effects(shard, effects);
            return Err(UNAVAILABLE);
        }
        let id = id_of(&self.partition);
        shard.stalls.clear(StallKind::Coordinator, id);
        self.execute_effects(shard, effects);
        Ok(())
    }

    /// Unloads the coordinator after a failed write. The state is ahead of the log, so the log is
    /// reloaded if this broker still leads the partition.
    fn unload(self: &Rc<Self>, shard: &Rc<Shard>, error: ErrorCode) {
        if self.is_unloaded.get() {
            return;
        }
        let partition = self.partition.log().id();
        let is_expected = error == ErrorCode::NotLeaderOrFollower
            || shard.stop.is_requested()
            || self.partition.log().is_deleted();
        if is_expected {
            tracing::debug!(%partition, %error, "unloaded coordinator that no longer leads");
        } else {
            // The storage layer logs the error if the operator must act.
            tracing::warn!(%partition, %error, "unloaded coordinator after a failed write");
        }
        M::coordinators(shard).forget(self.index, self);
        self.end(shard);
        super::reload_later::<M>(shard, self.index);
    }

    fn execute_effects(self: &Rc<Self>, shard: &Rc<Shard>, effects: Vec<M::Effect>) {
        for effect in effects {
            M::execute_effect(shard, self, effect);
        }
    }

    fn fail_effects(self: &Rc<Self>, shard: &Rc<Shard>, effects: Vec<M::Effect>) {
        self.execute_effects(
            shard,
            effects
                .into_iter()
                .filter_map(M::on_write_failure)
                .collect(),
        );
    }

    /// Reads the current state, including uncommitted changes. Do not use it for client responses.
    pub(crate) fn peek<R>(&self, query: impl FnOnce(&M) -> R) -> R {
        query(&self.machine.borrow())
    }

    /// Fails while a write has timed out and is still not committed. Another broker may have taken
    /// over meanwhile, and one whose disk hangs does not learn of that.
    pub(crate) fn check_not_stalled(&self) -> Result<(), ErrorCode> {
        if self.overdue_writes.get() > 0 {
            return Err(TIMED_OUT);
        }
        Ok(())
    }

    /// Reads the state, and returns the result once everything that it could observe is durable.
    ///
    /// # Errors
    /// The coordinator is unloaded, its log is offline, or replication timed out.
    pub(crate) async fn read<R>(
        &self,
        shard: &Rc<Shard>,
        query: impl FnOnce(&M) -> R,
    ) -> Result<R, ErrorCode> {
        if self.is_unloaded.get() {
            return Err(UNAVAILABLE);
        }
        let result = query(&self.machine.borrow());
        let end = end_of_log(shard, &self.partition).await;
        match self.wait_for_commit(shard, end, REPLICATION_TIMEOUT).await {
            // The state may have included records whose append failed.
            _ if self.is_unloaded.get() => Err(UNAVAILABLE),
            Ok(()) => {
                let id = id_of(&self.partition);
                shard.stalls.clear(StallKind::Coordinator, id);
                Ok(result)
            }
            Err(ErrorCode::RequestTimedOut) => Err(TIMED_OUT),
            Err(_) => Err(UNAVAILABLE),
        }
    }

    /// Like [`Self::read`], but when replication is stalled, returns a result that may include
    /// uncommitted changes. For lists and descriptions, which operators need during an outage;
    /// never for offsets.
    ///
    /// # Errors
    /// The coordinator is unloaded, or its log is offline.
    pub(crate) async fn inspect<R>(
        &self,
        shard: &Rc<Shard>,
        query: impl FnOnce(&M) -> R,
    ) -> Result<R, ErrorCode> {
        let result = self.peek(query);
        if self.is_loaded() && self.overdue_writes.get() > 0 {
            return Ok(result);
        }
        match self.read(shard, |_| ()).await {
            Ok(()) | Err(TIMED_OUT) => Ok(result),
            Err(error) => Err(error),
        }
    }

    /// Appends a marker and ends its transaction in the state. Rejects the marker while records of
    /// its producer are replayed but not yet appended, because they would follow it in the log.
    pub(super) fn append_marker(
        &self,
        partition: &Partition,
        marker: &Marker,
        now_ms: i64,
    ) -> Result<Appended, ErrorCode> {
        let is_of_producer =
            |transaction: &Transaction| transaction.producer_id == marker.producer_id;
        if self.queued_transactions.borrow().iter().any(is_of_producer) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let appended = partition.append_marker(marker, now_ms)?;
        let transaction = Transaction {
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
        };
        let mut machine = self.machine.borrow_mut();
        machine.end_transaction(transaction, marker.end.committed);
        Ok(appended)
    }

    /// Stops serving and fails the waiting requests.
    pub(super) fn end(self: &Rc<Self>, shard: &Rc<Shard>) {
        if self.is_unloaded.replace(true) {
            return;
        }
        let effects = self.machine.borrow_mut().abandon();
        self.execute_effects(shard, effects);
        self.alarm.ring();
        let id = id_of(&self.partition);
        shard.stalls.clear(StallKind::Coordinator, id);
    }

    /// Replays records and appends them. Returns `None` if there are no records.
    fn replay_and_append(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        records: Vec<M::Record>,
        transaction: Option<Transaction>,
        wall_ms: i64,
        is_divisible: bool,
    ) -> Option<Result<Appending, ErrorCode>> {
        if records.is_empty() {
            return None;
        }
        let image = shard.image();
        let version = encoding_version(
            image.metadata_version(),
            image.feature("transaction.version"),
        );
        let encode = |record| M::encode_for(record, version);
        let encoded: Vec<EncodedRecord> = records.iter().map(encode).collect();
        let bytes_max = self.partition.log().config().max_message_bytes;
        let options = batch_options(transaction);
        let batches = match batches(&encoded, options, wall_ms, bytes_max, is_divisible) {
            Ok(batches) => batches,
            Err(error) => {
                let partition = self.partition.log().id();
                tracing::warn!(%partition, "rejected a coordinator write: {error}");
                return Some(Err(ErrorCode::UnknownServerError));
            }
        };
        let mut machine = self.machine.borrow_mut();
        for record in records {
            machine.replay(record, transaction, Replay::Live);
        }
        drop(machine);
        Some(Ok(self.append(shard, batches, transaction, wall_ms)))
    }

    fn append(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        batches: Vec<Bytes>,
        transaction: Option<Transaction>,
        wall_ms: i64,
    ) -> Appending {
        let journal_bytes_of = |batch: &Bytes| append_bytes(batch.len() as u64);
        let journal_bytes = batches.iter().map(journal_bytes_of).sum();
        let running = Rc::clone(self);
        self.queued_transactions.borrow_mut().extend(transaction);
        let id = self.partition.log().id().partition_id();
        shard.load.list(id, &self.partition);
        let directory = append_order::directory_of(shard, id);
        append_order::enter(
            shard,
            directory,
            Source::Coordinators,
            journal_bytes,
            move |shard| {
                if transaction.is_some() {
                    let oldest = running.queued_transactions.borrow_mut().pop_front();
                    assert_eq!(oldest, transaction, "decisions enter the log in order");
                }
                let end = running.append_now(&batches, wall_ms);
                // Unload immediately, so that no later decision is appended after the missing records.
                if let Err(error) = end {
                    running.unload(shard, error);
                }
                std::future::ready(end)
            },
        )
    }

    /// Returns the offset after the batches.
    fn append_now(&self, batches: &[Bytes], wall_ms: i64) -> Result<i64, ErrorCode> {
        if self.is_unloaded.get() || !self.partition.is_only_leader_since(self.epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let last = append_all(&self.partition, batches, wall_ms);
        Ok(last? + 1)
    }
}

/// Appends batches and returns the offset of the last record.
pub(crate) fn append_all(
    partition: &Partition,
    batches: &[Bytes],
    wall_ms: i64,
) -> Result<i64, ErrorCode> {
    let mut last = -1;
    for batch in batches {
        let header = BatchHeader::parse(batch).map_err(|_| ErrorCode::CorruptMessage)?;
        let valid = ValidBatch {
            header,
            rewrite: None,
        };
        last = partition.append(batch, &valid, wall_ms)?.last_offset;
    }
    Ok(last)
}

/// Returns the log end offset including all earlier decisions: appends that wait for journal space
/// complete first.
pub(super) async fn end_of_log(shard: &Rc<Shard>, partition: &Rc<Partition>) -> i64 {
    let directory = append_order::directory_of(shard, partition.log().id().partition_id());
    let partition = Rc::clone(partition);
    let end = move |_: &Rc<Shard>| std::future::ready(partition.log().end_offset());
    append_order::enter(shard, directory, Source::Coordinators, 0, end).await
}

fn batch_options(transaction: Option<Transaction>) -> BatchOptions {
    let Some(transaction) = transaction else {
        return BatchOptions::default();
    };
    BatchOptions {
        producer_id: transaction.producer_id,
        producer_epoch: transaction.producer_epoch,
        is_transactional: true,
        ..BatchOptions::default()
    }
}

pub(super) fn now() -> Now {
    Now {
        wall_ms: clock::now_ms(),
        monotonic: clock::monotonic(),
    }
}

/// Applies the timeouts that are due, so that a request does not see a member whose session has expired. The timer
/// task may be several milliseconds late.
pub(super) fn apply_due_timeouts<M: Coordinated>(shard: &Rc<Shard>, running: &Rc<Running<M>>) {
    let timeout = running.peek(M::next_timeout);
    if timeout.is_some_and(|timeout| timeout <= clock::monotonic()) {
        let image = shard.image();
        let expired = running.write(shard, |machine, now| machine.expire(now, &image));
        // The first poll makes the decision. The request need not wait until it is durable.
        let (Poll::Ready(_) | Poll::Pending) =
            std::pin::pin!(expired).poll(&mut Context::from_waker(Waker::noop()));
    }
}

/// The timer task: calls [`Machine::expire`] at each deadline until the coordinator is unloaded.
async fn run_timer<M: Coordinated>(shard: Rc<Shard>, running: Rc<Running<M>>) {
    while !running.is_unloaded.get() {
        let deadline = running.machine.borrow_mut().next_deadline();
        running.alarm.until(deadline).await;
        if deadline.is_some_and(|deadline| deadline <= clock::monotonic()) {
            shard.long_work.next_piece().await;
            let image = shard.image();
            let expired = running.write(&shard, |machine, now| machine.expire(now, &image));
            if expired.await.is_err() {
                runtime::tasks::sleep(TIMER_BACKOFF).await;
            }
        }
    }
}

/// The free space that a write requires. It suffices for all but the largest decisions.
const RECORDS_BYTES: usize = 64 * 1024;

/// Bounds the records and tasks that retrying clients add while nothing is committed.
const OVERDUE_WRITES_MAX: usize = 1024;

/// How long a request waits for the other replicas of the coordinator's partition.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The backoff after the timer task has failed to write.
const TIMER_BACKOFF: Duration = Duration::from_secs(1);

/// Wakes the timer task when a new deadline is earlier than the one that it sleeps for.
#[derive(Debug, Default)]
struct Alarm {
    sleeps_until: Cell<Option<Duration>>,
    sleeper: RefCell<Option<Waker>>,
}

impl Alarm {
    fn set(&self, deadline: Option<Duration>) {
        let Some(deadline) = deadline else { return };
        let is_earlier = self
            .sleeps_until
            .get()
            .is_none_or(|planned| deadline < planned);
        if is_earlier {
            self.ring();
        }
    }

    fn ring(&self) {
        if let Some(sleeper) = self.sleeper.take() {
            sleeper.wake();
        }
    }

    /// Waits until a deadline, or until [`Alarm::set`] has an earlier one.
    async fn until(&self, deadline: Option<Duration>) {
        self.sleeps_until.set(deadline);
        let rung = self.rung();
        if let Some(deadline) = deadline {
            let time = deadline.saturating_sub(clock::monotonic());
            let (Ok(()) | Err(runtime::tasks::Elapsed)) = runtime::tasks::timeout(time, rung).await;
        } else {
            rung.await;
        }
    }

    async fn rung(&self) {
        let mut waited = false;
        std::future::poll_fn(|context| {
            if std::mem::replace(&mut waited, true) && self.sleeper.borrow().is_none() {
                return Poll::Ready(());
            }
            *self.sleeper.borrow_mut() = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

/// A task that runs to completion even if this handle is dropped.
#[derive(Debug)]
pub(crate) struct Detached<T>(Option<Task<T>>);

impl<T: 'static> Detached<T> {
    pub(crate) fn run(future: impl Future<Output = T> + 'static) -> Self {
        Self::of(runtime::tasks::spawn(future))
    }

    pub(crate) fn of(task: Task<T>) -> Self {
        Self(Some(task))
    }
}

impl<T> Future for Detached<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match &mut self.0 {
            Some(task) => Pin::new(task).poll(context),
            None => Poll::Pending,
        }
    }
}

impl<T> Drop for Detached<T> {
    fn drop(&mut self) {
        if let Some(task) = self.0.take() {
            task.detach();
        }
    }
}
