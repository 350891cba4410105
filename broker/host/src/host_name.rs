#![expect(
    unsafe_code,
    reason = "the name of an address has no safe interface in std"
)]
//! Resolves this machine's host name and those of its peers. Shell.

use std::ffi::{CStr, c_char};
use std::fs;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::OnceLock;

use socket2::SockAddr;

/// The fully qualified name if the system knows it, like Java's `getCanonicalHostName`: in a pod
/// `kafka-0.kafka.prod.svc.cluster.local`, not `kafka-0`. The result is cached. An unresponsive name server makes
/// the first call slow.
pub fn canonical() -> String {
    static NAME: OnceLock<String> = OnceLock::new();
    let name = NAME.get_or_init(|| {
        let own = kernel_host_name();
        let found = lookup(&own);
        chosen(own, found)
    });
    name.clone()
}

/// As Java's `getHostName`: a name stays as it is, and an address becomes its name if it has one. May block.
pub fn of_peer(host: &str) -> String {
    let name = host.parse::<IpAddr>().ok().and_then(|_| lookup(host));
    name.unwrap_or_else(|| host.to_owned())
}

fn kernel_host_name() -> String {
    let name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    match name.trim() {
        "" | "(none)" => "localhost".to_owned(),
        name => name.to_owned(),
    }
}

/// Prefers the resolved name, unless it is a `localhost` alias, which other machines cannot use.
fn chosen(own: String, found: Option<String>) -> String {
    let found = found.map(|name| name.trim_end_matches('.').to_owned());
    found
        .filter(|name| !name.is_empty() && !name.contains("localhost"))
        .unwrap_or(own)
}

/// The reverse lookup of the host's first address, if that name resolves back to the address.
fn lookup(host: &str) -> Option<String> {
    let addresses: Vec<SocketAddr> = (host, 0).to_socket_addrs().ok()?.collect();
    let version_4 = addresses.iter().find(|address| address.is_ipv4());
    let address = version_4.or_else(|| addresses.first())?;
    let name = name_of(address)?;
    let mut back = (name.as_str(), 0).to_socket_addrs().ok()?;
    back.any(|other| other.ip() == address.ip()).then_some(name)
}

fn name_of(address: &SocketAddr) -> Option<String> {
    const NAME_BYTES_MAX: u32 = 1025; // NI_MAXHOST
    let address = SockAddr::from(*address);
    let mut name = [0; NAME_BYTES_MAX as usize];
    // SAFETY: `address` is a valid socket address of that length, `name` has room for that many
    // bytes, and no service is asked for.
    let code = unsafe {
        libc::getnameinfo(
            address.as_ptr().cast(),
            address.len(),
            name.as_mut_ptr().cast::<c_char>(),
            NAME_BYTES_MAX,
            std::ptr::null_mut(),
            0,
            libc::NI_NAMEREQD,
        )
    };
    let name: &[u8; NAME_BYTES_MAX as usize] = &name;
    let name = CStr::from_bytes_until_nul(name).ok()?;
    (code == 0).then(|| name.to_str().ok().map(str::to_owned))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_canonical_name_is_used_unless_it_is_local() {
        let chosen = |found: &str| chosen("kafka-0".to_owned(), Some(found.to_owned()));
        let whole = "kafka-0.kafka.prod.svc.cluster.local";
        assert_eq!(chosen(whole), whole);
        assert_eq!(chosen("box.example."), "box.example");
        assert_eq!(chosen("localhost"), "kafka-0");
        assert_eq!(super::chosen("kafka-0".to_owned(), None), "kafka-0");
    }

    #[test]
    fn this_machine_has_a_name_and_localhost_an_address() {
        assert!(!canonical().is_empty());
        assert_eq!(lookup("no-such-host.invalid"), None);
        let local = SocketAddr::from(([127, 0, 0, 1], 0));
        assert!(name_of(&local).is_none_or(|name| !name.is_empty()));
    }
}
