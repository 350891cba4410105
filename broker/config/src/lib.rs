//! Configuration: the table of settings (`table`, with its rows in `rows/`), the sources of values
//! (`properties`, `environment`, `load`), and the typed settings that the broker reads
//! (`effective`, `topic`).
//!
//! A value starts as text with its origin and is stored in `layers`. It is validated alone
//! (`notices`) and against other values (`relations`), and then parsed into `Settings`.
//! `DescribeConfigs` reads `describe`. All but `load` and `client_properties` is pure.

pub mod access;
pub mod address;
pub mod balancing;
pub mod broker_changes;
pub mod client_properties;
pub mod cluster;
pub mod consumer_groups;
pub mod copy_lag;
pub mod cordoned;
pub mod dead_letters;
pub mod describe;
pub mod duration;
pub mod dynamic;
pub mod effective;
pub mod environment;
pub mod exposure;
pub mod group_overrides;
pub mod groups;
pub mod internal_topics;
pub mod layers;
pub mod listener_config;
pub mod listeners;
pub mod load;
pub mod maintenance;
mod memory;
mod misspellings;
pub mod monitoring;
mod notices;
pub mod older_releases;
pub mod overridden;
pub mod pattern;
pub mod problem;
pub mod properties;
mod providers;
mod relations;
pub mod replication;
mod ring_fallback;
mod rows;
pub mod setting;
pub mod share_groups;
pub mod stored_configs;
pub mod streams_groups;
pub mod table;
pub mod throttled;
pub mod tiering;
pub mod topic;
pub mod transactions;
pub mod units;

pub use effective::Settings;

#[cfg(test)]
mod tests;
