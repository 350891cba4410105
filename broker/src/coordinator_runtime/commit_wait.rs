//! A coordinator waits for the replicas of its partition, and reports a stall while they do not catch up. Shell.

use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use runtime::clock;

use crate::partition::Partition;
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Waits until the high watermark reaches `end`. The caller clears the stall.
///
/// # Errors
/// `REQUEST_TIMED_OUT` once `has_timed_out` returns true for the elapsed time, `NOT_LEADER_OR_FOLLOWER`
/// when this broker has become a follower, or the error of an offline log.
pub(super) async fn wait_for_commit(
    shard: &Shard,
    partition: &Partition,
    end: i64,
    epoch: i32,
    has_timed_out: impl Fn(Duration) -> bool,
) -> Result<(), ErrorCode> {
    let started = clock::monotonic();
    loop {
        match partition.committed(end, epoch, REPORT_INTERVAL).await {
            Err(ErrorCode::RequestTimedOut) => {}
            outcome => return outcome,
        }
        if has_timed_out(clock::monotonic().saturating_sub(started)) {
            return Err(ErrorCode::RequestTimedOut);
        }
        report_stall(shard, partition, end);
    }
}

pub(super) fn id_of(partition: &Partition) -> PartitionId {
    let id = partition.log().id();
    PartitionId::new(id.topic_id, id.partition)
}

fn report_stall(shard: &Shard, partition: &Partition, end: i64) {
    let own = shard.settings.node_id;
    let replicas = partition.with_followers(|followers, _| {
        let isr = followers.isr().members.clone();
        let has_fetched = |id: i32| {
            followers
                .most_caught_up(end, |follower| follower == id)
                .is_some()
        };
        let lags = |id: &i32| *id != own && !has_fetched(*id);
        let lagging = isr.iter().copied().find(lags);
        (isr, lagging)
    });
    let (isr, lagging) = replicas.unwrap_or_default();
    let reason = if lagging.is_some() {
        "an in-sync follower has not fetched it"
    } else if partition.log().durable().get() < end {
        "the local write has not completed"
    } else {
        "the ISR is smaller than min.insync.replicas, or is changing"
    };
    let detail = StallDetail {
        partition: partition.log().id(),
        peer: lagging,
        cause: &format!("the log is not committed up to offset {end}: {reason} (ISR {isr:?})"),
    };
    shard
        .stalls
        .report(StallKind::Coordinator, id_of(partition), detail);
}
