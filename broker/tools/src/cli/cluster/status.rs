//! `millrace cluster status`: prints nodes and unhealthy partitions, as tables or as JSON. Pure but
//! for [`run`].

use super::describe::describe_cluster;
use super::state::{Broker, ClusterState, Controller, Partition, Quorum};
use crate::cli::print;
use crate::cli::row::{Row, table};
use crate::cluster::Cluster;
use crate::text::join;

/// Maximum number of partitions listed in text output.
const LISTED_MAX: usize = 20;

/// Prints the state and returns whether the cluster is healthy.
pub(super) fn run(cluster: &mut Cluster, json: bool) -> anyhow::Result<bool> {
    let state = describe_cluster(cluster)?;
    print(&text(&state, json));
    Ok(state.is_healthy())
}

fn text(state: &ClusterState, json: bool) -> String {
    let unhealthy: Vec<Row> = state
        .partitions
        .iter()
        .filter(|partition| is_unhealthy(partition))
        .map(partition)
        .collect();
    let quorum = state.quorum.as_ref();
    let groups = [
        vec![summary(state)],
        brokers(state),
        quorum.map(controllers).unwrap_or_default(),
    ];
    if json {
        let rows = groups.iter().flatten().chain(&unhealthy);
        return rows.map(|row| row.render(true)).collect();
    }
    let mut text = groups.map(|rows| table(&rows)).join("\n");
    if quorum.is_none() {
        text.push_str(
            "no controller leads: nothing can change until a majority of the voters is back\n",
        );
    }
    if !unhealthy.is_empty() {
        text.push('\n');
        text.push_str(&table(&unhealthy[..unhealthy.len().min(LISTED_MAX)]));
    }
    if unhealthy.len() > LISTED_MAX {
        text.push_str(&format!("and {} more\n", unhealthy.len() - LISTED_MAX));
    }
    text
}

fn is_unhealthy(partition: &Partition) -> bool {
    partition.leader.is_none() || partition.is_under_replicated()
}

fn summary(state: &ClusterState) -> Row {
    let count = |is: fn(&Partition) -> bool| {
        state
            .partitions
            .iter()
            .filter(|partition| is(partition))
            .count()
    };
    Row::new("cluster")
        .with("id", state.cluster_id.as_str())
        .with("healthy", state.is_healthy())
        .with("partitions", state.partitions.len())
        .with("leaderless", count(|partition| partition.leader.is_none()))
        .with("under_replicated", count(Partition::is_under_replicated))
        .with("moving", count(Partition::is_reassigning))
}

fn brokers(state: &ClusterState) -> Vec<Row> {
    let row = |(id, broker): (&i32, &Broker)| {
        let count = |has: &dyn Fn(&Partition) -> bool| {
            state
                .partitions
                .iter()
                .filter(|partition| has(partition))
                .count()
        };
        Row::new("broker")
            .with("id", *id)
            .with("address", broker.address.as_str())
            .with("rack", broker.rack.clone())
            .with(
                "state",
                if broker.is_fenced {
                    "fenced"
                } else {
                    "serving"
                },
            )
            .with("leads", count(&|partition| partition.leader == Some(*id)))
            .with(
                "replicas",
                count(&|partition| partition.replicas.contains(id)),
            )
    };
    state.brokers.iter().map(row).collect()
}

fn controllers(quorum: &Quorum) -> Vec<Row> {
    let row = |controller: &Controller| {
        let role = if controller.id == quorum.leader {
            "leader"
        } else if !controller.is_voter {
            "observer"
        } else if controller.is_fetching() {
            "follower"
        } else {
            "missing"
        };
        Row::new("controller")
            .with("id", controller.id)
            .with("state", role)
            .with("lag", controller.lag)
            .with("silent_ms", controller.last_fetch_age_ms)
            .with("directory_id", controller.directory_id.to_string())
    };
    quorum.controllers.iter().map(row).collect()
}

fn partition(partition: &Partition) -> Row {
    Row::new("partition")
        .with("name", partition.name())
        .with("leader", partition.leader)
        .with("replicas", join(&partition.replicas, ","))
        .with("in_sync", join(&partition.isr, ","))
}
