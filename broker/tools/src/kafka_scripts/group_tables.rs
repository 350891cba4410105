//! The tables of `kafka-consumer-groups --describe`. Shell.

use std::iter;

use admin::cluster::Cluster;
use admin::cluster::assignment::Assignment;
use admin::cluster::groups::Group;
use admin::cluster::limits::check_repetition;
use admin::text::join;
use anyhow::Result;

use crate::text::{columns, or_dash};

/// Prints a table without the columns for which `is_omitted` is true.
pub(super) fn print(
    head: &[(&str, usize)],
    rows: impl Iterator<Item = Vec<String>>,
    is_omitted: impl Fn(&str) -> bool,
) -> Result<()> {
    let visible_cells = |row: Vec<String>| {
        row.into_iter()
            .zip(head)
            .filter(|(_, (name, _))| !is_omitted(name))
            .map(|(cell, _)| cell)
            .collect()
    };
    let rows: Vec<_> = rows.map(visible_cells).collect();
    let head: Vec<_> = head
        .iter()
        .copied()
        .filter(|(name, _)| !is_omitted(name))
        .collect();
    outln!("{}", columns(&head, &rows, " "));
    Ok(())
}

pub(super) fn offsets(
    cluster: &mut Cluster,
    name: &str,
    group: &Group,
    is_verbose: bool,
) -> Result<()> {
    let head = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("LEADER-EPOCH", 15),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ];
    let progress = cluster.progress(name, &group.members)?;
    if progress.is_empty() {
        return Ok(());
    }
    let rows = progress.into_iter().map(|((topic, index), progress)| {
        let mut row = vec![
            name.into(),
            topic,
            index.to_string(),
            or_dash(progress.leader_epoch),
        ];
        row.extend([progress.committed, progress.end, progress.lag()].map(or_dash));
        row.extend(
            progress
                .member
                .map_or([None; 3], |member| {
                    [&member.id, &member.host, &member.client_id].map(Some)
                })
                .map(or_dash),
        );
        row
    });
    outln!("");
    print(&head, rows, |column| {
        !is_verbose && column == "LEADER-EPOCH"
    })
}

pub(super) fn members(name: &str, group: &Group, is_verbose: bool) -> Result<()> {
    let head = [
        ("GROUP", 15),
        ("CONSUMER-ID", 15),
        ("GROUP-INSTANCE-ID", 17),
        ("HOST", 15),
        ("CLIENT-ID", 15),
        ("#PARTITIONS", 15),
        ("CURRENT-EPOCH", 15),
        ("CURRENT-ASSIGNMENT", 20),
        ("TARGET-EPOCH", 15),
        ("TARGET-ASSIGNMENT", 20),
    ];
    check_repetition([(group.members.len(), name.len())])?;
    let format_assignment = |assignment: &Assignment| {
        let topics = assignment
            .topics()
            .map(|(topic, indexes)| format!("{topic}:{}", join(indexes, ",")));
        or_dash(Some(join(topics, ";")).filter(|text| !text.is_empty()))
    };
    let rows = group.members.iter().map(|member| {
        vec![
            name.into(),
            member.id.clone(),
            member.instance_id.clone().unwrap_or_default(),
            member.host.clone(),
            member.client_id.clone(),
            member.assigned.partition_count().to_string(),
            or_dash(member.epoch),
            format_assignment(&member.assigned),
            or_dash(group.epochs.map(|(_, assignment_epoch)| assignment_epoch)),
            format_assignment(&member.target),
        ]
    });
    let has_static = group
        .members
        .iter()
        .any(|member| member.instance_id.is_some());
    outln!("");
    print(&head, rows, |column| {
        (!has_static && column == "GROUP-INSTANCE-ID")
            || (!is_verbose && (column.starts_with("CURRENT") || column.starts_with("TARGET")))
    })
}

pub(super) fn state(
    cluster: &mut Cluster,
    name: &str,
    group: &Group,
    is_verbose: bool,
) -> Result<()> {
    let head = [
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNMENT-STRATEGY", 20),
        ("STATE", 20),
        ("GROUP-EPOCH", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        ("#MEMBERS", 0),
    ];
    let node = cluster.coordinator(name)?;
    let ((host, port), epochs) = (cluster.address_of(node)?, group.epochs.unzip());
    let row = vec![
        name.into(),
        format!("{host}:{port}  ({node})"),
        or_dash(Some(&group.assignor).filter(|assignor| !assignor.is_empty())),
        group.state.clone(),
        or_dash(epochs.0),
        or_dash(epochs.1),
        group.members.len().to_string(),
    ];
    outln!("");
    print(&head, iter::once(row), |column| {
        !is_verbose && column.ends_with("EPOCH")
    })
}
