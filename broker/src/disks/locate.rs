//! In which directory the log of a partition is opened. Shell.
//!
//! The metadata names the directory before a log is made there. So a log that is not found is either new, or in a directory
//! that is known to be away: it is never begun again empty by mistake.

use std::rc::Rc;
use std::time::Duration;

use protocol::types::Uuid;
use runtime::tasks;
use storage::log::{Log, LogConfig, LogId, Move};
use storage::store::Store;

use super::Disks;
use super::assignment::emptiest;
use super::healing::{self, Fault};
use crate::metadata::image::ClusterImage;
use crate::metadata::image::directories::{LOST, MIGRATING, UNASSIGNED};
use crate::metadata::records::DIRECTORIES;
use crate::partition::table::{PartitionId, Unopened};
use crate::shard::Shard;

const PATIENCE: Duration = Duration::from_secs(5);

/// The directory that the metadata has for this broker's replica.
pub(super) fn told(shard: &Shard, image: &ClusterImage, id: PartitionId) -> Option<Uuid> {
    image
        .topic_by_id(id.0)?
        .partition(id.1)?
        .directory(shard.settings.node_id)
}

pub(super) fn holders(disks: &Disks, id: &LogId) -> impl Iterator<Item = usize> {
    disks
        .online()
        .filter(|(_, store)| store.is_listed(id) || Log::exists(store, id))
        .map(|it| it.0)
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
    let (disks, told) = (&shard.disks, || {
        told(shard, &shard.image(), id.partition_id())
    });
    if shard.image().metadata_version() < DIRECTORIES {
        return Ok(0);
    }
    let assigned = disks
        .changed
        .until(|| !matches!(told(), Some(UNASSIGNED | MIGRATING)));
    tasks::timeout(PATIENCE, assigned)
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
    let Some(told) = told() else {
        // it is opened to be deleted
        return Ok(found.first().copied().unwrap_or(0));
    };
    let is_lost = told == LOST;
    let told = disks.with_id(told);
    let is_away = told.map_or_else(
        || !is_lost && disks.all.iter().any(|it| it.dir.is_offline()),
        |at| disks.all[at].dir.is_offline(),
    );
    match (told, &found[..]) {
        _ if is_away => refuse("its data directory is offline"),
        (Some(at), _) if found.contains(&at) => {
            for (_, other) in disks
                .online()
                .filter(|it| it.0 != at && found.contains(&it.0))
            {
                sort_out(other, id).await;
            }
            Ok(at)
        }
        (_, [only]) => Ok(*only),
        (_, [_, _, ..]) => unusable("it is in several data directories; remove the older ones"),
        (Some(at), [])
            if disks.all[at]
                .store()
                .is_some_and(|it| Move::was_begun(it, id)) =>
        {
            unusable(
                "only the unfinished copy of a move is left; bring its disk back, or move the replica to another broker and remove the -future directory",
            )
        }
        (Some(at), []) => Ok(at),
        (None, []) => {
            // its disk was replaced: the new one has the fewest
            let counts: Vec<_> = disks
                .all
                .iter()
                .map(|it| it.store().map_or(0, |it| it.logs_count()))
                .collect();
            Ok(emptiest(shard, &counts))
        }
    }
}

/// A second log of a partition. That which a move has left is in no inventory any more.
async fn sort_out(store: &Rc<Store>, id: &LogId) {
    let is_deleted = !store.is_listed(id)
        && match Log::open(store, id.clone(), LogConfig::default()).await {
            Ok(log) => log.delete().await.is_ok(),
            Err(_) => false,
        };
    if !is_deleted {
        tracing::warn!(
            "{id} is also in another data directory than the metadata says: that copy is not used, and stays"
        );
    }
}
