//! Splits `host:port`. Pure. Each caller decides what an empty host means, and words its own errors.

/// The two parts of `host:port`, as they were written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawAddress<'a> {
    pub host: &'a str,
    pub port: &'a str,
}

impl<'a> RawAddress<'a> {
    /// Splits at the last colon, because an IPv6 address has colons of its own.
    pub fn split(text: &'a str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        Some(Self { host, port })
    }

    /// Removes the whitespace around both parts.
    pub(crate) fn trim(self) -> Self {
        Self {
            host: self.host.trim(),
            port: self.port.trim(),
        }
    }

    /// The host without the brackets of an IPv6 address, or `None` if the closing bracket is missing.
    pub fn strict_host(self) -> Option<&'a str> {
        match self.host.strip_prefix('[') {
            Some(inner) => inner.strip_suffix(']'),
            None => Some(self.host),
        }
    }

    /// The host without any brackets around it, whether or not they match.
    pub fn lenient_host(self) -> &'a str {
        self.host.trim_matches(['[', ']'])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_follows_the_last_colon() {
        let address = RawAddress::split("[::1]:9092").unwrap();
        assert_eq!((address.strict_host(), address.port), (Some("::1"), "9092"));
        assert_eq!(RawAddress::split("localhost"), None);
    }

    #[test]
    fn only_a_lenient_host_may_lack_its_closing_bracket() {
        let address = RawAddress::split("[::1:9092").unwrap();
        assert_eq!(address.strict_host(), None);
        assert_eq!(address.lenient_host(), "::1");
    }
}
