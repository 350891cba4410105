//! `kafka-broker-api-versions`, `kafka-cluster` and `kafka-metadata-quorum`. Shell.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::iter;

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use host::escape::escaped;
use protocol::api_key::ApiKey;
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::describe_quorum_request::{self, DescribeQuorumRequest};
use protocol::messages::describe_quorum_response::{Node, PartitionData, ReplicaState};
use protocol::messages::unregister_broker_request::UnregisterBrokerRequest;

use super::features::api_versions;
use super::voters::{AddController, RemoveController};
use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};
use crate::scripts::Script;
use crate::text::{columns, join};

#[derive(Args, Debug)]
pub(super) struct ApiVersions {}

#[derive(Args, Debug)]
pub(super) struct ClusterTool {
    #[command(subcommand)]
    action: ClusterAction,
}

#[derive(Debug, Subcommand)]
enum ClusterAction {
    ApiVersions,
    ClusterId,
    ListEndpoints {
        #[arg(long)]
        include_fenced_brokers: bool,
    },
    Unregister {
        #[arg(short, long)]
        id: i32,
    },
    UnregisterController {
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
    Describe {
        #[arg(long, required_unless_present = "replication")]
        status: bool,
        #[arg(long)]
        replication: bool,
    },
    AddController(AddController),
    RemoveController(RemoveController),
}

impl Script for ApiVersions {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        for (id, broker) in cluster.brokers()? {
            let offered = api_versions(cluster, id)?.api_keys;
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
            let rack = escaped(broker.rack.as_deref().unwrap_or("null"));
            let lines = join(ApiKey::ALL.iter().filter_map(line), ",\n");
            outln!(
                "{}:{} (id: {id} rack: {rack} isFenced: false) -> (\n{lines}\n)",
                escaped(&broker.host),
                broker.port
            );
        }
        Ok(())
    }
}

fn cluster_id(cluster: &mut Cluster) -> Result<String> {
    cluster
        .metadata(Some(&[]), false)?
        .cluster_id
        .context("the cluster has no id")
}

impl Script for ClusterTool {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        match self.action {
            ClusterAction::ClusterId => outln!("Cluster ID: {}", cluster_id(cluster)?),
            ClusterAction::Unregister { id } => {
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
            } => {
                let response = cluster.call(
                    ANY,
                    &DescribeClusterRequest {
                        include_fenced_brokers,
                        ..Default::default()
                    },
                )?;
                check_with_message(response.error_code, response.error_message)?;
                let rows = response.brokers.into_iter().map(|broker| {
                    vec![
                        broker.broker_id.to_string(),
                        broker.host,
                        broker.port.to_string(),
                        broker.rack.unwrap_or_else(|| "null".into()),
                        if broker.is_fenced {
                            "fenced"
                        } else {
                            "unfenced"
                        }
                        .into(),
                        "broker".into(),
                    ]
                });
                let head = [
                    ("ID", 10),
                    ("HOST", 0),
                    ("PORT", 10),
                    ("RACK", 10),
                    ("STATE", 10),
                    ("ENDPOINT_TYPE", 0),
                ];
                outln!("{}", columns(&head, &rows.collect::<Vec<_>>(), " "));
            }
        }
        Ok(())
    }
}

impl Script for MetadataQuorum {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let (status, replication) = match self.action {
            QuorumAction::Describe {
                status,
                replication,
            } => (status, replication),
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
            print_status(cluster_id(cluster)?, &quorum, leader, &response.nodes)?;
        }
        if replication {
            print_replication(&quorum, leader)?;
        }
        Ok(())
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

fn print_replication(quorum: &PartitionData, leader: &ReplicaState) -> Result<()> {
    let followers = quorum
        .current_voters
        .iter()
        .filter(|replica| *replica != leader)
        .map(|replica| (replica, "Follower"));
    let all = iter::once((leader, "Leader"))
        .chain(followers)
        .chain(quorum.observers.iter().map(|replica| (replica, "Observer")));
    let rows = all.map(|(replica, role)| {
        let cells: [&dyn Display; 7] = [
            &replica.replica_id,
            &replica.replica_directory_id,
            &replica.log_end_offset,
            &(leader.log_end_offset - replica.log_end_offset),
            &replica.last_fetch_timestamp,
            &replica.last_caught_up_timestamp,
            &role,
        ];
        cells.map(ToString::to_string).to_vec()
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
