//! Durable partition logs, and the journal that the logs of one shard share.

pub mod compaction;
pub mod disk_account;
pub mod durable_file;
pub mod high_watermarks;
mod inventory;
pub mod journal;
pub mod log;
pub mod offline;
pub mod recovery;
pub mod scheduler;
pub mod scrub;
pub mod store;
pub mod throttle;
mod units;
