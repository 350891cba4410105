//! Requests the eligible leader replicas (ELR), which `Metadata` lacks, of the partitions whose leader is alone in the ISR.
//! Shell.

use std::collections::BTreeMap;

use admin::cluster::Cluster;
use anyhow::{Context as _, Result};
use protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use protocol::messages::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponsePartition,
    MetadataResponsePartition, MetadataResponseTopic,
};
use protocol::types::Uuid;

use super::gather::{METADATA_TIMEOUT, TOPICS_PER_REQUEST};

/// By topic id and partition index.
#[derive(Default)]
pub(super) struct EligibleLeaders(BTreeMap<(Uuid, i32), DescribeTopicPartitionsResponsePartition>);

impl EligibleLeaders {
    /// Returns none if the partition has changed between the two responses.
    pub(super) fn of(&self, topic_id: Uuid, partition: &MetadataResponsePartition) -> Vec<i32> {
        let described = self.0.get(&(topic_id, partition.partition_index));
        let unchanged = described.filter(|described| {
            described.leader_epoch == partition.leader_epoch
                && described.isr_nodes == partition.isr_nodes
        });
        unchanged
            .and_then(|described| described.eligible_leader_replicas.clone())
            .unwrap_or_default()
    }
}

/// Sends no request for a healthy cluster, or to a broker that is too old to have an ELR.
pub(super) fn describe(
    cluster: &mut Cluster,
    source: i32,
    topics: &[MetadataResponseTopic],
) -> Result<EligibleLeaders> {
    let is_alone = |partition: &MetadataResponsePartition| {
        partition.isr_nodes == [partition.leader_id] && partition.replica_nodes.len() > 1
    };
    let affected =
        Vec::from_iter((topics.iter()).filter(|topic| topic.partitions.iter().any(is_alone)));
    let mut found = EligibleLeaders::default();
    if !affected.is_empty() && cluster.supports::<DescribeTopicPartitionsRequest>(source)? {
        for topics in affected.chunks(TOPICS_PER_REQUEST) {
            describe_pages(cluster, source, topics, &mut found)?;
        }
    }
    Ok(found)
}

fn describe_pages(
    cluster: &mut Cluster,
    source: i32,
    topics: &[&MetadataResponseTopic],
    found: &mut EligibleLeaders,
) -> Result<()> {
    let names = topics.iter().filter_map(|topic| topic.name.clone());
    let mut request = DescribeTopicPartitionsRequest {
        topics: names.map(|name| TopicRequest { name }).collect(),
        ..Default::default()
    };
    let pages_max: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
    for _ in 0..pages_max {
        let response = cluster.call_within(source, &request, METADATA_TIMEOUT)?;
        let response = response.context("a broker stopped responding")?;
        for topic in response.topics {
            for partition in topic.partitions {
                let id = (topic.topic_id, partition.partition_index);
                found.0.insert(id, partition);
            }
        }
        let Some(next) = response.next_cursor else {
            break;
        };
        request.cursor = Some(Cursor {
            topic_name: next.topic_name,
            partition_index: next.partition_index,
        });
    }
    Ok(())
}
