//! `OffsetCommit` (8), versions 1-10. Shell: the rules are in `group::offset_commit`.
//!
//! Unknown partitions are rejected here. The others go to the group's coordinator in one hop, and the response is
//! sent when the commit is durable. Version 10 identifies topics by id. The commit time is always the broker's, also
//! where a client of version 1 gives its own.
//!
//! The connection reads its next commit meanwhile, so consecutive commits share disk writes and replication rounds.

use std::rc::Rc;

use coordinator::group::offset_commit::{CommitResult, Committer, OffsetToCommit};
use coordinator::group::{GroupDecision, Groups};
use coordinator::machine::Now;
use futures_lite::future;
use protocol::error_code::ErrorCode;
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use runtime::tasks;

use crate::api::HandlerResult;
use crate::api::common::committed_offsets::{RequestedTopic, fill_in_results};
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime;
use crate::coordinator_runtime::commit_order::Ticket;
use crate::coordinator_runtime::long_request::{ENTRIES_PER_PART, LongRequest};
use crate::coordinator_runtime::running::Detached;
use crate::coordinator_runtime::running::Running;
use crate::net::connection::Connection;
use crate::shard::Shard;

/// What a commit holds until its response is ready, in addition to its offsets: its tasks, its header and its reply.
const IN_FLIGHT_BYTES: usize = 3 << 10;
/// What its offsets hold, as a multiple of their encoded size.
const IN_FLIGHT_FACTOR: usize = 8;
/// What a completed task holds in addition to its response.
const TASK_BYTES: usize = 256;

pub(crate) async fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let request: OffsetCommitRequest = call.request()?;
    let client_id_bytes = call.client_id().len();
    let held_bytes = IN_FLIGHT_BYTES + client_id_bytes + call.body.len() * IN_FLIGHT_FACTOR;
    // These have their own pool, because many that wait for a slow disk must not hold the memory of other requests.
    let Some(mut memory) = call
        .connection
        .shard
        .clients
        .offset_commits
        .try_acquire(held_bytes)
    else {
        return Ok(HandlerResult::Ready(Box::pin(respond(call, request)).await));
    };
    call.release_body();
    let connection = Rc::clone(&call.connection);
    let mut outcome = Box::pin(respond(call, request));
    // The first poll sends the commit to its coordinator.
    if let Some(outcome) = future::poll_once(&mut outcome).await {
        return Ok(HandlerResult::Ready(outcome));
    }
    // The connection polls a response only when the earlier ones are complete, and this one may hold a position in a queue.
    let task = Detached::of(tasks::spawn_unboxed(async move {
        let outcome = connection.quotas.timed(outcome.as_mut()).await;
        // Only the response waits for a client that does not read.
        if let Outcome::Respond(response) = &outcome {
            memory.shrink_to(TASK_BYTES + response.held_bytes());
        }
        (outcome, memory)
    }));
    Ok(HandlerResult::Appended(Box::pin(async { task.await.0 })))
}

async fn respond(call: Call, request: OffsetCommitRequest) -> Outcome {
    let committer = Committer {
        group_id: request.group_id,
        member_id: request.member_id,
        group_instance_id: request.group_instance_id,
        generation_or_epoch: request.generation_id_or_member_epoch,
        version: call.header.api_version,
    };
    let commit = |offsets| {
        commit(
            &call.connection,
            committer,
            request.retention_time_ms,
            offsets,
        )
    };
    let topics = commit_topics(&call, request.topics, commit).await;
    call.respond(&OffsetCommitResponse {
        topics,
        ..Default::default()
    })
}

/// Returns the topics of the response. `commit` gets the offsets of the partitions that exist, if there are any, and
/// the offset of the image in which they exist.
pub(crate) async fn commit_topics<T, F>(
    call: &Call,
    topics: Vec<T>,
    commit: impl FnOnce((Vec<OffsetToCommit>, i64)) -> F,
) -> Vec<T::Response>
where
    T: RequestedTopic,
    F: Future<Output = Result<Vec<ErrorCode>, ErrorCode>>,
{
    let shard = &call.connection.shard;
    let image = shard.image();
    let (mut offsets, mut responses) = (Vec::new(), Vec::new());
    for topic in topics {
        let known = match topic.id(call.header.api_version) {
            Some(id) => call.authorizer().readable_topic_by_id(&image, id),
            None => call.authorizer().readable_topic(&image, topic.name()),
        };
        responses.extend(topic.collect_offsets(known, &mut offsets));
    }
    if !offsets.is_empty() {
        let count = offsets.len();
        let committed = commit((offsets, image.applied.offset)).await;
        let outcomes = committed.unwrap_or_else(|error| vec![error; count]);
        shard.long_work.pieces().spend(count).await;
        fill_in_results(responses.iter_mut().flat_map(T::error_codes), &outcomes);
    }
    responses
}

async fn commit(
    connection: &Connection,
    committer: Committer,
    retention_ms: i64,
    (offsets, image_offset): (Vec<OffsetToCommit>, i64),
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let (shard, peer) = (&connection.shard, connection.peer);
    let location = coordinator_runtime::locate::<Groups>(shard, &committer.group_id)?;
    let commit = move |shard: Rc<Shard>| {
        let ticket = shard.groups.commit_order.ticket(peer);
        async move {
            ticket.turn().await;
            let groups = coordinator_runtime::active::<Groups>(&shard, location.index).await?;
            let image = coordinator_runtime::image_since(&shard, image_offset).await;
            let commit = |groups: &mut Groups, now, offsets| {
                groups.commit(&committer, retention_ms, offsets, (now, &image))
            };
            commit_in_parts((&groups, &shard), offsets, &commit, Some(ticket)).await
        }
    };
    shard.call(location.owner, commit).await
}

/// Commits the offsets in parts of `ENTRIES_PER_PART`, and returns an error code for each offset.
pub(crate) async fn commit_in_parts(
    (groups, shard): (&Rc<Running<Groups>>, &Rc<Shard>),
    offsets: Vec<OffsetToCommit>,
    commit: &impl Fn(&mut Groups, Now, Vec<OffsetToCommit>) -> GroupDecision<CommitResult>,
    ticket: Option<Ticket>,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let count = offsets.len();
    let mut outcomes = Vec::with_capacity(count);
    let mut offsets = offsets.into_iter().peekable();
    let mut request = LongRequest::new(groups, shard);
    while offsets.peek().is_some() {
        let part: Vec<_> = offsets.by_ref().take(ENTRIES_PER_PART).collect();
        let size = part.len();
        let commit = move |groups: &mut Groups, now| commit(groups, now, part);
        request.part(size, commit).await;
    }
    drop(ticket);
    for committed in request.written().await? {
        let size = ENTRIES_PER_PART.min(count - outcomes.len());
        outcomes.extend(committed.unwrap_or_else(|error| vec![error; size]));
    }
    Ok(outcomes)
}
