//! Replicas of a broker that came back with another directory, because it had lost its disk: until the controller knows that
//! they are there, none of them can lead. Shell around [`misplaced`].

use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData, PartitionData, TopicData,
};
use protocol::types::Uuid;
use runtime::tasks;

use super::view::View;
use crate::controller::features::ELR;
use crate::host::log_dir::{LogDirs, ids};
use crate::metadata::image::{ClusterImage, NO_LEADER, directories};
use crate::metadata::records::DIRECTORIES;

pub(crate) const LOOK_AGAIN: Duration = Duration::from_secs(2);
/// Kafka's brokers put no more into one request.
const REPLICAS_MAX: usize = 2_250;

/// Tells the controller until it knows of all.
pub(super) async fn tell(view: Rc<View>, dirs: LogDirs, broker_epoch: i64) {
    let (node_id, own) = (view.identity.node_id, view.identity.directory_id);
    let mut link = None;
    // what is in a directory that is only offline is not lost
    while !dirs.iter().any(|it| it.is_offline()) {
        let image = view.image();
        let Misplaced { there, is_last } = misplaced(&image, node_id, &ids(&dirs, |_| true));
        if !there.is_empty() {
            let request = AssignReplicasToDirsRequest {
                broker_id: node_id,
                broker_epoch,
                directories: vec![DirectoryData {
                    id: own,
                    topics: there,
                }],
            };
            let answered = match view.controllers.active(&mut link).await {
                Ok(link) => link.ask(&request).await,
                Err(error) => Err(error),
            };
            match answered {
                // somebody else is this broker now
                Ok(answer) if answer.error_code == ErrorCode::StaleBrokerEpoch.code() => return,
                Ok(_) => {}
                Err(_) => link = None,
            }
        } else if is_last {
            return;
        }
        tasks::sleep(LOOK_AGAIN).await;
    }
}

#[derive(Debug, PartialEq)]
pub(crate) struct Misplaced {
    pub(crate) there: Vec<TopicData>,
    /// There are no others.
    pub(crate) is_last: bool,
}

/// The replicas that the metadata has in a directory that this broker does not have. One whose partition has no leader is not
/// here: its records were on the lost disk, and nobody can give them back yet. Unless it has got them back already.
pub(crate) fn misplaced(image: &ClusterImage, node_id: i32, own: &[Uuid]) -> Misplaced {
    let (mut there, mut count, mut is_last) = (Vec::new(), 0, true);
    if image.metadata_version() < DIRECTORIES {
        return Misplaced { there, is_last };
    }
    for topic in image.topics.iter() {
        let mut partitions = Vec::new();
        for (partition_index, partition) in (0_i32..).zip(&topic.partitions) {
            // what stands for a directory that is not known yet does no harm
            match partition.directory(node_id) {
                None | Some(directories::MIGRATING | directories::UNASSIGNED) => continue,
                Some(directory) if own.contains(&directory) => continue,
                Some(_) => {}
            }
            let follows = partition.leader != NO_LEADER && partition.leader != node_id;
            // with eligible replicas, a broker that registers without its disk leaves both sets where there are others
            let has_caught_up = image.feature(ELR) > 0
                && partition.replicas.len() > 1
                && (partition.isr.contains(&node_id) || partition.elr.contains(&node_id));
            if (follows || has_caught_up) && count < REPLICAS_MAX {
                partitions.push(PartitionData { partition_index });
                count += 1;
            } else {
                is_last = false;
            }
        }
        if !partitions.is_empty() {
            there.push(TopicData {
                topic_id: topic.id,
                partitions,
            });
        }
    }
    Misplaced { there, is_last }
}

/// Whether the metadata counts on a replica in a directory that this broker does not have any more.
pub(super) fn has_lost_records(image: &ClusterImage, node_id: i32, own: &[Uuid]) -> bool {
    let is_lost = |it: Uuid| {
        it != directories::MIGRATING && it != directories::UNASSIGNED && !own.contains(&it)
    };
    let mut partitions = image.topics.iter().flat_map(|it| &it.partitions);
    partitions.any(|it| {
        it.replicas.len() > 1
            && (it.isr.contains(&node_id) || it.elr.contains(&node_id))
            && it.directory(node_id).is_some_and(is_lost)
    })
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata::partition_record::PartitionRecord;
    use protocol::messages::metadata::topic_record::TopicRecord;

    use super::*;
    use crate::controller::tests::{apply, cluster};

    #[test]
    fn a_replica_is_in_the_new_directory_once_it_has_somebody_to_follow() {
        let (topic_id, own) = (Uuid::from_u128(5_000), Uuid::from_u128(9_999));
        let former = Uuid::from_u128(9_001);
        let partition = |partition_id, leader, directory| PartitionRecord {
            topic_id,
            partition_id,
            leader,
            replicas: vec![1, 2],
            isr: vec![2],
            directories: vec![directory, Uuid::from_u128(9_002)],
            ..Default::default()
        };
        let name = String::from("t");
        let topic = TopicRecord { name, topic_id };
        let image = apply(
            &cluster(2),
            &[
                topic.into(),
                partition(0, 2, former).into(),
                partition(1, NO_LEADER, former).into(),
                partition(2, 2, own).into(),
                partition(3, 2, directories::UNASSIGNED).into(),
            ],
        );
        let found = misplaced(&image, 1, &[own]);
        let partitions: Vec<_> = found.there[0]
            .partitions
            .iter()
            .map(|it| it.partition_index)
            .collect();
        assert_eq!((partitions, found.is_last), (vec![0], false));
        let others = misplaced(&image, 2, &[Uuid::from_u128(9_002)]);
        assert_eq!((others.there.len(), others.is_last), (0, true));
    }
}
