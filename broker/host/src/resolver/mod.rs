//! Resolves the host names of other nodes on separate threads, because a name server may take seconds. Shell.
//!
//! All threads share one lookup for each name, so a name whose lookup hangs occupies one thread. They also share its
//! result, for as long as `cache` allows.
#![expect(
    clippy::disallowed_types,
    reason = "locked only when a connection is opened"
)]

mod cache;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_channel::Sender;
use runtime::clock;
use runtime::thread_pool::ThreadPool;

use self::cache::{Cache, Found};

struct Names {
    cache: Cache,
    /// The lookups in progress, each with the callers that wait for it.
    lookups: BTreeMap<String, Vec<Sender<Found>>>,
}

pub static THREADS: ThreadPool = ThreadPool::new("resolver", 32);
static NAMES: Mutex<Names> = Mutex::new(Names {
    cache: Cache::new(),
    lookups: BTreeMap::new(),
});

fn names() -> MutexGuard<'static, Names> {
    NAMES.lock().unwrap_or_else(PoisonError::into_inner)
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
    request(host, Some(caller));
    let found = result.recv().await.map_err(io::Error::other)?;
    let mut addresses = found.map_err(io::Error::other)?;
    for address in &mut addresses {
        address.set_port(port);
    }
    Ok(addresses)
}

/// Reports whether a connection to an address from [`resolve`] has reached the expected node.
pub fn report_connection(host: &str, address: SocketAddr, is_reachable: bool) {
    names().cache.report(host, address.ip(), is_reachable);
}

/// Whether the host had this address at its latest lookup. It does not wait, but renews an expired result for later calls.
pub fn is_known_address(host: &str, address: IpAddr) -> bool {
    if let Ok(literal) = host.parse::<IpAddr>() {
        return literal.to_canonical() == address;
    }
    request(host, None);
    names().cache.contains(host, address)
}

/// Sends the current result to the caller. Without one, joins the lookup in progress or starts one.
fn request(host: &str, caller: Option<Sender<Found>>) {
    let mut names = names();
    if let Some(found) = names.cache.current(host, clock::monotonic()) {
        reply(caller, found);
    } else if let Some(callers) = names.lookups.get_mut(host) {
        callers.extend(caller);
    } else {
        let host = host.to_owned();
        names.lookups.insert(host.clone(), Vec::from_iter(caller));
        drop(names);
        THREADS.submit(move || look_up(&host));
    }
}

fn look_up(host: &str) {
    let found = match (host, 0).to_socket_addrs().map(Vec::from_iter) {
        Ok(addresses) if addresses.is_empty() => Err("the name has no address".to_owned()),
        found => found.map_err(|error| error.to_string()),
    };
    let mut names = names();
    names.cache.insert(host, found.clone(), clock::monotonic());
    let callers = names.lookups.remove(host);
    drop(names);
    reply(callers.unwrap_or_default(), &found);
}

fn reply(callers: impl IntoIterator<Item = Sender<Found>>, found: &Found) {
    for caller in callers {
        drop(caller.try_send(found.clone())); // the caller may have been cancelled
    }
}
