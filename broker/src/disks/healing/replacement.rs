//! Sets the files of replicas aside and reopens their logs, empty or from a former directory. Shell;
//! `storage::store::SetAside` handles the files.

use std::io;
use std::rc::Rc;

use metadata::image::NO_LEADER;
use runtime::tasks;
use storage::log::{Log, LogId};

use super::{Fault, INTERVAL, is_replicated, report_stall};
use crate::replication;
use crate::shard::Shard;

/// The shard that rewrites salvage files on behalf of all shards.
const SALVAGE_OWNER: usize = 0;

/// Takes the replicas offline at once; a task does the rest, with the same checkpoints for all of them.
pub(super) fn begin(shard: &Rc<Shard>, ids: Vec<LogId>) {
    let mut logs = Vec::new();
    for id in &ids {
        shard.healing.update(id, |replica| replica.is_busy = true);
        shard.healing.close(id.partition_id());
        shard.replication.fetchers.forget(id.partition_id());
        let partition = shard.partitions.take_offline(id.partition_id());
        logs.extend(partition.map(|partition| Rc::clone(partition.log())));
    }
    let by_id = logs
        .iter()
        .map(|log| (log.id().partition_id(), Rc::clone(log)));
    shard.healing.closing_logs.borrow_mut().extend(by_id);
    tasks::spawn(replace(Rc::clone(shard), ids, logs)).detach();
}

async fn replace(shard: Rc<Shard>, ids: Vec<LogId>, logs: Vec<Rc<Log>>) {
    let released = release_journals(&shard, logs, ids.clone()).await;
    let mut failed = Vec::new();
    for id in ids {
        let result = match &released {
            Ok(()) => set_aside(&shard, &id)
                .await
                .map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        match result {
            Ok(()) => reopen(&shard, &id),
            Err(error) => {
                report_stall(
                    &shard,
                    &id,
                    &format!("failed to set the replica aside: {error}"),
                );
                failed.push(id);
            }
        }
    }
    if !failed.is_empty() {
        tasks::sleep(INTERVAL).await;
    }
    for id in failed {
        shard.healing.update(&id, |replica| {
            replica.fault = Some(Fault::Unusable);
            replica.is_busy = false;
        });
    }
}

/// Returns when no journal has an entry of these partitions.
async fn release_journals(
    shard: &Rc<Shard>,
    logs: Vec<Rc<Log>>,
    ids: Vec<LogId>,
) -> io::Result<()> {
    for log in logs {
        // A log that cannot be written is set aside as it is.
        drop(log.complete_files().await);
        log.shut_down().await;
        let id = log.id().partition_id();
        shard.healing.closing_logs.borrow_mut().remove(&id);
    }
    for store in shard.disks.stores() {
        store.release_entries().await?;
    }
    detach_salvaged_entries(shard, ids).await
}

/// Returns when no startup would replay a salvaged journal entry of these partitions.
///
/// # Errors
/// A salvage file cannot be rewritten.
pub(crate) async fn detach_salvaged_entries(shard: &Rc<Shard>, ids: Vec<LogId>) -> io::Result<()> {
    let detach_entries = move |owner: Rc<Shard>| async move {
        for store in owner.disks.stores() {
            let detached = store.detach_salvaged_entries(&ids).await;
            detached.map_err(io::Error::other)?;
        }
        Ok::<(), io::Error>(())
    };
    shard.call(SALVAGE_OWNER, detach_entries).await
}

async fn set_aside(shard: &Shard, id: &LogId) -> io::Result<()> {
    let (fault, former) = shard
        .healing
        .update(id, |replica| (replica.fault, replica.to_put_back.take()));
    let high_watermark = shard
        .healing
        .update(id, |replica| replica.former_high_watermark());
    let cause = match (&former, fault) {
        (Some(_), _) => "the former copy has more records",
        (None, Some(fault)) => fault.description(),
        (None, None) => "it was reassigned to other brokers",
    };
    let leader_epoch = shard
        .image()
        .partition(id.partition_id())
        .filter(|assignment| ![NO_LEADER, shard.settings.node_id].contains(&assignment.leader))
        .map(|assignment| assignment.leader_epoch);
    for (disk, store) in shard.disks.online() {
        if let Some(directory) = store.set_aside(id).await? {
            let path = directory.path.display();
            tracing::warn!(partition = %id, cause, %path, "set replica directory aside");
            if let Some(epoch) = leader_epoch
                && let Err(error) = store.save_aside_epoch(&directory, epoch).await
            {
                tracing::warn!(%path, %error, "failed to record the leader epoch; after a restart the directory is kept for seven days");
            }
            shard.healing.leftovers.add(
                shard,
                (disk, store),
                Some(id.topic_id),
                directory,
                high_watermark,
            );
        }
    }
    if let Some((disk, directory)) = former
        && let Some(store) = shard.disks.all[disk].store()
    {
        store.put_back(id, &directory).await?;
        shard.healing.leftovers.forget(&directory);
        let path = directory.path.display();
        tracing::warn!(partition = %id, %path, "put replica directory back, because no leader returns the rest of the log");
    }
    Ok(())
}

fn reopen(shard: &Rc<Shard>, id: &LogId) {
    shard.healing.allow_opening(id.partition_id());
    shard.partitions.allow_opening(id.partition_id());
    shard.healing.update(id, |replica| {
        replica.fault = None;
        replica.is_busy = false;
    });
    if is_replicated(shard, id.partition_id()) {
        tracing::info!(partition = %id, "replica is back in service");
    }
    tasks::spawn(replication::open(Rc::clone(shard), id.partition_id())).detach();
    shard.healing.wake();
}

/// Serves an incomplete replica as it is.
pub(super) async fn accept(shard: Rc<Shard>, id: LogId) {
    for store in shard.disks.stores() {
        if let Err(error) = store.accept_incomplete(&id).await {
            let cause = format!("failed to remove the marker of an incomplete replica: {error}");
            report_stall(&shard, &id, &cause);
            tasks::sleep(INTERVAL).await;
            shard.healing.update(&id, |replica| replica.is_busy = false);
            return;
        }
    }
    tracing::warn!(partition = %id, "incomplete replica leads after an unclean election; records may be lost");
    shard.high_watermarks.accept_loss(id.partition_id());
    reopen(&shard, &id);
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use metadata::delta::ImageChange;
    use protocol::partition_id::PartitionId;

    use super::*;
    use crate::shard::fixtures::{cluster_with, with_shard};
    use crate::shard::placement::Placement;

    #[test]
    fn a_log_that_is_being_set_aside_stops_writing_when_its_topic_is_deleted() {
        let image = cluster_with("t", 1, 1);
        let topic = Arc::clone(image.topic("t").unwrap());
        with_shard(async |shard, _| {
            shard.apply_image(image, Placement::new(1), &ImageChange::default());
            let partition = shard
                .partition(PartitionId::new(topic.id, 0))
                .await
                .unwrap();
            begin(&shard, vec![partition.log().id().clone()]);

            let without_topic = Arc::new(controller::fixtures::cluster(1));
            let deletion = ImageChange {
                topics_deleted: vec![topic],
                ..Default::default()
            };
            shard.apply_image(without_topic, Placement::new(1), &deletion);

            assert!(partition.log().is_deleted());
        });
    }
}
