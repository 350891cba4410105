//! The coordinators that a shard runs: one for each partition of `__consumer_offsets`,
//! `__transaction_state` and `__share_group_state` that it owns. Shell.
//!
//! A request handler locates the owning shard with [`locate`], makes one hop to it, gets the
//! coordinator with [`active`], and calls [`Running::write`] or [`Running::read`]. The rules are in
//! the `coordinator` crate. A coordinator is loaded when this broker becomes the leader of its partition,
//! or on the first request for it.

pub(crate) mod batches;
pub(crate) mod commit_order;
mod commit_wait;
pub(crate) mod delayed;
pub(crate) mod group;
pub(crate) mod internal_topic;
pub(crate) mod key;
mod load;
pub(crate) mod long_request;
pub(crate) mod running;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use config::internal_topics::TRANSACTION_STATE_TOPIC;
use coordinator::machine::Machine;
use host::process_metrics::ProcessMetric;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, TopicImage};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use runtime::clock;
use runtime::tasks::{Elapsed, Task};
use storage::log::Appended;
use storage::log::producer_state::transactions::Marker;

use self::load::LoadError;
use self::running::Running;
use crate::partition::Partition;
use crate::replication::lost_records;
use crate::shard::Shard;
use crate::shard::image::ShardImage;
use crate::shard::owners::by_owner;
use crate::shard::stalls::{StallDetail, StallKind};

/// Requests wait for a coordinator during this first part of its load. After that they get
/// `COORDINATOR_LOAD_IN_PROGRESS`.
const LOAD_WAIT: Duration = Duration::from_millis(500);

/// The delay before an unloaded coordinator is reloaded, if no request triggers the load earlier.
const RELOAD_DELAY: Duration = Duration::from_secs(1);

/// The backoff before a failed load is retried; each attempt may read the whole log.
const FAILED_LOAD_BACKOFF: Duration = Duration::from_secs(10);

/// The interval at which to poll for a metadata image that other shards already have.
const IMAGE_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Connects a state machine to the shell: where its coordinators are kept and how its effects run.
pub(crate) trait Coordinated: Machine {
    /// The internal topic whose partitions it coordinates.
    const TOPIC: &'static str;

    fn coordinators(shard: &Shard) -> &Coordinators<Self>;

    /// Executes an effect. Any task that this spawns must stop when `running` is unloaded.
    fn execute_effect(shard: &Rc<Shard>, running: &Rc<Running<Self>>, effect: Self::Effect);
}

enum Entry<M: Machine> {
    Loading {
        waiters: Vec<Waker>,
        began: Duration,
    },
    Active(Rc<Running<M>>),
    /// The log could not be read. Dropping the entry cancels the retry.
    Failed {
        _retry: Task<()>,
    },
}

/// The coordinators of one kind on one shard, by partition.
pub(crate) struct Coordinators<M: Machine> {
    entries: RefCell<BTreeMap<i32, Entry<M>>>,
    /// The metadata image at broker startup, kept while the initial loads begin.
    startup_image: RefCell<Option<Rc<ShardImage>>>,
}

impl<M: Machine> Default for Coordinators<M> {
    fn default() -> Self {
        Self {
            entries: RefCell::default(),
            startup_image: RefCell::default(),
        }
    }
}

/// The location of the coordinator of a group or a transactional id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CoordinatorLocation {
    /// The partition of the internal topic.
    pub(crate) index: i32,
    /// The shard that owns it.
    pub(crate) owner: usize,
}

/// Locates the coordinator of `key` on this broker.
///
/// # Errors
/// `NOT_COORDINATOR` if another broker is the coordinator, or the internal topic does not exist
/// yet.
pub(crate) fn locate<M: Coordinated>(
    shard: &Shard,
    key: &str,
) -> Result<CoordinatorLocation, ErrorCode> {
    let image = shard.image();
    let topic = image.topic(M::TOPIC).ok_or(ErrorCode::NotCoordinator)?;
    let index = key::partition_of(key, topic.partition_count()).ok_or(ErrorCode::NotCoordinator)?;
    locate_partition(shard, topic, index).ok_or(ErrorCode::NotCoordinator)
}

/// Waits until this shard's metadata image has reached `offset`, that of the image which the
/// request saw on another shard. A topic of the request that is missing from the result has been
/// deleted.
pub(crate) async fn image_since(shard: &Shard, offset: i64) -> Rc<ShardImage> {
    loop {
        let image = shard.image();
        if image.applied.offset >= offset {
            return image;
        }
        runtime::tasks::sleep(IMAGE_POLL_INTERVAL).await;
    }
}

/// Formats a partition for log lines, such as `orders-3`. Uses the topic id if the topic is
/// deleted.
pub(crate) fn partition_name(
    image: &ClusterImage,
    PartitionId { topic_id, index }: PartitionId,
) -> String {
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
    let led_here = (0..topic.partition_count())
        .filter(|index| locate_partition(shard, topic, *index).is_some());
    by_owner(shard, led_here, |index| PartitionId::new(topic.id, *index))
}

fn locate_partition(shard: &Shard, topic: &TopicImage, index: i32) -> Option<CoordinatorLocation> {
    let led_here = topic.partition(index)?.leader == shard.settings.node_id;
    led_here.then(|| CoordinatorLocation {
        index,
        owner: shard.owner_of(PartitionId::new(topic.id, index)),
    })
}

/// Returns the coordinator of a partition that this shard owns, and loads it if necessary.
///
/// # Errors
/// `COORDINATOR_LOAD_IN_PROGRESS` if the load takes too long, `NOT_COORDINATOR` if it failed.
pub(crate) async fn active<M: Coordinated>(
    shard: &Rc<Shard>,
    index: i32,
) -> Result<Rc<Running<M>>, ErrorCode> {
    let coordinators = M::coordinators(shard);
    if let Some(running) = coordinators.get_active(index) {
        running::apply_due_timeouts(shard, &running);
        return Ok(running);
    }
    start::<M>(shard, index);
    let began = match coordinators.entries.borrow().get(&index) {
        Some(Entry::Loading { began, .. }) => *began,
        Some(Entry::Active(_) | Entry::Failed { .. }) | None => {
            return Err(ErrorCode::NotCoordinator);
        }
    };
    if clock::monotonic() >= began + LOAD_WAIT {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }
    match runtime::tasks::until(began + LOAD_WAIT, coordinators.wait_for_load(index)).await {
        Ok(loaded) => loaded,
        Err(Elapsed) => Err(ErrorCode::CoordinatorLoadInProgress),
    }
}

/// Starts loading the coordinator, unless the partition already has an entry.
fn start<M: Coordinated>(shard: &Rc<Shard>, index: i32) {
    let mut entries = M::coordinators(shard).entries.borrow_mut();
    if entries.contains_key(&index) {
        return;
    }
    entries.insert(
        index,
        Entry::Loading {
            waiters: Vec::new(),
            began: clock::monotonic(),
        },
    );
    drop(entries);
    let shard = Rc::clone(shard);
    // Load in a separate task, because the request that triggered the load may be cancelled.
    runtime::tasks::spawn(async move {
        let loaded = load_partition::<M>(&shard, index).await;
        let coordinators = M::coordinators(&shard);
        match loaded {
            Loaded::Active(running) => coordinators.finish_load(index, Entry::Active(running)),
            Loaded::Failed => {
                let _retry = runtime::tasks::spawn(retry_load::<M>(Rc::clone(&shard), index));
                coordinators.finish_load(index, Entry::Failed { _retry });
            }
            Loaded::NotLeader => {
                coordinators.end(&shard, index);
                reload_later::<M>(&shard, index);
            }
        }
    })
    .detach();
}

/// Reloads an unloaded coordinator after a delay, if this broker still leads its partition. Its
/// transactions must complete even if no request arrives to trigger the load.
fn reload_later<M: Coordinated>(shard: &Rc<Shard>, index: i32) {
    let shard = Rc::clone(shard);
    runtime::tasks::spawn(async move {
        runtime::tasks::sleep(RELOAD_DELAY).await;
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

/// The partition's leader epoch in the metadata, if this broker is its leader and this shard its owner.
fn epoch_led_here<M: Coordinated>(shard: &Shard, index: i32) -> Option<i32> {
    let image = shard.image();
    let topic = image.topic(M::TOPIC)?;
    let owner = locate_partition(shard, topic, index)?.owner;
    (owner == shard.index).then_some(topic.partition(index)?.leader_epoch)
}

/// The outcome of an attempt to load a coordinator.
enum Loaded<M: Machine> {
    Active(Rc<Running<M>>),
    Failed,
    /// Another broker coordinates this partition now, or may have done so during the load.
    NotLeader,
}

async fn load_partition<M: Coordinated>(shard: &Rc<Shard>, index: i32) -> Loaded<M> {
    let Some(topic_id) = shard.image().topic(M::TOPIC).map(|topic| topic.id) else {
        return Loaded::NotLeader;
    };
    let id = PartitionId::new(topic_id, index);
    let mut opened = shard.partition(id).await;
    if lost_records::is_copying(shard, id) {
        lost_records::until_copied(shard, id).await;
        opened = shard.partition(id).await;
    }
    let loaded = match opened {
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
            shard.stalls.report(StallKind::Coordinator, id, detail);
            Loaded::Failed
        }
        loaded => {
            shard.stalls.clear(StallKind::Coordinator, id);
            let running = loaded.ok().flatten();
            running.map_or(Loaded::NotLeader, Loaded::Active)
        }
    }
}

/// Loads and starts the coordinator. Returns `None` if another broker may have led during the load.
async fn load_log<M: Coordinated>(
    shard: &Rc<Shard>,
    index: i32,
    partition: Rc<Partition>,
) -> Result<Option<Rc<Running<M>>>, LoadError> {
    let epoch = partition.leader_epoch();
    let begun = clock::monotonic();
    let loaded = load::load::<M>(shard, &partition).await;
    let is_current = epoch_led_here::<M>(shard, index) == Some(partition.leader_epoch());
    if !is_current || !partition.is_only_leader_since(epoch) {
        return Ok(None);
    }
    let machine = loaded?;
    let records = partition.high_watermark().get() - partition.bounds().log_start_offset;
    let millis = (clock::monotonic().saturating_sub(begun)).as_millis();
    let topic = M::TOPIC;
    if topic == TRANSACTION_STATE_TOPIC {
        ProcessMetric::TransactionLoads.add(1);
        ProcessMetric::TransactionLoadMicros.add(millis * 1000);
        ProcessMetric::TransactionLoadMicrosMax.raise(millis * 1000);
    }
    tracing::debug!(topic, index, records, millis, "coordinator loaded");
    Ok(Some(Running::start(shard, index, partition, machine)))
}

/// Applies a new metadata image: loads the partitions of the internal topic that this broker leads,
/// and unloads those that it no longer leads.
pub(crate) fn image_changed<M: Coordinated>(shard: &Rc<Shard>, change: &ImageChange) {
    if change
        .topics_deleted
        .iter()
        .any(|topic| &*topic.name == M::TOPIC)
    {
        M::coordinators(shard).end_all(shard);
    }
    let is_own_topic = |topic: &TopicImage| &*topic.name == M::TOPIC;
    let changed = change.partitions_changed.iter();
    let changed: Vec<i32> = changed
        .filter(|(topic, _)| is_own_topic(topic))
        .map(|(_, index)| *index)
        .collect();
    for index in &changed {
        M::coordinators(shard).leader_changed(shard, *index);
    }
    let created = change
        .topics_created
        .iter()
        .any(|topic| is_own_topic(topic));
    if created {
        internal_topic::clear_stall(shard, M::TOPIC);
    }
    let expanded = change
        .partitions_added
        .iter()
        .any(|(topic, _)| is_own_topic(topic));
    if created || expanded || !changed.is_empty() {
        if change.initial {
            *M::coordinators(shard).startup_image.borrow_mut() = Some(shard.image());
        }
        let shard = Rc::clone(shard);
        // Load sequentially: each load is fast, but all at once would occupy the shard for long.
        runtime::tasks::spawn(async move {
            let mut of_owners = partitions_by_owner::<M>(&shard).into_iter();
            let own = of_owners.find(|(owner, _)| *owner == shard.index);
            for index in own.into_iter().flat_map(|(_, indexes)| indexes) {
                // A failure is already logged, and later requests receive it as their error.
                drop(active::<M>(&shard, index).await);
            }
            M::coordinators(&shard).startup_image.take();
        })
        .detach();
    }
}

/// Appends a transaction marker to a partition of the internal topic that this shard owns. The
/// coordinator applies the marker in the same step. If it did so later, a duplicate marker could
/// end the producer's next transaction.
///
/// # Errors
/// The errors of the append, or `NOT_LEADER_OR_FOLLOWER`, which makes the sender retry the marker.
pub(crate) fn append_marker<M: Coordinated>(
    shard: &Shard,
    partition: &Partition,
    marker: &Marker,
    now_ms: i64,
) -> Result<Appended, ErrorCode> {
    let entries = M::coordinators(shard).entries.borrow();
    match entries.get(&partition.log().id().partition) {
        Some(Entry::Active(running)) => running.append_marker(partition, marker, now_ms),
        Some(Entry::Loading { .. }) => Err(ErrorCode::NotLeaderOrFollower),
        // A later load replays the marker from the log.
        Some(Entry::Failed { .. }) | None => partition.append_marker(marker, now_ms),
    }
}

impl<M: Coordinated> Coordinators<M> {
    /// Returns the image that a log is compared with during a load: the startup image, or later the
    /// current one. A log that is loaded later was written by this process, which knew every topic.
    fn startup_image(&self, shard: &Shard) -> Rc<ShardImage> {
        let startup_image = self.startup_image.borrow();
        startup_image
            .as_ref()
            .map_or_else(|| shard.image(), Rc::clone)
    }

    fn get_active(&self, index: i32) -> Option<Rc<Running<M>>> {
        match self.entries.borrow().get(&index)? {
            Entry::Active(running) => Some(Rc::clone(running)),
            Entry::Loading { .. } | Entry::Failed { .. } => None,
        }
    }

    /// Returns the coordinators that are loaded and serving requests.
    pub(crate) fn all_active(&self) -> Vec<Rc<Running<M>>> {
        let entries = self.entries.borrow();
        let active = entries.values().filter_map(|entry| match entry {
            Entry::Active(running) => Some(Rc::clone(running)),
            Entry::Loading { .. } | Entry::Failed { .. } => None,
        });
        active.collect()
    }

    fn finish_load(&self, index: i32, loaded: Entry<M>) {
        if let Some(Entry::Loading { waiters, .. }) =
            self.entries.borrow_mut().insert(index, loaded)
        {
            waiters.into_iter().for_each(Waker::wake);
        }
    }

    async fn wait_for_load(&self, index: i32) -> Result<Rc<Running<M>>, ErrorCode> {
        std::future::poll_fn(|context| match self.entries.borrow_mut().get_mut(&index) {
            Some(Entry::Active(running)) => Poll::Ready(Ok(Rc::clone(running))),
            Some(Entry::Loading { waiters, .. }) => {
                waiters.push(context.waker().clone());
                Poll::Pending
            }
            Some(Entry::Failed { .. }) | None => Poll::Ready(Err(ErrorCode::NotCoordinator)),
        })
        .await
    }

    /// Removes the entry of `unloaded`, so that the next request reloads the partition. Does nothing if
    /// another coordinator has already replaced it.
    fn forget(&self, index: i32, unloaded: &Rc<Running<M>>) {
        let mut entries = self.entries.borrow_mut();
        if let Some(Entry::Active(running)) = entries.get(&index)
            && Rc::ptr_eq(running, unloaded)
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

    /// Unloads a partition's coordinator and fails the requests that wait for it.
    fn end(&self, shard: &Rc<Shard>, index: i32) {
        let ended = self.entries.borrow_mut().remove(&index);
        match ended {
            Some(Entry::Active(running)) => running.end(shard),
            Some(Entry::Loading { waiters, .. }) => waiters.into_iter().for_each(Waker::wake),
            Some(Entry::Failed { .. }) | None => {}
        }
    }

    /// Handles a change of a partition's metadata. The coordinator is unloaded when another broker
    /// leads, and when the image skips a leader epoch, in which another one may have led. A failed
    /// load is retried immediately.
    fn leader_changed(&self, shard: &Rc<Shard>, index: i32) {
        let epoch = epoch_led_here::<M>(shard, index);
        let ends = match self.entries.borrow().get(&index) {
            Some(Entry::Active(running)) => !epoch.is_some_and(|epoch| running.continues_in(epoch)),
            Some(Entry::Failed { .. }) => {
                if let Some(topic) = shard.image().topic(M::TOPIC) {
                    shard
                        .stalls
                        .clear(StallKind::Coordinator, PartitionId::new(topic.id, index));
                }
                true
            }
            // A load checks the epoch itself. Removing its entry would allow a concurrent load.
            Some(Entry::Loading { .. }) | None => false,
        };
        if ends {
            self.end(shard, index);
        }
    }
}
