//! Cores that this process may use: affinity, their topology and, for their number, the cgroup's quota. Shell;
//! `topology` has the rules.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::thread;

use crate::proc_text;
use crate::system;
use crate::topology::{self, Cpu};

/// Cores that the process may run on, in order.
///
/// # Errors
/// `/proc` is not mounted, or has an unexpected format.
pub fn allowed() -> io::Result<Vec<usize>> {
    read("/proc/self/status")
}

/// Cores that another process may run on.
///
/// # Errors
/// The process does not exist.
pub fn allowed_to(pid: u32) -> io::Result<Vec<usize>> {
    read(&format!("/proc/{pid}/status"))
}

/// Cores that the calling thread may run on.
#[cfg(test)]
pub(crate) fn allowed_to_this_thread() -> io::Result<Vec<usize>> {
    read("/proc/thread-self/status")
}

fn read(status: &str) -> io::Result<Vec<usize>> {
    let text = fs::read_to_string(status)?;
    proc_text::field(&text, "Cpus_allowed_list")
        .and_then(parse_list)
        .filter(|cores| !cores.is_empty())
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "no list of allowed cores"))
}

/// How many cores' worth of time the process gets: affinity, and the quota of its cgroup rounded
/// down but at least one.
pub fn count() -> u32 {
    let count = thread::available_parallelism().map_or(1, usize::from);
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// The core of each shard, or `None` if shards must not be pinned: there are fewer cores than shards, or a CPU
/// quota covers only some of the cores.
pub fn for_shards(shards: u32) -> Option<Vec<usize>> {
    let cpus = read_topology(Path::new("/sys/devices/system"), &allowed().ok()?);
    topology::choose(&cpus, count() as usize, shards as usize)
}

/// Describes the allowed cores from the sysfs tree at `system`. A core about which it has nothing usable counts as a
/// physical core of its own, on node 0.
fn read_topology(system: &Path, allowed: &[usize]) -> Vec<Cpu> {
    let list = |path: String| parse_list(&fs::read_to_string(system.join(path)).ok()?);
    let mut nodes = BTreeMap::new();
    for node in list("node/online".to_owned()).unwrap_or_default() {
        let ids = list(format!("node/node{node}/cpulist")).unwrap_or_default();
        nodes.extend(ids.into_iter().map(|id| (id, node)));
    }
    let describe = |&id: &usize| {
        let siblings = list(format!("cpu/cpu{id}/topology/thread_siblings_list"));
        let siblings = siblings.filter(|siblings| siblings.contains(&id));
        Cpu {
            id,
            physical_core: siblings.into_iter().flatten().min().unwrap_or(id),
            node: nodes.get(&id).copied().unwrap_or(0),
        }
    };
    allowed.iter().map(describe).collect()
}

/// Pins the calling thread to a core, and has it allocate on that core's NUMA node. Call it before the thread allocates:
/// a page stays where it was first touched.
///
/// # Errors
/// The core is not among those allowed, or there is no such core.
pub fn dedicate_thread(core: usize) -> io::Result<()> {
    system::pin_to_core(core)?;
    // Containers may forbid these calls. The kernel's default policy is local too.
    if system::memory_policy().is_ok_and(topology::may_replace_policy)
        && let Err(error) = system::allocate_locally()
    {
        tracing::debug!("cannot set the memory policy of the thread on core {core}: {error}");
    }
    Ok(())
}

/// Parses a CPU list such as `0-3,8,10-11`.
fn parse_list(text: &str) -> Option<Vec<usize>> {
    const CORES_MAX: usize = 1 << 16;
    let mut cores = Vec::new();
    for part in text.trim().split(',').filter(|part| !part.is_empty()) {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last): (usize, usize) = (first.parse().ok()?, last.parse().ok()?);
        if last >= CORES_MAX {
            return None;
        }
        cores.extend(first..=last);
    }
    Some(cores)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn core_lists_parse() {
        assert_eq!(parse_list(" 0-2,5,7-8\n"), Some(vec![0, 1, 2, 5, 7, 8]));
        assert_eq!(parse_list("0-99999999999"), None);
        assert_eq!(parse_list("x"), None);
    }

    /// The physical core and the node of each allowed core, in a sysfs tree with these files.
    fn topology_of(files: &[(&str, &str)], allowed: &[usize]) -> Vec<(usize, usize)> {
        let system = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = system.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let cpus = read_topology(system.path(), allowed).into_iter();
        cpus.map(|cpu| (cpu.physical_core, cpu.node)).collect()
    }

    #[test]
    fn siblings_and_nodes_are_read_from_sysfs() {
        let files = [
            ("node/online", "0,2-3\n"),
            ("node/node0/cpulist", "0,2\n"),
            ("node/node2/cpulist", "1,3\n"),
            ("node/node3/cpulist", "\n"),
            ("cpu/cpu1/topology/thread_siblings_list", "1,3\n"),
            ("cpu/cpu2/topology/thread_siblings_list", "0,2\n"),
            ("cpu/cpu3/topology/thread_siblings_list", "1,3\n"),
        ];
        assert_eq!(topology_of(&files, &[1, 2, 3]), [(1, 2), (0, 0), (1, 2)]);
    }

    #[test]
    fn without_a_usable_sysfs_every_core_is_physical() {
        let separate = [(0, 0), (1, 0), (2, 0)];
        assert_eq!(topology_of(&[], &[0, 1, 2]), separate);
        let odd = [
            ("node/online", "0-1"),
            ("node/node1/cpulist", "all"),
            ("cpu/cpu0/topology/thread_siblings_list", ""),
            ("cpu/cpu1/topology/thread_siblings_list", "0"),
            ("cpu/cpu2/topology/thread_siblings_list", "0-99999999999"),
        ];
        assert_eq!(topology_of(&odd, &[0, 1, 2]), separate);
    }

    #[test]
    fn a_dedicated_thread_has_one_core_and_allocates_locally() {
        let core = allowed().unwrap()[0];
        let dedicated = thread::spawn(move || {
            let inherited = system::memory_policy().ok();
            dedicate_thread(core).unwrap();
            assert_eq!(allowed_to_this_thread().unwrap(), [core]);
            let policy = system::memory_policy().ok();
            if inherited.is_some_and(topology::may_replace_policy) {
                // Before Linux 5.14 the local policy is reported as a preference for no node.
                assert_matches!(policy, Some(libc::MPOL_LOCAL | libc::MPOL_PREFERRED));
            } else {
                assert_eq!(policy, inherited);
            }
        });
        dedicated.join().unwrap();
    }

    #[test]
    fn this_process_has_a_core() {
        assert!(!allowed().unwrap().is_empty());
        assert!(count() >= 1);
    }
}
