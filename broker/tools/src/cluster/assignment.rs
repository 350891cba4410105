//! The partitions of a group member. A classic group's leader writes them, and no broker validates them. Pure.

use std::collections::BTreeMap;

use anyhow::Result;
use bytes::Bytes;
use protocol::codec::{DecodeError, Message as _, Reader};
use protocol::messages::data::consumer_protocol_assignment::ConsumerProtocolAssignment;

use crate::cluster::Place;
use crate::cluster::limits::{MemoryLimit, check_repetition};

/// What a topic's entry takes beside its name and its partitions.
const ENTRY_BYTES: usize = 128;

/// Partitions by topic, so that a topic's name is stored once. No topic is without partitions.
#[derive(Debug, Default)]
pub(crate) struct Assignment(BTreeMap<String, Vec<i32>>);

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

    /// That of a classic member; empty if the member is no consumer.
    pub(crate) fn decode(bytes: &Bytes, limit: MemoryLimit) -> Result<Self> {
        let mut reader = Reader::with_memory(bytes.clone(), limit.bytes);
        let decoded = reader.i16().and_then(|version| {
            // newer versions only append fields
            let version = version.min(ConsumerProtocolAssignment::VERSIONS.max);
            ConsumerProtocolAssignment::decode(&mut reader, version)
        });
        let bytes = match &decoded {
            Ok(assignment) => assignment.assigned_partitions.len() * ENTRY_BYTES,
            Err(DecodeError::TooMuchMemory) => usize::MAX,
            Err(_) => 0,
        };
        limit.check("a member's assignment", bytes)?;
        let topics = decoded.unwrap_or_default().assigned_partitions.into_iter();
        Ok(Self::new(topics.map(|it| (it.topic, it.partitions))))
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = (&String, &Vec<i32>)> {
        self.0.iter()
    }

    pub(crate) fn partition_count(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let names: usize = self.0.keys().map(|name| ENTRY_BYTES + name.len()).sum();
        names + self.partition_count() * size_of::<i32>()
    }

    /// Each partition with a copy of its topic's name.
    pub(crate) fn places(&self) -> Result<impl Iterator<Item = Place>> {
        check_repetition(self.topics().map(|(name, all)| (all.len(), name.len())))?;
        Ok(self
            .topics()
            .flat_map(|(name, all)| all.iter().map(move |index| (name.clone(), *index))))
    }
}
