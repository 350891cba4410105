//! Consumer groups of both protocols: their members and their offsets. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use host::escape::escaped;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest,
    FindCoordinatorRequest, ListGroupsRequest, ListedGroup, OffsetCommitRequest,
    OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetFetchRequest,
    consumer_group_describe_response,
};

use crate::cluster::assignment::Assignment;
use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::limits::{MemoryLimit, check_repetition};
use crate::cluster::offsets::{Offsets, Position, offsets_bytes};
use crate::cluster::topic_ids::TopicIds;
use crate::cluster::{ANY, Cluster, TopicPartition, by_topic};
use crate::text::numbers;

/// The memory that a listed group needs, apart from the copies of its text.
const LISTED_GROUP_BYTES: usize = 384;
const LISTED_TEXT_COPIES: usize = 3;
/// The memory that a table row for a group's partition needs, apart from its text.
const PROGRESS_ROW_BYTES: usize = 768;
/// Assigned partitions that the cluster does not show to the caller: deleted, unauthorized, or invented by the group's leader.
const UNKNOWN_PARTITIONS_MAX: usize = 20_000;

#[derive(Debug, Default)]
pub struct Group {
    pub state: String,
    pub assignor: String,
    /// The group epoch and the assignment epoch; `None` for a classic group.
    pub epochs: Option<(i32, i32)>,
    pub members: Vec<GroupMember>,
}

#[derive(Debug, Default)]
pub struct GroupMember {
    pub id: String,
    pub instance_id: Option<String>,
    pub client_id: String,
    pub host: String,
    pub epoch: Option<i32>,
    pub assigned: Assignment,
    pub target: Assignment,
}

/// A group's progress in one partition.
#[derive(Debug, Default)]
pub struct Progress<'a> {
    pub committed: Option<i64>,
    pub leader_epoch: Option<i32>,
    pub end: Option<i64>,
    pub member: Option<&'a GroupMember>,
}

impl Progress<'_> {
    /// As Kafka's scripts print it: it counts deleted records, and needs a committed offset.
    pub fn lag(&self) -> Option<i64> {
        Some(self.end? - self.committed?)
    }
}

/// Each item is a number of partitions, and the length of the text in each of their rows.
fn check_progress_rows(
    rows: impl Iterator<Item = (usize, usize)>,
    memory: MemoryLimit,
) -> Result<()> {
    let rows: Vec<_> = rows.collect();
    check_repetition(rows.iter().copied())?;
    let bytes = rows
        .iter()
        .map(|(count, text)| count * (PROGRESS_ROW_BYTES + text));
    memory.check("the group's partitions", bytes.sum())
}

impl Cluster {
    pub fn coordinator(&mut self, group: &str) -> Result<i32> {
        if let Some(known) = self.coordinators.get(group) {
            return Ok(*known);
        }
        let response = self.call(
            ANY,
            &FindCoordinatorRequest {
                key: group.to_owned(),
                ..Default::default()
            },
        )?;
        check_with_message(response.error_code, response.error_message)?;
        self.coordinators.insert(group.to_owned(), response.node_id);
        Ok(response.node_id)
    }

    /// Sends a request to a group's coordinator, and retries while it or `read` fails with a retriable error.
    pub fn call_coordinator<R: Request, T>(
        &mut self,
        group: &str,
        request: &R,
        mut read: impl FnMut(R::Response) -> Result<T>,
    ) -> Result<T> {
        self.retrying(|cluster| {
            let node = cluster.coordinator(group)?;
            read(cluster.call(node, request)?)
        })
    }

    pub fn groups(&mut self) -> Result<Vec<ListedGroup>> {
        self.retrying(|cluster| {
            let mut groups = Vec::new();
            let mut bytes = 0;
            for node in cluster.brokers()?.into_keys() {
                if cluster.skipped_brokers.contains_key(&node) {
                    continue;
                }
                let response = cluster.call(node, &ListGroupsRequest::default())?;
                check(response.error_code)?;
                for group in &response.groups {
                    let text = group.group_id.len() + group.protocol_type.len();
                    bytes += LISTED_GROUP_BYTES + LISTED_TEXT_COPIES * text;
                }
                cluster.memory.check("the list of groups", bytes)?;
                cluster.coordinators.extend(
                    response
                        .groups
                        .iter()
                        .map(|group| (group.group_id.clone(), node)),
                );
                groups.extend(response.groups);
            }
            groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
            Ok(groups)
        })
    }

    /// Describes a consumer group of either protocol. Returns `None` if there is no such group.
    pub fn group(&mut self, group: &str) -> Result<Option<Group>> {
        let is_not_of_this_protocol = |error: &anyhow::Error| {
            matches!(
                BrokerError::code_of(error),
                Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
            )
        };
        if self.supports::<ConsumerGroupDescribeRequest>(ANY)? {
            match self.consumer_group(group) {
                Err(error) if is_not_of_this_protocol(&error) => {}
                described => return described.map(Some),
            }
        }
        match self.classic_group(group) {
            Err(error) if is_not_of_this_protocol(&error) => Ok(None),
            described => Ok(Some(described?).filter(|group| group.state != "Dead")),
        }
    }

    fn consumer_group(&mut self, group: &str) -> Result<Group> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            ..Default::default()
        };
        let to_assignment = |assignment: consumer_group_describe_response::Assignment| {
            let topics = assignment.topic_partitions.into_iter();
            Assignment::new(topics.map(|topic| (topic.topic_name, topic.partitions)))
        };
        self.call_coordinator(group, &request, |mut response| {
            let described = response.groups.pop().context("the response has no group")?;
            check_with_message(described.error_code, described.error_message)?;
            let members = described.members.into_iter().map(|member| GroupMember {
                id: member.member_id,
                instance_id: member.instance_id,
                client_id: member.client_id,
                host: member.client_host,
                epoch: Some(member.member_epoch),
                assigned: to_assignment(member.assignment),
                target: to_assignment(member.target_assignment),
            });
            Ok(Group {
                state: described.group_state,
                assignor: described.assignor_name,
                epochs: Some((described.group_epoch, described.assignment_epoch)),
                members: members.collect(),
            })
        })
    }

    fn classic_group(&mut self, group: &str) -> Result<Group> {
        let request = DescribeGroupsRequest {
            groups: vec![group.to_owned()],
            ..Default::default()
        };
        let memory = self.memory;
        self.call_coordinator(group, &request, |mut response| {
            let described = response.groups.pop().context("the response has no group")?;
            check_with_message(described.error_code, described.error_message)?;
            let mut members = Vec::new();
            let mut bytes = 0;
            for member in described.members {
                let assigned = Assignment::decode(&member.member_assignment, memory)?;
                bytes += assigned.memory_bytes();
                memory.check("the group's assignments", bytes)?;
                members.push(GroupMember {
                    id: member.member_id,
                    instance_id: member.group_instance_id,
                    client_id: member.client_id,
                    host: member.client_host,
                    assigned,
                    ..Default::default()
                });
            }
            Ok(Group {
                state: described.group_state,
                assignor: described.protocol_data,
                epochs: None,
                members,
            })
        })
    }

    fn commits(&mut self, group: &str) -> Result<BTreeMap<TopicPartition, Progress<'static>>> {
        let request = OffsetFetchRequest {
            group_id: group.to_owned(),
            topics: None,
            ..Default::default()
        };
        let memory = self.memory;
        self.call_coordinator(group, &request, |response| {
            check(response.error_code)?;
            let topics = response.topics.iter();
            let rows = topics.map(|topic| (topic.partitions.len(), group.len() + topic.name.len()));
            check_progress_rows(rows, memory)?;
            let mut all = BTreeMap::new();
            for topic in response.topics {
                for partition in topic
                    .partitions
                    .iter()
                    .filter(|partition| partition.committed_offset >= 0)
                {
                    let leader_epoch =
                        Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0);
                    all.insert(
                        (topic.name.clone(), partition.partition_index),
                        Progress {
                            committed: Some(partition.committed_offset),
                            leader_epoch,
                            ..Default::default()
                        },
                    );
                }
            }
            Ok(all)
        })
    }

    pub fn committed(&mut self, group: &str) -> Result<Offsets> {
        Ok(self
            .commits(group)?
            .into_iter()
            .filter_map(|(topic_partition, progress)| Some((topic_partition, progress.committed?)))
            .collect())
    }

    /// The progress in each partition that has a committed offset or is assigned to one of `members`.
    pub fn progress<'a>(
        &mut self,
        group: &str,
        members: &'a [GroupMember],
    ) -> Result<BTreeMap<TopicPartition, Progress<'a>>> {
        self.check_assignments(group, members)?;
        let mut all = self.commits(group)?;
        for member in members {
            for topic_partition in member.assigned.partitions()? {
                all.entry(topic_partition).or_default().member = Some(member);
            }
        }
        let topic_partitions = self.with_leader(all.keys().cloned().collect())?;
        for (topic_partition, end) in self.offsets_at(&topic_partitions, LATEST)? {
            all.entry(topic_partition).or_default().end = Some(end);
        }
        Ok(all)
    }

    /// Refuses assignments that are too large to have a row for each partition.
    fn check_assignments(&mut self, group: &str, members: &[GroupMember]) -> Result<()> {
        let rows = members.iter().flat_map(|member| {
            let text = group.len() + member.id.len() + member.client_id.len() + member.host.len();
            let topics = member.assigned.topics();
            topics.map(move |(name, partitions)| (partitions.len(), text + name.len()))
        });
        check_progress_rows(rows, self.memory)?;
        let topics = || members.iter().flat_map(|member| member.assigned.topics());
        self.load_topics(topics().map(|(name, _)| name.as_str()))?;
        let mut unknown = 0;
        for (name, partitions) in topics() {
            let known = self.cached_partition_count(name);
            unknown += partitions.len().saturating_sub(known);
        }
        ensure!(
            unknown <= UNKNOWN_PARTITIONS_MAX,
            "group '{}' is assigned {unknown} partitions that do not exist or may not be described",
            escaped(group)
        );
        Ok(())
    }

    /// Commits offsets. `member` is the member id, its epoch and the topics that it has read; without it, the group must be empty.
    pub fn commit(
        &mut self,
        group: &str,
        member: Option<(&str, i32, &mut TopicIds)>,
        offsets: &Offsets,
    ) -> Result<()> {
        let (member, epoch, mut topic_ids) =
            member.map_or(("", -1, None), |(id, epoch, ids)| (id, epoch, Some(ids)));
        let entries = offsets.iter().map(|(topic_partition, offset)| {
            (
                &topic_partition.0,
                OffsetCommitRequestPartition {
                    partition_index: topic_partition.1,
                    committed_offset: *offset,
                    ..Default::default()
                },
            )
        });
        let topics = by_topic(entries, |name, partitions| OffsetCommitRequestTopic {
            name,
            partitions,
            ..Default::default()
        });
        let mut request = OffsetCommitRequest {
            group_id: group.to_owned(),
            generation_id_or_member_epoch: epoch,
            member_id: member.to_owned(),
            topics,
            ..Default::default()
        };
        self.retrying(|cluster| {
            let mut by_topic_id = false;
            if let Some(ids) = &mut topic_ids {
                by_topic_id = ids.check(cluster, request.topics.iter().map(|topic| &topic.name))?;
                for topic in &mut request.topics {
                    topic.topic_id = ids.id_of(&topic.name);
                }
            }
            let requests = [(cluster.coordinator(group)?, request.clone())];
            let responses = cluster.call_all_identifying(&requests, by_topic_id)?;
            for topic in responses.into_iter().flat_map(|response| response.topics) {
                for partition in topic.partitions {
                    if !by_topic_id
                        && partition.error_code == ErrorCode::UnknownTopicOrPartition.code()
                    {
                        // This ends the retries if the topic has been deleted.
                        cluster.topic(&topic.name)?;
                    }
                    check(partition.error_code)?;
                }
            }
            Ok(())
        })
    }

    /// Expands names of the form `topic` or `topic:0,1` into partitions.
    pub fn expand_partitions(&mut self, names: &[String]) -> Result<Vec<TopicPartition>> {
        let mut topic_partitions = Vec::new();
        for name in names {
            match name.split_once(':') {
                Some((topic, list)) => {
                    let indexes = numbers(list, ',')?;
                    check_repetition([(indexes.len(), topic.len())])?;
                    let count = topic_partitions.len() + indexes.len();
                    self.memory
                        .check("the list of partitions", count * offsets_bytes(topic))?;
                    topic_partitions
                        .extend(indexes.into_iter().map(|index| (topic.to_owned(), index)));
                }
                None => topic_partitions.extend(self.partitions_of(name)?),
            }
        }
        Ok(topic_partitions)
    }

    /// Computes the offsets of a reset for an inactive group: for `topics`, or if that is empty, for all partitions
    /// with a committed offset.
    pub fn plan_reset(
        &mut self,
        group: &str,
        topics: &[String],
        position: Position,
    ) -> Result<Offsets> {
        if let Some(Group { state, .. }) = self.group(group)? {
            ensure!(
                state == "Empty",
                "group '{}' is {state}: only an inactive group's offsets can be reset. Stop its consumers; a killed one remains a member until its session times out",
                escaped(group)
            );
        } else if self.share_group(group).is_ok() {
            bail!(
                "group '{}' is a share group: reset it with kafka-share-groups.sh",
                escaped(group)
            );
        }
        let mut committed = self.committed(group)?;
        let mut topic_partitions = if topics.is_empty() {
            committed.keys().cloned().collect()
        } else {
            self.expand_partitions(topics)?
        };
        topic_partitions.sort_unstable();
        topic_partitions.dedup();
        self.check_leaders(&topic_partitions)?;
        if let Position::Shift(count) = position {
            // A shift from the end would skip the partition, and a positive one from a deleted offset would skip nothing.
            for (partition, start) in self.offsets_at(&topic_partitions, EARLIEST)? {
                let Some(offset) = committed.get_mut(&partition) else {
                    let (topic, index) = partition;
                    bail!(
                        "group '{}' has no committed offset in {topic}-{index} to shift. The log starts at offset {start}: reset the group to the offset of the first record that it should read",
                        escaped(group)
                    );
                };
                if count >= 0 {
                    *offset = start.max(*offset);
                }
            }
        }
        self.resolve_position(&topic_partitions, position, &committed)
    }

    pub fn delete_group(&mut self, group: &str) -> Result<()> {
        let request = DeleteGroupsRequest {
            groups_names: vec![group.to_owned()],
        };
        self.call_coordinator(group, &request, |response| {
            response
                .results
                .iter()
                .try_for_each(|result| check(result.error_code))
        })
    }
}
