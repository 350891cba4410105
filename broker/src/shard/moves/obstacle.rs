//! What keeps a replica on its shard: work in progress that the next owner could not continue, or a fault. Shell.

use std::io;

use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;

use crate::disks::locate;
use crate::partition::Partition;
use crate::partition::activities::ReplicaActivity;
use crate::partition::config::is_internal;
use crate::shard::Shard;

/// Why a replica has not moved.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("{0}")]
    State(&'static str),
    #[error("its log cannot be closed: {0}")]
    Close(#[from] io::Error),
}

/// A coordinator that was loaded twice in one epoch could not fence the writes of its first instance. Tiered storage reads
/// its metadata without waiting for moves.
pub(crate) fn is_movable(topic: &TopicImage) -> bool {
    !is_internal(topic)
}

fn first_of<const N: usize>(conditions: [(bool, &'static str); N]) -> Result<(), Obstacle> {
    let found = conditions.into_iter().find(|(holds, _)| *holds);
    found.map_or(Ok(()), |(_, reason)| Err(Obstacle::State(reason)))
}

/// The conditions on every shard. Its table must have the partition, or it would forget the move.
pub(super) fn check_shard(shard: &Shard, id: PartitionId, from: usize) -> Result<(), Obstacle> {
    let is_placed = shard.placement.borrow().placed_on(id) == Some(from);
    first_of([
        (shard.stop.is_requested(), "the broker is shutting down"),
        (
            !shard.disks.are_healthy(),
            "a log directory is full, failing or offline",
        ),
        (!is_placed, "its topic is being created or deleted"),
    ])
}

/// The conditions on the source.
pub(super) fn check_replica(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
) -> Result<(), Obstacle> {
    check_shard(shard, id, shard.index)?;
    let (image, log) = (shard.image(), partition.log());
    let is_open = (shard.partitions.get(id)).is_some_and(|open| std::ptr::eq(&*open, partition));
    let is_internal = (image.topic_by_id(id.topic_id)).is_some_and(|topic| !is_movable(topic));
    let has_proposal = partition.with_followers(|followers, _| followers.proposed_isr().is_some());
    first_of([
        (!is_open || log.has_failed(), "it is offline"),
        (is_internal, "its topic is internal"),
        (log.is_corrupt(), "it is corrupt"),
        (
            !locate::is_settled(shard, log),
            "its log directory is changing",
        ),
        (has_proposal == Some(true), "its ISR is changing"),
    ])?;
    let blocker = shard
        .partitions
        .activities
        .blocker(id, ReplicaActivity::ShardMove);
    blocker.map_or(Ok(()), |running| {
        Err(Obstacle::State(running.description()))
    })
}
