//! Registers the process for the `membarrier` call that the executor makes before it sleeps. Shell.
//! Registration takes about 15 ms once other threads exist, but is free at the start of the process, and the
//! executor's own registration then returns at once. A failure only makes startup slower.

#![expect(unsafe_code, reason = "one system call that no safe crate here offers")]

const REGISTER_PRIVATE_EXPEDITED: libc::c_int = 1 << 4;

/// Call this before the first thread is started.
pub fn register() {
    let (flags, cpu): (libc::c_uint, libc::c_int) = (0, 0);
    // SAFETY: this command takes no pointer and touches no memory of this process.
    unsafe { libc::syscall(libc::SYS_membarrier, REGISTER_PRIVATE_EXPEDITED, flags, cpu) };
}
