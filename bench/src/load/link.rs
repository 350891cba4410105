//! One producer's connection to one broker. It sends requests up to the in-flight limit, and
//! completes batches as responses arrive. Shell.
//!
//! After a disconnect or a retriable error, unacknowledged batches are resent in their original
//! order.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use client::{Connection, ConnectionError, ReadHalf, ResponseError, WriteHalf};
use futures_lite::future;
use protocol::error_code::ErrorCode;
use protocol::frame::RequestHeader;
use protocol::messages::produce_request::ProduceRequest;
use protocol::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use runtime::ring::SendPart;
use runtime::tasks;

use super::accumulator::LaneBatch;
use super::producer::Producer;
use super::signal::Signal;
use crate::client::connector::Endpoint;
use crate::client::produce_frame::{self, TopicBatches};
use crate::measure::now;

/// The backoff before reconnecting or retrying a batch.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// Why a link failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("partition {partition}: {refusal}")]
    Refused {
        partition: i32,
        refusal: ResponseError,
    },
    #[error("the Produce response does not match the request's partitions")]
    Mismatch,
    #[error("partition {0}: records were stored before ones that were sent earlier")]
    OutOfOrder(i32),
}

/// An in-flight request.
#[derive(Debug)]
struct InFlight {
    batches: Vec<LaneBatch>,
    sent: u64,
}

#[derive(Debug)]
pub(crate) struct Link {
    number: usize,
    endpoint: Endpoint,
    in_flight: RefCell<VecDeque<InFlight>>,
    /// Batches to retry, which are sent before any others.
    retries: RefCell<VecDeque<LaneBatch>>,
    /// Raised when there is something to send, or room for another request.
    pub(crate) send: Signal,
    /// Raised when a request has been sent.
    sent: Signal,
    /// When the current series of failures started.
    failing_since: Cell<Option<u64>>,
}

impl Link {
    pub(crate) fn new(number: usize, endpoint: Endpoint) -> Self {
        Self {
            number,
            endpoint,
            in_flight: RefCell::default(),
            retries: RefCell::default(),
            send: Signal::default(),
            sent: Signal::default(),
            failing_since: Cell::new(None),
        }
    }

    pub(crate) async fn connect(&self, producer: &Producer) -> Result<Connection, LinkError> {
        let context = &producer.context;
        Ok(context
            .setup
            .connector
            .open(&context.ring, &self.endpoint)
            .await?)
    }

    /// Sends until the producer is done. Reconnects after a failure, until the broker has been
    /// unavailable for too long.
    pub(crate) async fn run(
        self: Rc<Self>,
        producer: Rc<Producer>,
        connection: Connection,
    ) -> Result<(), LinkError> {
        let mut next = Some(connection);
        loop {
            let error = match self.reconnect(&producer, &mut next).await {
                Ok(connection) => match self.run_connection(&producer, connection).await {
                    Ok(()) => return Ok(()),
                    Err(error) => error,
                },
                Err(error) => error,
            };
            let is_retriable =
                matches!(&error, LinkError::Connection(error) if error.is_retriable());
            if !is_retriable || producer.is_stopped() || !self.can_retry(&producer, &error) {
                return Err(error);
            }
            self.requeue_in_flight();
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn run_connection(
        &self,
        producer: &Producer,
        connection: Connection,
    ) -> Result<(), LinkError> {
        let version = producer.version(connection.outlet.version::<ProduceRequest>()?);
        let Connection { outlet, inlet, .. } = connection;
        let sending = self.send_all(producer, outlet, version);
        let receiving = self.receive_all(producer, inlet, version);
        future::or(sending, receiving).await
    }

    /// Whether the `--give-up` timeout still allows a retry. Reports the first error of a series.
    fn can_retry(&self, producer: &Producer, why: &LinkError) -> bool {
        let limit = producer.context.setup.give_up;
        let since = self.failing_since.get().unwrap_or_else(|| {
            let seconds = limit.as_secs();
            producer
                .context
                .note(format!("{why}; trying again for {seconds} s"));
            now()
        });
        self.failing_since.set(Some(since));
        u128::from(now().saturating_sub(since)) <= limit.as_nanos()
    }

    async fn reconnect(
        &self,
        producer: &Producer,
        next: &mut Option<Connection>,
    ) -> Result<Connection, LinkError> {
        match next.take() {
            Some(connection) => Ok(connection),
            None => self.connect(producer).await,
        }
    }

    /// Moves the in-flight batches to the front of the retry queue.
    fn requeue_in_flight(&self) {
        let mut retries = self.retries.borrow_mut();
        for request in self.in_flight.borrow_mut().drain(..).rev() {
            for loaded in request.batches.into_iter().rev() {
                retries.push_front(loaded);
            }
        }
    }

    async fn send_all(
        &self,
        producer: &Producer,
        mut outlet: WriteHalf,
        version: i16,
    ) -> Result<(), LinkError> {
        let in_flight_max = producer.context.setup.producer.in_flight as usize;
        loop {
            // Both checks use the same time. Otherwise a batch whose linger time ends between them
            // would be missed.
            let at = now();
            let in_flight = self.in_flight.borrow().len();
            let batches = if in_flight < in_flight_max {
                self.next_request(producer, in_flight, at)
            } else {
                Vec::new()
            };
            if !batches.is_empty() {
                self.send_one(producer, &mut outlet, version, batches)
                    .await?;
                continue;
            }
            if producer.is_ending() && in_flight == 0 && producer.is_empty() {
                return Ok(());
            }
            let deadline = producer
                .accumulator
                .borrow_mut()
                .linger_deadline(self.number);
            // A batch that cannot be sent although its linger time is over waits for a response.
            let is_ahead = |deadline: &u64| in_flight < in_flight_max && *deadline > at;
            let deadline = deadline.filter(is_ahead);
            self.send.wait_until(deadline).await;
        }
    }

    /// The batches of the next request. Retries go first, alone, and only when nothing is in
    /// flight, which preserves their order.
    fn next_request(&self, producer: &Producer, in_flight: usize, at: u64) -> Vec<LaneBatch> {
        if self.retries.borrow().is_empty() {
            let flush = producer.is_flushing();
            let mut accumulator = producer.accumulator.borrow_mut();
            return accumulator.take_request(self.number, at, flush);
        }
        if in_flight > 0 {
            return Vec::new();
        }
        let mut retries = self.retries.borrow_mut();
        let mut batches: Vec<LaneBatch> = Vec::new();
        while let Some((lane, _)) = retries.front()
            && batches.iter().all(|(taken, _)| taken != lane)
        {
            batches.extend(retries.pop_front());
        }
        producer.context.count(at, |counts| counts.retries += 1);
        batches
    }

    async fn send_one(
        &self,
        producer: &Producer,
        outlet: &mut WriteHalf,
        version: i16,
        batches: Vec<LaneBatch>,
    ) -> Result<(), LinkError> {
        let header = outlet.header::<ProduceRequest>(version);
        let parts = Self::encode(producer, &header, &batches);
        let sent = now();
        self.in_flight
            .borrow_mut()
            .push_back(InFlight { batches, sent });
        self.sent.raise();
        outlet.send_parts(parts).await?;
        if producer.options.acks == 0
            && let Some(request) = self.in_flight.borrow_mut().pop_back()
        {
            // With `acks=0` there is no response.
            let now = now();
            producer.context.count(now, |counts| counts.requests += 1);
            for (lane, batch) in request.batches {
                producer.acknowledged(lane, batch, request.sent, now);
            }
        }
        Ok(())
    }

    fn encode(producer: &Producer, header: &RequestHeader, batches: &[LaneBatch]) -> Vec<SendPart> {
        let topic = &producer.context.setup.topics[producer.plan.topic];
        let lanes = &producer.accumulator.borrow().lanes;
        let partition = |(lane, batch): &LaneBatch| (lanes[*lane].partition, batch.bytes.clone());
        let of_topic = TopicBatches {
            name: &topic.name,
            id: topic.id,
            batches: batches.iter().map(partition).collect(),
        };
        produce_frame::encode(header, &producer.options, &[of_topic])
    }

    async fn receive_all(
        &self,
        producer: &Producer,
        mut inlet: ReadHalf,
        version: i16,
    ) -> Result<(), LinkError> {
        let limit =
            u64::try_from(producer.context.setup.producer.request_timeout_ms).unwrap_or(30_000);
        let limit = Duration::from_millis(limit);
        loop {
            while self.in_flight.borrow().is_empty() || producer.options.acks == 0 {
                self.sent.wait().await;
            }
            let frame = tasks::timeout(limit, inlet.frame_without_limit()).await;
            let frame = frame.map_err(ConnectionError::from)??;
            let response = inlet.decode::<ProduceRequest>(frame, version)?;
            let Some(request) = self.in_flight.borrow_mut().pop_front() else {
                return Err(LinkError::Mismatch);
            };
            let now = now();
            producer.context.count(now, |counts| counts.requests += 1);
            let needs_retry = self.complete_request(producer, request, &response, now)?;
            if needs_retry {
                tasks::sleep(RETRY_BACKOFF).await;
            }
            self.send.raise();
            producer.room.raise();
        }
    }

    /// Completes the batches of a request. Returns true if some must be retried.
    fn complete_request(
        &self,
        producer: &Producer,
        request: InFlight,
        response: &ProduceResponse,
        now: u64,
    ) -> Result<bool, LinkError> {
        let topic = response.responses.first().ok_or(LinkError::Mismatch)?;
        let mut needs_retry = false;
        for (index, (lane, batch)) in request.batches.into_iter().enumerate() {
            let partition = producer.accumulator.borrow().lanes[lane].partition;
            let of_partition = |stored: &&PartitionProduceResponse| stored.index == partition;
            let stored = topic.partition_responses.get(index).filter(of_partition);
            let stored = stored.or_else(|| topic.partition_responses.iter().find(of_partition));
            let stored = stored.ok_or(LinkError::Mismatch)?;
            let follows_a_retry = self
                .retries
                .borrow()
                .iter()
                .any(|(queued, _)| *queued == lane);
            match ResponseError::check(stored.error_code) {
                Ok(()) => {
                    self.failing_since.set(None);
                    producer.check_offset(lane, stored.base_offset, batch.records())?;
                    producer.acknowledged(lane, batch, request.sent, now);
                }
                Err(refusal) if refusal.is(ErrorCode::DuplicateSequenceNumber) => {
                    producer.acknowledged(lane, batch, request.sent, now);
                }
                Err(refusal) if refusal.is_retriable() || follows_a_retry => {
                    self.retries.borrow_mut().push_back((lane, batch));
                    let refused = LinkError::Refused { partition, refusal };
                    if !self.can_retry(producer, &refused) {
                        return Err(refused);
                    }
                    needs_retry = true;
                }
                Err(refusal) => {
                    producer.on_batch_failed(&batch);
                    if producer.is_idempotent() {
                        return Err(LinkError::Refused { partition, refusal });
                    }
                    producer
                        .context
                        .fail(&LinkError::Refused { partition, refusal });
                }
            }
        }
        Ok(needs_retry)
    }

    /// Takes the in-flight and retry batches after the link has ended. They stay unacknowledged.
    pub(crate) fn abandon(&self) -> Vec<LaneBatch> {
        self.requeue_in_flight();
        self.retries.borrow_mut().drain(..).collect()
    }
}
