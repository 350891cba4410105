//! Consumer groups of both protocols: their members and their offsets. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use protocol::codec::Request;
use protocol::embedded;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use protocol::messages::consumer_group_describe_response;
use protocol::messages::data::consumer_protocol_assignment::ConsumerProtocolAssignment;
use protocol::messages::delete_groups_request::DeleteGroupsRequest;
use protocol::messages::describe_groups_request::DescribeGroupsRequest;
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::list_groups_request::ListGroupsRequest;
use protocol::messages::list_groups_response::ListedGroup;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::offset_fetch_request::OffsetFetchRequest;

use crate::cluster::offsets::{LATEST, Offsets, Position};
use crate::cluster::refused::{Refused, check, check_told};
use crate::cluster::{ANY, Cluster, Place, by_topic};
use crate::text::numbers;

#[derive(Debug, Default)]
pub(crate) struct Group {
    pub(crate) state: String,
    pub(crate) assignor: String,
    /// Its own and that of its assignment; a classic group has none.
    pub(crate) epochs: Option<(i32, i32)>,
    pub(crate) members: Vec<GroupMember>,
}

#[derive(Debug, Default)]
pub(crate) struct GroupMember {
    pub(crate) id: String,
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) host: String,
    pub(crate) epoch: Option<i32>,
    pub(crate) assigned: Vec<Place>,
    pub(crate) target: Vec<Place>,
}

/// Where a group stands in one partition.
#[derive(Debug, Default)]
pub(crate) struct Progress<'a> {
    pub(crate) committed: Option<i64>,
    pub(crate) leader_epoch: Option<i32>,
    pub(crate) end: Option<i64>,
    pub(crate) member: Option<&'a GroupMember>,
}

impl Progress<'_> {
    pub(crate) fn lag(&self) -> Option<i64> {
        Some(self.end? - self.committed?)
    }
}

/// What a classic member was assigned; nothing where it is no consumer.
pub(crate) fn assigned_places(assignment: &Bytes) -> Vec<Place> {
    let topics = embedded::decode::<ConsumerProtocolAssignment>(assignment)
        .unwrap_or_default()
        .assigned_partitions;
    topics
        .iter()
        .flat_map(|it| it.partitions.iter().map(|index| (it.topic.clone(), *index)))
        .collect()
}

impl Cluster {
    pub(crate) fn coordinator(&mut self, group: &str) -> Result<i32> {
        if let Some(known) = self.coordinators.get(group) {
            return Ok(*known);
        }
        let answer = self.ask(
            ANY,
            &FindCoordinatorRequest {
                key: group.to_owned(),
                ..Default::default()
            },
        )?;
        check_told(answer.error_code, answer.error_message)?;
        self.coordinators.insert(group.to_owned(), answer.node_id);
        Ok(answer.node_id)
    }

    /// Asks again while `read` fails for what may pass.
    pub(crate) fn ask_coordinator<R: Request, T>(
        &mut self,
        group: &str,
        request: &R,
        mut read: impl FnMut(R::Response) -> Result<T>,
    ) -> Result<T> {
        self.retrying(|cluster| {
            let node = cluster.coordinator(group)?;
            read(cluster.ask(node, request)?)
        })
    }

    pub(crate) fn groups(&mut self) -> Result<Vec<ListedGroup>> {
        self.retrying(|cluster| {
            let mut groups = Vec::new();
            for node in cluster.brokers()?.into_keys() {
                let answer = cluster.ask(node, &ListGroupsRequest::default())?;
                check(answer.error_code)?;
                cluster
                    .coordinators
                    .extend(answer.groups.iter().map(|it| (it.group_id.clone(), node)));
                groups.extend(answer.groups);
            }
            groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
            Ok(groups)
        })
    }

    /// `None`: there is no such consumer group.
    pub(crate) fn group(&mut self, group: &str) -> Result<Option<Group>> {
        let is_other = |error: &anyhow::Error| {
            matches!(
                Refused::code_of(error),
                Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
            )
        };
        if self.speaks::<ConsumerGroupDescribeRequest>(ANY)? {
            match self.consumer_group(group) {
                Err(error) if is_other(&error) => {}
                described => return described.map(Some),
            }
        }
        match self.classic_group(group) {
            Err(error) if is_other(&error) => Ok(None),
            described => Ok(Some(described?).filter(|it| it.state != "Dead")),
        }
    }

    fn consumer_group(&mut self, group: &str) -> Result<Group> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            ..Default::default()
        };
        let places = |of: consumer_group_describe_response::Assignment| {
            of.topic_partitions
                .iter()
                .flat_map(|it| {
                    it.partitions
                        .iter()
                        .map(|index| (it.topic_name.clone(), *index))
                })
                .collect()
        };
        self.ask_coordinator(group, &request, |mut answer| {
            let it = answer.groups.pop().context("no answer")?;
            check_told(it.error_code, it.error_message)?;
            let members = it.members.into_iter().map(|it| GroupMember {
                id: it.member_id,
                instance_id: it.instance_id,
                client_id: it.client_id,
                host: it.client_host,
                epoch: Some(it.member_epoch),
                assigned: places(it.assignment),
                target: places(it.target_assignment),
            });
            Ok(Group {
                state: it.group_state,
                assignor: it.assignor_name,
                epochs: Some((it.group_epoch, it.assignment_epoch)),
                members: members.collect(),
            })
        })
    }

    fn classic_group(&mut self, group: &str) -> Result<Group> {
        let request = DescribeGroupsRequest {
            groups: vec![group.to_owned()],
            ..Default::default()
        };
        self.ask_coordinator(group, &request, |mut answer| {
            let it = answer.groups.pop().context("no answer")?;
            check_told(it.error_code, it.error_message)?;
            let members = it.members.into_iter().map(|it| GroupMember {
                id: it.member_id,
                instance_id: it.group_instance_id,
                client_id: it.client_id,
                host: it.client_host,
                assigned: assigned_places(&it.member_assignment),
                ..Default::default()
            });
            Ok(Group {
                state: it.group_state,
                assignor: it.protocol_data,
                epochs: None,
                members: members.collect(),
            })
        })
    }

    fn commits(&mut self, group: &str) -> Result<BTreeMap<Place, Progress<'static>>> {
        let request = OffsetFetchRequest {
            group_id: group.to_owned(),
            topics: None,
            ..Default::default()
        };
        self.ask_coordinator(group, &request, |answer| {
            check(answer.error_code)?;
            let mut all = BTreeMap::new();
            for topic in answer.topics {
                for it in topic
                    .partitions
                    .iter()
                    .filter(|it| it.committed_offset >= 0)
                {
                    let leader_epoch = Some(it.committed_leader_epoch).filter(|it| *it >= 0);
                    all.insert(
                        (topic.name.clone(), it.partition_index),
                        Progress {
                            committed: Some(it.committed_offset),
                            leader_epoch,
                            ..Default::default()
                        },
                    );
                }
            }
            Ok(all)
        })
    }

    pub(crate) fn committed(&mut self, group: &str) -> Result<Offsets> {
        Ok(self
            .commits(group)?
            .into_iter()
            .filter_map(|(place, it)| Some((place, it.committed?)))
            .collect())
    }

    /// Of the partitions that have an offset or one of these members.
    pub(crate) fn progress<'a>(
        &mut self,
        group: &str,
        members: &'a [GroupMember],
    ) -> Result<BTreeMap<Place, Progress<'a>>> {
        let mut all = self.commits(group)?;
        for member in members {
            for place in &member.assigned {
                all.entry(place.clone()).or_default().member = Some(member);
            }
        }
        let places = self.in_service(all.keys().cloned().collect());
        for (place, end) in self.offsets_at(&places, LATEST)? {
            all.entry(place).or_default().end = Some(end);
        }
        Ok(all)
    }

    /// `member`: its id and its epoch; without one the group must be empty.
    pub fn commit(
        &mut self,
        group: &str,
        member: Option<(&str, i32)>,
        offsets: &Offsets,
    ) -> Result<()> {
        let (member, epoch) = member.unwrap_or(("", -1));
        let entries = offsets.iter().map(|(place, offset)| {
            (
                &place.0,
                OffsetCommitRequestPartition {
                    partition_index: place.1,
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
        let request = OffsetCommitRequest {
            group_id: group.to_owned(),
            generation_id_or_member_epoch: epoch,
            member_id: member.to_owned(),
            topics,
            ..Default::default()
        };
        self.ask_coordinator(group, &request, |answer| {
            answer
                .topics
                .iter()
                .flat_map(|it| &it.partitions)
                .try_for_each(|it| check(it.error_code))
        })
    }

    /// Each name is `topic` or `topic:0,1`.
    pub(crate) fn named_places(&mut self, names: &[String]) -> Result<Vec<Place>> {
        let mut places = Vec::new();
        for name in names {
            match name.split_once(':') {
                Some((topic, list)) => places.extend(
                    numbers(list, ',')?
                        .into_iter()
                        .map(|it| (topic.to_owned(), it)),
                ),
                None => places.extend(self.places(name)?),
            }
        }
        Ok(places)
    }

    /// Where a group without members would go on, in these topics or else in all that it has offsets of.
    pub fn plan_reset(
        &mut self,
        group: &str,
        topics: &[String],
        position: Position,
    ) -> Result<Offsets> {
        if let Some(Group { state, .. }) = self.group(group)? {
            ensure!(
                state == "Empty",
                "group '{group}' is {state}: only an inactive group's offsets can be reset"
            );
        }
        let present = self.committed(group)?;
        let places = if topics.is_empty() {
            present.keys().cloned().collect()
        } else {
            self.named_places(topics)?
        };
        self.locate(&places, position, &present)
    }

    pub(crate) fn delete_group(&mut self, group: &str) -> Result<()> {
        let request = DeleteGroupsRequest {
            groups_names: vec![group.to_owned()],
        };
        self.ask_coordinator(group, &request, |answer| {
            answer
                .results
                .iter()
                .try_for_each(|it| check(it.error_code))
        })
    }
}
