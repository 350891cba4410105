//! The contents of records: their producer, their sequence number and their source.

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

/// The value of a record, which no other has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Value {
    pub(crate) writer: u16,
    pub(crate) number: u64,
}

/// The key of a record of the compacted topic.
pub(crate) type Key = u64;

const NUMBER_BITS: u32 = 48;

impl Value {
    pub(crate) fn to_bytes(self) -> [u8; 8] {
        (u64::from(self.writer) << NUMBER_BITS | self.number).to_be_bytes()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        let all = u64::from_be_bytes(bytes.try_into().unwrap());
        Self {
            writer: u16::try_from(all >> NUMBER_BITS).unwrap(),
            number: all & ((1 << NUMBER_BITS) - 1),
        }
    }
}

/// The input record from which an output record was derived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source {
    pub(crate) id: PartitionId,
    pub(crate) offset: i64,
}

impl Source {
    pub(crate) fn to_bytes(self) -> Vec<u8> {
        let PartitionId {
            topic_id: topic,
            index: partition,
        } = self.id;
        let parts = [
            topic.as_bytes(),
            &partition.to_be_bytes()[..],
            &self.offset.to_be_bytes(),
        ];
        parts.concat()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        let (topic, rest) = bytes.split_first_chunk().unwrap();
        let (partition, offset) = rest.split_first_chunk().unwrap();
        Self {
            id: PartitionId::new(Uuid::from_bytes(*topic), i32::from_be_bytes(*partition)),
            offset: i64::from_be_bytes(offset.try_into().unwrap()),
        }
    }
}
