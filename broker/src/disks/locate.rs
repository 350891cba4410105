//! Finds the log directory in which a partition's log is opened. Shell.
//!
//! The metadata records the directory before a log is created there. So a log that is not found is either new, or in a
//! directory that is known to be offline. It is never recreated empty by mistake.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::ClusterImage;
use metadata::image::directories::{LOST, MIGRATING, UNASSIGNED};
use metadata::records::DIRECTORIES;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::tasks;
use storage::log::{Log, LogConfig, LogId, Move};
use storage::store::Store;

use super::Disks;
use super::assignment::least_loaded;
use super::healing::{self, Fault};
use crate::partition::table::OpenFailure;
use crate::shard::Shard;

const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// The directory id that the metadata records for this broker's replica.
pub(super) fn assigned_directory(
    shard: &Shard,
    image: &ClusterImage,
    id: PartitionId,
) -> Option<Uuid> {
    image
        .topic_by_id(id.topic_id)?
        .partition(id.index)?
        .directory(shard.settings.node_id)
}

/// Whether [`store_of`] would find an open log in its directory at once.
pub(crate) fn is_settled(shard: &Shard, log: &Log) -> bool {
    let (disks, id) = (&shard.disks, log.id().partition_id());
    if disks.all.len() == 1 {
        return true;
    }
    let recorded = assigned_directory(shard, &shard.image(), id);
    recorded.as_ref() == disks.all[disks.of(log)].dir.id.get()
}

/// Returns the indexes of the online directories that contain the log.
pub(super) fn directories_with_log(disks: &Disks, id: &LogId) -> impl Iterator<Item = usize> {
    disks
        .online()
        .filter(|(_, store)| store.is_listed(id) || Log::exists(store, id))
        .map(|(index, _)| index)
}

pub(crate) async fn store_of(shard: &Shard, id: &LogId) -> Result<Rc<Store>, OpenFailure> {
    let dir_index = if shard.disks.all.len() == 1 {
        0
    } else {
        Box::pin(choose_directory(shard, id)).await?
    };
    shard.disks.all[dir_index]
        .store()
        .cloned()
        .ok_or(OpenFailure::Offline)
}

async fn choose_directory(shard: &Shard, id: &LogId) -> Result<usize, OpenFailure> {
    let disks = &shard.disks;
    let recorded = || assigned_directory(shard, &shard.image(), id.partition_id());
    if shard.image().metadata_version() < DIRECTORIES {
        return Ok(0);
    }
    let assigned = disks
        .changed
        .until(|| !matches!(recorded(), Some(UNASSIGNED | MIGRATING)));
    tasks::timeout(ASSIGNMENT_TIMEOUT, assigned)
        .await
        .map_err(|_| OpenFailure::Retriable)?;
    let found: Vec<_> = directories_with_log(disks, id).collect();
    let stay_offline = |reason: &str| {
        tracing::error!(partition = %id, "partition stays out of service: {reason}");
        Err(OpenFailure::Offline)
    };
    let unusable = |reason: &str| {
        healing::report(shard, id, Fault::Unusable);
        stay_offline(reason)
    };
    let Some(recorded) = recorded() else {
        // the log is being opened only to be deleted
        return Ok(found.first().copied().unwrap_or(0));
    };
    let is_lost = recorded == LOST;
    let recorded = disks.with_id(recorded);
    let is_offline = recorded.map_or_else(
        || !is_lost && disks.all.iter().any(|disk| disk.dir.is_offline()),
        |dir_index| disks.all[dir_index].dir.is_offline(),
    );
    match (recorded, &found[..]) {
        _ if is_offline => stay_offline("its data directory is offline"),
        (Some(dir_index), _) if found.contains(&dir_index) => {
            for (_, other) in disks
                .online()
                .filter(|(index, _)| *index != dir_index && found.contains(index))
            {
                remove_duplicate(other, id).await;
            }
            Ok(dir_index)
        }
        (_, [only]) => Ok(*only),
        (_, [_, _, ..]) => unusable("it is in several data directories; remove the older ones"),
        (Some(dir_index), [])
            if disks.all[dir_index]
                .store()
                .is_some_and(|store| Move::was_started(store, id)) =>
        {
            unusable(
                "only the unfinished copy of a move is left; bring its disk back, or move the replica to another broker and remove the -future directory",
            )
        }
        (Some(dir_index), []) => Ok(dir_index),
        (None, []) => {
            if let Some(dir_index) = shard.healing.reserved_directory(id.partition_id()) {
                return Ok(dir_index);
            }
            // Its disk was replaced. The new disk has the fewest logs.
            let counts: Vec<_> = disks
                .all
                .iter()
                .map(|disk| disk.store().map_or(0, |store| store.logs_count()))
                .collect();
            Ok(least_loaded(shard, &counts))
        }
    }
}

/// Handles a second log of a partition. It is deleted if it is the leftover of a move, which no inventory lists any
/// more.
async fn remove_duplicate(store: &Rc<Store>, id: &LogId) {
    let is_deleted = !store.is_listed(id)
        && match Log::open(store, id.clone(), LogConfig::default()).await {
            Ok(log) => log.delete().await.is_ok(),
            Err(_) => false,
        };
    if !is_deleted {
        tracing::warn!(
            "found a duplicate log of {id} outside its assigned data directory; it is kept but not used"
        );
    }
}
