//! Lowercase hexadecimal digits in place, without allocating. Pure.

const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// Writes two digits for each byte.
pub(crate) fn encode(bytes: &[u8], digits: &mut [u8]) {
    for (byte, pair) in bytes.iter().zip(digits.as_chunks_mut().0) {
        *pair = [byte >> 4, byte & 15].map(|half| DIGITS[usize::from(half)]);
    }
}

/// Reads two digits for each byte. Returns false if they are not that many lowercase digits.
pub(crate) fn decode(digits: &[u8], bytes: &mut [u8]) -> bool {
    let mut is_valid = digits.len() == 2 * bytes.len();
    for (byte, pair) in bytes.iter_mut().zip(digits.as_chunks::<2>().0) {
        // Without branches: digits and letters alternate unpredictably.
        let [high, low] = pair.map(|digit| ((digit & 15) + 9 * (digit >> 6)) & 15);
        is_valid &= *pair == [high, low].map(|half| DIGITS[usize::from(half)]);
        *byte = high << 4 | low;
    }
    is_valid
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_round_trips_and_only_lowercase_digits_are_read() {
        for byte in 0..=u8::MAX {
            let (mut digits, mut read) = ([0; 2], [0]);
            encode(&[byte], &mut digits);
            assert_eq!(digits, format!("{byte:02x}").as_bytes());
            assert!(decode(&digits, &mut read));
            assert_eq!(read, [byte]);
            assert_eq!(decode(&[b'0', byte], &mut read), DIGITS.contains(&byte));
        }
        assert!(!decode(b"abc", &mut [0]));
    }
}
