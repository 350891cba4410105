//! Bounds a response that can be many times larger than its request, while it is built. Shell.

use crate::api::{Call, CloseReason};
use crate::net::broker_memory::{BrokerPermit, BrokerPool};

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
        if self.permit.is_none() {
            self.permit = Some(BrokerPool::Responses.acquire(shard, 1).await);
            shard.clients.queued_responses.room().await;
        }
        Ok(())
    }

    /// Passes the memory to the connection, which is about to queue the response.
    pub(crate) fn finish(self) {
        self.call.connection.response_permit.set(self.permit);
    }
}
