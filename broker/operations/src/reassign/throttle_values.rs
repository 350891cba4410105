//! The config values that throttle reassignments, and how they are told apart from the operator's. Pure.
//!
//! A command that was killed leaves no record other than the cluster's configs. So every value that it writes has a
//! leading zero, which does not change its meaning: the rate `01048576`, the replica `07:4`. Only such values are ever
//! replaced or removed.

use std::collections::{BTreeMap, BTreeSet};

use super::plan::Move;

/// The broker configs for the leader's side and the follower's.
pub const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
/// The topic configs for the leader's side and the follower's.
pub(crate) const REPLICAS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// The entries for each of [`REPLICAS`].
pub(super) type Entries = [BTreeSet<String>; 2];

pub(super) fn rate_value(bytes_per_second: u64) -> String {
    format!("0{bytes_per_second}")
}

/// Whether a rate, or an entry of a replica list, was written by this module.
pub(super) fn is_own(value: &str) -> bool {
    matches!(value.trim().as_bytes(), [b'0', b'0'..=b'9', ..])
}

/// The entries that throttle these reassignments, by topic: any source may lead, and the destinations follow.
pub(super) fn entries(moves: &[Move<'_>]) -> BTreeMap<String, Entries> {
    let mut topics: BTreeMap<String, Entries> = BTreeMap::new();
    for planned in moves {
        let entry = |broker: i32| entry(planned, broker);
        let [leaders, followers] = topics.entry(planned.partition.topic.clone()).or_default();
        leaders.extend(planned.sources().map(entry));
        followers.extend(planned.destinations().map(entry));
    }
    topics
}

/// Whether a topic's entries throttle every new replica of a running reassignment, which shows who started it.
pub(super) fn throttles(own: &Entries, running: &Move<'_>) -> bool {
    let [_, followers] = own;
    let is_listed = |broker| followers.contains(&entry(running, broker));
    running.copies() && running.destinations().all(is_listed)
}

fn entry(planned: &Move<'_>, broker: i32) -> String {
    format!("0{}:{broker}", planned.partition.index)
}

pub(super) fn own_entries(list: &str) -> BTreeSet<String> {
    let own = list.split(',').filter(|entry| is_own(entry));
    own.map(|entry| entry.trim().to_owned()).collect()
}

/// The operator's entries of `list`, followed by `own`. `None` if that is empty.
pub(super) fn with_entries(list: &str, own: &BTreeSet<String>) -> Option<String> {
    if list.trim() == "*" {
        return Some(list.to_owned());
    }
    let kept = list
        .split(',')
        .filter(|entry| !entry.trim().is_empty() && !is_own(entry));
    let entries: Vec<&str> = kept.chain(own.iter().map(String::as_str)).collect();
    (!entries.is_empty()).then(|| entries.join(","))
}

#[cfg(test)]
mod tests {
    use config::throttled::ThrottledReplicas;

    use super::*;
    use crate::state::ClusterState;

    #[test]
    fn sources_are_throttled_as_leaders_and_destinations_as_followers() {
        let state = ClusterState::example(&[None; 3], &[&[1, 2]]);
        let moves = [Move {
            partition: &state.partitions[0],
            replicas: vec![3, 2],
        }];
        let lists = entries(&moves)["t"]
            .each_ref()
            .map(|own| with_entries("", own).unwrap());
        assert_eq!(lists, ["00:1,00:2", "00:3"]);
        assert!(ThrottledReplicas::parse(&lists[1]).unwrap().contains(0, 3));
        let elsewhere = Move {
            replicas: vec![4, 2],
            ..moves[0].clone()
        };
        let own = &entries(&moves)["t"];
        assert!(throttles(own, &moves[0]) && !throttles(own, &elsewhere));
    }

    #[test]
    fn the_operators_values_are_kept() {
        let own = BTreeSet::from([String::from("00:1")]);
        let none = BTreeSet::new();
        let both = with_entries("0:1,10:2,05:5", &own).unwrap();
        assert_eq!(both, "0:1,10:2,00:1");
        assert_eq!(own_entries(&both), own);
        assert_eq!(with_entries(&both, &none).unwrap(), "0:1,10:2");
        assert_eq!(with_entries("00:1", &none), None);
        assert_eq!(with_entries("*", &own).unwrap(), "*");
        assert!(is_own(&rate_value(1)) && !is_own("0") && !is_own("1000"));
    }
}
