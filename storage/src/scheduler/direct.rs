//! Chooses which appends are written directly to their segments, largest first. Pure.

use crate::journal::space::DIRECT_BYTES_MIN;
use crate::units::to_usize;

/// A smaller append saves nothing, because its partial page and the file system's metadata are written too.
pub(crate) const MEDIUM_BYTES_MIN: u64 = 8 * 1024;
const CLASS_BYTES: u64 = 4 * 1024;
/// An append is compared with about this much of the recent ones, because a commit may have only one.
const RECENT_BYTES_MAX: u64 = 4 << 20;

/// Small appends always go through the journal, and large ones never. Of those between, a share of the bytes does not.
#[derive(Debug)]
pub(crate) struct DirectWrites {
    bytes_min: u64,
    /// The bytes of the recent appends, by their size.
    recent: [u64; to_usize(DIRECT_BYTES_MIN / CLASS_BYTES)],
    /// In appends, for the size of which only some are chosen.
    credit: f64,
}

impl DirectWrites {
    pub(super) fn new(bytes_min: u64) -> Self {
        Self {
            bytes_min,
            recent: Default::default(),
            credit: 0.0,
        }
    }

    /// Whether a commit writes these pending bytes of a segment directly.
    pub(crate) fn choose(&mut self, bytes: u64, share: f64) -> bool {
        if share <= 0.0 || !(self.bytes_min..DIRECT_BYTES_MIN).contains(&bytes) {
            return bytes >= DIRECT_BYTES_MIN;
        }
        let class = to_usize(bytes / CLASS_BYTES);
        self.recent[class] += bytes;
        let all: u64 = self.recent.iter().sum();
        let larger: u64 = self.recent[class + 1..].iter().sum();
        let left = share * all as f64 - larger as f64;
        self.credit += (left / self.recent[class] as f64).clamp(0.0, 1.0);
        if all > RECENT_BYTES_MAX {
            self.recent = self.recent.map(|bytes| bytes / 2);
        }
        let is_direct = self.credit >= 1.0;
        self.credit = self.credit.fract();
        is_direct
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of ten appends of each size are chosen, in the long run.
    fn chosen<const N: usize>(share: f64, sizes_kib: [u64; N]) -> [u32; N] {
        let (mut direct, mut counts) = (DirectWrites::new(MEDIUM_BYTES_MIN), [0; N]);
        for _ in 0..1_000 {
            for (count, kib) in counts.iter_mut().zip(sizes_kib) {
                *count += u32::from(direct.choose(kib << 10, share));
            }
        }
        counts.map(|count| (count + 50) / 100)
    }

    #[test]
    fn the_largest_appends_are_chosen() {
        let sizes_kib = [7, 8, 16, 40, 64];
        assert_eq!(chosen(0.0, sizes_kib), [0, 0, 0, 0, 10]);
        assert_eq!(chosen(0.5, sizes_kib), [0, 0, 0, 8, 10]);
        assert_eq!(chosen(0.75, sizes_kib), [0, 0, 5, 10, 10]);
        assert_eq!(chosen(1.0, sizes_kib), [0, 10, 10, 10, 10]);
    }

    #[test]
    fn equal_appends_keep_the_share() {
        assert_eq!(chosen(0.3, [16]), [3]);
    }
}
