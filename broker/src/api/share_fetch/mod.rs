//! `ShareFetch` (78) and `ShareAcknowledge` (79), versions 1-2: a member acknowledges records, and the first gives it more.
//! Shell.
//!
//! Acknowledgements count before the fetch looks, and are written while it does; the answer waits for both.

mod answers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use protocol::messages::share_fetch_request::ShareFetchRequest;
use runtime::{clock, tasks};

use super::denials::Deniable as _;
use super::share_group::{MEMBER_ID_MAX, check_offered};
use super::{Answer, Call, CloseReason, Outcome};
use crate::config::share_groups::DeliveryRules;
use crate::metadata::acls::Operation::Read;
use crate::partition::table::PartitionId;
use crate::share::acknowledgement::{self, Acknowledgements};
use crate::share::leader::{self, Deliveries, Delivery, Fetch};
use crate::share::session::{FIRST_EPOCH, LAST_EPOCH, Session, Whose};
use crate::share::window::{Appetite, Holder};

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
/// Partitions that do not exist here, or not yet, and that a session remembers.
const UNKNOWN_MAX: usize = 1_000;
/// What a request that waits holds for each of its bytes, at most.
const HELD_FACTOR: usize = 24;

/// What a request says of each partition for which it acknowledges something.
type Said = BTreeMap<PartitionId, Result<Acknowledgements, ErrorCode>>;

/// Both requests have them in the same fields.
macro_rules! said {
    ($request:expr) => {{
        let mut said = Said::new();
        for topic in &$request.topics {
            for partition in &topic.partitions {
                let batches = partition.acknowledgement_batches.iter();
                let batches =
                    batches.map(|it| (it.first_offset, it.last_offset, &*it.acknowledge_types));
                let read = acknowledgement::read(batches, $request.is_renew_ack);
                said.insert((topic.topic_id, partition.partition_index), read);
            }
        }
        said
    }};
}

/// A request that its session has taken.
struct Entered {
    group: Arc<str>,
    holder: Holder,
    rules: DeliveryRules,
    /// Whose session ends with this request.
    closed: Option<Whose>,
}

pub(super) async fn acknowledge(mut call: Call) -> Result<Answer, CloseReason> {
    let request: ShareAcknowledgeRequest = call.request()?;
    let entered = whose(
        &call,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )
    .and_then(|whose| match request.share_session_epoch {
        FIRST_EPOCH => Err(ErrorCode::InvalidShareSessionEpoch),
        epoch => enter(&call, &whose, epoch, |_| ()),
    });
    let (entered, said) = match entered {
        Ok(entered) => (entered, said!(request)),
        Err(error) => return Ok(Answer::Ready(call.respond(&request.denied(error)))),
    };
    Ok(pending(call.let_go_for(HELD_FACTOR), async move {
        let (acknowledged, _) = entered.serve(&call, said, None).await;
        call.respond(&answers::of_acknowledge(
            &call,
            &entered.rules,
            &acknowledged,
        ))
    }))
}

pub(super) async fn fetch(mut call: Call) -> Result<Answer, CloseReason> {
    let request: ShareFetchRequest = call.request()?;
    let held_bytes = call.let_go_for(HELD_FACTOR);
    let deadline = clock::monotonic()
        + Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into());
    let mut said = said!(request);
    said.retain(|_, said| !said.as_ref().is_ok_and(Vec::is_empty));
    let (mut partitions, mut told) = (Vec::new(), Deliveries::new());
    let entered = check(&call, &request, &said).and_then(|whose| {
        enter(&call, &whose, request.share_session_epoch, |session| {
            (partitions, told) = update(&call, session, &request)
        })
    });
    Ok(pending(held_bytes, async move {
        let entered = match entered {
            Ok(entered)
                if matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT)
                    || entered.closed.is_some() =>
            {
                entered
            }
            Ok(_) => return call.respond(&request.denied(ErrorCode::UnknownServerError)),
            Err(error) => {
                if error == ErrorCode::ShareSessionLimitReached {
                    // so that the client does not ask again at once
                    let (Ok(()) | Err(_)) = tasks::until(deadline, call.connection.ended()).await;
                }
                return call.respond(&request.denied(error));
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
                group: Arc::clone(&entered.group),
                partitions,
                rules: entered.rules,
                bytes_max,
                deadline,
                appetite: Appetite {
                    holder: entered.holder.clone(),
                    records: request.max_records.into(),
                    is_exact: request.share_acquire_mode == RECORD_LIMIT,
                    batch_size: request.batch_size.into(),
                },
            });
        let (acknowledged, deliveries) = entered.serve(&call, said, fetch).await;
        call.count_fetched(|| {
            deliveries
                .values()
                .flatten()
                .flat_map(|it| &it.batches)
                .map(|it| it.len())
                .sum()
        });
        told.extend(deliveries);
        call.respond(&answers::of_fetch(
            &call,
            &entered.rules,
            &acknowledged,
            told,
        ))
    }))
}

/// The connection's writer takes such answers up one after the other, so a session's requests are served in their order.
fn pending(held_bytes: usize, outcome: impl Future<Output = Outcome> + 'static) -> Answer {
    Answer::Pending {
        outcome: Box::pin(outcome),
        held_bytes,
    }
}

fn whose(call: &Call, group: Option<&str>, member: Option<&str>) -> Result<Whose, ErrorCode> {
    check_offered(call)?;
    let group = group.ok_or(ErrorCode::InvalidRequest)?;
    call.rights().group(Read, group)?;
    let member = member.filter(|id| (1..=MEMBER_ID_MAX).contains(&id.chars().count()));
    Ok((
        group.to_owned(),
        member.ok_or(ErrorCode::InvalidRequest)?.to_owned(),
    ))
}

fn check(call: &Call, request: &ShareFetchRequest, said: &Said) -> Result<Whose, ErrorCode> {
    let whose = whose(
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
    match (request.is_renew_ack && fetches)
        || (request.share_session_epoch == FIRST_EPOCH && !said.is_empty())
    {
        true => Err(ErrorCode::InvalidRequest),
        false => Ok(whose),
    }
}

fn enter(
    call: &Call,
    whose: &Whose,
    epoch: i32,
    update: impl FnOnce(&mut Session),
) -> Result<Entered, ErrorCode> {
    let (shard, mut sessions) = (
        &call.connection.shard,
        call.connection.share_sessions.borrow_mut(),
    );
    let settings = &shard.settings.groups.share;
    let session = sessions.enter(whose, epoch, settings.sessions_max)?;
    if epoch != LAST_EPOCH {
        update(session);
    }
    Ok(Entered {
        group: Arc::clone(&session.group),
        holder: session.holder.clone(),
        rules: settings.delivery(&whose.0, &shard.image()),
        closed: (epoch == LAST_EPOCH).then(|| whose.clone()),
    })
}

/// The partitions to fetch from, each time another first; and what is told in any case: the new ones, and the refused.
fn update(
    call: &Call,
    session: &mut Session,
    request: &ShareFetchRequest,
) -> (Vec<PartitionId>, Deliveries) {
    let (mut partitions, mut told, mut unknown) = (Vec::new(), Deliveries::new(), 0);
    let named = request.topics.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|it| (topic.topic_id, it.partition_index))
    });
    told.extend(
        named
            .filter(|id| session.fetched.insert(*id))
            .map(|id| (id, Ok(Delivery::default()))),
    );
    for topic in &request.forgotten_topics_data {
        for index in &topic.partitions {
            session.fetched.remove(&(topic.topic_id, *index));
        }
    }
    session.fetched.retain(|id| {
        let Err(error) = may_read(call, *id) else {
            partitions.push(*id);
            return true;
        };
        told.insert(*id, Err(error));
        unknown += 1;
        unknown <= UNKNOWN_MAX
    });
    session.visited.extend(&partitions);
    let turn = (request.share_session_epoch.unsigned_abs() as usize).checked_rem(partitions.len());
    partitions.rotate_left(turn.unwrap_or(0));
    (partitions, told)
}

fn may_read(call: &Call, (topic, index): PartitionId) -> Result<(), ErrorCode> {
    let image = call.connection.shard.image.borrow();
    let topic =
        call.rights()
            .resolve(&call.connection.granted, &image, &TopicRef::Id(topic), Read)?;
    topic
        .partition(index)
        .map(drop)
        .ok_or(ErrorCode::UnknownTopicOrPartition)
}

impl Entered {
    async fn serve(
        &self,
        call: &Call,
        said: Said,
        fetch: Option<Fetch>,
    ) -> (BTreeMap<PartitionId, ErrorCode>, Deliveries) {
        let shard = &call.connection.shard;
        let (mut sound, mut refused) = (Vec::new(), Vec::new());
        for (id, said) in said {
            match may_read(call, id).and(said) {
                Ok(acknowledgements) => sound.push((id, acknowledgements)),
                Err(error) => refused.push((id, error)),
            }
        }
        let unwritten =
            leader::acknowledge(shard, &self.group, &self.holder.member, self.rules, sound).await;
        let closed = self.closed.as_ref().and_then(|whose| {
            call.connection
                .share_sessions
                .borrow_mut()
                .remove_closed(whose)
        });
        if let Some(session) = closed {
            leader::leave(shard, &session, true).await;
        }
        let deliveries = match fetch {
            Some(fetch) => fetch.acquire(&call.connection).await,
            None => Deliveries::new(),
        };
        let mut acknowledged = unwritten.written().await;
        acknowledged.extend(refused);
        (acknowledged, deliveries)
    }
}
