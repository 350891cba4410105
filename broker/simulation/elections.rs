//! Checks an election against the metadata before and after it, independently of the controller's rules.

use metadata::image::directories::{corrupt_id, standby_id};
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};

pub(crate) fn is_unclean(before: &PartitionImage, after: &PartitionImage) -> bool {
    after.leader_recovery_state > before.leader_recovery_state
}

/// Whether the partition has no leader or an unclean one, although a member of its ISR runs and has its files.
pub(crate) fn passes_over_complete_replica(
    image: &ClusterImage,
    before: &PartitionImage,
    after: &PartitionImage,
) -> bool {
    let could_lead = |broker: &i32| {
        image.is_active(*broker)
            && after.directory(*broker).is_some_and(|directory| {
                let registration = &image.brokers[broker];
                [directory, corrupt_id(directory), standby_id(directory)]
                    .into_iter()
                    .any(|id| registration.has_online(id))
            })
    };
    (after.leader == NO_LEADER || is_unclean(before, after)) && before.isr.iter().any(could_lead)
}
