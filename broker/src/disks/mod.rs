//! The log directories (JBOD) of one shard. Each has a store with its own journal, so that it can fail independently.
//! Shell.
//!
//! With several directories, `assignment` picks one for each partition and reports it to the controller, `locate` finds
//! a partition's log, and `moves` moves it to another directory. `start` prepares the directories at startup. `healing`
//! replaces replicas that are missing or corrupt. `format` raises the format number with the cluster's metadata version.

pub(crate) mod assignment;
pub(crate) mod format;
mod hang;
pub(crate) mod healing;
pub(crate) mod locate;
pub(crate) mod moves;
pub(crate) mod relaxed_topics;
pub(crate) mod requested;
pub(crate) mod start;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use config::Settings;
use foldhash::HashMap;
use host::log_dir::LogDir;
use metadata::image::PartitionImage;
use metadata::image::directories::aliases;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::event::Event;
use runtime::tasks;
use storage::log::Log;
use storage::store::Store;

use self::hang::HangDetector;
use self::moves::MoveState;
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// The part of the broker's memory that the producer state of all replicas may take.
const PRODUCER_STATE_ONE_IN: u64 = 16;

const HUNG: &str = "a write has not completed within log.dir.failure.timeout.ms";

pub(crate) struct Disk {
    pub(crate) dir: Arc<LogDir>,
    /// `None` if the directory was unusable at startup.
    store: Option<Rc<Store>>,
    hang: HangDetector,
    /// This shard's journal has failed or hangs.
    is_failing: Cell<bool>,
}

/// The log directories of a shard. A directory is identified by its index in `all`.
pub(crate) struct Disks {
    pub(crate) all: Vec<Disk>,
    pub(crate) moves: RefCell<HashMap<PartitionId, Rc<MoveState>>>,
    /// Set when the directory assignments in the metadata may be out of date.
    is_stale: Cell<bool>,
    unchecked: assignment::Unchecked,
    requested: requested::Requested,
    /// Allows one move at a time.
    copying: Semaphore,
    changed: Event,
}

impl Disk {
    /// Returns the store, unless the directory is offline.
    pub(crate) fn store(&self) -> Option<&Rc<Store>> {
        self.store.as_ref().filter(|_| !self.dir.is_offline())
    }

    pub(crate) fn is_full(&self) -> bool {
        self.store().is_some_and(|store| store.lacks_space())
    }

    /// Whether a write has been in flight for some seconds.
    pub(crate) fn is_stalled(&self) -> bool {
        self.hang.is_stalled()
    }

    /// Records whether this shard can write to the directory. Called every second.
    fn check_writes(&self, store: &Store) {
        self.hang.on_second_elapsed(store.commit_in_flight());
        let is_failing = store.is_failed() || self.hang.is_hung();
        if self.is_failing.replace(is_failing) != is_failing {
            self.dir.note_failing(is_failing);
            let directory = self.dir.path.display();
            if self.hang.is_hung() {
                tracing::error!(%directory, "log directory hangs: {HUNG}");
            } else if !is_failing {
                tracing::info!(%directory, "log directory completes writes again");
            }
        }
    }
}

impl Disks {
    pub(crate) fn new(settings: &Settings, stores: Vec<(Arc<LogDir>, Option<Rc<Store>>)>) -> Self {
        let timeout = settings.value_of("log.dir.failure.timeout.ms");
        let timeout_ms = timeout.and_then(|value| value.text.trim().parse().ok());
        let timeout_ms = timeout_ms.unwrap_or(u64::MAX);
        let memory_bytes = settings.limits.memory_bytes;
        let producer_bytes = settings.per_shard(memory_bytes / PRODUCER_STATE_ONE_IN);
        for store in stores.iter().filter_map(|(_, store)| store.as_ref()) {
            store.limit_producer_bytes(producer_bytes / stores.len());
        }
        let disk = |(dir, store)| Disk {
            dir,
            store,
            hang: HangDetector::new(timeout_ms),
            is_failing: Cell::default(),
        };
        Self {
            all: stores.into_iter().map(disk).collect(),
            moves: RefCell::default(),
            is_stale: Cell::default(),
            unchecked: assignment::Unchecked::default(),
            requested: requested::Requested::default(),
            copying: Semaphore::new(1),
            changed: Event::default(),
        }
    }

    /// The stores of the online directories.
    pub(crate) fn stores(&self) -> impl Iterator<Item = &Rc<Store>> {
        self.all.iter().filter_map(Disk::store)
    }

    pub(crate) fn online(&self) -> impl Iterator<Item = (usize, &Rc<Store>)> {
        self.all
            .iter()
            .enumerate()
            .filter_map(|(dir_index, disk)| Some((dir_index, disk.store()?)))
    }

    /// Whether this shard can write to every directory.
    pub(crate) fn are_healthy(&self) -> bool {
        self.all.iter().all(|disk| {
            let is_writable = disk.store().is_some_and(|store| !store.is_failed());
            is_writable && !disk.is_failing.get() && !disk.is_full()
        })
    }

    /// Returns the index of the directory with this id from the metadata.
    pub(crate) fn with_id(&self, id: Uuid) -> Option<usize> {
        let is_match = |dir_id: &Uuid| aliases(*dir_id).contains(&id);
        let mut all = self.all.iter();
        all.position(|disk| disk.dir.id.get().is_some_and(is_match))
    }

    /// The target of a replica's move, once the move reports it to the controller.
    fn announced_directory(&self, id: PartitionId) -> Option<usize> {
        self.moves.borrow().get(&id)?.announced()
    }

    pub(crate) fn of(&self, log: &Log) -> usize {
        self.all
            .iter()
            .position(|disk| {
                disk.store
                    .as_ref()
                    .is_some_and(|store| Rc::ptr_eq(store, log.store()))
            })
            .unwrap_or(0)
    }

    pub(crate) fn is_offline(&self, log: &Log) -> bool {
        self.all[self.of(log)].dir.is_offline()
    }

    /// Schedules a check of the directory assignments, after the metadata or the location of a partition has changed.
    pub(crate) fn schedule_assignment_check(&self) {
        self.is_stale.set(true);
        self.changed.notify();
    }

    /// Flushes and closes all stores concurrently.
    pub(crate) async fn close(&self) -> Result<(), storage::store::StoreError> {
        tasks::for_each(
            self.stores().cloned(),
            self.all.len(),
            async |store: Rc<Store>| store.close().await,
        )
        .await
        .into_iter()
        .collect()
    }
}

/// Why this shard cannot write to the directory of a replica, apart from a lack of space.
pub(crate) fn write_fault(shard: &Shard, assignment: &PartitionImage) -> Option<&'static str> {
    let directory = assignment.directory(shard.settings.node_id)?;
    let disk = &shard.disks.all[shard.disks.with_id(directory).unwrap_or(0)];
    if disk.store().is_none_or(|store| store.is_failed()) {
        Some("their log directory has failed. Repair the disk, and restart the broker")
    } else {
        disk.is_stalled()
            .then_some("a write to their log directory does not complete. Check the disk")
    }
}

/// Whether a hung directory may be taken offline. A hang may end, whereas offline lasts until a restart. So the
/// directory stays online if another one is slow too, which points to a stall of all storage, and while it has a leader
/// that no other replica can replace.
fn may_abandon_hung(shard: &Shard, hung: usize) -> bool {
    let disks = &shard.disks;
    let image = shard.image();
    let node_id = shard.settings.node_id;
    let is_irreplaceable = |assignment: &PartitionImage| {
        let dir_index = assignment
            .directory(node_id)
            .and_then(|id| disks.with_id(id));
        assignment.leader == node_id
            && dir_index.unwrap_or(0) == hung
            && controller::successor(&image, assignment, node_id).is_none()
    };
    let is_other_slow =
        |(dir_index, _): (usize, _)| dir_index != hung && disks.all[dir_index].hang.is_slow();
    !disks.online().any(is_other_slow)
        && !image.topics.iter().any(|topic| {
            let mut partitions =
                (0..topic.partition_count()).filter_map(|index| topic.partition(index));
            partitions.any(is_irreplaceable)
        })
}

/// Checks the directories; called every second. One in which a write has failed or hangs goes offline, unless it is the
/// last.
pub(crate) fn check_all(shard: &Shard) {
    let disks = &shard.disks;
    for (dir_index, disk) in disks.all.iter().enumerate() {
        let Some(store) = &disk.store else { continue };
        disk.check_writes(store);
        if !disk.dir.is_offline() && disks.stores().count() > 1 {
            if store.has_failed_write() {
                disk.dir.take_offline("a write has failed");
            } else if disk.hang.is_hung() && may_abandon_hung(shard, dir_index) {
                disk.dir.take_offline(HUNG);
            }
        }
        if !disk.dir.is_offline() {
            store.on_second_elapsed();
        } else if !store.is_failed() {
            store.abandon();
        }
    }
}
