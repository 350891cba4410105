//! A pool of request memory on one shard. Memory is charged before it is used. Shell.
//!
//! Small bodies that arrived completely have their own budget, so that partly sent requests cannot block them. The
//! others are charged as their bytes arrive, not for their announced length. When incomplete bodies hold the whole
//! budget, one of them may exceed it. That breaks the deadlock, at the cost of at most one extra request.
//! A body that is too large for a shard is charged to the broker's pool instead (`net::broker_memory`).

use std::cell::Cell;

use futures_lite::future;

use crate::net::broker_memory::BrokerPermit;
use crate::shard::semaphore::{Permit, Semaphore};

/// The fraction of the memory that is reserved for small bodies.
const SMALL_PART: usize = 8;
/// The fraction of the memory that decoded requests may take in addition.
const DECODED_PART: usize = 4;
/// A request that keeps no more than this needs no overdraft for it.
const UNCHARGED_BYTES_MAX: usize = 256 << 10;

/// The budgets of one pool.
#[derive(Debug)]
pub(crate) struct RequestMemory {
    small: Semaphore,
    large: Semaphore,
    /// A single permit to exceed the `large` budget.
    overdraft: Semaphore,
    pub(crate) decoded: Semaphore,
    /// The oldest waiter at the previous check.
    previous_waiter: Cell<Option<u64>>,
}

/// The memory charged for one request, released on drop.
#[derive(Debug)]
pub(crate) struct Charge {
    bytes: Permit,
    overdraft: Option<Permit>,
    of_broker: Option<BrokerPermit>,
}

impl Charge {
    fn of(bytes: Permit) -> Self {
        Self {
            bytes,
            overdraft: None,
            of_broker: None,
        }
    }

    pub(crate) fn add_broker_memory(&mut self, permit: BrokerPermit) {
        self.of_broker = Some(permit);
    }

    pub(crate) fn is_of_broker(&self) -> bool {
        self.of_broker.is_some()
    }

    /// Releases what exceeds `bytes`.
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        if bytes <= self.bytes.bytes().max(UNCHARGED_BYTES_MAX) {
            self.overdraft = None;
            self.of_broker = None;
        }
        self.bytes.shrink_to(bytes);
    }
}

impl RequestMemory {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let small = bytes_max / SMALL_PART;
        Self {
            small: Semaphore::new(small),
            large: Semaphore::new(bytes_max - small),
            overdraft: Semaphore::new(1),
            decoded: Semaphore::new(bytes_max / DECODED_PART),
            previous_waiter: Cell::new(None),
        }
    }

    /// Charges a small body that has arrived completely.
    pub(crate) async fn small(&self, bytes: usize) -> Charge {
        Charge::of(self.small.acquire(bytes).await)
    }

    /// Charges the first part of an incomplete body.
    pub(crate) async fn part(&self, bytes: usize) -> Charge {
        Charge::of(self.large.acquire(bytes).await)
    }

    /// Charges a further part of an incomplete body.
    pub(crate) async fn grow(&self, charge: &mut Charge, bytes: usize) {
        if charge.overdraft.is_some() {
            return;
        }
        let within = async { Ok(self.large.acquire(bytes).await) };
        let overdraft = async { Err(self.overdraft.acquire(1).await) };
        match future::or(within, overdraft).await {
            Ok(more) => charge.bytes.join(more),
            Err(turn) => charge.overdraft = Some(turn),
        }
    }

    /// Whether the same request has waited for memory since the last call.
    pub(crate) fn is_stuck(&self) -> bool {
        let waiter = self.large.first_waiter();
        let before = self.previous_waiter.replace(waiter);
        waiter.is_some() && waiter == before
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.small.used_bytes() + self.large.used_bytes() + self.decoded.used_bytes()
    }

    /// Waits until a body waits for memory.
    pub(crate) async fn contended(&self) {
        future::or(self.small.contended(), self.large.contended()).await;
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    fn now<F: Future>(future: F) -> Option<F::Output> {
        match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(value) => Some(value),
            Poll::Pending => None,
        }
    }

    #[test]
    fn a_charge_that_shrinks_releases_its_bytes_and_its_overdraft() {
        let memory = RequestMemory::new(800);
        let mut first = now(memory.part(700)).unwrap();
        now(memory.grow(&mut first, 100)).unwrap();
        first.shrink_to(10);
        assert!(now(memory.part(691)).is_none());
        let mut second = now(memory.part(690)).unwrap();
        assert!(now(memory.grow(&mut second, 100)).is_some());
    }

    #[test]
    fn large_bodies_leave_room_for_small_ones() {
        let memory = RequestMemory::new(800);
        let all = now(memory.part(700)).unwrap();
        assert!(now(memory.part(1)).is_none());
        assert!(now(memory.small(100)).is_some());
        drop(all);
        assert!(now(memory.part(700)).is_some());
    }

    #[test]
    fn memory_is_stuck_when_one_request_waits_across_two_checks() {
        let memory = RequestMemory::new(800);
        let held = now(memory.part(700)).unwrap();
        let mut waits = pin!(memory.part(1));
        let mut context = Context::from_waker(Waker::noop());
        assert!(waits.as_mut().poll(&mut context).is_pending());
        assert_eq!([memory.is_stuck(), memory.is_stuck()], [false, true]);
        drop(held);
        assert!(waits.as_mut().poll(&mut context).is_ready());
        assert!(!memory.is_stuck());
    }

    #[test]
    fn bodies_that_hold_everything_do_not_wait_for_each_other_for_ever() {
        let memory = RequestMemory::new(800);
        let mut first = now(memory.part(350)).unwrap();
        let mut second = now(memory.part(350)).unwrap();
        assert!(
            now(memory.grow(&mut first, 100)).is_some(),
            "the first goes beyond"
        );
        assert!(now(memory.grow(&mut first, 100)).is_some());
        assert!(
            now(memory.grow(&mut second, 100)).is_none(),
            "only one does"
        );
        drop(first);
        assert!(now(memory.grow(&mut second, 100)).is_some());
    }
}
