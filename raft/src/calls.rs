//! Tracks this node's in-flight requests: at most one to each peer, with a backoff after a failure.
//!
//! Pure. A response is accepted only for a request that is still in flight, so a late one has no effect.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::message::Peer;

#[derive(Debug, Default)]
pub(crate) struct Calls {
    last: u64,
    /// The in-flight requests by id, each with its peer and deadline.
    open: BTreeMap<u64, (Peer, Duration)>,
    /// The peers in backoff, and when it ends.
    pauses: BTreeMap<Peer, Duration>,
}

impl Calls {
    pub(crate) fn may_ask(&self, peer: Peer, now: Duration) -> bool {
        let is_paused = self.pauses.get(&peer).is_some_and(|until| now < *until);
        !is_paused && self.open.values().all(|(asked, _)| *asked != peer)
    }

    /// Whether any request is in flight.
    pub(crate) fn is_any_open(&self) -> bool {
        !self.open.is_empty()
    }

    pub(crate) fn is_paused(&self, peer: Peer, now: Duration) -> bool {
        self.pauses.get(&peer).is_some_and(|until| now < *until)
    }

    /// Registers a new request and returns its id.
    pub(crate) fn open(&mut self, peer: Peer, until: Duration) -> u64 {
        self.last += 1;
        self.open.insert(self.last, (peer, until));
        self.last
    }

    /// Completes a request. Returns its peer if it was still in flight.
    pub(crate) fn close(&mut self, call: u64) -> Option<Peer> {
        let (peer, _) = self.open.remove(&call)?;
        Some(peer)
    }

    /// Sends no request to the peer before `until`.
    pub(crate) fn pause(&mut self, peer: Peer, until: Duration) {
        self.pauses.insert(peer, until);
    }

    /// Expires the requests whose deadline has passed, and backs off from their peers for `pause`.
    pub(crate) fn expire(&mut self, now: Duration, pause: Duration) {
        let pauses = &mut self.pauses;
        self.open.retain(|_, (peer, until)| {
            if *until <= now {
                pauses.insert(*peer, now + pause);
            }
            *until > now
        });
        pauses.retain(|_, until| *until > now);
    }

    /// Drops all in-flight requests and backoffs, after a change of role or epoch.
    pub(crate) fn forget(&mut self) {
        self.open.clear();
        self.pauses.clear();
    }

    pub(crate) fn next_due(&self) -> Option<Duration> {
        let open = self.open.values().map(|(_, until)| *until);
        open.chain(self.pauses.values().copied()).min()
    }
}
