//! Recognizes the protocol of a peer that does not speak Kafka's. Pure.

/// What a port speaks, judging by its response to the first request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForeignProtocol {
    #[error("this port speaks TLS, but security.protocol is neither SSL nor SASL_SSL")]
    Tls,
    #[error("this port speaks HTTP, not the Kafka protocol")]
    Http,
    #[error("this port does not speak the Kafka protocol: its response begins with \"{}\"", .0.escape_ascii())]
    Unknown([u8; 4]),
}

impl ForeignProtocol {
    /// `length` is the first four bytes of the response, read as the length of a frame.
    pub(crate) fn of_length(length: i32) -> Self {
        const TLS_ALERT: u8 = 21;
        const TLS_HANDSHAKE: u8 = 22;
        const TLS_MAJOR_VERSION: u8 = 3;
        match length.to_be_bytes() {
            [TLS_ALERT | TLS_HANDSHAKE, TLS_MAJOR_VERSION, ..] => Self::Tls,
            [b'H', b'T', b'T', b'P'] => Self::Http,
            other => Self::Unknown(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_bytes_name_the_protocol() {
        let of = |bytes: &[u8; 4]| ForeignProtocol::of_length(i32::from_be_bytes(*bytes));
        assert_eq!(of(b"\x15\x03\x03\x00"), ForeignProtocol::Tls);
        assert_eq!(of(b"HTTP"), ForeignProtocol::Http);
        assert!(of(b"SS\x1b-").to_string().ends_with(r#""SS\x1b-""#));
    }
}
