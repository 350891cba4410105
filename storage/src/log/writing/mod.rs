//! Appends, and their way into the journal and the segment files.

pub(super) mod append;
pub(super) mod checkpoint;
pub(super) mod commit;
pub(crate) mod disk;
mod pieces;
mod preallocation;
pub(super) mod relaxed;
pub mod roll;
pub(super) mod seal;
pub(super) mod tail;
pub(super) mod writer;
