//! The stamp at the start of a record value: the producer, a sequence number, the intended send
//! time, and a checksum of the whole value. Values that are too short have no stamp. In a JSON
//! event, the stamp is the id in hexadecimal digits, so that the value stays valid JSON. Pure.

use crate::workload::events::{ID_DIGITS, ID_PREFIX};
use crate::workload::hex;
use crate::workload::payloads::LINE_PREFIX_BYTES;

/// Bytes of a stamp.
pub(crate) const STAMP_BYTES: usize = 28;
/// What the checksum covers of the stamp.
const COVERED_BYTES: usize = 24;
const _: () = assert!(ID_DIGITS == 2 * STAMP_BYTES && LINE_PREFIX_BYTES == STAMP_BYTES);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) run: u32,
    pub(crate) producer: u32,
    /// Counted by producer and partition.
    pub(crate) sequence: u64,
    /// Nanoseconds since the epoch.
    pub(crate) intended: u64,
}

/// The result of checking a value.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StampCheck {
    Valid(Stamp),
    /// A value of this run with a wrong checksum.
    Corrupt,
    /// Of another run, or of another program.
    Foreign,
}

impl Stamp {
    /// Writes the stamp to the front of `value`, whose remaining bytes have the checksum
    /// `rest_crc`.
    pub(crate) fn write(&self, value: &mut [u8], rest_crc: u32) {
        let mut bytes = [0; COVERED_BYTES];
        bytes[..4].copy_from_slice(&self.run.to_be_bytes());
        bytes[4..8].copy_from_slice(&self.producer.to_be_bytes());
        bytes[8..16].copy_from_slice(&self.sequence.to_be_bytes());
        bytes[16..].copy_from_slice(&self.intended.to_be_bytes());
        value[..COVERED_BYTES].copy_from_slice(&bytes);
        let crc = crc32c::crc32c_append(rest_crc, &bytes);
        value[COVERED_BYTES..STAMP_BYTES].copy_from_slice(&crc.to_be_bytes());
    }

    /// Replaces the id of a JSON event with the stamp.
    pub(crate) fn write_id(&self, event: &mut [u8]) {
        let (digits, rest) = event[ID_PREFIX.len()..].split_at_mut(ID_DIGITS);
        let mut front = [0; STAMP_BYTES];
        self.write(&mut front, rest_crc(rest));
        hex::encode(&front, digits);
    }

    /// Reads and checks the value of a record of a run.
    pub(crate) fn read(value: &[u8], run: u32) -> StampCheck {
        if let Some(event) = value.strip_prefix(ID_PREFIX.as_bytes()) {
            return Self::read_id(event, run);
        }
        match value.split_first_chunk() {
            Some((front, rest)) => Self::check(front, rest, run),
            None => StampCheck::Foreign,
        }
    }

    fn read_id(event: &[u8], run: u32) -> StampCheck {
        let Some((digits, rest)) = event.split_at_checked(ID_DIGITS) else {
            return StampCheck::Foreign;
        };
        let mut front = [0; STAMP_BYTES];
        if hex::decode(digits, &mut front) {
            Self::check(&front, rest, run)
        } else if front.starts_with(&run.to_be_bytes()) {
            StampCheck::Corrupt
        } else {
            StampCheck::Foreign
        }
    }

    fn check(front: &[u8; STAMP_BYTES], rest: &[u8], run: u32) -> StampCheck {
        let word = |at: usize| u32::from_be_bytes(part(front, at));
        let long = |at: usize| u64::from_be_bytes(part(front, at));
        if word(0) != run {
            return StampCheck::Foreign;
        }
        let covered = &front[..COVERED_BYTES];
        if crc32c::crc32c_append(rest_crc(rest), covered) != word(COVERED_BYTES) {
            return StampCheck::Corrupt;
        }
        StampCheck::Valid(Self {
            run,
            producer: word(4),
            sequence: long(8),
            intended: long(16),
        })
    }
}

/// The checksum of what follows a stamp.
pub(crate) fn rest_crc(rest: &[u8]) -> u32 {
    crc32c::crc32c(rest)
}

fn part<const N: usize>(front: &[u8; STAMP_BYTES], at: usize) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.copy_from_slice(&front[at..at + N]);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: Stamp = Stamp {
        run: 7,
        producer: 3,
        sequence: 1 << 40,
        intended: 1_700_000_000_000_000_000,
    };

    #[test]
    fn a_stamp_round_trips_and_any_changed_byte_is_detected() {
        let mut value = vec![0x5a; 100];
        STAMP.write(&mut value, rest_crc(&[0x5a; 72]));
        assert_eq!(Stamp::read(&value, 7), StampCheck::Valid(STAMP));
        assert_eq!(Stamp::read(&value, 8), StampCheck::Foreign);
        for index in 4..value.len() {
            let mut changed = value.clone();
            changed[index] ^= 1;
            assert_eq!(Stamp::read(&changed, 7), StampCheck::Corrupt, "{index}");
        }
    }

    #[test]
    fn a_stamped_event_is_json_and_no_changed_bit_passes() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut event = crate::workload::events::event(200, &mut random).into_bytes();
        assert_eq!(Stamp::read(&event, 7), StampCheck::Foreign);
        STAMP.write_id(&mut event);
        let parsed: serde_json::Value = serde_json::from_slice(&event).unwrap();
        assert!(
            parsed["id"]
                .as_str()
                .unwrap()
                .starts_with("0000000700000003")
        );
        assert_eq!(Stamp::read(&event, 7), StampCheck::Valid(STAMP));
        assert_eq!(Stamp::read(&event, 8), StampCheck::Foreign);
        let run_end = ID_PREFIX.len() + 8;
        for bit in 0..8 * event.len() {
            let mut changed = event.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            match Stamp::read(&changed, 7) {
                StampCheck::Valid(_) => panic!("bit {bit} is not checked"),
                StampCheck::Foreign => assert!(bit / 8 < run_end, "{bit}"),
                StampCheck::Corrupt => {}
            }
        }
    }

    #[test]
    fn a_value_shorter_than_a_stamp_is_foreign() {
        assert_eq!(Stamp::read(&[0; STAMP_BYTES - 1], 0), StampCheck::Foreign);
        let mut shortest = [0; STAMP_BYTES];
        STAMP.write(&mut shortest, rest_crc(&[]));
        assert_eq!(Stamp::read(&shortest, 7), StampCheck::Valid(STAMP));
    }
}
