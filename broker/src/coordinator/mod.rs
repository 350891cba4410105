//! The coordinators that a shard runs: one for each partition of `__consumer_offsets`,
//! `__transaction_state` and `__share_group_state` that it owns. Shell.
//!
//! A request finds its place with [`place_of`], makes one hop there, has the coordinator with
//! [`active`], and asks it with [`Running::write`] or [`Running::read`]. The rules are the machine's.
//! A coordinator is loaded when the broker starts, or when it is first asked for.

pub(crate) mod batches;
mod commit_wait;
pub(crate) mod internal_topic;
pub(crate) mod key;
mod load;
pub(crate) mod long_request;
pub(crate) mod machine;
pub(crate) mod running;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use foldhash::HashMap;
use protocol::error_code::ErrorCode;
use runtime::clock;
use runtime::tasks::{Elapsed, Task};
use storage::log::Appended;
use storage::log::transactions::Marker;

use self::load::LoadError;
use self::machine::Machine;
use self::running::Running;
use crate::metadata::delta::ImageChange;
use crate::metadata::image::TRANSACTION_STATE_TOPIC;
use crate::metadata::image::{ClusterImage, TopicImage};
use crate::metrics::tally::Tally;
use crate::partition::Partition;
use crate::partition::table::PartitionId;
use crate::shard::Shard;
use crate::shard::owners::by_owner;
use crate::shard::stalls::{Activity, StallDetail};

/// How long a request waits for a coordinator that is being loaded before it is sent away.
const LOAD_WAIT: Duration = Duration::from_millis(500);

/// Before a coordinator is loaded again that nobody asks for.
const LOAD_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Before a failed load is retried; each attempt may read the whole log.
const FAILED_LOAD_BACKOFF: Duration = Duration::from_secs(10);

/// Between two looks for an image that other shards have already.
const IMAGE_WAIT: Duration = Duration::from_millis(1);

/// What the shell adds to a machine: where it lives, and its effects.
pub(crate) trait Coordinated: Machine {
    /// The internal topic whose partitions it coordinates.
    const TOPIC: &'static str;

    fn coordinators(shard: &Shard) -> &Coordinators<Self>;

    /// A task that this starts must stop when `running` is unloaded.
    fn carry_out(shard: &Rc<Shard>, running: &Rc<Running<Self>>, effect: Self::Effect);
}

enum Entry<M: Machine> {
    Loading(Vec<Waker>),
    Active(Rc<Running<M>>),
    /// Its log cannot be read. Dropping the entry cancels the retry.
    Failed {
        _retry: Task<()>,
    },
}

/// The coordinators of one kind on one shard, by partition.
pub(crate) struct Coordinators<M: Machine> {
    entries: RefCell<HashMap<i32, Entry<M>>>,
    /// The cluster as it was when the broker started, while coordinators begin to load.
    at_start: RefCell<Option<Arc<ClusterImage>>>,
}

impl<M: Machine> Default for Coordinators<M> {
    fn default() -> Self {
        Self {
            entries: RefCell::default(),
            at_start: RefCell::default(),
        }
    }
}

/// Where a group or a transactional id is coordinated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    /// The partition of the internal topic.
    pub(crate) index: i32,
    /// The shard that owns it.
    pub(crate) owner: usize,
}

/// Where `key` is coordinated.
///
/// # Errors
/// `NOT_COORDINATOR`: on another broker, or nowhere because the internal topic does not exist yet.
pub(crate) fn place_of<M: Coordinated>(shard: &Shard, key: &str) -> Result<Place, ErrorCode> {
    let image = shard.image();
    let topic = image.topic(M::TOPIC).ok_or(ErrorCode::NotCoordinator)?;
    let index = key::partition_of(key, topic.partition_count()).ok_or(ErrorCode::NotCoordinator)?;
    place_at(shard, topic, index).ok_or(ErrorCode::NotCoordinator)
}

/// The cluster as the coordinator's shard knows it, no older than the image with which the request
/// was taken up on another shard: a topic that the request names is known, or it is gone.
pub(crate) async fn image_since(shard: &Shard, offset: i64) -> Arc<ClusterImage> {
    loop {
        let image = shard.image();
        if image.applied.offset >= offset {
            return image;
        }
        runtime::tasks::sleep(IMAGE_WAIT).await;
    }
}

/// A partition as log lines name it, such as `orders-3`; with the topic id if the topic is deleted.
pub(crate) fn partition_name(image: &ClusterImage, (topic_id, index): PartitionId) -> String {
    match image.topic_by_id(topic_id) {
        Some(topic) => format!("{}-{index}", topic.name),
        None => format!("{topic_id}-{index}"),
    }
}

/// The partitions that this broker coordinates, by the shard that owns them.
pub(crate) fn partitions_by_owner<M: Coordinated>(shard: &Shard) -> Vec<(usize, Vec<i32>)> {
    let image = shard.image();
    let Some(topic) = image.topic(M::TOPIC) else {
        return Vec::new();
    };
    let led_here =
        (0..topic.partition_count()).filter(|index| place_at(shard, topic, *index).is_some());
    by_owner(shard, led_here, |index| (topic.id, *index))
}

fn place_at(shard: &Shard, topic: &TopicImage, index: i32) -> Option<Place> {
    let led_here = topic.partition(index)?.leader == shard.settings.node_id;
    led_here.then(|| Place {
        index,
        owner: shard.owner_of((topic.id, index)),
    })
}

/// The coordinator of a partition that this shard owns, loaded if need be.
///
/// # Errors
/// `COORDINATOR_LOAD_IN_PROGRESS` when that takes long, `NOT_COORDINATOR` when it failed.
pub(crate) async fn active<M: Coordinated>(
    shard: &Rc<Shard>,
    index: i32,
) -> Result<Rc<Running<M>>, ErrorCode> {
    let coordinators = M::coordinators(shard);
    if let Some(Entry::Active(running)) = coordinators.entries.borrow().get(&index) {
        return Ok(Rc::clone(running));
    }
    start::<M>(shard, index);
    match runtime::tasks::timeout(LOAD_WAIT, coordinators.settled(index)).await {
        Ok(settled) => settled,
        Err(Elapsed) => Err(ErrorCode::CoordinatorLoadInProgress),
    }
}

/// Begins to load, unless that was done before.
fn start<M: Coordinated>(shard: &Rc<Shard>, index: i32) {
    let mut entries = M::coordinators(shard).entries.borrow_mut();
    if entries.contains_key(&index) {
        return;
    }
    entries.insert(index, Entry::Loading(Vec::new()));
    drop(entries);
    let shard = Rc::clone(shard);
    // a task of its own: whoever asked first may be gone before it is loaded
    runtime::tasks::spawn(async move {
        let loaded = load_partition::<M>(&shard, index).await;
        let coordinators = M::coordinators(&shard);
        match loaded {
            Loaded::Active(running) => coordinators.settle(index, Entry::Active(running)),
            Loaded::Failed => {
                let _retry = runtime::tasks::spawn(retry_load::<M>(Rc::clone(&shard), index));
                coordinators.settle(index, Entry::Failed { _retry });
            }
            Loaded::LedElsewhere => {
                coordinators.end(&shard, index);
                start_later::<M>(&shard, index);
            }
        }
    })
    .detach();
}

/// Loads one again that has ended, if this broker still leads its partition. Perhaps nobody will ask for it, and its
/// transactions have to end all the same.
fn start_later<M: Coordinated>(shard: &Rc<Shard>, index: i32) {
    let shard = Rc::clone(shard);
    runtime::tasks::spawn(async move {
        runtime::tasks::sleep(LOAD_AGAIN_AFTER).await;
        if is_led_here::<M>(&shard, index) && !shard.stop.is_requested() {
            start::<M>(&shard, index);
        }
    })
    .detach();
}

async fn retry_load<M: Coordinated>(shard: Rc<Shard>, index: i32) {
    runtime::tasks::sleep(FAILED_LOAD_BACKOFF).await;
    if !shard.stop.is_requested() {
        M::coordinators(&shard).end(&shard, index);
        start::<M>(&shard, index);
    }
}

fn is_led_here<M: Coordinated>(shard: &Shard, index: i32) -> bool {
    epoch_led_here::<M>(shard, index).is_some()
}

/// The partition's leader epoch in the metadata, if this broker is its leader.
fn epoch_led_here<M: Coordinated>(shard: &Shard, index: i32) -> Option<i32> {
    let image = shard.image();
    let partition = image.topic(M::TOPIC)?.partition(index)?;
    (partition.leader == shard.settings.node_id).then_some(partition.leader_epoch)
}

/// What became of an attempt to load.
enum Loaded<M: Machine> {
    Active(Rc<Running<M>>),
    Failed,
    /// Another broker coordinates this partition now, or this one in another epoch.
    LedElsewhere,
}

async fn load_partition<M: Coordinated>(shard: &Rc<Shard>, index: i32) -> Loaded<M> {
    let Some(topic_id) = shard.image().topic(M::TOPIC).map(|topic| topic.id) else {
        return Loaded::LedElsewhere;
    };
    let id = (topic_id, index);
    let loaded = match shard.partition(id).await {
        Ok(partition) => load_log::<M>(shard, index, partition).await,
        Err(ErrorCode::NotLeaderOrFollower) => Ok(None),
        Err(error) => Err(LoadError::Read(error)),
    };
    match loaded {
        Err(error) if is_led_here::<M>(shard, index) => {
            let detail = StallDetail {
                partition: &format!("{}-{index}", M::TOPIC),
                peer: None,
                cause: &format!("the coordinator cannot be loaded: {error}"),
            };
            shard.stalls.report(Activity::Coordinator, id, detail);
            Loaded::Failed
        }
        loaded => {
            shard.stalls.clear(Activity::Coordinator, id);
            let running = loaded.ok().flatten();
            running.map_or(Loaded::LedElsewhere, Loaded::Active)
        }
    }
}

/// `None` if the leader epoch ended during the load.
async fn load_log<M: Coordinated>(
    shard: &Rc<Shard>,
    index: i32,
    partition: Rc<Partition>,
) -> Result<Option<Rc<Running<M>>>, LoadError> {
    let epoch = partition.leader_epoch();
    let begun = clock::monotonic();
    let loaded = load::load::<M>(shard, &partition).await;
    let is_in_office = partition.is_led_here() && partition.leader_epoch() == epoch;
    if !is_in_office || epoch_led_here::<M>(shard, index) != Some(epoch) {
        return Ok(None);
    }
    let machine = loaded?;
    let records = partition.high_watermark().get() - partition.bounds().log_start_offset;
    let millis = (clock::monotonic().saturating_sub(begun)).as_millis();
    let topic = M::TOPIC;
    if topic == TRANSACTION_STATE_TOPIC {
        Tally::TransactionLoads.add(1);
        Tally::TransactionLoadMicros.add(millis * 1000);
        Tally::TransactionLoadMicrosMax.raise(millis * 1000);
    }
    tracing::debug!(topic, index, records, millis, "coordinator loaded");
    Ok(Some(Running::start(shard, index, partition, machine)))
}

/// Takes up a new image: loads what this broker leads of the internal topic, and ends what it does not lead any more.
pub(crate) fn image_changed<M: Coordinated>(shard: &Rc<Shard>, change: &ImageChange) {
    if change
        .topics_deleted
        .iter()
        .any(|topic| &*topic.name == M::TOPIC)
    {
        M::coordinators(shard).end_all(shard);
    }
    let is_new = |topic: &TopicImage| &*topic.name == M::TOPIC;
    let changed = change.partitions_changed.iter();
    let changed: Vec<i32> = changed
        .filter(|(topic, _)| is_new(topic))
        .map(|(_, index)| *index)
        .collect();
    for index in &changed {
        M::coordinators(shard).leader_changed(shard, *index);
    }
    let created = change.topics_created.iter().any(|topic| is_new(topic));
    if created {
        internal_topic::clear_stall(shard, M::TOPIC);
    }
    if created
        || !changed.is_empty()
        || change
            .partitions_added
            .iter()
            .any(|(topic, _)| is_new(topic))
    {
        if change.initial {
            *M::coordinators(shard).at_start.borrow_mut() = Some(shard.image());
        }
        let shard = Rc::clone(shard);
        // one after the other: each is fast, and all at once would keep the shard busy for long
        runtime::tasks::spawn(async move {
            let mut of_owners = partitions_by_owner::<M>(&shard).into_iter();
            let own = of_owners.find(|(owner, _)| *owner == shard.index);
            for index in own.into_iter().flat_map(|(_, indexes)| indexes) {
                // a failure is in the log, and is the answer to whoever asks
                drop(active::<M>(&shard, index).await);
            }
            M::coordinators(&shard).at_start.take();
        })
        .detach();
    }
}

/// Appends the marker of a transaction to a partition of the internal topic that this shard owns. The coordinator learns of it
/// in the same step: were it told later, a marker that came twice could end the producer's next transaction.
///
/// # Errors
/// Those of the append, or `NOT_LEADER_OR_FOLLOWER`, on which the marker is sent again.
pub(crate) fn append_marker<M: Coordinated>(
    shard: &Shard,
    partition: &Partition,
    marker: &Marker,
    now_ms: i64,
) -> Result<Appended, ErrorCode> {
    let entries = M::coordinators(shard).entries.borrow();
    match entries.get(&partition.log().id().partition) {
        Some(Entry::Active(running)) => running.append_marker(partition, marker, now_ms),
        Some(Entry::Loading(_)) => Err(ErrorCode::NotLeaderOrFollower),
        // a later load finds the marker in the log
        Some(Entry::Failed { .. }) | None => partition.append_marker(marker, now_ms),
    }
}

impl<M: Coordinated> Coordinators<M> {
    /// What a log that is loaded now is to be compared with. A log that is loaded later was written
    /// by this process, which knew each topic.
    fn at_start(&self, shard: &Shard) -> Arc<ClusterImage> {
        let at_start = self.at_start.borrow();
        at_start.as_ref().map_or_else(|| shard.image(), Arc::clone)
    }

    /// Those that serve now.
    pub(crate) fn all_active(&self) -> Vec<Rc<Running<M>>> {
        let entries = self.entries.borrow();
        let active = entries.values().filter_map(|entry| match entry {
            Entry::Active(running) => Some(Rc::clone(running)),
            Entry::Loading(_) | Entry::Failed { .. } => None,
        });
        active.collect()
    }

    fn settle(&self, index: i32, settled: Entry<M>) {
        if let Some(Entry::Loading(waiters)) = self.entries.borrow_mut().insert(index, settled) {
            waiters.into_iter().for_each(Waker::wake);
        }
    }

    async fn settled(&self, index: i32) -> Result<Rc<Running<M>>, ErrorCode> {
        std::future::poll_fn(|context| match self.entries.borrow_mut().get_mut(&index) {
            Some(Entry::Active(running)) => Poll::Ready(Ok(Rc::clone(running))),
            Some(Entry::Loading(waiters)) => {
                waiters.push(context.waker().clone());
                Poll::Pending
            }
            Some(Entry::Failed { .. }) | None => Poll::Ready(Err(ErrorCode::NotCoordinator)),
        })
        .await
    }

    /// Takes one out, so that it is loaded again when it is asked for; unless it was already, and
    /// another one has its place.
    fn forget(&self, index: i32, gone: &Rc<Running<M>>) {
        let mut entries = self.entries.borrow_mut();
        if let Some(Entry::Active(running)) = entries.get(&index)
            && Rc::ptr_eq(running, gone)
        {
            entries.remove(&index);
        }
    }

    fn end_all(&self, shard: &Rc<Shard>) {
        let indexes: Vec<i32> = self.entries.borrow().keys().copied().collect();
        for index in indexes {
            self.end(shard, index);
        }
    }

    /// Serves a partition no more; whoever waits is sent away.
    fn end(&self, shard: &Rc<Shard>, index: i32) {
        let ended = self.entries.borrow_mut().remove(&index);
        match ended {
            Some(Entry::Active(running)) => running.end(shard),
            Some(Entry::Loading(waiters)) => waiters.into_iter().for_each(Waker::wake),
            Some(Entry::Failed { .. }) | None => {}
        }
    }

    /// A partition's metadata has changed. Its coordinator ends with the leader epoch, even if this broker leads the new one
    /// too: another broker may have led it in between. A failed load is retried at once.
    fn leader_changed(&self, shard: &Rc<Shard>, index: i32) {
        let epoch = epoch_led_here::<M>(shard, index);
        let ends = match self.entries.borrow().get(&index) {
            Some(Entry::Active(running)) => epoch != Some(running.epoch),
            Some(Entry::Failed { .. }) => {
                if let Some(topic) = shard.image().topic(M::TOPIC) {
                    shard.stalls.clear(Activity::Coordinator, (topic.id, index));
                }
                true
            }
            // a load ends by itself: taken out here, a second one could run beside it
            Some(Entry::Loading(_)) | None => false,
        };
        if ends {
            self.end(shard, index);
        }
    }
}
