//! Tells the controller who is in sync: one request at a time with all changes of this shard. Shell.
//!
//! What the controller answers is taken up at once; the metadata with the same change may come before it or after it, and
//! the later partition epoch counts.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use protocol::codec::Message as _;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use protocol::messages::alter_partition_response::AlterPartitionResponse;

use crate::partition::followers::InSync;
use crate::partition::table::PartitionId;
use crate::replication::leader;
use crate::shard::Shard;

/// Before a request is sent again that found no controller, or one that knows this broker by another epoch.
const RETRY: Duration = Duration::from_millis(50);
/// How often followers are looked at that may have stopped; half of `replica.lag.time.max.ms` if that is less.
const LOOK_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// The partitions whose in-sync replicas are to change.
#[derive(Debug, Default)]
pub(crate) struct InSyncChanges {
    wanted: RefCell<BTreeSet<PartitionId>>,
    is_sending: Cell<bool>,
}

impl InSyncChanges {
    /// The followers of a partition have asked for a change.
    pub(crate) fn note(&self, shard: &Rc<Shard>, id: PartitionId) {
        self.wanted.borrow_mut().insert(id);
        if !self.is_sending.replace(true) {
            runtime::tasks::spawn(send_all(Rc::clone(shard))).detach();
        }
    }
}

async fn send_all(shard: Rc<Shard>) {
    let changes = &shard.replication.changes;
    while !shard.stop.is_requested() {
        let wanted = changes.wanted.take();
        let request = request(&shard, &wanted);
        if request.topics.is_empty() {
            break;
        }
        let newest = AlterPartitionRequest::VERSIONS.max;
        let answer = shard.ask_controller(request, newest).await;
        let retries = match answer {
            Some(response) if response.error_code == ErrorCode::None.code() => {
                take_up(&shard, &response)
            }
            Some(_) | None => {
                runtime::tasks::sleep(RETRY).await;
                wanted
            }
        };
        changes.wanted.borrow_mut().extend(retries);
    }
    changes.is_sending.set(false);
}

/// What these partitions ask for now.
fn request(shard: &Shard, wanted: &BTreeSet<PartitionId>) -> AlterPartitionRequest {
    let own = shard.settings.node_id;
    let own_epoch = shard.broker_epoch;
    let mut topics: Vec<TopicData> = Vec::new();
    for id in wanted {
        let Some(partition) = shard.partitions.get(*id) else {
            continue;
        };
        let asked = partition.with_followers(|followers, _| {
            let members = followers.asked()?.iter().map(|id| BrokerState {
                broker_id: *id,
                broker_epoch: match *id == own {
                    true => own_epoch,
                    false => followers.broker_epoch(*id),
                },
            });
            Some((members.collect(), followers.in_sync().partition_epoch))
        });
        let Some((members, partition_epoch)): Option<(Vec<BrokerState>, i32)> = asked.flatten()
        else {
            continue;
        };
        let data = PartitionData {
            partition_index: id.1,
            leader_epoch: partition.leader_epoch(),
            new_isr: members.iter().map(|member| member.broker_id).collect(),
            new_isr_with_epochs: members,
            partition_epoch,
            ..Default::default()
        };
        match topics.last_mut() {
            Some(topic) if topic.topic_id == id.0 => topic.partitions.push(data),
            _ => topics.push(TopicData {
                topic_id: id.0,
                partitions: vec![data],
            }),
        }
    }
    AlterPartitionRequest {
        broker_id: own,
        broker_epoch: own_epoch,
        topics,
    }
}

/// Takes up what was decided; returns the partitions that must ask again.
fn take_up(shard: &Rc<Shard>, response: &AlterPartitionResponse) -> BTreeSet<PartitionId> {
    let mut retries = BTreeSet::new();
    for topic in &response.topics {
        for answered in &topic.partitions {
            let id = (topic.topic_id, answered.partition_index);
            let Some(partition) = shard.partitions.get(id) else {
                continue;
            };
            let error = ErrorCode::from_code(answered.error_code);
            partition.with_followers(|followers, _| match error {
                Some(ErrorCode::None) => followers.committed(InSync {
                    members: answered.isr.clone(),
                    partition_epoch: answered.partition_epoch,
                }),
                // the follower may join later
                Some(ErrorCode::IneligibleReplica) => followers.refused(),
                // the metadata that this broker has is older than the controller's: what comes settles it
                Some(error) if is_settled_by_metadata(error) => {}
                Some(_) | None => drop(retries.insert(id)),
            });
            leader::commit(shard, id, &partition);
        }
    }
    retries
}

fn is_settled_by_metadata(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::FencedLeaderEpoch
            | ErrorCode::InvalidUpdateVersion
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::InvalidRequest
            | ErrorCode::NewLeaderElected
    )
}

/// Looks for followers that do not keep up, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let interval = (shard.settings.replication.lag_max / 2).min(LOOK_INTERVAL_MAX);
    while !shard.stop.is_requested() {
        runtime::tasks::sleep(interval).await;
        for (id, partition) in shard.partitions.all_open() {
            let dropped = partition.with_followers(|followers, at| followers.drop_lagging(at));
            match dropped {
                Some(true) => shard.replication.changes.note(&shard, id),
                Some(false) => leader::commit(&shard, id, &partition),
                None => {}
            }
        }
    }
}
