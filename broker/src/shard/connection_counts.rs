//! Connection counts by shard, listener and IP address, with which the acceptor balances and limits connections.
//!
//! Only the instance on shard 0, the acceptor, is used. It counts new connections, and the other shards notify it
//! of closed ones. Those of other nodes count only for their shard. Pure but for name lookups, its log lines and the wait for a free connection.

use std::cell::RefCell;
use std::net::{IpAddr, ToSocketAddrs};
use std::task::{Poll, Waker};

use config::effective::{Listener, Settings};
use foldhash::{HashMap, HashMapExt};

/// The configured connection limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConnectionLimits {
    total: usize,
    per_address: usize,
    overrides: HashMap<IpAddr, usize>,
    listeners: Vec<ListenerLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ListenerLimit {
    connections_max: usize,
    /// Whether the listener is exempt from the broker-wide limit.
    is_for_nodes: bool,
}

impl ConnectionLimits {
    /// Reads the limits from the broker's settings. An override for a host name applies to all of its addresses.
    pub(crate) fn new(settings: &Settings, open: &[Listener]) -> Self {
        let limits = &settings.limits;
        let of_listener = |listener| ListenerLimit {
            connections_max: settings
                .listener_limit(listener, "max.connections")
                .unwrap_or(limits.connections_max) as usize,
            is_for_nodes: settings.is_inter_node(listener),
        };
        let mut overrides = HashMap::new();
        for (host, count) in &limits.connections_per_ip_overrides {
            match (host.as_str(), 0).to_socket_addrs() {
                Ok(found) => overrides
                    .extend(found.map(|address| (address.ip().to_canonical(), *count as usize))),
                Err(error) => {
                    tracing::warn!(
                        "max.connections.per.ip.overrides: cannot resolve {host}: {error}"
                    );
                }
            }
        }
        Self {
            total: limits.connections_max as usize,
            per_address: limits.connections_per_ip_max as usize,
            overrides,
            listeners: open.iter().map(of_listener).collect(),
        }
    }

    /// Whether the address may have no connection at all, as in a deny list or outside an allow list.
    pub(crate) fn blocks(&self, address: IpAddr) -> bool {
        self.of(address) == 0
    }

    fn of(&self, address: IpAddr) -> usize {
        self.overrides
            .get(&address)
            .copied()
            .unwrap_or(self.per_address)
    }
}

/// The limit that a new connection has hit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LimitReached {
    /// The connection waits until another one ends.
    #[error("max.connections is reached")]
    Total,
    /// The connection is closed.
    #[error("max.connections.per.ip is reached")]
    Address,
}

#[derive(Debug)]
struct Counts {
    limits: ConnectionLimits,
    by_shard: Vec<usize>,
    by_listener: Vec<usize>,
    by_address: HashMap<IpAddr, usize>,
    /// The acceptors that wait for a free connection slot.
    waiting: Vec<Waker>,
}

impl Counts {
    fn has_room(&self, listener: usize) -> bool {
        let listener_limit = self.limits.listeners[listener];
        self.by_listener[listener] < listener_limit.connections_max
            && (listener_limit.is_for_nodes
                || self.by_listener.iter().sum::<usize>() < self.limits.total)
    }

    fn wake_waiting(&mut self) {
        for acceptor in self.waiting.drain(..) {
            acceptor.wake();
        }
    }
}

/// Connection counters of the broker.
#[derive(Debug)]
pub(crate) struct ConnectionCounts(RefCell<Counts>);

impl ConnectionCounts {
    pub(crate) fn new(shards: usize, limits: ConnectionLimits) -> Self {
        assert!(shards > 0, "a broker has at least one shard");
        let (by_shard, by_address) = (vec![0; shards], HashMap::new());
        Self(RefCell::new(Counts {
            by_listener: vec![0; limits.listeners.len()],
            limits,
            by_shard,
            by_address,
            waiting: Vec::new(),
        }))
    }

    pub(crate) fn limits(&self) -> ConnectionLimits {
        self.0.borrow().limits.clone()
    }

    /// See [`ConnectionLimits::blocks`].
    pub(crate) fn blocks(&self, address: IpAddr) -> bool {
        self.0.borrow().limits.blocks(address)
    }

    pub(crate) fn of_address(&self, address: IpAddr) -> usize {
        let by_address = &self.0.borrow().by_address;
        by_address.get(&address).copied().unwrap_or(0)
    }

    /// Replaces the limits. Existing connections stay open.
    pub(crate) fn set_limits(&self, limits: ConnectionLimits) {
        let counts = &mut *self.0.borrow_mut();
        counts.limits = limits;
        counts.wake_waiting();
    }

    /// Waits until both the broker and the listener are below their limits.
    pub(crate) async fn room(&self, listener: usize) {
        std::future::poll_fn(|context| {
            let counts = &mut *self.0.borrow_mut();
            if counts.has_room(listener) {
                return Poll::Ready(());
            }
            let waker = context.waker();
            if !counts.waiting.iter().any(|known| known.will_wake(waker)) {
                counts.waiting.push(waker.clone());
            }
            Poll::Pending
        })
        .await;
    }

    /// # Errors
    /// The address is at its limit.
    pub(crate) fn check_address(&self, address: IpAddr) -> Result<(), LimitReached> {
        let address = address.to_canonical();
        if self.of_address(address) >= self.0.borrow().limits.of(address) {
            return Err(LimitReached::Address);
        }
        Ok(())
    }

    /// # Errors
    /// The broker, the listener or the address is at its limit.
    pub(crate) fn check(&self, address: IpAddr, listener: usize) -> Result<(), LimitReached> {
        if !self.0.borrow().has_room(listener) {
            return Err(LimitReached::Total);
        }
        self.check_address(address)
    }

    /// Counts a connection from `address` toward the limits.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub(crate) fn count(&self, address: IpAddr, listener: usize) -> Result<(), LimitReached> {
        self.check(address, listener)?;
        let counts = &mut *self.0.borrow_mut();
        *counts.by_address.entry(address.to_canonical()).or_default() += 1;
        counts.by_listener[listener] += 1;
        Ok(())
    }

    /// Reverses [`Self::count`].
    pub(crate) fn uncount(&self, address: IpAddr, listener: usize) {
        let address = address.to_canonical();
        let counts = &mut *self.0.borrow_mut();
        let held = counts.by_address.get(&address).copied().unwrap_or(0);
        assert!(held > 0, "the connection was counted");
        counts.by_listener[listener] -= 1;
        if held == 1 {
            counts.by_address.remove(&address);
        } else {
            counts.by_address.insert(address, held - 1);
        }
        counts.wake_waiting();
    }

    /// Gives a new connection to the shard that has the fewest, and returns that shard.
    pub(crate) fn choose_shard(&self) -> usize {
        let by_shard = &mut self.0.borrow_mut().by_shard;
        let fewest = by_shard.iter().enumerate().min_by_key(|(_, count)| **count);
        let shard = fewest.map_or(0, |(shard, _)| shard);
        by_shard[shard] += 1;
        shard
    }

    /// Records that a connection moves to another shard.
    pub(crate) fn transfer(&self, from: usize, to: usize) {
        let by_shard = &mut self.0.borrow_mut().by_shard;
        assert!(by_shard[from] > 0, "every move follows an admission");
        by_shard[from] -= 1;
        by_shard[to] += 1;
    }

    /// Records that a connection of `shard` has closed.
    pub(crate) fn leave(&self, shard: usize) {
        let by_shard = &mut self.0.borrow_mut().by_shard;
        assert!(by_shard[shard] > 0, "the shard was given the connection");
        by_shard[shard] -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));
    const B: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));

    /// The steps of the acceptor for the connection of a client.
    impl ConnectionCounts {
        fn admit(&self, address: IpAddr, listener: usize) -> Result<usize, LimitReached> {
            self.count(address, listener).map(|()| self.choose_shard())
        }

        fn release(&self, shard: usize, address: IpAddr, listener: usize) {
            self.leave(shard);
            self.uncount(address, listener);
        }
    }

    fn limits(total: usize, per_address: usize, overrides: &[(IpAddr, usize)]) -> ConnectionLimits {
        ConnectionLimits {
            total,
            per_address,
            overrides: overrides.iter().copied().collect(),
            listeners: vec![
                ListenerLimit {
                    connections_max: total,
                    is_for_nodes: false,
                },
                ListenerLimit {
                    connections_max: 1,
                    is_for_nodes: true,
                },
            ],
        }
    }

    #[test]
    fn a_full_broker_admits_nodes_up_to_the_limit_of_their_listener() {
        let counts = ConnectionCounts::new(1, limits(1, 9, &[]));
        let full = Err(LimitReached::Total);
        assert_eq!(
            [0, 0, 1, 1].map(|listener| counts.admit(A, listener)),
            [Ok(0), full, Ok(0), full]
        );
    }

    #[test]
    fn connections_are_balanced_limited_and_released() {
        let counts = ConnectionCounts::new(2, limits(3, 9, &[]));
        assert_eq!(
            [counts.admit(A, 0), counts.admit(A, 0), counts.admit(B, 0)],
            [Ok(0), Ok(1), Ok(0)]
        );
        assert_eq!(counts.admit(B, 0), Err(LimitReached::Total));
        let mut room = std::pin::pin!(counts.room(0));
        let mut context = std::task::Context::from_waker(Waker::noop());
        assert!(room.as_mut().poll(&mut context).is_pending());
        counts.release(0, A, 0);
        assert!(room.as_mut().poll(&mut context).is_ready());
        counts.release(0, B, 0);
        assert_eq!(
            counts.admit(B, 0),
            Ok(0),
            "the shard with the fewest is next"
        );
    }

    #[test]
    fn an_uncounted_connection_is_balanced_but_not_limited() {
        let counts = ConnectionCounts::new(2, limits(1, 1, &[]));
        assert_eq!(counts.admit(A, 0), Ok(0));
        counts.uncount(A, 0);
        assert_eq!(counts.admit(A, 0), Ok(1));
    }

    #[test]
    fn a_moved_connection_counts_once_and_for_its_new_shard() {
        let counts = ConnectionCounts::new(2, limits(2, 9, &[]));
        assert_eq!(counts.admit(A, 0), Ok(0));
        counts.transfer(0, 1);
        assert_eq!(counts.admit(A, 0), Ok(0));
        assert_eq!(counts.admit(A, 0), Err(LimitReached::Total));
        counts.release(1, A, 0);
        assert_eq!(counts.admit(A, 0), Ok(1));
    }

    #[test]
    fn an_address_has_its_own_bound_also_in_its_ipv6_form() {
        let counts = ConnectionCounts::new(1, limits(9, 1, &[(B, 2)]));
        assert_eq!(counts.admit(A, 0), Ok(0));
        let IpAddr::V4(a) = A else { unreachable!() };
        assert_eq!(
            counts.admit(a.to_ipv6_mapped().into(), 0),
            Err(LimitReached::Address)
        );
        assert_eq!([counts.admit(B, 0), counts.admit(B, 0)], [Ok(0), Ok(0)]);
        assert_eq!(counts.admit(B, 0), Err(LimitReached::Address));
        counts.release(0, A, 0);
        assert_eq!(counts.admit(A, 0), Ok(0));
        counts.set_limits(limits(9, 5, &[]));
        assert_eq!(counts.admit(B, 0), Ok(0), "a raised bound counts at once");
    }
}
