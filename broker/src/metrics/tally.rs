//! Process-wide counters and gauges that change rarely and that any thread may update. Shell.

use std::sync::atomic::{AtomicI64, Ordering};

use crate::metadata::delta::ImageChange;
use crate::metadata::image::ClusterImage;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Tally {
    IsrShrinks,
    IsrExpands,
    UncleanElections,
    MetadataErrors,
    AcceptorBlockedMicros,
    SlowRequests,
    RemoteCopies,
    RemoteCopyBytes,
    RemoteCopyErrors,
    RemoteFetches,
    RemoteFetchBytes,
    RemoteFetchErrors,
    RemoteDeletes,
    TransactionLoads,
    TransactionLoadMicros,
    TransactionLoadMicrosMax,
    QuorumRole,
    QuorumLeader,
    QuorumVote,
    QuorumEpoch,
    QuorumCommitted,
    QuorumLogEnd,
    QuorumAppended,
    QuorumFetched,
    QuorumCommits,
    QuorumCommitMicros,
    QuorumBehindMicros,
    QuorumElectionMicrosMax,
    QuorumRequests,
    QuorumResponses,
    QuorumBytesOut,
    QuorumBytesIn,
    ControlRounds,
    ControlRoundMicros,
    ControlEvents,
    ControlQueueMicros,
}

const COUNT: usize = Tally::ControlQueueMicros as usize + 1;

static NUMBERS: [AtomicI64; COUNT] = [const { AtomicI64::new(0) }; COUNT];

impl Tally {
    pub(crate) fn add(self, amount: impl TryInto<i64>) {
        NUMBERS[self as usize].fetch_add(amount.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn set(self, value: impl TryInto<i64>) {
        NUMBERS[self as usize].store(value.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn raise(self, value: impl TryInto<i64>) {
        NUMBERS[self as usize].fetch_max(value.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub(super) fn all() -> Vec<i64> {
        NUMBERS
            .iter()
            .map(|number| number.load(Ordering::Relaxed))
            .collect()
    }
}

/// Counts ISR shrinks and expansions of the partitions that this broker leads and, on the active
/// controller, unclean leader elections.
pub(crate) fn image_changed(
    before: &ClusterImage,
    change: &ImageChange,
    own: i32,
    is_active: bool,
) {
    for (topic, index) in &change.partitions_changed {
        let before = before
            .topic_by_id(topic.id)
            .and_then(|previous| previous.partition(*index));
        let Some((before, now)) = before.zip(topic.partition(*index)) else {
            continue;
        };
        if now.leader == own {
            Tally::IsrShrinks.add(now.isr.len() < before.isr.len());
            Tally::IsrExpands.add(now.isr.len() > before.isr.len());
        }
        Tally::UncleanElections
            .add(is_active && now.leader_recovery_state > before.leader_recovery_state);
    }
}
