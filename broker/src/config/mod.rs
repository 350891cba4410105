//! Configuration: the table of settings (`table`, with its rows in `rows/`), the sources of values
//! (`properties`, `environment`, `load`), and the typed settings that the broker reads
//! (`effective`, `topic`).
//!
//! A value starts as text with its origin and is stored in `layers`. It is validated alone
//! (`notices`) and against other values (`relations`), and then parsed into `Settings`.
//! `DescribeConfigs` reads `describe`. All but `load` and `of_tool` is pure.

pub(crate) mod access;
pub(crate) mod cluster;
pub(crate) mod consumer_groups;
pub(crate) mod describe;
pub(crate) mod effective;
pub(crate) mod environment;
pub(crate) mod exposure;
pub(crate) mod groups;
pub(crate) mod internal_topics;
pub(crate) mod layers;
pub(crate) mod listeners;
pub(crate) mod load;
mod memory;
pub(crate) mod monitoring;
mod notices;
pub(crate) mod of_group;
pub(crate) mod of_listener;
pub(crate) mod of_tool;
pub(crate) mod problem;
pub(crate) mod properties;
mod providers;
mod relations;
pub(crate) mod replication;
mod ring_fallback;
mod rows;
pub(crate) mod setting;
pub(crate) mod share_groups;
pub(crate) mod streams_groups;
pub(crate) mod table;
pub(crate) mod throttled;
pub(crate) mod tiering;
pub(crate) mod topic;
pub(crate) mod transactions;

pub(crate) use effective::Settings;

#[cfg(test)]
mod tests;
