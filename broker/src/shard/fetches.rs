//! The state shared by the fetches of one shard. Shell.

use std::cell::RefCell;

use config::effective::Limits;

use crate::partition::watches::Watches;
use crate::shard::fetch_sessions::FetchSessions;

pub(crate) struct Fetches {
    pub(crate) sessions: RefCell<FetchSessions>,
    /// Delayed fetches that wait for a high watermark to advance.
    pub(crate) watches: Watches,
}

impl Fetches {
    pub(crate) fn new(limits: &Limits, shard: usize, shards: usize) -> Self {
        // The session limit is divided among the shards.
        let sessions_max = limits.fetch_sessions_max as usize / shards + 1;
        Self {
            sessions: RefCell::new(FetchSessions::new(sessions_max, shard, shards)),
            watches: Default::default(),
        }
    }
}
