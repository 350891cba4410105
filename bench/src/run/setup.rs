//! Prepares a run: creates the topics, finds their leaders and offsets, and describes the cluster.
//! Shell.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};

use anyhow::anyhow;
use client::Connection;
use protocol::list_offsets::{EARLIEST, LATEST};
use runtime::clock;
use runtime::ring::{Ring, RingOptions};
use runtime::tasks;

use super::options::RunOptions;
use super::outcome::Target;
use crate::client::cluster::{self, ClusterError, NewTopics, Topic};
use crate::client::connector::{Connector, security_protocol};
use crate::load::plan::Setup;
use crate::measure::now;
use crate::workload::Workload;
use crate::workload::arrivals::Profile;
use crate::workload::client_config::{ConsumerConfig, ProducerConfig};

/// Why a run cannot begin.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("the workload is not possible: {0}")]
    Workload(anyhow::Error),
    #[error("no ring: {0}")]
    Ring(#[from] runtime::ring::RingError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("{0}")]
    Generator(String),
    #[error("{0}")]
    BrokerCost(anyhow::Error),
    #[error(
        "the workload needs security.protocol={needed}, but the connection is {actual}: see --command-config"
    )]
    Security { needed: String, actual: String },
}

/// The topics that a run has created. Dropping it deletes them, unless they are to be kept.
#[derive(Debug)]
pub(crate) struct CreatedTopics<'a> {
    pub(crate) names: Vec<String>,
    options: &'a RunOptions,
}

impl Drop for CreatedTopics<'_> {
    fn drop(&mut self) {
        if self.names.is_empty() || self.options.keep_topics {
            return;
        }
        if let Err(error) = delete(&self.options.connector, &self.names) {
            let first = &self.names[0];
            drop(writeln!(
                io::stderr(),
                "millrace-bench: cannot delete the run's topics, such as {first}: {error}"
            ));
        }
    }
}

/// Prepares a run. The topics that it creates exist until the returned guard is dropped.
pub(crate) fn prepare<'a>(
    workload: &Workload,
    options: &'a RunOptions,
) -> Result<(Setup, Target, CreatedTopics<'a>), SetupError> {
    workload.check().map_err(SetupError::Workload)?;
    let is_endless = workload.records.is_none() && workload.producers() > 0;
    if options.until_steady.is_some() && !(is_endless && workload.profile == Profile::Constant) {
        let why = "--until-steady needs producers, a duration and a constant profile";
        return Err(SetupError::Workload(anyhow!(why)));
    }
    if let Some(needed) = workload.security_protocol.clone()
        && needed != security_protocol(&options.connector.security)
    {
        let actual = options.connector.security_name();
        return Err(SetupError::Security { needed, actual });
    }
    let shards = options.cost_sources().check();
    let shards = shards.map_err(SetupError::BrokerCost)?;
    let mut created = CreatedTopics {
        names: Vec::new(),
        options,
    };
    let ring = Ring::new(&RingOptions::default())?;
    let preparing = Box::pin(prepare_on(&ring, workload, options, &mut created.names));
    let (setup, target) = tasks::block_on(&ring, preparing)?;
    Ok((setup, Target { shards, ..target }, created))
}

async fn prepare_on(
    ring: &Ring,
    workload: &Workload,
    options: &RunOptions,
    created_topics: &mut Vec<String>,
) -> Result<(Setup, Target), SetupError> {
    let producer = ProducerConfig::new(&workload.producer_config).map_err(SetupError::Workload)?;
    let consumer = ConsumerConfig::new(&workload.consumer_config).map_err(SetupError::Workload)?;
    let mut first = options.connector.open_any(ring).await?;
    // If the broker refuses this client, it does so before there are topics to delete.
    let identity = cluster::identity(&mut first).await?;
    let run = run_number();
    let names = if workload.existing_topics.is_empty() {
        *created_topics = (0..workload.topics)
            .map(|number| format!("bench-{run:08x}-{number}"))
            .collect();
        let partitions = i32::try_from(workload.partitions_per_topic).unwrap_or(i32::MAX);
        let new = NewTopics {
            names: created_topics.clone(),
            partitions,
            replication_factor: workload.replication_factor.unwrap_or(-1),
            configs: workload.topic_config.clone(),
        };
        cluster::create(&mut first, &new).await?;
        created_topics.clone()
    } else {
        workload.existing_topics.clone()
    };
    let topics = cluster::find(&mut first, &names, !created_topics.is_empty()).await?;
    let ends = cluster::offsets(ring, &options.connector, &topics, LATEST).await?;
    let reads_only = workload.producers_per_topic == 0;
    let starts = if reads_only || consumer.from_beginning {
        cluster::offsets(ring, &options.connector, &topics, EARLIEST).await?
    } else {
        ends.clone()
    };
    let target = describe(&mut first, identity, options, &topics).await;
    let partitions: usize = topics.iter().map(|topic| topic.leaders.len()).sum();
    let setup = Setup {
        workload: Workload {
            partitions_per_topic: u32::try_from(partitions / topics.len().max(1))
                .unwrap_or(u32::MAX),
            ..workload.clone()
        },
        producer,
        consumer,
        connector: options.connector.clone(),
        topics,
        starts,
        ends,
        run,
        epoch: epoch(),
        give_up: options.give_up,
        stop_at_ends: reads_only && workload.records.is_none(),
    };
    Ok((setup, target))
}

/// Describes the cluster. Errors are ignored, so that a broker without these APIs can still be
/// measured.
async fn describe(
    first: &mut Connection,
    identity: cluster::Identity,
    options: &RunOptions,
    topics: &[Topic],
) -> Target {
    let topic = topics.first().map(|topic| topic.name.as_str());
    let (mut broker_config, mut topic_config) = (BTreeMap::new(), BTreeMap::new());
    // A broker describes only itself, and the id of this one is not known.
    for node in identity.node_ids {
        let Ok(configs) = cluster::configs(first, node, topic).await else {
            break;
        };
        [broker_config, topic_config] = configs;
        if !broker_config.is_empty() {
            break;
        }
    }
    let command = options.broker_pids.first().and_then(|pid| {
        let command = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        Some(without_secrets(&String::from_utf8_lossy(&command)))
    });
    let replication_factors = topics.iter().map(|topic| topic.replication_factor);
    Target {
        bootstrap: options.connector.bootstrap.clone(),
        security: options.connector.security_name(),
        cluster_id: identity.cluster_id,
        brokers: identity.brokers,
        replication_factor: replication_factors.min().unwrap_or(0),
        shards: Vec::new(),
        features: first.versions().features.clone(),
        broker_config,
        topic_config,
        command,
    }
}

/// Joins the NUL-separated arguments of a command line, and hides values that may be secrets.
fn without_secrets(command: &str) -> String {
    const SENSITIVE: [&str; 5] = ["password", "secret", "jaas", "key", "token"];
    let shown = command.split_terminator('\0').map(|argument| {
        let lowercase = argument.to_lowercase();
        let is_sensitive = SENSITIVE.iter().any(|word| lowercase.contains(word));
        match argument.split_once('=') {
            Some((name, _)) if is_sensitive => format!("{name}=[hidden]"),
            Some(_) | None => argument.to_owned(),
        }
    });
    shown.collect::<Vec<_>>().join(" ")
}

fn delete(connector: &Connector, topics: &[String]) -> Result<(), SetupError> {
    let ring = Ring::new(&RingOptions::default())?;
    let deleting = async {
        let mut connection = connector.open_any(&ring).await?;
        cluster::delete(&mut connection, topics).await
    };
    Ok(tasks::block_on(&ring, Box::pin(deleting))?)
}

/// Nanoseconds since the epoch at 0 of the monotonic clock, to the millisecond.
fn epoch() -> u64 {
    let wall = u64::try_from(clock::now_ms()).unwrap_or(0);
    wall.saturating_mul(1_000_000).saturating_sub(now())
}

/// Differs from run to run.
fn run_number() -> u32 {
    fastrand::u32(1..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_brokers_command_line_is_reported_without_secrets() {
        let command = "millrace\0--override\0ssl.keystore.password=a b\0--override=sasl.jaas.config=c\0--shards=2\0";
        assert_eq!(
            without_secrets(command),
            "millrace --override ssl.keystore.password=[hidden] --override=[hidden] --shards=2"
        );
    }
}
