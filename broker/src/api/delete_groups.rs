//! `DeleteGroups` (42), versions 0-3: one hop for each group, many concurrently. Each deletion is durable before
//! the response is sent. Shell.

use std::cell::Cell;
use std::rc::Rc;

use coordinator::group::GroupDecision;
use coordinator::group::Groups;
use coordinator::group::share::ShareGroup;
use metadata::acls::Operation::Delete;
use protocol::error_code::ErrorCode;
use protocol::messages::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};

use crate::api::common::forwarding::take_denied;
use crate::api::share_group_offsets::delete_states;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::long_request::{ENTRIES_PER_PART, LongRequest};
use crate::shard::Shard;

/// The number of groups of one request that are deleted concurrently.
const CONCURRENT_DELETIONS_MAX: usize = 50;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: DeleteGroupsRequest = call.request()?;
    let denied = take_denied(&mut request.groups_names, |id| {
        Some(DeletableGroupResult {
            error_code: call.authorizer().authorize_group(Delete, id).err()?.code(),
            group_id: id.clone(),
            ..Default::default()
        })
    });
    let shard = &call.connection.shard;
    let names = request.groups_names.into_iter().enumerate();
    let deleting = Rc::clone(shard);
    let delete = move |(position, group_id): (usize, String)| {
        let shard = Rc::clone(&deleting);
        async move {
            let (Ok(error) | Err(error)) = delete(&shard, group_id.clone()).await;
            let result = DeletableGroupResult {
                group_id,
                error_code: error.into(),
                ..Default::default()
            };
            (position, result)
        }
    };
    let mut results = runtime::tasks::for_each(names, CONCURRENT_DELETIONS_MAX, delete).await;
    results.sort_unstable_by_key(|(position, _)| *position);
    let response = DeleteGroupsResponse {
        results: results
            .into_iter()
            .map(|(_, result)| result)
            .chain(denied)
            .collect(),
        ..Default::default()
    };
    Ok(call.respond(&response))
}

async fn delete(shard: &Rc<Shard>, group_id: String) -> Result<ErrorCode, ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let delete = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let (group_id, has_more) = (&group_id, &Cell::new(true));
        let has_states = &|groups: &Groups| {
            groups
                .find::<ShareGroup>(group_id)
                .is_ok_and(|group| !group.has_no_states(&shard.image()))
        };
        if groups.peek(has_states) {
            Box::pin(delete_states(&shard, group_id, |_| true))
                .await
                .map_err(|error| error.code)?;
        }
        let mut request = LongRequest::new(&groups, &shard);
        while has_more.take() {
            let entries = groups.peek(|groups| groups.offset_count(group_id, ENTRIES_PER_PART));
            let delete = move |groups: &mut Groups, _| {
                if has_states(groups) {
                    return GroupDecision::only(ErrorCode::CoordinatorNotAvailable);
                }
                let (decision, is_complete) = groups.delete_group(group_id, ENTRIES_PER_PART);
                has_more.set(!is_complete);
                decision
            };
            request.part(entries, delete).await;
        }
        let outcomes = request.written().await?;
        Ok(outcomes.last().copied().unwrap_or(ErrorCode::None))
    };
    shard.call(location.owner, delete).await
}
