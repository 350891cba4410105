//! `OffsetDelete` (47), version 0. Shell: the rules are in `group::delete`.
//!
//! Unknown partitions are rejected here. The others go to the group's coordinator in one hop.

use std::rc::Rc;

use coordinator::group::Groups;
use coordinator::group::delete::OffsetsToDelete;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};

use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::committed_offsets::fill_in_results;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::long_request::{LongRequest, parts};
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: OffsetDeleteRequest = call.request()?;
    let shard = &call.connection.shard;
    let mut response = OffsetDeleteResponse::default();
    let mut to_delete = OffsetsToDelete::new();
    let image = shard.image();
    for topic in request.topics {
        if !topic.partitions.is_empty() {
            let topic_response =
                collect_partitions(call.authorizer(), &image, topic, &mut to_delete);
            response.topics.push(topic_response);
        }
    }
    match delete(shard, request.group_id, to_delete).await {
        Ok(outcomes) => {
            let partitions = response
                .topics
                .iter_mut()
                .flat_map(|topic| &mut topic.partitions);
            fill_in_results(
                partitions.map(|partition| &mut partition.error_code),
                &outcomes,
            );
        }
        Err(error) => {
            response.error_code = error.into();
            response.topics.clear();
        }
    }
    Ok(call.respond(&response))
}

/// Collects the partitions that exist.
fn collect_partitions(
    authorizer: RequestAuthorizer<'_>,
    image: &ClusterImage,
    topic: OffsetDeleteRequestTopic,
    to_delete: &mut OffsetsToDelete,
) -> OffsetDeleteResponseTopic {
    let known = authorizer.readable_topic(image, &topic.name);
    let mut existing = Vec::new();
    let partitions = topic.partitions.iter().map(|partition| {
        let partition_index = partition.partition_index;
        let exists = known.is_ok_and(|known| known.partition(partition_index).is_some());
        let error = if exists {
            existing.push(partition_index);
            ErrorCode::None
        } else {
            known.err().unwrap_or(ErrorCode::UnknownTopicOrPartition)
        };
        OffsetDeleteResponsePartition {
            partition_index,
            error_code: error.into(),
        }
    });
    let partitions = partitions.collect();
    to_delete.push((topic.name.clone(), existing));
    OffsetDeleteResponseTopic {
        name: topic.name,
        partitions,
    }
}

async fn delete(
    shard: &Rc<Shard>,
    group_id: String,
    to_delete: OffsetsToDelete,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let location = coordinator_runtime::locate::<Groups>(shard, &group_id)?;
    let delete = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let group_id = &group_id;
        let mut request = LongRequest::new(&groups, &shard);
        // There is always at least one part, because the group is validated with it.
        for part in parts(to_delete, |(_, partitions)| 1 + partitions.len()) {
            let entries = part.iter().map(|(_, partitions)| partitions.len()).sum();
            let delete = move |groups: &mut Groups, _| groups.delete_offsets(group_id, &part);
            request.part(entries, delete).await;
        }
        let outcomes: Result<Vec<_>, _> = request.written().await?.into_iter().collect();
        Ok(outcomes?.concat())
    };
    shard.call(location.owner, delete).await
}
