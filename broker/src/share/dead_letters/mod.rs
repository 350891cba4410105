//! Writes the dead letters of a share partition to its group's dead-letter topic (KIP-1191). Shell.
//! The rules are in `coordinator::share::dead_letter`.
//!
//! A batch is built anew for each attempt, from the current settings, so a share partition that
//! backs off holds no records in memory.

pub(crate) mod counts;
mod originals;
mod producer;
mod topic;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use config::dead_letters::copies_records;
use coordinator::share::dead_letter::DeadLetter;
use coordinator::share::dead_letter::batch::{Contents, DeadLetterBatch, Source};
use coordinator::share::dead_letter::retries::{BatchLimits, NextStep};
use coordinator::share::state::ShareKey;
use foldhash::HashMap;
use host::logging::line_limit::LineLimit;
use protocol::partition_id::PartitionId;
use runtime::clock;

use self::counts::{Counts, CountsByGroup};
use self::topic::Destination;
use crate::coordinator_runtime::{key, partition_name};
use crate::partition::Partition;
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::shard::stalls::{StallDetail, StallKind};

/// The number of batches that a shard builds or sends for one broker at a time.
const IN_FLIGHT_MAX: usize = 4;

static DROPPED_LINES: LineLimit = LineLimit::new(10);
static UNCOPIED_LINES: LineLimit = LineLimit::new(1);

/// What the writers of one shard share.
#[derive(Default)]
pub(crate) struct DeadLetters {
    /// By the leader of the dead-letter partition. A broker that hangs exhausts only its own budget.
    in_flight: RefCell<HashMap<i32, Semaphore>>,
    pub(crate) counts: RefCell<CountsByGroup>,
}

impl DeadLetters {
    fn batches_to(&self, broker: i32) -> Semaphore {
        let mut budgets = self.in_flight.borrow_mut();
        let budget = budgets
            .entry(broker)
            .or_insert_with(|| Semaphore::new(IN_FLIGHT_MAX));
        budget.clone()
    }
}

/// Why no dead letter was written.
enum Failure {
    Retriable {
        peer: Option<i32>,
        cause: String,
    },
    /// The settings allow no dead letter to be written.
    Misconfigured(String),
}

/// The writer of one share partition.
pub(super) struct Writer<'a> {
    shard: &'a Rc<Shard>,
    key: &'a ShareKey,
    log: &'a Partition,
    limits: BatchLimits,
}

impl<'a> Writer<'a> {
    pub(super) fn new(shard: &'a Rc<Shard>, key: &'a ShareKey, log: &'a Partition) -> Self {
        Self {
            shard,
            key,
            log,
            limits: BatchLimits::default(),
        }
    }

    pub(super) fn records_max(&self) -> usize {
        self.limits.records_max
    }

    /// Makes one attempt, and returns how many of the first `letters` are to be archived.
    ///
    /// # Errors
    /// The backoff before the next attempt.
    pub(super) async fn write(&mut self, letters: &[DeadLetter]) -> Result<usize, Duration> {
        let finished = match Box::pin(self.attempt(letters)).await {
            Ok(finished) => finished,
            Err(Failure::Misconfigured(cause)) => self.report_dropped(letters, &cause),
            Err(Failure::Retriable { peer, cause }) => return Err(self.report_stall(peer, &cause)),
        };
        self.clear_stall();
        Ok(finished)
    }

    async fn attempt(&mut self, letters: &[DeadLetter]) -> Result<usize, Failure> {
        let shard = self.shard;
        let destination = topic::resolve(shard, self.key).await?;
        let budget = shard.shares.dead_letters.batches_to(destination.leader);
        let _in_flight = budget.acquire(1).await;
        let is_copy_wanted = copies_records(&self.key.group, &**shard.image());
        let should_copy = is_copy_wanted && self.limits.may_copy;
        let (batch, contents) = self.build(&destination, letters, should_copy).await?;
        let letters = &letters[..contents.records];
        let result = producer::produce(shard, &destination, batch).await;
        self.count(|counts| {
            counts.produces += 1;
            counts.failed_produces += usize::from(result.is_err());
        });
        let Err(error) = result else {
            self.limits.succeeded();
            self.count(|counts| counts.written += contents.records);
            if is_copy_wanted && contents.copies < contents.records {
                self.report_uncopied(contents.records - contents.copies);
            }
            return Ok(contents.records);
        };
        let cause = format!("the produce to {destination} failed: {}", error.text);
        match self.limits.failed(error.code, contents) {
            NextStep::Shrink => Ok(0),
            NextStep::Drop => {
                let cause = format!("{cause}; check the topic's settings and the broker's ACLs");
                Ok(self.report_dropped(letters, &cause))
            }
            NextStep::Retry => Err(Failure::Retriable {
                peer: Some(destination.leader),
                cause,
            }),
        }
    }

    /// Builds a batch of the first of `letters`.
    async fn build(
        &self,
        destination: &Destination,
        letters: &[DeadLetter],
        should_copy: bool,
    ) -> Result<(Bytes, Contents), Failure> {
        let topic = self
            .shard
            .image()
            .topic_by_id(self.key.id.topic_id)
            .cloned();
        let topic = topic.ok_or_else(|| Failure::Retriable {
            peer: None,
            cause: "the source topic is being deleted".to_owned(),
        })?;
        let source = Source {
            group: &self.key.group,
            topic: &topic.name,
            partition: self.key.id.index,
        };
        let mut batch = DeadLetterBatch::new(source, clock::now_ms(), destination.bytes_max);
        if should_copy {
            let filled = originals::fill(self.shard, self.log, &mut batch, letters).await;
            filled.map_err(|error| Failure::Retriable {
                peer: None,
                cause: format!("the original records cannot be read: {error}"),
            })?;
        } else {
            for letter in letters {
                if !batch.push(letter, None) {
                    break;
                }
            }
        }
        Ok(batch.build())
    }

    fn count(&self, update: impl FnOnce(&mut Counts)) {
        let mut all = self.shard.shares.dead_letters.counts.borrow_mut();
        update(all.of(&self.key.group));
    }

    /// Returns the number of `letters`.
    fn report_dropped(&self, letters: &[DeadLetter], cause: &str) -> usize {
        self.count(|counts| counts.dropped += letters.len());
        if DROPPED_LINES.try_acquire_line(clock::monotonic().as_secs()) {
            tracing::error!(
                group = ?self.key.group,
                partition = %partition_name(&self.shard.image(), self.key.id),
                records = letters.len(),
                first_offset = letters.first().map(|letter| letter.offset),
                last_offset = letters.last().map(|letter| letter.offset),
                suppressed_lines = DROPPED_LINES.take_suppressed(),
                "archived records without writing them to the dead-letter topic: {cause}"
            );
        }
        letters.len()
    }

    fn report_uncopied(&self, records: usize) {
        self.count(|counts| counts.uncopied += records);
        if UNCOPIED_LINES.try_acquire_line(clock::monotonic().as_secs()) {
            tracing::warn!(
                group = ?self.key.group,
                partition = %partition_name(&self.shard.image(), self.key.id),
                records,
                suppressed_lines = UNCOPIED_LINES.take_suppressed(),
                "wrote dead letters without key and value, because the originals are deleted, corrupt or too large; \
                 check max.message.bytes of the dead-letter topic"
            );
        }
    }

    fn report_stall(&self, peer: Option<i32>, cause: &str) -> Duration {
        let group = &self.key.group;
        let detail = StallDetail {
            partition: &partition_name(&self.shard.image(), self.key.id),
            peer,
            cause: &format!("the dead letters of share group {group:?} are not written: {cause}"),
        };
        let stalls = &self.shard.stalls;
        stalls.report(StallKind::DeadLetter, self.stall_id(), detail)
    }

    fn clear_stall(&self) {
        let stalls = &self.shard.stalls;
        stalls.clear(StallKind::DeadLetter, self.stall_id());
    }

    /// Includes the group, so that the progress of one group does not hide the stall of another.
    fn stall_id(&self) -> PartitionId {
        let hash = key::partition_of(&self.key.to_string(), i32::MAX);
        PartitionId::new(self.key.id.topic_id, hash.unwrap_or_default())
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        self.clear_stall();
    }
}
