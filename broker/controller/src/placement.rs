//! Replica placement for new partitions: automatic, or a validated manual assignment. Pure; the algorithm is in
//! the `placement` crate.

use metadata::image::{BrokerImage, ClusterImage, directories};
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::PartitionRecord;
use protocol::types::Uuid;

use crate::Random;
use crate::replication_rules::brokers_in_maintenance;

/// Chooses the replicas of `count` new partitions.
///
/// # Errors
/// `InvalidReplicationFactor` when there are not enough brokers.
pub(crate) fn place(
    image: &ClusterImage,
    count: usize,
    replication_factor: i16,
    random: Random<'_>,
) -> Result<Vec<Vec<i32>>, ApiError> {
    let registered = image.brokers.values();
    let brokers: Vec<_> = registered.filter_map(|broker| candidate(broker)).collect();
    let replicas = usize::try_from(replication_factor).unwrap_or(0);
    let reject = |text: String| Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text));
    if replicas == 0 {
        return reject(format!(
            "Invalid replication factor {replication_factor}: the replication factor must be \
             positive."
        ));
    }
    if brokers.iter().all(|broker| broker.is_fenced) {
        return reject(String::from(
            "All brokers are currently fenced, or have all their log directories cordoned.",
        ));
    }
    if let Some(assignment) = placement::assign(&brokers, &vec![replicas; count], random()) {
        return Ok(assignment);
    }
    let brokers = brokers.len();
    reject(format!(
        "The target replication factor of {replication_factor} cannot be reached because only \
         {brokers} broker(s) are registered or some brokers have all their log directories \
         cordoned."
    ))
}

/// A broker that may get new replicas.
fn candidate(broker: &BrokerImage) -> Option<placement::Broker<'_>> {
    let is_stopping = broker.in_controlled_shutdown && !broker.fenced;
    let is_usable = !is_stopping && broker.has_uncordoned_directory();
    is_usable.then_some(placement::Broker {
        id: broker.id,
        rack: broker.rack.as_deref(),
        is_fenced: broker.fenced,
    })
}

/// Validates the manual assignment of one partition. `replication_factor` is that of the preceding partitions.
///
/// # Errors
/// `InvalidReplicaAssignment` with Kafka's text.
pub(crate) fn validate_manual(
    image: &ClusterImage,
    brokers: &[i32],
    replication_factor: Option<usize>,
) -> Result<(), ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    if brokers.is_empty() {
        return reject(String::from(
            "The manual partition assignment includes an empty replica list.",
        ));
    }
    let mut sorted = brokers.to_vec();
    sorted.sort_unstable();
    for (index, broker) in sorted.iter().enumerate() {
        if !image.brokers.contains_key(broker) {
            return reject(format!(
                "The manual partition assignment includes broker {broker}, but no such broker is \
                 registered."
            ));
        }
        if !image
            .brokers
            .get(broker)
            .is_some_and(|broker| broker.has_uncordoned_directory())
        {
            return reject(format!(
                "The manual partition assignment includes broker {broker}, but all its log \
                 directories are cordoned."
            ));
        }
        if index > 0 && sorted[index - 1] == *broker {
            return reject(format!(
                "The manual partition assignment includes the broker {broker} more than once."
            ));
        }
    }
    match replication_factor {
        Some(expected) if expected != brokers.len() => reject(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this \
             is not consistent with previous partitions, which have {expected} replica(s).",
            brokers.len()
        )),
        _ => Ok(()),
    }
}

/// Builds the record of a new partition. The active replicas form the ISR, and the first of them is the leader.
/// A broker in maintenance is the last choice.
///
/// # Errors
/// `InvalidReplicaAssignment` if no replica is active.
pub(crate) fn new_partition(
    image: &ClusterImage,
    topic_id: Uuid,
    partition_id: i32,
    replicas: &[i32],
) -> Result<PartitionRecord, ApiError> {
    let active = replicas.iter().filter(|id| image.is_active(**id));
    let isr: Vec<i32> = active.copied().collect();
    let in_maintenance = brokers_in_maintenance(image);
    let wanted = isr.iter().find(|id| !in_maintenance.contains(id));
    let Some(leader) = wanted.or_else(|| isr.first()).copied() else {
        return Err(ApiError::new(
            ErrorCode::InvalidReplicaAssignment,
            format!(
                "All brokers specified in the manual partition assignment for partition \
                 {partition_id} are fenced or in controlled shutdown."
            ),
        ));
    };
    let directory = |id: &i32| {
        let broker = image.brokers.get(id);
        broker.map_or(directories::UNASSIGNED, |broker| broker.default_directory())
    };
    Ok(PartitionRecord {
        partition_id,
        topic_id,
        replicas: replicas.to_vec(),
        isr,
        leader,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: replicas.iter().map(directory).collect(),
        ..PartitionRecord::default()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;
    use crate::fixtures::cluster;

    /// Brokers 1 to 6, two in each of the racks a, b and c.
    fn racks() -> ClusterImage {
        let racks = ["a", "a", "b", "b", "c", "c"];
        (1_i32..).zip(racks).fold(cluster(6), |image, (id, rack)| {
            image.with_broker(id, |broker| broker.rack = Some(rack.to_owned()))
        })
    }

    fn placed(image: &ClusterImage, count: usize, factor: i16, seed: u64) -> Vec<Vec<i32>> {
        let mut state = seed;
        let mut random = || {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            state >> 33
        };
        place(image, count, factor, &mut random).unwrap()
    }

    proptest! {
        #[test]
        fn replicas_of_a_partition_lie_in_different_racks_and_leaders_are_even(seed: u64) {
            let placed = placed(&racks(), 60, 3, seed);
            let mut led = BTreeMap::new();
            for replicas in &placed {
                let racks: BTreeSet<i32> = replicas.iter().map(|id| (id - 1) / 2).collect();
                prop_assert_eq!(racks.len(), 3);
                *led.entry(replicas[0]).or_insert(0) += 1;
            }
            prop_assert_eq!(led.len(), 6);
            prop_assert!(led.values().all(|count| *count == 10), "{:?}", led);
        }

        #[test]
        fn fenced_brokers_come_last_and_never_lead(seed: u64) {
            let image = racks().with_broker(1, |broker| broker.fenced = true);
            let image = image.with_broker(5, |broker| broker.in_controlled_shutdown = true);
            for replicas in placed(&image, 20, 3, seed) {
                prop_assert!(!replicas.contains(&1) && !replicas.contains(&5));
            }
            for replicas in placed(&image, 20, 5, seed) {
                let all: BTreeSet<i32> = replicas.iter().copied().collect();
                prop_assert_eq!(all, BTreeSet::from([1, 2, 3, 4, 6]));
                prop_assert_ne!(replicas[0], 1);
            }
        }
    }

    #[test]
    fn a_fully_cordoned_broker_gets_no_new_replicas() {
        let image = racks().with_broker(1, |broker| {
            broker.cordoned_log_dirs = Some(broker.log_dirs.clone());
        });
        assert!(
            placed(&image, 30, 5, 1)
                .iter()
                .all(|replicas| !replicas.contains(&1))
        );
        let rejected = place(&image, 1, 6, &mut || 0).unwrap_err();
        assert_eq!(rejected.code, ErrorCode::InvalidReplicationFactor);
        let text = validate_manual(&image, &[1], None)
            .unwrap_err()
            .message
            .unwrap();
        assert!(
            text.ends_with("all its log directories are cordoned."),
            "{text}"
        );
    }
}
