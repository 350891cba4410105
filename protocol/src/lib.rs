//! The Kafka wire protocol: bytes to values and back. No runtime, no I/O, no unsafe.

#![forbid(unsafe_code)]

pub mod addressing;
pub mod api_error;
pub mod api_key;
pub mod checksum;
pub mod codec;
pub mod embedded;
pub mod error_code;
pub mod fetch;
pub mod frame;
pub mod list_offsets;
pub mod messages;
pub mod partition_id;
pub mod partitioner;
pub mod produce;
pub mod records;
pub mod releases;
pub mod types;
