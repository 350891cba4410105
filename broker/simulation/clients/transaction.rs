//! A transactional producer, step by step, for transaction versions 1 and 2.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, EndTxnRequest,
    FindCoordinatorRequest, InitProducerIdRequest, TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::partition_id::PartitionId;
use protocol::records::BatchOptions;

use super::consumer::Positions;
use super::idempotent::ProducerId;
use super::producer::{Acks, keyed_batch};
use super::values::{Source, Value};
use super::{Client, RETRY_BACKOFF};
use crate::simulation::world::MachineId;

/// `transaction.timeout.ms`.
pub(crate) const TIMEOUT_MS: i32 = 3_000;
/// The highest epoch that a producer is given. The next one is reserved for markers.
pub(crate) const LAST_EPOCH: i16 = i16::MAX - 1;

/// The key type of `FindCoordinator`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CoordinatorType {
    Group = 0,
    Transaction = 1,
}

/// Why a transaction cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TxnError {
    /// It must be aborted.
    Abort,
    /// Another producer has the same transactional id, or the transaction has timed out.
    Fenced,
    /// The producer's process ends in the middle of it.
    Died,
}

/// The highest API versions of transaction version 1.
const TRANSACTION_V1: Versions = Versions {
    produce: 11,
    add: 3,
    commit: 4,
    end: 4,
};
const TRANSACTION_V2: Versions = Versions {
    produce: i16::MAX,
    add: 3,
    commit: i16::MAX,
    end: i16::MAX,
};

#[derive(Clone, Copy, Debug)]
struct Versions {
    produce: i16,
    add: i16,
    commit: i16,
    end: i16,
}

pub(crate) struct Transactional {
    client: Rc<Client>,
    id: String,
    uses_v2: bool,
    producer: Cell<ProducerId>,
    sequences: RefCell<BTreeMap<PartitionId, i32>>,
    /// The partitions that were added to the transaction.
    added: RefCell<BTreeSet<PartitionId>>,
}

impl Client {
    /// The broker that coordinates a group or a transactional id, as some broker says.
    async fn coordinator(&self, kind: CoordinatorType, key: &str) -> Option<MachineId> {
        if let Some(known) = self.coordinators[kind as usize].take() {
            return Some(known);
        }
        let request = FindCoordinatorRequest {
            key: key.to_owned(),
            key_type: kind as i8,
            coordinator_keys: vec![key.to_owned()],
        };
        let response = self.call(self.any_broker(), &request).await?;
        let found = response.coordinators.first()?;
        MachineId::try_from(found.node_id).ok()
    }

    /// Sends a request to a coordinator, retrying after retriable errors.
    pub(crate) async fn call_coordinator<R: Request>(
        &self,
        (kind, key): (CoordinatorType, &str),
        (request, newest): (&R, i16),
        code_of: impl Fn(&R::Response) -> i16,
    ) -> (R::Response, ErrorCode) {
        loop {
            let pending = self.call_coordinator_once((kind, key), (request, newest), &code_of);
            if let Some(result) = pending.await {
                return result;
            }
            runtime::tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    /// `None`: there is no response, or one with a retriable error.
    pub(crate) async fn call_coordinator_once<R: Request>(
        &self,
        (kind, key): (CoordinatorType, &str),
        (request, newest): (&R, i16),
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Option<(R::Response, ErrorCode)> {
        let broker = self.coordinator(kind, key).await?;
        let response = self.call_up_to(broker, request, newest).await?;
        let code = ErrorCode::from_code(code_of(&response)).unwrap();
        if code.is_retriable() || code == ErrorCode::ConcurrentTransactions {
            return None;
        }
        self.coordinators[kind as usize].set(Some(broker));
        Some((response, code))
    }
}

impl Transactional {
    /// Sends `InitProducerId`, which fences the previous producer and ends its open transaction.
    pub(crate) async fn begin(client: &Rc<Client>, id: &str, uses_v2: bool) -> Self {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.to_owned()),
            transaction_timeout_ms: TIMEOUT_MS,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let key = (CoordinatorType::Transaction, id);
        let pending =
            client.call_coordinator(key, (&request, i16::MAX), |response| response.error_code);
        let (response, code) = pending.await;
        assert_eq!(code, ErrorCode::None, "{id} gets no producer id");
        Self {
            client: Rc::clone(client),
            id: id.to_owned(),
            uses_v2,
            producer: Cell::new(ProducerId {
                id: response.producer_id,
                epoch: response.producer_epoch,
            }),
            sequences: RefCell::default(),
            added: RefCell::default(),
        }
    }

    pub(crate) fn is_at_last_epoch(&self) -> bool {
        self.producer.get().epoch == LAST_EPOCH
    }

    fn versions(&self) -> Versions {
        if self.uses_v2 {
            TRANSACTION_V2
        } else {
            TRANSACTION_V1
        }
    }

    /// Writes records to a partition as a part of the transaction.
    pub(crate) async fn write(
        &self,
        id: PartitionId,
        records: &[(Value, Option<Source>)],
    ) -> Result<(), TxnError> {
        if !self.uses_v2 && !self.added.borrow().contains(&id) {
            self.add(id).await?;
            self.added.borrow_mut().insert(id);
        }
        let producer = self.producer.get();
        let sequence = self.sequences.borrow().get(&id).copied().unwrap_or(0);
        let options = BatchOptions {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence: sequence,
            is_transactional: true,
            ..BatchOptions::default()
        };
        let batch = keyed_batch(options, records);
        let next = sequence + i32::try_from(records.len()).unwrap();
        self.sequences.borrow_mut().insert(id, next);
        loop {
            let response = match self.client.leader_of(id) {
                Some((name, leader)) => {
                    let to = (id, name.as_str(), leader);
                    let delivery = (Acks::All, Some(self.id.clone()));
                    self.client
                        .produce_up_to(to, delivery, batch.clone(), self.versions().produce)
                        .await
                }
                None => None,
            };
            let code = response.map(|response| ErrorCode::from_code(response.error_code).unwrap());
            match code {
                Some(ErrorCode::None | ErrorCode::DuplicateSequenceNumber) => return Ok(()),
                Some(code) if !code.is_retriable() && code != ErrorCode::ConcurrentTransactions => {
                    return Err(self.txn_error(code));
                }
                Some(_) | None => {
                    runtime::tasks::sleep(RETRY_BACKOFF).await;
                    self.client.refresh().await;
                }
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "no other is expected")]
    fn txn_error(&self, code: ErrorCode) -> TxnError {
        match code {
            ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced => TxnError::Fenced,
            // fencing has rotated the producer id
            ErrorCode::InvalidProducerIdMapping if self.is_at_last_epoch() => TxnError::Fenced,
            ErrorCode::InvalidTxnState | ErrorCode::TransactionAbortable => TxnError::Abort,
            _ => {
                let detail = format!("{} received {}", self.client.name, code.name());
                self.client.context.env.world.report("ExactlyOnce", detail);
                TxnError::Fenced
            }
        }
    }

    fn check(&self, code: ErrorCode) -> Result<(), TxnError> {
        if code == ErrorCode::None {
            return Ok(());
        }
        Err(self.txn_error(code))
    }

    async fn add(
        &self,
        PartitionId {
            topic_id,
            index: partition,
        }: PartitionId,
    ) -> Result<(), TxnError> {
        let producer = self.producer.get();
        let name = {
            let topics = self.client.topics.borrow();
            topics
                .iter()
                .find(|topic| topic.id == topic_id)
                .unwrap()
                .name
                .clone()
        };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: producer.id,
            v3_and_below_producer_epoch: producer.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name,
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let (key, versions) = ((CoordinatorType::Transaction, &*self.id), self.versions());
        let pending = self
            .client
            .call_coordinator(key, (&request, versions.add), |response| {
                response.results_by_topic_v3_and_below[0].results_by_partition[0]
                    .partition_error_code
            });
        self.check(pending.await.1)
    }

    /// Makes the positions of a group a part of the transaction.
    pub(crate) async fn commit_offsets(
        &self,
        group: &str,
        positions: &Positions,
    ) -> Result<(), TxnError> {
        let (producer, versions) = (self.producer.get(), self.versions());
        if !self.uses_v2 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.id.clone(),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                group_id: group.to_owned(),
            };
            let key = (CoordinatorType::Transaction, &*self.id);
            let pending = self
                .client
                .call_coordinator(key, (&request, 3), |response| response.error_code);
            self.check(pending.await.1)?;
        }
        let topics = self.client.topics.borrow().clone();
        let topics = topics.iter().filter_map(|topic| {
            let of_topic = positions
                .iter()
                .filter(|(PartitionId { topic_id: id, .. }, _)| *id == topic.id);
            let partitions: Vec<_> = of_topic
                .map(
                    |(PartitionId { index, .. }, offset)| TxnOffsetCommitRequestPartition {
                        partition_index: *index,
                        committed_offset: *offset,
                        committed_leader_epoch: -1,
                        committed_metadata: None,
                    },
                )
                .collect();
            let name = topic.name.clone();
            (!partitions.is_empty()).then_some(TxnOffsetCommitRequestTopic {
                name,
                topic_id: topic.id,
                partitions,
            })
        });
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.clone(),
            group_id: group.to_owned(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            generation_id: -1,
            topics: topics.collect(),
            ..Default::default()
        };
        let pending = self.client.call_coordinator(
            (CoordinatorType::Group, group),
            (&request, versions.commit),
            |response| {
                let codes = response.topics.iter().flat_map(|topic| &topic.partitions);
                let mut codes = codes.map(|partition| partition.error_code);
                codes.find(|code| *code != 0).unwrap_or(0)
            },
        );
        self.check(pending.await.1)
    }

    /// Ends the transaction. With an error it is not known how it ended.
    pub(crate) async fn end(&self, committed: bool) -> Result<(), TxnError> {
        let producer = self.producer.get();
        let request = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            committed,
        };
        let (key, newest) = (
            (CoordinatorType::Transaction, &*self.id),
            self.versions().end,
        );
        let pending = self
            .client
            .call_coordinator(key, (&request, newest), |response| response.error_code);
        let (response, code) = pending.await;
        self.check(code)?;
        self.added.borrow_mut().clear();
        if self.uses_v2 && response.producer_id >= 0 {
            self.producer.set(ProducerId {
                id: response.producer_id,
                epoch: response.producer_epoch,
            });
            self.sequences.borrow_mut().clear();
        }
        Ok(())
    }
}
