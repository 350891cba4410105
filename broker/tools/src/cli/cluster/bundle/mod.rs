//! `millrace cluster bundle`: writes a cluster's configuration, status and metrics into a new directory. Shell.
//!
//! It sends no request that returns records or credentials, and every config passes through `redaction`. A part that
//! cannot be collected is noted, and the others are still collected.

mod metrics;
mod redaction;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, mem};

use admin::cluster::configs::Kind;
use admin::cluster::denial::Access;
use admin::cluster::error::check;
use admin::cluster::{ANY, Cluster};
use admin::group_views::{self, LAGS_TIME};
use admin::text::{time, with_causes};
use admin::{broker_status, views};
use anyhow::{Context as _, Result, anyhow};
use host::escape::escaped;
use operations::describe::{check_topics_visible, describe_assignments, describe_sizes};
use operations::health;
use operations::health::QuorumCheck;
use runtime::clock;
use serde::Serialize;
use serde_json::{Value, json};

use self::redaction::{described_configs, shown_config};
use super::arguments::BundleArguments;
use crate::cli::print_error;

/// Exit code if the bundle was written without some of its parts.
const INCOMPLETE: u8 = 3;
const NO_LEADER: &str = "only the active controller knows their addresses, and none responds";
const PART_TIMEOUT: Duration = Duration::from_mins(1);
/// Names of topics, groups and users are not for every user of the machine.
const OWNER_ONLY: u32 = 0o700;

/// Its text is the name of its directory.
#[derive(Clone, Copy)]
enum Node {
    Broker(i32),
    /// A controller that is not a broker.
    Controller(i32),
}

impl fmt::Display for Node {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broker(id) => write!(formatter, "broker-{id}"),
            Self::Controller(id) => write!(formatter, "controller-{id}"),
        }
    }
}

struct Bundle<'a> {
    cluster: &'a mut Cluster,
    directory: PathBuf,
    /// The reason for each part that is missing.
    missing: BTreeMap<String, String>,
}

pub(super) fn run(cluster: &mut Cluster, arguments: &BundleArguments) -> Result<u8> {
    let began = time(clock::now_ms());
    let listed = cluster.within(PART_TIMEOUT, Cluster::brokers)?;
    let default_name = || format!("millrace-bundle-{}", began.replace(':', "")).into();
    let directory = arguments.directory.clone().unwrap_or_else(default_name);
    DirBuilder::new()
        .mode(OWNER_ONLY)
        .create(&directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let mut bundle = Bundle {
        cluster,
        directory,
        missing: BTreeMap::new(),
    };
    let report = bundle.add("status.json", "Describe", health::report)?;
    let mut brokers: BTreeSet<i32> = listed.keys().copied().collect();
    for broker in report.iter().flat_map(|report| &report.brokers) {
        if brokers.insert(broker.id) {
            let state = broker.broker.state.name();
            bundle.note(
                &Node::Broker(broker.id).to_string(),
                &anyhow!("it is {state}"),
            );
        }
    }
    let addresses = listed.into_iter().map(|(id, broker)| {
        let port = u16::try_from(broker.port).unwrap_or(0);
        (id, (broker.host, port))
    });
    bundle.add_brokers(&addresses.collect())?;
    bundle.add_cluster()?;
    if report.is_some_and(|report| !report.is_stale)
        && let Err(error) = bundle.cluster.within(PART_TIMEOUT, check_no_topic_hidden)
    {
        bundle.note("a topic", &error);
    }
    bundle.add_controllers(&brokers)?;
    let summary = json!({
        "time": began,
        "command_version": env!("CARGO_PKG_VERSION"),
        "missing": bundle.missing,
    });
    bundle.write("bundle.json", &serde_json::to_vec_pretty(&summary)?)?;
    outln!("{}", bundle.directory.display());
    Ok(if bundle.missing.is_empty() {
        0
    } else {
        INCOMPLETE
    })
}

impl Bundle<'_> {
    fn add_cluster(&mut self) -> Result<()> {
        self.add("configs.json", "DescribeConfigs", |cluster| {
            Ok(described_configs(&cluster.configs(Kind::Broker, "")?))
        })?;
        self.add("partitions.json", "Describe", partitions)?;
        self.add("topic-configs.json", "DescribeConfigs", topic_configs)?;
        self.add("groups.json", "Describe", |cluster| {
            group_views::list(cluster, |_| true, LAGS_TIME).map(Value::from)
        })?;
        self.add("quotas.json", "DescribeConfigs", |cluster| {
            views::quotas(cluster).map(Value::from)
        })?;
        Ok(())
    }

    /// The brokers are probed together first, so that each that hangs does not cost a timeout for each part.
    fn add_brokers(&mut self, addresses: &BTreeMap<i32, (String, u16)>) -> Result<()> {
        let outcomes = match self.cluster.probe(addresses.clone()) {
            Ok(outcomes) => outcomes,
            Err(error) => {
                self.note("brokers", &error);
                return Ok(());
            }
        };
        for (id, outcome) in outcomes {
            match outcome {
                Ok(_) => self.add_broker(id, &addresses[&id].0)?,
                Err(reason) => {
                    self.cluster.skipped_brokers.insert(id, reason.to_string());
                    let error = anyhow!("it is unreachable: {reason}");
                    self.note(&Node::Broker(id).to_string(), &error);
                }
            }
        }
        Ok(())
    }

    fn add_broker(&mut self, id: i32, host: &str) -> Result<()> {
        let node = Node::Broker(id);
        let part = |name: &str| format!("{node}/{name}");
        self.add(&part("status.json"), "Describe", |cluster| {
            let status = broker_status::describe(cluster, id)?;
            status.context("only Millrace reports a status")
        })?;
        self.add(&part("log-dirs.json"), "Describe", |cluster| {
            log_dirs(cluster, id)
        })?;
        self.add_configs_and_metrics(node, host)
    }

    /// Connects to the voters that are not among `brokers`, with the security settings for the brokers. Call this last,
    /// because the client then takes them for brokers.
    fn add_controllers(&mut self, brokers: &BTreeSet<i32>) -> Result<()> {
        let probed = voter_addresses(self.cluster, brokers)
            .and_then(|addresses| Ok((self.cluster.probe(addresses.clone())?, addresses)));
        let (outcomes, addresses) = match probed {
            Ok(probed) => probed,
            Err(error) => {
                self.note("controllers", &error);
                return Ok(());
            }
        };
        for (id, outcome) in outcomes {
            let node = Node::Controller(id);
            match outcome {
                Ok(_) => self.add_configs_and_metrics(node, &addresses[&id].0)?,
                Err(reason) => {
                    let error = anyhow!(
                        "its controller listener is unreachable, or needs other security settings: {reason}"
                    );
                    self.note(&node.to_string(), &error);
                }
            }
        }
        Ok(())
    }

    fn add_configs_and_metrics(&mut self, node: Node, host: &str) -> Result<()> {
        let (Node::Broker(id) | Node::Controller(id)) = node;
        let part = |name: &str| format!("{node}/{name}");
        let configs = self.add(&part("configs.json"), "DescribeConfigs", |cluster| {
            let configs = cluster.configs(Kind::Broker, &id.to_string())?;
            Ok(described_configs(&configs))
        })?;
        let scraped = configs
            .context("its HTTP port is unknown without its configs")
            .and_then(|configs| metrics::scrape(&self.cluster.properties, node, host, &configs));
        match scraped {
            Ok(text) => self.write(&part("metrics.txt"), text.as_bytes())?,
            Err(error) => self.note(&part("metrics.txt"), &error),
        }
        Ok(())
    }

    /// Writes what `collect` returns, or notes its error. `operation` is the ACL operation that it needs.
    ///
    /// # Errors
    /// Only if the file cannot be written.
    fn add<T: Serialize>(
        &mut self,
        part: &str,
        operation: &'static str,
        collect: impl FnOnce(&mut Cluster) -> Result<T>,
    ) -> Result<Option<T>> {
        match self.cluster.within(PART_TIMEOUT, collect) {
            Ok(content) => {
                self.write(part, &serde_json::to_vec_pretty(&content)?)?;
                Ok(Some(content))
            }
            Err(error) => {
                let needed = [Access::cluster(operation), Access::every_topic(operation)];
                let error = self.cluster.explain_denial(error, &needed);
                self.note(part, &error);
                Ok(None)
            }
        }
    }

    fn note(&mut self, part: &str, error: &anyhow::Error) {
        let reason = with_causes(error);
        print_error(&format!("{part} is missing: {}", escaped(&reason)));
        self.missing.insert(part.to_owned(), reason);
    }

    fn write(&self, part: &str, content: &[u8]) -> Result<()> {
        let path = self.directory.join(part);
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&path, content))
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

/// The first controller listener of each voter that is not among `brokers`.
fn voter_addresses(
    cluster: &mut Cluster,
    brokers: &BTreeSet<i32>,
) -> Result<BTreeMap<i32, (String, u16)>> {
    let response =
        cluster.call_within(ANY, &QuorumCheck::request(), QuorumCheck::RESPONSE_TIMEOUT)?;
    let mut response = response.context(NO_LEADER)?;
    check(response.error_code)?;
    let nodes = mem::take(&mut response.nodes);
    let voters = QuorumCheck::description(response)
        .context(NO_LEADER)?
        .current_voters;
    let ids = voters.iter().map(|voter| voter.replica_id);
    let addresses = ids.filter(|id| !brokers.contains(id)).map(|id| {
        let node = nodes.iter().find(|node| node.node_id == id);
        let listener = node.and_then(|node| node.listeners.first());
        let listener = listener.with_context(|| format!("controller {id} has no known address"))?;
        Ok((id, (listener.host.clone(), listener.port)))
    });
    addresses.collect()
}

fn check_no_topic_hidden(cluster: &mut Cluster) -> Result<()> {
    let mut state = describe_assignments(cluster)?;
    let skipped = &cluster.skipped_brokers;
    state.brokers.retain(|id, _| !skipped.contains_key(id));
    let sizes = describe_sizes(cluster, &state)?;
    check_topics_visible(cluster, &state, &sizes)
}

fn partitions(cluster: &mut Cluster) -> Result<Value> {
    let topics = cluster.all_topics()?.into_iter().map(|(name, topic)| {
        let partitions = topic.partitions.iter().map(|partition| {
            json!({
                "partition": partition.partition_index,
                "leader": partition.leader_id,
                "leader_epoch": partition.leader_epoch,
                "replicas": partition.replica_nodes,
                "isr": partition.isr_nodes,
            })
        });
        (name, partitions.collect::<Value>())
    });
    Ok(topics.collect())
}

/// The configs that each topic overrides.
fn topic_configs(cluster: &mut Cluster) -> Result<Value> {
    let names = cluster.names(Kind::Topic)?;
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let topics = cluster.topic_overrides(&names, None)?.into_iter();
    let topics = topics.map(|(topic, configs)| {
        let configs = configs.iter();
        let shown = configs.map(|(name, value)| (name.as_str(), shown_config(name, value)));
        (topic, shown.collect::<Value>())
    });
    Ok(topics.collect())
}

fn log_dirs(cluster: &mut Cluster, broker: i32) -> Result<Value> {
    let directories = cluster.log_dirs(broker)?.into_iter().map(|directory| {
        let replicas = directory.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|replica| {
                let name = format!("{}-{}", topic.name, replica.partition_index);
                (name, replica.partition_size)
            })
        });
        json!({
            "path": directory.log_dir,
            "is_online": directory.error_code == 0,
            "is_cordoned": directory.is_cordoned,
            "total_bytes": directory.total_bytes,
            "usable_bytes": directory.usable_bytes,
            "replica_bytes": replicas.collect::<Value>(),
        })
    });
    Ok(directories.collect())
}
