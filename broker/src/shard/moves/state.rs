//! What one shard knows of the moves: the partition whose requests it holds back, and the owners that have changed. Shell.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::event::Event;
use runtime::tasks::Elapsed;
use runtime::{clock, tasks};
use storage::log::ClosedLog;

use crate::partition::Leadership;
use crate::shard::Shard;
use crate::shard::placement::Placement;

/// After this time requests get a retriable error instead, so that a disk that hangs does not block their connections.
const PAUSE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Moves {
    pause: Cell<Option<Pause>>,
    pause_ended: Event,
    version: Cell<u64>,
    /// The shards of the partitions that have ever moved.
    owners: RefCell<BTreeMap<PartitionId, usize>>,
    /// The replicas that have come to this shard and are not open yet.
    pub(super) arrivals: RefCell<BTreeMap<PartitionId, (ClosedLog, Option<Leadership>)>>,
    /// The number of replicas that have come to this shard.
    pub(crate) arrived: Cell<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Pause {
    id: PartitionId,
    deadline: Duration,
}

impl Moves {
    /// Changes when a move begins or ends.
    pub(crate) fn version(&self) -> u64 {
        self.version.get()
    }

    /// The version, unless a partition is moving. No owner changes while it stays the same.
    pub(crate) fn settled_version(&self) -> Option<u64> {
        self.pause.get().is_none().then(|| self.version())
    }

    pub(super) fn pause(&self, id: PartitionId) {
        let deadline = clock::monotonic() + PAUSE_MAX;
        let before = self.pause.replace(Some(Pause { id, deadline }));
        assert!(before.is_none(), "one move at a time");
        self.version.update(|version| version + 1);
    }

    pub(super) fn end_pause(&self) {
        self.pause.set(None);
        self.version.update(|version| version + 1);
        self.pause_ended.notify();
    }

    /// Waits while a partition that `is_needed` moves.
    pub(crate) async fn wait_for(&self, is_needed: impl Fn(PartitionId) -> bool) {
        while let Some(pause) = self.pause.get()
            && is_needed(pause.id)
            && clock::monotonic() < pause.deadline
        {
            let ended = self.pause_ended.until(|| self.pause.get() != Some(pause));
            // Boxed to keep the futures of the request paths small.
            let (Ok(()) | Err(Elapsed)) = Box::pin(tasks::until(pause.deadline, ended)).await;
        }
    }

    /// Whether a request that was routed at `version` and has failed may have found its partition between two shards.
    pub(crate) async fn may_have_moved(&self, id: PartitionId, version: u64) -> bool {
        self.wait_for(|moving| moving == id).await;
        self.version() != version
    }

    pub(super) fn set_owner(&self, shard: &Shard, id: PartitionId, owner: usize) {
        let mut placement = shard.placement.borrow_mut();
        placement.set_owner(id, owner);
        if placement.placed_on(id).is_some() {
            self.owners.borrow_mut().insert(id, owner);
        }
    }

    /// Applies the moves to the table of a new image, and forgets those of deleted topics.
    pub(crate) fn apply_to(&self, mut placement: Placement) -> Placement {
        let mut owners = self.owners.borrow_mut();
        owners.retain(|id, _| placement.placed_on(*id).is_some());
        (self.arrivals.borrow_mut()).retain(|id, _| owners.contains_key(id));
        for (id, owner) in owners.iter() {
            placement.set_owner(*id, *owner);
        }
        placement
    }
}
