//! Decides when automatic balancing runs. Pure: the time is a parameter.
//!
//! Its only state is a cluster-wide config that lists the brokers it has dealt with. A registered broker that is not
//! listed is new, and stays so until it has its share, whichever controller is active by then. A broker that is being
//! decommissioned becomes empty but not new.

use std::collections::BTreeSet;
use std::time::Duration;

use config::balancing::BALANCED_BROKERS;
use config::setting::list_elements;
use metadata::image::{ClusterImage, ConfigResource};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Write the list of balanced brokers, or delete it if it is empty.
    Record(BTreeSet<i32>),
    /// Give the new brokers their share, and then record all.
    Balance {
        new: BTreeSet<i32>,
        all: BTreeSet<i32>,
    },
    /// Balancing was disabled before it was complete: wait for its reassignments, and then delete the list.
    Stop,
}

pub(super) fn next_step(image: &ClusterImage, is_enabled: bool) -> Option<Step> {
    let list = image
        .configs
        .value(&ConfigResource::default_broker(), BALANCED_BROKERS);
    let recorded = list.map(|list| {
        let ids = list_elements(list).filter_map(|id| id.parse().ok());
        ids.collect()
    });
    let with_replicas = || {
        let partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
        let replicas = partitions.flat_map(|partition| &partition.replicas);
        replicas.copied().collect()
    };
    let registered = image.brokers.keys().copied().collect();
    decide(is_enabled, registered, recorded, with_replicas)
}

fn decide(
    is_enabled: bool,
    registered: BTreeSet<i32>,
    recorded: Option<BTreeSet<i32>>,
    with_replicas: impl FnOnce() -> BTreeSet<i32>,
) -> Option<Step> {
    let Some(recorded) = recorded else {
        if !is_enabled || registered.is_empty() {
            return None;
        }
        // Without any replica, there is nothing to give to the empty brokers.
        let used = with_replicas();
        return Some(Step::Record(if used.is_empty() {
            registered
        } else {
            used
        }));
    };
    let new = &registered - &recorded;
    if !is_enabled {
        let forget = Step::Record(BTreeSet::new());
        Some(if new.is_empty() { forget } else { Step::Stop })
    } else if !new.is_empty() {
        let all = registered;
        Some(Step::Balance { new, all })
    } else {
        // The id of a broker that has left may be used again.
        (recorded != registered).then_some(Step::Record(registered))
    }
}

/// Measures how long no broker has joined, left, stopped or restarted.
#[derive(Debug, Default)]
pub(super) struct Stability {
    /// The id and epoch of each broker, and whether it is active.
    brokers: Vec<(i32, i64, bool)>,
    since: Duration,
}

impl Stability {
    pub(super) fn update(&mut self, image: &ClusterImage, now: Duration) -> Duration {
        let brokers = image.brokers.values();
        let brokers = brokers.map(|broker| (broker.id, broker.epoch, broker.is_active()));
        let brokers: Vec<_> = brokers.collect();
        if brokers != self.brokers {
            self.brokers = brokers;
            self.since = now;
        }
        now - self.since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[i32]) -> BTreeSet<i32> {
        ids.iter().copied().collect()
    }

    fn step(is_enabled: bool, recorded: Option<&[i32]>, with_replicas: &[i32]) -> Option<Step> {
        let registered = ids(&[1, 2, 3]);
        decide(is_enabled, registered, recorded.map(ids), || {
            ids(with_replicas)
        })
    }

    #[test]
    fn an_empty_broker_stays_new_until_it_is_recorded() {
        assert_eq!(step(true, None, &[1, 2]), Some(Step::Record(ids(&[1, 2]))));
        let balance = Step::Balance {
            new: ids(&[3]),
            all: ids(&[1, 2, 3]),
        };
        assert_eq!(step(true, Some(&[1, 2]), &[1, 2, 3]), Some(balance));
    }

    #[test]
    fn a_drained_broker_is_not_new_and_an_unregistered_one_is_forgotten() {
        assert_eq!(step(true, Some(&[1, 2, 3]), &[1, 2]), None);
        let record = Step::Record(ids(&[1, 2, 3]));
        assert_eq!(step(true, Some(&[1, 2, 3, 4]), &[1]), Some(record));
    }

    #[test]
    fn disabling_ends_a_run_and_deletes_the_list() {
        assert_eq!(step(false, None, &[1]), None);
        assert_eq!(step(false, Some(&[1, 2]), &[1]), Some(Step::Stop));
        let forget = Step::Record(BTreeSet::new());
        assert_eq!(step(false, Some(&[1, 2, 3]), &[1]), Some(forget));
    }
}
