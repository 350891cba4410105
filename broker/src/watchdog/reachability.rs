//! Keeps a broker that its followers could not reach on standby for as long as that lasts. Shell.
//!
//! Nobody connects to a broker that leads nothing, so it asks its peers to try. Otherwise it would lead again after each
//! quiet period, and stop its partitions again.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use protocol::messages::OffsetForLeaderEpochRequest;
use runtime::{clock, tasks};

use super::peers::in_turn;
use super::{Cause, DirectoryCondition};
use crate::replication::peers;
use crate::shard::Shard;

const INTERVAL: Duration = Duration::from_secs(1);
/// It includes the authentication, without which a follower cannot fetch either.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than the peer's attempt to connect.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);

/// Whether a peer could connect to this broker. The numbers are those of `listener_state` in its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListenerState {
    /// The peer was not asked, or is Apache Kafka.
    Untested = 0,
    Reachable = 1,
    Unreachable = 2,
}

impl ListenerState {
    pub(crate) fn from_code(code: i8) -> Self {
        let mut tested = [Self::Reachable, Self::Unreachable].into_iter();
        let found = tested.find(|state| *state as i8 == code);
        found.unwrap_or(Self::Untested)
    }
}

/// Runs on one shard until it stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let was_unreachable = |directory: &&DirectoryCondition| {
        directory.findings().sickness(clock::latest()) == Some(Cause::Unreachable)
    };
    let affected = || shard.condition.directories.iter().filter(was_unreachable);
    // It is asked until it can connect, so that the other peers cannot end the quiet period.
    let mut failing_peer = None;
    for round in 0.. {
        tasks::sleep(INTERVAL).await;
        if shard.stop.is_requested() {
            return;
        }
        if affected().next().is_none() {
            continue;
        }
        let others = in_turn(active_peers(&shard), round);
        for peer in failing_peer.take().into_iter().chain(others) {
            if is_unreachable_for(&shard, peer).await {
                let now = clock::monotonic();
                affected().for_each(|shared| shared.update(|it| it.quiet_period.extend(now)));
                failing_peer = Some(peer);
                break;
            }
        }
    }
}

fn active_peers(shard: &Shard) -> BTreeSet<i32> {
    let image = shard.image();
    let ids = image.usable_brokers().map(|broker| broker.id);
    ids.filter(|id| *id != shard.settings.node_id).collect()
}

async fn is_unreachable_for(shard: &Shard, peer: i32) -> bool {
    let request = OffsetForLeaderEpochRequest {
        replica_id: shard.settings.node_id,
        tests_listener: true,
        ..Default::default()
    };
    let sending = Box::pin(peers::send(shard, peer, &request));
    let Ok(Ok(response)) = tasks::timeout(RESPONSE_TIMEOUT, sending).await else {
        return false;
    };
    ListenerState::from_code(response.listener_state) == ListenerState::Unreachable
}

/// Opens a connection to the inter-broker listener that another broker has registered.
pub(crate) async fn test_listener(shard: &Shard, broker: i32) -> ListenerState {
    let connecting = Box::pin(peers::connect(shard, broker, "probe"));
    match tasks::timeout(CONNECT_TIMEOUT, connecting).await {
        Ok(Ok(_)) => ListenerState::Reachable,
        Ok(Err(_)) | Err(_) => ListenerState::Unreachable,
    }
}
