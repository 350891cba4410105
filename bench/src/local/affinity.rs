#![expect(
    unsafe_code,
    reason = "sched_setaffinity(2) has no safe interface in std"
)]
//! Restricts threads, and the threads and processes that they start, to a set of cores. Shell.

use std::{fs, io};

use anyhow::{Result, anyhow, bail};

const WORD_BITS: usize = usize::BITS as usize;
const CALLING_THREAD: libc::pid_t = 0;

pub(super) fn restrict_to(cores: &[usize]) -> Result<()> {
    restrict_thread(CALLING_THREAD, cores)
}

/// Restricts all threads of another process.
pub(super) fn restrict_process(pid: u32, cores: &[usize]) -> Result<()> {
    let threads = fs::read_dir(format!("/proc/{pid}/task"));
    let threads = threads.map_err(|error| anyhow!("cannot list the threads of {pid}: {error}"))?;
    for thread in threads.flatten() {
        if let Ok(id) = thread.file_name().to_string_lossy().parse() {
            // It may have ended, and some kernels refuse this for the workers of io_uring.
            drop(restrict_thread(id, cores));
        }
    }
    restrict_thread(pid.cast_signed(), cores)
}

fn restrict_thread(thread: libc::pid_t, cores: &[usize]) -> Result<()> {
    let highest = cores.iter().max().copied().unwrap_or(0);
    let mut mask = vec![0_usize; highest / WORD_BITS + 1];
    for core in cores {
        mask[core / WORD_BITS] |= 1 << (core % WORD_BITS);
    }
    let bytes = size_of_val(mask.as_slice());
    // SAFETY: the kernel reads at most `bytes` of `mask`, a bit set of cores.
    if unsafe { libc::sched_setaffinity(thread, bytes, mask.as_ptr().cast()) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    bail!("cannot set the CPU affinity: {error}")
}
