//! CPU prefetch hints, which load cold memory while something else is computed.

use std::ops::Range;

pub const LINE_BYTES: usize = 64;

/// Prefetches for writing the cache lines of `range`, relative to `start`. It is only a hint, so
/// any address is safe.
#[inline]
pub fn prefetch(start: *const u8, range: Range<usize>) {
    let first = start.wrapping_add(range.start);
    for line in 0..range.len().div_ceil(LINE_BYTES) {
        prefetch_line(first.wrapping_add(line * LINE_BYTES));
    }
}

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "an instruction that has no safe form")]
#[inline]
fn prefetch_line(line: *const u8) {
    use std::arch::x86_64::{_MM_HINT_ET0, _mm_prefetch};
    // SAFETY: a hint, which may name any address.
    unsafe { _mm_prefetch::<_MM_HINT_ET0>(line.cast()) };
}

#[cfg(not(target_arch = "x86_64"))]
#[inline]
fn prefetch_line(_line: *const u8) {}
