//! Tracks this node's in-flight requests: at most one to each peer, with a backoff after a failure.
//!
//! Pure. A response is accepted only for a request that is still in flight, so a late one has no effect.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::message::Peer;

#[derive(Debug, Default)]
pub(crate) struct Calls {
    last_id: u64,
    /// The in-flight requests by id.
    in_flight: BTreeMap<u64, InFlight>,
    /// The peers in backoff, and when it ends.
    backoffs: BTreeMap<Peer, Duration>,
}

#[derive(Debug)]
struct InFlight {
    peer: Peer,
    deadline: Duration,
}

impl Calls {
    pub(crate) fn can_send(&self, peer: Peer, now: Duration) -> bool {
        let is_busy = self.in_flight.values().any(|call| call.peer == peer);
        !is_busy && !self.is_backing_off(peer, now)
    }

    /// Whether any request is in flight.
    pub(crate) fn has_in_flight(&self) -> bool {
        !self.in_flight.is_empty()
    }

    pub(crate) fn is_backing_off(&self, peer: Peer, now: Duration) -> bool {
        self.backoffs.get(&peer).is_some_and(|until| now < *until)
    }

    /// Registers a new request and returns its id.
    pub(crate) fn register(&mut self, peer: Peer, deadline: Duration) -> u64 {
        self.last_id += 1;
        self.in_flight
            .insert(self.last_id, InFlight { peer, deadline });
        self.last_id
    }

    /// Completes a request. Returns its peer if it was still in flight.
    pub(crate) fn complete(&mut self, call: u64) -> Option<Peer> {
        Some(self.in_flight.remove(&call)?.peer)
    }

    /// Sends no request to the peer before `until`.
    pub(crate) fn back_off(&mut self, peer: Peer, until: Duration) {
        self.backoffs.insert(peer, until);
    }

    /// Expires the requests whose deadline has passed, and backs off from their peers for `backoff`.
    pub(crate) fn expire(&mut self, now: Duration, backoff: Duration) {
        let backoffs = &mut self.backoffs;
        self.in_flight.retain(|_, call| {
            let has_timed_out = call.deadline <= now;
            if has_timed_out {
                backoffs.insert(call.peer, now + backoff);
            }
            !has_timed_out
        });
        backoffs.retain(|_, until| *until > now);
    }

    /// Drops all in-flight requests and backoffs, after a change of role or epoch.
    pub(crate) fn clear(&mut self) {
        self.in_flight.clear();
        self.backoffs.clear();
    }

    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let deadlines = self.in_flight.values().map(|call| call.deadline);
        deadlines.chain(self.backoffs.values().copied()).min()
    }
}
