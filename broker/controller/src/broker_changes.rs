//! Generates the partition and registration changes for a broker that shuts down, is fenced, loses a log
//! directory or is unfenced. Pure.

use metadata::image::{BrokerImage, ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::MetadataRecord;
use protocol::messages::metadata::BrokerRegistrationChangeRecord;

use crate::ControllerSettings;
use crate::partition_change::without;
use crate::replication_rules::ReplicationRules;

const UNFENCED: i8 = -1;
const FENCED: i8 = 1;
const IN_CONTROLLED_SHUTDOWN: i8 = 1;

/// Fences a broker whose session has expired or that is known to be dead. The controller's own broker is never
/// fenced here.
pub fn fence_broker(
    image: &ClusterImage,
    id: i32,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    if id == settings.node_id {
        return Vec::new();
    }
    change_broker(image, id, settings, |broker| broker.fenced = true)
}

/// Handles a broker that appears dead before its session has expired, which may be a false positive. It leaves
/// the partitions that others can lead, and is fenced only if that takes no partition offline.
pub fn fail_over(
    image: &ClusterImage,
    id: i32,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    let fenced_image = image.with_broker(id, |broker| broker.fenced = true);
    let has_successor = |partition: &PartitionImage| {
        let mut isr = partition.isr.iter();
        isr.any(|replica| fenced_image.is_active(*replica))
    };
    let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| partition.leader == id && !has_successor(partition)) {
        let rules = ReplicationRules::new(&fenced_image, settings);
        return partition_changes(&rules, id, false, has_successor);
    }
    fence_broker(image, id, settings)
}

/// Removes a permanently lost, fenced broker from the eligible leader replicas of the partitions that the
/// controller's own broker leads, so that they never wait for it.
pub fn revoke_eligibility(
    image: &ClusterImage,
    id: i32,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    let is_led_locally = |partition: &PartitionImage| partition.leader == settings.node_id;
    partition_changes(
        &ReplicationRules::new(image, settings),
        id,
        true,
        is_led_locally,
    )
}

/// Moves leadership away from the controller's own broker before it stops, where another ISR member can take
/// over.
pub fn shut_down_local_broker(
    image: &ClusterImage,
    settings: &ControllerSettings,
) -> Vec<MetadataRecord> {
    let local_id = settings.node_id;
    let Some(before) = image.brokers.get(&local_id) else {
        return Vec::new();
    };
    let after = image.with_broker(local_id, |broker| broker.in_controlled_shutdown = true);
    let has_successor = |partition: &PartitionImage| {
        let mut isr = partition.isr.iter();
        isr.any(|replica| after.is_active(*replica))
    };
    let rules = ReplicationRules::new(&after, settings);
    let moved = partition_changes(&rules, local_id, false, has_successor);
    let change = after.brokers.get(&local_id);
    let change = change.and_then(|after| registration_change(before, after));
    let change = change.filter(|_| !moved.is_empty());
    change.into_iter().chain(moved).collect()
}

/// Changes a broker's registration and updates its partitions. A broker is removed from its partitions before
/// the record that fences it; in all other cases the registration change comes first.
pub(crate) fn change_broker(
    image: &ClusterImage,
    id: i32,
    settings: &ControllerSettings,
    change: impl FnOnce(&mut BrokerImage),
) -> Vec<MetadataRecord> {
    let after = image.with_broker(id, change);
    let (Some(broker_before), Some(broker)) = (image.brokers.get(&id), after.brokers.get(&id))
    else {
        return Vec::new();
    };
    let Some(record) = registration_change(broker_before, broker) else {
        return Vec::new();
    };
    let affects_leadership = (broker_before.is_active(), &broker_before.log_dirs)
        != (broker.is_active(), &broker.log_dirs);
    if !affects_leadership {
        return vec![record];
    }
    let leaves = |partition: &PartitionImage| {
        let directory = partition.directory(id);
        !broker.is_active() || directory.is_some_and(|directory| !broker.has_online(directory))
    };
    let rules = ReplicationRules::new(&after, settings);
    let mut records = partition_changes(&rules, id, false, leaves);
    if broker.fenced {
        records.push(record);
    } else {
        records.insert(0, record);
    }
    records
}

/// Removes the broker from the ISR of the partitions that `leaves` selects, and tries to elect leaders for
/// offline partitions. `lost_records` means that the broker may have lost committed records.
pub(crate) fn partition_changes(
    rules: &ReplicationRules<'_>,
    broker: i32,
    lost_records: bool,
    leaves: impl Fn(&PartitionImage) -> bool,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in rules.image.topics.iter() {
        let mut topic_rules = None;
        for (index, partition) in (0_i32..).zip(&topic.partitions) {
            let is_member = partition.isr.contains(&broker)
                || (lost_records && partition.elr.contains(&broker));
            let leaves = is_member && leaves(partition);
            if !leaves && partition.leader != NO_LEADER {
                continue;
            }
            let topic_rules = *topic_rules.get_or_insert_with(|| rules.topic_rules(topic));
            let mut change = rules.change(partition, topic_rules);
            if leaves {
                change.isr = without(&partition.isr, &[broker]);
                change.unclean_shutdown = lost_records.then_some(broker);
            }
            records.extend(change.record(topic.id, index).map(MetadataRecord::from));
        }
    }
    records
}

/// The record for the differences between two registrations, if there are any.
fn registration_change(before: &BrokerImage, after: &BrokerImage) -> Option<MetadataRecord> {
    let mut record = BrokerRegistrationChangeRecord {
        broker_id: after.id,
        broker_epoch: after.epoch,
        ..Default::default()
    };
    let unchanged = record.clone();
    if before.fenced != after.fenced {
        record.fenced = if after.fenced { FENCED } else { UNFENCED };
    }
    if after.in_controlled_shutdown && !before.in_controlled_shutdown {
        record.in_controlled_shutdown = IN_CONTROLLED_SHUTDOWN;
    }
    if before.log_dirs != after.log_dirs {
        record.log_dirs.clone_from(&after.log_dirs);
    }
    if before.cordoned_log_dirs != after.cordoned_log_dirs {
        record
            .cordoned_log_dirs
            .clone_from(&after.cordoned_log_dirs);
    }
    (record != unchanged).then(|| record.into())
}
