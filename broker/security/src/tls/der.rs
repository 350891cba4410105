//! A minimal DER encoder. Pure.

pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
/// `[0] EXPLICIT`.
pub(crate) const CONTEXT_0: u8 = 0xa0;

/// Encodes an element with this tag and the concatenated contents.
pub(crate) fn element(tag: u8, contents: &[&[u8]]) -> Vec<u8> {
    const LONG_FORM: usize = 0x80;
    let bytes: usize = contents.iter().map(|content| content.len()).sum();
    let mut element = vec![tag];
    match u8::try_from(bytes) {
        Ok(short) if bytes < LONG_FORM => element.push(short),
        _ => {
            let length = bytes.to_be_bytes();
            let zeros = length.iter().take_while(|byte| **byte == 0).count();
            #[expect(clippy::cast_possible_truncation, reason = "eight bytes at most")]
            element.push((LONG_FORM + length.len() - zeros) as u8);
            element.extend_from_slice(&length[zeros..]);
        }
    }
    contents
        .iter()
        .for_each(|content| element.extend_from_slice(content));
    element
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_take_as_many_bytes_as_they_need() {
        assert_eq!(element(4, &[b"ab", b"c"]), b"\x04\x03abc");
        assert_eq!(element(4, &[&[0; 127]])[..2], [4, 127]);
        assert_eq!(element(4, &[&[0; 128]])[..3], [4, 0x81, 128]);
        assert_eq!(element(4, &[&[0; 300]])[..4], [4, 0x82, 1, 44]);
    }
}
