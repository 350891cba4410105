//! Sends ISR changes to the controller with `AlterPartition`. One request is in flight at a time, and it carries all
//! pending changes of this shard. Shell.
//!
//! The controller's response is applied immediately. The metadata update with the same change may arrive before or
//! after it; the higher partition epoch wins.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use host::logging::lists::PartitionSet;
use host::logging::names::error_name;
use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_request::{PartitionData, TopicData};
use protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, BrokerState};
use protocol::partition_id::PartitionId;

use crate::disks::healing;
use crate::partition::followers::{Followers, Isr};
use crate::replication::handover::push;
use crate::replication::{leader, sickness};
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};

/// The longest backoff while no controller is active: `acks=all` may be waiting for a smaller ISR.
const UNREACHABLE_BACKOFF_MAX: Duration = Duration::from_millis(200);
/// How often the leader checks for lagging followers, unless half of `replica.lag.time.max.ms` is shorter.
const LAG_CHECK_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// A leader whose followers are all silent keeps them in the ISR for this long, because it may need one as its successor.
/// Those of an idle partition have exceeded the lag time as soon as a record arrives.
const HANDOVER_TIME: Duration = Duration::from_secs(5);
const LAG_CHECK_INTERVAL_MIN: Duration = Duration::from_millis(1);
/// The controller handles other requests between two of this size.
const ELECTIONS_MAX: usize = 1_000;
const ANY_BROKER_EPOCH: i64 = -1;

/// Replicas with their broker epochs.
type Members = Vec<(i32, i64)>;

/// The partitions with an ISR change to send to the controller.
#[derive(Debug, Default)]
pub(crate) struct IsrChanges {
    queued: RefCell<BTreeSet<PartitionId>>,
    is_sending: Cell<bool>,
}

impl IsrChanges {
    /// Queues the proposed ISR change of a partition, and starts the sending task if necessary.
    pub(crate) fn enqueue(&self, shard: &Rc<Shard>, id: PartitionId) {
        self.queued.borrow_mut().insert(id);
        if !self.is_sending.replace(true) {
            runtime::tasks::spawn(send_all(Rc::clone(shard))).detach();
        }
    }
}

async fn send_all(shard: Rc<Shard>) {
    let changes = &shard.replication.isr_changes;
    while !shard.stop.is_requested() {
        let mut queued = changes.queued.take();
        queued.retain(|id| {
            let is_pending = is_pending(&shard, *id);
            if !is_pending {
                shard.stalls.clear(StallKind::IsrChange, *id);
            }
            is_pending
        });
        if queued.is_empty() {
            break;
        }
        let request = request(&shard, &queued, proposed_members);
        let newest = AlterPartitionRequest::VERSIONS.max;
        let cause = match shard.send_to_controller(request, newest).await {
            Some(response) if response.error_code == ErrorCode::None.code() => {
                process_response(&shard, queued, &response);
                continue;
            }
            Some(response) => describe_error(response.error_code),
            None => "no active controller responds to AlterPartition".to_owned(),
        };
        let backoffs = queued.iter().map(|id| report_stall(&shard, *id, &cause));
        let backoff = backoffs.max().unwrap_or_default();
        runtime::tasks::sleep(backoff.min(UNREACHABLE_BACKOFF_MAX)).await;
        changes.queued.borrow_mut().extend(queued);
    }
    changes.is_sending.set(false);
}

/// Asks the controller for other leaders, on behalf of a broker in maintenance. The request is an `AlterPartition` that
/// changes nothing, so it is void once the ISR has changed. A later image shows the result.
pub(super) async fn request_successors(shard: &Shard, ids: &[PartitionId]) {
    let members = |followers: &Followers| {
        let members = followers.isr().members.iter();
        Some(members.map(|id| (*id, ANY_BROKER_EPOCH)).collect())
    };
    for chunk in ids.chunks(ELECTIONS_MAX) {
        let request = request(shard, &chunk.iter().copied().collect(), members);
        let newest = AlterPartitionRequest::VERSIONS.max;
        shard.send_to_controller(request, newest).await;
    }
}

fn proposed_members(followers: &Followers) -> Option<Members> {
    let with_epoch = |id: &i32| (*id, followers.proposed_broker_epoch(*id));
    Some(followers.proposed_isr()?.iter().map(with_epoch).collect())
}

/// `members_of` returns the ISR to request, with the broker epochs of the followers.
fn request(
    shard: &Shard,
    queued: &BTreeSet<PartitionId>,
    members_of: fn(&Followers) -> Option<Members>,
) -> AlterPartitionRequest {
    let node_id = shard.settings.node_id;
    let own_epoch = shard.broker_epoch;
    let mut topics: Vec<TopicData> = Vec::new();
    for id in queued {
        let Some(partition) = shard.partitions.get(*id) else {
            continue;
        };
        let proposal = partition.with_followers(|followers, _| {
            let members = members_of(followers)?.into_iter();
            let members = members.map(|(broker_id, epoch)| BrokerState {
                broker_id,
                broker_epoch: if broker_id == node_id {
                    own_epoch
                } else {
                    epoch
                },
            });
            Some((members.collect(), followers.isr().partition_epoch))
        });
        let Some((members, partition_epoch)): Option<(Vec<BrokerState>, i32)> = proposal.flatten()
        else {
            continue;
        };
        let data = PartitionData {
            partition_index: id.index,
            leader_epoch: partition.leader_epoch(),
            new_isr: members.iter().map(|member| member.broker_id).collect(),
            new_isr_with_epochs: members,
            partition_epoch,
            ..Default::default()
        };
        match topics.last_mut() {
            Some(topic) if topic.topic_id == id.topic_id => topic.partitions.push(data),
            _ => topics.push(TopicData {
                topic_id: id.topic_id,
                partitions: vec![data],
            }),
        }
    }
    AlterPartitionRequest {
        broker_id: node_id,
        broker_epoch: own_epoch,
        topics,
    }
}

fn is_pending(shard: &Shard, id: PartitionId) -> bool {
    shard.partitions.get(id).is_some_and(|partition| {
        partition.with_followers(|followers, _| followers.proposed_isr().is_some()) == Some(true)
    })
}

/// Applies the controller's decisions. A partition without a decision is retried after its own backoff, so that it does
/// not delay the others.
fn process_response(
    shard: &Rc<Shard>,
    mut missing: BTreeSet<PartitionId>,
    response: &AlterPartitionResponse,
) {
    let mut retries: BTreeMap<Duration, Vec<PartitionId>> = BTreeMap::new();
    let mut retry = |id: PartitionId, cause: &str| {
        let backoff = report_stall(shard, id, cause);
        retries.entry(backoff).or_default().push(id);
    };
    for topic in &response.topics {
        for result in &topic.partitions {
            let id = PartitionId::new(topic.topic_id, result.partition_index);
            missing.remove(&id);
            let Some(partition) = shard.partitions.get(id) else {
                continue;
            };
            match ErrorCode::from_code(result.error_code) {
                Some(ErrorCode::None) => partition.isr_committed(Isr {
                    members: result.isr.clone(),
                    partition_epoch: result.partition_epoch,
                }),
                // the follower may join later
                Some(ErrorCode::IneligibleReplica) => {
                    partition.with_followers(|followers, _| followers.proposal_rejected());
                }
                // This broker's metadata is older than the controller's. The next update resolves the proposal.
                Some(error) if is_resolved_by_metadata(error) => {}
                Some(_) | None => {
                    retry(id, &describe_error(result.error_code));
                    continue;
                }
            }
            shard.stalls.clear(StallKind::IsrChange, id);
            leader::commit(shard, id, &partition);
        }
    }
    for id in missing {
        retry(
            id,
            "the controller's AlterPartition response omits the partition",
        );
    }
    for (backoff, ids) in retries {
        let shard = Rc::clone(shard);
        runtime::tasks::spawn(async move {
            runtime::tasks::sleep(backoff).await;
            for id in ids {
                shard.replication.isr_changes.enqueue(&shard, id);
            }
        })
        .detach();
    }
}

fn describe_error(code: i16) -> String {
    format!(
        "the controller responds {} to AlterPartition",
        error_name(code)
    )
}

/// Reports that an ISR change made no progress, and returns the backoff.
fn report_stall(shard: &Shard, id: PartitionId, cause: &str) -> Duration {
    let Some(partition) = shard.partitions.get(id) else {
        return Duration::ZERO; // it is gone, and drops out of the next request
    };
    let detail = StallDetail {
        partition: partition.log().id(),
        peer: None,
        cause: &cause,
    };
    shard.stalls.report(StallKind::IsrChange, id, detail)
}

fn is_resolved_by_metadata(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::FencedLeaderEpoch
            | ErrorCode::InvalidUpdateVersion
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::NewLeaderElected
    )
}

/// Periodically proposes to remove lagging and sick followers from the ISR, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let interval = (shard.settings.replication.lag_max / 2)
        .clamp(LAG_CHECK_INTERVAL_MIN, LAG_CHECK_INTERVAL_MAX);
    let mut silent_since: BTreeMap<PartitionId, Duration> = BTreeMap::new();
    while !shard.stop.is_requested() {
        runtime::tasks::sleep(interval).await;
        let silent_before = std::mem::take(&mut silent_since);
        let mut lagging: BTreeMap<i32, PartitionSet> = BTreeMap::new();
        let mut pieces = shard.long_work.pieces();
        for (id, _) in shard.partitions.all_open() {
            pieces.spend(1).await;
            let Some(partition) = shard.partitions.get(id) else {
                continue;
            };
            sickness::shrink_isr(&shard, id, &partition);
            leader::wake_returning(&shard, id, &partition);
            if healing::may_be_unreachable(&shard, &partition) {
                let now = runtime::clock::latest();
                let since = silent_before.get(&id).copied();
                let since = since
                    .filter(|_| !push::is_advancing(&shard, id))
                    .unwrap_or(now);
                silent_since.insert(id, since);
                if now < since + HANDOVER_TIME {
                    continue;
                }
            }
            let removals = partition.with_followers(|followers, at| {
                let durable = partition.log().durable().get();
                let has_proposal = followers.maybe_shrink_isr(durable, at.now);
                has_proposal.then(|| followers.proposed_removals())
            });
            match removals {
                Some(Some(removals)) => {
                    for follower in removals {
                        let topic = Arc::clone(&partition.log().id().topic);
                        lagging.entry(follower).or_default().insert(topic, id.index);
                    }
                    shard.replication.isr_changes.enqueue(&shard, id);
                }
                Some(None) => leader::commit(&shard, id, &partition),
                None => {}
            }
        }
        log_lagging(&lagging, shard.settings.replication.lag_max);
    }
}

/// Logs the reason for an ISR change. The change itself is logged from the metadata.
fn log_lagging(partitions_by_follower: &BTreeMap<i32, PartitionSet>, lag_max: Duration) {
    let lag_max_ms = u64::try_from(lag_max.as_millis()).ok();
    for (follower, partitions) in partitions_by_follower {
        for list in partitions.lists() {
            tracing::info!(
                follower, lag_max_ms, count = list.count, partitions = %list.text,
                "follower has not caught up within replica.lag.time.max.ms; removing it from the ISR"
            );
        }
    }
}
