//! Keeps a crashed broker from leading a relaxed partition without records that another replica has. Shell.
//!
//! The controller elects such a broker only if no other replica is eligible. It then copies from every other replica what it
//! lacks, and serves nothing meanwhile, so that no follower truncates. Of two diverging logs, the one with the later leader
//! epoch wins. A replica that has followed a leader since the crash needs none of this: it is elected only from the ISR.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{bail, ensure};
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};

use crate::api::fetch::LOG_END_REPLICA_ID;
use crate::partition::Partition;
use crate::replication::plan::Position;
use crate::replication::response::{FetchAction, classify, truncation_offset};
use crate::replication::update::{Change, Fetched, Update, apply_all, position};
use crate::replication::{apply_assignment, peer_fetch};
use crate::shard::Shard;
use crate::shard::budget::Budget;
use crate::shard::stalls::{Activity, StallDetail};

/// Each takes a connection and a response.
const PARTITIONS_AT_ONCE: usize = 8;
/// Where unclean elections are allowed, a peer is waited for this long, because brokers that start together are not ready together.
const UNCLEAN_WAIT: Duration = Duration::from_secs(10);
/// The peer has nothing that continues this log.
const FINAL_ERRORS: [ErrorCode; 2] = [
    ErrorCode::OffsetOutOfRange,
    ErrorCode::OffsetMovedToTieredStorage,
];

pub(super) struct LostRecords {
    /// The replicas that may lack acknowledged records, each with the peers that were being removed at startup.
    pending: RefCell<BTreeMap<PartitionId, Vec<i32>>>,
    copying: RefCell<BTreeSet<PartitionId>>,
    turns: Budget,
}

impl Default for LostRecords {
    fn default() -> Self {
        Self {
            pending: RefCell::default(),
            copying: RefCell::default(),
            turns: Budget::new(PARTITIONS_AT_ONCE),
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
        .extend(replicated.map(|id| (id, being_removed(shard, id))));
}

pub(crate) fn pending_topics(shard: &Shard) -> BTreeSet<Uuid> {
    let pending = shard.replication.lost_records.pending.borrow();
    let assigned = pending
        .keys()
        .filter(|id| !peers_of(shard, **id).is_empty());
    assigned.map(|id| id.topic_id).collect()
}

/// Whether a replica that was elected has to copy first. It then applies its assignment again when it is done.
pub(super) fn delays_leader(shard: &Rc<Shard>, id: PartitionId) -> bool {
    let state = &shard.replication.lost_records;
    let is_pending = state.pending.borrow().contains_key(&id);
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

/// Whether an operator has unregistered the peer, or has begun to reassign its replica since this broker started. An
/// earlier reassignment was meant to move the records.
fn is_given_up(shard: &Shard, id: PartitionId, peer: i32) -> bool {
    let pending = shard.replication.lost_records.pending.borrow();
    let was_being_removed = pending.get(&id).is_some_and(|peers| peers.contains(&peer));
    let is_removed = !was_being_removed && being_removed(shard, id).contains(&peer);
    is_removed || !shard.image().brokers.contains_key(&peer)
}

fn elected(shard: &Shard, id: PartitionId) -> Option<Rc<Partition>> {
    let is_leader = shard.image().partition(id)?.leader == shard.settings.node_id;
    shard
        .partitions
        .get(id)
        .filter(|_| is_leader && !shard.stop.is_requested())
}

fn allows_unclean_election(shard: &Shard, id: PartitionId) -> bool {
    let image = shard.image();
    let topic = image.topic_by_id(id.topic_id);
    topic.is_some_and(|topic| shard.topic_config(&image, topic).unclean_leader_election)
}

async fn run(shard: Rc<Shard>, id: PartitionId) {
    let state = &shard.replication.lost_records;
    let unclean_from = clock::monotonic() + UNCLEAN_WAIT;
    while let Some(partition) = elected(&shard, id) {
        let name = partition.log().id();
        if let Err((peer, error)) = Box::pin(copy_from_all(&shard, id, &partition)).await {
            if clock::monotonic() < unclean_from || !allows_unclean_election(&shard, id) {
                let cause = format!(
                    "this broker has crashed, and leads this partition, which is or was relaxed, once it has copied what the other replicas have \
                     ({error:#}); unclean.leader.election.enable=true on the topic ends the wait and may lose records"
                );
                let detail = StallDetail {
                    partition: name,
                    peer: Some(peer),
                    cause: &cause,
                };
                tasks::sleep(shard.stalls.report(Activity::Recovery, id, detail)).await;
                continue;
            }
            tracing::warn!(partition = %name, peer, "unclean leader election without the records of a replica: {error:#}");
        }
        state.forget(id);
        if let Some(partition) = shard.partitions.get(id) {
            apply_assignment(&shard, id, &partition);
        }
        break;
    }
    state.copying.borrow_mut().remove(&id);
    shard.stalls.clear(Activity::Recovery, id);
}

/// Tries every peer, and returns the first that has failed.
async fn copy_from_all(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
) -> Result<(), (i32, anyhow::Error)> {
    let _turn = shard.replication.lost_records.turns.acquire(1).await;
    let (log, mut result) = (partition.log(), Ok(()));
    for peer in peers_of(shard, id) {
        let from = log.end_offset();
        let copied = copy_from(shard, id, partition, peer).await;
        let copied = copied.map_err(|error| (peer, error));
        result = result.and(copied);
        if log.end_offset() != from {
            tracing::info!(partition = %log.id(), peer, from, to = log.end_offset(), "copied records that a crash had lost");
        }
    }
    result
}

async fn copy_from(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
    peer: i32,
) -> anyhow::Result<()> {
    if !shard.image().is_active(peer) {
        ensure!(is_given_up(shard, id, peer), "the broker is fenced");
        tracing::warn!(partition = %partition.log().id(), peer, "not waiting for the records of a replica that was removed");
        return Ok(());
    }
    loop {
        ensure!(elected(shard, id).is_some(), "another broker is the leader");
        let before = position(partition);
        let Some(change) = next_change(shard, partition, peer, before).await? else {
            return Ok(());
        };
        let update = Update {
            id,
            partition: Rc::clone(partition),
            before,
            change,
        };
        for (_, outcome) in apply_all(Rc::clone(shard), vec![update]).await {
            outcome?;
        }
    }
}

/// What the peer's log adds to this one, if anything.
async fn next_change(
    shard: &Shard,
    partition: &Partition,
    peer: i32,
    own: Position,
) -> anyhow::Result<Option<Change>> {
    let log = partition.log();
    let fetch = async |fetch_offset, last_fetched_epoch| -> anyhow::Result<PartitionData> {
        let from = FetchPartition {
            current_leader_epoch: own.leader_epoch,
            fetch_offset,
            last_fetched_epoch,
            ..Default::default()
        };
        let mut data = peer_fetch::fetch(shard, peer, LOG_END_REPLICA_ID, log.id(), from).await?;
        let is_final = FINAL_ERRORS.map(ErrorCode::code).contains(&data.error_code);
        if data.error_code != ErrorCode::None.code() && !is_final {
            bail!("the broker responds {}", error_name(data.error_code));
        }
        data.records.take_if(|records| records.is_empty());
        Ok(data)
    };
    let data = fetch(own.end_offset, own.last_epoch).await?;
    if let FetchAction::Truncate { epoch, end_offset } = classify(&data) {
        let has_later_epoch = fetch(end_offset, -1).await?.records.is_some();
        let offset = truncation_offset(
            log.end_offset_for_epoch(epoch),
            epoch,
            end_offset,
            own.end_offset,
        );
        let is_uncommitted = offset >= log.high_watermark().get();
        return Ok((has_later_epoch && is_uncommitted).then_some(Change::Truncate(offset)));
    }
    Ok(data.records.map(|records| {
        Change::Append(Fetched {
            records,
            high_watermark: -1,
            log_start_offset: -1,
            first_epoch: 0,
            _grant: None,
        })
    }))
}
