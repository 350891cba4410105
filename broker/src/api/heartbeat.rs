//! `Heartbeat` (12), versions 0-4: one hop to the group's coordinator. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use protocol::error_code::ErrorCode;
use protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: HeartbeatRequest = call.request()?;
    let result = if request.group_id.is_empty() {
        Err(ErrorCode::InvalidGroupId)
    } else {
        send_to_coordinator(&call.connection.shard, request).await
    };
    let error = match result {
        Ok(error) => error,
        // No session expires while the coordinator is loading.
        Err(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
        Err(error) => error,
    };
    Ok(call.respond(&HeartbeatResponse {
        error_code: error.into(),
        ..HeartbeatResponse::default()
    }))
}

async fn send_to_coordinator(
    shard: &Rc<Shard>,
    request: HeartbeatRequest,
) -> Result<ErrorCode, ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &request.group_id)?;
    let on_owner = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = shard.image();
        let result = groups.write(&shard, |groups, now| {
            groups.heartbeat(&request, (now, &image))
        });
        result.await
    };
    shard.call(location.owner, on_owner).await
}
