//! What a node tells of itself. Shards count in plain numbers of their own (`meters`, `timing`), rare things go into shared
//! ones (`tally`). The HTTP server's threads have copies made (`gather`), and add up and write them (`monitor`, `series`).
//! Shell.

mod console_access;
mod exposition;
mod gather;
pub(crate) mod http;
pub(crate) mod meters;
pub(crate) mod monitor;
pub(crate) mod pushed;
mod series;
pub(crate) mod tally;
pub(crate) mod timing;
mod totals;
