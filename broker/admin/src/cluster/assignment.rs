//! Decodes the assignments and subscriptions of group members. In a classic group, clients write them and no broker
//! validates them. Pure.

use std::collections::BTreeMap;

use anyhow::Result;
use bytes::Bytes;
use protocol::codec::{DecodeError, Message, Reader};
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::streams_group_describe_response::{DescribedGroup, Member};

use crate::cluster::TopicPartition;
use crate::cluster::limits::{MemoryLimit, check_repetition};

/// The memory of a topic's entry, apart from its name and partitions.
const ENTRY_BYTES: usize = 128;
/// The memory that a group leader needs for each subscribed topic, apart from its name.
const SUBSCRIBED_TOPIC_BYTES: usize = 320;

/// The topics of a classic member. `bytes_used` counts the memory of all subscriptions of a group.
pub(crate) fn subscribed_topics(
    metadata: &Bytes,
    limit: MemoryLimit,
    bytes_used: &mut usize,
) -> Result<Vec<String>> {
    // a decoded topic takes only a fraction of the memory that its entries will take
    let room = limit.bytes.saturating_sub(*bytes_used) / 4;
    let decoded = decode_within::<ConsumerProtocolSubscription>(metadata, room);
    *bytes_used += match &decoded {
        Ok(subscription) => {
            let topics = subscription.topics.iter();
            topics.map(|name| SUBSCRIBED_TOPIC_BYTES + name.len()).sum()
        }
        Err(DecodeError::TooMuchMemory) => limit.bytes + 1,
        Err(_) => 0,
    };
    limit.check("the group's subscriptions", *bytes_used)?;
    Ok(decoded?.topics)
}

fn decode_within<M: Message>(bytes: &Bytes, bytes_max: usize) -> Result<M, DecodeError> {
    let mut reader = Reader::with_memory(bytes.clone(), bytes_max);
    // newer versions only append fields
    let version = reader.i16()?.min(M::VERSIONS.max);
    M::decode(&mut reader, version)
}

/// Partitions by topic, so that each topic name is stored once. Every topic has at least one partition.
#[derive(Debug, Default)]
pub struct Assignment(BTreeMap<String, Vec<i32>>);

impl Assignment {
    pub(crate) fn new(topics: impl IntoIterator<Item = (String, Vec<i32>)>) -> Self {
        let mut all: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for (topic, partitions) in topics {
            if !partitions.is_empty() {
                all.entry(topic).or_default().extend(partitions);
            }
        }
        Self(all)
    }

    /// The partitions that the active tasks of a member of a streams group read.
    pub fn of_active_tasks(group: &DescribedGroup, member: &Member) -> Self {
        let topology = group.topology.iter();
        let subtopologies = topology.flat_map(|topology| topology.subtopologies.iter().flatten());
        let mut topics = Vec::new();
        for part in subtopologies {
            let tasks = member.assignment.active_tasks.iter();
            for tasks in tasks.filter(|tasks| tasks.subtopology_id == part.subtopology_id) {
                let repartitioned = part
                    .repartition_source_topics
                    .iter()
                    .map(|topic| &topic.name);
                let inputs = part.source_topics.iter().chain(repartitioned);
                topics.extend(inputs.map(|topic| (topic.clone(), tasks.partitions.clone())));
            }
        }
        Self::new(topics)
    }

    /// Decodes a classic member's assignment. It is empty if the member is not a consumer.
    pub fn decode(bytes: &Bytes, limit: MemoryLimit) -> Result<Self> {
        let decoded = decode_within::<ConsumerProtocolAssignment>(bytes, limit.bytes);
        let bytes = match &decoded {
            Ok(assignment) => assignment.assigned_partitions.len() * ENTRY_BYTES,
            Err(DecodeError::TooMuchMemory) => usize::MAX,
            Err(_) => 0,
        };
        limit.check("a member's assignment", bytes)?;
        let topics = decoded.unwrap_or_default().assigned_partitions.into_iter();
        Ok(Self::new(
            topics.map(|topic| (topic.topic, topic.partitions)),
        ))
    }

    pub fn topics(&self) -> impl Iterator<Item = (&String, &Vec<i32>)> {
        self.0.iter()
    }

    pub fn partition_count(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let names: usize = self.0.keys().map(|name| ENTRY_BYTES + name.len()).sum();
        names + self.partition_count() * size_of::<i32>()
    }

    /// Each partition with a copy of its topic's name.
    pub fn partitions(&self) -> Result<impl Iterator<Item = TopicPartition>> {
        check_repetition(self.topics().map(|(name, all)| (all.len(), name.len())))?;
        Ok(self
            .topics()
            .flat_map(|(name, all)| all.iter().map(move |index| (name.clone(), *index))))
    }
}
