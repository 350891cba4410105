//! The special timestamps of a `ListOffsets` request. Each stands for a position in the log.

/// The offset after the last record that the client may read.
pub const LATEST: i64 = -1;
/// The log start offset.
pub const EARLIEST: i64 = -2;
/// The record with the largest timestamp.
pub const MAX_TIMESTAMP: i64 = -3;
/// The first offset on the local disk.
pub const EARLIEST_LOCAL: i64 = -4;
/// The last offset in remote storage.
pub const LATEST_TIERED: i64 = -5;
/// The first offset that has yet to be uploaded.
pub const EARLIEST_PENDING_UPLOAD: i64 = -6;
