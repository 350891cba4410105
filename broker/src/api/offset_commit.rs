//! `OffsetCommit` (8), versions 1-10. Shell: the rules are in `group::offset_commit`.
//!
//! Unknown partitions are rejected here. The others go to the group's coordinator in one hop, and the response is
//! sent when the commit is durable. Version 10 identifies topics by id. The commit time is always the broker's, also
//! where a client of version 1 gives its own.

use std::rc::Rc;

use coordinator::group::offset_commit::{
    CommitResult, Committer, OffsetToCommit, TOPIC_IDS_FROM_VERSION,
};
use coordinator::group::{GroupDecision, Groups};
use coordinator::machine::Now;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::offset_commit_request::{OffsetCommitRequest, OffsetCommitRequestTopic};
use protocol::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};

use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::committed_offsets::{RequestedCommit, collect_offsets, fill_in_results};
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::long_request::{ENTRIES_PER_PART, LongRequest};
use crate::coordinator_runtime::running::Running;
use crate::shard::Shard;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: OffsetCommitRequest = call.request()?;
    let shard = &call.connection.shard;
    let version = call.header.api_version;
    let committer = Committer {
        group_id: request.group_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        generation_or_epoch: request.generation_id_or_member_epoch,
        version,
    };
    let mut offsets = Vec::new();
    let mut response = OffsetCommitResponse::default();
    let image = shard.image();
    for topic in request.topics {
        response.topics.extend(collect_topic(
            call.authorizer(),
            &image,
            topic,
            version,
            &mut offsets,
        ));
    }
    if !offsets.is_empty() {
        let count = offsets.len();
        let image_offset = image.applied.offset;
        let retention_ms = request.retention_time_ms;
        let committed = commit(shard, committer, retention_ms, (offsets, image_offset)).await;
        let outcomes = committed.unwrap_or_else(|error| vec![error; count]);
        shard.long_work.pieces().spend(count).await;
        let partitions = response
            .topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions);
        fill_in_results(
            partitions.map(|partition| &mut partition.error_code),
            &outcomes,
        );
    }
    Ok(call.respond(&response))
}

/// Adds the topic's offsets to `offsets`, and returns its part of the response.
fn collect_topic(
    authorizer: RequestAuthorizer<'_>,
    image: &ClusterImage,
    topic: OffsetCommitRequestTopic,
    version: i16,
    offsets: &mut Vec<OffsetToCommit>,
) -> Option<OffsetCommitResponseTopic> {
    let known = if version >= TOPIC_IDS_FROM_VERSION {
        authorizer.readable_topic_by_id(image, topic.topic_id)
    } else {
        authorizer.readable_topic(image, &topic.name)
    };
    let requested = topic
        .partitions
        .into_iter()
        .map(|partition| RequestedCommit {
            partition: partition.partition_index,
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata: partition.committed_metadata,
        });
    let partition_response = |partition_index, error: ErrorCode| OffsetCommitResponsePartition {
        partition_index,
        error_code: error.into(),
    };
    let partitions = collect_offsets(known, requested, offsets, partition_response)?;
    Some(OffsetCommitResponseTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions,
    })
}

async fn commit(
    shard: &Rc<Shard>,
    committer: Committer,
    retention_ms: i64,
    (offsets, image_offset): (Vec<OffsetToCommit>, i64),
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let location = coordinator_runtime::locate::<Groups>(shard, &committer.group_id)?;
    let commit = move |shard: Rc<Shard>| async move {
        let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
        let image = coordinator_runtime::image_since(&shard, image_offset).await;
        let commit = |groups: &mut Groups, now, offsets| {
            groups.commit(&committer, retention_ms, offsets, (now, &image))
        };
        commit_in_parts((&groups, &shard), offsets, &commit).await
    };
    shard.call(location.owner, commit).await
}

/// Commits the offsets in parts of `ENTRIES_PER_PART`, and returns an error code for each offset.
pub(crate) async fn commit_in_parts(
    (groups, shard): (&Rc<Running<Groups>>, &Rc<Shard>),
    offsets: Vec<OffsetToCommit>,
    commit: &impl Fn(&mut Groups, Now, Vec<OffsetToCommit>) -> GroupDecision<CommitResult>,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let mut outcomes = Vec::with_capacity(offsets.len());
    let mut offsets = offsets.into_iter().peekable();
    let mut request = LongRequest::new(groups, shard);
    let mut sizes = Vec::new();
    while offsets.peek().is_some() {
        let part: Vec<_> = offsets.by_ref().take(ENTRIES_PER_PART).collect();
        sizes.push(part.len());
        let commit = move |groups: &mut Groups, now| commit(groups, now, part);
        request.part(sizes[sizes.len() - 1], commit).await;
    }
    for (size, committed) in sizes.into_iter().zip(request.written().await?) {
        outcomes.extend(committed.unwrap_or_else(|error| vec![error; size]));
    }
    Ok(outcomes)
}
