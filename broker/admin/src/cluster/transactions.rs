//! Lists, describes and aborts transactions, and finds those that hang. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use anyhow::{Context as _, Result};
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::{
    DescribeProducersRequest, DescribeTransactionsRequest, FindCoordinatorRequest,
    InitProducerIdRequest, ListTransactionsRequest, ProducerState, WritableTxnMarker,
    WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use runtime::clock;

use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::{ANY, Cluster, TIMEOUT_MS, TopicPartition, by_topic};

/// The `key_type` of `FindCoordinator` for a transactional id.
const TRANSACTION_KEY: i8 = 1;
const PARTITIONS_PER_REQUEST: usize = 500;

/// What the reachable brokers returned, and an error for each broker or partition that is missing from it.
#[derive(Debug)]
pub struct Findings<T> {
    pub found: Vec<T>,
    pub failures: Vec<anyhow::Error>,
}

impl<T> Default for Findings<T> {
    fn default() -> Self {
        Self {
            found: Vec::new(),
            failures: Vec::new(),
        }
    }
}

#[derive(Debug)]
pub struct ListedTransaction {
    pub transactional_id: String,
    pub coordinator: i32,
    pub producer_id: i64,
    pub state: String,
}

#[derive(Debug)]
pub struct Transaction {
    pub coordinator: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub state: String,
    pub timeout_ms: i32,
    pub start_time_ms: Option<i64>,
    /// The partitions that still need a marker.
    pub partitions: BTreeSet<TopicPartition>,
}

/// A producer as one partition knows it.
#[derive(Debug)]
pub struct PartitionProducer {
    pub partition: TopicPartition,
    pub producer: ProducerState,
}

/// Where to search for hanging transactions.
#[derive(Debug, Default)]
pub struct HangingSearch {
    /// The broker whose replicas are searched; otherwise the leaders are.
    pub broker: Option<i32>,
    /// `None` means all topics.
    pub topic: Option<String>,
    pub partition: Option<i32>,
    /// A transaction that has written more recently than this is not reported.
    pub max_timeout_ms: i64,
}

/// The fields of an abort marker.
#[derive(Debug, Clone, Copy)]
pub struct AbortSpec {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// -1 if the producer has not completed a transaction in the partition yet.
    pub coordinator_epoch: i32,
}

impl Cluster {
    /// Lists the transactions of every broker. `ListTransactionsRequest::default()` selects all.
    pub fn list_transactions(
        &mut self,
        filter: &ListTransactionsRequest,
    ) -> Result<Findings<ListedTransaction>> {
        let mut findings = Findings::default();
        for coordinator in self.brokers()?.into_keys() {
            let states = self.retrying(|cluster| {
                let response = cluster.call(coordinator, filter)?;
                check(response.error_code).map(|()| response.transaction_states)
            });
            match states {
                Ok(states) => {
                    let listed = states.into_iter().map(|state| ListedTransaction {
                        transactional_id: state.transactional_id,
                        coordinator,
                        producer_id: state.producer_id,
                        state: state.transaction_state,
                    });
                    findings.found.extend(listed);
                }
                Err(error) => findings
                    .failures
                    .push(error.context(format!("broker {coordinator}"))),
            }
        }
        let found = &mut findings.found;
        found.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
        Ok(findings)
    }

    /// Returns `None` if the coordinator does not know the id.
    pub fn describe_transaction(&mut self, id: &str) -> Result<Option<Transaction>> {
        let request = DescribeTransactionsRequest {
            transactional_ids: vec![id.to_owned()],
        };
        self.retrying(|cluster| {
            let (coordinator, mut response) = cluster.call_transaction_coordinator(id, &request)?;
            let state = response.transaction_states.pop();
            let state = state.context("the response has no transaction")?;
            if state.error_code == ErrorCode::TransactionalIdNotFound.code() {
                return Ok(None);
            }
            check(state.error_code)?;
            let partitions = state.topics.iter().flat_map(|topic| {
                let indexes = topic.partitions.iter();
                indexes.map(|index| (topic.topic.clone(), *index))
            });
            Ok(Some(Transaction {
                coordinator,
                producer_id: state.producer_id,
                producer_epoch: state.producer_epoch,
                timeout_ms: state.transaction_timeout_ms,
                start_time_ms: Some(state.transaction_start_time_ms).filter(|time| *time >= 0),
                partitions: partitions.collect(),
                state: state.transaction_state,
            }))
        })
    }

    /// Has the coordinator abort the id's open transaction in all its partitions, and fence its producer.
    pub fn terminate_transaction(&mut self, id: &str) -> Result<()> {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.to_owned()),
            transaction_timeout_ms: TIMEOUT_MS,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        self.retrying(|cluster| {
            let (_, response) = cluster.call_transaction_coordinator(id, &request)?;
            check(response.error_code)
        })
    }

    /// The producers of a partition, according to the replica on `broker` or else to the leader.
    pub fn describe_producers(
        &mut self,
        partition: &TopicPartition,
        broker: Option<i32>,
    ) -> Result<Vec<ProducerState>> {
        self.retrying(|cluster| {
            let node = broker.map_or_else(|| cluster.leader_for_transactions(partition), Ok)?;
            let described = cluster
                .producers_on(node, slice::from_ref(partition))?
                .pop();
            let (_, producers) = described.context("the response has no partition")?;
            match producers {
                // Retrying cannot help: the broker was chosen by the caller.
                Err(error) if broker.is_some() => anyhow::bail!("{error}"),
                producers => producers,
            }
        })
    }

    /// Finds transactions that are open in a partition although no coordinator will complete them there.
    pub fn find_hanging_transactions(
        &mut self,
        search: &HangingSearch,
    ) -> Result<Findings<PartitionProducer>> {
        let mut findings = self.old_open_transactions(search)?;
        if findings.found.is_empty() {
            return Ok(findings);
        }
        let producer_ids = findings.found.iter().map(|open| open.producer.producer_id);
        let producer_ids = BTreeSet::from_iter(producer_ids);
        let listed = self.list_transactions(&ListTransactionsRequest {
            producer_id_filters: Vec::from_iter(producer_ids),
            ..Default::default()
        })?;
        // Without all coordinators, a live transaction would be reported as hanging.
        if let Some(failure) = listed.failures.into_iter().next() {
            return Err(failure);
        }
        let mut awaiting_marker = BTreeSet::new();
        for listed in listed.found {
            if let Some(transaction) = self.describe_transaction(&listed.transactional_id)? {
                let partitions = transaction.partitions.into_iter();
                awaiting_marker.extend(partitions.map(|partition| (listed.producer_id, partition)));
            }
        }
        findings.found.retain(|open| {
            !awaiting_marker.contains(&(open.producer.producer_id, open.partition.clone()))
        });
        Ok(findings)
    }

    /// Finds the open transaction that starts at `start_offset`.
    pub fn open_transaction_at(
        &mut self,
        partition: &TopicPartition,
        start_offset: i64,
    ) -> Result<Option<AbortSpec>> {
        let producers = self.describe_producers(partition, None)?;
        let open = producers.iter().find(|producer| {
            start_offset >= 0 && producer.current_txn_start_offset == start_offset
        });
        let Some(producer) = open else {
            return Ok(None);
        };
        Ok(Some(AbortSpec {
            producer_id: producer.producer_id,
            producer_epoch: producer.producer_epoch.try_into()?,
            coordinator_epoch: producer.coordinator_epoch,
        }))
    }

    /// Writes an abort marker to one partition, without the coordinator.
    pub fn abort_transaction(&mut self, partition: &TopicPartition, spec: AbortSpec) -> Result<()> {
        let marker = WritableTxnMarker {
            producer_id: spec.producer_id,
            producer_epoch: spec.producer_epoch,
            transaction_result: false,
            topics: vec![WritableTxnMarkerTopic {
                name: partition.0.clone(),
                partition_indexes: vec![partition.1],
            }],
            coordinator_epoch: spec.coordinator_epoch.max(0),
            transaction_version: 0,
        };
        let request = WriteTxnMarkersRequest {
            markers: vec![marker],
            ..Default::default()
        };
        self.retrying(|cluster| {
            let leader = cluster.leader_for_transactions(partition)?;
            let response = cluster.call(leader, &request)?;
            let topics = response.markers.iter().flat_map(|marker| &marker.topics);
            let result = topics.flat_map(|topic| &topic.partitions).next();
            check(result.context("the response has no partition")?.error_code)
        })
    }

    /// Returns the coordinator and its response.
    pub(crate) fn call_transaction_coordinator<R: Request>(
        &mut self,
        id: &str,
        request: &R,
    ) -> Result<(i32, R::Response)> {
        let lookup = FindCoordinatorRequest {
            key: id.to_owned(),
            key_type: TRANSACTION_KEY,
            ..Default::default()
        };
        let found = self.call(ANY, &lookup)?;
        check_with_message(found.error_code, found.error_message)?;
        Ok((found.node_id, self.call(found.node_id, request)?))
    }

    fn leader_for_transactions(&mut self, partition: &TopicPartition) -> Result<i32> {
        let leader = self.partition(partition)?.leader_id;
        if leader < 0 {
            check(ErrorCode::LeaderNotAvailable.code())?;
        }
        Ok(leader)
    }

    fn producers_on(
        &mut self,
        node: i32,
        partitions: &[TopicPartition],
    ) -> Result<Vec<(TopicPartition, Result<Vec<ProducerState>>)>> {
        let entries = partitions.iter().map(|(topic, index)| (topic, *index));
        let topics = by_topic(entries, |name, partition_indexes| TopicRequest {
            name,
            partition_indexes,
        });
        let mut described = Vec::new();
        for topic in self
            .call(node, &DescribeProducersRequest { topics })?
            .topics
        {
            for mut partition in topic.partitions {
                let producers = &mut partition.active_producers;
                producers.sort_by_key(|producer| producer.producer_id);
                let result = check_with_message(partition.error_code, partition.error_message);
                described.push((
                    (topic.name.clone(), partition.partition_index),
                    result.map(|()| partition.active_producers),
                ));
            }
        }
        Ok(described)
    }

    fn partitions_to_search(&mut self, search: &HangingSearch) -> Result<Vec<TopicPartition>> {
        let topics = match (&search.topic, search.partition) {
            (Some(topic), Some(index)) => return Ok(vec![(topic.clone(), index)]),
            (Some(topic), None) => BTreeMap::from([(topic.clone(), self.topic(topic)?)]),
            (None, _) => self.all_topics()?,
        };
        let mut partitions = Vec::new();
        for (name, topic) in topics {
            let searched = topic.partitions.iter().filter(|partition| {
                (search.broker).is_none_or(|broker| partition.replica_nodes.contains(&broker))
            });
            partitions.extend(searched.map(|partition| (name.clone(), partition.partition_index)));
        }
        Ok(partitions)
    }

    /// The open transactions whose last write is older than the search's timeout.
    fn old_open_transactions(
        &mut self,
        search: &HangingSearch,
    ) -> Result<Findings<PartitionProducer>> {
        let mut results = Vec::new();
        let mut by_node: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for partition in self.partitions_to_search(search)? {
            match (search.broker).map_or_else(|| self.leader_for_transactions(&partition), Ok) {
                Ok(node) => by_node.entry(node).or_default().push(partition),
                Err(error) => results.push((partition, Err(error))),
            }
        }
        let mut findings = Findings::default();
        for (node, partitions) in by_node {
            for chunk in partitions.chunks(PARTITIONS_PER_REQUEST) {
                match self.producers_on(node, chunk) {
                    Ok(described) => results.extend(described),
                    Err(error) => {
                        let failure = error.context(format!("broker {node}"));
                        findings.failures.push(failure);
                        break;
                    }
                }
            }
        }
        results.sort_by(|(one, _), (other, _)| one.cmp(other));
        let written_before = clock::now_ms().saturating_sub(search.max_timeout_ms);
        for (partition, mut result) in results {
            let code = result.as_ref().err().and_then(BrokerError::code_of);
            if code == Some(ErrorCode::NotLeaderOrFollower) && search.broker.is_none() {
                result = self.describe_producers(&partition, None);
            }
            match result {
                Ok(producers) => {
                    let old = producers.into_iter().filter(|producer| {
                        producer.current_txn_start_offset >= 0
                            && producer.last_timestamp < written_before
                    });
                    findings.found.extend(old.map(|producer| PartitionProducer {
                        partition: partition.clone(),
                        producer,
                    }));
                }
                Err(error) => {
                    let (topic, index) = partition;
                    let failure = error.context(format!("partition {topic}-{index}"));
                    findings.failures.push(failure);
                }
            }
        }
        Ok(findings)
    }
}
