//! Allocates the broker's producer ids, from blocks that it requests from the controller. Shell.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::pin::pin;
use std::rc::Rc;

use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::AllocateProducerIdsRequest;
use runtime::event::Event;
use runtime::tasks::{self, Elapsed};

use crate::shard::Shard;
use crate::shard::topic_creation::BACKGROUND_WAIT;
use crate::txn::remote_coordinator::check;

/// The shard that holds the block for all shards, so that each can use it during a controller outage.
const BLOCK_OWNER: usize = 0;
/// The next block is requested when this many ids are left, so that no client waits for it. The rest is then skipped.
const PREFETCH_IDS: i64 = 100;

/// The state of the request for the next block.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum BlockRequest {
    #[default]
    None,
    InFlight,
    /// In flight for longer than [`BACKGROUND_WAIT`], so that clients are told to retry.
    Overdue,
}

/// The current block of producer ids. Only [`BLOCK_OWNER`] has one.
#[derive(Debug, Default)]
pub(crate) struct ProducerIds {
    block: RefCell<Range<i64>>,
    request: Cell<BlockRequest>,
    /// The last request got no block, so clients do not wait for the next one.
    has_failed: Cell<bool>,
    request_changed: Event,
}

impl ProducerIds {
    fn set_request(&self, request: BlockRequest) {
        self.request.set(request);
        self.request_changed.notify();
    }
}

/// Returns a producer id that is unique in the cluster.
///
/// # Errors
/// `COORDINATOR_LOAD_IN_PROGRESS`, which is retriable, if the controller allocated no block in time, or other
/// requests have used it up.
pub(crate) async fn next(shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
    let id = shard.call(BLOCK_OWNER, next_on_owner).await;
    id.ok_or(ErrorCode::CoordinatorLoadInProgress)
}

async fn next_on_owner(shard: Rc<Shard>) -> Option<i64> {
    let ids = &shard.transactions.producer_ids;
    let Range { start, end } = *ids.block.borrow();
    if end - start <= PREFETCH_IDS && ids.request.get() == BlockRequest::None {
        ids.set_request(BlockRequest::InFlight);
        tasks::spawn(replace_block(Rc::clone(&shard))).detach();
    }
    let is_wait_over =
        || start < end || ids.has_failed.get() || ids.request.get() != BlockRequest::InFlight;
    ids.request_changed.until(is_wait_over).await;
    ids.block.borrow_mut().next()
}

async fn replace_block(shard: Rc<Shard>) {
    let ids = &shard.transactions.producer_ids;
    let mut request = pin!(request_block(&shard));
    let block = match tasks::timeout(BACKGROUND_WAIT, request.as_mut()).await {
        Ok(block) => block,
        Err(Elapsed) => {
            tracing::warn!(
                "new producers cannot start until the controller allocates producer ids"
            );
            ids.set_request(BlockRequest::Overdue);
            request.await
        }
    };
    ids.has_failed.set(block.is_none());
    if let Some(block) = block {
        ids.block.replace(block);
    }
    ids.set_request(BlockRequest::None);
}

async fn request_block(shard: &Shard) -> Option<Range<i64>> {
    let request = AllocateProducerIdsRequest {
        broker_id: shard.settings.node_id,
        broker_epoch: shard.broker_epoch,
    };
    let newest = AllocateProducerIdsRequest::VERSIONS.max;
    let block = shard.send_to_controller(request, newest).await?;
    if let Err(error) = check(block.error_code) {
        tracing::warn!(%error, "the controller refused to allocate producer ids");
        return None;
    }
    let start = block.producer_id_start;
    Some(start..start + i64::from(block.producer_id_len))
}
