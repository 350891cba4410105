//! Share groups: their members and their start offsets. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsResponsePartition,
    ShareGroupDescribeRequest,
};

use crate::cluster::error::check_with_message;
use crate::cluster::limits::check_repetition;
use crate::cluster::offsets::Offsets;
use crate::cluster::{Cluster, TopicPartition, by_topic};

/// Each partition has an error code of its own.
pub(crate) type ShareOffsets = BTreeMap<TopicPartition, DescribeShareGroupOffsetsResponsePartition>;

impl Cluster {
    pub fn share_group(&mut self, group: &str) -> Result<DescribedGroup> {
        let request = ShareGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            ..Default::default()
        };
        self.call_coordinator(group, &request, |mut response| {
            let mut described = response.groups.pop().context("the response has no group")?;
            check_with_message(described.error_code, described.error_message.take())?;
            Ok(described)
        })
    }

    pub fn share_offsets(&mut self, group: &str) -> Result<ShareOffsets> {
        let request = DescribeShareGroupOffsetsRequest {
            groups: vec![DescribeShareGroupOffsetsRequestGroup {
                group_id: group.to_owned(),
                topics: None,
            }],
        };
        self.call_coordinator(group, &request, |mut response| {
            let described = response.groups.pop().context("the response has no group")?;
            check_with_message(described.error_code, described.error_message)?;
            let sizes = described.topics.iter();
            let text_bytes = |topic: &str| group.len() + topic.len();
            check_repetition(
                sizes.map(|topic| (topic.partitions.len(), text_bytes(&topic.topic_name))),
            )?;
            let mut offsets = ShareOffsets::new();
            for topic in described.topics {
                for partition in topic.partitions {
                    let key = (topic.topic_name.clone(), partition.partition_index);
                    offsets.insert(key, partition);
                }
            }
            Ok(offsets)
        })
    }

    /// Sets the start offsets of an empty group. Returns the partitions that failed.
    pub fn alter_share_offsets(
        &mut self,
        group: &str,
        offsets: &Offsets,
    ) -> Result<BTreeMap<TopicPartition, anyhow::Error>> {
        let entries = offsets.iter().map(|((topic, index), offset)| {
            let partition = AlterShareGroupOffsetsRequestPartition {
                partition_index: *index,
                start_offset: *offset,
            };
            (topic, partition)
        });
        let request = AlterShareGroupOffsetsRequest {
            group_id: group.to_owned(),
            topics: by_topic(entries, |topic_name, partitions| {
                AlterShareGroupOffsetsRequestTopic {
                    topic_name,
                    partitions,
                }
            }),
        };
        self.call_coordinator(group, &request, |response| {
            check_with_message(response.error_code, response.error_message)?;
            let mut failures = BTreeMap::new();
            for topic in response.responses {
                for partition in topic.partitions {
                    let key = (topic.topic_name.clone(), partition.partition_index);
                    let result = check_with_message(partition.error_code, partition.error_message);
                    failures.extend(result.err().map(|error| (key, error)));
                }
            }
            Ok(failures)
        })
    }

    /// Returns the result for each topic.
    pub fn delete_share_offsets(
        &mut self,
        group: &str,
        topics: impl IntoIterator<Item = String>,
    ) -> Result<BTreeMap<String, Result<()>>> {
        let topics = topics.into_iter();
        let topics = topics.map(|topic_name| DeleteShareGroupOffsetsRequestTopic { topic_name });
        let request = DeleteShareGroupOffsetsRequest {
            group_id: group.to_owned(),
            topics: topics.collect(),
        };
        self.call_coordinator(group, &request, |response| {
            check_with_message(response.error_code, response.error_message)?;
            let results = response.responses.into_iter().map(|topic| {
                let result = check_with_message(topic.error_code, topic.error_message);
                (topic.topic_name, result)
            });
            Ok(results.collect())
        })
    }
}
