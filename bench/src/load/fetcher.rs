//! Fetches a consumer's partitions: one fetcher for each leader, with one request at a time in a
//! fetch session. A partition whose leader changes is handed to that leader's fetcher. Shell.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::{Connection, ConnectionError, ResponseError};
use foldhash::{HashMap, HashMapExt};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, FetchResponse};
use runtime::tasks;

use super::context::Context;
use super::link::describe_refusal;
use super::position::{BYTES_PER_YIELD, PartitionCursor, Position, ReadError, Received};
use super::signal::Signal;
use crate::client::connector::{self, Endpoint};
use crate::measure::now;

/// How often a fetcher that is held back checks whether it may begin.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The session epochs that request a new fetch session, and no session.
const NEW_SESSION: i32 = 0;
const NO_SESSION: i32 = -1;

#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("the fetch failed: {0}")]
    Fetch(ResponseError),
    #[error("{}", describe_refusal(*partition, *refusal))]
    Refused {
        partition: i32,
        refusal: ResponseError,
    },
    #[error("the Fetch response has partition {0}, which was not requested")]
    UnexpectedPartition(i32),
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl FetchError {
    fn is_retriable(&self) -> bool {
        match self {
            Self::Connection(error) => connector::is_retriable(error),
            Self::Fetch(refusal) | Self::Refused { refusal, .. } => {
                refusal.is_retriable() || is_session_error(*refusal)
            }
            Self::UnexpectedPartition(_) | Self::Read(_) => false,
        }
    }
}

fn is_session_error(refusal: ResponseError) -> bool {
    refusal.is(ErrorCode::FetchSessionIdNotFound) || refusal.is(ErrorCode::InvalidFetchSessionEpoch)
}

#[derive(Debug, Clone, Copy)]
struct Session {
    id: i32,
    epoch: i32,
}

/// The fetch offsets by partition, which a group member commits.
pub(crate) type Progress = RefCell<BTreeMap<i32, i64>>;

/// The fetchers of one consumer.
#[derive(Debug)]
pub(crate) struct Fetchers {
    context: Rc<Context>,
    topic: usize,
    /// For each running fetcher, the partitions that it has yet to take over.
    incoming: RefCell<BTreeMap<Endpoint, Vec<Position>>>,
    tasks: RefCell<Vec<tasks::Task<Vec<Position>>>>,
    pub(crate) progress: Progress,
    /// It is raised when a response has advanced `progress`.
    pub(super) advanced: Signal,
    is_stopped: Cell<bool>,
}

impl Fetchers {
    pub(crate) async fn start(
        context: &Rc<Context>,
        topic: usize,
        positions: Vec<Position>,
    ) -> Rc<Self> {
        context.clients.leaders.refresh_once().await;
        let fetchers = Rc::new(Self {
            context: Rc::clone(context),
            topic,
            incoming: RefCell::default(),
            tasks: RefCell::default(),
            progress: RefCell::default(),
            advanced: Signal::default(),
            is_stopped: Cell::new(false),
        });
        for position in positions {
            fetchers.assign(position);
        }
        fetchers
    }

    /// Hands a partition to the fetcher of its leader, which is started if necessary.
    fn assign(self: &Rc<Self>, position: Position) {
        let leader = self
            .context
            .clients
            .leaders
            .of(self.topic, position.partition);
        let mut incoming = self.incoming.borrow_mut();
        let of_leader = incoming
            .entry(leader.endpoint)
            .or_insert_with_key(|leader| {
                let fetcher = Fetcher::new(Rc::clone(self), leader.clone());
                self.tasks.borrow_mut().push(tasks::spawn(fetcher.run()));
                Vec::new()
            });
        of_leader.push(position);
    }

    pub(crate) fn stop(&self) {
        self.is_stopped.set(true);
    }

    /// Waits until all fetchers have ended. The positions record what they received.
    pub(crate) async fn join(&self) -> Vec<Position> {
        let mut positions = Vec::new();
        let next = || self.tasks.borrow_mut().pop();
        while let Some(task) = next() {
            positions.extend(task.await);
        }
        positions
    }
}

#[derive(Debug)]
struct Fetcher {
    context: Rc<Context>,
    consumer: Rc<Fetchers>,
    leader: Endpoint,
    connection: Option<Connection>,
    positions: Vec<Position>,
    /// The leader epoch of each position.
    epochs: Vec<i32>,
    /// Maps a partition to its index in `positions`.
    indexes: HashMap<i32, usize>,
    /// The indexes of the positions that have changed since the last request.
    moved: Vec<usize>,
    session: Session,
}

impl Fetcher {
    fn new(consumer: Rc<Fetchers>, leader: Endpoint) -> Self {
        Self {
            context: Rc::clone(&consumer.context),
            consumer,
            leader,
            connection: None,
            positions: Vec::new(),
            epochs: Vec::new(),
            indexes: HashMap::new(),
            moved: Vec::new(),
            session: Session {
                id: 0,
                epoch: NEW_SESSION,
            },
        }
    }

    /// Fetches until it is done, fails, or has no partitions left.
    async fn run(mut self) -> Vec<Position> {
        let mut failing_since: Option<u64> = None;
        loop {
            self.take_over();
            if self.is_done() {
                break;
            }
            let Err(error) = self.fetch().await else {
                failing_since = None;
                continue;
            };
            let failing = now().saturating_sub(*failing_since.get_or_insert_with(now));
            if !error.is_retriable() || Duration::from_nanos(failing) > self.context.setup.give_up {
                self.context.consumer_failed(&error);
                break;
            }
            self.context.clients.leaders.refresh().await;
            self.follow_leaders();
        }
        let incoming = self.consumer.incoming.borrow_mut().remove(&self.leader);
        self.positions.extend(incoming.unwrap_or_default());
        self.positions
    }

    /// Adds the partitions that were handed to this fetcher.
    fn take_over(&mut self) {
        let mut all = self.consumer.incoming.borrow_mut();
        if let Some(incoming) = all.get_mut(&self.leader)
            && !incoming.is_empty()
        {
            self.positions.append(incoming);
            drop(all);
            self.follow_leaders();
        }
    }

    /// Hands over the partitions that another broker leads, and starts a new session for the rest.
    fn follow_leaders(&mut self) {
        self.session.epoch = NEW_SESSION;
        self.epochs.clear();
        self.indexes.clear();
        for position in std::mem::take(&mut self.positions) {
            let leaders = &self.context.clients.leaders;
            let leader = leaders.of(self.consumer.topic, position.partition);
            if leader.endpoint == self.leader {
                self.indexes
                    .insert(position.partition, self.positions.len());
                self.epochs.push(leader.epoch);
                self.positions.push(position);
            } else {
                self.consumer.assign(position);
            }
        }
    }

    fn is_done(&self) -> bool {
        let at_ends = || self.positions.iter().all(Position::is_at_end);
        self.positions.is_empty()
            || self.consumer.is_stopped.get()
            || self.context.consumers_stop()
            || (self.context.setup.stop_at_ends && at_ends())
    }

    /// Sends one request, or waits a moment if consumers are still held back.
    async fn fetch(&mut self) -> Result<(), FetchError> {
        let connector = &self.context.setup.connector;
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Box::pin(connector.open(&self.context.ring, &self.leader)).await?,
        };
        if !self.context.control.released.load(Ordering::Relaxed) {
            self.connection = Some(connection);
            tasks::sleep(POLL_INTERVAL).await;
            return Ok(());
        }
        let request = self.request();
        let sent = now();
        let response = connection.call(&request).await?;
        self.connection = Some(connection);
        self.process_response(&response, sent, now()).await?;
        if !self.moved.is_empty() {
            self.consumer.advanced.raise();
        }
        Ok(())
    }

    /// Builds a full fetch at first, and then incremental fetches with the positions that changed.
    fn request(&mut self) -> FetchRequest {
        let config = &self.context.setup.consumer;
        let stop_at_ends = self.context.setup.stop_at_ends;
        if stop_at_ends {
            self.session.epoch = NO_SESSION;
        }
        // Without the epoch, a former leader would go on serving the partition as a follower.
        let wanted = |index: usize| FetchPartition {
            current_leader_epoch: self.epochs[index],
            partition: self.positions[index].partition,
            fetch_offset: self.positions[index].offset,
            partition_max_bytes: config.max_partition_fetch_bytes,
            ..FetchPartition::default()
        };
        let partitions: Vec<_> = if self.session.epoch > NEW_SESSION {
            self.moved.iter().copied().map(wanted).collect()
        } else {
            let indexes = 0..self.positions.len();
            let unfinished =
                indexes.filter(|index| !stop_at_ends || !self.positions[*index].is_at_end());
            unfinished.map(wanted).collect()
        };
        self.moved.clear();
        let topic = &self.context.setup.topics[self.consumer.topic];
        let topics = FetchTopic {
            topic: topic.name.clone(),
            topic_id: topic.id,
            partitions,
        };
        FetchRequest {
            max_wait_ms: config.fetch_max_wait_ms,
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            isolation_level: i8::from(config.read_committed),
            session_id: self.session.id,
            session_epoch: self.session.epoch,
            topics: if topics.partitions.is_empty() {
                Vec::new()
            } else {
                vec![topics]
            },
            ..FetchRequest::default()
        }
    }

    /// Validates a response and records its contents. That can take milliseconds, so it yields to
    /// the thread's producers; otherwise their latencies would include this consumer's work.
    async fn process_response(
        &mut self,
        response: &FetchResponse,
        sent: u64,
        now: u64,
    ) -> Result<(), FetchError> {
        ResponseError::check(response.error_code).map_err(FetchError::Fetch)?;
        self.session = match (self.session.epoch, response.session_id) {
            (NO_SESSION, _) | (_, 0) => Session {
                id: 0,
                epoch: NEW_SESSION,
            },
            (epoch, id) => Session {
                id,
                epoch: epoch.checked_add(1).unwrap_or(1),
            },
        };
        let (mut has_records, mut bytes_since_yield) = (false, 0);
        let mut outcome = Ok(());
        let topics = response.responses.iter();
        for data in topics.flat_map(|topic| &topic.partitions) {
            let partition = data.partition_index;
            if let Err(refusal) = ResponseError::check(data.error_code) {
                outcome = Err(FetchError::Refused { partition, refusal });
                continue;
            }
            let index = self.indexes.get(&partition);
            let index = *index.ok_or(FetchError::UnexpectedPartition(partition))?;
            let before = self.positions[index].offset;
            let mut cursor = PartitionCursor::new(data);
            while let Some(received) =
                self.positions[index].advance(&mut cursor, self.context.setup.run)?
            {
                has_records |= received.records > 0;
                self.record_received(&received, now);
                bytes_since_yield += received.bytes;
                if bytes_since_yield >= BYTES_PER_YIELD as u64 {
                    bytes_since_yield = 0;
                    tasks::turn_end().await;
                }
            }
            let offset = self.positions[index].offset;
            if offset != before {
                self.moved.push(index);
                self.consumer
                    .progress
                    .borrow_mut()
                    .insert(partition, offset);
            }
        }
        if has_records {
            self.context.last.set(now);
            self.context.count(now, |counts| counts.fetches += 1);
            self.context
                .record(now, |series| series.fetch.record(now - sent));
        }
        outcome
    }

    fn record_received(&self, received: &Received, now: u64) {
        let context = &*self.context;
        context.count(now, |counts| {
            counts.received += received.records;
            counts.received_bytes += received.bytes;
        });
        // A load without producers reads the records of others, which lack this run's stamp.
        let counted = if context.all_stamped && context.setup.workload.producers() > 0 {
            received.intended.len() as u64
        } else {
            received.records
        };
        context
            .control
            .received
            .fetch_add(counted, Ordering::Relaxed);
        context
            .corrupt
            .set(context.corrupt.get() + received.corrupt);
        for due_together in received.intended.chunk_by(|one, next| one == next) {
            let records = due_together.len() as u64;
            let due = due_together[0].saturating_sub(context.setup.epoch);
            let latency = now.saturating_sub(due);
            context.record(due, |series| series.end_to_end.record_n(latency, records));
        }
    }
}
