//! Checks the other nodes for `/safe-to-stop`, in the same order as `operations::health::gather`: the brokers, then the
//! quorum, then the metadata. Shell; runs on one shard.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use metadata::image::ClusterImage;
use operations::health::{Obstacle, Quorum, QuorumCheck, Removal, obstacles_to};
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_quorum_response::PartitionData;
use runtime::{clock, tasks};

use super::evidence::evidence_of;
use crate::replication::peers;
use crate::shard::Shard;

/// For all brokers together.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_PROBES_MAX: usize = 64;
/// The longest that [`check_cluster`] takes on a shard that responds.
pub(in crate::metrics) const CHECK_TIME_MAX: Duration = PROBE_TIMEOUT
    .saturating_add(QuorumCheck::TIMEOUT)
    .saturating_add(QuorumCheck::RESPONSE_TIMEOUT.saturating_mul(2));

#[derive(Debug, thiserror::Error)]
enum CheckError {
    #[error("not authorized: this node's principal needs the Describe operation on the cluster")]
    NotAuthorized,
    #[error(
        "this node is cut off from the active controller, which other brokers reach, so its metadata may be stale: use `millrace cluster status --can-stop`"
    )]
    CutOff,
}

/// What a check has found.
pub(in crate::metrics) struct Findings {
    responding: BTreeSet<i32>,
    quorum: Result<Option<Quorum>, CheckError>,
    image: Arc<ClusterImage>,
    settings: Arc<Settings>,
}

impl Findings {
    /// Reads every partition, so it is not for a shard's thread.
    pub(in crate::metrics) fn obstacles(self) -> Vec<Obstacle> {
        let quorum = match self.quorum {
            Ok(quorum) => quorum,
            Err(error) => {
                return vec![Obstacle {
                    message: error.to_string(),
                    is_unavoidable: matches!(error, CheckError::NotAuthorized),
                }];
            }
        };
        let evidence = evidence_of(&self.image, &self.settings, &self.responding, quorum);
        obstacles_to(&evidence, &Removal::Process(self.settings.node_id))
    }
}

pub(in crate::metrics) async fn check_cluster(shard: Rc<Shard>) -> Findings {
    let responding = probe_brokers(&shard).await;
    let mut awaited = responding.clone();
    awaited.insert(shard.settings.node_id);
    let quorum = Box::pin(check_quorum(&shard, &awaited)).await;
    let settings = Arc::clone(&shard.current_settings.borrow());
    Findings {
        responding,
        quorum,
        image: shard.image().shared(),
        settings,
    }
}

/// Returns the brokers that respond on a new connection. A dedicated controller has no replicas and may lack the means to
/// connect to brokers, so it relies on their metadata fetches alone.
async fn probe_brokers(shard: &Rc<Shard>) -> BTreeSet<i32> {
    let ids: Vec<i32> = shard
        .image()
        .usable_brokers()
        .map(|broker| broker.id)
        .collect();
    let deadline = clock::monotonic() + PROBE_TIMEOUT;
    let shard = Rc::clone(shard);
    let probe = move |id: i32| {
        let shard = Rc::clone(&shard);
        async move {
            if id == shard.settings.node_id || !shard.settings.cluster.has_broker {
                return Some(id);
            }
            let connecting = Box::pin(peers::connect(&shard, id, "probe"));
            let connected = tasks::until(deadline, connecting).await;
            matches!(connected, Ok(Ok(_))).then_some(id)
        }
    };
    let outcomes = tasks::for_each(ids, CONCURRENT_PROBES_MAX, probe).await;
    outcomes.into_iter().flatten().collect()
}

async fn check_quorum(
    shard: &Rc<Shard>,
    awaited: &BTreeSet<i32>,
) -> Result<Option<Quorum>, CheckError> {
    let Some(described) = describe_quorum(shard).await? else {
        if does_peer_reach_leader(shard, awaited).await {
            return Err(CheckError::CutOff);
        }
        return Ok(None);
    };
    let deadline = clock::monotonic() + QuorumCheck::TIMEOUT;
    let mut check = QuorumCheck::begin(described);
    while !check.is_complete(awaited) && clock::monotonic() < deadline {
        tasks::sleep(QuorumCheck::POLL_INTERVAL).await;
        let Some(described) = describe_quorum(shard).await? else {
            return Ok(None);
        };
        check.update(described);
    }
    Ok(check.finish())
}

/// Whether any other of `brokers` gets a response from the quorum's leader.
async fn does_peer_reach_leader(shard: &Rc<Shard>, brokers: &BTreeSet<i32>) -> bool {
    if !shard.settings.cluster.has_broker {
        return false;
    }
    let others = brokers - &BTreeSet::from([shard.settings.node_id]);
    let deadline = clock::monotonic() + QuorumCheck::RESPONSE_TIMEOUT;
    let shard = Rc::clone(shard);
    let describe = move |id: i32| {
        let shard = Rc::clone(&shard);
        let describing = async move {
            let mut connection = peers::connect(&shard, id, "probe").await.ok()?;
            QuorumCheck::description(connection.call(&QuorumCheck::request()).await.ok()?)
        };
        tasks::until(deadline, Box::pin(describing))
    };
    let outcomes = tasks::for_each(others, CONCURRENT_PROBES_MAX, describe).await;
    (outcomes.iter()).any(|outcome| matches!(outcome, Ok(Some(_))))
}

async fn describe_quorum(shard: &Shard) -> Result<Option<PartitionData>, CheckError> {
    let version = ApiKey::DescribeQuorum.versions().max;
    let sending = Box::pin(shard.send_to_controller(QuorumCheck::request(), version));
    let Ok(Some(response)) = tasks::timeout(QuorumCheck::RESPONSE_TIMEOUT, sending).await else {
        return Ok(None);
    };
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return Err(CheckError::NotAuthorized);
    }
    Ok(QuorumCheck::description(response))
}
