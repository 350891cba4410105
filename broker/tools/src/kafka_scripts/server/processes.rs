//! Marks, finds and signals the processes of nodes. Shell.
#![expect(unsafe_code, reason = "std has no interface for these system calls")]

use std::ffi::CString;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::ptr;

use super::marker::Marker;

/// Child processes do not inherit the marker.
pub(super) fn mark_this_process(marker: Marker) -> io::Result<OwnedFd> {
    let name = CString::new(marker.file_name())?;
    // SAFETY: the name is a C string that outlives the call
    let descriptor = unsafe { libc::memfd_create(name.as_ptr(), libc::MFD_CLOEXEC) };
    if descriptor < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the descriptor is new, and nothing else owns it
    Ok(unsafe { OwnedFd::from_raw_fd(descriptor) })
}

/// Runs the command in a session of its own, so that it outlives the terminal.
pub(super) fn detach(command: &mut Command) -> &mut Command {
    let start_session = || {
        // SAFETY: the call has no arguments
        match unsafe { libc::setsid() } {
            -1 => Err(io::Error::last_os_error()),
            _ => Ok(()),
        }
    };
    // SAFETY: the closure makes one system call, and neither allocates nor locks
    unsafe { command.pre_exec(start_session) }
}

/// A process, held by its directory in `/proc`, so that a later process with the same id is not mistaken for it.
#[derive(Debug)]
pub(super) struct Process {
    id: u32,
    directory: File,
}

impl Process {
    pub(super) fn open(id: u32) -> io::Result<Self> {
        let directory = File::open(format!("/proc/{id}"))?;
        Ok(Self { id, directory })
    }

    /// The nodes whose open files this user may see.
    pub(super) fn nodes() -> io::Result<Vec<(Self, Marker)>> {
        let node = |entry: fs::DirEntry| {
            let process = Self::open(entry.file_name().to_str()?.parse().ok()?).ok()?;
            let marker = process.marker()?;
            Some((process, marker))
        };
        Ok(fs::read_dir("/proc")?.flatten().filter_map(node).collect())
    }

    pub(super) fn marker(&self) -> Option<Marker> {
        let files = fs::read_dir(format!("/proc/{}/fd", self.id)).ok()?;
        files
            .flatten()
            .find_map(|file| Marker::from_link(fs::read_link(file.path()).ok()?.to_str()?))
    }

    /// Succeeds if the process has already exited.
    pub(super) fn signal(&self, signal: i32) -> io::Result<()> {
        let descriptor = self.directory.as_raw_fd();
        let no_details = ptr::null::<libc::siginfo_t>();
        // SAFETY: the descriptor is open, and the pointer may be null
        let result = unsafe {
            libc::syscall(
                libc::SYS_pidfd_send_signal,
                descriptor,
                signal,
                no_details,
                0,
            )
        };
        let error = io::Error::last_os_error();
        if result == 0 || error.raw_os_error() == Some(libc::ESRCH) {
            Ok(())
        } else {
            Err(error)
        }
    }
}
