//! Routes requests to the coordinator of a share or streams group. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use coordinator::group::Groups;
use coordinator::group::common::client::ClientInfo;
use coordinator::group::operation::{IfMissing, OperationContext, ShareOrStreamsGroup};
use coordinator::group::share::ShareGroup;
use coordinator::group::share::states::StateOperations;
use coordinator::share::state::ShareKey;
use futures_lite::future;
use metadata::acls::Operation::Describe;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;

use crate::api::Call;
use crate::api::common::member_identity::java_address;
use crate::coordinator_runtime::{
    self,
    running::{Detached, Running},
};
use crate::shard::Shard;
use crate::share::persister;

/// Access to one group, on its coordinator's shard.
pub(crate) struct GroupCoordinator {
    shard: Rc<Shard>,
    groups: Rc<Running<Groups>>,
    group_id: Arc<str>,
}

/// The result of a share state change for each partition.
pub(crate) type StateChangeResults = BTreeMap<PartitionId, Result<(), ErrorCode>>;

pub(crate) async fn run<R, Fut>(
    shard: &Rc<Shard>,
    group_id: &str,
    operation: impl FnOnce(GroupCoordinator) -> Fut + Send + 'static,
) -> Result<R, ApiError>
where
    R: Send + 'static,
    Fut: Future<Output = Result<R, ApiError>> + 'static,
{
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId.into());
    }
    let location = coordinator_runtime::locate::<Groups>(shard, group_id)?;
    let group_id = group_id.into();
    let on_owner = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        // Detached, so that a share state change completes even if the client disconnects.
        Detached::run(operation(GroupCoordinator {
            shard,
            groups,
            group_id,
        }))
        .await
    };
    shard.call(location.owner, on_owner).await
}

/// Reads the group's state for a description. See [`Running::inspect`].
pub(crate) async fn read<G: ShareOrStreamsGroup + 'static, R: Send + 'static>(
    shard: &Rc<Shard>,
    group_id: &str,
    query: fn(&G, &ClusterImage) -> R,
) -> Result<R, ApiError> {
    run(shard, group_id, move |coordinator| async move {
        coordinator
            .groups
            .inspect(&coordinator.shard, |groups| {
                Ok(query(
                    groups.find(&coordinator.group_id)?,
                    &coordinator.shard.image(),
                ))
            })
            .await?
    })
    .await
}

/// A group is not described at all if the client may not describe one of its topics.
pub(crate) fn authorize_group_topic(call: &Call, topic: &str) -> Result<(), ApiError> {
    call.authorizer()
        .authorize_topic(Describe, topic)
        .map_err(|error| {
            ApiError::new(
                error,
                "The client may not describe all topics of the group.",
            )
        })
}

pub(crate) fn sender(call: &Call) -> ClientInfo {
    ClientInfo {
        client_id: call.client_id().to_owned(),
        client_host: java_address(call.connection.peer.ip()),
        fresh_id: String::new(),
    }
}

impl GroupCoordinator {
    pub(crate) async fn turn<G: ShareOrStreamsGroup, R>(
        &self,
        if_missing: IfMissing,
        operation: impl FnOnce(&mut G, &mut OperationContext<'_>) -> Result<R, ApiError>,
    ) -> Result<R, ApiError> {
        self.groups
            .write(&self.shard, |groups, now| {
                groups.run_operation(
                    (&self.group_id, if_missing),
                    (now, &self.shard.image()),
                    operation,
                )
            })
            .await?
    }

    /// Sends the change that `begin` returns to the share coordinators, and records the results in the group.
    pub(crate) async fn change_states(
        &self,
        if_missing: IfMissing,
        begin: impl FnOnce(
            &mut ShareGroup,
            &mut OperationContext<'_>,
        ) -> Result<StateOperations, ApiError>,
    ) -> Result<StateChangeResults, ApiError> {
        let mut has_begun = false;
        let begun = self.turn(if_missing, |group: &mut ShareGroup, turn| {
            let change = begin(group, turn)?;
            has_begun = !change.is_empty();
            Ok(change)
        });
        let begun = begun.await;
        if has_begun && begun.is_err() {
            let cancelled = self.turn(IfMissing::Reject, |group: &mut ShareGroup, _| {
                group.cancel_change();
                Ok(())
            });
            // The first poll applies the cancellation. Polling further would only wait for the slow replicas again.
            drop(future::poll_once(cancelled).await);
        }
        let change = begun?;
        if change.is_empty() {
            return Ok(StateChangeResults::new());
        }
        let requests = change
            .iter()
            .map(|(id, operation)| (ShareKey::new(&self.group_id, *id), operation.clone()));
        let results = persister::execute_all(&self.shard, requests.collect()).await;
        let changed: StateChangeResults = results
            .into_iter()
            .map(|(key, result)| (key.id, result.map(drop)))
            .collect();
        self.turn(IfMissing::Reject, |group: &mut ShareGroup, turn| {
            group.end_change(turn, &change, |id| changed.get(id) != Some(&Ok(())))
        })
        .await?;
        Ok(changed)
    }
}
