//! Process-wide counters and gauges that change rarely and that any thread may update. Shell.

use std::sync::atomic::{AtomicI64, Ordering};

#[derive(Debug, Clone, Copy)]
pub enum ProcessMetric {
    IsrShrinks,
    IsrExpands,
    UncleanElections,
    MetadataErrors,
    AcceptorBlockedMicros,
    SlowRequests,
    ThrottledRequests,
    ThrottleMicros,
    ProduceConversions,
    ReplicaConversions,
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
    QuorumVoters,
    QuorumMissingVoters,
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

const COUNT: usize = ProcessMetric::ControlQueueMicros as usize + 1;

static NUMBERS: [AtomicI64; COUNT] = [const { AtomicI64::new(0) }; COUNT];

impl ProcessMetric {
    pub fn add(self, amount: impl TryInto<i64>) {
        NUMBERS[self as usize].fetch_add(amount.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub fn set(self, value: impl TryInto<i64>) {
        NUMBERS[self as usize].store(value.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub fn raise(self, value: impl TryInto<i64>) {
        NUMBERS[self as usize].fetch_max(value.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    pub fn all() -> Vec<i64> {
        NUMBERS
            .iter()
            .map(|number| number.load(Ordering::Relaxed))
            .collect()
    }
}
