//! Converts message sets, the record formats v0 and v1 (magic 0 and 1), to record batches. Pure.
//!
//! A message set is a sequence of entries without a count. All numbers are big-endian:
//!
//! | field | type | |
//! |---|---|---|
//! | offset | int64 | of a wrapper: that of its last inner message |
//! | size | int32 | of the rest |
//! | crc | uint32 | CRC-32 (IEEE) of the rest |
//! | magic | int8 | |
//! | attributes | int8 | bits 0 to 2: the codec; bit 3, in v1: `LogAppendTime` |
//! | timestamp | int64 | only in v1 |
//! | key, value | int32 length and bytes, each | a negative length is null |
//!
//! An entry with a codec is a wrapper: its value is a compressed message set. The inner offsets are
//! absolute in v0 and relative in v1.

mod convert;
mod error;
mod message;
mod produced;
mod replicated;

pub use error::MessageSetError;
pub use produced::{convert_produced, is_message_set};
pub use replicated::{ConvertedEntries, ReplicaRules, convert_replicated, starts_with_message};
