//! The cluster metadata that every shard reads: the image, the records that change it, and the responses that
//! describe it. All pure; the metadata log and its thread are in `quorum`.

pub(crate) mod acl_filter;
pub(crate) mod acls;
mod buckets;
pub(crate) mod client_quotas;
pub(crate) mod config_catalog;
pub(crate) mod delta;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_topic_partitions;
pub(crate) mod describe_topics;
pub(crate) mod difference;
pub(crate) mod image;
pub(crate) mod records;
pub(crate) mod refusal;
pub(crate) mod scram_credentials;
pub(crate) mod snapshot;
pub(crate) mod topic_names;
pub(crate) mod transactions;

#[cfg(test)]
mod tests;
