//! Gathers the evidence for a removal, and fails if it is not safe. Shell.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::cluster::{ANY, Cluster};
use admin::text::join;
use anyhow::{Result, ensure};
use host::escape::escaped;
use runtime::clock;

use super::evidence::Evidence;
use super::gather::{check_quorum, gather};
use super::safety::{Obstacle, Removal, obstacles_to};

/// How long the check is repeated while the cluster's state is unknown, to outlast a controller failover.
const EVIDENCE_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UnsafeRemoval(String);

/// Call this before the first change to the cluster, and again just before the removal.
///
/// # Errors
/// [`UnsafeRemoval`], or another error if the cluster's state is unknown.
pub fn check_removal(cluster: &mut Cluster, removal: &Removal) -> Result<()> {
    let deadline = clock::monotonic() + EVIDENCE_TIMEOUT;
    loop {
        let obstacles = obstacles_to(&evidence_for(cluster, removal)?, removal);
        if obstacles.is_empty() {
            return Ok(());
        }
        let reasons = obstacles.iter().map(|obstacle| escaped(&obstacle.message));
        let message = format!("cannot {removal}: {}", join(reasons, "; "));
        let may_retry = obstacles.iter().any(Obstacle::is_lack_of_evidence);
        ensure!(may_retry, UnsafeRemoval(message));
        ensure!(clock::monotonic() < deadline, message);
        cluster.pause(RETRY_PAUSE);
    }
}

/// The removal of a voter depends only on the quorum, so it can be checked while no broker is reachable.
fn evidence_for(cluster: &mut Cluster, removal: &Removal) -> Result<Evidence> {
    if !matches!(removal, Removal::Voter(_)) {
        return gather(cluster);
    }
    Ok(Evidence {
        quorum: check_quorum(cluster, ANY, &BTreeSet::new())?,
        ..Evidence::default()
    })
}
