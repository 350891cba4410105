//! Bounds the segment writes that a store has in flight to what keeps the disk busy. The rest waits
//! here in order, where journal commits and the metadata log do not queue behind it. Shell.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use runtime::clock;

/// Every store gets this much in addition, which evens out their shares of a saturated disk.
const BYTES_MIN: u64 = 1024 * 1024;
/// The time constant with which completed writes are forgotten.
const RATE_TIME: Duration = Duration::from_millis(100);
/// The writes in flight are those of this time, plus a multiple of the disk's latency, but at most of `RATE_TIME`.
/// With a third of that, the disk was idle during page faults of the shard, and a bulk producer lost a fifth of its rate.
const QUEUE_TIME_MIN: Duration = Duration::from_millis(4);
const LATENCY_FACTOR: u32 = 8;
/// Flushes, checkpoints and the direct writes of light producers are usually smaller.
pub(super) const LARGE_BYTES_MIN: u64 = 512 * 1024;

/// Small writes have a queue of their own, so that they do not wait behind bulk.
#[derive(Debug, Default)]
pub(crate) struct WriteQueues {
    small: Rc<WriteQueue>,
    large: Rc<WriteQueue>,
}

impl WriteQueues {
    pub(crate) fn bytes_max(&self) -> u64 {
        self.small.bytes_max().max(self.large.bytes_max())
    }

    pub(super) fn is_full(&self) -> bool {
        self.small.is_full() || self.large.is_full()
    }

    /// Sets how long the idle disk takes for a commit. A distant disk needs more writes in flight.
    pub(super) fn set_latency(&self, latency: Duration) {
        self.small.latency.set(latency);
        self.large.latency.set(latency);
    }

    pub(super) async fn acquire(&self, bytes: u64) -> Permit {
        let queue = if bytes < LARGE_BYTES_MIN {
            &self.small
        } else {
            &self.large
        };
        queue.acquire(bytes).await
    }

    /// Waits until the writes that are queued now have begun, and there is room for more.
    pub(super) async fn drained(&self) {
        drop(self.small.acquire(0).await);
        drop(self.large.acquire(0).await);
    }
}

#[derive(Debug, Default)]
struct WriteQueue {
    latency: Cell<Duration>,
    in_flight: Cell<u64>,
    recent_bytes: Cell<u64>,
    last_completion: Cell<Duration>,
    waiting: RefCell<VecDeque<(u64, Sender<Permit>)>>,
}

/// Held while a write is in flight.
#[derive(Debug)]
pub(crate) struct Permit {
    queue: Rc<WriteQueue>,
    bytes: u64,
}

impl WriteQueue {
    /// No write begins while this much is in flight.
    fn bytes_max(&self) -> u64 {
        let time = (QUEUE_TIME_MIN + self.latency.get() * LATENCY_FACTOR).min(RATE_TIME);
        BYTES_MIN
            + self.recent_bytes.get() * u64::from(time.subsec_micros())
                / u64::from(RATE_TIME.subsec_micros())
    }

    fn is_full(&self) -> bool {
        self.in_flight.get() >= self.bytes_max()
    }

    async fn acquire(self: &Rc<Self>, bytes: u64) -> Permit {
        if !self.is_full() {
            return self.permit(bytes);
        }
        let (sender, receiver) = async_channel::bounded(1);
        self.waiting.borrow_mut().push_back((bytes, sender));
        let Ok(permit) = receiver.recv().await else {
            unreachable!("every waiting write gets a permit");
        };
        permit
    }

    fn permit(self: &Rc<Self>, bytes: u64) -> Permit {
        self.in_flight.update(|in_flight| in_flight + bytes);
        Permit {
            queue: Rc::clone(self),
            bytes,
        }
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a part of an unsigned number"
    )]
    fn completed(&self, bytes: u64, now: Duration) {
        self.in_flight.update(|in_flight| in_flight - bytes);
        let elapsed = now.saturating_sub(self.last_completion.replace(now));
        let kept = RATE_TIME.div_duration_f64(RATE_TIME + elapsed);
        self.recent_bytes
            .update(|recent| ((recent + bytes) as f64 * kept) as u64);
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let queue = &self.queue;
        queue.completed(self.bytes, clock::monotonic());
        while !queue.is_full() {
            let Some((bytes, sender)) = queue.waiting.borrow_mut().pop_front() else {
                return;
            };
            if !sender.is_closed() {
                drop(sender.try_send(queue.permit(bytes)));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_lite::future::{block_on, poll_once};

    use super::*;

    #[test]
    fn writes_begin_in_order_and_a_cancelled_one_holds_nothing() {
        let queue = Rc::<WriteQueue>::default();
        let first = block_on(queue.acquire(BYTES_MIN));
        let mut waiting = [(); 3].map(|()| Box::pin(queue.acquire(10 * BYTES_MIN)));
        assert!(
            waiting
                .iter_mut()
                .all(|write| block_on(poll_once(write)).is_none())
        );
        let [cancelled, second, mut third] = waiting;
        drop((cancelled, first));
        assert!(block_on(poll_once(&mut third)).is_none());
        drop(second); // with a permit that it has not taken
        assert!(block_on(poll_once(third)).is_some());
        assert_eq!(queue.in_flight.get(), 0);
    }

    #[test]
    fn a_small_write_passes_large_ones() {
        let queues = WriteQueues::default();
        let _in_flight = block_on(queues.acquire(BYTES_MIN));
        assert!(block_on(poll_once(queues.acquire(LARGE_BYTES_MIN))).is_none());
        assert!(block_on(poll_once(queues.acquire(LARGE_BYTES_MIN - 1))).is_some());
    }

    #[test]
    fn the_bound_follows_what_the_disk_completes() {
        let (queue, mut now) = (WriteQueue::default(), Duration::ZERO);
        queue.latency.set(Duration::from_millis(2));
        for bytes_per_ms in [1_000_000, 10_000] {
            for _ in 0..2_000 {
                now += Duration::from_millis(1);
                queue.in_flight.set(bytes_per_ms);
                queue.completed(bytes_per_ms, now);
            }
            let queue_ms = (queue.bytes_max() - BYTES_MIN) / bytes_per_ms;
            assert!((19..=20).contains(&queue_ms), "{queue_ms}");
        }
    }
}
