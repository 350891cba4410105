//! `BrokerHeartbeat` (63): a broker reports that it is alive, and learns whether it is fenced. Shell.
//!
//! A closed heartbeat connection is stronger evidence than missed heartbeats. If the broker's address does not
//! accept connections either, its process is dead, and its partitions can fail over without waiting for the session
//! timeout.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::BrokerHeartbeatRequest;
use quorum::active::BrokerIdAndEpoch;
use quorum::link::dead_broker;

use crate::api::common::forwarding::send_to_controller;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;

/// Whether this broker has an open connection on which it sends heartbeats.
pub(super) async fn is_connected(shard: &Rc<Shard>, broker_id: BrokerIdAndEpoch) -> bool {
    for index in 0..shard.mailbox.lanes().shards() {
        let is_connected_here = move |shard: Rc<Shard>| async move {
            let connections = shard.clients.connections.borrow();
            let mut broker_ids = connections
                .iter()
                .map(|(_, connection)| connection.heartbeating_broker.get());
            broker_ids.any(|broker| broker == Some(broker_id))
        };
        if shard.call(index, is_connected_here).await {
            return true;
        }
    }
    false
}

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: BrokerHeartbeatRequest = call.request()?;
    let broker = BrokerIdAndEpoch {
        id: request.broker_id,
        epoch: request.broker_epoch,
    };
    let response = send_to_controller(&call, request, call.header.api_version).await?;
    let is_known = response.error_code == ErrorCode::None.code();
    let broker_id = (is_known && !response.should_shut_down).then_some(broker);
    call.connection.heartbeating_broker.set(broker_id);
    Ok(call.respond(&response))
}

/// Starts the check for a dead broker after its heartbeat connection has closed.
pub(crate) fn check_if_dead(shard: &Shard, broker_id: BrokerIdAndEpoch) {
    let image = shard.image();
    let broker = image.brokers.get(&broker_id.id);
    let Some(broker) = broker.filter(|broker| broker.epoch == broker_id.epoch && !broker.fenced)
    else {
        return;
    };
    if !shard.stop.is_requested()
        && dead_broker::is_enabled(&shard.settings)
        && let Some(control) = &shard.own_controller
    {
        dead_broker::probe_broker(control, &image, shard.settings.node_id, broker);
    }
}
