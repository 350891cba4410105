//! `kafka-broker-api-versions`, `kafka-cluster` and `kafka-metadata-quorum`. Shell.

use std::collections::BTreeSet;
use std::iter;

use admin::cluster::error::{BrokerError, check_with_message};
use admin::cluster::{ANY, Cluster};
use admin::text::join;
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Command, Subcommand};
use host::escape::escaped;
use operations::health::{Removal, check_removal};
use protocol::api_key::ApiKey;
use protocol::messages::describe_quorum_response::{PartitionData, ReplicaState};
use protocol::messages::{
    DescribeQuorumRequest, Node, UnregisterBrokerRequest, describe_quorum_request,
};
use runtime::clock;

use super::features::api_versions;
use super::voters::{AddController, RemoveController};
use crate::kafka_scripts::Script;
use crate::text::columns;

#[derive(Args, Debug)]
pub(super) struct ApiVersions {}

#[derive(Args, Debug)]
pub(super) struct ClusterTool {
    #[command(subcommand)]
    action: ClusterAction,
}

#[derive(Debug, Subcommand)]
enum ClusterAction {
    /// Show the versions of each API that the nodes support
    ApiVersions,
    /// Show the id of the cluster
    ClusterId,
    /// Show the addresses of the brokers, or of the controllers
    ListEndpoints {
        /// Also list brokers that are fenced
        #[arg(long)]
        include_fenced_brokers: bool,
    },
    /// Remove the registration of a broker
    Unregister {
        /// The broker's node id
        #[arg(short, long)]
        id: i32,
    },
    /// Remove the registration of a controller
    UnregisterController {
        /// The controller's node id
        #[arg(short, long)]
        id: i32,
    },
}

#[derive(Args, Debug)]
pub(super) struct MetadataQuorum {
    #[command(subcommand)]
    action: QuorumAction,
}

#[derive(Debug, Subcommand)]
enum QuorumAction {
    /// Show the state of the metadata quorum
    Describe {
        /// Show the leader, the high watermark, the voters and the observers
        #[arg(long, required_unless_present = "replication")]
        status: bool,
        /// Show how far each replica has fetched the metadata log
        #[arg(long, conflicts_with = "status")]
        replication: bool,
        /// With --replication, show how long ago instead of timestamps
        #[arg(long, conflicts_with = "status")]
        human_readable: bool,
    },
    /// Make a controller a voter; --command-config names its server.properties
    AddController(AddController),
    /// Remove a controller from the voters
    RemoveController(RemoveController),
}

impl Script for ApiVersions {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        for (id, broker) in cluster.brokers()? {
            let rack = escaped(broker.rack.as_deref().unwrap_or("null"));
            let host = escaped(&broker.host);
            let node = format!(
                "{host}:{} (id: {id} rack: {rack} isFenced: false)",
                broker.port
            );
            let offered = match api_versions(cluster, id) {
                Ok(response) => response.api_keys,
                Err(error) => {
                    outln!("{node} -> ERROR: {}", BrokerError::java_style(&error));
                    continue;
                }
            };
            let line = |key: &ApiKey| {
                let range = match offered.iter().find(|api| api.api_key == key.code()) {
                    Some(api) => format!(
                        "{} [usable: {}]",
                        join(BTreeSet::from([api.min_version, api.max_version]), " to "),
                        api.max_version.min(key.versions().max)
                    ),
                    None if key.listeners().broker => "UNSUPPORTED".into(),
                    None => return None,
                };
                Some(format!("\t{}({}): {range}", key.name(), key.code()))
            };
            let lines = join(ApiKey::ALL.iter().filter_map(line), ",\n");
            outln!("{node} -> (\n{lines}\n)");
        }
        Ok(())
    }
}

fn cluster_id(cluster: &mut Cluster) -> Result<String> {
    if cluster.uses_controllers {
        return Ok(cluster.describe_endpoints(false)?.cluster_id);
    }
    cluster
        .metadata(Some(&[]), false)?
        .cluster_id
        .context("the cluster has no id")
}

impl Script for ClusterTool {
    const ACCEPTS_CONTROLLERS: bool = true;

    fn adjust_grammar(grammar: Command) -> Command {
        grammar.mut_arg("command_config", |option| {
            option.short('c').visible_alias("config")
        })
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        match self.action {
            ClusterAction::ClusterId => outln!("Cluster ID: {}", cluster_id(cluster)?),
            ClusterAction::Unregister { id } => {
                // A controller does not describe partitions.
                if !cluster.uses_controllers {
                    check_removal(cluster, &Removal::Broker(id))?;
                }
                let response = cluster.call(ANY, &UnregisterBrokerRequest { broker_id: id })?;
                check_with_message(response.error_code, response.error_message)?;
                outln!("Broker {id} is no longer registered.");
            }
            ClusterAction::UnregisterController { id } => {
                cluster.unregister_controller(id)?;
                outln!("Controller {id} is no longer registered.");
            }
            ClusterAction::ApiVersions => ApiVersions {}.run(cluster)?,
            ClusterAction::ListEndpoints {
                include_fenced_brokers,
            } => print_endpoints(cluster, include_fenced_brokers)?,
        }
        Ok(())
    }
}

fn print_endpoints(cluster: &mut Cluster, include_fenced_brokers: bool) -> Result<()> {
    let are_controllers = cluster.uses_controllers;
    ensure!(
        !(are_controllers && include_fenced_brokers),
        "The option --include-fenced-brokers is only supported with --bootstrap-server option"
    );
    let nodes = cluster.describe_endpoints(include_fenced_brokers)?.brokers;
    let host_width = nodes.iter().map(|node| node.host.len()).max().unwrap_or(0);
    let racks = nodes.iter().filter_map(|node| node.rack.as_ref());
    let rack_width = racks.map(String::len).max().unwrap_or(10);
    let line = |[id, host, port, rack, state, endpoint_type]: [&str; 6]| {
        let state = if are_controllers {
            String::new()
        } else {
            format!("{state:10} ")
        };
        format!("{id:10} {host:host_width$} {port:10} {rack:rack_width$} {state}{endpoint_type}")
    };
    outln!(
        "{}",
        line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])
    );
    for node in &nodes {
        let row = line([
            &node.broker_id.to_string(),
            &escaped(&node.host),
            &node.port.to_string(),
            &escaped(node.rack.as_deref().unwrap_or("null")),
            if node.is_fenced { "fenced" } else { "unfenced" },
            if are_controllers {
                "controller"
            } else {
                "broker"
            },
        ]);
        outln!("{row}");
    }
    Ok(())
}

impl Script for MetadataQuorum {
    const ACCEPTS_CONTROLLERS: bool = true;

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let (status, human_readable) = match self.action {
            QuorumAction::Describe {
                status,
                human_readable,
                ..
            } => (status, human_readable),
            QuorumAction::AddController(add) => return add.run(cluster),
            QuorumAction::RemoveController(remove) => return remove.run(cluster),
        };
        let topics = vec![describe_quorum_request::TopicData {
            topic_name: "__cluster_metadata".into(),
            partitions: vec![Default::default()],
        }];
        let response = cluster.call(ANY, &DescribeQuorumRequest { topics })?;
        check_with_message(response.error_code, response.error_message)?;
        let mut quorum = response
            .topics
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next()
            .context("the response has no partition")?;
        check_with_message(quorum.error_code, quorum.error_message.take())?;
        let leader = quorum
            .current_voters
            .iter()
            .find(|voter| voter.replica_id == quorum.leader_id)
            .context("the quorum has no leader")?;
        if status {
            print_status(cluster_id(cluster)?, &quorum, leader, &response.nodes)
        } else {
            print_replication(&quorum, leader, human_readable)
        }
    }
}

fn print_status(
    cluster_id: String,
    quorum: &PartitionData,
    leader: &ReplicaState,
    nodes: &[Node],
) -> Result<()> {
    let behind = quorum
        .current_voters
        .iter()
        .filter(|voter| voter.log_end_offset < leader.log_end_offset);
    let slowest = behind
        .min_by_key(|voter| voter.log_end_offset)
        .unwrap_or(leader);
    let lag_ms = match slowest.last_caught_up_timestamp {
        -1 => -1,
        time => leader.last_caught_up_timestamp - time,
    };
    let replica = |state: &ReplicaState| {
        let listeners = nodes
            .iter()
            .filter(|node| node.node_id == state.replica_id)
            .flat_map(|node| &node.listeners);
        let endpoints = join(
            listeners.map(|listener| {
                format!(
                    "\"{}://{}:{}\"",
                    listener.name, listener.host, listener.port
                )
            }),
            ", ",
        );
        let directory = state.replica_directory_id;
        let parts = [
            Some(format!("\"id\": {}", state.replica_id)),
            (!directory.is_zero()).then(|| format!("\"directoryId\": \"{directory}\"")),
            (!endpoints.is_empty()).then(|| format!("\"endpoints\": [{endpoints}]")),
        ];
        format!("{{{}}}", join(parts.iter().flatten(), ", "))
    };
    let list = |all: &[ReplicaState]| format!("[{}]", join(all.iter().map(replica), ", "));
    for (name, value) in [
        ("ClusterId:", cluster_id),
        ("LeaderId:", quorum.leader_id.to_string()),
        ("LeaderEpoch:", quorum.leader_epoch.to_string()),
        ("HighWatermark:", quorum.high_watermark.to_string()),
        (
            "MaxFollowerLag:",
            (leader.log_end_offset - slowest.log_end_offset).to_string(),
        ),
        ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
        ("CurrentVoters:", list(&quorum.current_voters)),
        ("CurrentObservers:", list(&quorum.observers)),
    ] {
        outln!("{name:24}{}", escaped(&value));
    }
    Ok(())
}

fn print_replication(
    quorum: &PartitionData,
    leader: &ReplicaState,
    is_relative: bool,
) -> Result<()> {
    let now_ms = clock::now_ms();
    let time = |ms: i64| {
        if is_relative && ms >= 0 {
            format!("{} ms ago", (now_ms - ms).max(0))
        } else {
            ms.to_string()
        }
    };
    let followers = quorum
        .current_voters
        .iter()
        .filter(|replica| *replica != leader)
        .map(|replica| (replica, "Follower"));
    let all = iter::once((leader, "Leader"))
        .chain(followers)
        .chain(quorum.observers.iter().map(|replica| (replica, "Observer")));
    let rows = all.map(|(replica, role)| {
        vec![
            replica.replica_id.to_string(),
            replica.replica_directory_id.to_string(),
            replica.log_end_offset.to_string(),
            (leader.log_end_offset - replica.log_end_offset).to_string(),
            time(replica.last_fetch_timestamp),
            time(replica.last_caught_up_timestamp),
            role.to_owned(),
        ]
    });
    let head = [
        "NodeId",
        "DirectoryId",
        "LogEndOffset",
        "Lag",
        "LastFetchTimestamp",
        "LastCaughtUpTimestamp",
        "Status",
    ];
    outln!(
        "{}",
        columns(&head.map(|name| (name, 0)), &rows.collect::<Vec<_>>(), "\t")
    );
    Ok(())
}
