//! A transactional producer, which runs one fixed-size transaction after another. Shell.
//!
//! It supports both transaction protocols. In the newer one, the broker adds partitions implicitly
//! and every transaction bumps the epoch.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::ResponseError;
use protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic, EndTxnRequest,
};
use runtime::tasks;
use runtime::timeline::{nanos, time_for};

use super::context::Context;
use super::producer::Producer;
use crate::client::coordinator::{
    Coordinator, CoordinatorError, CoordinatorType, ProducerId, first_error,
};
use crate::measure::now;
use crate::workload::Workload;

/// The newest versions of the older protocol; newer requests mean the newer one.
const V1_ADD_PARTITIONS_MAX: i16 = 3;
const V1_END_TXN_MAX: i16 = 4;
const V1_PRODUCE_MAX: i16 = 11;
/// The feature, and its level, that enables the newer protocol.
const FEATURE: &str = "transaction.version";
const V2_LEVEL: i16 = 2;

#[derive(Debug, thiserror::Error)]
pub(crate) enum TransactionError {
    #[error(transparent)]
    Coordinator(#[from] CoordinatorError),
    #[error("{operation}: {refusal}")]
    Refused {
        operation: &'static str,
        refusal: ResponseError,
    },
}

#[derive(Debug)]
pub(crate) struct Transactions {
    coordinator: RefCell<Option<Coordinator>>,
    id: String,
    identity: Cell<ProducerId>,
    is_v2: bool,
}

impl Transactions {
    /// Finds the coordinator and gets a producer id, which aborts any transaction that an earlier
    /// producer left open.
    pub(crate) async fn begin(context: &Context, id: String) -> Result<Self, TransactionError> {
        let (setup, kind) = (&context.setup, CoordinatorType::Transaction);
        let mut coordinator =
            Coordinator::new(&context.ring, &setup.connector, kind, &id, setup.give_up);
        let identity = coordinator.producer_id().await?;
        let is_v2 = coordinator.feature_level(FEATURE) >= Some(V2_LEVEL);
        Ok(Self {
            coordinator: RefCell::new(Some(coordinator)),
            id,
            identity: identity.into(),
            is_v2,
        })
    }

    pub(crate) fn identity(&self) -> ProducerId {
        self.identity.get()
    }

    pub(crate) fn produce_version(&self, newest: i16) -> i16 {
        if self.is_v2 {
            newest
        } else {
            newest.min(V1_PRODUCE_MAX)
        }
    }

    /// Sends `AddPartitionsToTxn`, which the newer protocol does not need.
    async fn add(
        &self,
        coordinator: &mut Coordinator,
        topic: &str,
        partitions: Vec<i32>,
    ) -> Result<(), TransactionError> {
        if self.is_v2 {
            return Ok(());
        }
        let identity = self.identity.get();
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: identity.id,
            v3_and_below_producer_epoch: identity.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: topic.to_owned(),
                partitions,
            }],
            ..AddPartitionsToTxnRequest::default()
        };
        let response = coordinator.call(&request, V1_ADD_PARTITIONS_MAX, add_error);
        let operation = "adding partitions to a transaction";
        ResponseError::check(add_error(&response.await?))
            .map_err(|refusal| TransactionError::Refused { operation, refusal })
    }

    /// Commits or aborts the transaction, and stores the producer id and epoch for the next one.
    async fn end(
        &self,
        coordinator: &mut Coordinator,
        committed: bool,
    ) -> Result<(), TransactionError> {
        let identity = self.identity.get();
        let request = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: identity.id,
            producer_epoch: identity.epoch,
            committed,
        };
        let newest = if self.is_v2 { i16::MAX } else { V1_END_TXN_MAX };
        let response = coordinator.call(&request, newest, |response| response.error_code);
        let response = response.await?;
        let operation = "ending a transaction";
        ResponseError::check(response.error_code)
            .map_err(|refusal| TransactionError::Refused { operation, refusal })?;
        if self.is_v2 && response.producer_id >= 0 {
            self.identity.set(ProducerId {
                id: response.producer_id,
                epoch: response.producer_epoch,
            });
        }
        Ok(())
    }
}

fn add_error(response: &AddPartitionsToTxnResponse) -> i16 {
    let topics = response.results_by_topic_v3_and_below.iter();
    let partitions = topics.flat_map(|topic| &topic.results_by_partition);
    first_error(partitions.map(|partition| partition.partition_error_code))
}

/// Runs transactions until the producer is done.
pub(crate) async fn run(producer: &Producer) -> Result<(), TransactionError> {
    let Some(transactions) = &producer.transactions else {
        return Ok(());
    };
    let Some(mut coordinator) = transactions.coordinator.take() else {
        return Ok(());
    };
    let workload = &producer.context.setup.workload;
    let mut random = fastrand::Rng::with_seed(workload.seed ^ u64::from(producer.plan.number));
    let control = &producer.context.control;
    let interval = nanos(interval(workload));
    let mut due = control.begin.load(Ordering::Relaxed);
    while !producer.is_done() && !producer.is_out_of_time(now()) {
        let began = now();
        if began < due {
            let early = Duration::from_nanos(due - began);
            tasks::sleep(early.min(control.until_next_poll(began))).await;
            continue;
        }
        due = due.saturating_add(interval);
        producer.accumulator.borrow_mut().held = true;
        let mut lanes = BTreeSet::new();
        for _ in 0..workload.transaction_records {
            if producer.is_done() {
                break;
            }
            lanes.insert(producer.create_record(began, now()));
        }
        producer.accumulator.borrow_mut().next_lane();
        let partition = |lane: usize| producer.accumulator.borrow().lanes[lane].partition;
        let partitions = lanes.into_iter().map(partition).collect();
        let topic = &producer.context.setup.topics[producer.plan.topic].name;
        transactions
            .add(&mut coordinator, topic, partitions)
            .await?;
        producer.accumulator.borrow_mut().held = false;
        producer.set_flushing(true);
        while !producer.is_empty() {
            if producer.has_failed() {
                return Ok(());
            }
            producer.room.wait().await;
        }
        producer.set_flushing(false);
        let committed = random.f64() >= workload.abort_ratio;
        transactions.end(&mut coordinator, committed).await?;
        record_result(producer, committed, began);
        if transactions.is_v2 {
            let identity = Some(transactions.identity());
            producer.accumulator.borrow_mut().set_producer_id(identity);
        }
    }
    Ok(())
}

/// The time between the transactions of one producer at the workload's rate, or zero if it has none.
fn interval(workload: &Workload) -> Duration {
    if workload.producer_rate == 0.0 {
        return Duration::ZERO;
    }
    let rate = workload.producer_rate / f64::from(workload.producers());
    time_for(workload.transaction_records.into(), rate)
}

fn record_result(producer: &Producer, committed: bool, began: u64) {
    let now = now();
    for (lane, batch) in producer.stored.take() {
        if committed {
            producer.confirmed(lane, &batch, now);
        } else {
            producer.aborted(lane, &batch, now);
        }
    }
    producer
        .context
        .count(now, |counts| counts.transactions += 1);
    producer
        .context
        .record(began, |series| series.transaction.record(now - began));
}
