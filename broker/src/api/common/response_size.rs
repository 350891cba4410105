//! Bounds a response that can be many times larger than its request, while it is built. Shell.

use std::future::ready;
use std::rc::Rc;

use crate::api::{Call, CloseReason};
use crate::coordinator_runtime::{Coordinated, partitions_by_owner};
use crate::net::broker_memory::{BrokerPermit, BrokerPool};
use crate::net::memory_limits::ENTRY_BYTES;
use crate::shard::Shard;
use crate::shard::owners::on_owners;

/// The broker builds one larger response at a time.
const CONCURRENT_BYTES_MAX: usize = 256 << 10;

/// The size of a response so far.
pub(crate) struct ResponseSize<'a> {
    call: &'a Call,
    bytes: usize,
    permit: Option<BrokerPermit>,
}

impl<'a> ResponseSize<'a> {
    pub(crate) fn new(call: &'a Call) -> Self {
        Self {
            call,
            bytes: 0,
            permit: None,
        }
    }

    /// Waits until there is memory for `bytes` more.
    ///
    /// # Errors
    /// The response exceeds the limit.
    pub(crate) async fn grow(&mut self, bytes: usize) -> Result<(), CloseReason> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes <= CONCURRENT_BYTES_MAX {
            return Ok(());
        }
        let shard = &self.call.connection.shard;
        let bytes_max = shard.clients.limits.response_max(&shard.image());
        if self.bytes > bytes_max {
            let key = self.call.key;
            return Err(CloseReason::ResponseTooLarge { key, bytes_max });
        }
        self.acquire_permit().await;
        Ok(())
    }

    /// Waits for the memory to list what all coordinators of a kind hold. The client cannot request less, so such a
    /// response has no limit: it is smaller than the state that it lists.
    pub(crate) async fn for_list<M: Coordinated>(call: &'a Call, count: fn(&M) -> usize) -> Self {
        let shard = &call.connection.shard;
        let counts = move |owner: Rc<Shard>, _| {
            let active = M::coordinators(&owner).all_active();
            ready(Vec::from_iter(
                active.iter().map(|running| running.peek(count)),
            ))
        };
        let entries: usize = on_owners(shard, partitions_by_owner::<M>(shard), counts)
            .await
            .into_iter()
            .sum();
        let mut size = Self::new(call);
        if entries * ENTRY_BYTES > CONCURRENT_BYTES_MAX {
            size.acquire_permit().await;
        }
        size
    }

    async fn acquire_permit(&mut self) {
        if self.permit.is_none() {
            let shard = &self.call.connection.shard;
            self.permit = Some(BrokerPool::Responses.acquire(shard, 1).await);
            shard.clients.queued_responses.room().await;
        }
    }

    /// Passes the memory to the connection, which is about to queue the response.
    pub(crate) fn finish(self) {
        self.call.connection.response_permit.set(self.permit);
    }
}
