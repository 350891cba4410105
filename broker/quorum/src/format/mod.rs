//! Formats data directories and checks their identity: `meta.properties`, the initial voters and the bootstrap records.
//! Pure and shell; each file says which.

pub mod bootstrap;
pub mod data_dirs;
pub mod initial_quorum;
pub mod location;
pub mod meta_properties;
