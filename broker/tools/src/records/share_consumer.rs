//! A member of a share group that reads one topic and acknowledges its records. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::error::{BrokerError, check, check_with_message, is_refusal};
use admin::records::acquired::{Acknowledgement, acknowledge_acquired};
use admin::records::reader::Consumed;
use anyhow::Result;
use protocol::error_code::ErrorCode;
use protocol::messages::share_fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::{
    AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest, ShareFetchRequest,
    ShareFetchResponse, ShareGroupHeartbeatRequest,
};
use protocol::types::Uuid;
use runtime::clock;

use crate::output::Interruption;

const WAIT: Duration = Duration::from_millis(200);
const FETCH_BYTES: i32 = 4 << 20;
const RECORDS_PER_FETCH: i32 = 500;
/// The member epoch that leaves the group, and the session epoch that closes a share session.
const FINAL_EPOCH: i32 = -1;
/// How long leaving may take. The brokers also release a member's records when its connections close.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

/// A topic id and a partition index.
type PartitionId = (Uuid, i32);

/// Receives the records.
pub(crate) trait Sink {
    fn record(&mut self, record: &Consumed<'_>, delivery_count: i16) -> Result<Acknowledgement>;

    /// Called before the records so far are acknowledged.
    fn flush(&mut self) -> Result<()>;
}

/// The share session with one broker.
#[derive(Debug, Default)]
struct Session {
    next_epoch: i32,
    partitions: BTreeSet<PartitionId>,
}

impl Session {
    fn take_epoch(&mut self) -> i32 {
        let epoch = self.next_epoch;
        self.next_epoch = epoch.checked_add(1).unwrap_or(1);
        epoch
    }
}

#[derive(Debug)]
pub(crate) struct ShareConsumer {
    group: String,
    topic: String,
    pub(crate) count_max: Option<u64>,
    pub(crate) idle_timeout: Option<Duration>,
    pub(crate) count: u64,
    member_id: String,
    member_epoch: i32,
    assigned: BTreeSet<PartitionId>,
    sessions: BTreeMap<i32, Session>,
}

impl ShareConsumer {
    pub(crate) fn new(group: String, topic: String) -> Self {
        Self {
            group,
            topic,
            count_max: None,
            idle_timeout: None,
            count: 0,
            member_id: Uuid::from_u128(fastrand::u128(..)).to_string(),
            member_epoch: 0,
            assigned: BTreeSet::new(),
            sessions: BTreeMap::new(),
        }
    }

    /// Reads until it reaches a limit or is interrupted, and then leaves the group.
    pub(crate) fn run(&mut self, cluster: &mut Cluster, sink: &mut dyn Sink) -> Result<()> {
        let read = self.read(cluster, sink);
        if let Err(error) = cluster.within(LEAVE_TIMEOUT, |cluster| self.leave(cluster)) {
            errln!("WARN could not leave the share group: {error:#}");
        }
        read
    }

    fn read(&mut self, cluster: &mut Cluster, sink: &mut dyn Sink) -> Result<()> {
        let interruption = Interruption::catch()?;
        let mut next_heartbeat_at = Duration::ZERO;
        let mut last_record_at = clock::monotonic();
        let mut wait = WAIT;
        while self.count_max != Some(self.count) && !interruption.has_arrived() {
            if clock::monotonic() >= next_heartbeat_at || self.assigned.is_empty() {
                next_heartbeat_at = clock::monotonic() + self.heartbeat(cluster)?;
            }
            let count_before = self.count;
            self.poll(cluster, wait, sink)?;
            let now = clock::monotonic();
            if self.count > count_before {
                // An idle leader must not delay a busy one.
                wait = Duration::ZERO;
                last_record_at = now;
            } else if (self.idle_timeout).is_some_and(|limit| now - last_record_at > limit) {
                break;
            } else {
                wait = WAIT;
            }
        }
        Ok(())
    }

    /// Fetches from each leader once. Near `count_max` the leaders take turns, so that no more records are acquired than
    /// are delivered: an acquisition counts as a delivery attempt, and a record is discarded after the last attempt.
    fn poll(&mut self, cluster: &mut Cluster, wait: Duration, sink: &mut dyn Sink) -> Result<()> {
        let leaders = self.partitions_by_leader(cluster);
        if leaders.is_empty() {
            cluster.pause(WAIT);
            return Ok(());
        }
        let per_fetch = u64::try_from(records_per_fetch(cluster)?)?;
        let turns = if self.count_left() < per_fetch.saturating_mul(leaders.len() as u64) {
            leaders.into_keys().map(Some).collect()
        } else {
            vec![None]
        };
        let wait = wait / u32::try_from(turns.len())?;
        for only_leader in turns {
            if self.count_left() == 0 {
                break;
            }
            let responses = cluster.retrying(|cluster| self.fetch(cluster, wait, only_leader))?;
            for (node, response) in responses {
                self.deliver(cluster, node, response, sink)?;
            }
        }
        Ok(())
    }

    fn count_left(&self) -> u64 {
        self.count_max.map_or(u64::MAX, |max| max - self.count)
    }

    /// Returns the time until the next one.
    fn heartbeat(&mut self, cluster: &mut Cluster) -> Result<Duration> {
        let request = ShareGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.member_id.clone(),
            member_epoch: self.member_epoch,
            rack_id: cluster.property("client.rack").map(str::to_owned),
            subscribed_topic_names: Some(vec![self.topic.clone()]),
        };
        let response = cluster.call_coordinator(&self.group, &request, |mut response| {
            check_with_message(response.error_code, response.error_message.take())?;
            Ok(response)
        });
        let code = response.as_ref().err().and_then(BrokerError::code_of);
        if matches!(
            code,
            Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
        ) {
            self.member_epoch = 0;
            self.assigned.clear();
            return Ok(Duration::ZERO);
        }
        let response = response?;
        self.member_epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            self.assigned.clear();
            for topic in assignment.topic_partitions {
                let indexes = topic.partitions.into_iter();
                (self.assigned).extend(indexes.map(|index| (topic.topic_id, index)));
            }
        }
        // Also finds new partitions, and leaders for those that were offline.
        self.refresh_leaders(cluster)?;
        let interval_ms = response.heartbeat_interval_ms.try_into().unwrap_or(0);
        Ok(Duration::from_millis(interval_ms))
    }

    fn refresh_leaders(&self, cluster: &mut Cluster) -> Result<()> {
        let may_create = cluster.property("allow.auto.create.topics") != Some("false");
        let refresh = |cluster: &mut Cluster| cluster.metadata(Some(&[&self.topic]), may_create);
        cluster.retrying(refresh).map(drop)
    }

    fn partitions_by_leader(&self, cluster: &mut Cluster) -> BTreeMap<i32, BTreeSet<PartitionId>> {
        let mut wanted: BTreeMap<i32, BTreeSet<PartitionId>> = BTreeMap::new();
        for &(topic_id, index) in &self.assigned {
            // A partition that is offline or deleted must not hold up the others.
            let partition = cluster.partition(&(self.topic.clone(), index)).ok();
            let leader = partition.map(|partition| partition.leader_id);
            if let Some(leader) = leader.filter(|leader| *leader >= 0) {
                wanted.entry(leader).or_default().insert((topic_id, index));
            }
        }
        wanted
    }

    fn fetch(
        &mut self,
        cluster: &mut Cluster,
        wait: Duration,
        only_leader: Option<i32>,
    ) -> Result<Vec<(i32, ShareFetchResponse)>> {
        let mut wanted = self.partitions_by_leader(cluster);
        wanted.retain(|leader, _| only_leader.is_none_or(|only| only == *leader));
        let left = i32::try_from(self.count_left()).unwrap_or(i32::MAX);
        let max_records = left.min(records_per_fetch(cluster)?);
        // Otherwise the broker rounds `max_records` up to whole batches.
        let is_record_limit = cluster
            .property("share.acquire.mode")
            .map_or_else(|| self.count_max.is_some(), |mode| mode == "record_limit");
        let template = ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member_id.clone()),
            max_wait_ms: wait.as_millis().try_into()?,
            min_bytes: 1,
            max_bytes: cluster.number("fetch.max.bytes", FETCH_BYTES)?,
            max_records,
            batch_size: max_records,
            share_acquire_mode: is_record_limit.into(),
            ..Default::default()
        };
        let requests: Vec<_> = wanted
            .into_iter()
            .map(|(node, partitions)| {
                let session = self.sessions.entry(node).or_default();
                (node, fetch_request(template.clone(), session, partitions))
            })
            .collect();
        let responses = cluster
            .call_all(&requests)
            .inspect_err(|_| self.sessions.clear())?;
        let nodes = requests.into_iter().map(|(node, _)| node);
        Ok(nodes.zip(responses).collect())
    }

    fn deliver(
        &mut self,
        cluster: &mut Cluster,
        node: i32,
        response: ShareFetchResponse,
        sink: &mut dyn Sink,
    ) -> Result<()> {
        let mut failure = check_with_message(response.error_code, response.error_message).err();
        if failure.is_some() {
            self.sessions.remove(&node);
        }
        let mut topics = Vec::new();
        let mut delivered = Ok(());
        for topic in response.responses {
            let mut partitions = Vec::new();
            for mut data in topic.partitions {
                let error = check_with_message(data.error_code, data.error_message.take()).err();
                if error.is_some() && !failure.as_ref().is_some_and(is_refusal) {
                    failure = error;
                }
                let partition = (self.topic.clone(), data.partition_index);
                let mut on_record = |record: &Consumed<'_>, delivery_count| {
                    if self.count_max == Some(self.count) {
                        return Ok(None);
                    }
                    self.count += 1;
                    sink.record(record, delivery_count).map(Some)
                };
                let mut batches = Vec::new();
                delivered = delivered.and_then(|()| {
                    acknowledge_acquired(&partition, &data, &mut on_record, &mut batches)
                });
                if !batches.is_empty() {
                    partitions.push(AcknowledgePartition {
                        partition_index: data.partition_index,
                        acknowledgement_batches: batches,
                    });
                }
            }
            if !partitions.is_empty() {
                let topic_id = topic.topic_id;
                topics.push(AcknowledgeTopic {
                    topic_id,
                    partitions,
                });
            }
        }
        sink.flush()?;
        if let Err(error) = self.acknowledge(cluster, node, topics) {
            errln!("WARN records were not acknowledged, and will be delivered again: {error:#}");
            self.sessions.remove(&node);
        }
        delivered?;
        match failure {
            None => Ok(()),
            Some(error) if is_refusal(&error) => Err(error),
            Some(_) => {
                cluster.pause(WAIT);
                self.refresh_leaders(cluster)
            }
        }
    }

    fn acknowledge(
        &mut self,
        cluster: &mut Cluster,
        node: i32,
        topics: Vec<AcknowledgeTopic>,
    ) -> Result<()> {
        if topics.is_empty() {
            return Ok(());
        }
        let epoch = self.sessions.entry(node).or_default().take_epoch();
        let response = cluster.call(node, &self.acknowledge_request(epoch, topics))?;
        check_with_message(response.error_code, response.error_message)?;
        let topics = response.responses.into_iter();
        topics
            .flat_map(|topic| topic.partitions)
            .try_for_each(|partition| {
                check_with_message(partition.error_code, partition.error_message)
            })
    }

    fn acknowledge_request(
        &self,
        share_session_epoch: i32,
        topics: Vec<AcknowledgeTopic>,
    ) -> ShareAcknowledgeRequest {
        ShareAcknowledgeRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member_id.clone()),
            share_session_epoch,
            is_renew_ack: false,
            topics,
        }
    }

    /// Closing a session releases the records that were acquired and not delivered.
    fn leave(&self, cluster: &mut Cluster) -> Result<()> {
        let close = self.acknowledge_request(FINAL_EPOCH, Vec::new());
        let mut closed = Ok(());
        for node in self.sessions.keys() {
            let response = cluster.call(*node, &close).map(drop);
            closed = closed.and(response);
        }
        if self.member_epoch > 0 {
            let request = ShareGroupHeartbeatRequest {
                group_id: self.group.clone(),
                member_id: self.member_id.clone(),
                member_epoch: FINAL_EPOCH,
                ..Default::default()
            };
            cluster
                .call_coordinator(&self.group, &request, |response| check(response.error_code))?;
        }
        closed
    }
}

fn records_per_fetch(cluster: &Cluster) -> Result<i32> {
    cluster.number("max.poll.records", RECORDS_PER_FETCH)
}

/// Completes a request with the difference between the session's partitions and those that are wanted.
fn fetch_request(
    mut request: ShareFetchRequest,
    session: &mut Session,
    wanted: BTreeSet<PartitionId>,
) -> ShareFetchRequest {
    let by_topic = |partitions: BTreeSet<PartitionId>| {
        let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
        for (topic_id, index) in partitions {
            topics.entry(topic_id).or_default().push(index);
        }
        topics
    };
    for (topic_id, indexes) in by_topic(&wanted - &session.partitions) {
        let partitions = indexes.into_iter().map(|partition_index| FetchPartition {
            partition_index,
            acknowledgement_batches: Vec::new(),
        });
        request.topics.push(FetchTopic {
            topic_id,
            partitions: partitions.collect(),
        });
    }
    for (topic_id, partitions) in by_topic(&session.partitions - &wanted) {
        request.forgotten_topics_data.push(ForgottenTopic {
            topic_id,
            partitions,
        });
    }
    session.partitions = wanted;
    request.share_session_epoch = session.take_epoch();
    request
}
