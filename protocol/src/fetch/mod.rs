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

const FLEXIBLE_SINCE: i16 = 12;
const TOPIC_ID_SINCE: i16 = 13;
const VERSIONS: std::ops::RangeInclusive<i16> = 4..=18;
