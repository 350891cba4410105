//! Who votes, how each voter is reached, and what a majority is.
//!
//! Pure. The voters stand in the log (Kafka's `VotersRecord`) from `kraft.version` 1 on; before, in every node's
//! configuration, where no directory is known and the id alone decides.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The directory that holds a node's log: a node that lost it is another replica.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct DirectoryId(pub u128);

impl DirectoryId {
    /// Not known.
    pub const NONE: Self = Self(0);
}

/// One log of one node.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ReplicaKey {
    /// `node.id`.
    pub id: i32,
    /// Its directory.
    pub directory: DirectoryId,
}

impl ReplicaKey {
    /// Whether this names that replica: where no directory is known the id alone decides.
    pub(crate) fn means(self, key: Self) -> bool {
        self.id == key.id
            && (self.directory == DirectoryId::NONE || self.directory == key.directory)
    }
}

/// Where a voter listens.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Endpoint {
    /// Name of the listener.
    pub listener: String,
    /// A name or an address.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// A voter as the quorum knows it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Voter {
    /// Who it is.
    pub key: ReplicaKey,
    /// Where it is reached.
    pub endpoints: Vec<Endpoint>,
    /// The least and the greatest `kraft.version` that it can work with.
    pub kraft_versions: (i16, i16),
}

/// The voters, by their ids.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct VoterSet {
    voters: BTreeMap<i32, Voter>,
}

/// How an election stands.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Tally {
    Pending,
    Won,
    Lost,
}

impl VoterSet {
    /// All voters; of two with one id the later counts.
    pub fn new(voters: impl IntoIterator<Item = Voter>) -> Self {
        Self {
            voters: voters
                .into_iter()
                .map(|voter| (voter.key.id, voter))
                .collect(),
        }
    }

    /// The voters in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.voters.values()
    }

    /// The ids in order.
    pub fn ids(&self) -> impl Iterator<Item = i32> {
        self.voters.keys().copied()
    }

    /// The voter with this id.
    #[must_use]
    pub fn get(&self, id: i32) -> Option<&Voter> {
        self.voters.get(&id)
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.voters.len()
    }

    /// Whether nobody votes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.voters.is_empty()
    }

    /// Whether the replica's vote counts.
    #[must_use]
    pub fn has(&self, key: ReplicaKey) -> bool {
        self.get(key.id).is_some_and(|voter| voter.is(key))
    }

    /// Whether `key` decides alone.
    #[must_use]
    pub fn is_only(&self, key: ReplicaKey) -> bool {
        self.len() == 1 && self.has(key)
    }

    /// These voters and one more, or with another form of one that is there.
    #[must_use]
    pub fn with(&self, voter: Voter) -> Self {
        let mut voters = self.voters.clone();
        voters.insert(voter.key.id, voter);
        Self { voters }
    }

    /// These voters but one.
    #[must_use]
    pub fn without(&self, id: i32) -> Self {
        let mut voters = self.voters.clone();
        voters.remove(&id);
        Self { voters }
    }

    pub(crate) fn majority(&self) -> usize {
        self.len() / 2 + 1
    }

    /// The greatest offset that a majority has reached.
    pub(crate) fn majority_offset(&self, offset: impl Fn(&Voter) -> i64) -> Option<i64> {
        let mut offsets: Vec<i64> = self.iter().map(offset).collect();
        offsets.sort_unstable_by(|one, other| other.cmp(one));
        offsets.get(self.majority() - 1).copied()
    }

    /// How an election stands; `vote` gives a voter's answer, if it came. Without voters nobody wins.
    pub(crate) fn tally(&self, vote: impl Fn(i32) -> Option<bool>) -> Tally {
        let count = |wanted: bool| self.ids().filter(|id| vote(*id) == Some(wanted)).count();
        if count(true) >= self.majority() {
            Tally::Won
        } else if self.len() - count(false) < self.majority() {
            Tally::Lost
        } else {
            Tally::Pending
        }
    }
}

impl Voter {
    /// Whether this voter is that replica.
    #[must_use]
    pub fn is(&self, key: ReplicaKey) -> bool {
        self.key.means(key)
    }
}

/// The voters and the rules they follow, as the log has them at some offset.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Quorum {
    /// 0: the voters stand in the configuration. 1: in the log, where they can be changed.
    pub kraft_version: i16,
    /// The voters.
    pub voters: Arc<VoterSet>,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn voter(id: i32, directory: u128) -> Voter {
        let directory = DirectoryId(directory);
        Voter {
            key: ReplicaKey { id, directory },
            endpoints: Vec::new(),
            kraft_versions: (0, 1),
        }
    }

    #[test]
    fn a_voter_that_lost_its_directory_votes_only_where_directories_are_not_known() {
        let moved = voter(1, 8).key;
        assert!(!VoterSet::new([voter(1, 7)]).has(moved));
        assert!(VoterSet::new([voter(1, 0)]).has(moved));
    }

    #[test]
    fn nobody_wins_without_voters() {
        let nobody = VoterSet::default();
        assert_ne!(nobody.tally(|_| Some(true)), Tally::Won);
        assert_eq!(nobody.majority_offset(|_| 9), None);
    }

    proptest! {
        #[test]
        fn a_majority_has_the_offset_and_none_has_a_greater_one(offsets in prop::collection::vec(0_i64..20, 1..8)) {
            let of = |voter: &Voter| offsets[usize::try_from(voter.key.id).unwrap()];
            let voters = VoterSet::new((0..).take(offsets.len()).map(|id| voter(id, 0)));
            let found = voters.majority_offset(of).unwrap();
            let reached = |least: i64| offsets.iter().filter(|offset| **offset >= least).count();
            prop_assert!(reached(found) * 2 > offsets.len());
            prop_assert!(reached(found + 1) * 2 <= offsets.len());
        }
    }
}
