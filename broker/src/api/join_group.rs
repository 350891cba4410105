//! `JoinGroup` (11), versions 0-9. Shell: the rules are in `group::classic`.
//!
//! One hop to the group's coordinator, which responds when the members have joined the rebalance. Meanwhile the
//! connection reads further requests, and this request holds no memory.

use std::rc::Rc;

use bytes::Bytes;
use coordinator::group::Groups;
use coordinator::group::classic::delayed::DelayedResponse;
use coordinator::group::classic::requests::check_join;
use coordinator::group::classic::{JoinRequest, Protocol, join_error_response};
use protocol::error_code::ErrorCode;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};

use crate::api::common::member_identity::{java_address, random_uuid};
use crate::api::{Call, CloseReason, HandlerResult};
use crate::coordinator_runtime;
use crate::coordinator_runtime::delayed::DelayedRequest;
use crate::coordinator_runtime::running::TIMED_OUT;
use crate::shard::Shard;

const REBALANCE_TIMEOUT_FROM_VERSION: i16 = 1;
const KNOWN_ID_FROM_VERSION: i16 = 4;
const SKIP_ASSIGNMENT_FROM_VERSION: i16 = 9;

pub(crate) async fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let request: JoinGroupRequest = call.request()?;
    let shard = Rc::clone(&call.connection.shard);
    let checked = check_join(
        &request.group_id,
        request.session_timeout_ms,
        &shard.settings.groups,
    );
    if let Err(error) = checked {
        return Ok(error_response(&call, &request.member_id, error));
    }
    let parked = DelayedRequest::open(&shard);
    let group_id = request.group_id.clone();
    let member_id = request.member_id.clone();
    let joining = joining(&call, &shard, request, &parked);
    call.release_body();
    if let Err(error) = send_to_coordinator(&shard, group_id, joining).await {
        return Ok(error_response(&call, "", error));
    }
    let outcome = async move {
        let joined = match parked.response(call.connection.ended()).await {
            Some(DelayedResponse::Join(joined)) => joined,
            Some(DelayedResponse::Sync(_)) | None => {
                join_error_response(&member_id, ErrorCode::NotCoordinator)
            }
        };
        call.respond::<JoinGroupResponse>(&joined)
    };
    Ok(HandlerResult::Pending {
        outcome: Box::pin(outcome),
        held_bytes: 0,
    })
}

async fn send_to_coordinator(
    shard: &Rc<Shard>,
    group_id: String,
    joining: JoinRequest,
) -> Result<(), ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let join = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = shard.image();
        let mut is_decided = false;
        let joined = groups.write(&shard, |groups, now| {
            is_decided = true;
            groups.join(&group_id, joining, (now, &image))
        });
        let joined = joined.await;
        // The join stands when the replicas are late, and its response follows. With an error instead, the client would never
        // learn its member id, and the next rebalance would wait for that member until its session expires.
        if is_decided && joined == Err(TIMED_OUT) {
            return Ok(());
        }
        joined
    };
    shard.call(location.owner, join).await
}

fn joining(
    call: &Call,
    shard: &Shard,
    request: JoinGroupRequest,
    parked: &DelayedRequest,
) -> JoinRequest {
    let version = call.header.api_version;
    let client_id = call.client_id().to_owned();
    let name = request.group_instance_id.as_ref().unwrap_or(&client_id);
    let fresh_id = format!("{name}-{}", random_uuid(shard));
    // Copy the metadata, because a slice would keep the whole request in memory.
    let protocols = request.protocols.into_iter().map(|protocol| Protocol {
        name: protocol.name,
        metadata: Bytes::copy_from_slice(&protocol.metadata),
    });
    JoinRequest {
        token: parked.token(),
        fresh_id,
        instance_id: request.group_instance_id,
        client_id,
        client_host: java_address(call.connection.peer.ip()),
        rebalance_timeout_ms: if version < REBALANCE_TIMEOUT_FROM_VERSION {
            request.session_timeout_ms
        } else {
            request.rebalance_timeout_ms
        },
        session_timeout_ms: request.session_timeout_ms,
        protocol_type: request.protocol_type,
        protocols: protocols.collect(),
        needs_known_id: version >= KNOWN_ID_FROM_VERSION,
        can_skip_assignment: version >= SKIP_ASSIGNMENT_FROM_VERSION,
        member_id: request.member_id,
        reason: request.reason,
    }
}

fn error_response(call: &Call, member_id: &str, error: ErrorCode) -> HandlerResult {
    HandlerResult::Ready(call.respond(&join_error_response(member_id, error)))
}
