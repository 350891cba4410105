//! Sets the files of replicas aside and reopens their logs empty. Shell; `storage::store::SetAside` handles the files.

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::{Log, LogId};

use super::{Fault, INTERVAL, is_replicated};
use crate::replication;
use crate::shard::Shard;
use crate::shard::stalls::{Activity, StallDetail};

/// The shard that rewrites salvage files on behalf of all shards.
const SALVAGE_OWNER: usize = 0;

/// Takes the replicas offline at once; a task does the rest, with the same checkpoints for all of them.
pub(super) fn begin(shard: &Rc<Shard>, ids: Vec<LogId>) {
    let mut logs = Vec::new();
    for id in &ids {
        shard.healing.update(id, |replica| replica.is_busy = true);
        shard.healing.closed.borrow_mut().insert(id.partition_id());
        shard.replication.fetchers.forget(id.partition_id());
        let partition = shard.partitions.take_offline(id.partition_id());
        logs.extend(partition.map(|partition| Rc::clone(partition.log())));
    }
    tasks::spawn(replace(Rc::clone(shard), ids, logs)).detach();
}

async fn replace(shard: Rc<Shard>, ids: Vec<LogId>, logs: Vec<Rc<Log>>) {
    let partitions = ids.iter().map(LogId::partition_id).collect();
    let released = release_journals(&shard, logs, partitions).await;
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
    partitions: Arc<[PartitionId]>,
) -> io::Result<()> {
    for store in shard.disks.stores().filter(|_| !logs.is_empty()) {
        // This only completes the files that are set aside. A persistent error is returned below.
        drop(store.checkpoint().await);
    }
    for log in logs {
        log.shut_down().await;
    }
    for store in shard.disks.stores() {
        store.release_entries().await?;
    }
    let drop_entries = move |owner: Rc<Shard>| async move {
        for store in owner.disks.stores() {
            store.drop_salvaged_entries(&partitions).await?;
        }
        Ok::<(), io::Error>(())
    };
    shard.call(SALVAGE_OWNER, drop_entries).await
}

async fn set_aside(shard: &Shard, id: &LogId) -> io::Result<()> {
    for (disk, store) in shard.disks.online() {
        if let Some(directory) = store.set_aside(id).await? {
            let fault = shard.healing.fault(id.partition_id());
            let cause = fault.map_or("it was reassigned to other brokers", Fault::description);
            let path = directory.path.display();
            tracing::warn!(partition = %id, cause, %path, "set replica directory aside");
            shard
                .healing
                .leftovers
                .add(disk, Some(id.topic_id), directory);
        }
    }
    Ok(())
}

fn reopen(shard: &Rc<Shard>, id: &LogId) {
    shard.healing.closed.borrow_mut().remove(&id.partition_id());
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
    reopen(&shard, &id);
}

fn report_stall(shard: &Shard, id: &LogId, cause: &str) {
    let detail = StallDetail {
        partition: id,
        peer: None,
        cause: &cause,
    };
    shard
        .stalls
        .report(Activity::Recovery, id.partition_id(), detail);
}
