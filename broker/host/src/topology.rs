//! Chooses the cores of the shards from the machine's topology. Pure.
//!
//! Every physical core gets a shard before any gets a second one, because SMT siblings share its execution units. The
//! NUMA nodes take turns, so that the shards use the caches and the memory channels of all of them.

use std::collections::BTreeMap;

/// A logical core that this process may use.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cpu {
    pub(crate) id: usize,
    /// The same number for SMT siblings.
    pub(crate) physical_core: usize,
    pub(crate) node: usize,
}

/// The core of each shard. `None` if there are more shards than cores, or a quota of `count` cores covers only some.
pub(crate) fn choose(allowed: &[Cpu], count: usize, shards: usize) -> Option<Vec<usize>> {
    if count < allowed.len() || shards > allowed.len() {
        return None;
    }
    let (mut on_core, mut on_node) = (BTreeMap::new(), BTreeMap::new());
    let rank = |cpu: &Cpu| {
        let sibling = next_number(&mut on_core, cpu.physical_core);
        let turn = next_number(&mut on_node, (cpu.node, sibling));
        (sibling, turn, cpu.node, cpu.id)
    };
    let mut ranked: Vec<_> = allowed.iter().map(rank).collect();
    ranked.sort_unstable();
    Some(ranked[..shards].iter().map(|(.., id)| *id).collect())
}

/// Returns how often the key was seen before.
fn next_number<K: Ord>(seen: &mut BTreeMap<K, usize>, key: K) -> usize {
    let count = seen.entry(key).or_default();
    *count += 1;
    *count - 1
}

/// Whether a pinned shard replaces an inherited memory policy with local allocation. Interleaving is meant for threads
/// that move between nodes. A policy that binds or prefers nodes is the operator's choice of memory, and stays.
pub(crate) fn may_replace_policy(mode: libc::c_int) -> bool {
    /// The higher bits are flags.
    const MODE_BITS: libc::c_int = 0xff;
    matches!(mode & MODE_BITS, libc::MPOL_DEFAULT | libc::MPOL_INTERLEAVE)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The cores of the shards. `describe` gives the physical core and the node of a logical core.
    fn cores(
        allowed: &[usize],
        describe: fn(usize) -> (usize, usize),
        shards: usize,
    ) -> Vec<usize> {
        let cpu = |&id: &usize| Cpu {
            id,
            physical_core: describe(id).0,
            node: describe(id).1,
        };
        let cpus: Vec<_> = allowed.iter().map(cpu).collect();
        choose(&cpus, cpus.len(), shards).unwrap()
    }

    const EIGHT: [usize; 8] = [0, 1, 2, 3, 4, 5, 6, 7];

    #[test]
    fn physical_cores_come_before_siblings_in_any_numbering() {
        assert_eq!(cores(&EIGHT, |id| (id / 2, 0), 5), [0, 2, 4, 6, 1]);
        assert_eq!(cores(&EIGHT, |id| (id % 4, 0), 5), [0, 1, 2, 3, 4]);
        assert_eq!(cores(&EIGHT, |id| (id / 4, 0), 4), [0, 4, 1, 5]);
        // only the first two physical cores have siblings
        let hybrid = |id| (if id < 4 { id / 2 } else { id }, 0);
        assert_eq!(cores(&EIGHT, hybrid, 8), [0, 2, 4, 5, 6, 7, 1, 3]);
    }

    #[test]
    fn nodes_take_turns() {
        assert_eq!(cores(&EIGHT, |id| (id, id / 4), 4), [0, 4, 1, 5]);
        let with_siblings = |id| (id / 2, id / 4);
        assert_eq!(cores(&EIGHT, with_siblings, 8), [0, 4, 2, 6, 1, 5, 3, 7]);
    }

    #[test]
    fn a_cpuset_limits_the_choice() {
        // The sibling of 1 is not allowed, and the second node has a single physical core.
        let allowed = [1, 2, 3, 4, 5];
        assert_eq!(cores(&allowed, |id| (id / 2, id / 4), 4), [1, 4, 2, 3]);
    }

    #[test]
    fn shards_are_pinned_only_if_each_has_a_whole_core() {
        let cpus = [1, 3, 5].map(|id| Cpu {
            id,
            physical_core: id,
            node: 0,
        });
        assert_eq!(choose(&cpus, 3, 2), Some(vec![1, 3]));
        assert_eq!(choose(&cpus, 3, 4), None, "more shards than cores");
        assert_eq!(choose(&cpus, 2, 2), None, "a quota of two cores");
    }

    #[test]
    fn a_policy_that_names_the_memory_to_use_is_kept() {
        assert!(may_replace_policy(libc::MPOL_DEFAULT));
        assert!(may_replace_policy(
            libc::MPOL_INTERLEAVE | libc::MPOL_F_STATIC_NODES
        ));
        assert!(!may_replace_policy(libc::MPOL_BIND));
        assert!(!may_replace_policy(libc::MPOL_PREFERRED));
    }
}
