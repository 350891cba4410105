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
use super::assignment::emptiest;
use super::healing::{self, Fault};
use crate::partition::table::Unopened;
use crate::shard::Shard;

const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// The directory id that the metadata records for this broker's replica.
pub(super) fn assigned_directory(
    shard: &Shard,
    image: &ClusterImage,
    id: PartitionId,
) -> Option<Uuid> {
    image
        .topic_by_id(id.0)?
        .partition(id.1)?
        .directory(shard.settings.node_id)
}

/// Returns the indexes of the online directories that contain the log.
pub(super) fn holders(disks: &Disks, id: &LogId) -> impl Iterator<Item = usize> {
    disks
        .online()
        .filter(|(_, store)| store.is_listed(id) || Log::exists(store, id))
        .map(|(index, _)| index)
}

pub(crate) async fn store_of(shard: &Shard, id: &LogId) -> Result<Rc<Store>, Unopened> {
    let at = if shard.disks.all.len() == 1 {
        0
    } else {
        Box::pin(among_several(shard, id)).await?
    };
    shard.disks.all[at]
        .store()
        .cloned()
        .ok_or(Unopened::UntilRestart)
}

async fn among_several(shard: &Shard, id: &LogId) -> Result<usize, Unopened> {
    let (disks, recorded) = (&shard.disks, || {
        assigned_directory(shard, &shard.image(), id.partition_id())
    });
    if shard.image().metadata_version() < DIRECTORIES {
        return Ok(0);
    }
    let assigned = disks
        .changed
        .until(|| !matches!(recorded(), Some(UNASSIGNED | MIGRATING)));
    tasks::timeout(ASSIGNMENT_TIMEOUT, assigned)
        .await
        .map_err(|_| Unopened::ForNow)?;
    let found: Vec<_> = holders(disks, id).collect();
    let refuse = |why: &str| {
        tracing::error!("{id} stays out of service: {why}");
        Err(Unopened::UntilRestart)
    };
    let unusable = |why: &str| {
        healing::report(shard, id, Fault::Unusable);
        refuse(why)
    };
    let Some(recorded) = recorded() else {
        // the log is being opened only to be deleted
        return Ok(found.first().copied().unwrap_or(0));
    };
    let is_lost = recorded == LOST;
    let recorded = disks.with_id(recorded);
    let is_offline = recorded.map_or_else(
        || !is_lost && disks.all.iter().any(|disk| disk.dir.is_offline()),
        |at| disks.all[at].dir.is_offline(),
    );
    match (recorded, &found[..]) {
        _ if is_offline => refuse("its data directory is offline"),
        (Some(at), _) if found.contains(&at) => {
            for (_, other) in disks
                .online()
                .filter(|(index, _)| *index != at && found.contains(index))
            {
                remove_duplicate(other, id).await;
            }
            Ok(at)
        }
        (_, [only]) => Ok(*only),
        (_, [_, _, ..]) => unusable("it is in several data directories; remove the older ones"),
        (Some(at), [])
            if disks.all[at]
                .store()
                .is_some_and(|store| Move::was_begun(store, id)) =>
        {
            unusable(
                "only the unfinished copy of a move is left; bring its disk back, or move the replica to another broker and remove the -future directory",
            )
        }
        (Some(at), []) => Ok(at),
        (None, []) => {
            // Its disk was replaced. The new disk has the fewest logs.
            let counts: Vec<_> = disks
                .all
                .iter()
                .map(|disk| disk.store().map_or(0, |store| store.logs_count()))
                .collect();
            Ok(emptiest(shard, &counts))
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
