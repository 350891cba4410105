//! Describes a share group for `ShareGroupDescribe`. Pure.

use metadata::image::ClusterImage;
use protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};

use super::ShareGroup;

impl ShareGroup {
    /// Describes the group. The caller fills in the group id.
    pub fn describe(&self, image: &ClusterImage) -> DescribedGroup {
        let members = self.stored.members.iter().map(|(id, member)| {
            let member = member.clone();
            let current = self.stored.current.get(id).cloned().unwrap_or_default();
            let topics = current.assigned_partitions.into_iter().filter_map(|topic| {
                Some(TopicPartitions {
                    topic_id: topic.topic_id,
                    topic_name: image.topic_by_id(topic.topic_id)?.name.to_string(),
                    partitions: topic.partitions,
                })
            });
            Member {
                member_id: id.clone(),
                rack_id: member.rack_id,
                member_epoch: current.member_epoch,
                client_id: member.client_id,
                client_host: member.client_host,
                subscribed_topic_names: member.subscribed_topic_names,
                assignment: Assignment {
                    topic_partitions: topics.collect(),
                },
            }
        });
        DescribedGroup {
            group_state: self.state().to_owned(),
            group_epoch: self.stored.group_epoch(),
            assignment_epoch: self.stored.assignment_epoch(),
            assignor_name: String::from("simple"),
            members: members.collect(),
            ..Default::default()
        }
    }
}
