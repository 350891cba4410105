//! The metadata log on disk: its segments, snapshots and vote, and the images that are loaded from it. Pure and shell;
//! each file says which.

pub(crate) mod batches;
mod blocking;
pub mod checkpoint;
pub mod codec;
mod index;
pub(crate) mod loader;
pub(crate) mod markers;
pub mod metadata_log;
pub mod quorum_state;
mod reader;
pub mod voters;

pub(crate) mod disk_full;
