//! Queues for Kafka (KIP-932): tracks which member of a share group has acquired which records of a
//! partition. Shell. The rules are in `coordinator::share`, and group membership is in
//! `coordinator::group::share`.
//!
//! ```text
//! session                         on the connection: the partitions that a member fetches from
//! leader, partition, read_ahead   on the shard that owns the topic partition: locks, in memory
//! dead_letters                    on the same shard: the producer to the group's dead-letter topic
//! persister, remote_coordinator   the client of the share coordinator, local or remote
//! state_topic                     on the shard that owns the key's partition of `__share_group_state`
//! ```
//! Acquisitions are never persisted. An acknowledgement is persisted before its response is sent.

pub(crate) mod dead_letters;
pub(crate) mod leader;
mod partition;
pub(crate) mod persister;
mod read_ahead;
mod remote_coordinator;
pub(crate) mod session;
mod state_topic;

use std::cell::RefCell;
use std::rc::Rc;

use coordinator::share::state::ShareKey;
use coordinator::share::states::ShareStates;
use foldhash::HashMap;

use crate::coordinator_runtime::Coordinators;
use crate::partition::activities::ActivityGuard;
use crate::replication::peers::IDLE_MAX;
use crate::shard::semaphore::Semaphore;
use crate::share::dead_letters::DeadLetters;
use crate::share::partition::SharePartition;

/// The share partitions and share coordinators of one shard.
#[derive(Default)]
pub(crate) struct Shares {
    partitions: RefCell<HashMap<ShareKey, (Rc<SharePartition>, ActivityGuard)>>,
    coordinators: Coordinators<ShareStates>,
    /// Limits the requests in flight to each remote coordinator; each request uses a connection. A
    /// broker that hangs exhausts only its own budget.
    remote_requests: RefCell<HashMap<i32, Semaphore>>,
    pub(crate) dead_letters: DeadLetters,
}

impl Shares {
    fn requests_to(&self, broker: i32) -> Semaphore {
        let mut budgets = self.remote_requests.borrow_mut();
        let budget = budgets
            .entry(broker)
            .or_insert_with(|| Semaphore::new(IDLE_MAX));
        budget.clone()
    }
}
