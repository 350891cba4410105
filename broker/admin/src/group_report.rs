//! Reads the state, the members and the lag of a group of any type. Shell.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{ListedGroup, share_group_describe_response};

use crate::cluster::assignment::Assignment;
use crate::cluster::groups::{Group, GroupMember};
use crate::cluster::limits::check_repetition;
use crate::cluster::{Cluster, TopicPartition};
use crate::lag::Lag;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    /// As `ListGroups` names it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

#[derive(Debug)]
pub struct PartitionReport {
    /// The committed offset, or a share group's start offset.
    pub position: Option<i64>,
    pub end: Option<i64>,
    /// `None` if the partition has no reachable leader, or the committed offset is beyond its end.
    pub lag: Option<Lag>,
}

#[derive(Debug)]
pub struct GroupReport {
    pub name: String,
    pub group_type: GroupType,
    pub group: Group,
    /// Those that have an offset or are assigned to a member.
    pub partitions: BTreeMap<TopicPartition, PartitionReport>,
}

impl GroupReport {
    pub fn read(cluster: &mut Cluster, name: &str) -> Result<Self> {
        if let Some(group) = cluster.group(name)? {
            return Self::with_commits(cluster, name, consumer_type(&group), group);
        }
        // These requests fail for other types of groups, and on brokers without the type.
        if let Ok(described) = cluster.share_group(name) {
            return Self::of_share_group(cluster, name, described);
        }
        if let Ok(group) = streams_group(cluster, name) {
            return Self::with_commits(cluster, name, GroupType::Streams, group);
        }
        // Older brokers describe no group that only has offsets.
        let report = Self::with_commits(cluster, name, GroupType::Classic, empty_group())?;
        if report.partitions.is_empty() {
            bail!("there is no consumer group {name:?}");
        }
        Ok(report)
    }

    /// Like [`Self::read`], but with fewer requests.
    pub fn of_listed(cluster: &mut Cluster, listed: &ListedGroup) -> Result<Self> {
        let name = &listed.group_id;
        let is_of =
            |group_type: &GroupType| listed.group_type.eq_ignore_ascii_case(group_type.name());
        let types = [GroupType::Consumer, GroupType::Share, GroupType::Streams];
        let group_type = types.into_iter().find(is_of).unwrap_or(GroupType::Classic);
        let group = match group_type {
            GroupType::Share => {
                let described = cluster.share_group(name)?;
                return Self::of_share_group(cluster, name, described);
            }
            _ if listed.group_state == "Empty" => empty_group(),
            GroupType::Streams => streams_group(cluster, name)?,
            GroupType::Classic | GroupType::Consumer => {
                cluster.group(name)?.unwrap_or_else(empty_group)
            }
        };
        Self::with_commits(cluster, name, group_type, group)
    }

    fn with_commits(
        cluster: &mut Cluster,
        name: &str,
        group_type: GroupType,
        group: Group,
    ) -> Result<Self> {
        let progress = cluster.progress(name, &group.members)?;
        let online = progress
            .iter()
            .filter(|(_, progress)| progress.end.is_some());
        let online: Vec<_> = online.map(|(partition, _)| partition.clone()).collect();
        let starts = cluster.offsets_at(&online, EARLIEST)?;
        let partitions = progress.into_iter().map(|(partition, progress)| {
            let end = progress.end.filter(|end| progress.committed <= Some(*end));
            let log = starts.get(&partition).zip(end);
            let report = PartitionReport {
                position: progress.committed,
                end: progress.end,
                lag: log.map(|(start, end)| Lag::new(progress.committed, *start..end)),
            };
            (partition, report)
        });
        Ok(Self {
            name: name.to_owned(),
            group_type,
            partitions: partitions.collect(),
            group,
        })
    }

    fn of_share_group(
        cluster: &mut Cluster,
        name: &str,
        described: share_group_describe_response::DescribedGroup,
    ) -> Result<Self> {
        let offsets = cluster.share_offsets(name)?;
        let online = cluster.with_leader(offsets.keys().cloned().collect())?;
        let starts = cluster.offsets_at(&online, EARLIEST)?;
        let ends = cluster.offsets_at(&online, LATEST)?;
        let partitions = offsets.into_iter().map(|(partition, offsets)| {
            let known = |number: i64| (offsets.error_code == 0 && number >= 0).then_some(number);
            let end = ends.get(&partition).copied();
            let log = starts
                .get(&partition)
                .zip(end)
                .map(|(start, end)| *start..end);
            let report = PartitionReport {
                position: known(offsets.start_offset),
                end,
                lag: known(offsets.lag)
                    .zip(log)
                    .map(|(lag, log)| Lag::of_share_group(lag, log)),
            };
            (partition, report)
        });
        let members = described.members.into_iter().map(|member| {
            let topics = member.assignment.topic_partitions.into_iter();
            GroupMember {
                id: member.member_id,
                client_id: member.client_id,
                host: member.client_host,
                assigned: Assignment::new(topics.map(|topic| (topic.topic_name, topic.partitions))),
                ..GroupMember::default()
            }
        });
        let group = Group {
            state: described.group_state,
            assignor: described.assignor_name,
            epochs: None,
            members: members.collect(),
        };
        let members = group.members.iter();
        check_repetition(
            members.map(|member| (member.assigned.partition_count(), member.id.len())),
        )?;
        Ok(Self {
            name: name.to_owned(),
            group_type: GroupType::Share,
            group,
            partitions: partitions.collect(),
        })
    }

    /// The partitions without an offset. A group without members may have read any partition of its topics.
    pub fn uncommitted_count(&self, cluster: &mut Cluster) -> Result<usize> {
        let partitions = self.partitions.values();
        let assigned = partitions
            .filter(|partition| partition.position.is_none())
            .count();
        if !self.group.members.is_empty() {
            return Ok(assigned);
        }
        let topics = self.by_topic();
        cluster.load_topics(topics.keys().copied())?;
        let others = topics.iter().map(|(name, topic)| {
            cluster
                .cached_partition_count(name)
                .saturating_sub(topic.partitions)
        });
        Ok(assigned + others.sum::<usize>())
    }

    pub fn total_lag(&self) -> Option<Lag> {
        Lag::total(self.partitions.values().map(|partition| partition.lag))
    }

    /// The lag in the partitions that are assigned to a member.
    pub fn lag_of(&self, member: &GroupMember) -> Result<Option<Lag>> {
        let assigned = member.assigned.partitions()?;
        Ok(Lag::total(
            assigned.map(|partition| self.partitions.get(&partition)?.lag),
        ))
    }

    pub fn by_topic(&self) -> BTreeMap<&str, TopicReport> {
        let mut lags: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for ((topic, _), partition) in &self.partitions {
            lags.entry(topic).or_default().push(partition.lag);
        }
        let reports = lags.into_iter().map(|(topic, lags)| {
            let report = TopicReport {
                members: 0,
                partitions: lags.len(),
                lag: Lag::total(lags),
            };
            (topic, report)
        });
        let mut reports: BTreeMap<_, _> = reports.collect();
        for member in &self.group.members {
            for (topic, _) in member.assigned.topics() {
                reports.entry(topic).or_default().members += 1;
            }
        }
        reports
    }
}

#[derive(Debug, Default)]
pub struct TopicReport {
    pub members: usize,
    pub partitions: usize,
    pub lag: Option<Lag>,
}

fn consumer_type(group: &Group) -> GroupType {
    if group.epochs.is_some() {
        GroupType::Consumer
    } else {
        GroupType::Classic
    }
}

fn empty_group() -> Group {
    Group {
        state: "Empty".to_owned(),
        ..Group::default()
    }
}

fn streams_group(cluster: &mut Cluster, name: &str) -> Result<Group> {
    let described = cluster.streams_group(name, false)?;
    let mut members = Vec::new();
    let mut bytes = 0;
    for member in &described.members {
        let assigned = Assignment::of_active_tasks(&described, member);
        bytes += assigned.memory_bytes();
        cluster.memory.check("the group's assignments", bytes)?;
        members.push(GroupMember {
            id: member.member_id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            host: member.client_host.clone(),
            assigned,
            ..GroupMember::default()
        });
    }
    Ok(Group {
        state: described.group_state,
        members,
        ..Group::default()
    })
}
