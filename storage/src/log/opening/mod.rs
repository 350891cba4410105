//! Opens a log from its files, and gives it to another shard or log directory.

pub(super) mod file_copy;
pub(super) mod handover;
pub(super) mod moving;
pub(super) mod open;
pub(super) mod open_error;
pub(super) mod settle;
pub mod tail_scan;
