//! The open HTTP connections, and which one is closed to make room for a new one. Shell.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::JoinHandle;

const CONNECTIONS_MAX: usize = 128;

pub(crate) struct Connection {
    pub(crate) address: IpAddr,
    /// Set when the head of its request has arrived.
    pub(crate) has_request: Arc<AtomicBool>,
    pub(crate) task: JoinHandle<()>,
}

/// Oldest first.
#[derive(Default)]
pub(crate) struct Connections(Vec<Connection>);

impl Connections {
    /// A new connection is always admitted, because it may be a health probe.
    pub(crate) fn admit(&mut self, connection: Connection) {
        self.0.retain(|open| !open.task.is_finished());
        if self.0.len() >= CONNECTIONS_MAX
            && let Some(index) = self.oldest_of_largest_group()
        {
            let evicted = self.0.remove(index);
            tracing::debug!(peer = %evicted.address, "closed HTTP connection to admit a new one");
            evicted.task.abort();
        }
        self.0.push(connection);
    }

    /// Connections are grouped by address and by whether they are idle, so a flood displaces only its own kind.
    fn oldest_of_largest_group(&self) -> Option<usize> {
        let mut groups = BTreeMap::new();
        for (index, open) in self.0.iter().enumerate() {
            let key = (open.address, open.has_request.load(Ordering::Relaxed));
            let (size, _oldest) = groups.entry(key).or_insert((0_usize, index));
            *size += 1;
        }
        let largest = groups
            .into_values()
            .max_by_key(|&(size, oldest)| (size, std::cmp::Reverse(oldest)));
        largest.map(|(_, oldest)| oldest)
    }
}
