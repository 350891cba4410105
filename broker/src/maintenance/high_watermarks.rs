//! Checkpoints the high watermarks and purge offsets of a shard's replicated partitions, periodically and at shutdown. Shell;
//! `storage::high_watermarks` has the file.
//!
//! Without a checkpoint a leader that restarts with too few in-sync replicas could serve nothing: its high watermark would be
//! at the log start offset and could not advance. One file has all partitions of the shard, and is written only after a change.
//!
//! A checkpoint is lowered before its log is truncated. So a log that opens below it has lost committed records.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use metadata::image::{ClusterImage, PartitionImage};
use protocol::partition_id::PartitionId;
use runtime::event::Event;
use storage::high_watermarks::{self, Checkpoint, Checkpoints, Committed};
use storage::log::Log;

use crate::disks::healing;
use crate::maintenance::tombstones::{self, rules};
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::partition::table::OpenFailure;
use crate::shard::Shard;

const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The disk of the checkpoints may hang, and must not stop the replicas on other disks.
const LOWERING_TIMEOUT: Duration = Duration::from_secs(5);

/// The checkpoints of one shard.
#[derive(Debug, Default)]
pub(crate) struct HighWatermarks {
    /// What is on disk. It is read when the first replicated partition needs it.
    saved: RefCell<Option<Checkpoints>>,
    /// The highest sequence that this shard has read or written.
    last_sequence: Cell<u64>,
    /// Replicas that have discarded their logs since the last checkpoint.
    emptied: RefCell<BTreeMap<PartitionId, ActivityGuard>>,
    /// The highest checkpoints of the logs that are being truncated.
    limits: RefCell<BTreeMap<PartitionId, Committed>>,
    /// Incomplete replicas that an unclean election has chosen, until they are open.
    accepted: RefCell<BTreeSet<PartitionId>>,
    is_saving: Cell<bool>,
    saving_ended: Event,
    /// The last write has failed, and that has been logged.
    is_failing: Cell<bool>,
}

impl HighWatermarks {
    /// The offset below which this replica's log may lack tombstones and transaction markers.
    pub(super) fn purge_offset(&self, id: PartitionId) -> Option<i64> {
        self.saved.borrow().as_ref()?.get(&id)?.purge_offset
    }

    /// The replica is served although its log may end below its checkpoint.
    pub(crate) fn accept_loss(&self, id: PartitionId) {
        self.accepted.borrow_mut().insert(id);
    }
}

/// A follower has discarded its whole log. It gets its purge offset as a new replica does.
pub(crate) fn mark_emptied(shard: &Shard, id: PartitionId) {
    let activity = shard
        .partitions
        .activities
        .begin(id, ReplicaActivity::Truncation);
    shard
        .high_watermarks
        .emptied
        .borrow_mut()
        .insert(id, activity);
}

/// What is on disk of a partition that moves to another shard. The line stays in the file of the former one.
#[derive(Clone, Copy)]
pub(crate) struct LastCheckpoint {
    line: Option<Checkpoint>,
    /// The later lines must have a higher one.
    sequence: u64,
}

/// `None` while a newer line may be on its way to the disk.
pub(crate) fn last_checkpoint(shard: &Shard, id: PartitionId) -> Option<LastCheckpoint> {
    let state = &shard.high_watermarks;
    let line = saved(shard).get(&id).copied();
    (!state.is_saving.get()).then(|| LastCheckpoint {
        line,
        sequence: state.last_sequence.get(),
    })
}

/// Takes over the checkpoint of a partition from its former shard.
pub(crate) fn continue_from(shard: &Shard, id: PartitionId, last: LastCheckpoint) {
    let mut saved = saved(shard);
    saved.remove(&id);
    saved.extend(last.line.map(|line| (id, line)));
    let last_sequence = &shard.high_watermarks.last_sequence;
    // A line that was never written has the next sequence.
    last_sequence.set(last_sequence.get().max(last.sequence + 1));
}

fn saved(shard: &Shard) -> RefMut<'_, Checkpoints> {
    let saved = shard.high_watermarks.saved.borrow_mut();
    RefMut::map(saved, |saved| saved.get_or_insert_with(|| read(shard)))
}

fn read(shard: &Shard) -> Checkpoints {
    let mut checkpoints = Checkpoints::new();
    let last_sequence = &shard.high_watermarks.last_sequence;
    let is_owned = |id| shard.owner_of(id) == shard.index;
    for store in shard.disks.stores() {
        match high_watermarks::read(store, is_owned, &mut checkpoints) {
            Ok(found) => last_sequence.set(last_sequence.get().max(found)),
            Err(error) => tracing::warn!(%error, "cannot read the high watermark checkpoints"),
        }
    }
    checkpoints
}

/// The partition, if it has a replica on this broker and on another one.
fn replicated<'a>(
    shard: &Shard,
    image: &'a ClusterImage,
    id: PartitionId,
) -> Option<&'a PartitionImage> {
    let assignment = image.partition(id)?;
    let has_replica = assignment.replicas.contains(&shard.settings.node_id);
    (has_replica && assignment.replicas.len() > 1).then_some(assignment)
}

/// Keeps the checkpoint of a log low until it is dropped.
pub(crate) struct Lowered<'a> {
    shard: &'a Shard,
    id: PartitionId,
    _activity: ActivityGuard,
}

impl Drop for Lowered<'_> {
    fn drop(&mut self) {
        self.shard
            .high_watermarks
            .limits
            .borrow_mut()
            .remove(&self.id);
    }
}

/// Durably lowers the checkpoint of a log to at most `offset`. If that fails, a crash may make the replica count as
/// incomplete.
pub(crate) async fn lower<'a>(shard: &'a Rc<Shard>, log: &Log, offset: i64) -> Lowered<'a> {
    let (id, limit) = (log.id().partition_id(), log.checkpoint_at(offset));
    shard.high_watermarks.limits.borrow_mut().insert(id, limit);
    let lowered = Lowered {
        shard,
        id,
        _activity: shard
            .partitions
            .activities
            .begin(id, ReplicaActivity::Truncation),
    };
    // A save must not be cancelled. One serves all callers that have waited for it.
    let (owner, (done, is_done)) = (Rc::clone(shard), async_channel::bounded::<()>(1));
    runtime::tasks::spawn(async move {
        let state = &owner.high_watermarks;
        state.saving_ended.until(|| !state.is_saving.get()).await;
        let is_above = saved(&owner)
            .get(&id)
            .is_some_and(|line| line.committed.exceeds(limit));
        if is_above {
            save(&owner).await;
        }
        drop(done);
    })
    .detach();
    let _closed_or_late = runtime::tasks::timeout(LOWERING_TIMEOUT, is_done.recv()).await;
    lowered
}

/// Compares a replicated partition's log that has just been opened with its checkpoint.
///
/// # Errors
/// The log has lost committed records, and is replicated again.
pub(crate) async fn verify(shard: &Rc<Shard>, log: Rc<Log>) -> Result<Rc<Log>, OpenFailure> {
    let (id, end_offset) = (log.id().partition_id(), log.end_offset());
    let is_accepted = shard.high_watermarks.accepted.borrow_mut().remove(&id);
    let checkpoint = saved(shard).get(&id).map(|line| line.committed);
    let Some(checkpoint) = checkpoint.filter(|checkpoint| log.ends_before(*checkpoint)) else {
        return Ok(log);
    };
    if end_offset == 0 {
        // The line describes a former replica. The inventory shows if a whole log is lost.
        mark_emptied(shard, id);
    } else if !is_accepted && !log.store().had_unsynced_journal() {
        let (partition, high_watermark) = (log.id(), checkpoint.high_watermark);
        tracing::warn!(%partition, end_offset, high_watermark, "log ends below its high watermark checkpoint; committed records are missing");
        let may_open = async {
            log.mark_incomplete(&format!("the high watermark was {high_watermark}\n"))
                .await?;
            healing::check_marker(shard, log.store(), partition).await
        };
        let may_open = may_open.await.unwrap_or_else(|error| {
            tracing::warn!(%partition, %error, "failed to mark the replica as incomplete");
            healing::report(shard, partition, healing::Fault::Incomplete);
            false
        });
        if !may_open {
            return Err(OpenFailure::Offline);
        }
    }
    // Only the records up to the end of the checkpoint's epoch are known to be committed.
    log.forget_high_watermark();
    log.restore_high_watermark(checkpoint);
    drop(lower(shard, &log, log.high_watermark().get()).await);
    Ok(log)
}

/// Sets the high watermark of a replicated partition's log that has just been opened.
pub(crate) fn restore(shard: &Shard, id: PartitionId, log: &Log) {
    log.forget_high_watermark();
    let mut saved = saved(shard);
    if log.end_offset() == 0 {
        saved.remove(&id); // it describes a former replica
    }
    if let Some(checkpoint) = saved.get(&id) {
        log.restore_high_watermark(checkpoint.committed);
        debug_assert!(
            log.high_watermark().get() <= log.end_offset(),
            "high watermark above the log end"
        );
    } else if let Some(assignment) = replicated(shard, &shard.image(), id) {
        // Records without a checkpoint are from an earlier version, and not a first copy.
        let purge_offset = (log.end_offset() > 0).then(|| log.compacted_below());
        // This follows from the log, so it does not have to be on disk.
        saved.insert(id, next_checkpoint(shard, purge_offset, assignment, log));
    }
}

fn next_checkpoint(
    shard: &Shard,
    purge_offset: Option<i64>,
    assignment: &PartitionImage,
    log: &Log,
) -> Checkpoint {
    let committed = log.high_watermark_checkpoint();
    let offsets = rules::LogOffsets {
        compacted_below: log.compacted_below(),
        high_watermark: committed.high_watermark,
        end_offset: log.end_offset(),
    };
    let purge_offset =
        rules::next_purge_offset(purge_offset, assignment, shard.settings.node_id, offsets);
    Checkpoint {
        committed,
        purge_offset,
        sequence: shard.high_watermarks.last_sequence.get() + 1,
    }
}

/// Saves every `replica.high.watermark.checkpoint.interval.ms` until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let interval = shard.settings.replication.checkpoint_interval;
    loop {
        runtime::tasks::sleep(interval.max(INTERVAL_MIN)).await;
        if shard.stop.is_requested() {
            return;
        }
        save(&shard).await;
    }
}

/// Writes the shard's file if a checkpoint has changed. A failure is logged, and the old checkpoints stay in force.
pub(crate) async fn save(shard: &Shard) {
    let state = &shard.high_watermarks;
    state.saving_ended.until(|| !state.is_saving.get()).await;
    state.is_saving.set(true);
    tombstones::forget_complete(shard);
    let changed = changed_checkpoints(shard).await;
    if !changed.is_empty() {
        write(shard, changed).await;
    }
    state.is_saving.set(false);
    state.saving_ended.notify();
}

async fn changed_checkpoints(shard: &Shard) -> Checkpoints {
    for id in shard.high_watermarks.emptied.take().into_keys() {
        if let Some(checkpoint) = saved(shard).get_mut(&id) {
            checkpoint.purge_offset = None;
        }
    }
    let mut changed = Checkpoints::new();
    let mut pieces = shard.long_work.pieces();
    for (id, partition) in shard.partitions.all_open() {
        pieces.spend(1).await;
        // The ISR must not be older than the high watermark.
        let image = shard.image();
        let Some(assignment) = replicated(shard, &image, id) else {
            continue;
        };
        tombstones::report_missing_replica(shard, &image, id, &partition);
        let before = saved(shard).get(&id).copied();
        let purge_offset = before.and_then(|before| before.purge_offset);
        let next = next_checkpoint(shard, purge_offset, assignment, partition.log());
        if !before.is_some_and(|before| before.has_same_offsets(&next)) {
            changed.insert(id, next);
        }
    }
    for (id, limit) in shard.high_watermarks.limits.borrow().iter() {
        let line = changed
            .get(id)
            .copied()
            .or_else(|| saved(shard).get(id).copied());
        if let Some(mut line) = line.filter(|line| line.committed.exceeds(*limit)) {
            line.committed = *limit;
            line.sequence = shard.high_watermarks.last_sequence.get() + 1;
            changed.insert(*id, line);
        }
    }
    changed
}

async fn write(shard: &Shard, changed: Checkpoints) {
    let image = shard.image();
    saved(shard).retain(|id, _| replicated(shard, &image, *id).is_some());
    let mut all = saved(shard).clone();
    all.extend(&changed);
    let last_sequence = &shard.high_watermarks.last_sequence;
    last_sequence.set(last_sequence.get() + 1);
    let mut lines = String::new();
    let mut pieces = shard.long_work.pieces();
    for (id, checkpoint) in all {
        pieces.spend(1).await;
        lines.push_str(&checkpoint.to_line(id));
    }
    let stores: Vec<_> = shard.disks.stores().cloned().collect();
    let mut failure = None;
    for store in stores.iter().filter(|store| !store.is_failed()) {
        match high_watermarks::write(store, &lines).await {
            Ok(()) => {
                saved(shard).extend(changed);
                shard.high_watermarks.is_failing.set(false);
                return;
            }
            Err(error) => failure = Some(error),
        }
    }
    if let Some(error) = failure
        && !shard.high_watermarks.is_failing.replace(true)
    {
        tracing::warn!(shard = shard.index, %error, "cannot write the high watermark checkpoint");
    }
}
