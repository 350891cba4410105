//! Resolves the host names of other nodes on separate threads, because a name server may take seconds. Shell.
//!
//! Concurrent callers share one lookup for each name, so a name whose lookup hangs occupies one thread.
#![expect(
    clippy::disallowed_types,
    reason = "locked only when a connection is opened"
)]

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_channel::Sender;
use runtime::thread_pool::ThreadPool;

/// The callers that wait for each name.
type Lookups = BTreeMap<String, Vec<Sender<io::Result<Vec<SocketAddr>>>>>;

pub static THREADS: ThreadPool = ThreadPool::new("resolver", 32);
static LOOKUPS: Mutex<Lookups> = Mutex::new(BTreeMap::new());

fn lookups() -> MutexGuard<'static, Lookups> {
    LOOKUPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the addresses of a host, at least one, in the order in which to try them.
///
/// # Errors
/// The name is not known, or has no address.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let (caller, result) = async_channel::bounded(1);
    let is_first = {
        let mut lookups = lookups();
        let callers = lookups.entry(host.to_owned()).or_default();
        callers.push(caller);
        callers.len() == 1
    };
    if is_first {
        let host = host.to_owned();
        THREADS.submit(move || look_up(&host));
    }
    let mut addresses = result.recv().await.map_err(io::Error::other)??;
    for address in &mut addresses {
        address.set_port(port);
    }
    match addresses.is_empty() {
        true => Err(io::ErrorKind::NotFound.into()),
        false => Ok(addresses),
    }
}

fn look_up(host: &str) {
    let found = (host, 0).to_socket_addrs().map(Vec::from_iter);
    let callers = lookups().remove(host);
    for caller in callers.unwrap_or_default() {
        let copy = found.as_ref().cloned();
        let copy = copy.map_err(|error| io::Error::new(error.kind(), error.to_string()));
        drop(caller.try_send(copy)); // the caller may have been cancelled
    }
}
