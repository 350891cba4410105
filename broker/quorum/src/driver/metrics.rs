//! Updates the Raft metrics of this node. Shell.

use std::time::Duration;

use host::tally::Tally;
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
        let (standing, end) = (status.standing, status.log_end.offset);
        let since = |time| clock::monotonic().saturating_sub(time).as_micros();
        Tally::QuorumRole.set(standing.role as u8);
        Tally::QuorumLeader.set(standing.leader.unwrap_or(-1));
        Tally::QuorumVote.set(status.voted.map_or(-1, |voter| voter.id));
        Tally::QuorumEpoch.set(standing.epoch);
        Tally::QuorumCommitted.set(status.committed);
        Tally::QuorumLogEnd.set(end);
        if let appended @ 1.. = end - self.log_end.replace(end).unwrap_or(end) {
            let counter = if standing.role == RoleKind::Leader {
                Tally::QuorumAppended
            } else {
                Tally::QuorumFetched
            };
            counter.add(appended);
            self.uncommitted.get_or_insert((end, round_start));
        }
        if let Some((_, time)) = self
            .uncommitted
            .take_if(|(offset, _)| (*offset).min(end) <= status.committed)
        {
            Tally::QuorumCommits.add(1);
            Tally::QuorumCommitMicros.add(since(time));
        }
        Tally::QuorumBehindMicros.set(
            self.uncommitted
                .map_or(0, |(_, appended_at)| since(appended_at)),
        );
        Tally::QuorumElectionMicrosMax.raise(self.leaderless_since.map_or(0, since));
        self.leaderless_since = standing
            .leader
            .is_none()
            .then(|| self.leaderless_since.unwrap_or(round_start));
    }
}
