//! `BrokerHeartbeat` (63): a broker reports that it is alive, and learns whether it is fenced. Shell.
//!
//! A closed heartbeat connection is stronger evidence than missed heartbeats. If the broker's address does not
//! accept connections either, its process is dead, and its partitions can fail over without waiting for the session
//! timeout.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use quorum::link::dead_broker::{self, BrokerIdAndEpoch};

use crate::api::admin::ask;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;

/// Whether this broker has an open connection on which it sends heartbeats.
pub(super) async fn is_connected(shard: &Rc<Shard>, heard: BrokerIdAndEpoch) -> bool {
    for index in 0..shard.mailbox.lanes().shards() {
        let is_here = move |shard: Rc<Shard>| async move {
            let connections = shard.clients.connections.borrow();
            let mut heard_on = connections
                .iter()
                .map(|(_, connection)| connection.heard_broker.get());
            heard_on.any(|broker| broker == Some(heard))
        };
        if shard.ask(index, is_here).await {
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
    let response = ask(&call, request, call.header.api_version).await?;
    let is_known = response.error_code == ErrorCode::None.code();
    let heard = (is_known && !response.should_shut_down).then_some(broker);
    call.connection.heard_broker.set(heard);
    Ok(call.respond(&response))
}

/// Starts the check for a dead broker after its heartbeat connection has closed.
pub(crate) fn look_for(shard: &Shard, heard: BrokerIdAndEpoch) {
    let image = shard.image();
    let broker = image.brokers.get(&heard.id);
    let Some(broker) = broker.filter(|broker| broker.epoch == heard.epoch && !broker.fenced) else {
        return;
    };
    if !shard.stop.is_requested()
        && dead_broker::is_enabled(&shard.settings)
        && let Some(control) = &shard.own_controller
    {
        dead_broker::probe_broker(control, &image, shard.settings.node_id, broker);
    }
}
