//! The requests that the tools for Kafka Streams applications need. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use protocol::error_code::ErrorCode;
use protocol::messages::streams_group_describe_response::DescribedGroup;
use protocol::messages::{
    LeaveGroupRequest, MemberIdentity, OffsetDeleteRequest, OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic, StreamsGroupDescribeRequest,
};

use crate::cluster::error::{check, check_with_message};
use crate::cluster::groups::GroupMember;
use crate::cluster::{Cluster, TopicPartition, by_topic};

impl Cluster {
    pub fn streams_group(
        &mut self,
        group: &str,
        include_topology_description: bool,
    ) -> Result<DescribedGroup> {
        let request = StreamsGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            include_authorized_operations: false,
            include_topology_description,
        };
        self.call_coordinator(group, &request, |mut response| {
            let mut described = response.groups.pop().context("the response has no group")?;
            check_with_message(described.error_code, described.error_message.take())?;
            Ok(described)
        })
    }

    /// Returns the error code of each partition.
    pub fn delete_committed_offsets(
        &mut self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i16>> {
        let entries = partitions.iter().map(|(topic, index)| {
            let partition_index = *index;
            (topic, OffsetDeleteRequestPartition { partition_index })
        });
        let request = OffsetDeleteRequest {
            group_id: group.to_owned(),
            topics: by_topic(entries, |name, partitions| OffsetDeleteRequestTopic {
                name,
                partitions,
            }),
        };
        self.call_coordinator(group, &request, |response| {
            check(response.error_code)?;
            let codes = response.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|partition| {
                    let key = (topic.name.clone(), partition.partition_index);
                    (key, partition.error_code)
                })
            });
            Ok(codes.collect())
        })
    }

    /// Removes members from a consumer group. One that has already left is no error.
    pub fn remove_members(&mut self, group: &str, members: &[GroupMember]) -> Result<()> {
        let identities = members.iter().map(|member| MemberIdentity {
            member_id: match member.instance_id {
                Some(_) => String::new(),
                None => member.id.clone(),
            },
            group_instance_id: member.instance_id.clone(),
            reason: Some("member was removed by an admin".to_owned()),
        });
        let request = LeaveGroupRequest {
            group_id: group.to_owned(),
            members: identities.collect(),
            ..Default::default()
        };
        self.call_coordinator(group, &request, |response| {
            check(response.error_code)?;
            let codes = response.members.iter().map(|member| member.error_code);
            codes
                .filter(|code| *code != ErrorCode::UnknownMemberId.code())
                .try_for_each(check)
        })
    }
}
