//! Allocates producer ids on a shard, from blocks that it requests from the controller. Shell.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::task::{Poll, Waker};

use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::AllocateProducerIdsRequest;

use crate::shard::Shard;

/// One shard's current block of producer ids.
#[derive(Debug, Default)]
pub(crate) struct ProducerIds {
    block: RefCell<Range<i64>>,
    is_request_in_flight: Cell<bool>,
    waiters: RefCell<VecDeque<Waker>>,
}

impl ProducerIds {
    /// Returns a producer id that is unique in the cluster.
    ///
    /// # Errors
    /// `COORDINATOR_LOAD_IN_PROGRESS`, which is retriable, if the controller allocated no block.
    pub(crate) async fn next(&self, shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
        loop {
            if let Some(id) = self.block.borrow_mut().next() {
                return Ok(id);
            }
            if self.is_request_in_flight.replace(true) {
                self.wait_for_response().await;
                continue;
            }
            let block = request_block(shard).await;
            self.is_request_in_flight.set(false);
            self.waiters.take().into_iter().for_each(Waker::wake);
            self.block.replace(block?);
        }
    }

    /// Waits for the response to the block request that another task has in flight.
    async fn wait_for_response(&self) {
        let mut has_waited = false;
        std::future::poll_fn(|context| {
            if std::mem::replace(&mut has_waited, true) {
                return Poll::Ready(());
            }
            self.waiters.borrow_mut().push_back(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

async fn request_block(shard: &Rc<Shard>) -> Result<Range<i64>, ErrorCode> {
    let broker_id = shard.settings.node_id;
    let broker_epoch = shard.broker_epoch;
    let request = AllocateProducerIdsRequest {
        broker_id,
        broker_epoch,
    };
    let newest = AllocateProducerIdsRequest::VERSIONS.max;
    if let Some(block) = shard.send_to_controller(request, newest).await
        && block.error_code == 0
    {
        let start = block.producer_id_start;
        return Ok(start..start + i64::from(block.producer_id_len));
    }
    Err(ErrorCode::CoordinatorLoadInProgress) // retriable: the block comes later
}
