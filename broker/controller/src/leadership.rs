//! Which replicas may lead, and in which order. Elections and the handovers of brokers share this rule, so that neither undoes
//! the other. Pure.
//!
//! The order applies among replicas that have every committed record. Any of those is preferred to an unclean election.
//!
//! A leader hands over only to a replica that comes before it in this order. As a follower it then records its fault in its
//! directory id, so no election returns leadership to it while the fault lasts.

use metadata::image::directories::{corrupt_id, standby_id};
use metadata::image::{ClusterImage, PartitionImage};
use protocol::messages::broker_registration_request::Feature;
use protocol::types::Uuid;

use crate::replication_rules::brokers_in_maintenance;

/// The feature that a broker registers if it hands over its leaderships without loss: in maintenance it asks for each
/// successor itself, and it accepts records that a leader pushes. It has only level 0, which every controller accepts.
const HANDOVER: &str = "millrace.handover";

/// A single in-sync replica has no redundancy, whatever `min.insync.replicas` allows.
pub const ISR_SIZE_MIN: usize = 2;

/// The first is the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Preference {
    Ready,
    InMaintenance,
    /// It accepts writes, but some of its records cannot be read.
    Corrupt,
    /// Its disk is full or hangs, so it may serve only reads, or it is sick and would delay every write.
    Standby,
}

impl Preference {
    /// The directory of a replica with this preference that the metadata has under `assigned`.
    pub(crate) fn actual_directory(self, assigned: Uuid) -> Uuid {
        match self {
            Self::Ready | Self::InMaintenance => assigned,
            Self::Corrupt => corrupt_id(assigned),
            Self::Standby => standby_id(assigned),
        }
    }
}

/// Returns `None` if the replica cannot lead, because its broker is not active or its directory is offline.
pub(crate) fn preference(
    image: &ClusterImage,
    in_maintenance: &[i32],
    broker: i32,
    directory: Uuid,
) -> Option<Preference> {
    let registration = image
        .brokers
        .get(&broker)
        .filter(|found| found.is_active())?;
    if !registration.has_online(directory) {
        [Preference::Corrupt, Preference::Standby]
            .into_iter()
            .find(|found| registration.has_online(found.actual_directory(directory)))
    } else if in_maintenance.contains(&broker) {
        Some(Preference::InMaintenance)
    } else {
        Some(Preference::Ready)
    }
}

#[must_use]
pub fn is_on_standby(image: &ClusterImage, partition: &PartitionImage, broker: i32) -> bool {
    recorded_preference(image, partition, broker) == Some(Preference::Standby)
}

#[must_use]
pub fn is_corrupt(image: &ClusterImage, partition: &PartitionImage, broker: i32) -> bool {
    recorded_preference(image, partition, broker) == Some(Preference::Corrupt)
}

#[must_use]
pub fn is_in_maintenance(image: &ClusterImage, broker: i32) -> bool {
    brokers_in_maintenance(image).contains(&broker)
}

#[must_use]
pub fn handover_feature() -> Feature {
    Feature {
        name: HANDOVER.to_owned(),
        min_supported_version: 0,
        max_supported_version: 0,
    }
}

/// False for a broker of Apache Kafka.
#[must_use]
pub fn supports_handover(image: &ClusterImage, broker: i32) -> bool {
    let mut features = image
        .brokers
        .get(&broker)
        .into_iter()
        .flat_map(|found| &found.features);
    features.any(|feature| feature.name == HANDOVER)
}

/// The preference by the replica's directory id alone.
fn recorded_preference(
    image: &ClusterImage,
    partition: &PartitionImage,
    broker: i32,
) -> Option<Preference> {
    preference(image, &[], broker, partition.directory(broker)?)
}

/// The replica that the controller would elect instead of `broker`, if it could accept writes.
#[must_use]
pub fn successor(image: &ClusterImage, partition: &PartitionImage, broker: i32) -> Option<i32> {
    let in_maintenance = brokers_in_maintenance(image);
    let others = partition
        .replicas
        .iter()
        .copied()
        .filter(|id| *id != broker && partition.isr.contains(id));
    let (replica, found) = best(others, |id| {
        preference(image, &in_maintenance, id, partition.directory(id)?)
    })?;
    (found < Preference::Standby).then_some(replica)
}

/// Like [`successor`], for a corrupt leader, which gains nothing from another corrupt one.
#[must_use]
pub fn intact_successor(
    image: &ClusterImage,
    partition: &PartitionImage,
    broker: i32,
) -> Option<i32> {
    successor(image, partition, broker).filter(|id| !is_corrupt(image, partition, *id))
}

/// Whether the controller would elect another replica instead of `broker`, which is in maintenance.
#[must_use]
pub fn has_ready_successor(image: &ClusterImage, partition: &PartitionImage, broker: i32) -> bool {
    intact_successor(image, partition, broker).is_some_and(|id| !is_in_maintenance(image, id))
}

/// Whether the ISR has enough members that accept writes without the replica of `broker`.
#[must_use]
pub fn can_be_spared(
    image: &ClusterImage,
    partition: &PartitionImage,
    broker: i32,
    min_isr: usize,
) -> bool {
    let accepts_writes = |id: i32| {
        recorded_preference(image, partition, id).is_some_and(|found| found < Preference::Standby)
    };
    let others = partition.isr.iter().filter(|id| **id != broker);
    others.filter(|id| accepts_writes(**id)).count() >= min_isr.max(ISR_SIZE_MIN)
}

/// The first of the candidates with the best preference.
pub(crate) fn best(
    candidates: impl Iterator<Item = i32>,
    preference_of: impl Fn(i32) -> Option<Preference>,
) -> Option<(i32, Preference)> {
    let electable = candidates.filter_map(|id| Some((id, preference_of(id)?)));
    electable.min_by_key(|(_, preference)| *preference)
}
