//! `LeaveGroup` (13), versions 0-5: one hop to the group's coordinator. Shell.
//!
//! Before version 3 a request removes one member. Later versions may remove many, and administrators use them to
//! remove static members.

use std::rc::Rc;

use coordinator::group::Groups;
use coordinator::group::classic::LeavingMember;
use protocol::error_code::ErrorCode;
use protocol::messages::{LeaveGroupRequest, LeaveGroupResponse, MemberResponse};

use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

const MANY_FROM_VERSION: i16 = 3;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: LeaveGroupRequest = call.request()?;
    let is_one = call.header.api_version < MANY_FROM_VERSION;
    let leaving = if is_one {
        vec![LeavingMember {
            member_id: request.member_id,
            instance_id: None,
        }]
    } else {
        let members = request.members.into_iter().map(|member| LeavingMember {
            member_id: member.member_id,
            instance_id: member.group_instance_id,
        });
        members.collect()
    };
    let left = if request.group_id.is_empty() {
        Err(ErrorCode::InvalidGroupId)
    } else {
        send_to_coordinator(&call.connection.shard, request.group_id, leaving).await
    };
    let mut response = LeaveGroupResponse::default();
    match left {
        Ok(members) if is_one => {
            response.error_code = members.first().map_or(0, |member| member.error_code);
        }
        Ok(members) => response.members = members,
        Err(error) => response.error_code = error.into(),
    }
    Ok(call.respond(&response))
}

async fn send_to_coordinator(
    shard: &Rc<Shard>,
    group_id: String,
    leaving: Vec<LeavingMember>,
) -> Result<Vec<MemberResponse>, ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let leave = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = shard.image();
        let left = groups.write(&shard, |groups, now| {
            groups.leave(&group_id, &leaving, (now, &image))
        });
        left.await
    };
    shard.call(location.owner, leave).await
}
