#![expect(
    unsafe_code,
    reason = "what a child does before it becomes its program, and signals to it, have no safe interface in std"
)]
//! Child broker processes that terminate with this process. Shell.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};

/// Makes the child receive SIGTERM when this process ends in any way. Its own process group shields it from the
/// terminal's signals.
pub fn bind_to_this_process(command: &mut Command) -> &mut Command {
    command.process_group(0);
    let ask_for_signal = || {
        // SAFETY: prctl(2) with a constant is async-signal-safe, as is required between fork and exec
        match unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGTERM) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    };
    // SAFETY: the function allocates nothing and takes no lock
    unsafe { command.pre_exec(ask_for_signal) }
}

/// Sends SIGTERM to a child that has not been waited for.
pub fn send_sigterm(child: &Child) {
    let Ok(id) = libc::pid_t::try_from(child.id()) else {
        return;
    };
    // SAFETY: no memory is involved, and the pid belongs to the child until it has been waited for.
    unsafe { libc::kill(id, libc::SIGTERM) }; // it does not matter if the child has already exited
}
