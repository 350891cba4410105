//! Replaces the corrupt segments of a replica with the help of the other replicas. Shell; `storage::log::SegmentCopy`
//! handles the files.
//!
//! The replica keeps its role and its place in the ISR meanwhile, and gives up no record.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::log::{CopyError, Log, SegmentCopy};

use super::peer_reads::{self, PeerRead};
use super::room::Room;
use super::{INTERVAL, is_replicated, report_stall};
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::shard::stalls::StallKind;

/// The longest backoff after a copy has failed.
const BACKOFF_MAX: Duration = Duration::from_mins(10);

/// The replicas of one shard that have corrupt segments.
#[derive(Debug)]
pub(super) struct SegmentRepairs {
    /// With whether the disk lacks the space for a copy.
    replicas: RefCell<BTreeMap<PartitionId, bool>>,
    /// Allows one copy at a time.
    copying: Semaphore,
}

/// Why a segment was not replaced.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error(
        "no other replica returns the batch at offset {0}; start their brokers, or see `millrace log repair`"
    )]
    NoPeer(i64),
    #[error("its copy needs {0} free bytes above millrace.disk.reserve.bytes")]
    NoRoom(u64),
    #[error(transparent)]
    Copy(#[from] CopyError),
}

impl SegmentRepairs {
    pub(super) fn new() -> Self {
        Self {
            replicas: RefCell::default(),
            copying: Semaphore::new(1),
        }
    }

    pub(super) fn contains(&self, id: PartitionId) -> bool {
        self.replicas.borrow().contains_key(&id)
    }

    pub(super) fn lacks_room(&self, id: PartitionId) -> bool {
        self.replicas.borrow().get(&id) == Some(&true)
    }
}

/// Starts to replace the corrupt segments of a log, unless that is in progress. The task also keeps the marker file current,
/// so it runs for as long as the log is corrupt.
pub(super) fn begin(shard: &Rc<Shard>, log: &Rc<Log>) {
    let (repairs, id) = (&shard.healing.segments, log.id().partition_id());
    if !repairs.contains(id) {
        repairs.replicas.borrow_mut().insert(id, false);
        let activity = shard
            .partitions
            .activities
            .begin(id, ReplicaActivity::Healing);
        tasks::spawn(run(Rc::clone(shard), Rc::clone(log), activity)).detach();
    }
}

async fn run(shard: Rc<Shard>, log: Rc<Log>, _activity: ActivityGuard) {
    let (repairs, id) = (&shard.healing.segments, log.id().partition_id());
    let (mut saved, mut obstacles) = (None, BTreeMap::new());
    let (mut backoff, mut retry_at) = (INTERVAL, Duration::ZERO);
    while !shard.stop.is_requested() && !log.has_failed() && is_replicated(&shard, id) {
        let marker = Some(log.corruption_marker());
        if saved != marker {
            saved = marker;
            save_corruption(&log).await;
            continue;
        }
        if !log.is_corrupt() {
            break;
        }
        let bases = log.replaceable_segments();
        let is_idle = bases.is_empty();
        obstacles.retain(|base, _| bases.contains(base));
        if obstacles.is_empty() || clock::monotonic() >= retry_at {
            obstacles = replace_all(&shard, &log, bases, &obstacles).await;
            if obstacles
                .values()
                .any(|found| matches!(found, Obstacle::Copy(_)))
            {
                retry_at = clock::monotonic() + backoff;
                backoff = BACKOFF_MAX.min(2 * backoff);
            }
        }
        let lacks_room = obstacles
            .values()
            .any(|found| matches!(found, Obstacle::NoRoom(_)));
        repairs.replicas.borrow_mut().insert(id, lacks_room);
        if let Some((base, obstacle)) = obstacles.first_key_value() {
            report_stall(
                &shard,
                log.id(),
                &format!("corrupt segment {base} cannot be replaced: {obstacle}"),
            );
        }
        if is_idle || !obstacles.is_empty() {
            tasks::sleep(INTERVAL).await;
        }
    }
    repairs.replicas.borrow_mut().remove(&id);
    shard.stalls.clear(StallKind::Repair, id);
    // A former copy may have been put back meanwhile.
    if let Some(partition) = shard.partitions.get(id)
        && !Rc::ptr_eq(partition.log(), &log)
        && partition.log().is_corrupt()
    {
        begin(&shard, partition.log());
    }
}

async fn save_corruption(log: &Log) {
    if let Err(error) = log.save_corruption().await
        && !log.is_deleted()
    {
        tracing::warn!(partition = %log.id(), %error, "failed to record the corruption of the replica; a restart forgets it");
    }
}

/// Returns the obstacles by base offset. A copy that lacked a batch `before` starts again only when a peer has it.
async fn replace_all(
    shard: &Shard,
    log: &Rc<Log>,
    bases: Vec<i64>,
    before: &BTreeMap<i64, Obstacle>,
) -> BTreeMap<i64, Obstacle> {
    let mut obstacles = BTreeMap::new();
    for segment in bases {
        let replaced = match before.get(&segment) {
            Some(&Obstacle::NoPeer(offset)) if is_still_missing(shard, log, offset).await => {
                Err(Obstacle::NoPeer(offset))
            }
            Some(_) | None => replace(shard, log, segment).await,
        };
        match replaced {
            Ok(bytes_from_peers) => {
                tracing::warn!(partition = %log.id(), segment, bytes_from_peers, "replaced corrupt segment");
            }
            Err(Obstacle::Copy(CopyError::NotReplaceable(cause))) => {
                tracing::warn!(partition = %log.id(), segment, cause, "corrupt segment cannot be replaced alone");
                log.report_irreplaceable(segment);
            }
            Err(obstacle) => drop(obstacles.insert(segment, obstacle)),
        }
    }
    obstacles
}

async fn is_still_missing(shard: &Shard, log: &Log, offset: i64) -> bool {
    for peer in peer_reads::peers_of(shard, log.id().partition_id()) {
        match peer_reads::read(shard, peer.id, log.id(), offset).await {
            PeerRead::Records(_) => return false,
            PeerRead::Refused if peer.is_in_sync => return false,
            PeerRead::Refused | PeerRead::Failed | PeerRead::Unavailable => {}
        }
    }
    offset < log.end_offset() && !blocks_followers(shard, log, offset)
}

async fn replace(shard: &Shard, log: &Rc<Log>, base: i64) -> Result<usize, Obstacle> {
    let _turn = shard.healing.segments.copying.acquire(1).await;
    let mut copy = SegmentCopy::begin(log, base).await?;
    let room = Room::reserve(shard, shard.disks.of(log), copy.bytes());
    let _room = room.ok_or_else(|| Obstacle::NoRoom(copy.bytes()))?;
    let replaced = complete(shard, log, &mut copy).await;
    if replaced.is_err() {
        copy.discard().await;
    }
    replaced
}

async fn complete(shard: &Shard, log: &Log, copy: &mut SegmentCopy) -> Result<usize, Obstacle> {
    while let Some(offset) = copy.copy_valid_batches().await? {
        fill_hole(shard, log, copy, offset).await?;
    }
    Ok(copy.finish().await?)
}

async fn fill_hole(
    shard: &Shard,
    log: &Log,
    copy: &mut SegmentCopy,
    offset: i64,
) -> Result<(), Obstacle> {
    let mut is_futile = blocks_followers(shard, log, offset);
    for peer in peer_reads::peers_of(shard, log.id().partition_id()) {
        is_futile |= match peer_reads::read(shard, peer.id, log.id(), offset).await {
            PeerRead::Records(records) if copy.copy_from_peer(&records).await? => return Ok(()),
            PeerRead::Records(_) => true,
            PeerRead::Refused => peer.is_in_sync,
            PeerRead::Failed | PeerRead::Unavailable => false,
        };
    }
    if is_futile {
        return Err(
            CopyError::NotReplaceable("the other replicas do not return the same batches").into(),
        );
    }
    Err(Obstacle::NoPeer(offset))
}

/// Whether this broker leads and the batch is not committed. Its followers cannot get it, so one of them has to lead.
fn blocks_followers(shard: &Shard, log: &Log, offset: i64) -> bool {
    let leader = shard
        .image()
        .partition(log.id().partition_id())
        .map(|found| found.leader);
    leader == Some(shard.settings.node_id) && offset >= log.high_watermark().get()
}
