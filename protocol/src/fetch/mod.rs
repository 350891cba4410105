//! The Fetch API, versions 4 to 18. The request is parsed into flat lists, and the response is
//! encoded as pieces between which the caller inserts the records. Pure.
//!
//! Records are neither read nor copied here. Each partition states the size of its records, so the
//! frame's length is known before any of them is sent.

mod request;
mod response;

pub use request::{FetchPartition, FetchRequest};
pub use response::{
    AbortedTransaction, EpochEndOffset, FetchFrame, FetchOutcome, FetchPiece, FetchResponse,
    SnapshotId,
};

/// The replica id of a fetch that reads one particular replica, to verify it or to repair another.
pub const DEBUGGING_REPLICA_ID: i32 = -2;
/// The id of Kafka's future replicas. It reads any replica up to its log end offset, and counts for no ISR.
pub const LOG_END_REPLICA_ID: i32 = -3;

/// The tags of Millrace's own fields, for pipelined replication. Kafka counts its tags from 0, and ignores unknown ones.
const OWN_TAG: u32 = 10_000;
const SECOND_OWN_TAG: u32 = 10_001;

const FLEXIBLE_SINCE: i16 = 12;
const TOPIC_ID_SINCE: i16 = 13;
const VERSIONS: std::ops::RangeInclusive<i16> = 4..=18;
