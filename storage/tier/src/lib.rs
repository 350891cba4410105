//! Tiered storage: sealed segments in an object store, in the layout of Aiven's plugin for Apache
//! Kafka.
//!
//! The pure modules are `segment` and `catalog` (remote segment metadata), and `layout`, `scan` and
//! `snapshot` (the objects' contents). [`Remote`] transfers the data on its own threads.

mod backend;
mod cache;
pub mod catalog;
mod checked_http;
mod client_options;
mod copy;
mod direct;
mod google;
mod layout;
mod option_checks;
mod read;
mod remote;
mod response_checks;
mod scan;
pub mod segment;
mod settings;
mod snapshot;
mod spill;
mod throttle;

pub use self::copy::UnreadableSegment;
pub use self::remote::{Remote, RemoteOptions, is_missing, is_store_error};
