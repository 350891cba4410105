//! The memory that this process may use, which is the machine's or its cgroup's, and how much of it is in use. Shell.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use runtime::extent::system_page_bytes;

use crate::cgroup;
use crate::proc_text::{kib_as_bytes, number};

/// The caches leave the machine's or cgroup's memory divided by this to the kernel and other processes.
const RESERVE_DIVISOR: u64 = 8;
/// Sockets leave a cgroup's limit divided by this for the program's code. The caches shrink before that.
const SOCKET_RESERVE_DIVISOR: u64 = 10;
/// Sockets take at most a cgroup's limit divided by this, because they and the heap go on growing between two checks.
const SOCKET_SHARE_DIVISOR: u64 = 2;
/// The fields of `memory.stat` that the kernel cannot reclaim. Older kernels lack some of them.
const UNRECLAIMABLE_V1: &[&str] = &["total_rss", "total_shmem"];
const UNRECLAIMABLE_V2: &[&str] = &[
    "anon",
    "shmem",
    "sock",
    "slab_unreclaimable",
    "kernel_stack",
    "pagetables",
    "percpu",
    "vmalloc",
];
/// In cgroup v1 and v2. A file that contains `max`, or is missing, means no limit.
const LIMIT_FILES: [&str; 3] = ["memory.limit_in_bytes", "memory.max", "memory.high"];
const GAUGE_FILE_BYTES_MAX: usize = 8192;

/// Returns `None` if the system does not report it.
pub fn bytes() -> Option<u64> {
    bytes_below(Path::new("/"))
}

/// Returns freed memory to the system now. The allocator would keep it for a second or longer.
pub fn release_freed() {
    mimalloc::collect(true);
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "calls the C library's allocator")]
    // SAFETY: any thread may call it at any time. Extents come from this allocator.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// The kernel's current figures. The files stay open, so that they can be read when no descriptor is free.
#[derive(Debug)]
pub(super) struct Gauges {
    status: Option<File>,
    meminfo: Option<File>,
    sockstat: Option<File>,
    /// The limit and the `memory.stat` of each cgroup that has a limit. Other children may fill a larger parent.
    cgroups: Vec<(u64, File)>,
}

#[derive(Debug)]
pub(super) struct SystemSample {
    /// What the machine and each cgroup have available beyond their reserve. It is negative if one is short.
    pub(super) spare_bytes: i64,
    pub(super) socket_bytes: u64,
    pub(super) socket_room: u64,
}

impl Gauges {
    pub(super) fn open() -> Self {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Self {
        let machine = machine_bytes(root).unwrap_or(u64::MAX);
        let limited = cgroup_limits(root).filter(|(limit, _)| *limit <= machine);
        let open = |(limit, directory): (u64, PathBuf)| {
            Some((limit, File::open(directory.join("memory.stat")).ok()?))
        };
        Self {
            status: File::open(root.join("proc/self/status")).ok(),
            meminfo: File::open(root.join("proc/meminfo")).ok(),
            sockstat: File::open(root.join("proc/net/sockstat")).ok(),
            cgroups: limited.filter_map(open).collect(),
        }
    }

    pub(super) fn resident_bytes(&self) -> Option<u64> {
        kib_as_bytes(&read_again(self.status.as_ref()?)?, "RssAnon")
    }

    pub(super) fn sample(&self) -> SystemSample {
        let spare = |(total, available): (u64, u64)| {
            available.cast_signed() - (total / RESERVE_DIVISOR).cast_signed()
        };
        let mut spare_bytes = self.machine().map_or(i64::MAX, spare);
        let (mut socket_bytes, mut socket_share, mut socket_spare) = (None, u64::MAX, i64::MAX);
        for (limit, stat) in &self.cgroups {
            let text = read_again(stat).unwrap_or_default();
            let sockets = number(&text, "sock");
            let names = sockets.map_or(UNRECLAIMABLE_V1, |_| UNRECLAIMABLE_V2);
            let used: u64 = names.iter().filter_map(|name| number(&text, name)).sum();
            spare_bytes = spare_bytes.min(spare((*limit, limit.saturating_sub(used))));
            if sockets.is_some() {
                let usable = limit - limit / SOCKET_RESERVE_DIVISOR;
                socket_spare = socket_spare.min(usable.cast_signed() - used.cast_signed());
                socket_share = socket_share.min(limit / SOCKET_SHARE_DIVISOR);
            }
            socket_bytes = socket_bytes.into_iter().chain(sockets).min();
        }
        // The fewest sockets are those of the innermost cgroup. Its siblings keep theirs.
        let socket_room = socket_bytes.map_or(u64::MAX, |own: u64| {
            own.saturating_add_signed(socket_spare).min(socket_share)
        });
        SystemSample {
            spare_bytes,
            socket_bytes: socket_bytes
                .or_else(|| self.machine_socket_bytes())
                .unwrap_or(0),
            socket_room,
        }
    }

    /// The total and the available bytes.
    fn machine(&self) -> Option<(u64, u64)> {
        let text = read_again(self.meminfo.as_ref()?)?;
        kib_as_bytes(&text, "MemTotal").zip(kib_as_bytes(&text, "MemAvailable"))
    }

    /// Parses a line such as `TCP: inuse 4 orphan 0 tw 0 alloc 9 mem 3`, which counts pages.
    fn machine_socket_bytes(&self) -> Option<u64> {
        let text = read_again(self.sockstat.as_ref()?)?;
        let line = text.lines().find(|line| line.starts_with("TCP:"))?;
        let pages: u64 = line.rsplit_once(" mem ")?.1.trim().parse().ok()?;
        pages.checked_mul(system_page_bytes() as u64)
    }
}

fn read_again(file: &File) -> Option<String> {
    let mut bytes = vec![0; GAUGE_FILE_BYTES_MAX];
    let count = file.read_at(&mut bytes, 0).ok()?;
    bytes.truncate(count);
    String::from_utf8(bytes).ok()
}

fn bytes_below(root: &Path) -> Option<u64> {
    cgroup_limits(root)
        .map(|(limit, _)| limit)
        .chain(machine_bytes(root))
        .min()
}

fn machine_bytes(root: &Path) -> Option<u64> {
    kib_as_bytes(
        &fs::read_to_string(root.join("proc/meminfo")).ok()?,
        "MemTotal",
    )
}

/// The lowest limit of each cgroup that has one, with its directory.
fn cgroup_limits(root: &Path) -> impl Iterator<Item = (u64, PathBuf)> {
    cgroup::directories(root, "memory")
        .into_iter()
        .filter_map(|directory| {
            let read = |name| {
                fs::read_to_string(directory.join(name))
                    .ok()?
                    .trim()
                    .parse()
                    .ok()
            };
            Some((LIMIT_FILES.into_iter().filter_map(read).min()?, directory))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a process sees that has these files.
    fn seen(files: &[(&str, &str)]) -> Option<u64> {
        bytes_below(root_with(files).path())
    }

    fn root_with(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        root
    }

    const MACHINE: (&str, &str) = (
        "proc/meminfo",
        "MemTotal:       24685568 kB\nMemFree: 1 kB\n",
    );

    #[test]
    fn the_least_limit_above_the_process_counts() {
        let version_2 = [
            MACHINE,
            ("proc/self/cgroup", "0::/kafka.slice/broker.service\n"),
            ("sys/fs/cgroup/kafka.slice/memory.max", "314572800\n"),
            (
                "sys/fs/cgroup/kafka.slice/broker.service/memory.max",
                "max\n",
            ),
        ];
        assert_eq!(seen(&version_2), Some(300 << 20));
        let version_1 = [
            MACHINE,
            (
                "proc/self/cgroup",
                "5:cpu,cpuacct:/x\n4:memory:/docker/c0ffee\n0::/\n",
            ),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "314572800\n"),
        ];
        assert_eq!(seen(&version_1), Some(300 << 20), "as a container sees it");
    }

    #[test]
    fn without_a_limit_it_is_the_machines_memory() {
        let unlimited = [
            MACHINE,
            ("proc/self/cgroup", "4:memory:/\n"),
            (
                "sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
        ];
        assert_eq!(seen(&unlimited), Some(24_685_568 << 10));
        assert_eq!(seen(&[]), None);
        assert!(bytes().is_some_and(|bytes| bytes > 1 << 20));
    }

    #[test]
    fn memory_high_is_a_limit_that_sockets_count_toward() {
        let root = root_with(&[
            MACHINE,
            ("proc/self/cgroup", "0::/\n"),
            ("sys/fs/cgroup/memory.max", "9000\n"),
            ("sys/fs/cgroup/memory.high", "8000\n"),
            (
                "sys/fs/cgroup/memory.stat",
                "anon_thp 1\nanon 5000\nfile 400\nsock 2500\nshmem 0\n",
            ),
        ]);
        assert_eq!(bytes_below(root.path()), Some(8000));
        assert_eq!(Gauges::below(root.path()).sample().spare_bytes, -500);
    }

    #[test]
    fn a_larger_parent_that_other_children_fill_counts() {
        let root = root_with(&[
            MACHINE,
            ("proc/self/cgroup", "0::/pod\n"),
            ("sys/fs/cgroup/memory.max", "16000\n"),
            (
                "sys/fs/cgroup/memory.stat",
                "anon 14000\nsock 1000\npagetables 500\n",
            ),
            ("sys/fs/cgroup/pod/memory.max", "8000\n"),
            ("sys/fs/cgroup/pod/memory.stat", "anon 1000\nsock 100\n"),
        ]);
        let sample = Gauges::below(root.path()).sample();
        assert_eq!((sample.spare_bytes, sample.socket_bytes), (-1500, 100));
        assert_eq!(sample.socket_room, 0);
    }

    #[test]
    fn sockets_get_what_is_left_of_a_cgroup_and_at_most_half() {
        let room = |stat| {
            let root = root_with(&[
                MACHINE,
                ("proc/self/cgroup", "0::/\n"),
                ("sys/fs/cgroup/memory.max", "1000\n"),
                ("sys/fs/cgroup/memory.stat", stat),
            ]);
            Gauges::below(root.path()).sample().socket_room
        };
        assert_eq!(room("anon 100\nsock 0\n"), 500);
        assert_eq!(room("anon 600\nsock 900\n"), 300, "beyond the limit");
    }

    #[test]
    fn the_machine_keeps_a_reserve() {
        let root = root_with(&[("proc/meminfo", "MemTotal: 80 kB\nMemAvailable: 11 kB\n")]);
        assert_eq!(Gauges::below(root.path()).sample().spare_bytes, 1024);
    }
}
