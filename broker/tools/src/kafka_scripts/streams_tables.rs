//! The tables of `kafka-streams-groups --describe`. Shell.

use admin::cluster::Cluster;
use admin::text::join;
use anyhow::{Result, bail};
use host::escape::escaped;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::streams_group_describe_response::{Assignment, DescribedGroup};

use super::{group_tables, streams_topology};
use crate::text::or_dash;

/// The `topology_description_status` of a broker that failed to load a description.
const DESCRIPTION_ERROR: i8 = 2;

/// An offline partition has dashes.
pub(super) fn offsets(
    cluster: &mut Cluster,
    group: &DescribedGroup,
    is_verbose: bool,
) -> Result<()> {
    if group.members.is_empty() {
        return Ok(());
    }
    let partitions = Vec::from_iter(streams_topology::active_partitions(group)?);
    let online = cluster.with_leader(partitions.clone())?;
    let starts = cluster.offsets_at(&online, EARLIEST)?;
    let ends = cluster.offsets_at(&online, LATEST)?;
    let commits = cluster.progress(&group.group_id, &[])?;
    let head = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("CURRENT-OFFSET", 15),
        ("LEADER-EPOCH", 15),
        ("LOG-END-OFFSET", 15),
        ("OFFSET-LAG", 0),
    ];
    let rows = partitions.into_iter().map(|partition| {
        let commit = commits.get(&partition);
        let committed = commit.and_then(|commit| commit.committed);
        let position = committed.or_else(|| starts.get(&partition).copied());
        let end = ends.get(&partition);
        vec![
            group.group_id.clone(),
            partition.0,
            partition.1.to_string(),
            or_dash(committed),
            or_dash(commit.and_then(|commit| commit.leader_epoch)),
            or_dash(end),
            or_dash(end.zip(position).map(|(end, position)| end - position)),
        ]
    });
    group_tables::print(&head, rows, |column| {
        !is_verbose && ["CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET"].contains(&column)
    })
}

pub(super) fn state(cluster: &mut Cluster, group: &DescribedGroup, is_verbose: bool) -> Result<()> {
    if group.group_state == "Empty" {
        let name = escaped(&group.group_id);
        outln!("\nError: Streams group '{name}' has no active members.");
    }
    let coordinator = cluster.coordinator(&group.group_id)?;
    let (host, port) = cluster.address_of(coordinator)?;
    let head = [
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNOR", 15),
        ("STATE", 25),
        ("GROUP-EPOCH", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        ("#MEMBERS", 0),
    ];
    let row = vec![
        group.group_id.clone(),
        format!("{host}:{port} ({coordinator})"),
        group.assignor_name.clone().unwrap_or_default(),
        group.group_state.clone(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    group_tables::print(&head, [row].into_iter(), |column| {
        !is_verbose && column.ends_with("-EPOCH")
    })
}

pub(super) fn members(group: &DescribedGroup, is_verbose: bool) -> Result<()> {
    if group.members.is_empty() {
        return Ok(());
    }
    let head = [
        ("GROUP", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        // Kafka's tool pads to 15, and prints no separator after it.
        ("TOPOLOGY-EPOCH", 14),
        ("MEMBER", 15),
        ("MEMBER-PROTOCOL", 15),
        ("MEMBER-EPOCH", 15),
        ("PROCESS", 15),
        ("CLIENT-ID", 15),
        ("ASSIGNMENTS", 0),
    ];
    let topology_epoch = group.topology.as_ref().map_or(0, |topology| topology.epoch);
    let rows = group.members.iter().map(|member| {
        let mut assignments = tasks("", &member.assignment);
        if is_verbose {
            assignments += &tasks("TARGET-", &member.target_assignment);
        }
        let protocol = if member.is_classic {
            "classic"
        } else {
            "streams"
        };
        vec![
            group.group_id.clone(),
            group.assignment_epoch.to_string(),
            topology_epoch.to_string(),
            member.member_id.clone(),
            protocol.to_owned(),
            member.member_epoch.to_string(),
            member.process_id.clone(),
            member.client_id.clone(),
            assignments,
        ]
    });
    group_tables::print(&head, rows, |column| {
        !is_verbose && (column.ends_with("-EPOCH") || column == "MEMBER-PROTOCOL")
    })
}

pub(super) fn topology(group: &DescribedGroup) -> Result<()> {
    let name = escaped(&group.group_id);
    match &group.topology_description {
        Some(description) => outln!("{}", streams_topology::format(description)),
        None if group.topology_description_status == DESCRIPTION_ERROR => bail!(
            "The broker failed to fetch the topology description for streams group '{name}'. See the broker logs for details."
        ),
        None => bail!("No topology description is stored for streams group '{name}'."),
    }
    Ok(())
}

fn tasks(prefix: &str, assignment: &Assignment) -> String {
    let roles = [
        ("ACTIVE", &assignment.active_tasks),
        ("STANDBY", &assignment.standby_tasks),
        ("WARMUP", &assignment.warmup_tasks),
    ];
    let roles = roles.into_iter().filter(|(_, tasks)| !tasks.is_empty());
    let roles = roles.map(|(role, tasks)| {
        let tasks = tasks.iter();
        let tasks =
            tasks.map(|ids| format!("{}:[{}]; ", ids.subtopology_id, join(&ids.partitions, ",")));
        format!("{prefix}{role}: {}", join(tasks, ""))
    });
    join(roles, "")
}
