//! The controller quorum (Raft), and a broker's link to it. Pure and shell; each file says which. No executor type
//! leaves this crate.
//!
//! Each module imports only from those above it, and from the defining module, not through the re-exports here:
//!
//! ```text
//! executor  the executor of the control thread
//! log       the metadata log on disk, and the images that are loaded from it
//! format    the identity of data directories, the initial voters and the bootstrap records
//! active    the active controller: it handles requests against the newest image
//! driver    the control thread, which drives the Raft node, and offline quorum recovery
//! link      a node's side of the cluster: registration, forwarding, metadata fetches and outbound Raft requests
//! ```

mod executor;

pub mod log;

pub mod format;

pub mod active;

pub mod driver;

pub mod link;

pub mod node_options;

#[cfg(test)]
mod tests;

pub use crate::active::call::ControllerCall;
pub use crate::active::request::{ControlRequest, ControlResponse, ControllerApi};
pub use crate::driver::queue::{ControlHandle, ControlQueue, Event, channel};
pub use crate::driver::startup::ControlError;
pub use crate::driver::thread::{Control, ControlOptions, LocalController};
