//! Copies to a restarted leader what its peers offer, and decides which of them it goes on without. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Duration;

use controller::features::ELR;
use metadata::image::PartitionImage;
use protocol::partition_id::PartitionId;
use runtime::clock;

use super::offers::{self, Offer, PeerError};
use super::rules::{self, Failure, Risk};
use super::{being_removed, elected, peers_of};
use crate::partition::Partition;
use crate::replication::update::{Change, apply_one, position};
use crate::shard::Shard;

pub(super) struct RecordCopy<'a> {
    shard: &'a Rc<Shard>,
    id: PartitionId,
    /// When each peer began to fail for this partition.
    failing_since: BTreeMap<i32, Duration>,
    /// The peers that have responded with an offer, or with nothing to offer.
    responded: BTreeSet<i32>,
    /// The highest high watermark of a peer that continues the leader's log, with that peer.
    committed: Option<(i64, i32)>,
    /// The log end offset before the first attempt.
    first_end: Option<i64>,
}

impl<'a> RecordCopy<'a> {
    pub(super) fn new(shard: &'a Rc<Shard>, id: PartitionId) -> Self {
        Self {
            shard,
            id,
            failing_since: BTreeMap::new(),
            responded: BTreeSet::new(),
            committed: None,
            first_end: None,
        }
    }

    /// Returns a peer that fails and is still waited for.
    pub(super) async fn run(&mut self, partition: &Rc<Partition>) -> Result<(), (i32, PeerError)> {
        let _turn = self.shard.replication.lost_records.turns.acquire(1).await;
        let (log, mut peers) = (partition.log(), peers_of(self.shard, self.id));
        let (from, mut given_up) = (
            *self.first_end.get_or_insert_with(|| log.end_offset()),
            Vec::new(),
        );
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
        if let Some((committed, peer)) = self.committed.filter(|(end, _)| *end > log.end_offset()) {
            let cause = format!(
                "the broker has committed records up to offset {committed}, and does not return them"
            );
            let error = PeerError::new(Failure::Ahead, cause);
            if !self.gives_up(peer, &error) {
                return Err((peer, error));
            }
            given_up.push((peer, error));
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
        // A failure of this broker's disk is no reason to give up the peer.
        if error.failure == Failure::Ahead && (log.has_failed() || log.store().is_disk_full()) {
            return false;
        }
        let since = (error.since).unwrap_or_else(|| *self.failing_since.entry(peer).or_insert(now));
        let time = now.saturating_sub(since);
        let allows_unclean = shard.allows_unclean_election(id.topic_id);
        let has_other = self.responded.iter().any(|other| *other != peer);
        rules::gives_up(
            risk(shard, id),
            error.failure,
            time,
            has_other,
            allows_unclean,
        ) || is_dismissed(shard, id, peer)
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
            if !failures.is_empty() && self.responded.contains(&peer) {
                continue;
            }
            match offers::request(self.shard, partition, peer, before).await {
                Ok(offer) => {
                    self.responded.insert(peer);
                    match offer {
                        Some(offer) => offers.push((peer, offer)),
                        None => drop(self.failing_since.remove(&peer)),
                    }
                }
                Err(error) => {
                    self.committed = self.committed.max(Some((error.high_watermark, peer)));
                    failures.push((peer, error));
                }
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
        self.committed = if let Change::Append(fetched) = &offer.change {
            self.committed.max(Some((fetched.high_watermark, peer)))
        } else {
            None
        };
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
