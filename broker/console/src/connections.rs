//! The open HTTP connections, and which one is closed to make room for a new connection or a new response. Shell.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::JoinHandle;

const CONNECTIONS_MAX: usize = 128;
/// The limit on connections bounds responses up to this size.
const SMALL_BYTES: usize = 128 << 10;

/// A flag shared with the connection's task. Its address also identifies the connection.
pub(crate) type HasRequest = Arc<AtomicBool>;

pub(crate) struct Connection {
    pub(crate) address: IpAddr,
    /// Set when the head of its request has arrived.
    pub(crate) has_request: HasRequest,
    /// The size of its response, if that is large. A connection closes once its response is sent.
    pub(crate) unread_bytes: usize,
    pub(crate) task: JoinHandle<()>,
}

pub(crate) struct Connections {
    /// Oldest first; one with a large response is as old as that response.
    open: Vec<Connection>,
    unread_bytes_max: usize,
}

impl Connections {
    pub(crate) fn new(unread_bytes_max: usize) -> Self {
        Self {
            open: Vec::new(),
            unread_bytes_max,
        }
    }

    /// A new response is always sent, so slow readers block no other client: older unread responses are
    /// evicted.
    pub(crate) fn admit_response(&mut self, has_request: &HasRequest, bytes: usize) {
        if bytes <= SMALL_BYTES {
            return;
        }
        self.open.retain(|open| !open.task.is_finished());
        let is_own = |open: &Connection| Arc::ptr_eq(&open.has_request, has_request);
        let Some(index) = self.open.iter().position(is_own) else {
            return;
        };
        let mut own = self.open.remove(index);
        own.unread_bytes = bytes;
        while let Some(index) = self.response_to_drop(&own) {
            let evicted = self.open.remove(index);
            tracing::info!(
                peer = %evicted.address,
                bytes = evicted.unread_bytes,
                "closed HTTP connection with an unread response: newer ones need the memory"
            );
            evicted.task.abort();
        }
        self.open.push(own);
    }

    /// Picks the oldest response of the address with the most unread bytes, so that a flood evicts
    /// its own responses. `None` if `new` fits.
    fn response_to_drop(&self, new: &Connection) -> Option<usize> {
        let mut unread_bytes = BTreeMap::<IpAddr, usize>::new();
        for open in self.open.iter().chain([new]) {
            *unread_bytes.entry(open.address).or_default() += open.unread_bytes;
        }
        if unread_bytes.values().sum::<usize>() <= self.unread_bytes_max {
            return None;
        }
        let all = self.open.iter().enumerate();
        all.filter(|(_, open)| open.unread_bytes > 0)
            .min_by_key(|(_, open)| Reverse(unread_bytes[&open.address]))
            .map(|(index, _)| index)
    }

    /// A new connection is always admitted, because it may be a health probe.
    pub(crate) fn admit(&mut self, connection: Connection) {
        self.open.retain(|open| !open.task.is_finished());
        if self.open.len() >= CONNECTIONS_MAX
            && let Some(index) = self.oldest_of_largest_group()
        {
            let evicted = self.open.remove(index);
            tracing::debug!(peer = %evicted.address, "closed HTTP connection to admit a new one");
            evicted.task.abort();
        }
        self.open.push(connection);
    }

    /// Connections are grouped by address and by whether they are idle, so a flood displaces only its own kind.
    fn oldest_of_largest_group(&self) -> Option<usize> {
        let mut groups = BTreeMap::new();
        for (index, open) in self.open.iter().enumerate() {
            let key = (open.address, open.has_request.load(Ordering::Relaxed));
            let (size, _oldest) = groups.entry(key).or_insert((0_usize, index));
            *size += 1;
        }
        let largest = groups
            .into_values()
            .max_by_key(|&(size, oldest)| (size, Reverse(oldest)));
        largest.map(|(_, oldest)| oldest)
    }
}
