//! Everything that removes records: retention, compaction, truncation and deletion.

pub(super) mod cleanable;
pub(super) mod delete;
pub(super) mod expire;
pub mod retention;
pub(super) mod start_offset;
pub(super) mod swap;
pub(super) mod tiered;
pub(super) mod truncate;
pub(super) mod truncation_check;
