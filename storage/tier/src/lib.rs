//! The remote tier: sealed segments in an object store, laid out as Aiven's plugin for Apache Kafka does it.
//!
//! Rules: `segment` and `catalog` (what is where), `layout`, `scan` and `snapshot` (what the objects hold). [`Remote`] moves the
//! bytes, on threads of its own.

mod backend;
mod cache;
pub mod catalog;
mod client_options;
mod copy;
mod direct;
mod google;
mod layout;
mod pace;
mod read;
mod remote;
mod scan;
pub mod segment;
mod settings;
mod snapshot;
mod spill;

pub use self::remote::{Remote, RemoteOptions, is_missing};
