//! Keeps a crashed broker from leading a relaxed partition without records that another replica has. Shell.
//!
//! The controller elects such a broker only if no other replica is eligible. It then copies from every other replica what it
//! lacks, and serves nothing meanwhile, so that no follower truncates. A replica that has followed a leader since the crash
//! needs none of this: it is elected only from the ISR.
//!
//! The log is never truncated, because it was in the ISR. The committed records that it has lost were committed in their own
//! leader epoch (`Log::set_leader_epoch`), so of the peers that continue it differently, the one with the latest epoch has them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use bytes::Bytes;
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::fetch::LOG_END_REPLICA_ID;
use protocol::messages::fetch_request::FetchPartition;
use protocol::partition_id::PartitionId;
use protocol::records::BatchIter;
use protocol::types::Uuid;
use runtime::{clock, tasks};

use crate::partition::Partition;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::replication::plan::Position;
use crate::replication::receive::Source;
use crate::replication::update::{Change, Fetched, Update, WriteWait, apply_all, position};
use crate::replication::{apply_assignment, peer_fetch};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::shard::stalls::{StallDetail, StallKind};

/// Each takes a connection and two responses.
const PARTITIONS_AT_ONCE: usize = 8;
/// Where unclean elections are allowed, a peer is given up when it has failed for this long, because brokers that start
/// together are not ready together.
const UNCLEAN_WAIT: Duration = Duration::from_secs(10);
/// The peer has nothing that continues this log.
const FINAL_ERRORS: [ErrorCode; 2] = [
    ErrorCode::OffsetOutOfRange,
    ErrorCode::OffsetMovedToTieredStorage,
];

type PeerError = (i32, anyhow::Error);
/// When each peer began to fail.
type FailingSince = BTreeMap<i32, Duration>;

pub(super) struct LostRecords {
    /// The replicas that may lack acknowledged records, each with the peers that were being removed at startup.
    pending: RefCell<BTreeMap<PartitionId, (Vec<i32>, ActivityGuard)>>,
    copying: RefCell<BTreeSet<PartitionId>>,
    turns: Semaphore,
}

impl Default for LostRecords {
    fn default() -> Self {
        Self {
            pending: RefCell::default(),
            copying: RefCell::default(),
            turns: Semaphore::new(PARTITIONS_AT_ONCE),
        }
    }
}

impl LostRecords {
    pub(super) fn forget(&self, id: PartitionId) {
        self.pending.borrow_mut().remove(&id);
    }
}

/// Notes the replicas of the first image that an earlier process may have left incomplete.
pub(super) fn find(shard: &Shard) {
    let image = shard.image();
    let topics = image
        .topics
        .iter()
        .filter(|topic| shard.relaxed_topics.may_have_lost(topic.id));
    let owned = topics.flat_map(|topic| shard.owned_of(topic));
    let replicated = owned.filter(|id| !peers_of(shard, *id).is_empty());
    shard
        .replication
        .lost_records
        .pending
        .borrow_mut()
        .extend(replicated.map(|id| {
            (
                id,
                (
                    being_removed(shard, id),
                    shard
                        .partitions
                        .activities
                        .begin(id, ReplicaActivity::Recovery),
                ),
            )
        }));
}

pub(crate) fn pending_topics(shard: &Shard) -> BTreeSet<Uuid> {
    let pending = shard.replication.lost_records.pending.borrow();
    let assigned = pending
        .keys()
        .filter(|id| !peers_of(shard, **id).is_empty());
    assigned.map(|id| id.topic_id).collect()
}

/// Whether a replica may lack acknowledged records.
pub(crate) fn is_pending(shard: &Shard, id: PartitionId) -> bool {
    let pending = shard.replication.lost_records.pending.borrow();
    pending.contains_key(&id)
}

/// Whether a replica that was elected has to copy first. It then applies its assignment again when it is done.
pub(super) fn delays_leader(shard: &Rc<Shard>, id: PartitionId) -> bool {
    let state = &shard.replication.lost_records;
    let is_pending = is_pending(shard, id);
    if is_pending && state.copying.borrow_mut().insert(id) {
        tasks::spawn(run(Rc::clone(shard), id)).detach();
    }
    is_pending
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
fn is_given_up(shard: &Shard, id: PartitionId, peer: i32) -> bool {
    let pending = shard.replication.lost_records.pending.borrow();
    let was_being_removed = pending
        .get(&id)
        .is_some_and(|(peers, _)| peers.contains(&peer));
    let is_removed = !was_being_removed && being_removed(shard, id).contains(&peer);
    let image = shard.image();
    (is_removed && !image.is_active(peer)) || !image.brokers.contains_key(&peer)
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
    let mut failing_since = FailingSince::new();
    while let Some(partition) = elected(&shard, id) {
        if let Err((peer, error)) = Box::pin(copy(&shard, id, &partition, &mut failing_since)).await
        {
            let cause = format!(
                "this broker has crashed, and leads this partition, which is or was relaxed, once it has copied what the other replicas have \
                 ({error:#}); unclean.leader.election.enable=true on the topic ends the wait and may lose records"
            );
            let detail = StallDetail {
                partition: partition.log().id(),
                peer: Some(peer),
                cause: &cause,
            };
            tasks::sleep(shard.stalls.report(StallKind::Repair, id, detail)).await;
            continue;
        }
        state.forget(id);
        if let Some(partition) = shard.partitions.get(id) {
            apply_assignment(&shard, id, &partition);
        }
        break;
    }
    state.copying.borrow_mut().remove(&id);
    shard.stalls.clear(StallKind::Repair, id);
}

/// Returns the first peer that fails. An unclean election continues without it.
async fn copy(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
    failing_since: &mut FailingSince,
) -> Result<(), PeerError> {
    let _turn = shard.replication.lost_records.turns.acquire(1).await;
    let (log, mut peers) = (partition.log(), peers_of(shard, id));
    let from = log.end_offset();
    loop {
        match copy_next(shard, id, partition, &peers, failing_since).await {
            Ok(ControlFlow::Continue(())) => {}
            Ok(ControlFlow::Break(())) => break,
            Err((peer, error)) => {
                let has_timed_out = failing_since
                    .get(&peer)
                    .is_some_and(|since| clock::monotonic() >= *since + UNCLEAN_WAIT);
                let is_unclean = has_timed_out && shard.allows_unclean_election(id.topic_id);
                let may_skip = is_unclean || is_given_up(shard, id, peer);
                if !may_skip || elected(shard, id).is_none() {
                    return Err((peer, error));
                }
                tracing::warn!(partition = %log.id(), peer, "unclean leader election without the records of a replica: {error:#}");
                peers.retain(|other| *other != peer);
            }
        }
    }
    if log.end_offset() != from {
        tracing::info!(partition = %log.id(), from, to = log.end_offset(), "copied records that a crash had lost");
    }
    Ok(())
}

/// Appends one response, from the peer that continues the log with the latest epoch.
async fn copy_next(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
    peers: &[i32],
    failing_since: &mut FailingSince,
) -> Result<ControlFlow<()>, PeerError> {
    let fenced = Vec::from_iter(
        peers
            .iter()
            .copied()
            .filter(|peer| !shard.image().is_active(*peer)),
    );
    for peer in &fenced {
        failing_since.entry(*peer).or_insert_with(clock::monotonic);
    }
    if let Some(peer) = fenced.first() {
        return Err((*peer, anyhow!("the broker is fenced")));
    }
    let before = position(partition);
    let mut latest: Option<(i32, Bytes, Option<Duration>)> = None;
    for &peer in peers {
        failing_since.entry(peer).or_insert_with(clock::monotonic);
        let records = fetch(shard, id, partition, peer, before).await;
        let records = records.map_err(|error| (peer, error))?;
        let since = failing_since.remove(&peer);
        let is_later = |(_, other, _): &(i32, Bytes, _)| first_epoch(&records) > first_epoch(other);
        if !records.is_empty() && latest.as_ref().is_none_or(is_later) {
            latest = Some((peer, records, since));
        }
    }
    let Some((peer, records, since)) = latest else {
        return Ok(ControlFlow::Break(()));
    };
    let fetched = Fetched {
        records,
        high_watermark: -1,
        log_start_offset: -1,
        first_epoch: 0,
        // These records were accepted before, so they may use the reserve.
        lacks_space: false,
        source: Source::default(),
    };
    let update = Update::new(id, Rc::clone(partition), before, Change::Append(fetched));
    for (_, outcome) in apply_all(Rc::clone(shard), vec![update], WriteWait::Always).await {
        if let Err(error) = outcome {
            // A failure of this broker's disk is no reason to give up the peer, whereas corrupt records are.
            if !partition.log().has_failed() && !partition.log().store().is_disk_full() {
                failing_since.extend(since.map(|since| (peer, since)));
            }
            return Err((peer, error));
        }
    }
    Ok(ControlFlow::Continue(()))
}

fn first_epoch(records: &[u8]) -> Option<i32> {
    let (_, header, _) = BatchIter::new(records).next()?;
    Some(header.partition_leader_epoch)
}

/// The peer's records that continue this log. A diverging peer has none.
async fn fetch(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    peer: i32,
    own: Position,
) -> anyhow::Result<Bytes> {
    let from = FetchPartition {
        current_leader_epoch: own.leader_epoch,
        fetch_offset: own.end_offset,
        last_fetched_epoch: own.last_epoch,
        ..Default::default()
    };
    let log = partition.log().id();
    let data = peer_fetch::fetch(shard, peer, LOG_END_REPLICA_ID, log, from).await?;
    ensure!(elected(shard, id).is_some(), "another broker is the leader");
    let is_final = FINAL_ERRORS.map(ErrorCode::code).contains(&data.error_code);
    ensure!(
        data.error_code == ErrorCode::None.code() || is_final,
        "the broker responds {}",
        error_name(data.error_code)
    );
    if is_final {
        tracing::warn!(partition = %log, peer, "a replica has nothing that continues this log; if it has lost its files, the records that only it had are lost");
    }
    Ok(data.records.unwrap_or_default())
}
