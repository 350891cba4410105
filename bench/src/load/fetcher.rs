//! Fetches some partitions of one topic from their leader, one request at a time, in a fetch
//! session. Shell.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::{ConnectionError, ResponseError};
use foldhash::{HashMap, HashMapExt};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use protocol::messages::fetch_response::FetchResponse;
use runtime::tasks;

use super::context::Context;
use super::position::{BYTES_PER_YIELD, PartitionCursor, Position, ReadError, Received};
use crate::client::connector::Endpoint;
use crate::measure::now;

const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// The session epochs that request a new fetch session, and no session.
const NEW_SESSION: i32 = 0;
const NO_SESSION: i32 = -1;

#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("the fetch failed: {0}")]
    Fetch(ResponseError),
    #[error("partition {partition}: {refusal}")]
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
            Self::Connection(error) => error.is_retriable(),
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

#[derive(Debug)]
pub(crate) struct Fetcher {
    context: Rc<Context>,
    topic: usize,
    leader: Endpoint,
    positions: Vec<Position>,
    /// Maps a partition to its index in `positions`.
    indexes: HashMap<i32, usize>,
    /// The indexes of the positions that have changed since the last request.
    moved: Vec<usize>,
    session: Session,
    /// The fetch offsets, shared with the group member that commits them. It sets `stop` to end the
    /// fetcher.
    pub(crate) progress: Rc<RefCell<BTreeMap<i32, i64>>>,
    pub(crate) stop: Rc<Cell<bool>>,
}

impl Fetcher {
    pub(crate) fn new(
        context: Rc<Context>,
        topic: usize,
        leader: Endpoint,
        positions: Vec<Position>,
    ) -> Self {
        let mut indexes = HashMap::with_capacity(positions.len());
        for (index, position) in positions.iter().enumerate() {
            indexes.insert(position.partition, index);
        }
        Self {
            context,
            topic,
            leader,
            positions,
            indexes,
            moved: Vec::new(),
            session: Session {
                id: 0,
                epoch: NEW_SESSION,
            },
            progress: Rc::default(),
            stop: Rc::default(),
        }
    }

    /// Fetches until it is done or fails. The returned positions record what it received.
    pub(crate) async fn run(mut self) -> Vec<Position> {
        let mut failing_since: Option<u64> = None;
        while !self.is_done() {
            let before = now();
            let Err(error) = self.read_all().await else {
                break;
            };
            // After a long enough time without errors, this error starts a new retry period.
            if failing_since
                .is_some_and(|since| before.saturating_sub(since) > 2 * self.retry_timeout())
            {
                failing_since = None;
            }
            let since = *failing_since.get_or_insert_with(now);
            if !error.is_retriable() || now().saturating_sub(since) > self.retry_timeout() {
                self.context.consumer_failed(&error);
                break;
            }
            self.session.epoch = NEW_SESSION;
            self.session.id = 0;
            tasks::sleep(RETRY_BACKOFF).await;
        }
        self.positions
    }

    fn retry_timeout(&self) -> u64 {
        u64::try_from(self.context.setup.give_up.as_nanos()).unwrap_or(u64::MAX)
    }

    fn is_done(&self) -> bool {
        let at_ends = || self.positions.iter().all(Position::is_at_end);
        self.stop.get()
            || self.context.consumers_stop()
            || (self.context.setup.stop_at_ends && at_ends())
    }

    async fn read_all(&mut self) -> Result<(), FetchError> {
        let connector = &self.context.setup.connector;
        let mut connection = connector.open(&self.context.ring, &self.leader).await?;
        while !self.context.control.released.load(Ordering::Relaxed) {
            if self.is_done() {
                return Ok(());
            }
            tasks::sleep(RETRY_BACKOFF).await;
        }
        while !self.is_done() {
            let request = self.request();
            let sent = now();
            let response = connection.call(&request).await?;
            self.process_response(&response, sent, now()).await?;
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
        let wanted = |position: &Position| FetchPartition {
            partition: position.partition,
            fetch_offset: position.offset,
            partition_max_bytes: config.max_partition_fetch_bytes,
            ..FetchPartition::default()
        };
        let partitions: Vec<_> = if self.session.epoch > NEW_SESSION {
            let moved = self.moved.iter();
            moved.map(|index| wanted(&self.positions[*index])).collect()
        } else {
            let positions = self.positions.iter();
            let unfinished = positions.filter(|position| !stop_at_ends || !position.is_at_end());
            unfinished.map(wanted).collect()
        };
        self.moved.clear();
        let topic = &self.context.setup.topics[self.topic];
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
        let topics = response.responses.iter();
        for data in topics.flat_map(|topic| &topic.partitions) {
            let partition = data.partition_index;
            ResponseError::check(data.error_code)
                .map_err(|refusal| FetchError::Refused { partition, refusal })?;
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
                self.progress.borrow_mut().insert(partition, offset);
            }
        }
        if has_records {
            self.context.last.set(now);
            self.context.count(now, |counts| counts.fetches += 1);
            self.context
                .record(now, |series| series.fetch.record(now - sent));
        }
        Ok(())
    }

    fn record_received(&self, received: &Received, now: u64) {
        let context = &*self.context;
        context.count(now, |counts| {
            counts.received += received.records;
            counts.received_bytes += received.bytes;
        });
        let counted = if context.all_stamped {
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
        for intended in &received.intended {
            let due = intended.saturating_sub(context.setup.epoch);
            let latency = now.saturating_sub(due);
            context.record(due, |series| series.end_to_end.record(latency));
        }
    }
}
