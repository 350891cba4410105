//! The syntax of alternative names and of the names in constraints, as Java parses them. Pure.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use x509_parser::extensions::GeneralName;

const IPV4_CHARS_MAX: usize = 15;

/// For an alternative name.
pub(super) fn is_well_formed(name: &GeneralName<'_>) -> bool {
    match name {
        GeneralName::IPAddress(address) => matches!(address.len(), 4 | 16),
        GeneralName::RFC822Name(address) => {
            let domain = address.split_once('@').map_or(*address, |parts| parts.1);
            !matches!(domain, "" | ".")
        }
        GeneralName::URI(uri) => is_uri(uri),
        GeneralName::Invalid(..) | GeneralName::X400Address(_) => false,
        GeneralName::DNSName(_)
        | GeneralName::OtherName(..)
        | GeneralName::DirectoryName(_)
        | GeneralName::EDIPartyName(_)
        | GeneralName::RegisteredID(_) => true,
    }
}

/// For the base of a subtree, where an address has a mask and a URI is only a host or a domain.
pub(super) fn is_well_formed_base(base: &GeneralName<'_>) -> bool {
    if let GeneralName::IPAddress(network) = base {
        matches!(network.len(), 8 | 32)
    } else if let GeneralName::URI(host) = base {
        resembles_host(host.strip_prefix('.').unwrap_or(host))
    } else {
        is_well_formed(base)
    }
}

/// A wildcard does not.
pub(super) fn resembles_host(name: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || c == '-';
    name.split('.')
        .all(|label| !label.is_empty() && !label.starts_with('-') && label.chars().all(is_legal))
}

/// Includes the short forms of IPv4, whose last number fills the remaining bytes: `10.1` is 10.0.0.1.
pub(super) fn parse_address(text: &str) -> Option<IpAddr> {
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(address.to_canonical());
    }
    if text.len() > IPV4_CHARS_MAX || text.contains('+') {
        return None;
    }
    let mut numbers = text.split('.');
    let mut octets = numbers.next_back()?.parse::<u32>().ok()?.to_be_bytes();
    for (index, number) in numbers.enumerate() {
        let unused = octets[..3].get_mut(index).filter(|octet| **octet == 0)?;
        *unused = number.parse().ok()?;
    }
    Some(octets.into())
}

/// `None` unless the authority has the form `user@host:port`, in which only the host is required.
pub(super) fn uri_host(uri: &str) -> Option<&str> {
    let rest = uri.split_once(':')?.1.strip_prefix("//")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let server = authority.split_once('@').map_or(authority, |parts| parts.1);
    let with_port = server.rsplit_once(':').filter(|_| !server.ends_with(']'));
    let (host, port) = with_port.unwrap_or((server, ""));
    let is_port = port.is_empty() || (!port.starts_with(['+', '-']) && port.parse::<i32>().is_ok());
    let is_host = if let Some(address) = host.strip_prefix('[') {
        address.strip_suffix(']')?.parse::<Ipv6Addr>().is_ok()
    } else {
        let name = host.strip_suffix('.').unwrap_or(host);
        let top_level = name.rsplit_once('.').map(|parts| parts.1);
        let is_name = resembles_host(name)
            && !name.split('.').any(|label| label.ends_with('-'))
            && top_level.is_none_or(|label| label.starts_with(char::is_alphabetic));
        is_name || host.parse::<Ipv4Addr>().is_ok()
    };
    (is_host && is_port).then_some(host)
}

/// An absolute URI of RFC 2396.
fn is_uri(uri: &str) -> bool {
    let Some((scheme, rest)) = uri.split_once(':') else {
        return false;
    };
    let is_scheme_char = |c: char| c.is_ascii_alphanumeric() || "+-.".contains(c);
    let is_legal = |c: char| c.is_ascii_graphic() && !"\"<>\\^`{|}".contains(c);
    let is_escape = |after: &str| after.bytes().take_while(u8::is_ascii_hexdigit).count() >= 2;
    let host = uri_host(uri).unwrap_or_default();
    // Before the query, brackets may only enclose an IPv6 address.
    let hierarchy = rest.split(['?', '#']).next().unwrap_or_default();
    let brackets = |text: &str| text.matches(['[', ']']).count();
    scheme.starts_with(char::is_alphabetic)
        && scheme.chars().all(is_scheme_char)
        && rest.chars().all(is_legal)
        && rest.split('%').skip(1).all(is_escape)
        && rest.matches('#').count() <= 1
        && !(rest.is_empty() || rest.starts_with('#') || rest == "//" || host.ends_with('.'))
        && (!rest.starts_with('/') || brackets(hierarchy) == brackets(host))
}
