//! The cluster metadata that every shard reads: the image, the records that change it, and the responses that
//! describe it. All pure; the metadata log and its thread are in the `quorum` crate.

pub mod acl_filter;
pub mod acls;
pub mod address_range;
pub mod buckets;
pub mod client_metrics;
pub mod client_quotas;
pub mod config_catalog;
pub mod delta;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_topic_partitions;
pub mod describe_topics;
pub mod difference;
pub mod image;
pub mod partitions;
pub mod records;
pub mod scram_credentials;
pub mod snapshot;
pub mod topic_names;
pub mod transactions;
pub mod uuid;
