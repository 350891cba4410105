//! Records corruption, and rebuilds or replaces the files that have it.

pub(super) mod copy_rules;
pub(super) mod corrupt_segments;
pub(super) mod corruption;
pub(super) mod hole;
pub mod incomplete;
pub(super) mod rebuild;
pub(super) mod segment_copy;
pub(crate) mod segment_end;
