//! A transactional producer, step by step, in the older protocol and in the newer one.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use protocol::messages::end_txn_request::EndTxnRequest;
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::partition_id::PartitionId;
use protocol::records::BatchOptions;

use super::consumer::Positions;
use super::idempotent::ProducerId;
use super::producer::{Acks, keyed_batch};
use super::values::{Source, Value};
use super::{Client, RETRY_PAUSE};
use crate::simulation::world::MachineId;

/// What is coordinated.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Group = 0,
    Transaction = 1,
}

/// Why a transaction cannot go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// It must be aborted.
    Abort,
    /// Another producer has this one's name, or took its transaction away.
    Fenced,
    /// The producer's process ends in the middle of it.
    Died,
}

/// The newest versions of the older protocol.
const OLDER: Versions = Versions {
    produce: 11,
    add: 3,
    commit: 4,
    end: 4,
};
const NEWER: Versions = Versions {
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
    is_newer: bool,
    producer: Cell<ProducerId>,
    sequences: RefCell<BTreeMap<PartitionId, i32>>,
    /// What the coordinator has been told of.
    added: RefCell<BTreeSet<PartitionId>>,
}

impl Client {
    /// The broker that coordinates a group or a transactional id, as some broker says.
    async fn coordinator(&self, kind: Kind, key: &str) -> Option<MachineId> {
        if let Some(known) = self.coordinators[kind as usize].take() {
            return Some(known);
        }
        let request = FindCoordinatorRequest {
            key: key.to_owned(),
            key_type: kind as i8,
            coordinator_keys: vec![key.to_owned()],
        };
        let answer = self.call(self.any_broker(), &request).await?;
        let found = answer.coordinators.first()?;
        MachineId::try_from(found.node_id).ok()
    }

    /// Asks a coordinator until its answer is no "later".
    pub(crate) async fn ask_coordinator<R: Request>(
        &self,
        (kind, key): (Kind, &str),
        (request, newest): (&R, i16),
        code_of: impl Fn(&R::Response) -> i16,
    ) -> (R::Response, ErrorCode) {
        loop {
            let asked = self.ask_coordinator_once((kind, key), (request, newest), &code_of);
            if let Some(answered) = asked.await {
                return answered;
            }
            runtime::tasks::sleep(RETRY_PAUSE).await;
        }
    }

    /// `None`: there is no response, or one with a retriable error.
    pub(crate) async fn ask_coordinator_once<R: Request>(
        &self,
        (kind, key): (Kind, &str),
        (request, newest): (&R, i16),
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Option<(R::Response, ErrorCode)> {
        let broker = self.coordinator(kind, key).await?;
        let answer = self.call_up_to(broker, request, newest).await?;
        let code = ErrorCode::from_code(code_of(&answer)).unwrap();
        if code.is_retriable() || code == ErrorCode::ConcurrentTransactions {
            return None;
        }
        self.coordinators[kind as usize].set(Some(broker));
        Some((answer, code))
    }
}

impl Transactional {
    /// Takes the name over from whoever had it; an open transaction of his is ended.
    pub(crate) async fn begin(client: &Rc<Client>, id: &str, is_newer: bool) -> Self {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.to_owned()),
            transaction_timeout_ms: 3_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let key = (Kind::Transaction, id);
        let answer = client.ask_coordinator(key, (&request, i16::MAX), |it| it.error_code);
        let (answer, code) = answer.await;
        assert_eq!(code, ErrorCode::None, "{id} gets no producer id");
        Self {
            client: Rc::clone(client),
            id: id.to_owned(),
            is_newer,
            producer: Cell::new(ProducerId {
                id: answer.producer_id,
                epoch: answer.producer_epoch,
            }),
            sequences: RefCell::default(),
            added: RefCell::default(),
        }
    }

    fn versions(&self) -> Versions {
        if self.is_newer { NEWER } else { OLDER }
    }

    /// Writes records to a partition as a part of the transaction.
    pub(crate) async fn write(
        &self,
        id: PartitionId,
        records: &[(Value, Option<Source>)],
    ) -> Result<(), Trouble> {
        if !self.is_newer && !self.added.borrow().contains(&id) {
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
            let answer = match self.client.leader_of(id) {
                Some((name, leader)) => {
                    let to = (id, name.as_str(), leader);
                    let how = (Acks::All, Some(self.id.clone()));
                    self.client
                        .produce_up_to(to, how, batch.clone(), self.versions().produce)
                        .await
                }
                None => None,
            };
            let code = answer.map(|it| ErrorCode::from_code(it.error_code).unwrap());
            match code {
                Some(ErrorCode::None | ErrorCode::DuplicateSequenceNumber) => return Ok(()),
                Some(code) if !code.is_retriable() && code != ErrorCode::ConcurrentTransactions => {
                    return Err(self.trouble(code));
                }
                Some(_) | None => {
                    runtime::tasks::sleep(RETRY_PAUSE).await;
                    self.client.refresh().await;
                }
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "no other is expected")]
    fn trouble(&self, code: ErrorCode) -> Trouble {
        match code {
            ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced => Trouble::Fenced,
            ErrorCode::InvalidTxnState | ErrorCode::TransactionAbortable => Trouble::Abort,
            _ => {
                let detail = format!("{} is told {}", self.client.name, code.name());
                self.client.site.around.world.report("ExactlyOnce", detail);
                Trouble::Fenced
            }
        }
    }

    fn check(&self, code: ErrorCode) -> Result<(), Trouble> {
        if code == ErrorCode::None {
            return Ok(());
        }
        Err(self.trouble(code))
    }

    async fn add(&self, (topic, partition): PartitionId) -> Result<(), Trouble> {
        let producer = self.producer.get();
        let name = {
            let topics = self.client.topics.borrow();
            topics
                .iter()
                .find(|it| it.id == topic)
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
        let (key, versions) = ((Kind::Transaction, &*self.id), self.versions());
        let answer = self
            .client
            .ask_coordinator(key, (&request, versions.add), |answer| {
                answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
            });
        self.check(answer.await.1)
    }

    /// Makes the positions of a group a part of the transaction.
    pub(crate) async fn commit_offsets(
        &self,
        group: &str,
        positions: &Positions,
    ) -> Result<(), Trouble> {
        let (producer, versions) = (self.producer.get(), self.versions());
        if !self.is_newer {
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.id.clone(),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                group_id: group.to_owned(),
            };
            let key = (Kind::Transaction, &*self.id);
            let answer = self
                .client
                .ask_coordinator(key, (&request, 3), |it| it.error_code);
            self.check(answer.await.1)?;
        }
        let topics = self.client.topics.borrow().clone();
        let topics = topics.iter().filter_map(|topic| {
            let of_topic = positions.iter().filter(|((id, _), _)| *id == topic.id);
            let partitions: Vec<_> = of_topic
                .map(|((_, index), offset)| TxnOffsetCommitRequestPartition {
                    partition_index: *index,
                    committed_offset: *offset,
                    committed_leader_epoch: -1,
                    committed_metadata: None,
                })
                .collect();
            let name = topic.name.clone();
            (!partitions.is_empty()).then_some(TxnOffsetCommitRequestTopic { name, partitions })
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
        let answer =
            self.client
                .ask_coordinator((Kind::Group, group), (&request, versions.commit), |it| {
                    let codes = it.topics.iter().flat_map(|topic| &topic.partitions);
                    let mut codes = codes.map(|partition| partition.error_code);
                    codes.find(|code| *code != 0).unwrap_or(0)
                });
        self.check(answer.await.1)
    }

    /// Ends the transaction. With an error it is not known how it ended.
    pub(crate) async fn end(&self, committed: bool) -> Result<(), Trouble> {
        let producer = self.producer.get();
        let request = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            committed,
        };
        let (key, newest) = ((Kind::Transaction, &*self.id), self.versions().end);
        let answer = self
            .client
            .ask_coordinator(key, (&request, newest), |it| it.error_code);
        let (answer, code) = answer.await;
        self.check(code)?;
        self.added.borrow_mut().clear();
        if self.is_newer && answer.producer_id >= 0 {
            self.producer.set(ProducerId {
                id: answer.producer_id,
                epoch: answer.producer_epoch,
            });
            self.sequences.borrow_mut().clear();
        }
        Ok(())
    }
}
