//! Keeps a broker that its followers could not reach on standby for as long as that lasts. Shell.
//!
//! Nobody connects to a broker that leads nothing, so it asks its peers to try. Otherwise it would lead again after each
//! quiet period, and stop its partitions again.

use std::rc::Rc;
use std::time::Duration;

use protocol::messages::OffsetForLeaderEpochRequest;
use runtime::tasks;

use super::peers::next_peers;
use super::{Cause, DirectoryCondition};
use crate::replication::peers;
use crate::shard::Shard;

const INTERVAL: Duration = Duration::from_secs(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Longer than the peer's attempt to connect.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs on one shard until it stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let was_unreachable =
        |directory: &&DirectoryCondition| directory.findings().sickness == Some(Cause::Unreachable);
    let affected = || shard.condition.directories.iter().filter(was_unreachable);
    let mut asked_before = 0;
    while !shard.stop.is_requested() {
        tasks::sleep(INTERVAL).await;
        if affected().next().is_none() {
            continue;
        }
        for peer in next_peers(&shard, asked_before) {
            asked_before += 1;
            if is_unreachable_for(&shard, peer).await {
                affected().for_each(|directory| directory.confirm(Cause::Unreachable));
            }
        }
    }
}

async fn is_unreachable_for(shard: &Shard, peer: i32) -> bool {
    if !shard.image().is_active(peer) {
        return false;
    }
    let request = OffsetForLeaderEpochRequest {
        replica_id: shard.settings.node_id,
        topics: Vec::new(),
        tests_listener: true,
    };
    let sending = Box::pin(peers::send(shard, peer, &request));
    let response = tasks::timeout(RESPONSE_TIMEOUT, sending).await;
    matches!(response, Ok(Ok(response)) if response.is_unreachable)
}

/// Whether this broker can open a connection to the inter-broker listener that another one has registered.
pub(crate) async fn can_reach(shard: &Shard, broker: i32) -> bool {
    let connecting = Box::pin(peers::connect(shard, broker, "probe"));
    matches!(tasks::timeout(CONNECT_TIMEOUT, connecting).await, Ok(Ok(_)))
}
