//! The bytes of every partition since startup, for balancing by traffic. The sampler adds to them what it takes from the
//! counters, so they cost a request nothing. Shell.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::{ByteCounts, PartitionBytes, Traffic};
use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::clock;

use crate::shard::Shard;
use crate::shard::owners::on_owners;

/// One for each shard. A partition may have an entry in several: fetches are counted on the consumer's shard.
#[derive(Debug, Default)]
pub(super) struct ByteTotals {
    pub(super) since: Cell<Duration>,
    /// While it is set, some bytes are neither in the counters nor here.
    pub(super) is_sampling: Cell<bool>,
    partitions: RefCell<HashMap<PartitionId, PartitionBytes>>,
    /// The number of entries after the last pruning.
    kept: Cell<usize>,
}

impl ByteTotals {
    pub(super) fn add(&self, id: PartitionId, traffic: Traffic) {
        let mut partitions = self.partitions.borrow_mut();
        partitions.entry(id).or_default().add(bytes_of(traffic));
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "they are sums of the sizes of batches"
)]
fn bytes_of(traffic: Traffic) -> PartitionBytes {
    PartitionBytes {
        appended: traffic.bytes_in as u64,
        fetched: traffic.bytes_out as u64,
    }
}

/// Forgets the partitions that the broker no longer has, whenever the number of entries has doubled.
pub(super) fn prune(shard: &Shard) {
    let totals = &shard.load.totals;
    let mut partitions = totals.partitions.borrow_mut();
    if partitions.len() <= 2 * totals.kept.get() {
        return;
    }
    let image = shard.image();
    partitions.retain(|id, _| {
        let topic = image.topic_by_id(id.topic_id);
        let partition = topic.and_then(|topic| topic.partition(id.index));
        partition.is_some_and(|partition| partition.replicas.contains(&shard.settings.node_id))
    });
    totals.kept.set(partitions.len());
}

pub(crate) async fn read(shard: &Rc<Shard>) -> ByteCounts {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let of_shards = on_owners(shard, shards, |owner, ()| of_shard(owner)).await;
    let mut counts = ByteCounts {
        since: Duration::MAX,
        until: clock::monotonic(),
        ..ByteCounts::default()
    };
    let image = shard.image();
    let mut pieces = shard.long_work.pieces();
    for (since, entries) in of_shards {
        counts.since = counts.since.min(since);
        for (id, bytes) in entries {
            pieces.spend(1).await;
            if let Some(topic) = image.topic_by_id(id.topic_id) {
                let partitions = counts.topics.entry(topic.name.to_string()).or_default();
                partitions.entry(id.index).or_default().add(bytes);
            }
        }
    }
    counts
}

/// When the shard began to count, and its totals together with what the next sample will add to them.
async fn of_shard(shard: Rc<Shard>) -> Vec<(Duration, Vec<(PartitionId, PartitionBytes)>)> {
    let counters = &shard.load;
    while counters.totals.is_sampling.get() {
        shard.long_work.next_piece().await;
    }
    let totals = counters.totals.partitions.borrow();
    let mut entries = Vec::from_iter(totals.iter().map(|(id, bytes)| (*id, *bytes)));
    for &id in counters.active.borrow().iter() {
        if let Some(partition) = shard.partitions.get(id) {
            entries.push((id, bytes_of(partition.load.appended.get())));
        }
    }
    for (&id, &bytes) in counters.fetched.borrow().iter() {
        entries.push((id, bytes_of(Traffic::of_fetched(bytes))));
    }
    vec![(counters.totals.since.get(), entries)]
}
