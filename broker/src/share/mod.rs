//! Queues for Kafka (KIP-932): tracks which member of a share group has acquired which records of a
//! partition. Pure and shell; each file says which. Group membership is in `group::share`.
//!
//! ```text
//! session                      on the connection: the partitions that a member fetches from
//! leader, partition, window    on the shard that owns the topic partition: locks, in memory
//! persister, wire              the client of the share coordinator, local or remote
//! coordinator, states          on the shard that owns the key's partition of `__share_group_state`
//! ```
//! Acquisitions are never persisted. An acknowledgement is persisted before its response is sent.

pub(crate) mod acknowledgement;
mod coordinator;
pub(crate) mod leader;
mod partition;
pub(crate) mod persister;
mod read_ahead;
pub(crate) mod session;
pub(crate) mod state;
pub(crate) mod states;
#[cfg(test)]
mod tests;
pub(crate) mod window;
mod wire;

use std::cell::RefCell;
use std::rc::Rc;

use foldhash::HashMap;

use self::partition::SharePartition;
use self::state::ShareKey;
use self::states::States;
use crate::coordinator::Coordinators;
use crate::replication::peers::IDLE_MAX;
use crate::shard::budget::Budget;

/// The share partitions and share coordinators of one shard.
#[derive(Default)]
pub(crate) struct Shares {
    partitions: RefCell<HashMap<ShareKey, Rc<SharePartition>>>,
    coordinators: Coordinators<States>,
    /// Limits the requests in flight to each remote coordinator; each request uses a connection. A
    /// broker that hangs exhausts only its own budget.
    remote_requests: RefCell<HashMap<i32, Budget>>,
}

impl Shares {
    fn requests_to(&self, broker: i32) -> Budget {
        let mut budgets = self.remote_requests.borrow_mut();
        let budget = budgets
            .entry(broker)
            .or_insert_with(|| Budget::new(IDLE_MAX));
        budget.clone()
    }
}
