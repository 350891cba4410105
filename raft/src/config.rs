//! The configuration of one node.
//!
//! Pure.

use std::time::Duration;

use crate::quorum::Voter;

/// The settings of one node. Names and defaults follow Kafka's `controller.quorum.*`.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node's identity and endpoints, as advertised to the others.
    pub own: Voter,
    /// The minimum election timeout. The actual timeout is random, and less than twice this.
    pub election_timeout: Duration,
    /// A follower that gets no response from its leader for this long looks for a new one.
    pub fetch_timeout: Duration,
    /// The maximum backoff before an election, for example for a voter that is not a resigned leader's first successor.
    pub election_backoff_max: Duration,
    /// A request without a response fails after this time.
    pub request_timeout: Duration,
    /// The backoff before a request is sent again to a peer that did not respond.
    pub retry_backoff: Duration,
    /// How long a leader may hold a fetch when it has no new data.
    pub fetch_wait: Duration,
    /// A leader rejects appends while it has more than this many uncommitted bytes.
    pub uncommitted_bytes_max: usize,
    /// The maximum size of a snapshot that is fetched from a leader.
    pub snapshot_bytes_max: usize,
}

impl Config {
    /// Kafka's defaults.
    #[must_use]
    pub fn new(own: Voter) -> Self {
        Self {
            own,
            election_timeout: Duration::from_secs(1),
            fetch_timeout: Duration::from_secs(2),
            election_backoff_max: Duration::from_secs(1),
            request_timeout: Duration::from_secs(2),
            retry_backoff: Duration::from_millis(20),
            fetch_wait: Duration::from_millis(500),
            uncommitted_bytes_max: 64 << 20,
            snapshot_bytes_max: 1 << 30,
        }
    }
}

/// The source of randomness for election timeouts. The shell injects it, so that a simulation is reproducible.
pub trait RandomSource: std::fmt::Debug {
    /// The next number, uniform over all of `u64`.
    fn next_u64(&mut self) -> u64;
}
