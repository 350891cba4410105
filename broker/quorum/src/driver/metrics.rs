//! Updates the Raft metrics of this node, and logs when the leader loses a voter or has it back. Shell.

use std::collections::BTreeSet;
use std::time::Duration;

use host::process_metrics::ProcessMetric;
use raft::{RoleKind, Status};
use runtime::clock;

use crate::log::voters::uuid_of;

/// A voter that has not fetched for this long is missing. It is longer than a quick restart.
const VOTER_SILENCE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct QuorumMetrics {
    log_end: Option<i64>,
    /// An uncommitted log end offset and the time of its append, for measuring commit latency.
    uncommitted: Option<(i64, Duration)>,
    leaderless_since: Option<Duration>,
    leading_since: Option<Duration>,
    missing_voters: BTreeSet<i32>,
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
        self.update_voters(status);
    }

    /// Only the leader knows which voters fetch.
    fn update_voters(&mut self, status: &Status) {
        let voters = &status.quorum.voters;
        ProcessMetric::QuorumVoters.set(voters.iter().count());
        let is_leader = status.epoch_state.role == RoleKind::Leader;
        self.leading_since = is_leader.then(|| self.leading_since.unwrap_or(status.now));
        let mut missing = BTreeSet::new();
        for voter in voters.iter() {
            let Some(leading_since) = self.leading_since else {
                break;
            };
            let id = voter.key.id;
            let fetches = status.followers.iter().filter(|(key, _)| voter.is(*key));
            let fetched_at = fetches.map(|(_, progress)| progress.fetched_at).max();
            let silence = status
                .now
                .saturating_sub(fetched_at.unwrap_or(leading_since));
            let was_missing = self.missing_voters.contains(&id);
            if silence <= VOTER_SILENCE_MAX || status.epoch_state.leader == Some(id) {
                if was_missing {
                    tracing::info!(voter = id, "voter fetches the metadata log again");
                }
                continue;
            }
            missing.insert(id);
            if !was_missing {
                tracing::warn!(
                    voter = id,
                    directory_id = %uuid_of(voter.key),
                    silent_ms = silence.as_millis(),
                    "voter does not fetch the metadata log; start it, or if its disk was replaced, remove this voter and \
                     add the node again"
                );
            }
        }
        ProcessMetric::QuorumMissingVoters.set(missing.len());
        self.missing_voters = missing;
    }
}
