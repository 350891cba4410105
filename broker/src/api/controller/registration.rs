//! `BrokerRegistration` (62): a broker that starts. Shell.
//!
//! One that was killed comes back before its session is over. As its directory has one owner at a time and its former
//! connection has ended, the former process is dead: others take over its partitions, and it need not wait to come in.

use protocol::messages::broker_registration_request::BrokerRegistrationRequest;

use super::heartbeat::is_connected;
use crate::api::admin::{ask, forward};
use crate::api::{Call, CloseReason, Outcome};
use crate::metadata::image::BrokerImage;
use crate::quorum::dead_broker::{HeardBroker, last_heartbeat};

pub(super) async fn answer(call: Call) -> Result<Outcome, CloseReason> {
    let request: BrokerRegistrationRequest = call.request()?;
    let shard = &call.connection.shard;
    let image = shard.image();
    let former = image.brokers.get(&request.broker_id);
    if let Some(former) = former.filter(|former| has_its_directories(&request, former)) {
        let heard = HeardBroker {
            id: former.id,
            epoch: former.epoch,
        };
        if !is_connected(shard, heard).await {
            let last = last_heartbeat(heard);
            ask(&call, last, 0).await?;
        }
    }
    forward::<BrokerRegistrationRequest>(call).await
}

fn has_its_directories(request: &BrokerRegistrationRequest, former: &BrokerImage) -> bool {
    let is_asked = |id| request.log_dirs.contains(id);
    request.incarnation_id != former.incarnation_id
        && !former.log_dirs.is_empty()
        && former.log_dirs.iter().all(is_asked)
}
