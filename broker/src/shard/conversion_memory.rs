//! The memory of the batches that this shard has recompressed, or converted from an old format, until their logs have
//! them. Shell.
//!
//! A converted batch can be a thousand times as large as what its request was charged, and its size is known only
//! afterwards. So a conversion begins only while this pool has free capacity, and its result is charged in full. The
//! pool is exceeded by at most one batch from the computing thread and one small batch from the shard.
//!
//! The shard that appends a batch releases its memory, by dropping it.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use atomic_waker::AtomicWaker;
use bytes::Bytes;

use crate::shard::semaphore::{Permit, Semaphore};

#[derive(Debug)]
pub(crate) struct ConversionMemory {
    bytes_max: usize,
    usage: Arc<Usage>,
    /// A single permit, which the oldest waiting conversion has.
    turn: Semaphore,
}

#[derive(Debug, Default)]
struct Usage {
    bytes: AtomicUsize,
    waiter: AtomicWaker,
}

struct ChargedBatch {
    batch: Vec<u8>,
    usage: Arc<Usage>,
}

impl ConversionMemory {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            usage: Arc::default(),
            turn: Semaphore::new(1),
        }
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.usage.bytes.load(Ordering::Acquire)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.used_bytes() >= self.bytes_max
    }

    /// Waits in FIFO order until the pool is not full. The caller keeps the permit until it has charged its batch. It
    /// must hold no charged batch meanwhile, or it could wait for itself.
    pub(crate) async fn wait_for_turn(&self) -> Permit {
        let turn = self.turn.acquire(1).await;
        poll_fn(|context| {
            self.usage.waiter.register(context.waker());
            if self.is_full() {
                return Poll::Pending;
            }
            self.usage.waiter.take();
            Poll::Ready(())
        })
        .await;
        turn
    }

    /// The batch stays charged until the last clone of the result is dropped.
    pub(crate) fn charge(&self, batch: Vec<u8>) -> Bytes {
        let usage = Arc::clone(&self.usage);
        usage.bytes.fetch_add(batch.capacity(), Ordering::AcqRel);
        Bytes::from_owner(ChargedBatch { batch, usage })
    }
}

impl AsRef<[u8]> for ChargedBatch {
    fn as_ref(&self) -> &[u8] {
        &self.batch
    }
}

impl Drop for ChargedBatch {
    fn drop(&mut self) {
        let usage = &self.usage;
        (usage.bytes).fetch_sub(self.batch.capacity(), Ordering::AcqRel);
        usage.waiter.wake();
    }
}

#[cfg(test)]
mod tests {
    use runtime::ring::{Ring, RingOptions};
    use runtime::tasks;

    use super::*;

    #[test]
    fn a_conversion_waits_until_another_thread_drops_a_batch() {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let memory = ConversionMemory::new(100);
        let small = memory.charge(vec![0; 99]);
        assert!(!memory.is_full());
        let large = memory.charge(vec![0; 1000]);
        tasks::block_on(&ring, async {
            let mut turn = std::pin::pin!(memory.wait_for_turn());
            assert!(futures_lite::future::poll_once(&mut turn).await.is_none());
            std::thread::spawn(move || drop(large));
            drop(turn.await);
        });
        assert_eq!(memory.used_bytes(), small.len());
    }
}
