//! The replica fetcher: one connection to each leader, for all partitions that this shard follows there. Shell;
//! `requests` uses the connection, `receive` and `update` change the replicas, and `progress` waits for the updates.
//!
//! A fetch offset is always durable: a request reports a position only when everything before it is on disk. So with
//! `acks=all` this replica has the records on disk, whichever broker leads.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::rc::{Rc, Weak};

use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::event::Event;

use crate::partition::{Partition, ReplicaState};
use crate::replication::fetch_size::{FetchMemory, FetchSize, LateBytes};
use crate::replication::peers;
use crate::replication::plan::Plan;
use crate::replication::requests::Drain;
use crate::shard::Shard;
use crate::shard::stalls::StallKind;

/// The fetchers of one shard, by leader.
#[derive(Default)]
pub(crate) struct Fetchers {
    by_leader: RefCell<BTreeMap<i32, Rc<Fetcher>>>,
    pub(super) memory: Rc<FetchMemory>,
    pub(super) late: RefCell<LateBytes>,
    /// Notified when a late update has ended.
    pub(super) late_ended: Event,
}

pub(super) struct Fetcher {
    shard: Weak<Shard>,
    pub(super) leader: i32,
    pub(super) plan: RefCell<Plan>,
    pub(super) size: Rc<RefCell<FetchSize>>,
    pub(super) followed: RefCell<HashMap<PartitionId, Rc<Partition>>>,
    /// We skipped data that the leader's session counts as delivered.
    pub(super) needs_full_fetch: Cell<bool>,
    /// Since the last request, this leader has taken over a partition that commits nothing until it is fetched.
    pub(super) is_awaited: Cell<bool>,
    /// The last partition was removed while a request was in flight.
    pub(super) was_emptied: Cell<bool>,
    pub(super) drain: Cell<Drain>,
    /// Notified when there is something to fetch or to report, and when the last partition is removed.
    pub(super) changed: Event,
}

impl Fetchers {
    /// Starts fetching a partition from `leader`; -1 means that it has no leader. `is_new_epoch` is true if the leader
    /// epoch of an open replica has just changed.
    pub(crate) fn follow(
        &self,
        shard: &Rc<Shard>,
        id: PartitionId,
        partition: &Rc<Partition>,
        leader: i32,
        is_new_epoch: bool,
    ) {
        for fetcher in self.by_leader.borrow().values() {
            let is_replaced = |followed: Rc<Partition>| !Rc::ptr_eq(&followed, partition);
            if fetcher.leader != leader || fetcher.followed(id).is_some_and(is_replaced) {
                fetcher.forget(id);
            }
        }
        if leader < 0 {
            return;
        }
        assert_ne!(leader, shard.settings.node_id, "a broker follows itself");
        let is_awaited = is_new_epoch && partition.state() == ReplicaState::Follower;
        self.fetcher(shard, leader)
            .add(id, Rc::clone(partition), is_awaited);
    }

    fn fetcher(&self, shard: &Rc<Shard>, leader: i32) -> Rc<Fetcher> {
        let mut by_leader = self.by_leader.borrow_mut();
        let fetcher = by_leader.entry(leader).or_insert_with(|| {
            let fetcher = Rc::new(Fetcher {
                shard: Rc::downgrade(shard),
                leader,
                plan: RefCell::default(),
                size: Rc::new(RefCell::new(FetchSize::new(&shard.settings.replication))),
                followed: RefCell::default(),
                needs_full_fetch: Cell::default(),
                is_awaited: Cell::default(),
                was_emptied: Cell::default(),
                drain: Cell::default(),
                changed: Event::default(),
            });
            runtime::tasks::spawn(run(Rc::clone(shard), Rc::clone(&fetcher))).detach();
            fetcher
        });
        Rc::clone(fetcher)
    }

    /// Keeps a partition that has come from another shard from waiting for the request in flight.
    pub(crate) fn fetch_soon(&self, id: PartitionId) {
        let by_leader = self.by_leader.borrow();
        for fetcher in by_leader.values().filter(|it| it.followed(id).is_some()) {
            fetcher.is_awaited.set(true);
            fetcher.changed.notify();
        }
    }

    /// Stops fetching a partition.
    pub(crate) fn forget(&self, id: PartitionId) {
        for fetcher in self.by_leader.borrow().values() {
            fetcher.forget(id);
        }
    }
}

/// Fetches from one leader until the shard stops.
async fn run(shard: Rc<Shard>, fetcher: Rc<Fetcher>) {
    while !shard.stop.is_requested() {
        let has_partitions = || !fetcher.plan.borrow().is_empty();
        fetcher.changed.until(has_partitions).await;
        let fetched = match peers::connect(&shard, fetcher.leader, "fetcher").await {
            Ok(connection) => fetcher.fetch(&shard, connection).await.map_err(Into::into),
            Err(error) => Err(error),
        };
        if let Err(error) = fetched {
            let leader = fetcher.leader;
            if error.is_retriable() {
                tracing::debug!(leader, "fetch failed: {error}");
            } else {
                tracing::warn!(leader, "fetch failed: {error}");
            }
            fetcher.back_off_all(&shard, &error).await;
        }
    }
}

impl Fetcher {
    fn add(&self, id: PartitionId, partition: Rc<Partition>, is_awaited: bool) {
        if self.followed.borrow_mut().insert(id, partition).is_none() && is_awaited {
            self.is_awaited.set(true);
        }
        if self.plan.borrow().is_left_in_session(id) {
            // The leader would not repeat the offsets that it has sent for the former log.
            self.fetch_again(id);
        }
        self.plan.borrow_mut().add(id);
        self.changed.notify();
    }

    fn forget(&self, id: PartitionId) {
        if self.followed.borrow_mut().remove(&id).is_none() {
            return;
        }
        self.plan.borrow_mut().remove(id);
        if let Some(shard) = self.shard.upgrade() {
            shard.stalls.clear(StallKind::Replication, id);
        }
        if self.followed.borrow().is_empty() {
            self.was_emptied.set(true);
            self.changed.notify();
        }
    }

    /// Has the leader repeat what it has sent for a partition.
    pub(super) fn fetch_again(&self, id: PartitionId) {
        let mut plan = self.plan.borrow_mut();
        if plan.is_pipelined() {
            plan.reset(id);
        } else {
            self.needs_full_fetch.set(true);
        }
    }

    pub(super) fn followed(&self, id: PartitionId) -> Option<Rc<Partition>> {
        self.followed.borrow().get(&id).map(Rc::clone)
    }

    /// Reports a stall for every partition and backs off, after a whole request has failed.
    pub(super) async fn back_off_all(&self, shard: &Shard, cause: &dyn Display) {
        let ids: Vec<PartitionId> = self.followed.borrow().keys().copied().collect();
        for id in ids {
            self.report_stall(shard, id, cause);
        }
        runtime::tasks::sleep(shard.settings.replication.backoff).await;
    }
}

/// The limit for what the fetchers of a shard request beyond their base sizes, and for the late bytes of each log directory.
pub(super) fn memory_budget(shard: &Shard) -> usize {
    (shard.settings).per_shard(shard.settings.limits.request_memory_bytes)
}
