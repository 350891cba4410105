//! `ShareFetch` (78) and `ShareAcknowledge` (79), versions 1-2: a member acknowledges records and, with
//! `ShareFetch`, acquires more. Shell.
//!
//! Acknowledgements take effect before the fetch reads, and are persisted while it does. The response waits for
//! both.

mod frame;
mod responses;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::broker_status::Traffic;
use config::share_groups::DeliveryRules;
use coordinator::share::acknowledgement::{self, Acknowledgements};
use coordinator::share::window::{AcquireLimits, Holder};
use metadata::acls::Operation::Read;
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

use super::share_group::{MEMBER_ID_MAX, check_offered};
use super::{Call, CloseReason, HandlerResult, Outcome};
use crate::api::common::error_responses::ErrorResponse as _;
use crate::metrics::meters::{TopicCounter, TopicSums};
use crate::share::leader::{self, Deliveries, Delivery, Fetch};
use crate::share::session::{FINAL_EPOCH, INITIAL_EPOCH, Session, SessionKey};

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
/// The maximum number of unknown partitions that a session keeps. They may not exist on this broker yet.
const UNKNOWN_MAX: usize = 1_000;
/// An upper bound on the memory of a waiting request, as a multiple of its encoded size.
const HELD_FACTOR: usize = 24;

/// The acknowledgements of a request, by partition.
type AcksByPartition = BTreeMap<PartitionId, Result<Acknowledgements, ErrorCode>>;

/// Extracts the acknowledgements. Both requests have them in the same fields.
macro_rules! acks {
    ($request:expr) => {{
        let mut acks = AcksByPartition::new();
        for topic in &$request.topics {
            for partition in &topic.partitions {
                let batches = partition.acknowledgement_batches.iter();
                let batches = batches.map(|batch| {
                    (
                        batch.first_offset,
                        batch.last_offset,
                        &*batch.acknowledge_types,
                    )
                });
                let read = acknowledgement::read(batches, $request.is_renew_ack);
                acks.insert(
                    PartitionId::new(topic.topic_id, partition.partition_index),
                    read,
                );
            }
        }
        acks
    }};
}

/// A request that its share session has accepted.
struct SessionRequest {
    group: Arc<str>,
    holder: Holder,
    rules: DeliveryRules,
    /// The key of the session, if this request closes it.
    closed: Option<SessionKey>,
}

pub(super) async fn acknowledge(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let request: ShareAcknowledgeRequest = call.request()?;
    let accepted = session_key(
        &call,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )
    .and_then(|session_key| match request.share_session_epoch {
        INITIAL_EPOCH => Err(ErrorCode::InvalidShareSessionEpoch),
        epoch => enter(&call, &session_key, epoch, |_| ()),
    });
    let (accepted, acks) = match accepted {
        Ok(accepted) => (accepted, acks!(request)),
        Err(error) => {
            return Ok(HandlerResult::Ready(
                call.respond(&request.error_response(error)),
            ));
        }
    };
    Ok(pending(
        call.release_body_and_estimate(HELD_FACTOR),
        async move {
            let has_acks = acks.values().flatten().any(|acks| !acks.is_empty());
            let (mut acknowledged, _) = accepted.serve(&call, acks, None).await;
            // As in Kafka, a request that acknowledges nothing gets only its errors.
            acknowledged.retain(|_, error| has_acks || !error.is_none());
            call.respond(&responses::of_acknowledge(
                &call,
                &accepted.rules,
                &acknowledged,
            ))
        },
    ))
}

pub(super) async fn fetch(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let request: ShareFetchRequest = call.request()?;
    let held_bytes = call.release_body_and_estimate(HELD_FACTOR);
    let deadline = clock::monotonic()
        + Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into());
    let mut acks = acks!(request);
    acks.retain(|_, acks| !acks.as_ref().is_ok_and(Vec::is_empty));
    let (mut partitions, mut reported) = (Vec::new(), Deliveries::new());
    let accepted = check(&call, &request, &acks).and_then(|key| {
        enter(&call, &key, request.share_session_epoch, |session| {
            (partitions, reported) = update(&call, session, &request)
        })
    });
    Ok(pending(held_bytes, async move {
        let accepted = match accepted {
            Ok(accepted)
                if matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT)
                    || accepted.closed.is_some() =>
            {
                accepted
            }
            Ok(_) => return call.respond(&request.error_response(ErrorCode::UnknownServerError)),
            Err(error) => {
                if error == ErrorCode::ShareSessionLimitReached {
                    // Delay the response, so that the client does not retry immediately.
                    let (Ok(()) | Err(_)) = tasks::until(deadline, call.connection.ended()).await;
                }
                return call.respond(&request.error_response(error));
            }
        };
        let bytes_max = request
            .max_bytes
            .max(0)
            .unsigned_abs()
            .min(call.connection.shard.settings.limits.fetch_bytes_max)
            as usize;
        let bytes_max = bytes_max.min(call.fetch_allowance().unwrap_or(0));
        let fetch =
            (bytes_max > 0 && request.max_records > 0 && !partitions.is_empty()).then(|| Fetch {
                group: Arc::clone(&accepted.group),
                partitions,
                rules: accepted.rules,
                bytes_max,
                deadline,
                acquire_limits: AcquireLimits {
                    holder: accepted.holder.clone(),
                    records: request.max_records.into(),
                    is_exact: request.share_acquire_mode == RECORD_LIMIT,
                    batch_size: request.batch_size.into(),
                },
            });
        let (acknowledged, deliveries) = accepted.serve(&call, acks, fetch).await;
        count_delivered(&call, &deliveries);
        reported.extend(deliveries);
        Outcome::Respond(responses::of_fetch(
            &call,
            &accepted.rules,
            &acknowledged,
            reported,
        ))
    }))
}

/// Counts the bytes as those of a `Fetch` are: for the quota, the client, the topics and the partitions.
fn count_delivered(call: &Call, deliveries: &Deliveries) {
    let shard = &call.connection.shard;
    let mut topics = TopicSums::new(&shard.meters, [TopicCounter::BytesOut]);
    let mut total = 0;
    for (id, delivery) in deliveries {
        let batches = delivery.iter().flat_map(|delivery| &delivery.batches);
        let bytes: usize = batches.map(|batch| batch.bytes()).sum();
        if bytes > 0 {
            topics.add(id.topic_id, [bytes as u64]);
            shard.load.count_fetched(*id, bytes);
            total += bytes;
        }
    }
    call.count_fetched(|| total);
    call.connection.traffic.add(Traffic::of_fetched(total));
}

/// The connection's writer polls pending responses one after another, so the requests of a session are processed in
/// order.
fn pending(held_bytes: usize, outcome: impl Future<Output = Outcome> + 'static) -> HandlerResult {
    HandlerResult::Pending {
        outcome: Box::pin(outcome),
        held_bytes,
    }
}

fn session_key(
    call: &Call,
    group: Option<&str>,
    member: Option<&str>,
) -> Result<SessionKey, ErrorCode> {
    check_offered(call)?;
    let group = group.ok_or(ErrorCode::InvalidRequest)?;
    call.authorizer().authorize_group(Read, group)?;
    let member = member.filter(|id| (1..=MEMBER_ID_MAX).contains(&id.chars().count()));
    Ok((
        group.to_owned(),
        member.ok_or(ErrorCode::InvalidRequest)?.to_owned(),
    ))
}

fn check(
    call: &Call,
    request: &ShareFetchRequest,
    acks: &AcksByPartition,
) -> Result<SessionKey, ErrorCode> {
    let session_key = session_key(
        call,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )?;
    let fetches = [
        request.max_bytes,
        request.min_bytes,
        request.max_records,
        request.max_wait_ms,
    ] != [0; 4];
    let renews_and_fetches = request.is_renew_ack && fetches;
    let acknowledges_in_new_session =
        request.share_session_epoch == INITIAL_EPOCH && !acks.is_empty();
    if renews_and_fetches || acknowledges_in_new_session {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(session_key)
}

fn enter(
    call: &Call,
    session_key: &SessionKey,
    epoch: i32,
    update: impl FnOnce(&mut Session),
) -> Result<SessionRequest, ErrorCode> {
    let shard = &call.connection.shard;
    let mut sessions = call.connection.share_sessions.borrow_mut();
    let settings = &shard.settings.groups.share;
    let session = sessions.get_or_open(session_key, epoch, settings.sessions_max)?;
    if epoch != FINAL_EPOCH {
        update(session);
    }
    Ok(SessionRequest {
        group: Arc::clone(&session.group),
        holder: session.holder.clone(),
        rules: leader::delivery_rules(shard, &session_key.0),
        closed: (epoch == FINAL_EPOCH).then(|| session_key.clone()),
    })
}

/// Updates the session. Returns the partitions to fetch, rotated on each request, and those that the response must
/// include in any case: the new ones and those with errors.
fn update(
    call: &Call,
    session: &mut Session,
    request: &ShareFetchRequest,
) -> (Vec<PartitionId>, Deliveries) {
    let mut partitions = Vec::new();
    let mut reported = Deliveries::new();
    let mut unknown = 0;
    let named = request.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|partition| PartitionId::new(topic.topic_id, partition.partition_index))
    });
    reported.extend(
        named
            .filter(|id| session.fetched.insert(*id))
            .map(|id| (id, Ok(Delivery::default()))),
    );
    for topic in &request.forgotten_topics_data {
        for index in &topic.partitions {
            session
                .fetched
                .remove(&PartitionId::new(topic.topic_id, *index));
        }
    }
    session.fetched.retain(|id| {
        let Err(error) = may_read(call, *id) else {
            partitions.push(*id);
            return true;
        };
        reported.insert(*id, Err(error));
        unknown += 1;
        unknown <= UNKNOWN_MAX
    });
    session.visited.extend(&partitions);
    let rotation =
        (request.share_session_epoch.unsigned_abs() as usize).checked_rem(partitions.len());
    partitions.rotate_left(rotation.unwrap_or(0));
    (partitions, reported)
}

fn may_read(
    call: &Call,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
) -> Result<(), ErrorCode> {
    let image = call.connection.shard.image.borrow();
    let topic = call.authorizer().resolve_topic(
        &call.connection.authorized_topics,
        &image,
        &TopicRef::Id(topic),
        Read,
    )?;
    topic
        .partition(index)
        .map(drop)
        .ok_or(ErrorCode::UnknownTopicOrPartition)
}

impl SessionRequest {
    async fn serve(
        &self,
        call: &Call,
        acks: AcksByPartition,
        fetch: Option<Fetch>,
    ) -> (BTreeMap<PartitionId, ErrorCode>, Deliveries) {
        let shard = &call.connection.shard;
        let (mut valid, mut rejected) = (Vec::new(), Vec::new());
        for (id, acks) in acks {
            match may_read(call, id).and(acks) {
                Ok(acknowledgements) => valid.push((id, acknowledgements)),
                Err(error) => rejected.push((id, error)),
            }
        }
        let unwritten =
            leader::acknowledge(shard, &self.group, &self.holder.member, self.rules, valid).await;
        let closed = self.closed.as_ref().and_then(|session_key| {
            call.connection
                .share_sessions
                .borrow_mut()
                .remove_closed(session_key)
        });
        if let Some(session) = closed {
            leader::leave(shard, &session, true).await;
        }
        let deliveries = match fetch {
            Some(fetch) => fetch.acquire(&call.connection).await,
            None => Deliveries::new(),
        };
        let mut acknowledged = unwritten.written().await;
        acknowledged.extend(rejected);
        (acknowledged, deliveries)
    }
}
