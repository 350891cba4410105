//! Bounds the segment writes that a store has in flight to about what the disk completes for it in 100 ms. The rest waits
//! here in order, where journal commits and the metadata log do not queue behind it. Shell.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use async_channel::Sender;
use runtime::clock;

/// Every store gets this much in addition, which evens out their shares of a saturated disk.
const BYTES_MIN: u64 = 1024 * 1024;
/// A completed write raises the bound by its size, which decays with this time constant.
const QUEUE_TIME: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct WriteQueue {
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
    pub(crate) fn bytes_max(&self) -> u64 {
        BYTES_MIN + self.recent_bytes.get()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.in_flight.get() >= self.bytes_max()
    }

    pub(crate) async fn acquire(self: &Rc<Self>, bytes: u64) -> Permit {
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
        let kept = QUEUE_TIME.div_duration_f64(QUEUE_TIME + elapsed);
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
    fn the_bound_follows_what_the_disk_completes() {
        let (queue, mut now) = (WriteQueue::default(), Duration::ZERO);
        for bytes_per_ms in [1_000_000, 10_000] {
            for _ in 0..2_000 {
                now += Duration::from_millis(1);
                queue.in_flight.set(bytes_per_ms);
                queue.completed(bytes_per_ms, now);
            }
            let queue_ms = (queue.bytes_max() - BYTES_MIN) / bytes_per_ms;
            assert!((99..=101).contains(&queue_ms), "{queue_ms}");
        }
    }
}
