#![expect(
    unsafe_code,
    reason = "resource limits, affinity, signals and statvfs have no safe interface in std"
)]
//! Wrappers of the system calls for resource limits, scheduling, signals, file systems and clocks. Shell.

use std::ffi::CString;
use std::fmt;
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// A resource of the process with a soft and a hard limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Open files and connections.
    Descriptors,
    /// Bytes that may be locked into memory, rings and their buffers among them.
    LockedMemory,
}

/// The process's limits for a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Allowance {
    pub resource: Resource,
    /// `None` means unlimited.
    pub(crate) soft: Option<u64>,
    pub hard: Option<u64>,
}

impl Allowance {
    /// Describes the shortfall and its remedy, or returns `None` if the limit suffices.
    pub fn shortage(&self, wanted: u64) -> Option<String> {
        let soft = self.soft.filter(|soft| *soft < wanted)?;
        let hard = self
            .hard
            .map_or_else(|| "unlimited".to_owned(), |hard| hard.to_string());
        Some(match self.resource {
            Resource::Descriptors => format!(
                "only {soft} open files and connections are allowed (hard limit {hard}), {wanted} \
                 are wanted; raise it with `ulimit -n {wanted}`, LimitNOFILE={wanted} in a systemd \
                 unit, or --ulimit nofile={wanted}:{wanted} for a container"
            ),
            Resource::LockedMemory => format!(
                "only {soft} bytes may be locked into memory (hard limit {hard}), {wanted} are \
                 wanted; raise it with `ulimit -l unlimited`, LimitMEMLOCK=infinity in a systemd \
                 unit, or --ulimit memlock=-1:-1 for a container"
            ),
        })
    }
}

impl fmt::Display for Allowance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.resource {
            Resource::Descriptors => "open files",
            Resource::LockedMemory => "locked memory",
        };
        match self.soft {
            Some(soft) => write!(f, "{name} {soft}"),
            None => write!(f, "{name} unlimited"),
        }
    }
}

/// Raises the soft limit, and the hard limit too if the process is permitted to, until `wanted` fits. Returns the
/// resulting limits, even if nothing could be raised.
///
/// # Errors
/// The limits cannot be read.
pub fn raise(resource: Resource, wanted: u64) -> io::Result<Allowance> {
    let now = read(resource)?;
    let enough = |limit: libc::rlim_t| limit == libc::RLIM_INFINITY || limit >= wanted;
    if enough(now.rlim_cur) {
        return Ok(allowance(resource, now));
    }
    let mut tries = vec![libc::rlimit {
        rlim_cur: now.rlim_max,
        rlim_max: now.rlim_max,
    }];
    if enough(now.rlim_max) {
        tries[0].rlim_cur = wanted;
    } else {
        // Allowed with CAP_SYS_RESOURCE.
        tries.insert(
            0,
            libc::rlimit {
                rlim_cur: wanted,
                rlim_max: wanted,
            },
        );
    }
    for limit in &tries {
        // SAFETY: `limit` is a valid rlimit that outlives the call.
        if unsafe { libc::setrlimit(which(resource), limit) } == 0 {
            break;
        }
    }
    Ok(allowance(resource, read(resource)?))
}

fn which(resource: Resource) -> libc::__rlimit_resource_t {
    match resource {
        Resource::Descriptors => libc::RLIMIT_NOFILE,
        Resource::LockedMemory => libc::RLIMIT_MEMLOCK,
    }
}

fn read(resource: Resource) -> io::Result<libc::rlimit> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` is a valid rlimit to write to.
    checked(unsafe { libc::getrlimit(which(resource), &raw mut limit) })?;
    Ok(limit)
}

fn allowance(resource: Resource, limit: libc::rlimit) -> Allowance {
    let bounded = |limit: libc::rlim_t| (limit != libc::RLIM_INFINITY).then_some(limit);
    Allowance {
        resource,
        soft: bounded(limit.rlim_cur),
        hard: bounded(limit.rlim_max),
    }
}

/// Pins the calling thread to one core.
///
/// # Errors
/// The core is not among those allowed, or there is no such core.
pub(crate) fn pin_to_core(core: usize) -> io::Result<()> {
    let bits = usize::BITS as usize;
    let mut mask = [0_usize; 1024 / usize::BITS as usize];
    let Some(word) = mask.get_mut(core / bits) else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("no core {core}"),
        ));
    };
    *word |= 1 << (core % bits);
    // SAFETY: the kernel reads exactly the bytes of `mask`, a bit set of cores.
    checked(unsafe { libc::sched_setaffinity(0, size_of_val(&mask), (&raw const mask).cast()) })
}

/// The mode of the calling thread's memory policy, as in `set_mempolicy(2)`, with its flags.
pub(crate) fn memory_policy() -> io::Result<libc::c_int> {
    let mut mode: libc::c_int = 0;
    let none: libc::c_ulong = 0;
    // SAFETY: the kernel writes only `mode`, because there is no node mask.
    let code = unsafe {
        libc::syscall(
            libc::SYS_get_mempolicy,
            &raw mut mode,
            none,
            none,
            none,
            none,
        )
    };
    checked(libc::c_int::from(code != 0))?;
    Ok(mode)
}

/// Makes the pages that the calling thread touches first come from the NUMA node that it runs on, while that has any.
pub(crate) fn allocate_locally() -> io::Result<()> {
    let (mode, none): (libc::c_long, libc::c_ulong) = (libc::MPOL_LOCAL.into(), 0);
    // SAFETY: no memory is passed, because there is no node mask.
    let code = unsafe { libc::syscall(libc::SYS_set_mempolicy, mode, none, none) };
    checked(libc::c_int::from(code != 0))
}

/// Reserves space for the first `bytes` of a file, whose length stays as it is.
///
/// # Errors
/// As `fallocate(2)`.
pub fn reserve(file: &File, bytes: u64) -> io::Result<()> {
    let bytes = libc::off_t::try_from(bytes).map_err(io::Error::other)?;
    // SAFETY: no pointers, and the descriptor is open because `file` is borrowed.
    checked(unsafe { libc::fallocate(file.as_raw_fd(), libc::FALLOC_FL_KEEP_SIZE, 0, bytes) })
}

/// Whether this process was started with a signal ignored.
pub fn is_ignored(signal: libc::c_int) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: nothing is changed without a new action, and `action` is room for the one in force.
    let read = checked(unsafe { libc::sigaction(signal, std::ptr::null(), action.as_mut_ptr()) });
    // SAFETY: zeroed is a valid sigaction.
    let action = unsafe { action.assume_init() };
    read.is_ok() && action.sa_sigaction == libc::SIG_IGN
}

/// Adds permissions to the umask, so that this process creates no file or directory with them.
pub(crate) fn add_to_umask(permissions: libc::mode_t) {
    // SAFETY: the call cannot fail. The mask is read by replacing it, here with one that withholds more.
    let before = unsafe { libc::umask(0o077) };
    // SAFETY: the call cannot fail.
    unsafe { libc::umask(before | permissions) };
}

/// Converts the return code of a system call that only succeeds or fails.
fn checked(code: libc::c_int) -> io::Result<()> {
    if code == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// The total size of a file system, and the bytes available to an unprivileged process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Volume {
    pub total_bytes: u64,
    pub usable_bytes: u64,
}

/// Returns the sizes of the file system that contains `path`.
///
/// # Errors
/// The path does not exist, or its file system does not report sizes.
pub fn volume(path: &Path) -> io::Result<Volume> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    let mut stats = MaybeUninit::<libc::statvfs>::zeroed();
    // SAFETY: `path` ends with a zero byte, and `stats` is room for one statvfs.
    checked(unsafe { libc::statvfs(path.as_ptr(), stats.as_mut_ptr()) })?;
    // SAFETY: zeroed is a valid statvfs, and the call has filled it in.
    let stats = unsafe { stats.assume_init() };
    if stats.f_blocks == 0 {
        return Err(io::ErrorKind::Unsupported.into()); // ramfs
    }
    Ok(Volume {
        total_bytes: stats.f_blocks.saturating_mul(stats.f_frsize),
        usable_bytes: stats.f_bavail.saturating_mul(stats.f_frsize),
    })
}

/// Has the kernel size the table of descriptors now. Each doubling blocks every thread that opens a file or accepts a
/// connection for 10 ms or more. After a failure the table grows as usual.
pub fn grow_descriptor_table() {
    let allowed = read(Resource::Descriptors).map_or(0, |limit| limit.rlim_cur);
    let count = libc::c_int::try_from(allowed.min(crate::DESCRIPTORS_REQUESTED)).unwrap_or(0);
    // SAFETY: no memory is passed, and the call takes only a free number.
    let highest = unsafe { libc::fcntl(libc::STDERR_FILENO, libc::F_DUPFD_CLOEXEC, count - 1) };
    if highest >= 0 {
        // SAFETY: nothing else knows this descriptor.
        unsafe { libc::close(highest) };
    }
}

/// Lowers the priority of the calling thread, and of those that it spawns, below that of the shards. `niceness` is
/// from 1 to 19.
pub fn lower_thread_priority(niceness: i32) {
    // SAFETY: no memory is passed; 0 is the calling thread.
    if unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, niceness) } != 0 {
        tracing::warn!(
            "cannot lower the priority of a background thread: {}",
            io::Error::last_os_error()
        );
    }
}

/// Whether the wall clock is synchronized, for example by NTP.
pub fn is_clock_synchronized() -> bool {
    let mut asked = MaybeUninit::<libc::timex>::zeroed();
    // SAFETY: the pointer is valid for writing, and with `modes` zero the call changes nothing.
    unsafe { libc::adjtimex(asked.as_mut_ptr()) != libc::TIME_ERROR }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn raising_to_what_is_allowed_already_changes_nothing() {
        let before = read(Resource::Descriptors).unwrap();
        let allowance = raise(Resource::Descriptors, 16).unwrap();
        assert_eq!(allowance.soft.unwrap_or(u64::MAX), before.rlim_cur);
        assert_eq!(allowance.shortage(16), None);
    }

    #[test]
    fn the_soft_limit_rises_to_what_is_wanted_or_to_the_hard_one() {
        let before = read(Resource::Descriptors).unwrap();
        let lowered = libc::rlimit {
            rlim_cur: 256,
            rlim_max: before.rlim_max,
        };
        // SAFETY: `lowered` is a valid rlimit that outlives the call.
        let code = unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const lowered) };
        assert_eq!(code, 0);
        let wanted = before.rlim_cur.min(4096);
        let allowance = raise(Resource::Descriptors, wanted).unwrap();
        assert_eq!(allowance.soft, Some(wanted));
        // SAFETY: `before` is a valid rlimit that outlives the call.
        let code = unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const before) };
        assert_eq!(code, 0);
    }

    #[test]
    fn a_shortage_names_its_cause_and_remedy() {
        let resource = Resource::LockedMemory;
        let allowance = Allowance {
            resource,
            soft: Some(65_536),
            hard: Some(65_536),
        };
        let text = allowance.shortage(1 << 26).unwrap();
        assert!(
            text.contains("65536 bytes") && text.contains("LimitMEMLOCK=infinity"),
            "{text}"
        );
        assert_eq!(
            Allowance {
                soft: None,
                ..allowance
            }
            .shortage(u64::MAX),
            None
        );
    }

    #[test]
    fn a_thread_is_pinned_to_an_allowed_core_only() {
        let core = super::super::cores::allowed().unwrap()[0];
        thread::spawn(move || {
            pin_to_core(core).unwrap();
            assert_eq!(
                super::super::cores::allowed_to_this_thread().unwrap(),
                [core]
            );
        })
        .join()
        .unwrap();
        assert!(pin_to_core(100_000).is_err());
    }

    #[test]
    fn free_space_is_reported_for_a_path_that_exists() {
        let root = volume(Path::new("/")).unwrap();
        assert!(root.usable_bytes > 0 && root.usable_bytes <= root.total_bytes);
        assert!(volume(Path::new("/nonexistent")).is_err());
    }
}
