//! The appends of one request on one shard, which wait together for their acknowledgement. Shell.

use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use runtime::tasks::{self, Sleep};
use smallvec::SmallVec;
use storage::log::Appended;

use super::Partition;

/// A keyed request seldom has more batches for one shard.
const INLINE_LEADERS: usize = 16;

/// Results with their index in the request. One is stored inline: most requests have one partition, and many such
/// requests wait at a time.
pub(crate) type IndexedResults<T> = SmallVec<[(usize, Result<T, ErrorCode>); 1]>;

/// The condition for acknowledging appended records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// They are durable on this broker.
    Durable,
    /// They are durable here and on every member of the ISR, within this timeout.
    Committed(Duration),
}

pub(crate) struct PendingAppends {
    results: IndexedResults<Appended>,
    /// For each successful result, its partition and leader epoch. Another leader may have different records at these
    /// offsets.
    leaders: SmallVec<[(Rc<Partition>, i32); INLINE_LEADERS]>,
}

impl PendingAppends {
    pub(crate) fn with_capacity(appends: usize) -> Self {
        Self {
            results: SmallVec::with_capacity(appends),
            leaders: SmallVec::with_capacity(appends),
        }
    }

    /// Must be called right after the append, while the leader epoch is unchanged.
    pub(crate) fn push(
        &mut self,
        index: usize,
        result: Result<(Rc<Partition>, Appended), ErrorCode>,
    ) {
        let result = result.map(|(partition, appended)| {
            let leader_epoch = partition.leader_epoch();
            self.leaders.push((partition, leader_epoch));
            appended
        });
        self.results.push((index, result));
    }

    /// Waits until every append meets the condition or fails. One timer covers all of them, and starts with this call.
    pub(crate) fn wait_for_all(
        mut self,
        until: Until,
    ) -> impl Future<Output = IndexedResults<Appended>> {
        let mut commit_timer = match until {
            Until::Durable => None,
            Until::Committed(timeout) => Some(tasks::sleep(timeout)),
        };
        async move {
            let mut leaders = self.leaders.iter();
            for (_, result) in &mut self.results {
                if let Ok(appended) = result
                    && let Some((partition, epoch)) = leaders.next()
                    && let Err(error) = wait(
                        partition,
                        appended.last_offset + 1,
                        *epoch,
                        commit_timer.as_mut(),
                    )
                    .await
                {
                    *result = Err(error);
                }
            }
            self.results
        }
    }
}

/// Waits until the records before `end` are committed or, without a timer, durable.
async fn wait(
    partition: &Partition,
    end: i64,
    epoch: i32,
    commit_timer: Option<&mut Sleep>,
) -> Result<(), ErrorCode> {
    if let Some(timer) = commit_timer {
        partition.committed_before(end, epoch, timer).await?;
        assert!(
            partition.high_watermark().get() >= end,
            "acks=all is acknowledged only below the high watermark"
        );
    } else {
        let durable = partition.log.durable();
        partition.wait_for_watermark(durable, end, epoch).await?;
    }
    assert!(
        partition.is_led_here() && partition.leader_epoch() == epoch,
        "only the leader that appended records acknowledges them"
    );
    Ok(())
}
