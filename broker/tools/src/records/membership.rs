//! Group membership, with the classic protocol and the range assignor, or with the consumer protocol of KIP-848. Shell.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use protocol::embedded;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_heartbeat_request::{self, ConsumerGroupHeartbeatRequest};
use protocol::messages::data::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition as AssignedTopic,
};
use protocol::messages::data::consumer_protocol_subscription::ConsumerProtocolSubscription;
use protocol::messages::heartbeat_request::HeartbeatRequest;
use protocol::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use protocol::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use protocol::types::Uuid;

use crate::cluster::assignment::{Assignment, subscribed_topics};
use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::limits::MemoryLimit;
use crate::cluster::offsets::Offsets;
use crate::cluster::{Cluster, TopicPartition, by_topic};

const REBALANCE_TIMEOUT_MS: i32 = 300_000;
/// What a consumer keeps for a partition, with the copies of its topic's name.
const ASSIGNED_PARTITION_BYTES: usize = 2048;

#[derive(Debug)]
pub(super) struct Membership {
    pub(super) group: String,
    pub(super) id: String,
    /// The generation or member epoch; 0 while it is not a member.
    pub(super) epoch: i32,
    is_classic: bool,
    /// All partitions of its topics, when it joined a classic group.
    subscribed_partitions: Vec<TopicPartition>,
}

/// Whether the error means that the group is rebalancing, or has rebalanced without this member.
pub(super) fn is_rebalance(error: &anyhow::Error) -> bool {
    matches!(
        BrokerError::code_of(error),
        Some(
            ErrorCode::RebalanceInProgress
                | ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId
                | ErrorCode::MemberIdRequired
                | ErrorCode::FencedMemberEpoch
                | ErrorCode::StaleMemberEpoch
        )
    )
}

impl Membership {
    pub(super) fn new(group: &str, is_classic: bool) -> Self {
        let id = if is_classic {
            String::new()
        } else {
            Uuid::from_u128(fastrand::u128(..)).to_string()
        };
        Self {
            group: group.to_owned(),
            id,
            epoch: 0,
            is_classic,
            subscribed_partitions: Vec::new(),
        }
    }

    /// Sends a heartbeat, or joins the group, subscribing to the topics of `all`. Returns the new assignment, if there
    /// is one.
    pub(super) fn poll_membership(
        &mut self,
        cluster: &mut Cluster,
        all: &[TopicPartition],
        owned: &Offsets,
    ) -> Result<Option<Vec<TopicPartition>>> {
        let topics = by_topic(all.iter().map(|(topic, _)| (topic, ())), |name, _| name);
        let assigned = if !self.is_classic {
            self.reconcile(cluster, &topics, owned)
        } else if self.epoch == 0 || self.subscribed_partitions != all {
            self.subscribed_partitions = all.to_vec();
            self.join(cluster, topics).map(Some)
        } else {
            let request = HeartbeatRequest {
                group_id: self.group.clone(),
                generation_id: self.epoch,
                member_id: self.id.clone(),
                group_instance_id: None,
            };
            cluster.call_coordinator(&self.group, &request, |response| {
                check(response.error_code).map(|()| None)
            })
        };
        match assigned {
            Err(error) if is_rebalance(&error) => {
                if self.is_classic
                    && BrokerError::code_of(&error) == Some(ErrorCode::UnknownMemberId)
                {
                    self.id.clear();
                }
                self.epoch = 0;
                Ok(Some(Vec::new()))
            }
            assigned => assigned,
        }
    }

    fn reconcile(
        &mut self,
        cluster: &mut Cluster,
        topics: &[String],
        owned: &Offsets,
    ) -> Result<Option<Vec<TopicPartition>>> {
        let ids: BTreeMap<_, _> = topics
            .iter()
            .map(|name| Ok((cluster.topic(name)?.topic_id, name)))
            .collect::<Result<_>>()?;
        let owned =
            ids.iter().map(
                |(id, name)| consumer_group_heartbeat_request::TopicPartitions {
                    topic_id: *id,
                    partitions: owned
                        .range(((*name).clone(), 0)..=((*name).clone(), i32::MAX))
                        .map(|((_, index), _)| *index)
                        .collect(),
                },
            );
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            subscribed_topic_names: Some(topics.to_vec()),
            topic_partitions: Some(owned.filter(|topic| !topic.partitions.is_empty()).collect()),
            ..self.heartbeat(self.epoch)
        };
        let response = cluster.call_coordinator(&self.group, &request, |response| {
            check_with_message(response.error_code, response.error_message.clone())
                .map(|()| response)
        })?;
        self.epoch = response.member_epoch;
        Ok(response.assignment.map(|assignment| {
            let known = assignment
                .topic_partitions
                .iter()
                .filter_map(|topic| Some((*ids.get(&topic.topic_id)?, &topic.partitions)));
            known
                .flat_map(|(name, indexes)| indexes.iter().map(|index| (name.clone(), *index)))
                .collect()
        }))
    }

    fn heartbeat(&self, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch,
            ..Default::default()
        }
    }

    fn join(&mut self, cluster: &mut Cluster, topics: Vec<String>) -> Result<Vec<TopicPartition>> {
        let metadata = embedded::encode(
            &ConsumerProtocolSubscription {
                topics,
                ..Default::default()
            },
            0,
        );
        let request = JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: cluster.number("session.timeout.ms", 45_000)?,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            member_id: self.id.clone(),
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: "range".into(),
                metadata,
            }],
            ..Default::default()
        };
        let joined = cluster.call_coordinator(&self.group, &request, |response| {
            self.id.clone_from(&response.member_id);
            check(response.error_code).map(|()| response)
        })?;
        self.epoch = joined.generation_id;
        let subscribers = subscribers(&joined.members, cluster.memory)?;
        cluster.load_topics(subscribers.keys().map(String::as_str))?;
        let assignments = assign_ranges(&joined.members, subscribers, |topic| {
            cluster.cached_partition_count(topic)
        });
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: None,
            protocol_type: joined.protocol_type,
            protocol_name: joined.protocol_name,
            assignments,
        };
        let synced = cluster.call_coordinator(&self.group, &request, |response| {
            check(response.error_code).map(|()| response.assignment)
        })?;
        let assignment = Assignment::decode(&synced, cluster.memory)?;
        let bytes = assignment.partition_count() * ASSIGNED_PARTITION_BYTES;
        cluster.memory.check("the assigned partitions", bytes)?;
        let topic_partitions: BTreeSet<_> = assignment.partitions()?.collect();
        Ok(topic_partitions.into_iter().collect())
    }

    /// Leaves the group. An error code in the response is ignored.
    pub(super) fn leave(&self, cluster: &mut Cluster) -> Result<()> {
        if !self.is_classic {
            return cluster.call_coordinator(&self.group, &self.heartbeat(-1), |_| Ok(()));
        }
        let members = vec![MemberIdentity {
            member_id: self.id.clone(),
            ..Default::default()
        }];
        let request = LeaveGroupRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            members,
        };
        cluster.call_coordinator(&self.group, &request, |_| Ok(()))
    }
}

/// The member ids of each topic.
type Subscribers<'a> = BTreeMap<String, BTreeSet<&'a str>>;

fn subscribers(members: &[JoinGroupResponseMember], limit: MemoryLimit) -> Result<Subscribers<'_>> {
    let mut subscribers = Subscribers::new();
    let mut bytes_used = 0;
    for member in members {
        for topic in subscribed_topics(&member.metadata, limit, &mut bytes_used)? {
            let ids = subscribers.entry(topic).or_default();
            ids.insert(&member.member_id);
        }
    }
    Ok(subscribers)
}

/// The range assignor: splits each topic into one range per subscriber.
fn assign_ranges(
    members: &[JoinGroupResponseMember],
    subscribers: Subscribers<'_>,
    count_of: impl Fn(&str) -> usize,
) -> Vec<SyncGroupRequestAssignment> {
    let ids = members.iter().map(|member| member.member_id.as_str());
    let mut assigned: BTreeMap<_, _> = ids.map(|id| (id, Vec::new())).collect();
    for (topic, ids) in subscribers {
        let count = count_of(&topic);
        let mut indexes = 0..;
        for (rank, id) in ids.iter().enumerate().take(count) {
            let length = count / ids.len() + usize::from(rank < count % ids.len());
            assigned.entry(id).or_default().push(AssignedTopic {
                topic: topic.clone(),
                partitions: indexes.by_ref().take(length).collect(),
            });
        }
    }
    let assignments = assigned.into_iter().map(|(id, assigned_partitions)| {
        let assignment = ConsumerProtocolAssignment {
            assigned_partitions,
            user_data: None,
        };
        SyncGroupRequestAssignment {
            member_id: id.to_owned(),
            assignment: embedded::encode(&assignment, 0),
        }
    });
    assignments.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_goes_to_one_of_its_subscribers() {
        let members = [("c", "t"), ("b", "u"), ("a", "t")].map(|(id, topic)| {
            let subscription = ConsumerProtocolSubscription {
                topics: vec![topic.into()],
                ..Default::default()
            };
            JoinGroupResponseMember {
                member_id: id.into(),
                group_instance_id: None,
                metadata: embedded::encode(&subscription, 3),
            }
        });
        let subscribers = subscribers(&members, MemoryLimit::COMMAND).unwrap();
        let assigned = assign_ranges(&members, subscribers, |_| 3);
        let indexes = assigned.iter().map(|member| {
            let assignment = Assignment::decode(&member.assignment, MemoryLimit::COMMAND).unwrap();
            let topic_partitions = assignment.partitions().unwrap();
            topic_partitions.map(|(_, index)| index).collect::<Vec<_>>()
        });
        assert_eq!(
            indexes.collect::<Vec<_>>(),
            [vec![0, 1], vec![0, 1, 2], vec![2]]
        );
    }
}
