//! The appends of one request on one shard, which wait together for their acknowledgement. Shell.

use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use runtime::clock;
use smallvec::SmallVec;
use storage::log::Appended;

use super::Partition;

/// The condition for acknowledging appended records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// They are durable on this broker.
    Durable,
    /// Like `Durable`, and like `Committed` while the leader hands over. A second `Duration` would grow this type, and take
    /// the allocation of a produce request beyond the allocator's fast path of 1 KiB.
    Leader { timeout_ms: u32 },
    /// They are durable here and on every member of the ISR, within this timeout.
    Committed(Duration),
}

pub(crate) struct PendingAppends {
    appends: SmallVec<PendingAppend, 1>,
    until: Until,
    /// The first append to a partition with followers starts the timeout.
    replicating_since: Option<Duration>,
}

struct PendingAppend {
    /// The caller's number for it.
    key: usize,
    partition: Rc<Partition>,
    end: i64,
    /// Another leader may have different records at these offsets.
    leader_epoch: i32,
    needs_commit: bool,
}

impl PendingAppends {
    #[inline]
    pub(crate) fn new(until: Until) -> Self {
        Self {
            appends: SmallVec::new(),
            until,
            replicating_since: None,
        }
    }

    #[inline]
    pub(crate) fn reserve(&mut self, appends: usize) {
        self.appends.reserve(appends);
    }

    /// Whether an append to this partition gets `NOT_LEADER_OR_FOLLOWER` already.
    #[inline]
    pub(crate) fn is_too_late_for(&self, partition: &Partition) -> bool {
        matches!(self.until, Until::Leader { .. }) && partition.awaits_successor()
    }

    /// Must be called right after the append, while the leader epoch is unchanged.
    #[inline(always)]
    pub(crate) fn add(&mut self, key: usize, partition: Rc<Partition>, appended: &Appended) {
        if self.replicating_since.is_none() && partition.has_followers() {
            self.replicating_since = Some(clock::monotonic());
        }
        let end = appended.last_offset + 1;
        self.appends.push(PendingAppend {
            key,
            end,
            needs_commit: match self.until {
                Until::Durable => false,
                Until::Leader { .. } => !partition.acknowledges_alone(end),
                Until::Committed(_) => true,
            },
            leader_epoch: partition.leader_epoch(),
            partition,
        });
    }

    /// Waits until every append meets the condition, or has been passed to `fail`.
    pub(crate) async fn wait_for_all(&self, mut fail: impl FnMut(usize, ErrorCode)) {
        for append in &self.appends {
            if append.is_acknowledged() {
                continue;
            }
            // Few locals, because each is part of the allocation of every produce request.
            let waited = match self.until {
                Until::Committed(timeout) => append.committed(self.left_of(timeout)).await,
                Until::Leader { timeout_ms } if append.needs_commit => {
                    let left = self.left_of(Duration::from_millis(timeout_ms.into()));
                    if let Err(error) = Box::pin(append.handed_over(left)).await {
                        fail(append.key, error);
                    }
                    continue;
                }
                Until::Durable | Until::Leader { .. } => append.durable().await,
            };
            match waited {
                Ok(()) => assert!(
                    append.is_acknowledged(),
                    "a wait succeeds only with an acknowledgement"
                ),
                Err(error) => fail(append.key, error),
            }
        }
    }

    fn left_of(&self, timeout: Duration) -> Duration {
        self.replicating_since.map_or(timeout, |since| {
            timeout.saturating_sub(clock::latest().saturating_sub(since))
        })
    }
}

impl PendingAppend {
    fn durable(&self) -> impl Future<Output = Result<(), ErrorCode>> {
        let durable = self.partition.log.durable();
        (self.partition).wait_for_watermark(durable, self.end, self.leader_epoch)
    }

    fn committed(&self, timeout: Duration) -> impl Future<Output = Result<(), ErrorCode>> {
        (self.partition).committed(self.end, self.leader_epoch, timeout)
    }

    fn handed_over(&self, timeout: Duration) -> impl Future<Output = Result<(), ErrorCode>> {
        (self.partition).handed_over(self.end, self.leader_epoch, timeout)
    }

    fn is_acknowledged(&self) -> bool {
        let partition = &self.partition;
        let watermark = if self.needs_commit {
            partition.high_watermark()
        } else {
            partition.log.durable()
        };
        partition.has_reached(watermark, self.end, self.leader_epoch)
    }
}
