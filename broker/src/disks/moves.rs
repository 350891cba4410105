//! Moves a replica to another log directory of this broker. The log is copied, the controller is notified, and the
//! shard's appends are paused for the final step. Shell; `storage::log::Move` handles the files.
//!
//! A corrupt replica stays where it is. Its move waits for `healing` if the partition has other replicas, and fails otherwise.

use std::cell::Cell;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use runtime::tasks;
use storage::log::{Log, Move, MoveError, Transfer};
use storage::store::Store;
use storage::throttle::yield_to_producers;

use super::healing::is_replicated;
use super::locate;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::replication::throttle::{self, Traffic};
use crate::shard::stalls::{StallDetail, StallKind};
use crate::shard::{Shard, append_order};

/// How often a move checks whether the metadata has been updated and it can finish.
const STEP: Duration = Duration::from_millis(100);
/// How often a move that waits for its turn or for a repair checks its log.
const WAIT_INTERVAL: Duration = Duration::from_secs(1);
const AWAITS_REPAIR: &str = "the replica is corrupt, and moves when it has been repaired; see the warnings with activity=replica_recovery";

#[derive(Debug, Default)]
pub(crate) struct MoveState {
    /// A later request may change it.
    pub(crate) target: Cell<usize>,
    pub(crate) copied_until: Cell<i64>,
    /// The target that is reported to the controller, once the copy has nearly caught up.
    announced: Cell<Option<usize>>,
}

impl MoveState {
    pub(super) fn announced(&self) -> Option<usize> {
        self.announced.get()
    }
}

/// Starts a move or changes its target. A target equal to the current directory cancels the move.
pub(crate) fn begin(shard: &Rc<Shard>, log: &Rc<Log>, target: usize) {
    let mut moves = shard.disks.moves.borrow_mut();
    if let Some(moving) = moves.get(&log.id().partition_id()) {
        return moving.target.set(target);
    }
    if shard.disks.of(log) != target {
        let moving = Rc::new(MoveState {
            target: target.into(),
            ..MoveState::default()
        });
        moves.insert(log.id().partition_id(), Rc::clone(&moving));
        let activity = shard
            .partitions
            .activities
            .begin(log.id().partition_id(), ReplicaActivity::DirectoryMove);
        tasks::spawn(run(Rc::clone(shard), Rc::clone(log), moving, activity)).detach();
    }
}

/// Restarts a move that a shutdown interrupted. Called when a log has been opened.
pub(crate) fn resume(shard: &Rc<Shard>, log: &Rc<Log>) {
    let disks = &shard.disks;
    if let Some((target, _)) = disks
        .online()
        .find(|(index, store)| *index != disks.of(log) && Move::was_started(store, log.id()))
    {
        begin(shard, log, target);
    }
    disks.schedule_assignment_check();
}

async fn run(shard: Rc<Shard>, log: Rc<Log>, moving: Rc<MoveState>, _activity: ActivityGuard) {
    let (disks, id) = (&shard.disks, log.id());
    while disks.of(&log) != moving.target.get() {
        let target = moving.target.get();
        let path = disks.all[target].dir.path.display();
        if needs_repair(&shard, &log) {
            moving.copied_until.set(0);
            report_stall(&shard, &log, AWAITS_REPAIR);
            tasks::sleep(WAIT_INTERVAL).await;
            continue;
        }
        shard
            .stalls
            .clear(StallKind::DirectoryMove, id.partition_id());
        match Box::pin(attempt(&shard, &log, &moving, target)).await {
            Ok(()) => tracing::info!(partition = %id, "replica has moved to {path}"),
            Err(_) if moving.target.get() != target || needs_repair(&shard, &log) => {}
            // The repair has ended already.
            Err(MoveError::CorruptSource { .. }) if is_replicated(&shard, id.partition_id()) => {
                tasks::sleep(WAIT_INTERVAL).await;
            }
            Err(error) => {
                tracing::warn!(partition = %id, "failed to move the replica to {path}: {error}");
                break;
            }
        }
    }
    shard
        .stalls
        .clear(StallKind::DirectoryMove, id.partition_id());
    disks.moves.borrow_mut().remove(&id.partition_id());
}

/// Whether `healing` has yet to repair this log. It closes the log if it copies the whole replica.
fn needs_repair(shard: &Shard, log: &Log) -> bool {
    log.is_corrupt()
        && !log.has_failed()
        && !shard.stop.is_requested()
        && is_replicated(shard, log.id().partition_id())
}

fn report_stall(shard: &Shard, log: &Log, cause: &str) {
    let detail = StallDetail {
        partition: log.id(),
        peer: None,
        cause: &cause,
    };
    let id = log.id().partition_id();
    shard.stalls.report(StallKind::DirectoryMove, id, detail);
}

fn is_lost(shard: &Shard, log: &Log) -> bool {
    let assigned = locate::assigned_directory(shard, &shard.image(), log.id().partition_id());
    assigned.is_some_and(|directory| shard.disks.with_id(directory).is_none())
}

/// Ends the wait of a queued move, whose state and directory the partition's next log may need.
async fn fail_when_deleted<T>(log: &Log) -> io::Result<T> {
    while !log.is_deleted() {
        tasks::sleep(WAIT_INTERVAL).await;
    }
    Err(io::Error::other("the replica was deleted"))
}

/// Ends early if `check` fails.
async fn wait_for_throttle(
    shard: &Shard,
    bytes: usize,
    check: impl Fn() -> io::Result<()>,
) -> io::Result<()> {
    let throttle = || throttle::of(shard, Traffic::Move);
    if let Some(throttle) = throttle() {
        throttle.record(bytes, false);
    }
    while let Some(delay) = throttle().and_then(|throttle| throttle.delay()) {
        tasks::sleep(delay).await;
        check()?;
    }
    Ok(())
}

/// A move has to outrun the producers, so only the `old_bytes` that the log had at its start are background work.
async fn wait_for_disks(log: &Log, target: &Store, transfer: Transfer, old_bytes: &Cell<u64>) {
    if old_bytes.get() == 0 {
        return;
    }
    let (Transfer::Copied(bytes) | Transfer::Verified(bytes)) = transfer;
    if let Transfer::Copied(_) = transfer {
        old_bytes.update(|left| left.saturating_sub(bytes as u64));
        yield_to_producers(log.store().scheduler(), bytes).await;
    }
    yield_to_producers(target.scheduler(), bytes).await;
}

fn check_may_continue(
    shard: &Shard,
    log: &Log,
    target: &Store,
    is_requested: bool,
) -> io::Result<()> {
    let obstacle = if !is_requested || shard.stop.is_requested() {
        "the move was cancelled"
    } else if log.has_failed() {
        "the replica was deleted, is offline or is being replicated again; repeat the move when it is in service"
    } else if needs_repair(shard, log) {
        AWAITS_REPAIR
    } else if target.is_failed() {
        "the target directory is offline"
    } else if target.lacks_space() {
        return Err(io::ErrorKind::StorageFull.into());
    } else {
        return Ok(());
    };
    Err(io::Error::other(obstacle))
}

async fn attempt(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    moving: &MoveState,
    target: usize,
) -> Result<(), MoveError> {
    let (disks, id) = (&shard.disks, log.id().partition_id());
    let store = disks.all[target]
        .store()
        .ok_or_else(|| io::Error::other("the target directory is offline"))?;
    let check = || check_may_continue(shard, log, store, moving.target.get() == target);
    check()?;
    let old_bytes = Cell::new(log.size_bytes());
    let pace = async |transfer, offset| {
        moving.copied_until.set(offset);
        check()?;
        wait_for_disks(log, store, transfer, &old_bytes).await;
        match transfer {
            Transfer::Copied(bytes) => {
                store.take_space(bytes);
                wait_for_throttle(shard, bytes, &check).await
            }
            Transfer::Verified(_) => Ok(()),
        }
    };
    let is_recorded = || {
        let assigned = locate::assigned_directory(shard, &shard.image(), id);
        assigned.and_then(|directory| disks.with_id(directory)) == Some(target)
    };
    let mut copy = Move::begin(Rc::clone(log), Rc::clone(store)).await?;
    let moved: Result<(), MoveError> = async {
        let mut turn = None;
        loop {
            if turn.is_none() {
                let acquired = async { Ok(disks.copying.acquire(1).await) };
                turn = Some(future::or(acquired, fail_when_deleted(log)).await?);
            }
            check()?;
            copy.catch_up(&pace).await?;
            moving.announced.set(Some(target));
            disks.schedule_assignment_check();
            if is_recorded() {
                log.store().checkpoint().await?; // shortens the checkpoint that blocks appends
                if append_order::hold_for_move(shard, id, copy.finish()).await? {
                    return Ok(());
                }
            } else {
                report_stall(
                    shard,
                    log,
                    "the controller has not recorded the new directory of the replica",
                );
                // The directory of a lost replica is not recorded until it has been replicated again.
                turn.take_if(|_| is_lost(shard, log));
            }
            tasks::sleep(STEP).await;
        }
    }
    .await;
    shard.stalls.clear(StallKind::DirectoryMove, id);
    moving.announced.set(None);
    disks.schedule_assignment_check();
    if moved.is_err() {
        // While the metadata names the target, keep the copy: it shows a restart that the log is still elsewhere.
        while is_recorded() && !log.is_deleted() && !shard.stop.is_requested() {
            tasks::sleep(STEP).await;
        }
        if !shard.stop.is_requested() {
            drop(copy.abort().await);
        }
    }
    moved
}
