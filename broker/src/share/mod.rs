//! Topics as queues (KIP-932): which record of a partition is with which member of a share group. Pure and shell; each file
//! says which. The members themselves are in `group::share`.
//!
//! ```text
//!   session                      on the connection: the partitions that a member fetches from
//!   leader, partition, window    on the shard that owns the topic partition: locks, in memory
//!   persister, wire              the way to the share coordinator, here or on another broker
//!   coordinator, states          on the shard that owns the key's partition of `__share_group_state`
//! ```
//! An acquisition is never written; an acknowledgement is answered when it is.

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

/// What one shard has of share groups.
#[derive(Default)]
pub(crate) struct Shares {
    partitions: RefCell<HashMap<ShareKey, Rc<SharePartition>>>,
    coordinators: Coordinators<States>,
    /// Requests to the coordinators of each other broker; each has a connection. A broker that hangs uses up only its own.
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
