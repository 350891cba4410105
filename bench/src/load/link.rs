//! One producer's connection to one broker. It sends requests up to the in-flight limit, and
//! completes batches as responses arrive. Shell.
//!
//! After a disconnect or a retriable error, unacknowledged batches are resent in their original
//! order. Before that, while nothing is in flight, partitions with a new leader move to its link.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use client::{Connection, ConnectionError, ReadHalf, ResponseError, WriteHalf};
use futures_lite::future;
use protocol::error_code::ErrorCode;
use protocol::frame::RequestHeader;
use protocol::messages::{PartitionProduceResponse, ProduceRequest, ProduceResponse};
use runtime::ring::SendPart;
use runtime::tasks;

use super::accumulator::LaneBatch;
use super::producer::Producer;
use super::signal::Signal;
use crate::client::connector::{self, Endpoint};
use crate::client::produce_frame::{self, TopicBatches};
use crate::measure::now;

/// The backoff before reconnecting or retrying a batch.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// The attempts at the first connection, which may time out while many clients authenticate.
const CONNECT_ATTEMPTS: u32 = 3;

/// Why a link failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("{}", describe_refusal(*partition, *refusal))]
    Refused {
        partition: i32,
        refusal: ResponseError,
    },
    #[error("the Produce response does not match the request's partitions")]
    Mismatch,
    #[error("partition {0}: records were stored before ones that were sent earlier")]
    OutOfOrder(i32),
}

/// An authorization failure concerns the whole topic, so it reads the same for all partitions.
pub(super) fn describe_refusal(partition: i32, refusal: ResponseError) -> String {
    if refusal.is(ErrorCode::TopicAuthorizationFailed) {
        return format!("{refusal}; check the topic's ACLs");
    }
    format!("partition {partition}: {refusal}")
}

fn request_timeout(producer: &Producer) -> Duration {
    let millis = producer.context.setup.producer.request_timeout_ms;
    Duration::from_millis(u64::try_from(millis).unwrap_or(30_000))
}

/// Why a link has stopped sending. Nothing is in flight then.
#[derive(Debug)]
enum Pause {
    Done,
    /// The broker has refused batches with a retriable error.
    Refused,
    SessionExpires,
}

/// An in-flight request.
#[derive(Debug)]
struct InFlight {
    batches: Vec<LaneBatch>,
    sent: u64,
}

impl InFlight {
    fn is_retry(&self) -> bool {
        self.batches
            .first()
            .is_some_and(|(_, batch)| batch.failing_since.is_some())
    }
}

#[derive(Debug)]
pub(crate) struct Link {
    number: usize,
    pub(crate) endpoint: Endpoint,
    in_flight: RefCell<VecDeque<InFlight>>,
    /// Batches to retry, in their original order. They are sent before any others.
    retries: RefCell<VecDeque<LaneBatch>>,
    /// Raised when there is something to send, or room for another request.
    pub(crate) send: Signal,
    /// Raised when a request has been sent.
    sent: Signal,
    /// The retriable error of a response, until the link has recovered from it.
    refusal: RefCell<Option<LinkError>>,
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
            refusal: RefCell::new(None),
        }
    }

    async fn connect(&self, producer: &Producer) -> Result<Connection, ConnectionError> {
        let context = &producer.context;
        Box::pin(context.setup.connector.open(&context.ring, &self.endpoint)).await
    }

    /// Connects before the run begins. Only a timeout is retried.
    pub(crate) async fn connect_first(&self, producer: &Producer) -> Result<Connection, LinkError> {
        for _ in 1..CONNECT_ATTEMPTS {
            match self.connect(producer).await {
                Err(ConnectionError::Connect { source, .. })
                    if source.kind() == io::ErrorKind::TimedOut => {}
                result => return Ok(result?),
            }
        }
        Ok(self.connect(producer).await?)
    }

    /// Sends until the producer is done. Without a connection, it connects when a request is due.
    pub(crate) async fn run(
        &self,
        producer: &Rc<Producer>,
        mut connection: Option<Connection>,
    ) -> Result<(), LinkError> {
        while connection.is_some() || self.wait_for_request(producer).await {
            match self.run_connection(producer, connection.take()).await {
                Err(LinkError::Connection(error)) if connector::is_retriable(&error) => {
                    self.requeue_in_flight();
                    // The timeout runs for batches, so one must have failed.
                    if self.retries.borrow().is_empty() {
                        let mut accumulator = producer.accumulator.borrow_mut();
                        self.requeue(accumulator.take_request(self.number, now(), true));
                    }
                    self.recover(producer, error.into()).await?;
                }
                result => return result,
            }
        }
        Ok(())
    }

    /// Returns true when a request is due, and false when the producer is done.
    async fn wait_for_request(&self, producer: &Producer) -> bool {
        while !producer.is_finished() {
            let (at, flush) = (now(), producer.is_flushing());
            let is_due = producer
                .accumulator
                .borrow_mut()
                .is_due(self.number, at, flush);
            if is_due || !self.retries.borrow().is_empty() {
                return true;
            }
            self.send
                .wait_until(self.linger_deadline(producer, at))
                .await;
        }
        false
    }

    /// When a batch will have lingered long enough, if that is after `at`.
    fn linger_deadline(&self, producer: &Producer, at: u64) -> Option<u64> {
        let deadline = producer
            .accumulator
            .borrow_mut()
            .linger_deadline(self.number);
        deadline.filter(|deadline| *deadline > at)
    }

    async fn run_connection(
        &self,
        producer: &Rc<Producer>,
        connection: Option<Connection>,
    ) -> Result<(), LinkError> {
        let mut connection = match connection {
            Some(connection) => connection,
            None => self.connect(producer).await?,
        };
        let version = producer.version(connection.outlet.version::<ProduceRequest>()?);
        loop {
            let due = connection.reauthentication_due();
            let sending = self.send_all(producer, &mut connection.outlet, version, due);
            let receiving = self.receive_all(producer, &mut connection.inlet, version);
            match future::or(sending, receiving).await? {
                Pause::Done => return Ok(()),
                Pause::SessionExpires => connection.reauthenticate_if_due().await?,
                Pause::Refused => {
                    if let Some(refusal) = self.refusal.take() {
                        self.recover(producer, refusal).await?;
                    }
                }
            }
        }
    }

    /// Prepares the retries after an error, or returns it if a batch has been failing for longer
    /// than `--give-up`. Nothing may be in flight.
    async fn recover(&self, producer: &Rc<Producer>, error: LinkError) -> Result<(), LinkError> {
        let context = &producer.context;
        let limit = context.setup.give_up;
        self.refusal.take();
        let failing_since = |(_, batch): &LaneBatch| batch.failing_since;
        let since = self.retries.borrow().iter().filter_map(failing_since).min();
        let failing = Duration::from_nanos(since.map_or(0, |since| now() - since));
        if failing > limit || producer.is_stopped() {
            return Err(error);
        }
        let cause = match &error {
            // The previous transaction is still completing, which is routine.
            LinkError::Refused { refusal, .. } if refusal.is(ErrorCode::ConcurrentTransactions) => {
                tasks::sleep(RETRY_BACKOFF).await;
                return Ok(());
            }
            LinkError::Refused { refusal, .. } => format!("{}: {refusal}", self.endpoint.address),
            LinkError::Connection(_) | LinkError::Mismatch | LinkError::OutOfOrder(_) => {
                error.to_string()
            }
        };
        let note = format!("{cause}; trying again for {} s", limit.as_secs());
        if context.clients.is_new(&note) {
            context.note(note);
        }
        // Another client of the thread may have learned of the new leader already.
        if !self.follow_leaders(producer) {
            context.clients.leaders.refresh().await;
            if !self.follow_leaders(producer) {
                tasks::sleep(RETRY_BACKOFF).await;
            }
        }
        Ok(())
    }

    /// Moves the lanes that another broker leads to its link. Returns whether there were any.
    fn follow_leaders(&self, producer: &Rc<Producer>) -> bool {
        let mut accumulator = producer.accumulator.borrow_mut();
        let mut has_moved = false;
        for lane in 0..accumulator.lanes.len() {
            if accumulator.link_of(lane) != self.number {
                continue;
            }
            let partition = accumulator.lanes[lane].partition;
            let leader = producer
                .context
                .clients
                .leaders
                .of(producer.plan.topic, partition);
            if leader.endpoint == self.endpoint {
                continue;
            }
            let link = producer.link_to(leader.endpoint);
            accumulator.move_lane(lane, link.number);
            let retries = self.retries.take().into_iter();
            let (moving, staying): (VecDeque<_>, _) =
                retries.partition(|(queued, _)| *queued == lane);
            self.retries.replace(staying);
            link.requeue(moving);
            link.send.raise();
            has_moved = true;
        }
        has_moved
    }

    /// Queues batches for a retry.
    fn requeue(&self, batches: impl IntoIterator<Item = LaneBatch>) {
        let mut retries = self.retries.borrow_mut();
        for (lane, mut batch) in batches {
            batch.failing_since.get_or_insert_with(now);
            let place = retries.partition_point(|(_, queued)| queued.order < batch.order);
            retries.insert(place, (lane, batch));
        }
    }

    fn requeue_in_flight(&self) {
        let requests = self.in_flight.take().into_iter();
        self.requeue(requests.flat_map(|request| request.batches));
    }

    /// Sends until there is a reason to pause and the last response has arrived.
    async fn send_all(
        &self,
        producer: &Producer,
        outlet: &mut WriteHalf,
        version: i16,
        reauthentication_due: Option<Duration>,
    ) -> Result<Pause, LinkError> {
        let in_flight_max = producer.context.setup.producer.in_flight as usize;
        loop {
            // Both checks use the same time. Otherwise a batch whose linger time ends between them
            // would be missed.
            let at = now();
            let in_flight = self.in_flight.borrow().len();
            let pause = if producer.is_finished() {
                Some(Pause::Done)
            } else if self.refusal.borrow().is_some() {
                Some(Pause::Refused)
            } else if reauthentication_due.is_some_and(|due| due <= Duration::from_nanos(at)) {
                Some(Pause::SessionExpires)
            } else {
                None
            };
            if pause.is_some() || in_flight >= in_flight_max {
                match pause {
                    Some(pause) if in_flight == 0 => return Ok(pause),
                    Some(_) | None => self.send.wait().await,
                }
                continue;
            }
            let batches = self.next_request(producer, in_flight, at);
            if batches.is_empty() {
                self.send
                    .wait_until(self.linger_deadline(producer, at))
                    .await;
            } else {
                self.send_one(producer, outlet, version, batches).await?;
            }
        }
    }

    /// The batches of the next request. Retries go first, alone, and only when nothing is in
    /// flight, which preserves their order.
    fn next_request(&self, producer: &Producer, in_flight: usize, at: u64) -> Vec<LaneBatch> {
        if self.retries.borrow().is_empty() {
            // Brokers recognize a duplicate only among a producer's last five batches.
            if self
                .in_flight
                .borrow()
                .front()
                .is_some_and(InFlight::is_retry)
            {
                return Vec::new();
            }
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
        producer.context.count_always(|counts| counts.retries += 1);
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
        if producer.options.acks != 0 {
            return Ok(outlet.send_parts(parts).await?);
        }
        // With `acks=0` there is no response, so the timeout applies to sending.
        let limit = request_timeout(producer);
        let sending = tasks::timeout(limit, outlet.send_parts(parts)).await;
        sending.map_err(|_| self.timed_out("request not sent", limit))??;
        if let Some(request) = self.in_flight.borrow_mut().pop_back() {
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
        inlet: &mut ReadHalf,
        version: i16,
    ) -> Result<Pause, LinkError> {
        let limit = request_timeout(producer);
        loop {
            while self.in_flight.borrow().is_empty() || producer.options.acks == 0 {
                self.sent.wait().await;
            }
            let frame = tasks::timeout(limit, inlet.frame_without_limit()).await;
            let frame = frame.map_err(|_| self.timed_out("no response", limit))??;
            let response = inlet.decode::<ProduceRequest>(frame, version)?;
            let Some(request) = self.in_flight.borrow_mut().pop_front() else {
                return Err(LinkError::Mismatch);
            };
            let now = now();
            producer.context.count(now, |counts| counts.requests += 1);
            self.complete_request(producer, request, &response, now)?;
            self.send.raise();
            producer.room.raise();
        }
    }

    fn timed_out(&self, what: &str, limit: Duration) -> ConnectionError {
        let what = format!(
            "{what} within {} ms (request.timeout.ms)",
            limit.as_millis()
        );
        ConnectionError::Io {
            address: self.endpoint.address,
            source: io::Error::new(io::ErrorKind::TimedOut, what),
        }
    }

    /// Completes the batches of a request, or queues them for a retry.
    fn complete_request(
        &self,
        producer: &Producer,
        request: InFlight,
        response: &ProduceResponse,
        now: u64,
    ) -> Result<(), LinkError> {
        let topic = response.responses.first().ok_or(LinkError::Mismatch)?;
        let mut outcome = Ok(());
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
                    producer.check_offset(lane, stored.base_offset, &batch)?;
                    producer.acknowledged(lane, batch, request.sent, now);
                }
                Err(refusal) if refusal.is(ErrorCode::DuplicateSequenceNumber) => {
                    producer.acknowledged(lane, batch, request.sent, now);
                }
                Err(refusal) if refusal.is_retriable() || follows_a_retry => {
                    self.requeue([(lane, batch)]);
                    let refused = LinkError::Refused { partition, refusal };
                    self.refusal.borrow_mut().get_or_insert(refused);
                }
                Err(refusal) => {
                    producer.on_batch_failed(&batch);
                    let refused = LinkError::Refused { partition, refusal };
                    if producer.is_idempotent() || refusal.is(ErrorCode::TopicAuthorizationFailed) {
                        outcome = outcome.and(Err(refused));
                    } else {
                        producer.report(&refused);
                    }
                }
            }
        }
        outcome
    }

    /// Takes the in-flight and retry batches after the link has ended. They stay unacknowledged.
    pub(crate) fn abandon(&self) -> Vec<LaneBatch> {
        self.requeue_in_flight();
        self.retries.borrow_mut().drain(..).collect()
    }
}
