//! The metadata log on disk: its segments, snapshots and vote, and the images that are loaded from it. Pure and shell;
//! each file says which.

pub mod batches;
pub(crate) mod blocking;
pub mod checkpoint;
pub(crate) mod loader;
pub mod log_batches;
pub(crate) mod log_index;
pub(crate) mod log_markers;
pub(crate) mod log_reader;
pub mod metadata_log;
pub mod quorum_state;
pub mod voters;
pub(crate) mod when_full;
