//! `Produce` (0), versions 0-13: append record batches, or the message sets of versions 0-2 after conversion. Shell.
//!
//! This is the third step of the produce path. Batches are validated on the connection's shard and sent to the
//! shards that own their partitions, one hop for each. They are appended there in the order of the connection's
//! requests, and only then is the next request read. With `acks=1` the response is sent when the records are
//! durable on this broker; `acks=all` also waits until the high watermark has passed them, and so does `acks=1`
//! during a handover. `acks=0` gets no response, and a failure closes the connection.
//!
//! The steps are plain functions: `verification`, `validation`, `routing`, `append` and `response`. A step that cannot go on
//! returns a [`Wait`], and only then does the request become a future, which repeats the steps from where they stopped.
//! Before a batch waits to be validated, the batches ahead of it take the remaining steps, so that the request holds no
//! converted batch while it waits.

mod append;
mod first_batch;
mod response;
mod routing;
mod validation;
mod verification;

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use protocol::addressing::TopicSpan;
use protocol::produce::{ProduceOutcome, ProduceRequest};
use smallvec::SmallVec;

use self::append::{Append, AppendResult};
pub(crate) use self::validation::BatchRejection;
use self::validation::SlowBatch;
use self::verification::Verified;
use crate::api::{Call, CloseReason, HandlerResult, Handling, Outcome, WAITING_REQUEST_BYTES};
use crate::net::broker_memory::Decoded;
use crate::net::memory_limits::ENTRY_BYTES;
use crate::net::waiting_produces::WaitingProduce;
use crate::partition::{PendingAppends, Until};
use crate::shard::Shard;
use crate::shard::long_work;
use crate::shard::mailbox::{CallGroup, Reply};
use crate::shard::semaphore::Permit;

const ACKS_NONE: i16 = 0;
const ACKS_LEADER: i16 = 1;
const ACKS_ALL: i16 = -1;
/// What a request holds for each partition until its response is ready, however small the batch is.
const PARTITION_STATE_BYTES: usize = 512;
/// No valid partition of a request is smaller.
const PARTITION_BYTES_MIN: usize = 32;
/// The maximum number of record errors in one response; each batch still has its error message. A batch of a few
/// bytes can claim a thousand invalid records, and a request can hold many batches.
const RECORD_ERRORS_MAX: usize = 2048;

/// What a request keeps until its response is ready.
struct Produce {
    call: Call,
    request: ProduceRequest,
    /// For the partitions that have been validated: the error, or a placeholder until the batch is appended.
    outcomes: SmallVec<ProduceOutcome, 1>,
    /// The batches that this shard has appended at once, by their positions in the request.
    local: PendingAppends,
    /// The others.
    sent: Vec<Sent>,
    /// The charge for all of this. Without it, the connection reads no further request until this one is complete.
    state_memory: Option<Permit>,
}

/// The results to come for some batches.
enum Sent {
    /// They wait for room in this shard's journal.
    Queued(Pin<Box<dyn Future<Output = Vec<AppendResult>>>>),
    Remote(Reply<Vec<AppendResult>>),
}

/// What a request needs only until its batches are with their owners.
struct Progress {
    /// The position in the request from which `appends` has the valid batches. The earlier ones are with their owners.
    first_position: usize,
    appends: SmallVec<Append, 1>,
    /// The batch after them, if it must wait to be validated.
    postponed: Option<Box<SlowBatch>>,
    /// How many of them are with their owners.
    sent: usize,
    /// Whether the others are in the order of their owners.
    is_sorted: bool,
    /// The version of the moves for which the owners are right.
    routed_at: Option<u64>,
    calls: CallGroup<Shard>,
    /// The batches that it may handle before the shard's other tasks run.
    batches_left: usize,
    record_errors_left: usize,
    /// By position, for a request with a transactional id.
    verified: Vec<Verified>,
    /// A partition is not known to be open.
    needs_opening: bool,
}

/// Why a request cannot go on now.
enum Wait {
    /// The pool for the state of waiting requests is full, or the request has a transaction to verify.
    Preparation,
    Turn,
    Validation(Box<SlowBatch>),
    Opening,
    /// A partition of the broker moves to another shard, or has moved.
    Move,
    /// The mailbox's lane to an owner is full.
    Lane,
}

/// Appends the batches of the request. The result yields the acknowledgement.
pub(super) fn handle(mut call: Call) -> Result<Handling, CloseReason> {
    let body = std::mem::take(&mut call.body);
    let request = ProduceRequest::read(call.reader(body, ENTRY_BYTES), call.header.api_version);
    let request = request.map_err(|error| call.malformed(error))?;
    let shard = &call.connection.shard;
    let mut progress = Progress {
        first_position: 0,
        appends: SmallVec::new(),
        postponed: None,
        sent: 0,
        is_sorted: false,
        routed_at: shard.moves.settled_version(),
        calls: shard.mailbox.group(),
        batches_left: long_work::AT_ONCE,
        record_errors_left: RECORD_ERRORS_MAX,
        verified: Vec::new(),
        needs_opening: false,
    };
    let waiting_requests = &shard.clients.waiting_requests;
    let mut produce = Produce {
        state_memory: waiting_requests.try_acquire(state_bytes(&request)),
        local: PendingAppends::new(until(&request)),
        call,
        request,
        outcomes: SmallVec::new(),
        sent: Vec::new(),
    };
    let is_prepared = produce.state_memory.is_some() && produce.request.transactional_id.is_none();
    let advanced = if is_prepared {
        produce.advance(&mut progress)
    } else {
        Err(Wait::Preparation)
    };
    Ok(match advanced {
        Ok(()) => Handling::Done(HandlerResult::Appended(produce.acknowledgement())),
        Err(wait) => Handling::Running(Box::pin(produce.resume(progress, wait))),
    })
}

impl Produce {
    /// Goes on until every batch is appended, queued or on the way to its owner.
    fn advance(&mut self, progress: &mut Progress) -> Result<(), Wait> {
        if progress.postponed.is_none() {
            self.validate(progress)?;
        }
        if progress.needs_opening {
            return Err(Wait::Opening);
        }
        self.send(progress)?;
        if progress.first_position + progress.appends.len() < self.outcomes.len() {
            self.remember_refusals(progress.first_position);
        }
        match progress.postponed.take() {
            None => Ok(()),
            Some(batch) => Err(Wait::Validation(batch)),
        }
    }

    /// A request without memory for its state does not wait for it, because others may hold that for as long as a
    /// follower hangs. It is the only one of its connection, and its charged body bounds its state unless its partitions
    /// are empty.
    async fn prepare(&mut self, progress: &mut Progress) {
        let has_empty_partitions =
            self.request.partitions.len() * PARTITION_BYTES_MIN > self.request.body().len();
        if self.state_memory.is_none() && has_empty_partitions {
            let shard = &self.call.connection.shard;
            let bytes = state_bytes(&self.request);
            self.call.decoded = Some(Decoded::for_description(shard, bytes).await);
        }
        self.verify(progress).await;
    }

    async fn resume(
        mut self,
        mut progress: Progress,
        first: Wait,
    ) -> Result<HandlerResult, CloseReason> {
        let mut next = Err(first);
        while let Err(wait) = next {
            let shard = &self.call.connection.shard;
            match wait {
                Wait::Preparation => Box::pin(self.prepare(&mut progress)).await,
                Wait::Turn => {
                    shard.long_work.next_piece().await;
                    progress.batches_left = routing::APPENDS_PER_YIELD;
                }
                Wait::Validation(batch) => self.validate_slowly(&mut progress, batch).await,
                Wait::Opening => Box::pin(self.open_partitions(&mut progress)).await,
                Wait::Move => progress.route_again(shard).await,
                Wait::Lane => progress.calls.room().await,
            }
            next = self.advance(&mut progress);
        }
        drop(progress);
        if self.state_memory.is_none() {
            return Ok(HandlerResult::Ready(self.acknowledgement().await));
        }
        Ok(HandlerResult::Appended(self.acknowledgement()))
    }

    #[inline(always)]
    fn acknowledgement(mut self) -> Pin<Box<dyn Future<Output = Outcome>>> {
        // The logs have the records now. Release the buffer, so that the next request reuses it while it is in the CPU
        // cache.
        self.request.release_records();
        let entries = self.request.topics.len() + self.request.partitions.len();
        let (shard, charge) = (&self.call.connection.shard, self.call.memory.take());
        let waiting = charge.map(|charge| WaitingProduce::new(shard, charge, entries));
        Box::pin(async move {
            let outcomes = &mut self.outcomes[..];
            self.local
                .wait_for_all(|position, error| outcomes[position].error_code = error)
                .await;
            for sent in &mut self.sent {
                let results = match sent {
                    Sent::Queued(results) => results.await,
                    Sent::Remote(results) => results.await,
                };
                for result in results {
                    result.apply_to(outcomes);
                }
            }
            if outcomes.iter().any(response::needs_log_start) {
                Box::pin(response::add_log_start_offsets(
                    &self.call,
                    &self.request,
                    outcomes,
                ))
                .await;
            }
            drop((waiting, self.state_memory));
            response::finish(&self.call, &self.request, outcomes)
        })
    }
}

fn state_bytes(request: &ProduceRequest) -> usize {
    let topic_bytes = request.topics.len() * size_of::<TopicSpan>();
    WAITING_REQUEST_BYTES + topic_bytes + request.partitions.len() * PARTITION_STATE_BYTES
}

/// What the response waits for. Whatever `acks` is, the records must be durable on this broker first.
fn until(request: &ProduceRequest) -> Until {
    let timeout_ms = u32::try_from(request.timeout_ms).unwrap_or(0);
    match request.acks {
        ACKS_ALL => Until::Committed(Duration::from_millis(timeout_ms.into())),
        ACKS_LEADER => Until::Leader { timeout_ms },
        _ => Until::Durable,
    }
}
