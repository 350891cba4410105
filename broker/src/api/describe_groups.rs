//! `DescribeGroups` (15), versions 0-6: one hop for each group. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use metadata::acls::Operation::Describe;
use protocol::error_code::ErrorCode;
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse};

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

/// The cost of describing one group, in entries of long work.
pub(crate) const ENTRIES_PER_GROUP: usize = 10;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeGroupsRequest = call.request()?;
    let shard = &call.connection.shard;
    let mut response = ChunkedListResponse::begin(&call);
    let mut pieces = shard.long_work.pieces();
    for group_id in request.groups {
        pieces.spend(ENTRIES_PER_GROUP).await;
        let described = describe(&call, group_id.clone()).await;
        let mut described = described.unwrap_or_else(|error| DescribedGroup {
            group_id,
            error_code: error.into(),
            ..DescribedGroup::default()
        });
        if request.include_authorized_operations && described.error_code == 0 {
            described.authorized_operations =
                call.authorizer().group_operations(&described.group_id);
        }
        let partial = DescribeGroupsResponse {
            groups: vec![described],
            ..Default::default()
        };
        response.add(partial, 1).await?;
    }
    Ok(response.finish())
}

async fn describe(call: &Call, group_id: String) -> Result<DescribedGroup, ErrorCode> {
    call.authorizer().authorize_group(Describe, &group_id)?;
    let (shard, version) = (&call.connection.shard, call.header.api_version);
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let describe = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let described =
            groups.inspect(&shard, |groups| groups.describe_classic(&group_id, version));
        described.await
    };
    shard.call(location.owner, describe).await
}
