//! The last two messages of the exchange, in which both sides agree on a security layer. Kafka uses none. Pure.

use crate::Error;

const NO_LAYER_BIT: u8 = 1;

/// The server's offer and the client's choice: a bit mask of layers, and a buffer size of three bytes.
pub(crate) const NO_LAYER: [u8; 4] = [NO_LAYER_BIT, 0, 0, 0];

/// Checks the peer's offer or choice. An authorization id after it is ignored, as in Kafka: only
/// the ticket names the user.
pub(crate) fn check(message: &[u8]) -> Result<(), Error> {
    match message {
        [layers, _, _, _, ..] if layers & NO_LAYER_BIT != 0 => Ok(()),
        [_, _, _, _, ..] => Err(Error::new(
            "the peer requires a SASL security layer; use TLS instead",
        )),
        _ => Err(Error::new("the security layer message is too short")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_message_that_allows_no_layer_is_accepted() {
        for message in [&NO_LAYER[..], b"\x01\x01\0\0admin@CORP", b"\x07\0\xff\xff"] {
            assert_eq!(check(message), Ok(()));
        }
        for message in [&b""[..], b"\x01\0\0", b"\0\0\0\0", b"\x04\x01\0\0"] {
            check(message).unwrap_err();
        }
    }
}
