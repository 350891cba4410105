//! Compares the replicas of a partition by how long it has waited for each. Pure.

use std::time::Duration;

use crate::watchdog::WORSE_FACTOR;

/// A member of the ISR, or a replica that is kept out of it.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Replica {
    pub(super) id: i32,
    pub(super) is_in_isr: bool,
    pub(super) is_slow: bool,
    pub(super) is_late: bool,
    /// It has caused at most one long wait, and not just now.
    pub(super) is_prompt: bool,
    pub(super) waits: Duration,
}

impl Replica {
    fn is_better_than(&self, other: &Self) -> bool {
        other.is_slow && self.waits * WORSE_FACTOR <= other.waits
    }
}

#[derive(Debug)]
pub(super) struct Replicas {
    /// The leader is the first.
    pub(super) all: Vec<Replica>,
    /// How many the ISR must keep.
    pub(super) needed: usize,
}

impl Replicas {
    fn better_than(&self, one: &Replica) -> impl Iterator<Item = &Replica> {
        self.all.iter().filter(|other| other.is_better_than(one))
    }

    pub(super) fn followers_in_isr(&self) -> impl Iterator<Item = &Replica> {
        self.all[1..].iter().filter(|replica| replica.is_in_isr)
    }

    /// Whether the partition waits for this replica alone.
    pub(super) fn is_sick(&self, one: &Replica) -> bool {
        self.better_than(one).count() >= (self.all.len() - 1).clamp(1, 2)
    }

    /// Whether a follower shows that the leader's link is not why another one is slow.
    pub(super) fn has_prompt_follower(&self) -> bool {
        self.all[1..].iter().any(|follower| follower.is_prompt)
    }

    /// Then the leader's link is the suspect. A single follower may be at fault itself.
    pub(super) fn are_all_followers_late(&self) -> bool {
        let mut followers = self.all[1..].iter();
        self.all.len() > 2
            && followers.clone().all(|it| it.is_late)
            && followers.any(|it| self.all[0].is_better_than(it))
    }

    /// Whether an ISR without this member would be faster and large enough, if the replicas that are out were in it.
    pub(super) fn is_replaceable(&self, member: &Replica) -> bool {
        self.better_than(member).count() >= self.needed
    }

    /// Whether the ISR has enough better members already.
    pub(super) fn may_leave(&self, member: &Replica) -> bool {
        let better = self.better_than(member);
        better.filter(|other| other.is_in_isr).count() >= self.needed
    }

    /// Whether the ISR gains nothing from keeping a replica out, because it needs a slow member that is not clearly better.
    pub(super) fn is_wanted(&self, id: i32) -> bool {
        self.all.iter().find(|out| out.id == id).is_some_and(|out| {
            let is_better =
                |it: &&Replica| !it.is_slow || it.waits * (WORSE_FACTOR / 2) <= out.waits;
            self.all
                .iter()
                .filter(|it| it.is_in_isr)
                .filter(is_better)
                .count()
                < self.needed
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The replicas have the ids from 1, and the last `out` of them are not in the ISR.
    fn replicas(waits_ms: &[u64], out: usize) -> Replicas {
        let replica = |(index, wait_ms): (usize, &u64)| Replica {
            id: i32::try_from(index).unwrap() + 1,
            is_in_isr: index + out < waits_ms.len(),
            is_slow: *wait_ms >= 200,
            is_late: *wait_ms >= 200,
            is_prompt: *wait_ms < 200,
            waits: Duration::from_millis(*wait_ms),
        };
        let all = waits_ms.iter().enumerate().map(replica).collect();
        Replicas { all, needed: 2 }
    }

    fn ids_where(replicas: &Replicas, rule: fn(&Replicas, &Replica) -> bool) -> Vec<i32> {
        let found = replicas.all.iter().filter(|one| rule(replicas, one));
        found.map(|one| one.id).collect()
    }

    #[test]
    fn a_replica_is_sick_if_it_is_slow_alone() {
        for (waits_ms, sick, leaving) in [
            (&[0, 0, 300][..], &[3][..], &[3][..]),
            (&[300, 0, 0], &[1], &[1]),
            (&[0, 250, 3_000], &[3], &[3]),
            (&[0, 0, 0, 300, 300], &[4, 5], &[4, 5]),
            (&[0, 300], &[2], &[]),
            (&[0, 0, 150], &[], &[]),
            (&[0, 100, 300], &[], &[]),
            (&[300, 300, 300], &[], &[]),
            (&[300], &[], &[]),
        ] {
            let all = replicas(waits_ms, 0);
            assert_eq!(ids_where(&all, Replicas::is_sick), sick, "{waits_ms:?}");
            assert_eq!(
                ids_where(&all, Replicas::may_leave),
                leaving,
                "{waits_ms:?}"
            );
        }
    }

    #[test]
    fn a_replica_returns_if_a_member_is_about_as_slow_or_worse() {
        for waits_ms in [
            [0, 3_000, 250],
            [3_000, 0, 250],
            [0, 300, 0],
            [300, 300, 300],
        ] {
            assert!(replicas(&waits_ms, 1).is_wanted(3), "{waits_ms:?}");
        }
        for waits_ms in [[0, 0, 250], [0, 0, 0], [0, 250, 900]] {
            assert!(!replicas(&waits_ms, 1).is_wanted(3), "{waits_ms:?}");
        }
        assert!(!replicas(&[0, 0, 3_000, 250], 1).is_wanted(4));
    }

    #[test]
    fn the_leader_is_the_suspect_if_only_its_followers_are_late() {
        assert!(replicas(&[0, 0, 300], 0).has_prompt_follower());
        assert!(!replicas(&[0, 300], 0).has_prompt_follower());
        assert!(replicas(&[0, 300, 400], 0).are_all_followers_late());
        for waits_ms in [&[0, 300][..], &[0, 0, 300], &[300, 300, 300]] {
            assert!(!replicas(waits_ms, 0).are_all_followers_late());
        }
    }
}
