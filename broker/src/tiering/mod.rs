//! Tiered storage, on each shard for the partitions that it owns. Shell; the crate `tier` has the rules and moves the bytes.
//!
//! `records` consumes and produces `__remote_log_metadata`. `rounds` periodically runs `upkeep`, which copies
//! segments and deletes those that `deletion` selects. `read` serves data that is only in the remote store, and `fetches`
//! limits how long fetches wait for it. `replica` bootstraps a new follower. `store_failure` keeps the last error
//! for the health check.

mod deletion;
pub(crate) mod fetches;
pub(crate) mod read;
mod records;
pub(crate) mod replica;
pub(crate) mod rounds;
mod store_failure;
mod upkeep;

use std::cell::RefCell;
use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use config::Settings;
use config::tiering::store_configs;
use foldhash::{HashMap, HashSet};
use metadata::image::{ClusterImage, ConfigResource};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use storage::log::Log;
use storage::recovery::{Format, raise_format};
use tier::catalog::Catalog;
use tier::segment::Lineage;
use tier::{Remote, RemoteOptions};

use self::fetches::RemoteFetches;
pub(crate) use self::records::replica_arrived;
use self::store_failure::StoreFailure;
use crate::shard::Shard;

/// The tier's threads have a lower priority than the shards, but must keep up with them.
const NICE: libc::c_int = 10;
const SHARDS_PER_THREAD: usize = 2;

pub(crate) struct Tiering {
    /// Empty if tiered storage is disabled.
    remote: std::cell::OnceCell<Remote>,
    /// The remote segments of each partition, both on the shard that has its replica and on its home shard, which
    /// deletes them after the topic.
    catalogs: RefCell<HashMap<PartitionId, Catalog>>,
    /// How far each partition of the metadata topic has been read.
    positions: RefCell<HashMap<PartitionId, i64>>,
    /// By partition of the metadata topic, the partitions whose records this shard has skipped although it may get
    /// their replica later.
    skipped: RefCell<HashMap<PartitionId, HashSet<PartitionId>>>,
    /// Topics that the cluster metadata reported as deleted. The data of a topic that is merely unknown is never
    /// deleted.
    deleted_topics: RefCell<BTreeSet<Uuid>>,
    /// The segment id of the last copy attempt. A retry reuses it, so that an unavailable store does not make the
    /// metadata grow.
    attempts: RefCell<HashMap<PartitionId, Uuid>>,
    /// The first offset without a remote copy, for each partition whose segments are to be copied.
    copied_until: RefCell<HashMap<PartitionId, i64>>,
    pub(crate) fetches: RemoteFetches,
    pub(crate) store_failure: StoreFailure,
}

impl Tiering {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            remote: std::cell::OnceCell::new(),
            catalogs: RefCell::default(),
            positions: RefCell::default(),
            skipped: RefCell::default(),
            deleted_topics: RefCell::default(),
            attempts: RefCell::default(),
            copied_until: RefCell::default(),
            fetches: RemoteFetches::new(settings),
            store_failure: StoreFailure::default(),
        }
    }

    fn remote(&self) -> anyhow::Result<&Remote> {
        self.remote
            .get()
            .context("remote.log.storage.system.enable is off on this broker")
    }

    fn with_catalog<T>(&self, id: PartitionId, action: impl FnOnce(&mut Catalog) -> T) -> T {
        action(self.catalogs.borrow_mut().entry(id).or_default())
    }

    /// Runs `action` on a log's catalog and its leader epoch lineage.
    fn with_lineage<T>(&self, log: &Log, action: impl FnOnce(&Catalog, Lineage<'_>) -> T) -> T {
        self.with_catalog(log.id().partition_id(), |catalog| {
            action(catalog, &|epoch| log.end_offset_for_epoch(epoch))
        })
    }

    /// The first local offset that has no remote copy.
    fn uncopied(&self, log: &Log) -> i64 {
        self.with_lineage(log, |catalog, lineage| {
            catalog.copied_until(log.start_offset(), lineage)
        })
    }

    pub(crate) fn topic_deleted(&self, id: Uuid) {
        if self.remote.get().is_some() {
            self.deleted_topics.borrow_mut().insert(id);
        }
    }

    pub(crate) fn lag_bytes(&self, shard: &Shard) -> u64 {
        let lag = |(id, until): (&PartitionId, &i64)| {
            let partition = shard.partitions.get(*id)?;
            if !partition.is_led_here() {
                return None;
            }
            let (_, sealed_bytes) = partition.log().bytes_from(*until);
            Some(sealed_bytes)
        };
        self.copied_until.borrow().iter().filter_map(lag).sum()
    }
}

/// Whether this shard deletes the remote segments of a partition once its topic is deleted.
fn is_home_of(shard: &Shard, id: PartitionId) -> bool {
    shard.placement.borrow().home_of(id) == shard.index
}

/// Drops the state of a replica that has moved to another shard.
pub(crate) fn replica_left(shard: &Shard, id: PartitionId) {
    let tiering = &shard.tiering;
    tiering.attempts.borrow_mut().remove(&id);
    tiering.copied_until.borrow_mut().remove(&id);
    if !is_home_of(shard, id) {
        tiering.catalogs.borrow_mut().remove(&id);
    }
}

/// Opens the remote store, if this node is a broker with tiered storage enabled.
pub(crate) fn open(settings: &Settings) -> anyhow::Result<Option<Remote>> {
    if !settings.tiering.enabled || !settings.cluster.has_broker {
        return Ok(None);
    }
    let options = RemoteOptions {
        directory: settings.data_dir.clone(),
        memory_bytes: settings.tiering.memory_bytes,
        threads: (settings.shards as usize).div_ceil(SHARDS_PER_THREAD),
        on_thread_start: || host::lower_thread_priority(NICE),
    };
    let remote =
        Remote::start(&store_configs(settings.layers()), &options).context("tiered storage")?;
    raise_format(&settings.data_dir, Format::Spread)?;
    Ok(Some(remote))
}

/// Fails if this broker has a replica of a tiered topic. Without the remote store it could neither read nor delete that
/// topic's older data.
pub(crate) fn check_not_needed(image: &ClusterImage, node_id: i32) -> anyhow::Result<()> {
    for topic in image.topics.iter() {
        let is_tiered = image
            .configs
            .value(&ConfigResource::topic(&topic.name), "remote.storage.enable")
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        ensure!(
            !is_tiered
                || !topic
                    .partitions
                    .iter()
                    .any(|partition| partition.replicas.contains(&node_id)),
            "the topic {} has remote storage: this broker needs remote.log.storage.system.enable=true",
            topic.name
        );
    }
    Ok(())
}
