//! Checkpoints a shard. When half of the journal is live, the segments of every log with entries in
//! it are written and synced, and the journal then releases those entries. Shell.

use std::cell::Cell;
use std::io;
use std::rc::{Rc, Weak};
use std::time::Duration;

use async_lock::{Semaphore, SemaphoreGuard};

use super::{Events, Purpose, Store, StoreError, wait_for_work};
use crate::journal::format::EntryHeader;
use crate::journal::space::has_many_logs;
use crate::journal::{self, JournalMark};
use crate::log::{FLUSH_BYTES_MIN, Log, is_full};
use crate::recovery::salvage;
use crate::units::to_usize;
use runtime::tasks;

/// One in this many logs is checkpointed concurrently, within the bounds below. The ring batches
/// their syncs (`ring::sync_batching`).
const LOGS_SHARE: usize = 8;
const LOGS_AT_ONCE_MIN: usize = LOGS_PER_WRITE;
const LOGS_AT_ONCE_MAX: usize = 512;
/// One write is in flight per this many concurrent logs, because a commit queues behind everything
/// already submitted to the disk.
const LOGS_PER_WRITE: usize = 64;
/// The concurrent logs while writes wait for the budget. A log's direct writes wait from its capture
/// until its turn to write, which then takes long.
const LOGS_AT_ONCE_AT_LIMIT: usize = 4;
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// When the journal grows for many logs, its live bytes are limited to this multiple of the tail
/// memory.
const LIVE_TAILS: u64 = 2;

#[derive(Debug)]
pub(crate) struct Checkpoints {
    /// Held by a checkpoint, and while a salvage file is numbered.
    pub(super) running: Semaphore,
    is_requested: Cell<bool>,
    /// The number of logs in the last checkpoint.
    last_logs: Cell<usize>,
    /// Clients wait for the checkpoint, so it leaves the recovery points of idle logs to the next one.
    pub(crate) is_handing_over: Cell<bool>,
    /// The number for the next salvage file, which holds the journal entries of offline logs.
    pub(super) next_salvage: Cell<u64>,
}

impl Checkpoints {
    pub(super) fn new(next_salvage: u64) -> Self {
        Self {
            running: Semaphore::new(1),
            is_requested: Cell::default(),
            last_logs: Cell::default(),
            is_handing_over: Cell::default(),
            next_salvage: Cell::new(next_salvage),
        }
    }
}

/// Runs checkpoints until the store is dropped.
pub(super) async fn run(store: Weak<Store>, events: Rc<Events>) {
    while let Some(store) = wait_for_work(&store, &events.checkpoint, Store::wants_checkpoint).await
    {
        store.checkpoints.is_requested.set(false);
        if let Err(error) = store.checkpoint_within_budget().await {
            // Nothing is lost, because the journal keeps what the segments lack, but it fills up.
            tracing::error!("shard {}: checkpoint failed: {error}", store.options.shard);
            tasks::sleep(RETRY_AFTER).await;
            store.request_checkpoint();
        }
    }
}

impl Store {
    pub(super) fn wants_checkpoint(&self) -> bool {
        let space = self.journal.space();
        let requested = self.checkpoints.is_requested.get() && space.live_bytes() > 0;
        !self.failed.get() && (requested || space.wants_checkpoint() || self.outgrows_journal())
    }

    /// Whether many more logs are being written than the journal was sized for. Their checkpoint will take seconds, so the
    /// journal must grow before it. That adds no room while entries of the previous lap are live, so an early checkpoint
    /// releases them.
    fn outgrows_journal(&self) -> bool {
        let logs = self.dirty.logs.borrow().len();
        logs > 2 * self.checkpoints.last_logs.get()
            && self.wanted_lap_bytes(logs).is_some()
            && self.write_counts().of(Purpose::Journal).bytes >= self.options.journal_bytes / 2
    }

    /// Returns `None` if the journal is large enough for so many logs.
    fn wanted_lap_bytes(&self, logs: usize) -> Option<u64> {
        let live_bytes_max = LIVE_TAILS * self.options.tail_bytes_max as u64;
        self.journal
            .space()
            .wanted_lap_bytes(logs, 2 * live_bytes_max)
    }

    pub(super) fn request_checkpoint(&self) {
        self.checkpoints.is_requested.set(true);
        self.events.checkpoint.notify();
    }

    /// Flushes every log with entries in the journal, then releases those entries. Does not wait
    /// for the write budget.
    ///
    /// # Errors
    /// A log could not be flushed, or the journal failed. The journal keeps its entries.
    pub async fn checkpoint(&self) -> io::Result<()> {
        let _urgent = self.writes.urgent();
        self.checkpoint_within_budget().await
    }

    async fn checkpoint_within_budget(&self) -> io::Result<()> {
        let _checkpointing = self.checkpoints.running.acquire().await;
        self.check_not_failed()?; // its lists are empty, its entries are needed
        let mark = self.journal.mark();
        let logs = self.dirty.take();
        self.checkpoints.last_logs.set(logs.len());
        let left = logs.iter().filter(|log| !log.is_deleted()).count();
        self.grow_journal(left).await;
        self.grow_tails(left);
        let turns = Rc::new(Semaphore::new(LOGS_AT_ONCE_AT_LIMIT));
        let unfinished = for_each(logs.clone(), move |log, writes| {
            let turns = Rc::clone(&turns);
            async move {
                let _turn = take_turn(&turns, || log.store().writes.is_at_budget()).await;
                log.checkpoint(&writes).await
            }
        })
        .await;
        self.note_all(&logs).await;
        self.check_not_failed()?; // the notes may not be durable
        let (offline, others): (Vec<_>, Vec<_>) = unfinished
            .into_iter()
            .partition(|(log, _)| log.is_offline());
        let salvaged = self.salvage(&offline, mark).await;
        let unfinished = match &salvaged {
            Ok(done) if *done => others,
            Ok(_) => {
                // A commit in flight may hold more of their entries, so check them again next time.
                for (log, _) in offline {
                    self.dirty.add_again(log);
                }
                others
            }
            Err(_) => others.into_iter().chain(offline).collect(),
        };
        let flushed = self.list_again(unfinished);
        salvaged.and(flushed)?;
        self.release(mark).await
    }

    fn check_not_failed(&self) -> io::Result<()> {
        if self.failed.get() {
            return Err(io::Error::other("the journal failed"));
        }
        Ok(())
    }

    /// Grows the journal for many logs, because a log with little data costs a checkpoint nearly as
    /// much as one with a lot. The space is a tenth of what as many segments preallocate.
    async fn grow_journal(&self, logs: usize) {
        let Some(lap_bytes) = self.wanted_lap_bytes(logs) else {
            return;
        };
        let more = lap_bytes - self.journal.space().lap_bytes();
        let Some(_reservation) = self.reserve_space(more) else {
            return tracing::debug!("the disk has no space to grow the journal");
        };
        if let Err(error) = self.journal.grow_to(lap_bytes).await {
            return tracing::debug!("failed to grow the journal: {error}");
        }
        tracing::info!(
            "grew the journal to {} MiB for {logs} partitions",
            lap_bytes >> 20
        );
        self.events.room.notify();
    }

    /// Lets the tails hold the live entries of many logs, whether or not the journal has grown.
    /// Otherwise their memory would be freed by many small writes between the checkpoints.
    fn grow_tails(&self, logs: usize) {
        let initial_live = self.options.journal_bytes / 2;
        if !has_many_logs(logs, self.options.journal_bytes) {
            return;
        }
        let live = self.journal.space().live_bytes_at_checkpoint();
        // Live entries are also in the tails, unless their log had enough data for a flush.
        let unwritten = live.min(logs as u64 * FLUSH_BYTES_MIN);
        let configured = self.options.tail_bytes_max;
        let spare = self.options.late_tail_bytes_max.saturating_sub(configured) as u64;
        let allowed = spare
            .min(LIVE_TAILS * configured as u64)
            .max(live.saturating_sub(initial_live));
        self.memory
            .grow_to(configured + to_usize(unwritten.min(allowed)));
    }

    /// Copies the journal entries of offline logs to a salvage file, so that the journal can be
    /// released and one bad file does not stop the shard. Returns true if no more entries of these
    /// logs can follow the copied ones.
    async fn salvage(
        &self,
        offline: &[(Rc<Log>, io::Error)],
        mark: JournalMark,
    ) -> io::Result<bool> {
        if offline.is_empty() {
            return Ok(true);
        }
        self.wait_for_commits_before(mark.sequence).await;
        self.check_not_failed()?;
        let before = self.journal.written_sequence();
        let done = before == self.journal.mark().sequence
            && !offline.iter().any(|(log, _)| log.has_pending());
        let data_dir = &self.options.data_dir;
        let journal = data_dir.join(journal::file_name(self.options.shard));
        let next_salvage = &self.checkpoints.next_salvage;
        let to = salvage::path(data_dir, self.options.shard, next_salvage.get());
        let wanted = |entry: &EntryHeader| {
            let mut ids = offline.iter().map(|(log, _)| log.id());
            ids.any(|id| id.partition_id() == entry.partition_id())
        };
        let copied = salvage::copy(&self.ring, &self.pool, &journal, &to, before, wanted).await;
        let entries = copied.map_err(io::Error::other)?;
        next_salvage.update(|number| number + 1);
        for (log, _) in offline {
            tracing::error!(
                partition = %log.id(),
                "partition offline; the next startup replays its journal entries from {}",
                to.display()
            );
        }
        tracing::info!("copied {entries} journal entries of offline logs to a salvage file");
        Ok(done)
    }

    pub(super) async fn close_logs(&self) -> Result<(), StoreError> {
        let unfinished = {
            let _checkpointing = self.checkpoints.running.acquire().await;
            // Keep these logs alive: the journal still needs them, and some have no other owner.
            let _dirty = self.dirty.logs.take();
            for_each(self.logs.open(), |log, writes| async move {
                log.close(&writes).await
            })
            .await
        };
        if self.failed.get() {
            return Err(StoreError::Failed);
        }
        self.list_again(unfinished)?;
        let _checkpointing = self.checkpoints.running.acquire().await;
        Ok(self.release(self.journal.mark()).await?)
    }

    async fn release(&self, mark: JournalMark) -> io::Result<()> {
        // Later commits must not overwrite one that is still in flight.
        self.wait_for_commits_before(mark.sequence).await;
        self.check_not_failed()?;
        self.writes.count(1);
        let released = self.journal.release(mark).await;
        match &released {
            Ok(()) => _ = self.events.room.notify(),
            // The older superblock stays valid, so the journal merely keeps more than it needs.
            Err(error) if is_full(error) => {}
            Err(error) => self.fail(&format!("journal: {error}")),
        }
        released
    }

    /// Lists the logs that were not flushed for the next checkpoint, and returns the first error.
    fn list_again(&self, unfinished: Vec<(Rc<Log>, io::Error)>) -> io::Result<()> {
        let mut first = None;
        for (log, error) in unfinished {
            tracing::error!(partition = %log.id(), "failed to flush the log: {error}");
            if is_full(&error) {
                self.set_disk_full();
            }
            first.get_or_insert(error);
            if !self.failed.get() {
                self.dirty.add_again(log);
            }
        }
        first.map_or(Ok(()), Err)
    }
}

/// Waits for a turn, and keeps it only at the write limit. This is decided for each log, because a
/// checkpoint may reach the limit after it has begun, or become urgent.
async fn take_turn(
    turns: &Semaphore,
    is_at_limit: impl Fn() -> bool,
) -> Option<SemaphoreGuard<'_>> {
    let turn = turns.acquire().await;
    is_at_limit().then_some(turn)
}

/// Runs `work` for each log with bounded concurrency, and returns the failures. `work` must hold
/// the semaphore while it writes.
async fn for_each<W: Future<Output = io::Result<()>> + 'static>(
    logs: Vec<Rc<Log>>,
    work: impl Fn(Rc<Log>, Rc<Semaphore>) -> W + Clone + 'static,
) -> Vec<(Rc<Log>, io::Error)> {
    let at_once = (logs.len() / LOGS_SHARE).clamp(LOGS_AT_ONCE_MIN, LOGS_AT_ONCE_MAX);
    let writes = Rc::new(Semaphore::new((at_once / LOGS_PER_WRITE).max(1)));
    let try_one = move |log: Rc<Log>| {
        let working = work(Rc::clone(&log), Rc::clone(&writes));
        async move { working.await.err().map(|error| (log, error)) }
    };
    let failures = tasks::for_each_in_background(logs, at_once, try_one).await;
    failures.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_lite::future::{block_on, poll_once};

    use super::*;

    #[test]
    fn logs_that_wait_for_a_turn_all_begin_when_the_limit_ends() {
        let (turns, is_at_limit) = (Semaphore::new(1), Cell::new(true));
        let take = || take_turn(&turns, || is_at_limit.get());
        let first = block_on(take());
        let (mut second, mut third) = (pin!(take()), pin!(take()));
        assert!(block_on(poll_once(&mut second)).is_none());
        assert!(block_on(poll_once(&mut third)).is_none());
        is_at_limit.set(false);
        drop(first);
        let both = [block_on(poll_once(second)), block_on(poll_once(third))];
        assert!(matches!(both, [Some(None), Some(None)]));
    }
}
