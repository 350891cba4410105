//! The load generator's requests to a cluster: topics, and group and transaction coordinators.
//! Shell, around small rules. The connections come from the `client` crate.

pub(crate) mod cluster;
pub(crate) mod command_config;
pub(crate) mod compression_ratio;
pub(crate) mod connector;
pub(crate) mod coordinator;
pub(crate) mod leaders;
pub(crate) mod membership;
pub(crate) mod produce_frame;
pub(crate) mod thread_state;

/// The `client.id` of all requests.
const CLIENT_ID: &str = "millrace-bench";
