//! The memory that this process may use: the machine's, or its cgroup's where that is less. Shell.

use std::fs;
use std::path::{Path, PathBuf};

use mimalloc as _; // links `mi_collect`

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
}

fn bytes_below(root: &Path) -> Option<u64> {
    let read = |path: &Path| fs::read_to_string(root.join(path)).ok();
    let machine = read(Path::new("proc/meminfo")).and_then(|text| total(&text));
    let cgroups = read(Path::new("proc/self/cgroup")).unwrap_or_default();
    let limits = limit_files(&cgroups);
    let limits = limits
        .iter()
        .filter_map(|path| read(path)?.trim().parse::<u64>().ok());
    machine.into_iter().chain(limits).min()
}

/// Parses a line such as `MemTotal:  24685568 kB`.
fn total(meminfo: &str) -> Option<u64> {
    let line = meminfo
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kib.checked_mul(1024)
}

/// The paths, relative to the root, of the memory limits of the process's cgroup and its ancestors. A container may
/// see the cgroup's path on the host, and its own limit at the top. A file that contains `max`, or is missing,
/// means no limit.
fn limit_files(cgroups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in cgroups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(group)) = (fields.next(), fields.next()) else {
            continue;
        };
        let (top, file) = match controllers {
            "" => ("sys/fs/cgroup", "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => {
                ("sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let group = Path::new(group.trim_start_matches('/'));
        files.extend(
            group
                .ancestors()
                .map(|group| Path::new(top).join(group).join(file)),
        );
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a process sees that has these files.
    fn seen(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        bytes_below(root.path())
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
}
