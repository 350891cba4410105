//! Reads by offset and by timestamp, and the verification of what is read.

pub mod batch_rules;
pub(super) mod last_batch;
pub(super) mod latest_timestamps;
pub(super) mod page_cache;
pub(super) mod range_check;
pub(super) mod read_committed;
pub(super) mod read_range;
pub(super) mod reader;
pub(crate) mod scan;
pub(super) mod segment_files;
pub(super) mod shared_file;
pub(super) mod slice;
pub(super) mod timestamps;
pub(super) mod verified;
pub mod watchers;
pub(crate) mod window;
