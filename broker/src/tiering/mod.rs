//! Tiered storage, on each shard for the partitions that it owns. Shell; the crate `tier` has the rules and moves the bytes.
//!
//! `records` follows `__remote_log_metadata` and writes to it. In `rounds`, `upkeep` copies and deletes. `read` serves what is
//! only in the store, `fetches` without keeping other partitions waiting. A new follower begins by `replica`.

pub(crate) mod fetches;
pub(crate) mod read;
mod records;
pub(crate) mod replica;
pub(crate) mod rounds;
mod upkeep;

use std::cell::RefCell;
use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use foldhash::{HashMap, HashSet};
use protocol::types::Uuid;
use storage::log::Log;
use tier::catalog::Catalog;
use tier::segment::Lineage;
use tier::{Remote, RemoteOptions};

use self::fetches::RemoteFetches;
use crate::config::Settings;
use crate::config::tiering::of_store;
use crate::metadata::image::{ClusterImage, ConfigResource};
use crate::partition::table::PartitionId;
use crate::shard::Shard;

/// The tier's threads give way to the shards, but have to keep up with them.
const NICE: libc::c_int = 10;
const SHARDS_FOR_A_THREAD: usize = 2;

#[derive(Default)]
pub(crate) struct Tiering {
    /// None while tiered storage is off.
    remote: std::cell::OnceCell<Remote>,
    /// Also of partitions that have no replica here: they may get one.
    catalogs: RefCell<HashMap<PartitionId, Catalog>>,
    /// How far each partition of the metadata topic has been read.
    positions: RefCell<HashMap<PartitionId, i64>>,
    /// Those that the cluster's metadata has said are deleted: a topic that is only unknown loses nothing.
    deleted_topics: RefCell<BTreeSet<Uuid>>,
    /// Partitions for which a task runs.
    busy: RefCell<HashSet<PartitionId>>,
    /// A copy that failed is tried again under its id, so that a store that is away does not make the metadata grow.
    attempts: RefCell<HashMap<PartitionId, Uuid>>,
    /// Of the partitions that this broker is to copy.
    copied_until: RefCell<HashMap<PartitionId, i64>>,
    pub(crate) fetches: RemoteFetches,
}

impl Tiering {
    fn remote(&self) -> anyhow::Result<&Remote> {
        self.remote
            .get()
            .context("remote.log.storage.system.enable is off on this broker")
    }

    fn with_catalog<T>(&self, id: PartitionId, look: impl FnOnce(&mut Catalog) -> T) -> T {
        look(self.catalogs.borrow_mut().entry(id).or_default())
    }

    fn look<T>(&self, log: &Log, look: impl FnOnce(&Catalog, Lineage<'_>) -> T) -> T {
        self.with_catalog(log.id().partition_id(), |catalog| {
            look(catalog, &|epoch| log.end_offset_for_epoch(epoch))
        })
    }

    /// The first offset on the disk that has no copy.
    fn uncopied(&self, log: &Log) -> i64 {
        self.look(log, |it, lineage| {
            it.copied_until(log.start_offset(), lineage)
        })
    }

    pub(crate) fn topic_deleted(&self, id: Uuid) {
        if self.remote.get().is_some() {
            self.deleted_topics.borrow_mut().insert(id);
        }
    }

    pub(crate) fn lag_bytes(&self, shard: &Shard) -> u64 {
        let lag = |(id, until): (&PartitionId, &i64)| {
            Some(
                shard
                    .partitions
                    .get(*id)
                    .filter(|it| it.is_led_here())?
                    .log()
                    .bytes_from(*until)
                    .1,
            )
        };
        self.copied_until.borrow().iter().filter_map(lag).sum()
    }
}

/// The store of a broker that has tiered storage.
pub(crate) fn open(settings: &Settings) -> anyhow::Result<Option<Remote>> {
    if !settings.tiering.enabled || !settings.cluster.has_broker {
        return Ok(None);
    }
    let options = RemoteOptions {
        directory: settings.data_dir.clone(),
        memory_bytes: settings.tiering.memory_bytes,
        threads: (settings.shards as usize).div_ceil(SHARDS_FOR_A_THREAD),
        on_thread_start: || crate::host::give_way(NICE),
    };
    let remote = Remote::start(&of_store(settings.layers()), &options).context("tiered storage")?;
    storage::recovery::mark_spread(&settings.data_dir)?;
    Ok(Some(remote))
}

/// A broker without the store could neither read the history of such a topic nor delete any of it.
pub(crate) fn check_not_needed(image: &ClusterImage, node_id: i32) -> anyhow::Result<()> {
    for topic in image.topics.iter() {
        let is_tiered = image
            .configs
            .value(&ConfigResource::topic(&topic.name), "remote.storage.enable")
            .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
        ensure!(
            !is_tiered
                || !topic
                    .partitions
                    .iter()
                    .any(|it| it.replicas.contains(&node_id)),
            "the topic {} has remote storage: this broker needs remote.log.storage.system.enable=true",
            topic.name
        );
    }
    Ok(())
}
