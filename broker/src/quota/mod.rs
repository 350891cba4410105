//! Quotas of users, client ids and IP addresses, enforced across all shards. Pure and shell; each file says which.

mod buckets;
pub(crate) mod client;
pub(crate) mod limits;
pub(crate) mod rate;

pub(crate) use self::buckets::{Buckets, shared};
