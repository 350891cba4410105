//! The tables of `kafka-share-groups --describe`. Shell.

use admin::cluster::Cluster;
use admin::cluster::error::check_with_message;
use admin::text::join;
use anyhow::Result;
use host::escape::escaped;
use protocol::messages::share_group_describe_response::{Assignment, DescribedGroup};

use super::group_tables;
use crate::text::or_dash;

/// A partition that the broker could not describe has dashes, and its error goes to standard error.
pub(super) fn offsets(cluster: &mut Cluster, name: &str, is_verbose: bool) -> Result<()> {
    let offsets = cluster.share_offsets(name)?;
    if offsets.is_empty() {
        let name = escaped(name);
        outln!("\nShare group '{name}' has no offset information.");
        return Ok(());
    }
    let head = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("LEADER-EPOCH", 13),
        ("START-OFFSET", 13),
        ("LAG", 0),
    ];
    let rows = offsets.into_iter().map(|((topic, index), partition)| {
        let result = check_with_message(partition.error_code, partition.error_message);
        if let Err(error) = &result {
            errln!("Partition {}-{index}: {error}", escaped(&topic));
        }
        let has_offset = result.is_ok() && partition.start_offset >= 0;
        let known = |value: i64| or_dash((has_offset && value >= 0).then_some(value));
        vec![
            name.to_owned(),
            topic,
            index.to_string(),
            known(partition.leader_epoch.into()),
            known(partition.start_offset),
            known(partition.lag),
        ]
    });
    outln!("");
    group_tables::print(&head, rows, |column| {
        !is_verbose && column == "LEADER-EPOCH"
    })
}

pub(super) fn state(cluster: &mut Cluster, group: &DescribedGroup, is_verbose: bool) -> Result<()> {
    warn_if_empty(group);
    let coordinator = cluster.coordinator(&group.group_id)?;
    let (host, port) = cluster.address_of(coordinator)?;
    let head = [
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("STATE", 15),
        ("GROUP-EPOCH", 12),
        ("ASSIGNMENT-EPOCH", 17),
        ("#MEMBERS", 0),
    ];
    let row = vec![
        group.group_id.clone(),
        format!("{host}:{port}  ({coordinator})"),
        group.group_state.clone(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    outln!("");
    group_tables::print(&head, [row].into_iter(), |column| {
        !is_verbose && column.ends_with("-EPOCH")
    })
}

pub(super) fn members(group: &DescribedGroup, is_verbose: bool) -> Result<()> {
    warn_if_empty(group);
    if group.members.is_empty() {
        return Ok(());
    }
    let head = [
        ("GROUP", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 15),
        ("#PARTITIONS", 12),
        ("MEMBER-EPOCH", 13),
        ("ASSIGNMENT", 0),
    ];
    let mut members = Vec::from_iter(&group.members);
    members.sort_by_key(|member| &member.member_id);
    let rows = members.into_iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        let count: usize = topics.map(|topic| topic.partitions.len()).sum();
        vec![
            group.group_id.clone(),
            member.member_id.clone(),
            member.client_host.clone(),
            member.client_id.clone(),
            count.to_string(),
            member.member_epoch.to_string(),
            assignment(&member.assignment),
        ]
    });
    outln!("");
    group_tables::print(&head, rows, |column| {
        !is_verbose && column == "MEMBER-EPOCH"
    })
}

fn warn_if_empty(group: &DescribedGroup) {
    if group.group_state == "Empty" {
        let name = escaped(&group.group_id);
        errln!("\nShare group '{name}' has no active members.");
    }
}

fn assignment(assignment: &Assignment) -> String {
    let mut topics = Vec::new();
    for topic in &assignment.topic_partitions {
        let mut indexes = topic.partitions.clone();
        indexes.sort_unstable();
        if !indexes.is_empty() {
            topics.push(format!("{}:{}", topic.topic_name, join(indexes, ",")));
        }
    }
    topics.sort();
    topics.join(";")
}
