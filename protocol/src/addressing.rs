//! How Produce and Fetch identify topics, and how their responses redirect a client to another
//! broker. Pure.
//!
//! The partitions of a request are stored in one flat list, and each topic has a range of it.

use std::ops::Range;

use smallvec::SmallVec;
use smol_str::SmolStr;

use crate::codec::{ARRAY_ELEMENTS_MAX, DecodeError, Reader, TaggedFields, Writer};
use crate::types::Uuid;

/// A topic as a request identifies it: by name up to Produce v12 and Fetch v12, and by id after
/// that. A long name is reference-counted, because it may come with many partitions and
/// callers keep it with each of them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum TopicRef {
    Name(SmolStr),
    Id(Uuid),
}

/// The topics or partitions of a request. Many requests have one, which takes no allocation.
pub type Entries<T> = SmallVec<T, 1>;

/// A topic and its range of a flat list of partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicSpan {
    pub topic: TopicRef,
    start: u32,
    end: u32,
}

/// The current leader of a partition, for a client that sent its request to the wrong broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderHint {
    pub leader_id: i32,
    pub leader_epoch: i32,
}

/// The address of a broker named in a [`LeaderHint`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeEndpoint {
    pub node_id: i32,
    pub host: String,
    pub port: i32,
    pub rack: Option<String>,
}

impl TopicRef {
    pub(crate) fn read(
        reader: &mut Reader,
        by_id: bool,
        flexible: bool,
    ) -> Result<Self, DecodeError> {
        if by_id {
            reader.uuid().map(Self::Id)
        } else {
            reader
                .name(flexible)?
                .map(Self::Name)
                .ok_or(DecodeError::UnexpectedNull)
        }
    }

    /// If the version identifies topics the other way, writes the empty name or the zero id.
    pub(crate) fn write(&self, writer: &mut Writer, by_id: bool, flexible: bool) {
        match (self, by_id) {
            (Self::Id(id), true) => writer.uuid(*id),
            (Self::Name(_), true) => writer.uuid(Uuid::ZERO),
            (Self::Name(name), false) => writer.flex_string(flexible, name),
            (Self::Id(_), false) => writer.flex_string(flexible, ""),
        }
    }
}

impl TopicSpan {
    /// # Panics
    /// The range is beyond what fits into a message.
    #[must_use]
    pub fn new(topic: TopicRef, partitions: Range<usize>) -> Self {
        let start = index(partitions.start);
        let end = index(partitions.end);
        Self { topic, start, end }
    }

    /// Where the topic's partitions are in the flat list.
    #[must_use]
    #[inline]
    pub fn partitions(&self) -> Range<usize> {
        self.start as usize..self.end as usize
    }

    pub(crate) fn set_end(&mut self, end: usize) {
        self.end = index(end);
    }

    /// This topic's slice of a list that is parallel to the partitions.
    pub(crate) fn of<'a, T>(&self, list: &'a [T]) -> &'a [T] {
        list.get(self.partitions()).unwrap_or_default()
    }
}

/// Narrows the index of a topic or partition in a decoded list to 32 bits.
pub(crate) fn index(position: usize) -> u32 {
    let index = u32::try_from(position);
    assert!(index.is_ok(), "lists in a message are limited");
    index.unwrap_or(u32::MAX)
}

/// Reads an array of topics, each with an array of partitions, into two flat lists. One message
/// holds at most [`ARRAY_ELEMENTS_MAX`] partitions, however they are spread over topics.
#[inline]
pub(crate) fn read_topics<P>(
    reader: &mut Reader,
    form: &TopicsForm,
    (topics, partitions): (&mut Entries<TopicSpan>, &mut Entries<P>),
    mut partition: impl FnMut(&mut Reader, u32) -> Result<P, DecodeError>,
) -> Result<(), DecodeError> {
    let topics_count = reader
        .array_count(form.flexible, form.topic_bytes_min())?
        .ok_or(DecodeError::UnexpectedNull)?;
    reader.count_entries(topics_count)?;
    reader.allocates(topics_count * size_of::<TopicSpan>())?;
    for topic_index in 0..index(topics_count) {
        let topic = TopicRef::read(reader, form.by_id, form.flexible)?;
        let start = partitions.len();
        let count = reader
            .array_count(form.flexible, form.partition_bytes_min)?
            .ok_or(DecodeError::UnexpectedNull)?;
        if start + count > ARRAY_ELEMENTS_MAX {
            let remaining = reader.remaining();
            return Err(DecodeError::TooManyElements { count, remaining });
        }
        reader.count_entries(count)?;
        partitions.reserve(count);
        for _ in 0..count {
            partitions.push(partition(reader, topic_index)?);
        }
        if form.flexible {
            reader.skip_tagged_fields()?;
        }
        topics.push(TopicSpan::new(topic, start..partitions.len()));
    }
    Ok(())
}

/// The wire form of a list of topics in some version.
pub(crate) struct TopicsForm {
    pub(crate) flexible: bool,
    pub(crate) by_id: bool,
    pub(crate) partition_bytes_min: usize,
}

impl TopicsForm {
    fn topic_bytes_min(&self) -> usize {
        match (self.by_id, self.flexible) {
            (true, _) => 16 + 1 + 1,
            (false, true) => 1 + 1 + 1,
            (false, false) => 2 + 4,
        }
    }
}

/// Writes the tagged field `node_endpoints`, which is the same in Produce and Fetch.
pub(crate) fn write_node_endpoints(tags: &mut TaggedFields<'_>, endpoints: &[NodeEndpoint]) {
    if !endpoints.is_empty() {
        tags.field(0, |writer| {
            writer.array(true, endpoints, |writer, endpoint| {
                writer.i32(endpoint.node_id);
                writer.compact_string(&endpoint.host);
                writer.i32(endpoint.port);
                writer.compact_nullable_string(endpoint.rack.as_deref());
                writer.empty_tagged_fields();
            });
        });
    }
}

impl LeaderHint {
    pub(crate) fn write(self, writer: &mut Writer) {
        writer.i32(self.leader_id);
        writer.i32(self.leader_epoch);
        writer.empty_tagged_fields();
    }
}
