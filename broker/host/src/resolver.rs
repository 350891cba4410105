//! Resolves the host names of other nodes on a separate thread, because a name server may take seconds. Shell.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::thread;

/// Returns the addresses of a host, at least one, in the order in which to try them.
///
/// # Errors
/// The name is not known, or has no address.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let (found, addresses) = async_channel::bounded(1);
    let host = host.to_owned();
    let look_up = move || {
        let lookup = (host.as_str(), port)
            .to_socket_addrs()
            .map(Iterator::collect);
        drop(found.try_send(lookup)); // the caller may have been cancelled
    };
    thread::Builder::new()
        .name("resolver".into())
        .spawn(look_up)?;
    let answer: io::Result<Vec<SocketAddr>> = addresses
        .recv()
        .await
        .unwrap_or_else(|_| Err(io::ErrorKind::Interrupted.into()));
    answer.and_then(|addresses| match addresses.is_empty() {
        true => Err(io::ErrorKind::NotFound.into()),
        false => Ok(addresses),
    })
}
