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

pub(crate) type AppendResult = Result<Appended, ErrorCode>;

/// The condition for acknowledging appended records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// They are durable on this broker.
    Durable,
    /// They are durable here and on every member of the ISR, within this timeout.
    Committed(Duration),
}

pub(crate) struct PendingAppends {
    /// For each successful result, its partition and leader epoch. Another leader may have different records at these
    /// offsets.
    leaders: SmallVec<[(Rc<Partition>, i32); INLINE_LEADERS]>,
}

impl PendingAppends {
    pub(crate) fn with_capacity(appends: usize) -> Self {
        Self {
            leaders: SmallVec::with_capacity(appends),
        }
    }

    /// Must be called right after the append, while the leader epoch is unchanged.
    pub(crate) fn add(
        &mut self,
        result: Result<(Rc<Partition>, Appended), ErrorCode>,
    ) -> AppendResult {
        let (partition, appended) = result?;
        let leader_epoch = partition.leader_epoch();
        self.leaders.push((partition, leader_epoch));
        Ok(appended)
    }

    /// Waits until every append meets the condition or fails. One timer covers all of them, and starts with this call.
    /// `appends` hold the results of [`Self::add`] in their order, and are returned with the final ones.
    pub(crate) fn wait_for_all<T>(
        self,
        mut appends: Vec<T>,
        result_of: impl Fn(&mut T) -> &mut AppendResult,
        until: Until,
    ) -> impl Future<Output = Vec<T>> {
        let mut commit_timer = match until {
            Until::Durable => None,
            Until::Committed(timeout) => Some(tasks::sleep(timeout)),
        };
        async move {
            let mut leaders = self.leaders.iter();
            for result in appends.iter_mut().map(result_of) {
                let Ok(appended) = result else { continue };
                let Some((partition, epoch)) = leaders.next() else {
                    unreachable!("every successful append was added");
                };
                let end = appended.last_offset + 1;
                if let Err(error) = wait(partition, end, *epoch, commit_timer.as_mut()).await {
                    *result = Err(error);
                }
            }
            appends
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
