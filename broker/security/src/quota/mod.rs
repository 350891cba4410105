//! Quotas of users, client ids and IP addresses, enforced across all shards. Pure and shell; each file says which.

mod buckets;
pub mod limits;
pub mod rate;
mod turns;

pub use crate::quota::buckets::{Buckets, SharedBuckets};
