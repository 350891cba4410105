//! A node's metrics. Each shard counts in its own plain counters (`meters`, `timing`), and rare
//! events go to process-wide atomics (`host::process_metrics`). The HTTP server's threads request
//! copies from the shards (`gather`), then aggregate and format them (`monitor`, `series`). Shell.

mod console_access;
mod exposition;
mod gather;
pub(crate) mod http;
pub(crate) mod meters;
pub(crate) mod monitor;
mod name_access;
pub(crate) mod partition_changes;
mod probes;
pub(crate) mod pushed;
mod series;
pub(crate) mod timing;
mod totals;
