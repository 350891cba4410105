//! `millrace cluster status`: prints nodes and unhealthy partitions, as tables or as JSON. Pure but
//! for [`run`].

use super::describe::describe_cluster;
use super::state::{ClusterState, Partition, Quorum};
use crate::cli::print;
use crate::cli::row::{Row, table};
use crate::cluster::Cluster;

/// Maximum number of partitions listed in text output.
const LISTED_MAX: usize = 20;

/// Prints the state and returns whether the cluster is healthy.
pub(super) fn run(cluster: &mut Cluster, json: bool) -> anyhow::Result<bool> {
    let picture = describe_cluster(cluster)?;
    print(&text(&picture, json));
    Ok(picture.is_healthy())
}

fn text(picture: &ClusterState, json: bool) -> String {
    let troubled: Vec<Row> = picture
        .partitions
        .iter()
        .filter(|partition| is_troubled(partition))
        .map(partition)
        .collect();
    let quorum = picture.quorum.as_ref();
    let groups = [
        vec![summary(picture)],
        brokers(picture),
        quorum.map(controllers).unwrap_or_default(),
    ];
    if json {
        let rows = groups.iter().flatten().chain(&troubled);
        return rows.map(|row| row.render(true)).collect();
    }
    let mut text = groups.map(|rows| table(&rows)).join("\n");
    if quorum.is_none() {
        text.push_str(
            "no controller leads: nothing can change until a majority of the voters is back\n",
        );
    }
    if !troubled.is_empty() {
        text.push('\n');
        text.push_str(&table(&troubled[..troubled.len().min(LISTED_MAX)]));
    }
    if troubled.len() > LISTED_MAX {
        text.push_str(&format!("and {} more\n", troubled.len() - LISTED_MAX));
    }
    text
}

fn is_troubled(partition: &Partition) -> bool {
    partition.leader.is_none() || partition.is_under_replicated()
}

fn summary(picture: &ClusterState) -> Row {
    let count = |is: fn(&Partition) -> bool| {
        picture
            .partitions
            .iter()
            .filter(|partition| is(partition))
            .count()
    };
    Row::new("cluster")
        .with("id", picture.cluster_id.as_str())
        .with("healthy", picture.is_healthy())
        .with("partitions", picture.partitions.len())
        .with("leaderless", count(|partition| partition.leader.is_none()))
        .with("under_replicated", count(Partition::is_under_replicated))
        .with("moving", count(Partition::is_moving))
}

fn brokers(picture: &ClusterState) -> Vec<Row> {
    let row = |(id, broker): (&i32, &super::state::Broker)| {
        let count = |has: &dyn Fn(&Partition) -> bool| {
            picture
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
    picture.brokers.iter().map(row).collect()
}

fn controllers(quorum: &Quorum) -> Vec<Row> {
    let row = |controller: &super::state::Controller| {
        let state = match controller.is_voter {
            _ if controller.id == quorum.leader => "leader",
            true if controller.follows() => "follower",
            true => "missing",
            false => "observer",
        };
        Row::new("controller")
            .with("id", controller.id)
            .with("state", state)
            .with("lag", controller.lag)
            .with("silent_ms", controller.silent_ms)
            .with("directory_id", controller.directory_id.to_string())
    };
    quorum.controllers.iter().map(row).collect()
}

fn partition(partition: &Partition) -> Row {
    let list = |ids: &[i32]| {
        ids.iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(",")
    };
    Row::new("partition")
        .with("name", partition.name())
        .with("leader", partition.leader)
        .with("replicas", list(&partition.replicas))
        .with("in_sync", list(&partition.in_sync))
}
