//! The producer ids that a shard gives out, a block of the controller's at a time. Shell.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::Range;
use std::rc::Rc;
use std::task::{Poll, Waker};

use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;

use crate::shard::Shard;

/// The producer ids that one shard may give out.
#[derive(Debug, Default)]
pub(crate) struct ProducerIds {
    block: RefCell<Range<i64>>,
    asking: Cell<bool>,
    waiters: RefCell<VecDeque<Waker>>,
}

impl ProducerIds {
    /// An id that nobody else has or gets.
    ///
    /// # Errors
    /// What the controller answered when it had no block.
    pub(crate) async fn next(&self, shard: &Rc<Shard>) -> Result<i64, ErrorCode> {
        loop {
            if let Some(id) = self.block.borrow_mut().next() {
                return Ok(id);
            }
            if self.asking.replace(true) {
                self.answered().await;
                continue;
            }
            let block = ask_for_block(shard).await;
            self.asking.set(false);
            self.waiters.take().into_iter().for_each(Waker::wake);
            self.block.replace(block?);
        }
    }

    /// Waits until the question that another request has put is answered.
    async fn answered(&self) {
        let mut asked = false;
        std::future::poll_fn(|context| {
            if std::mem::replace(&mut asked, true) {
                return Poll::Ready(());
            }
            self.waiters.borrow_mut().push_back(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

async fn ask_for_block(shard: &Rc<Shard>) -> Result<Range<i64>, ErrorCode> {
    let broker_id = shard.settings.node_id;
    let broker_epoch = shard.broker_epoch;
    let request = AllocateProducerIdsRequest {
        broker_id,
        broker_epoch,
    };
    let newest = AllocateProducerIdsRequest::VERSIONS.max;
    if let Some(block) = shard.ask_controller(request, newest).await
        && block.error_code == 0
    {
        let start = block.producer_id_start;
        return Ok(start..start + i64::from(block.producer_id_len));
    }
    Err(ErrorCode::CoordinatorLoadInProgress) // retriable: the block comes later
}
