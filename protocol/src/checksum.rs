//! CRC-32C. On large inputs `crc-fast` takes half the time of the `crc32c` crate, but it needs longer to begin. Pure.

use crc_fast::{CrcAlgorithm, Digest};

const LARGE_BYTES: usize = 1536;

/// Extends the checksum `before` with `bytes`. The checksum of no bytes is 0.
#[must_use]
pub fn crc32c_append(before: u32, bytes: &[u8]) -> u32 {
    if bytes.len() < LARGE_BYTES {
        return crc32c::crc32c_append(before, bytes);
    }
    if before == 0 {
        return crc_fast::crc32_iscsi(bytes); // saves the setup of a digest
    }
    let state = u64::from(!before);
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, state);
    digest.update(bytes);
    let [a, b, c, d, ..] = digest.finalize().to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn checksum_matches_the_crc32c_crate(bytes in prop::collection::vec(any::<u8>(), 0..3_000), split: prop::sample::Index) {
            let (front, rest) = bytes.split_at(split.index(bytes.len() + 1));
            let in_parts = crc32c_append(crc32c_append(0, front), rest);
            prop_assert_eq!(in_parts, crc32c::crc32c(&bytes));
        }
    }
}
