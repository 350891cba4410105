//! `ListGroups` (16), versions 0-5: one hop to each shard that coordinates groups. Shell.

use std::rc::Rc;

use coordinator::group::Groups;
use coordinator::group::describe::ListFilter;
use metadata::acls::Operation::Describe;
use metadata::acls::Resource;
use protocol::error_code::ErrorCode;
use protocol::messages::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use crate::api::common::response_size::ResponseSize;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: ListGroupsRequest = call.request()?;
    let shard = &call.connection.shard;
    let filter = ListFilter {
        states: request.states_filter,
        types: request.types_filter,
    };
    let counted = filter.clone();
    let size =
        ResponseSize::for_list(&call, move |groups: &Groups| groups.list(&counted).len()).await;
    let is_large = size.is_large();
    let mut response = ListGroupsResponse::default();
    for (owner, indexes) in coordinator_runtime::partitions_by_owner::<Groups>(shard) {
        let filter = filter.clone();
        let list = move |shard: Rc<Shard>| list(shard, indexes, filter, is_large);
        match shard.call(owner, list).await {
            Ok(groups) => response.groups.extend(groups),
            Err(error) => response.error_code = error.into(),
        }
    }
    let authorizer = call.authorizer();
    if !authorizer.is_allowed_on_cluster(Describe) {
        response
            .groups
            .retain(|group| authorizer.is_allowed(Describe, Resource::Group, &group.group_id));
    }
    size.finish();
    Ok(call.respond(&response))
}

/// Lists the groups in the given partitions of `__consumer_offsets`, which this shard owns.
async fn list(
    shard: Rc<Shard>,
    indexes: Vec<i32>,
    filter: ListFilter,
    is_large: bool,
) -> Result<Vec<ListedGroup>, ErrorCode> {
    let mut listed = Vec::new();
    let mut pieces = shard.long_work.pieces();
    for index in indexes {
        let of_partition = async {
            let groups = coordinator_runtime::active::<Groups>(&shard, index).await?;
            pieces.spend(groups.peek(Groups::len)).await;
            let list = |groups: &Groups| groups.list(&filter);
            if is_large {
                Ok(groups.peek(list))
            } else {
                groups.inspect(&shard, list).await
            }
        };
        match of_partition.await {
            Ok(groups) => listed.extend(groups),
            // This broker does not coordinate the partition at present.
            Err(ErrorCode::NotCoordinator) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(listed)
}
