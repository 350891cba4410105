//! The open connections that do not count toward the limits for clients. Pure.
//!
//! They are those of nodes, candidates, and former candidates that wait for a limit or are closing. A candidate has arrived
//! beyond a limit, and has not yet shown whether it is a node's.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use foldhash::{HashMap, HashSet};

const CANDIDATES_MAX: usize = 256;
/// The time in which a candidate must authenticate and send a request.
const CANDIDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// A peer may reuse its port before the end of its previous connection is reported. Of two connections with one id, at
/// most one is uncounted, and the first that ends is taken for it. The counts stay right either way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ConnectionId {
    pub(crate) listener: usize,
    pub(crate) peer: SocketAddr,
}

pub(super) struct Candidate<S> {
    pub(super) id: ConnectionId,
    /// The handle with which it can be closed.
    pub(super) socket: S,
    pub(super) accepted_at: Duration,
}

pub(super) struct Uncounted<S> {
    all: HashSet<ConnectionId>,
    /// Oldest first.
    candidates: VecDeque<Candidate<S>>,
}

impl<S> Uncounted<S> {
    pub(super) fn new() -> Self {
        Self {
            all: HashSet::default(),
            candidates: VecDeque::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns false if the id is already uncounted.
    pub(super) fn insert(&mut self, id: ConnectionId) -> bool {
        self.all.insert(id)
    }

    /// Returns whether the id was uncounted.
    pub(super) fn remove(&mut self, id: ConnectionId) -> bool {
        let was_uncounted = self.all.remove(&id);
        if was_uncounted {
            self.end_candidacy(id);
        }
        was_uncounted
    }

    /// Makes an uncounted connection a candidate. If there are too many, returns the one to close: the oldest from the
    /// address that has the most, so that a flood from one address displaces only its own connections.
    pub(super) fn add_candidate(&mut self, candidate: Candidate<S>) -> Option<Candidate<S>> {
        assert!(self.all.contains(&candidate.id), "a candidate is uncounted");
        self.candidates.push_back(candidate);
        if self.candidates.len() <= CANDIDATES_MAX {
            return None;
        }
        let addresses = || {
            self.candidates
                .iter()
                .map(|candidate| candidate.id.peer.ip())
        };
        let mut counts = HashMap::<IpAddr, usize>::default();
        for address in addresses() {
            *counts.entry(address).or_default() += 1;
        }
        let most = *counts.values().max()?;
        let position = addresses().position(|address| counts[&address] == most)?;
        self.candidates.remove(position)
    }

    /// Returns whether the connection was a candidate. It stays uncounted.
    pub(super) fn end_candidacy(&mut self, id: ConnectionId) -> bool {
        let position = self.candidates.iter().position(|other| other.id == id);
        position.and_then(|at| self.candidates.remove(at)).is_some()
    }

    /// Returns the candidates to close because they have timed out.
    pub(super) fn take_expired(&mut self, now: Duration) -> Vec<Candidate<S>> {
        let is_expired =
            |candidate: &Candidate<S>| now >= candidate.accepted_at + CANDIDATE_TIMEOUT;
        let count = self.candidates.partition_point(is_expired);
        self.candidates.drain(..count).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(host: u8, port: usize) -> ConnectionId {
        let peer = SocketAddr::from(([10, 0, 0, host], u16::try_from(port).unwrap()));
        ConnectionId { listener: 0, peer }
    }

    fn add(
        all: &mut Uncounted<()>,
        id: ConnectionId,
        accepted_at: Duration,
    ) -> Option<ConnectionId> {
        assert!(all.insert(id));
        let candidate = Candidate {
            id,
            socket: (),
            accepted_at,
        };
        all.add_candidate(candidate).map(|displaced| displaced.id)
    }

    #[test]
    fn a_flood_displaces_its_own_oldest_candidates() {
        let mut all = Uncounted::new();
        assert_eq!(add(&mut all, id(1, 0), Duration::ZERO), None);
        let flood =
            (0..=CANDIDATES_MAX).filter_map(|port| add(&mut all, id(2, port), Duration::ZERO));
        assert_eq!(Vec::from_iter(flood), [id(2, 0), id(2, 1)]);
        assert!(all.end_candidacy(id(1, 0)));
        assert!(!all.end_candidacy(id(2, 0)));
        assert!(all.remove(id(2, 0)), "it is uncounted until it has ended");
    }

    #[test]
    fn only_a_connection_that_is_still_a_candidate_times_out() {
        let mut all = Uncounted::new();
        for port in 0..3 {
            add(&mut all, id(1, port), Duration::ZERO);
        }
        add(&mut all, id(1, 3), CANDIDATE_TIMEOUT / 2);
        assert!(all.end_candidacy(id(1, 0)));
        assert!(all.remove(id(1, 1)));
        let expired = all.take_expired(CANDIDATE_TIMEOUT);
        assert!(expired.iter().map(|candidate| candidate.id).eq([id(1, 2)]));
    }
}
