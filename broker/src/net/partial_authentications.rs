//! The partly received requests of a shard's unauthenticated connections. Shell.
//!
//! They share a fixed amount of memory. A new request never waits for it, because its holders may never send the rest: it
//! evicts the requests that have held the most for the longest.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use runtime::event::Event;
use runtime::extent::PAGE_BYTES;

pub(crate) struct PartialAuthentications {
    bytes_max: usize,
    bytes_reserved: Cell<usize>,
    next_ticket: Cell<u64>,
    /// By ticket: the reserved bytes, and how the reader is woken when it is evicted.
    requests: RefCell<BTreeMap<u64, (usize, Rc<Event>)>>,
}

/// The room for one request; released on drop.
pub(super) struct Reservation<'a> {
    authentications: &'a PartialAuthentications,
    ticket: u64,
    eviction: Rc<Event>,
}

impl PartialAuthentications {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            bytes_reserved: Cell::new(0),
            next_ticket: Cell::new(0),
            requests: RefCell::default(),
        }
    }

    /// A request that is larger than the whole memory evicts all others.
    pub(super) fn reserve(&self, length: usize) -> Reservation<'_> {
        // the minimum bounds the number of requests, and so the search for one to evict
        let bytes = length.max(PAGE_BYTES);
        let ticket = self.next_ticket.replace(self.next_ticket.get() + 1);
        while self.bytes_reserved.get() + bytes > self.bytes_max
            && let Some(costliest) = self.costliest(ticket)
        {
            if let Some(eviction) = self.release(costliest) {
                eviction.notify();
            }
        }
        let eviction = Rc::new(Event::default());
        self.requests
            .borrow_mut()
            .insert(ticket, (bytes, Rc::clone(&eviction)));
        self.bytes_reserved.set(self.bytes_reserved.get() + bytes);
        Reservation {
            authentications: self,
            ticket,
            eviction,
        }
    }

    /// By size times age, so that neither a few large requests nor many small ones displace a recent one of ordinary size.
    fn costliest(&self, newest_ticket: u64) -> Option<u64> {
        let requests = self.requests.borrow();
        let costs = requests.iter().map(|(ticket, (bytes, _))| {
            let age = newest_ticket - *ticket;
            (age.saturating_mul(*bytes as u64), *ticket)
        });
        costs.max().map(|(_, ticket)| ticket)
    }

    fn release(&self, ticket: u64) -> Option<Rc<Event>> {
        let (bytes, eviction) = self.requests.borrow_mut().remove(&ticket)?;
        self.bytes_reserved.set(self.bytes_reserved.get() - bytes);
        Some(eviction)
    }
}

impl Reservation<'_> {
    /// Resolves when a newer request has taken the room.
    pub(super) async fn evicted(&self) {
        let is_evicted = || {
            !self
                .authentications
                .requests
                .borrow()
                .contains_key(&self.ticket)
        };
        self.eviction.until(is_evicted).await;
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.authentications.release(self.ticket);
    }
}
