//! Keeps a broker that has started again from leading without records that another replica has. Shell.
//!
//! The controller elects a replica that has not followed since its start only if no other is in sync. It may have crashed
//! with a relaxed topic, or have been restored or repaired. So it first copies from the other replicas what it lacks, and serves
//! nothing meanwhile, so that no follower truncates. `rules` says for which replicas it waits.
//!
//! The committed records that it has lost were committed in their own leader epoch (`Log::set_leader_epoch`), so of the
//! peers that continue its log differently, the one with the latest epoch has them.

mod offers;
mod rules;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Duration;

use controller::features::ELR;
use metadata::image::PartitionImage;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::event::Event;
use runtime::{clock, tasks};

use self::offers::{Offer, Outages, PeerError};
use self::rules::{Failure, Risk};
use crate::partition::Partition;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::replication::apply_assignment;
use crate::replication::update::{Change, apply_one, position};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::shard::stalls::{StallDetail, StallKind};

/// Each takes a connection and two responses.
const PARTITIONS_AT_ONCE: usize = 8;
/// The partition is unavailable meanwhile.
const BACKOFF_MAX: Duration = Duration::from_millis(200);

pub(super) struct LostRecords {
    /// The replicas that have neither led nor followed since the start.
    pending: RefCell<BTreeMap<PartitionId, Pending>>,
    copying: RefCell<BTreeSet<PartitionId>>,
    copy_ended: Event,
    broker_changes: Cell<u64>,
    changed: Event,
    outages: Outages,
    turns: Semaphore,
}

struct Pending {
    /// The topic is or was relaxed, and the broker has crashed.
    has_lost_memory: bool,
    /// The peers that were being removed at startup.
    being_removed: Vec<i32>,
    _activity: ActivityGuard,
}

impl Default for LostRecords {
    fn default() -> Self {
        Self {
            pending: RefCell::default(),
            copying: RefCell::default(),
            copy_ended: Event::default(),
            broker_changes: Cell::default(),
            changed: Event::default(),
            outages: Outages::default(),
            turns: Semaphore::new(PARTITIONS_AT_ONCE),
        }
    }
}

impl LostRecords {
    fn forget(&self, id: PartitionId) {
        self.pending.borrow_mut().remove(&id);
    }

    /// The replica has appended a response of a leader, so only the ISR or an unclean election can make it the next one.
    pub(super) fn followed(&self, id: PartitionId, is_caught_up: bool) {
        if is_caught_up {
            self.forget(id);
        } else if let Some(replica) = self.pending.borrow_mut().get_mut(&id) {
            replica.has_lost_memory = false;
        }
    }

    pub(super) fn brokers_changed(&self) {
        self.broker_changes.update(|count| count + 1);
        self.changed.notify();
    }
}

/// Notes the replicas of the first image that have peers.
pub(super) fn find(shard: &Shard) {
    let image = shard.image();
    let owned = image.topics.iter().flat_map(|topic| shard.owned_of(topic));
    let mut pending = shard.replication.lost_records.pending.borrow_mut();
    for id in owned.filter(|id| !peers_of(shard, *id).is_empty()) {
        let activities = &shard.partitions.activities;
        let replica = Pending {
            has_lost_memory: shard.relaxed_topics.may_have_lost(id.topic_id),
            being_removed: being_removed(shard, id),
            _activity: activities.begin(id, ReplicaActivity::Recovery),
        };
        pending.insert(id, replica);
    }
}

/// The relaxed topics of which a replica may still lack acknowledged records.
pub(crate) fn pending_topics(shard: &Shard) -> BTreeSet<Uuid> {
    let pending = shard.replication.lost_records.pending.borrow();
    let relaxed = pending
        .iter()
        .filter(|(id, replica)| replica.has_lost_memory && !peers_of(shard, **id).is_empty());
    relaxed.map(|(id, _)| id.topic_id).collect()
}

/// Whether an elected replica waits for the records of its peers.
pub(crate) fn is_copying(shard: &Shard, id: PartitionId) -> bool {
    let copying = shard.replication.lost_records.copying.borrow();
    copying.contains(&id)
}

pub(crate) async fn until_copied(shard: &Shard, id: PartitionId) {
    let ended = &shard.replication.lost_records.copy_ended;
    ended.until(|| !is_copying(shard, id)).await;
}

/// Whether a replica is elected, and has to copy first. It then applies its assignment again when it is done.
pub(super) fn delays_leader(
    shard: &Rc<Shard>,
    id: PartitionId,
    assignment: &PartitionImage,
) -> bool {
    let (state, node_id) = (&shard.replication.lost_records, shard.settings.node_id);
    if assignment.isr.len() > 1 && assignment.isr.contains(&node_id) {
        // A start takes it out of every such ISR, so it has caught up with a leader since.
        state.forget(id);
    }
    let must_copy = assignment.leader == node_id && state.pending.borrow().contains_key(&id);
    if must_copy && state.copying.borrow_mut().insert(id) {
        tasks::spawn(run(Rc::clone(shard), id)).detach();
    }
    must_copy
}

/// The other replicas, if this broker has one.
fn peers_of(shard: &Shard, id: PartitionId) -> Vec<i32> {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let assignment = image
        .partition(id)
        .filter(|found| found.replicas.contains(&node_id));
    let replicas = assignment
        .iter()
        .flat_map(|found| found.replicas.iter().copied());
    replicas.filter(|replica| *replica != node_id).collect()
}

fn being_removed(shard: &Shard, id: PartitionId) -> Vec<i32> {
    let image = shard.image();
    image
        .partition(id)
        .map(|found| found.removing_replicas.to_vec())
        .unwrap_or_default()
}

/// Whether an operator has unregistered the peer, or it is down and they have begun to reassign its replica since this
/// broker started. An earlier reassignment was meant to move the records.
fn is_dismissed(shard: &Shard, id: PartitionId, peer: i32) -> bool {
    let pending = shard.replication.lost_records.pending.borrow();
    let was_being_removed = pending
        .get(&id)
        .is_some_and(|replica| replica.being_removed.contains(&peer));
    let is_removed = !was_being_removed && being_removed(shard, id).contains(&peer);
    let image = shard.image();
    (is_removed && !image.is_active(peer)) || !image.brokers.contains_key(&peer)
}

/// With eligible leader replicas, the controller marks the election of a replica that has not shut down cleanly.
fn risk(shard: &Shard, id: PartitionId) -> Risk {
    let pending = shard.replication.lost_records.pending.borrow();
    let image = shard.image();
    let is_clean = |assignment: &PartitionImage| assignment.leader_recovery_state == 0;
    if pending.get(&id).is_some_and(|found| found.has_lost_memory) {
        Risk::Crash
    } else if image.feature(ELR) > 0 && image.partition(id).is_some_and(is_clean) {
        Risk::None
    } else {
        Risk::Restore
    }
}

fn elected(shard: &Shard, id: PartitionId) -> Option<Rc<Partition>> {
    let is_leader = shard.image().partition(id)?.leader == shard.settings.node_id;
    shard
        .partitions
        .get(id)
        .filter(|_| is_leader && !shard.stop.is_requested())
}

async fn run(shard: Rc<Shard>, id: PartitionId) {
    let state = &shard.replication.lost_records;
    let mut copy = RecordCopy {
        shard: &shard,
        id,
        failing_since: BTreeMap::new(),
    };
    while let Some(partition) = elected(&shard, id) {
        let broker_changes = state.broker_changes.get();
        let copied = Box::pin(copy.run(&partition)).await;
        let Some(current) = elected(&shard, id) else {
            break;
        };
        let Err((peer, error)) = copied else {
            state.forget(id);
            apply_assignment(&shard, id, &current);
            break;
        };
        let cause = format!(
            "this broker may have lost records while it was down, and leads the partition once it has copied what the other \
             replicas have ({}); unclean.leader.election.enable=true on the topic ends the wait and may lose records",
            error.cause
        );
        let detail = StallDetail {
            partition: partition.log().id(),
            peer: Some(peer),
            cause: &cause,
        };
        let backoff = shard.stalls.report(StallKind::Repair, id, detail);
        let changed = state
            .changed
            .until(|| state.broker_changes.get() != broker_changes);
        let (Ok(()) | Err(tasks::Elapsed)) =
            tasks::timeout(backoff.min(BACKOFF_MAX), changed).await;
    }
    state.copying.borrow_mut().remove(&id);
    state.copy_ended.notify();
    shard.stalls.clear(StallKind::Repair, id);
}

struct RecordCopy<'a> {
    shard: &'a Rc<Shard>,
    id: PartitionId,
    /// When each peer began to fail for this partition.
    failing_since: BTreeMap<i32, Duration>,
}

impl RecordCopy<'_> {
    /// Returns a peer that fails and is still waited for.
    async fn run(&mut self, partition: &Rc<Partition>) -> Result<(), (i32, PeerError)> {
        let _turn = self.shard.replication.lost_records.turns.acquire(1).await;
        let (log, mut peers) = (partition.log(), peers_of(self.shard, self.id));
        let (from, mut given_up) = (log.end_offset(), Vec::new());
        // The fenced ones first, so that the others are not asked in vain.
        peers.sort_by_key(|peer| self.shard.image().is_active(*peer));
        loop {
            let failures = match self.step(partition, &peers).await {
                Ok(ControlFlow::Continue(())) => continue,
                Ok(ControlFlow::Break(())) => break,
                Err(failures) => failures,
            };
            let (dropped, mut awaited): (Vec<_>, Vec<_>) =
                (failures.into_iter()).partition(|(peer, error)| self.gives_up(*peer, error));
            if let Some(failure) = awaited.pop() {
                return Err(failure);
            }
            peers.retain(|peer| dropped.iter().all(|(other, _)| other != peer));
            given_up.extend(dropped);
        }
        for (peer, error) in given_up {
            let is_usual = matches!(
                error.failure,
                Failure::Down | Failure::Listening | Failure::Offline
            );
            if !is_usual || risk(self.shard, self.id) == Risk::Crash {
                tracing::warn!(partition = %log.id(), peer, "unclean leader election without the records of a replica: {}", error.cause);
            }
        }
        if log.end_offset() != from {
            tracing::info!(partition = %log.id(), from, to = log.end_offset(), "copied records that this replica lacked after its start");
        }
        Ok(())
    }

    fn gives_up(&mut self, peer: i32, error: &PeerError) -> bool {
        let (shard, id, now) = (self.shard, self.id, clock::monotonic());
        let Some(partition) = elected(shard, id) else {
            return false;
        };
        let log = partition.log();
        // A failure of this broker's disk is no reason to give up the peer, whereas corrupt records are.
        if error.failure == Failure::Ahead && (log.has_failed() || log.store().is_disk_full()) {
            return false;
        }
        let since = (error.since).unwrap_or_else(|| *self.failing_since.entry(peer).or_insert(now));
        let time = now.saturating_sub(since);
        let allows_unclean = shard.allows_unclean_election(id.topic_id);
        rules::gives_up(risk(shard, id), error.failure, time, allows_unclean)
            || is_dismissed(shard, id, peer)
    }

    /// Applies the best offer of these peers, unless some of them fail.
    async fn step(
        &mut self,
        partition: &Rc<Partition>,
        peers: &[i32],
    ) -> Result<ControlFlow<()>, Vec<(i32, PeerError)>> {
        let before = position(partition);
        let (mut offers, mut failures) = (Vec::new(), Vec::new());
        for &peer in peers {
            if !failures.is_empty() && self.shard.image().is_active(peer) {
                break;
            }
            match offers::request(self.shard, partition, peer, before).await {
                Ok(Some(offer)) => offers.push((peer, offer)),
                Ok(None) => drop(self.failing_since.remove(&peer)),
                Err(error) => failures.push((peer, error)),
            }
        }
        if !failures.is_empty() {
            return Err(failures);
        }
        // A restart drops records that the other peers may still have.
        let rank =
            |(_, offer): &(i32, Offer)| (matches!(offer.change, Change::Append(_)), offer.epoch);
        let Some((peer, offer)) = offers.into_iter().max_by_key(rank) else {
            return Ok(ControlFlow::Break(()));
        };
        let failed = |failure, cause: &dyn Display| vec![(peer, PeerError::new(failure, cause))];
        if position(partition) != before || elected(self.shard, self.id).is_none() {
            return Err(failed(Failure::Behind, &"the leader epoch has changed"));
        }
        let applied = apply_one(self.shard, self.id, partition, offer.change).await;
        applied.map_err(|error| failed(Failure::Ahead, &error))?;
        self.failing_since.remove(&peer);
        // A full disk can keep the log start offset from moving.
        if position(partition) == before {
            return Ok(ControlFlow::Break(()));
        }
        Ok(ControlFlow::Continue(()))
    }
}
