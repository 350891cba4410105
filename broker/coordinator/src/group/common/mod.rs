//! What several group types share. Nothing here depends on a group type. Pure.

pub mod client;
pub mod lists;
pub(crate) mod member_timers;
pub(crate) mod metadata_hash;
pub mod rebalance_log;
pub(crate) mod validation;
