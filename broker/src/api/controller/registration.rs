//! `BrokerRegistration` (62): a broker registers at startup. Shell.
//!
//! A killed broker may restart before its session expires. A log directory has one owner at a time, so if the
//! previous connection has closed too, the previous process is dead. Its partitions then fail over, and the new
//! process can register without waiting.

use metadata::image::BrokerImage;
use protocol::messages::BrokerRegistrationRequest;
use quorum::active::BrokerIdAndEpoch;
use quorum::link::dead_broker::shutdown_heartbeat;

use super::heartbeat::is_connected;
use crate::api::common::forwarding::{forward, send_to_controller};
use crate::api::{Call, CloseReason, Outcome};

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: BrokerRegistrationRequest = call.request()?;
    let shard = &call.connection.shard;
    let image = shard.image();
    let previous = image.brokers.get(&request.broker_id);
    if let Some(previous) = previous.filter(|previous| has_same_directories(&request, previous)) {
        let previous_broker = BrokerIdAndEpoch {
            id: previous.id,
            epoch: previous.epoch,
        };
        if !is_connected(shard, previous_broker).await {
            let last = shutdown_heartbeat(previous_broker);
            send_to_controller(&call, last, 0).await?;
        }
    }
    forward::<BrokerRegistrationRequest>(call).await
}

fn has_same_directories(request: &BrokerRegistrationRequest, previous: &BrokerImage) -> bool {
    let is_in_request = |id| request.log_dirs.contains(id);
    request.incarnation_id != previous.incarnation_id
        && !previous.log_dirs.is_empty()
        && previous.log_dirs.iter().all(is_in_request)
}
