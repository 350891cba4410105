//! The memory that this process may use, which is the machine's or its cgroup's, and how much of it is in use. Shell.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use mimalloc as _; // links `mi_collect`

use crate::cgroup;

/// The caches leave the machine's or cgroup's memory divided by this to the kernel and other processes.
const RESERVE_DIVISOR: u64 = 8;
/// The fields of `memory.stat` that the kernel cannot reclaim, in cgroup v1 and v2.
const UNRECLAIMABLE: [&[&str]; 2] = [&["total_rss", "total_shmem"], &["anon", "shmem", "sock"]];
/// In cgroup v1 and v2. A file that contains `max`, or is missing, means no limit.
const LIMIT_FILES: [&str; 3] = ["memory.limit_in_bytes", "memory.max", "memory.high"];
const GAUGE_FILE_BYTES_MAX: usize = 8192;

/// Returns `None` if the system does not report it.
pub fn bytes() -> Option<u64> {
    bytes_below(Path::new("/"))
}

/// Returns freed memory to the system now. The allocator would keep it for a second or longer.
#[expect(
    unsafe_code,
    reason = "the allocator's crate does not export this function"
)]
pub fn release_freed() {
    // SAFETY: this is the signature in `mimalloc.h`, and any thread may call the function at any time.
    unsafe extern "C" {
        safe fn mi_collect(force: bool);
    }
    mi_collect(true);
    #[cfg(target_env = "gnu")]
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
    /// The lowest limit of a cgroup, and that cgroup's `memory.stat`.
    cgroup: Option<(u64, File)>,
}

impl Gauges {
    pub(super) fn open() -> Self {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Self {
        let cgroup = cgroup_limit(root).filter(|(limit, _)| Some(*limit) == bytes_below(root));
        Self {
            status: File::open(root.join("proc/self/status")).ok(),
            meminfo: File::open(root.join("proc/meminfo")).ok(),
            cgroup: cgroup.and_then(|(limit, path)| {
                Some((limit, File::open(path.with_file_name("memory.stat")).ok()?))
            }),
        }
    }

    pub(super) fn resident_bytes(&self) -> Option<u64> {
        kib_field(&read_again(self.status.as_ref()?)?, "RssAnon:")
    }

    /// What both the machine and the cgroup have available beyond their reserve. It is negative if one is short.
    pub(super) fn spare_bytes(&self) -> i64 {
        let spare = |(total, available): (u64, u64)| {
            available.cast_signed() - (total / RESERVE_DIVISOR).cast_signed()
        };
        let known = self.machine().into_iter().chain(self.cgroup());
        known.map(spare).min().unwrap_or(i64::MAX)
    }

    /// The total and the available bytes.
    fn machine(&self) -> Option<(u64, u64)> {
        let text = read_again(self.meminfo.as_ref()?)?;
        kib_field(&text, "MemTotal:").zip(kib_field(&text, "MemAvailable:"))
    }

    /// The total and the available bytes.
    fn cgroup(&self) -> Option<(u64, u64)> {
        let (limit, stat) = self.cgroup.as_ref()?;
        let text = read_again(stat)?;
        let sum = |names: &[&str]| names.iter().map(|name| field(&text, name)).sum();
        let used: u64 = UNRECLAIMABLE.into_iter().find_map(sum)?;
        Some((*limit, limit.saturating_sub(used)))
    }
}

fn read_again(file: &File) -> Option<String> {
    let mut bytes = vec![0; GAUGE_FILE_BYTES_MAX];
    let count = file.read_at(&mut bytes, 0).ok()?;
    bytes.truncate(count);
    String::from_utf8(bytes).ok()
}

fn bytes_below(root: &Path) -> Option<u64> {
    let meminfo = fs::read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let cgroup = cgroup_limit(root).map(|(limit, _)| limit);
    kib_field(&meminfo, "MemTotal:")
        .into_iter()
        .chain(cgroup)
        .min()
}

/// The lowest limit, and its file.
fn cgroup_limit(root: &Path) -> Option<(u64, PathBuf)> {
    cgroup::directories(root, "memory")
        .into_iter()
        .flat_map(|directory| LIMIT_FILES.map(|name| directory.join(name)))
        .filter_map(|path| Some((fs::read_to_string(&path).ok()?.trim().parse().ok()?, path)))
        .min()
}

/// Parses a line such as `MemTotal:  24685568 kB`, and returns bytes.
fn kib_field(text: &str, name: &str) -> Option<u64> {
    field(text, name)?.checked_mul(1024)
}

fn field(text: &str, name: &str) -> Option<u64> {
    let rest = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix([' ', '\t']))?;
    rest.split_whitespace().next()?.parse().ok()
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
        assert_eq!(Gauges::below(root.path()).spare_bytes(), -500);
    }

    #[test]
    fn the_machine_keeps_a_reserve() {
        let root = root_with(&[("proc/meminfo", "MemTotal: 80 kB\nMemAvailable: 11 kB\n")]);
        assert_eq!(Gauges::below(root.path()).spare_bytes(), 1024);
    }
}
