//! `SyncGroup` (14), versions 0-5. Shell: the rules are in `group::classic`.
//!
//! One hop to the group's coordinator, which responds when the leader's assignment is durable. Meanwhile the
//! connection reads further requests.

use std::rc::Rc;

use coordinator::group::Groups;
use coordinator::group::classic::delayed::{DelayedResponse, Token};
use coordinator::group::classic::{SyncRequest, sync_error_response};
use protocol::error_code::ErrorCode;
use protocol::messages::{SyncGroupRequest, SyncGroupResponse};

use crate::api::{Call, CloseReason, HandlerResult};
use crate::coordinator_runtime;
use crate::coordinator_runtime::delayed::DelayedRequest;
use crate::shard::Shard;

/// From this version on, the request must have the protocol type and name.
const PROTOCOL_FROM_VERSION: i16 = 5;

pub(crate) async fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let request: SyncGroupRequest = call.request()?;
    let names_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
    if call.header.api_version >= PROTOCOL_FROM_VERSION && !names_protocol {
        return Ok(error_response(&call, ErrorCode::InconsistentGroupProtocol));
    }
    if request.group_id.is_empty() {
        return Ok(error_response(&call, ErrorCode::InvalidGroupId));
    }
    let shard = Rc::clone(&call.connection.shard);
    let parked = DelayedRequest::open(&shard);
    let sent = send_to_coordinator(&shard, request, parked.token()).await;
    call.release_body();
    if let Err(error) = sent {
        return Ok(error_response(&call, error));
    }
    let outcome = async move {
        let synced = match parked.response(call.connection.ended()).await {
            Some(DelayedResponse::Sync(synced)) => synced,
            Some(DelayedResponse::Join(_)) | None => sync_error_response(ErrorCode::NotCoordinator),
        };
        call.respond::<SyncGroupResponse>(&synced)
    };
    Ok(HandlerResult::Pending {
        outcome: Box::pin(outcome),
        held_bytes: 0,
    })
}

async fn send_to_coordinator(
    shard: &Rc<Shard>,
    request: SyncGroupRequest,
    token: Token,
) -> Result<(), ErrorCode> {
    let group_id = request.group_id;
    let assignments = request.assignments.into_iter();
    let syncing = SyncRequest {
        token,
        member_id: request.member_id,
        instance_id: request.group_instance_id,
        generation: request.generation_id,
        protocol_type: request.protocol_type,
        protocol: request.protocol_name,
        assignments: assignments
            .map(|assigned| (assigned.member_id, assigned.assignment))
            .collect(),
    };
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let sync = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = shard.image();
        let synced = groups.write(&shard, |groups, now| {
            groups.sync(&group_id, syncing, (now, &image))
        });
        synced.await
    };
    shard.call(location.owner, sync).await
}

fn error_response(call: &Call, error: ErrorCode) -> HandlerResult {
    HandlerResult::Ready(call.respond(&sync_error_response(error)))
}
