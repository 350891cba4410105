//! Bounds a response that can be many times larger than its request, while it is built. Shell.

use std::rc::Rc;

use crate::api::{Call, CloseReason};
use crate::coordinator_runtime::{Coordinated, partitions_by_owner};
use crate::net::broker_memory::{BrokerPermit, BrokerPool};
use crate::net::memory_limits::ENTRY_BYTES;
use crate::shard::Shard;

/// The broker builds one larger response at a time.
const CONCURRENT_BYTES_MAX: usize = 256 << 10;
const CONCURRENT_ENTRIES_MAX: usize = CONCURRENT_BYTES_MAX / ENTRY_BYTES;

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

    /// Waits for the memory to list entries of all coordinators of a kind, which `count` counts. The client cannot request
    /// less, so such a response has no limit: it is smaller than the state that it lists.
    pub(crate) async fn for_list<M: Coordinated>(
        call: &'a Call,
        count: impl Fn(&M) -> usize + Clone + Send + 'static,
    ) -> Self {
        let shard = &call.connection.shard;
        let (mut size, mut entries) = (Self::new(call), 0);
        for (owner, _) in partitions_by_owner::<M>(shard) {
            let count = count.clone();
            let add = move |owner: Rc<Shard>| async move {
                for running in M::coordinators(&owner).all_active() {
                    if entries > CONCURRENT_ENTRIES_MAX {
                        break;
                    }
                    owner.long_work.next_piece().await;
                    entries += running.peek(&count);
                }
                entries
            };
            entries = shard.call(owner, add).await;
        }
        if entries > CONCURRENT_ENTRIES_MAX {
            size.acquire_permit().await;
        }
        size
    }

    /// Whether other large responses wait for this one, so that it must not wait for replicas.
    pub(crate) fn is_large(&self) -> bool {
        self.permit.is_some()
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
