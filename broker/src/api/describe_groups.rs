//! `DescribeGroups` (15), versions 0-6: one hop for each group. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use metadata::acls::Operation::Describe;
use protocol::api_error::ApiError;
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse};

use crate::api::common::group_descriptions::describe_all;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeGroupsRequest = call.request()?;
    let with_operations = request.include_authorized_operations;
    let response_of = |group| DescribeGroupsResponse {
        groups: vec![group],
        ..Default::default()
    };
    describe_all(
        &call,
        request.groups,
        with_operations,
        describe,
        response_of,
    )
    .await
}

async fn describe(call: &Call, group_id: &str) -> Result<DescribedGroup, ApiError> {
    call.authorizer().authorize_group(Describe, group_id)?;
    let (shard, version) = (&call.connection.shard, call.header.api_version);
    let location = coordinator_runtime::locate::<Groups>(shard, group_id)?;
    let group_id = group_id.to_owned();
    let describe = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let described =
            groups.inspect(&shard, |groups| groups.describe_classic(&group_id, version));
        described.await
    };
    Ok(shard.call(location.owner, describe).await?)
}
