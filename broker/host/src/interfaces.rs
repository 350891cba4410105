#![expect(unsafe_code, reason = "std cannot list network interfaces")]
//! The addresses of this machine's network interfaces. Shell.

use std::net::IpAddr;
use std::{io, ptr};

/// # Errors
/// The kernel refuses to list the interfaces.
pub fn addresses() -> io::Result<Vec<IpAddr>> {
    let mut list = ptr::null_mut();
    // SAFETY: `list` is a valid place for the result.
    if unsafe { libc::getifaddrs(&raw mut list) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let mut addresses = Vec::new();
    let mut next = list;
    // SAFETY: `next` is null or an entry of the list, which is not yet freed.
    while let Some(entry) = unsafe { next.as_ref() } {
        // SAFETY: `getifaddrs` stores null or a socket address of the size that its family needs.
        addresses.extend(unsafe { ip_address(entry.ifa_addr) });
        next = entry.ifa_next;
    }
    // SAFETY: the list comes from `getifaddrs`, and nothing refers to it any more.
    unsafe { libc::freeifaddrs(list) };
    Ok(addresses)
}

/// Whether an address is a loopback address, a wildcard address or that of an interface.
pub fn is_local(address: IpAddr) -> bool {
    address.is_loopback()
        || address.is_unspecified()
        || addresses().is_ok_and(|own| own.contains(&address))
}

/// # Safety
/// `address` is null, or points to a socket address of the size that its family needs.
unsafe fn ip_address(address: *const libc::sockaddr) -> Option<IpAddr> {
    // SAFETY: the caller guarantees the pointer.
    let family = unsafe { address.as_ref() }?.sa_family;
    match i32::from(family) {
        libc::AF_INET => {
            // SAFETY: this is the type of that family.
            let address = unsafe { address.cast::<libc::sockaddr_in>().read_unaligned() };
            Some(address.sin_addr.s_addr.to_ne_bytes().into())
        }
        libc::AF_INET6 => {
            // SAFETY: this is the type of that family.
            let address = unsafe { address.cast::<libc::sockaddr_in6>().read_unaligned() };
            Some(address.sin6_addr.s6_addr.into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_address_is_listed() {
        assert!(addresses().unwrap().contains(&[127, 0, 0, 1].into()));
    }
}
