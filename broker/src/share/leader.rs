//! The operations that a connection's shard runs on the shards that own its share partitions:
//! acknowledge, acquire and leave. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use async_channel::{Receiver, Sender};
use config::share_groups::DeliveryRules;
use coordinator::share::acknowledgement::Acknowledgements;
use coordinator::share::state::ShareKey;
use coordinator::share::window::AcquireLimits;
use futures_lite::future;
use metadata::delta::ImageChange;
use metadata::image::ResourceType;
use protocol::error_code::ErrorCode;
use protocol::messages::AcquiredRecords;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::log::LogPart;

use crate::net::connection::Connection;
use crate::shard::Shard;
use crate::shard::owners::{by_owner, query_owners};
use crate::share::partition::SharePartition;
use crate::share::session::Session;
use crate::tiering::fetches;

/// How long an acknowledgement may take to become durable before the member gets an error.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// The records that a fetch has acquired from one partition, with the whole batches that contain
/// them.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    pub(crate) acquired: Vec<AcquiredRecords>,
    pub(crate) batches: Vec<LogPart>,
    pub(crate) end_offset: i64,
}

/// The results of the partitions that have records or an error.
pub(crate) type Deliveries = BTreeMap<PartitionId, Result<Delivery, ErrorCode>>;

/// One pass of a fetch over its partitions. It moves from one owning shard to the next.
#[derive(Debug)]
pub(crate) struct FetchPass {
    pub(crate) rules: DeliveryRules,
    pub(crate) acquire_limits: AcquireLimits,
    pub(crate) bytes: usize,
    pub(crate) bytes_max: usize,
    /// After this time the pass skips records that are only in the remote tier.
    pub(crate) remote_deadline: Duration,
    /// Wakes the fetch. Closed when the pass is over or the fetch no longer waits for it.
    pub(crate) wake: Sender<()>,
    deliveries: Deliveries,
}

#[derive(Debug)]
pub(crate) struct Fetch {
    pub(crate) group: Arc<str>,
    pub(crate) partitions: Vec<PartitionId>,
    pub(crate) rules: DeliveryRules,
    pub(crate) acquire_limits: AcquireLimits,
    pub(crate) bytes_max: usize,
    pub(crate) deadline: Duration,
}

impl Fetch {
    /// Waits until there are records or an error, the deadline passes, or the connection closes.
    pub(crate) async fn acquire(&self, connection: &Connection) -> Deliveries {
        let shard = &connection.shard;
        let mut was_woken = false;
        let mut deliveries = Deliveries::new();
        while !connection.has_ended() {
            let (wake, woken) = async_channel::bounded(1);
            deliveries = self.pass(shard, wake.clone()).await;
            let again = future::or(async { woken.recv().await.is_ok() }, async {
                connection.ended().await;
                false
            });
            if !deliveries.is_empty()
                || clock::monotonic() >= self.deadline
                || tasks::until(self.deadline, again).await != Ok(true)
            {
                woken.close();
                was_woken = !woken.is_empty() || (was_woken && self.partitions.len() > 1);
                break;
            }
            was_woken = true;
        }
        if was_woken {
            // This fetch may have been woken for records that it did not acquire. Wake the next
            // one.
            visit(
                shard,
                &self.group,
                self.partitions.iter().copied(),
                SharePartition::notify_changed,
            )
            .await;
        }
        deliveries
    }

    async fn pass(&self, shard: &Rc<Shard>, wake: Sender<()>) -> Deliveries {
        let mut fetch_pass = FetchPass {
            rules: self.rules,
            acquire_limits: self.acquire_limits.clone(),
            bytes: 0,
            bytes_max: self.bytes_max,
            remote_deadline: fetches::deadline(shard),
            wake,
            deliveries: Deliveries::new(),
        };
        (shard.moves.wait_for(|id| self.partitions.contains(&id))).await;
        for (owner, ids) in by_owner(shard, self.partitions.iter().copied(), |id| *id) {
            if fetch_pass.wants_more() {
                let group = Arc::clone(&self.group);
                fetch_pass = shard
                    .call(owner, |owner| {
                        fetch_pass.acquire_on_owner(owner, group, ids)
                    })
                    .await;
            }
        }
        fetch_pass.deliveries
    }
}

impl FetchPass {
    fn wants_more(&self) -> bool {
        self.acquire_limits.records > 0 && self.bytes < self.bytes_max && !self.wake.is_closed()
    }

    /// Acquires records from the partitions of one shard. Runs on that shard.
    async fn acquire_on_owner(
        mut self,
        shard: Rc<Shard>,
        group: Arc<str>,
        ids: Vec<PartitionId>,
    ) -> Self {
        let mut pieces = shard.long_work.pieces();
        for id in ids {
            pieces.spend(1).await;
            let delivery = match shard.partition(id).await {
                _ if !self.wants_more() => break,
                Ok(log) => {
                    SharePartition::open(&shard, ShareKey::new(&group, id), log, self.rules)
                        .acquire(&shard, &mut self)
                        .await
                }
                Err(error) => Err(error),
            };
            if !delivery
                .as_ref()
                .is_ok_and(|delivery| delivery.acquired.is_empty())
            {
                self.deliveries.insert(id, delivery);
            }
        }
        self
    }
}

/// Acknowledgements that are applied in memory but not yet known to be durable.
#[derive(Debug)]
pub(crate) struct PendingAcknowledgements(
    Vec<(PartitionId, Result<Receiver<ErrorCode>, ErrorCode>)>,
);

impl PendingAcknowledgements {
    pub(crate) async fn written(self) -> BTreeMap<PartitionId, ErrorCode> {
        let deadline = clock::monotonic() + WRITE_TIMEOUT;
        let mut results = BTreeMap::new();
        for (id, applied) in self.0 {
            let result = match applied {
                Ok(written) => {
                    let received = tasks::until(deadline, written.recv()).await;
                    let received = received.ok().and_then(Result::ok);
                    received.unwrap_or(ErrorCode::CoordinatorNotAvailable)
                }
                Err(error) => error,
            };
            results.insert(id, result);
        }
        results
    }
}

pub(crate) async fn acknowledge(
    shard: &Rc<Shard>,
    group: &Arc<str>,
    member: &Arc<str>,
    rules: DeliveryRules,
    all: Vec<(PartitionId, Acknowledgements)>,
) -> PendingAcknowledgements {
    let (group, member) = (Arc::clone(group), Arc::clone(member));
    let apply = move |owner: Rc<Shard>, id, acknowledgements| {
        let (sender, written) = async_channel::bounded(1);
        let partition = SharePartition::find(&owner, &ShareKey::new(&group, id))
            .ok_or(ErrorCode::UnknownTopicOrPartition);
        let applied = partition.and_then(|partition| {
            partition.acknowledge(&member, &acknowledgements, rules, &sender)
        });
        future::ready((id, applied.map(|()| written)))
    };
    PendingAcknowledgements(query_owners(shard, all, apply).await)
}

/// Releases the records of a closed session. `is_explicit` is true if the member closed the
/// session, and false if its connection was closed.
pub(crate) async fn leave(shard: &Rc<Shard>, session: &Session, is_explicit: bool) {
    let holder = session.holder.clone();
    visit(
        shard,
        &session.group,
        session.visited.iter().copied(),
        move |partition| partition.leave(&holder, is_explicit),
    )
    .await;
}

async fn visit(
    shard: &Rc<Shard>,
    group: &Arc<str>,
    ids: impl IntoIterator<Item = PartitionId>,
    act: impl Fn(&SharePartition) + Clone + Send + 'static,
) {
    let group = Arc::clone(group);
    let on_owner = move |owner: Rc<Shard>, id, ()| {
        if let Some(partition) = SharePartition::find(&owner, &ShareKey::new(&group, id)) {
            act(&partition);
        }
        future::ready(())
    };
    query_owners(
        shard,
        ids.into_iter().map(|id| (id, ())).collect(),
        on_owner,
    )
    .await;
}

pub(crate) fn delivery_rules(shard: &Shard, group: &str) -> DeliveryRules {
    let image = shard.image();
    let settings = &shard.settings.groups.share;
    settings.delivery(group, &**image, image.feature("share.version"))
}

/// Applies changed group configs, which matter when a lock expires without a request. Wakes the share
/// partitions, so that waiting fetches fail immediately if their partition has a new leader or is
/// deleted.
pub(crate) fn image_changed(shard: &Shard, change: &ImageChange) {
    let mut changed = change.configs_changed.iter();
    if change.features_changed || changed.any(|resource| resource.kind == ResourceType::Group) {
        for (key, (partition, _)) in shard.shares.partitions.borrow().iter() {
            partition.set_rules(delivery_rules(shard, &key.group));
        }
    }
    if !change.partitions_changed.is_empty() || !change.topics_deleted.is_empty() {
        for (partition, _) in shard.shares.partitions.borrow().values() {
            partition.notify_changed();
        }
    }
}
