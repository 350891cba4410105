//! The controller quorum (Raft), and a broker's link to it. Pure and shell; each file says which. No executor type
//! leaves this crate.
//!
//! ```text
//! log       the metadata log on disk, and the images that are loaded from it
//! format    the identity of data directories, and the initial voters
//! active    the active controller: it decides requests on the newest image
//! driver    the control thread, which drives the Raft node
//! link      a broker's side: registration, forwarding and metadata fetches
//! ```

pub mod active;
pub mod driver;
pub mod format;
pub mod link;
pub mod log;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_of_followers;

pub use crate::active::request::{ControlRequest, ControlResponse, ControllerApi};
pub use crate::driver::queue::{ControlHandle, ControlQueue, ControllerCall, Event, channel};
pub use crate::driver::startup::ControlError;
pub use crate::driver::thread::{Control, ControlOptions, OwnController};
