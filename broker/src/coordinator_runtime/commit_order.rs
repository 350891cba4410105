//! Keeps the offset commits of each connection in order on their coordinator's shard. Shell.
//!
//! They arrive in order, but one may wait before it is appended: for the load, for a metadata image, or between its parts.

use std::cell::RefCell;
use std::collections::hash_map::Entry;
use std::net::SocketAddr;
use std::ops::Range;
use std::rc::Rc;

use foldhash::HashMap;
use runtime::event::Event;

#[derive(Debug, Default)]
pub(crate) struct CommitOrder {
    /// The tickets of the commits that are not appended yet, by the client's address.
    tickets: RefCell<HashMap<SocketAddr, Range<u64>>>,
    advanced: Event,
}

/// A commit's position in the order. Drop it when the commit is appended, and not before its turn.
pub(crate) struct Ticket {
    order: Rc<CommitOrder>,
    peer: SocketAddr,
    number: u64,
}

impl CommitOrder {
    pub(crate) fn ticket(self: &Rc<Self>, peer: SocketAddr) -> Ticket {
        let mut tickets = self.tickets.borrow_mut();
        let issued = tickets.entry(peer).or_default();
        issued.end += 1;
        Ticket {
            order: Rc::clone(self),
            peer,
            number: issued.end - 1,
        }
    }
}

impl Ticket {
    /// Waits until the connection's earlier commits are appended.
    pub(crate) async fn turn(&self) {
        let is_first = || self.order.tickets.borrow()[&self.peer].start >= self.number;
        self.order.advanced.until(is_first).await;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if let Entry::Occupied(mut issued) = self.order.tickets.borrow_mut().entry(self.peer) {
            issued.get_mut().start += 1;
            if issued.get().is_empty() {
                issued.remove();
            } else {
                self.order.advanced.notify();
            }
        }
    }
}
