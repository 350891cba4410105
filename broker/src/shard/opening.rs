//! Opens the partitions of a shard at their first use, and deletes the logs of deleted topics. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::TopicImage;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use storage::log::{Log, LogId, OpenError};

use crate::disks::healing::{self, Fault};
use crate::disks::{assignment, locate, moves};
use crate::maintenance::high_watermarks;
use crate::partition::Partition;
use crate::partition::config::log_config;
use crate::partition::table::{OpenFailure, Removed};
use crate::replication;
use crate::shard::Shard;
use crate::shard::placement::Placement;

/// The backoff for a partition that cannot be opened for lack of space, descriptors or memory.
pub(crate) const OPEN_RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// The cost of deleting one log, in entries of long work.
const DELETION_COST: usize = 50;

pub(crate) fn log_id(topic: &TopicImage, partition: i32) -> LogId {
    LogId {
        topic_id: topic.id,
        topic: Arc::clone(&topic.name),
        partition,
    }
}

impl Shard {
    /// Returns a partition that this shard owns and this broker leads, opening it if necessary.
    ///
    /// # Errors
    /// As [`Shard::replica`], or another broker is the leader.
    pub(crate) async fn partition(
        self: &Rc<Self>,
        id: PartitionId,
    ) -> Result<Rc<Partition>, ErrorCode> {
        let partition = self.replica(id).await?;
        if partition.is_led_here() {
            Ok(partition)
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    /// Returns the local replica, leader or follower, of a partition that this shard owns, opening it if necessary.
    ///
    /// # Errors
    /// The partition is not in the image, has no replica on this shard, or cannot be opened.
    pub(crate) async fn replica(
        self: &Rc<Self>,
        id: PartitionId,
    ) -> Result<Rc<Partition>, ErrorCode> {
        if let Some(partition) = self.partitions.get(id) {
            return Ok(partition);
        }
        let PartitionId { topic_id, index } = id;
        let image = self.image();
        let topic = image
            .topic_by_id(topic_id)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?; // deleted since the request was resolved
        let partition_state = topic
            .partition(index)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let is_being_removed = self.replication.removals.contains(id);
        // The caller may have routed the request before its shard knew of the replica.
        let is_here = partition_state.replicas.contains(&self.settings.node_id)
            && self.owner_of(id) == self.index;
        if is_being_removed || !is_here {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if self.partitions.begin_opening(id) {
            let leader_epoch = partition_state.leader_epoch;
            let is_replicated = partition_state.replicas.len() > 1;
            let (shard, topic) = (Rc::clone(self), Arc::clone(topic));
            // Open it in a separate task, because the first caller may be cancelled before it is open.
            runtime::tasks::spawn(async move {
                let log = shard.open_log(&topic, index).await;
                let partition = log.map(|log| {
                    if is_replicated {
                        high_watermarks::restore(&shard, id, &log);
                    }
                    Rc::new(Partition::new(log, leader_epoch))
                });
                if let Ok(partition) = &partition {
                    // The metadata may have changed meanwhile.
                    replication::apply_assignment(&shard, id, partition);
                    moves::resume(&shard, partition.log());
                    // It may have been found in another directory than the recorded one.
                    assignment::schedule_check(&shard, [id]);
                }
                let log = match shard.partitions.finish_opening(id, partition) {
                    Some(Ok(deleted)) => Some(Rc::clone(deleted.log())),
                    Some(Err(OpenFailure::Retriable)) => shard.open_deleted(&topic, index).await,
                    Some(Err(OpenFailure::Offline)) | None => None,
                };
                shard.healing.wake();
                if let Some(log) = log {
                    remove_log(log).await;
                }
            })
            .detach();
        }
        self.partitions.opened(id).await
    }

    /// A replica that cannot be opened is reported for healing.
    async fn open_log(&self, topic: &TopicImage, partition: i32) -> Result<Rc<Log>, OpenFailure> {
        let id = log_id(topic, partition);
        if self.healing.is_closed(id.partition_id()) {
            healing::report(self, &id, Fault::Unusable);
            return Err(OpenFailure::Offline);
        }
        let config = self.topic_config(&self.image(), topic);
        let config = {
            let settings = self.current_settings.borrow();
            log_config(&config, &settings, id.partition_id(), topic.internal)
        };
        let store = locate::store_of(self, &id).await?;
        let opened = match healing::check_marker(self, &store, &id).await {
            Ok(true) => Log::open(&store, id.clone(), config).await,
            Ok(false) => return Err(OpenFailure::Offline),
            Err(source) => Err(OpenError::Io {
                path: id.to_string().into(),
                source,
            }),
        };
        if opened.as_ref().is_ok_and(|log| log.is_marked_corrupt()) {
            healing::report(self, &id, Fault::Corrupt);
        }
        opened.map_err(|error| {
            if error.is_shortage() {
                tracing::debug!(partition = %id, "partition cannot be opened now: {error}");
                return OpenFailure::Retriable;
            }
            tracing::error!(partition = %id, "partition stays out of service: {error}");
            let fault = if error.is_data_loss() {
                Fault::Unusable
            } else {
                Fault::Failed
            };
            healing::report(self, &id, fault);
            OpenFailure::Offline
        })
    }

    /// Opens the log of a deleted topic in order to delete it. Returns `None` if it cannot be opened or the shard
    /// stops.
    async fn open_deleted(&self, topic: &TopicImage, partition: i32) -> Option<Rc<Log>> {
        while !self.stop.is_requested() {
            match self.open_log(topic, partition).await {
                Ok(log) => return Some(log),
                Err(OpenFailure::Retriable) => runtime::tasks::sleep(OPEN_RETRY_BACKOFF).await,
                Err(OpenFailure::Offline) => break,
            }
        }
        None
    }

    /// Makes sure that the owner has a partition open, so that an append sent to it runs at once.
    ///
    /// # Errors
    /// As [`Shard::partition`].
    pub(crate) async fn ensure_open(self: &Rc<Self>, id: PartitionId) -> Result<(), ErrorCode> {
        let owner = self.owner_of(id);
        if owner == self.index {
            return self.partition(id).await.map(|_| ());
        }
        if self.partitions.is_known_open(id) {
            return Ok(());
        }
        let open = move |shard: Rc<Self>| async move { shard.partition(id).await.map(|_| ()) };
        self.call(owner, open).await?;
        self.partitions.mark_open(id);
        Ok(())
    }

    /// Deletes this shard's logs of deleted topics, including those never opened. All go offline immediately, and
    /// their files are deleted in pieces. `placement` is the last table that had these topics.
    pub(super) fn delete_logs(self: &Rc<Self>, topics: &[Arc<TopicImage>], placement: &Placement) {
        let mut logs = Vec::new();
        for topic in topics {
            for store in self.disks.stores() {
                store.note_deleted_topic(topic.id);
            }
            self.tiering.topic_deleted(topic.id);
            self.meters.borrow_mut().forget_topic(topic.id);
            for index in 0..topic.partition_count() {
                let id = PartitionId::new(topic.id, index);
                self.replication.fetchers.forget(id);
                if self.replication.removals.contains(id) {
                    continue;
                }
                let removed = self.partitions.remove(id);
                if placement.owner_of(id) != self.index {
                    continue;
                }
                if let Removed::Open(partition) = &removed {
                    partition.log().begin_deletion();
                }
                logs.push((Arc::clone(topic), index, removed));
            }
        }
        if logs.is_empty() {
            return;
        }
        let shard = Rc::clone(self);
        runtime::tasks::spawn(async move {
            let mut pieces = shard.long_work.pieces();
            for (topic, index, removed) in logs {
                pieces.spend(DELETION_COST).await;
                runtime::tasks::spawn(delete_log(Rc::clone(&shard), topic, index, removed))
                    .detach();
            }
        })
        .detach();
    }
}

/// Deletes the log of a partition that has been removed from this shard.
pub(crate) async fn delete_log(
    shard: Rc<Shard>,
    topic: Arc<TopicImage>,
    index: i32,
    removed: Removed,
) {
    let log = match removed {
        Removed::Open(partition) => Some(Rc::clone(partition.log())),
        Removed::Opening => None,
        Removed::Closed => shard.open_deleted(&topic, index).await,
    };
    if let Some(log) = log {
        remove_log(log).await;
    }
}

async fn remove_log(log: Rc<Log>) {
    let id = log.id().clone();
    if let Err(error) = log.delete().await {
        tracing::error!(partition = %id, "failed to delete the log: {error}");
    }
}
