//! Group membership, with the classic protocol and the range or round-robin assignor, or with the consumer protocol of KIP-848. Shell.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use protocol::embedded;
use protocol::error_code::ErrorCode;
use protocol::messages::data::consumer_protocol_assignment::TopicPartition as AssignedTopic;
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, HeartbeatRequest, JoinGroupRequest, JoinGroupRequestProtocol,
    JoinGroupResponseMember, LeaveGroupRequest, MemberIdentity, SyncGroupRequest,
    SyncGroupRequestAssignment, consumer_group_heartbeat_request,
};
use protocol::types::Uuid;

use crate::cluster::assignment::{Assignment, subscribed_topics};
use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::limits::MemoryLimit;
use crate::cluster::{Cluster, TopicPartition, by_topic};

const REBALANCE_TIMEOUT_MS: i32 = 300_000;
/// What a consumer keeps for a partition, with the copies of its topic's name.
const ASSIGNED_PARTITION_BYTES: usize = 2048;

/// The member epochs with which a dynamic and a static member leave a consumer group.
const LEAVE_EPOCH: i32 = -1;
const STATIC_LEAVE_EPOCH: i32 = -2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Assignor {
    Range,
    RoundRobin,
}

impl Assignor {
    /// The first of the classes in `partition.assignment.strategy` that is implemented.
    fn of_classes(classes: &str) -> Result<Self> {
        let implemented = classes.split(',').find_map(|class| {
            match class
                .trim()
                .strip_prefix("org.apache.kafka.clients.consumer.")?
            {
                "RangeAssignor" => Some(Self::Range),
                "RoundRobinAssignor" => Some(Self::RoundRobin),
                _ => None,
            }
        });
        implemented.with_context(|| {
            format!("the assignor {classes} needs a JVM class; RangeAssignor and RoundRobinAssignor are built in")
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::RoundRobin => "roundrobin",
        }
    }
}

#[derive(Debug)]
pub struct Membership {
    pub group: String,
    pub id: String,
    /// The generation or member epoch; 0 while it is not a member.
    pub epoch: i32,
    instance_id: Option<String>,
    is_classic: bool,
    assignor: Assignor,
    remote_assignor: Option<String>,
    /// All partitions of its topics, when it joined a classic group.
    subscribed_partitions: Vec<TopicPartition>,
}

/// Whether the error means that the group is rebalancing, or has rebalanced without this member.
pub fn is_rebalance(error: &anyhow::Error) -> bool {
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
    /// Follows the properties `group.protocol`, `group.instance.id`, `partition.assignment.strategy` and
    /// `group.remote.assignor`.
    pub fn new(group: &str, cluster: &Cluster) -> Result<Self> {
        let is_classic = !cluster
            .property("group.protocol")
            .is_some_and(|protocol| protocol.eq_ignore_ascii_case("consumer"));
        let classes = cluster
            .property("partition.assignment.strategy")
            .filter(|_| is_classic);
        let id = if is_classic {
            String::new()
        } else {
            Uuid::from_u128(fastrand::u128(..)).to_string()
        };
        Ok(Self {
            group: group.to_owned(),
            id,
            epoch: 0,
            instance_id: cluster.property("group.instance.id").map(str::to_owned),
            is_classic,
            assignor: classes.map_or(Ok(Assignor::Range), Assignor::of_classes)?,
            remote_assignor: cluster.property("group.remote.assignor").map(str::to_owned),
            subscribed_partitions: Vec::new(),
        })
    }

    /// Sends a heartbeat, or joins the group, subscribing to the topics of `all`. Returns the new assignment, if there
    /// is one.
    pub fn poll_membership(
        &mut self,
        cluster: &mut Cluster,
        all: &[TopicPartition],
        owned: &BTreeSet<TopicPartition>,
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
                group_instance_id: self.instance_id.clone(),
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
        owned: &BTreeSet<TopicPartition>,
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
                        .map(|(_, index)| *index)
                        .collect(),
                },
            );
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            server_assignor: self.remote_assignor.clone(),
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
            instance_id: self.instance_id.clone(),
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
            group_instance_id: self.instance_id.clone(),
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: self.assignor.name().into(),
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
        let assignments = assign(self.assignor, &joined.members, subscribers, |topic| {
            cluster.cached_partition_count(topic)
        });
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.instance_id.clone(),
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

    /// Leaves the group; a static member keeps its assignment until its session expires. An error code in the
    /// response is ignored.
    pub fn leave(&self, cluster: &mut Cluster) -> Result<()> {
        let is_static = self.instance_id.is_some();
        if !self.is_classic {
            let epoch = if is_static {
                STATIC_LEAVE_EPOCH
            } else {
                LEAVE_EPOCH
            };
            return cluster.call_coordinator(&self.group, &self.heartbeat(epoch), |_| Ok(()));
        }
        if is_static {
            return Ok(());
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

/// Splits each topic into one range per subscriber, or deals out its partitions in turn.
fn assign(
    assignor: Assignor,
    members: &[JoinGroupResponseMember],
    subscribers: Subscribers<'_>,
    count_of: impl Fn(&str) -> usize,
) -> Vec<SyncGroupRequestAssignment> {
    let ids = members.iter().map(|member| member.member_id.as_str());
    let mut assigned: BTreeMap<_, _> = ids.map(|id| (id, Vec::new())).collect();
    let mut dealt = 0;
    for (topic, ids) in subscribers {
        let count = count_of(&topic);
        let mut indexes = 0..;
        for (rank, id) in ids.iter().enumerate() {
            let partitions: Vec<i32> = match assignor {
                Assignor::Range => {
                    let length = count / ids.len() + usize::from(rank < count % ids.len());
                    indexes.by_ref().take(length).collect()
                }
                Assignor::RoundRobin => {
                    let first = (rank + ids.len() - dealt % ids.len()) % ids.len();
                    (0..).take(count).skip(first).step_by(ids.len()).collect()
                }
            };
            if !partitions.is_empty() {
                let topic = topic.clone();
                let own = AssignedTopic { topic, partitions };
                assigned.entry(id).or_default().push(own);
            }
        }
        dealt += count;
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
        let indexes = |assignor| {
            let subscribers = subscribers(&members, MemoryLimit::COMMAND).unwrap();
            let assigned = assign(assignor, &members, subscribers, |_| 3);
            let of_members = assigned.iter().map(|member| {
                let assignment =
                    Assignment::decode(&member.assignment, MemoryLimit::COMMAND).unwrap();
                let topic_partitions = assignment.partitions().unwrap();
                topic_partitions.map(|(_, index)| index).collect::<Vec<_>>()
            });
            of_members.collect::<Vec<_>>()
        };
        assert_eq!(
            indexes(Assignor::Range),
            [vec![0, 1], vec![0, 1, 2], vec![2]]
        );
        assert_eq!(
            indexes(Assignor::RoundRobin),
            [vec![0, 2], vec![0, 1, 2], vec![1]]
        );
    }
}
