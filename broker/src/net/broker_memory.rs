//! The memory for requests and responses that are too large for the pools of a shard. Shell.
//!
//! The broker has one set of these pools, so that their size does not grow with the shards. One shard keeps them, and
//! the others call it. Ordinary requests never do.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::{Rc, Weak};

use crate::shard::semaphore::{Permit, Semaphore};
use crate::shard::{ACCEPTOR, Shard};

/// In the order in which a request acquires them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BrokerPool {
    Bodies,
    Decoded,
    /// Instead of `Decoded`, for requests that may wait for the next permit.
    Descriptions,
    /// One permit to build a large response.
    Responses,
}

/// The shard that holds a permit, and its number there.
type PermitKey = (usize, u64);

pub(crate) struct BrokerMemory {
    /// By [`BrokerPool`]. Only those of [`ACCEPTOR`] are used.
    pools: [Semaphore; 4],
    /// `None` while it is awaited.
    permits: RefCell<BTreeMap<PermitKey, Option<Permit>>>,
    number_next: Cell<u64>,
    /// The permits that this shard holds or awaits.
    held: Cell<usize>,
}

/// A part of one of the broker's pools, released on drop.
pub(crate) struct BrokerPermit {
    shard: Weak<Shard>,
    key: PermitKey,
}

impl BrokerMemory {
    pub(super) fn new(pool_bytes: usize) -> Self {
        Self {
            pools: [pool_bytes, pool_bytes, pool_bytes, 1].map(Semaphore::new),
            permits: RefCell::default(),
            number_next: Cell::new(0),
            held: Cell::new(0),
        }
    }

    pub(super) fn used_bytes(&self) -> usize {
        let used = |pool: BrokerPool| self.pools[pool as usize].used_bytes();
        used(BrokerPool::Bodies) + used(BrokerPool::Decoded) + used(BrokerPool::Descriptions)
    }

    /// Whether requests of other shards may be waiting for one of this shard.
    pub(super) fn is_in_use(&self) -> bool {
        self.held.get() > 0
    }
}

impl BrokerPool {
    /// Waits in FIFO order until `bytes` are free. A request for more than the pool runs alone.
    pub(crate) async fn acquire(self, shard: &Rc<Shard>, bytes: usize) -> BrokerPermit {
        let memory = &shard.clients.broker_memory;
        memory.number_next.update(|number| number + 1);
        memory.held.update(|held| held + 1);
        let key = (shard.index, memory.number_next.get());
        // Created first, so that a cancelled wait is released too.
        let permit = BrokerPermit {
            shard: Rc::downgrade(shard),
            key,
        };
        let acquire = move |keeper: Rc<Shard>| {
            let permits = &keeper.clients.broker_memory.permits;
            permits.borrow_mut().insert(key, None);
            async move {
                let memory = &keeper.clients.broker_memory;
                let acquired = memory.pools[self as usize].acquire(bytes).await;
                if let Some(awaited) = memory.permits.borrow_mut().get_mut(&key) {
                    *awaited = Some(acquired);
                }
            }
        };
        // Boxed to keep the futures of ordinary requests small.
        Box::pin(shard.call(ACCEPTOR, acquire)).await;
        permit
    }
}

impl fmt::Debug for BrokerPermit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BrokerPermit").field(&self.key).finish()
    }
}

impl Drop for BrokerPermit {
    fn drop(&mut self) {
        let Some(shard) = self.shard.upgrade() else {
            return;
        };
        shard.clients.broker_memory.held.update(|held| held - 1);
        let key = self.key;
        let release = move |keeper: &Rc<Shard>| {
            let permits = &keeper.clients.broker_memory.permits;
            permits.borrow_mut().remove(&key);
        };
        if shard.index == ACCEPTOR {
            release(&shard);
        } else {
            shard.mailbox.post(ACCEPTOR, release);
        }
    }
}

/// The memory to decode and serve one request, released on drop.
#[derive(Debug)]
pub(crate) enum Decoded {
    OfShard { _permit: Permit },
    OfBroker { _permit: BrokerPermit },
}

impl Decoded {
    /// Takes `bytes` from a `budget` of the shard, or from the broker's pool if they are too many for a shard.
    pub(crate) async fn acquire(shard: &Rc<Shard>, budget: &Semaphore, bytes: usize) -> Self {
        Self::of_either(shard, budget, BrokerPool::Decoded, bytes).await
    }

    /// The same for a request that may wait until another client has read its response. It must not hold the memory
    /// that heartbeats and commits need.
    pub(crate) async fn for_description(shard: &Rc<Shard>, bytes: usize) -> Self {
        Self::of_either(
            shard,
            &shard.clients.descriptions,
            BrokerPool::Descriptions,
            bytes,
        )
        .await
    }

    async fn of_either(
        shard: &Rc<Shard>,
        budget: &Semaphore,
        pool: BrokerPool,
        bytes: usize,
    ) -> Self {
        if bytes <= shard.clients.limits.shard_decoded_max() {
            return Self::of_shard(budget, bytes).await;
        }
        Self::OfBroker {
            _permit: pool.acquire(shard, bytes).await,
        }
    }

    pub(crate) async fn of_shard(budget: &Semaphore, bytes: usize) -> Self {
        Self::OfShard {
            _permit: budget.acquire(bytes).await,
        }
    }
}
