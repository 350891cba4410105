//! Quotas of users, client ids and addresses, counted over all shards together. Pure and shell; each file says which.

mod buckets;
pub(crate) mod client;
pub(crate) mod limits;
pub(crate) mod rate;

pub(crate) use self::buckets::{Buckets, shared};
