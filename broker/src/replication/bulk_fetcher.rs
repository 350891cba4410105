//! A leader's second fetcher, for the partitions with large responses. It has partitions only while it is connected, so
//! replication works without a second connection. A silent one has the same timeout as the first. Shell;
//! `bulk` has the rules.

use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

use crate::replication::bulk::{BulkState, Kind};
use crate::replication::fetcher::Fetcher;
use crate::replication::peers;
use crate::shard::Shard;

/// How long a new connection waits for partitions.
const UNUSED_TIMEOUT: Duration = Duration::from_secs(5);
/// After an error, the ordinary fetcher has all partitions for this long.
const BACKOFF: Duration = Duration::from_secs(5);

/// Connects whenever the ordinary fetcher wants it to, until the shard stops.
pub(super) async fn run(shard: Rc<Shard>, fetcher: Rc<Fetcher>) {
    let (state, leader) = (&fetcher.bulk_state, fetcher.leader);
    while !shard.stop.is_requested() {
        fetcher
            .changed
            .until(|| state.get() == BulkState::Wanted)
            .await;
        let fetched = connect_and_fetch(&shard, &fetcher).await;
        state.set(BulkState::Unused);
        fetcher.hand_over_all(&shard).await;
        if let Err(error) = fetched {
            tracing::info!(
                leader,
                "the connection for backlogs failed, so they share the first one: {error}"
            );
            tasks::sleep(BACKOFF).await;
        }
    }
}

async fn connect_and_fetch(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>) -> anyhow::Result<()> {
    let connection = peers::connect(shard, fetcher.leader, "fetcher").await?;
    fetcher.bulk_state.set(BulkState::Connected);
    let has_partitions = fetcher.changed.until(|| !fetcher.plan.borrow().is_empty());
    if tasks::timeout(UNUSED_TIMEOUT, has_partitions).await.is_ok() {
        fetcher.fetch(shard, connection).await?;
    }
    Ok(())
}

impl Fetcher {
    /// Hands over the partitions that belong to the other fetcher, and returns whether any are left.
    pub(super) fn keeps_partitions(&self, shard: &Rc<Shard>) -> bool {
        let followed = self.followed.borrow().len();
        let misplaced = self
            .bulk
            .borrow_mut()
            .misplaced(self.kind, followed, clock::latest());
        if self.bulk_state.get() == BulkState::Connected {
            self.hand_over(shard, misplaced);
        } else if !misplaced.is_empty() {
            self.bulk_state.set(BulkState::Wanted);
            self.other(shard).changed.notify();
        }
        !self.plan.borrow().is_empty()
    }

    /// Waits for the partitions whose last response is still being written.
    async fn hand_over_all(&self, shard: &Rc<Shard>) {
        while !self.plan.borrow().is_empty() {
            self.changed
                .until(|| {
                    let mut plan = self.plan.borrow_mut();
                    plan.resume_due(Duration::MAX);
                    plan.is_empty() || plan.has_fetchable()
                })
                .await;
            let ids = self.followed.borrow().keys().copied().collect();
            self.hand_over(shard, ids);
        }
    }

    /// No request may be in flight. A backoff ends, because a partition that keeps failing would otherwise never move.
    fn hand_over(&self, shard: &Rc<Shard>, ids: Vec<PartitionId>) {
        for id in ids {
            let Some(partition) = self
                .followed(id)
                .filter(|_| !self.plan.borrow().is_being_updated(id))
            else {
                continue;
            };
            self.forget(id);
            let other = self.other(shard);
            if other.kind == Kind::Bulk {
                other.bulk.borrow_mut().note(id, clock::latest());
            }
            other.add(id, partition, false);
        }
    }

    fn other(&self, shard: &Rc<Shard>) -> Rc<Self> {
        shard
            .replication
            .fetchers
            .fetcher(shard, self.leader, self.kind.other())
    }
}
