#![expect(
    unsafe_code,
    reason = "sched_setaffinity(2) has no safe interface in std"
)]
//! Restricts the calling thread, and the threads and processes that it starts, to a set of cores.
//! Shell.

use std::io;

const WORD_BITS: usize = usize::BITS as usize;

pub(super) fn restrict_to(cores: &[usize]) -> Result<(), String> {
    let highest = cores.iter().max().copied().unwrap_or(0);
    let mut mask = vec![0_usize; highest / WORD_BITS + 1];
    for core in cores {
        mask[core / WORD_BITS] |= 1 << (core % WORD_BITS);
    }
    let bytes = size_of_val(mask.as_slice());
    // SAFETY: the kernel reads at most `bytes` of `mask`, a bit set of cores.
    if unsafe { libc::sched_setaffinity(0, bytes, mask.as_ptr().cast()) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    Err(format!("cannot set the CPU affinity: {error}"))
}
