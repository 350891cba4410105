//! Derives a node's endpoints and the options of its controller from its settings. Pure.

use config::Settings;
use config::cluster::QuorumTimeouts;
use config::effective::Listener;
use controller::{ControllerSettings, TopicLimits};
use metadata::config_catalog::ConfigCatalog;
use metadata::image::BrokerEndpoint;
use raft::{Config, Voter};

use crate::driver::thread::ControlOptions;

pub fn endpoints<'a>(listeners: impl Iterator<Item = &'a Listener>) -> Vec<BrokerEndpoint> {
    let endpoint = |listener: &Listener| BrokerEndpoint {
        listener: listener.endpoint.name.clone(),
        host: listener.advertised_host.clone(),
        port: listener.advertised_port,
        security_protocol: listener.protocol.wire_code(),
    };
    listeners.map(endpoint).collect()
}

/// Where other nodes reach the controller of this one.
pub fn controller_endpoints(settings: &Settings) -> Vec<BrokerEndpoint> {
    let listeners = settings.listeners.iter();
    endpoints(listeners.filter(|listener| listener.controller))
}

pub fn control_options(settings: &Settings) -> ControlOptions {
    let cluster = &settings.cluster;
    ControlOptions {
        data_dir: settings.metadata_dir.clone(),
        cluster_id: settings.cluster_id.clone(),
        controllers: controller_endpoints(settings),
        listeners: settings.listeners.clone(),
        listener: cluster.controller_listener.clone(),
        configured: cluster.controllers.clone(),
        timeouts: cluster.quorum,
        settings: ControllerSettings {
            node_id: settings.node_id,
            num_partitions: settings.topics.partitions_default,
            default_replication_factor: settings.topics.replication_factor_default,
            delete_topic_enable: settings.topics.delete_enabled,
            limits: TopicLimits {
                topics_max: settings.limits.topics_max as usize,
                partitions_max: settings.limits.partitions_max as usize,
                partitions_per_topic_max: settings.limits.partitions_per_topic_max as usize,
            },
            catalog: ConfigCatalog::new(settings.layers().clone()),
        },
        snapshot_bytes: settings.metadata_log.snapshot_after_bytes,
        fallback: settings.ring_fallback(),
    }
}

pub(crate) fn raft_config(local: Voter, timeouts: QuorumTimeouts) -> Config {
    let defaults = Config::new(local);
    // An idle leader holds each fetch for the whole wait, which the follower must not take for a failure.
    let fetch_wait_max = timeouts.fetch.min(timeouts.request) / 2;
    Config {
        election_timeout: timeouts.election,
        fetch_timeout: timeouts.fetch,
        election_backoff_max: timeouts.election_backoff_max,
        request_timeout: timeouts.request,
        retry_backoff: timeouts.retry_backoff,
        fetch_wait: defaults.fetch_wait.min(fetch_wait_max),
        ..defaults
    }
}
