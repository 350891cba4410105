//! Updates the Raft metrics of this node. Shell.

use std::time::Duration;

use host::process_metrics::ProcessMetric;
use raft::{RoleKind, Status};
use runtime::clock;

#[derive(Debug, Default)]
pub(crate) struct QuorumMetrics {
    log_end: Option<i64>,
    /// An uncommitted log end offset and the time of its append, for measuring commit latency.
    uncommitted: Option<(i64, Duration)>,
    leaderless_since: Option<Duration>,
}

impl QuorumMetrics {
    /// Updates the metrics after a round of the control thread that started at `round_start`.
    pub(crate) fn update(&mut self, status: &Status, round_start: Duration) {
        let (epoch_state, end) = (status.epoch_state, status.log_end.offset);
        let since = |time| clock::monotonic().saturating_sub(time).as_micros();
        ProcessMetric::QuorumRole.set(epoch_state.role as u8);
        ProcessMetric::QuorumLeader.set(epoch_state.leader.unwrap_or(-1));
        ProcessMetric::QuorumVote.set(status.voted.map_or(-1, |voter| voter.id));
        ProcessMetric::QuorumEpoch.set(epoch_state.epoch);
        ProcessMetric::QuorumCommitted.set(status.committed);
        ProcessMetric::QuorumLogEnd.set(end);
        if let appended @ 1.. = end - self.log_end.replace(end).unwrap_or(end) {
            let counter = if epoch_state.role == RoleKind::Leader {
                ProcessMetric::QuorumAppended
            } else {
                ProcessMetric::QuorumFetched
            };
            counter.add(appended);
            self.uncommitted.get_or_insert((end, round_start));
        }
        if let Some((_, time)) = self
            .uncommitted
            .take_if(|(offset, _)| (*offset).min(end) <= status.committed)
        {
            ProcessMetric::QuorumCommits.add(1);
            ProcessMetric::QuorumCommitMicros.add(since(time));
        }
        ProcessMetric::QuorumBehindMicros.set(
            self.uncommitted
                .map_or(0, |(_, appended_at)| since(appended_at)),
        );
        ProcessMetric::QuorumElectionMicrosMax.raise(self.leaderless_since.map_or(0, since));
        self.leaderless_since = epoch_state
            .leader
            .is_none()
            .then(|| self.leaderless_since.unwrap_or(round_start));
    }
}
