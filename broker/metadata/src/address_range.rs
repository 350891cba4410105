//! CIDR ranges in the host field of ACLs. Pure.
//!
//! The parser accepts the spellings that Kafka accepts, such as leading zeros and brackets, which Rust's parsers
//! reject. Otherwise a deny ACL that a Kafka controller has stored would match no client here.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Why the host of an ACL is not a valid range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RangeError {
    #[error("expected an IP address, a slash and a prefix length")]
    Malformed,
    #[error("the prefix length is not between 0 and {max}")]
    PrefixLength { max: u32 },
    #[error("write an IPv4-mapped range as an IPv4 range")]
    Mapped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    network: IpAddr,
    prefix_length: u32,
}

impl AddressRange {
    /// Whether the host of an ACL is meant as a range.
    pub fn is_range(host: &str) -> bool {
        host.contains('/')
    }

    /// Bits of the address beyond the prefix are ignored.
    ///
    /// # Errors
    /// The text is not an IPv4 or IPv6 range.
    pub fn parse(host: &str) -> Result<Self, RangeError> {
        let (address, length) = host.split_once('/').ok_or(RangeError::Malformed)?;
        let (network, prefix_length, max) = if address.contains(':') {
            let network = parse_ipv6(address).map(IpAddr::V6);
            (network, length.parse().ok(), Ipv6Addr::BITS)
        } else {
            let network = parse_ipv4(address).map(IpAddr::V4);
            (network, parse_digits(length, 2), Ipv4Addr::BITS)
        };
        let (network, prefix_length) = network.zip(prefix_length).ok_or(RangeError::Malformed)?;
        if prefix_length > max {
            return Err(RangeError::PrefixLength { max });
        }
        if network.to_canonical() != network {
            return Err(RangeError::Mapped);
        }
        Ok(Self {
            network,
            prefix_length,
        })
    }

    /// An IPv4-mapped address counts as IPv4. A range contains no address of the other family.
    pub fn contains(self, address: IpAddr) -> bool {
        let common_bits = match (self.network, address.to_canonical()) {
            (IpAddr::V4(network), IpAddr::V4(address)) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros()
            }
            (IpAddr::V6(network), IpAddr::V6(address)) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros()
            }
            _ => return false,
        };
        common_bits >= self.prefix_length
    }
}

fn parse_digits(text: &str, digits_max: usize) -> Option<u32> {
    let is_number = text.len() <= digits_max && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_number)
}

/// An octet with leading zeros is decimal.
fn parse_ipv4(text: &str) -> Option<Ipv4Addr> {
    let mut parts = text.split('.');
    let mut octets = [0; 4];
    for octet in &mut octets {
        *octet = u8::try_from(parse_digits(parts.next()?, 3)?).ok()?;
    }
    parts.next().is_none().then_some(octets.into())
}

/// Brackets and a zone id are ignored.
fn parse_ipv6(text: &str) -> Option<Ipv6Addr> {
    let bracketed = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let text = bracketed.unwrap_or(text);
    let address = text.split_once('%').map_or(text, |(address, _)| address);
    address.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_contains_its_first_and_last_address_and_no_other_family() {
        for (range, address, is_inside) in [
            ("10.1.2.0/24", "10.1.2.0", true),
            ("10.1.2.0/24", "10.1.2.255", true),
            ("10.1.2.0/24", "10.1.3.0", false),
            ("10.1.2.0/24", "10.1.1.255", false),
            ("10.1.2.77/24", "::ffff:10.1.2.3", true),
            ("010.001.2.3/08", "10.9.9.9", true),
            ("10.1.2.3/32", "10.1.2.3", true),
            ("10.1.2.3/32", "10.1.2.2", false),
            ("0.0.0.0/0", "255.255.255.255", true),
            ("0.0.0.0/0", "::1", false),
            ("::/0", "::ffff:10.1.2.3", false),
            ("2001:db8::/32", "2001:db8:ffff::1", true),
            ("2001:db8::/32", "2001:db9::", false),
            ("[::1]/128", "::1", true),
            ("fe80::%1/10", "fe80::7", true),
        ] {
            let parsed = AddressRange::parse(range).unwrap();
            let contains = parsed.contains(address.parse().unwrap());
            assert_eq!(contains, is_inside, "{address} in {range}");
        }
    }

    #[test]
    fn invalid_ranges_are_rejected() {
        let error = |text| AddressRange::parse(text).unwrap_err();
        assert_eq!(error("10.0.0.0/33"), RangeError::PrefixLength { max: 32 });
        assert_eq!(error("::/129"), RangeError::PrefixLength { max: 128 });
        assert_eq!(error("::ffff:10.0.0.0/104"), RangeError::Mapped);
        for text in [
            "/",
            "10.0.0.0",
            "10.0.0.0/",
            "10.0.0/8",
            "10.0.0.0.0/8",
            "256.0.0.0/8",
            "10.0.0.0/+8",
            "10.0.0.0/8/8",
            "example.com/8",
            ":::/8",
            "::/-1",
        ] {
            assert_eq!(error(text), RangeError::Malformed, "{text}");
        }
    }
}
