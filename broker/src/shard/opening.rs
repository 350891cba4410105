//! Opens the partitions of a shard at their first use, and deletes the logs of deleted topics. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::{PartitionImage, TopicImage};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use storage::log::{Log, LogId, OpenError};

use crate::disks::healing::{self, Fault};
use crate::disks::{assignment, locate, moves};
use crate::maintenance::high_watermarks;
use crate::partition::config::{is_internal, log_config};
use crate::partition::table::{OpenFailure, Removed};
use crate::partition::{Access, Partition, ReplicaState};
use crate::replication;
use crate::shard::placement::Placement;
use crate::shard::{self, Shard};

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
    /// As [`Shard::replica_for`] with [`Access::Read`].
    pub(crate) fn partition(
        self: &Rc<Self>,
        id: PartitionId,
    ) -> impl Future<Output = Result<Rc<Partition>, ErrorCode>> {
        self.replica_for(id, Access::Read)
    }

    /// Returns the replica of a partition that this shard owns for a request, opening it if necessary.
    ///
    /// # Errors
    /// Its state does not allow the access: see [`ReplicaState::check`].
    pub(crate) async fn replica_for(
        self: &Rc<Self>,
        id: PartitionId,
        access: Access,
    ) -> Result<Rc<Partition>, ErrorCode> {
        let opened = self.open(id).await;
        self.check_access(id, opened, access)
    }

    /// Like [`Shard::replica_for`], for a request with the client's leader epoch. A follower checks that first, so that
    /// the client learns whose metadata is stale.
    pub(crate) async fn replica_in_epoch(
        self: &Rc<Self>,
        id: PartitionId,
        access: Access,
        leader_epoch: i32,
    ) -> Result<Rc<Partition>, ErrorCode> {
        self.check_epoch(id, self.open(id).await, access, leader_epoch)
    }

    /// The checks of [`Shard::replica_in_epoch`], for a caller that has looked the replica up.
    pub(crate) fn check_epoch(
        &self,
        id: PartitionId,
        open: Option<Rc<Partition>>,
        access: Access,
        leader_epoch: i32,
    ) -> Result<Rc<Partition>, ErrorCode> {
        let served = self.check_access(id, open, access);
        if let Ok(replica) = &served {
            replica.check_leader_epoch(leader_epoch)?;
        } else if matches!(served, Err(ErrorCode::NotLeaderOrFollower))
            && let Some(replica) = self.partitions.get(id)
        {
            replica.check_leader_epoch(leader_epoch)?;
        }
        served
    }

    /// Returns the replica of a partition that this shard owns in any state, opening it if necessary.
    ///
    /// # Errors
    /// The partition is not in the image, has no replica on this shard, or cannot be opened.
    pub(crate) async fn replica(
        self: &Rc<Self>,
        id: PartitionId,
    ) -> Result<Rc<Partition>, ErrorCode> {
        let opened = self.open(id).await;
        opened.ok_or_else(|| self.closed_error(id, Access::Inspect))
    }

    /// Like [`Shard::replica_for`], for a caller that has looked the replica up.
    #[inline]
    pub(crate) fn check_access(
        &self,
        id: PartitionId,
        open: Option<Rc<Partition>>,
        access: Access,
    ) -> Result<Rc<Partition>, ErrorCode> {
        let partition = open.ok_or_else(|| self.closed_error(id, access))?;
        partition.state().check(access)?;
        Ok(partition)
    }

    #[cold]
    fn closed_error(&self, id: PartitionId, access: Access) -> ErrorCode {
        let Err(error) = self.closed_state(id).check(access) else {
            unreachable!("a replica that is not open serves no request");
        };
        error
    }

    /// The state of a replica that is not open.
    fn closed_state(&self, id: PartitionId) -> ReplicaState {
        let image = self.image();
        let topic = image.topic_by_id(id.topic_id);
        match topic.and_then(|topic| topic.partition(id.index)) {
            None => ReplicaState::Deleted,
            Some(assignment) if !self.has_replica(id, assignment) => ReplicaState::Removed,
            Some(assignment)
                if self.partitions.is_offline(id) || self.partitions.may_open_later(id) =>
            {
                ReplicaState::offline(assignment.leader == self.settings.node_id)
            }
            Some(_) => ReplicaState::Opening,
        }
    }

    fn has_replica(&self, id: PartitionId, assignment: &PartitionImage) -> bool {
        // The caller may have routed the request before its shard knew of the replica.
        assignment.replicas.contains(&self.settings.node_id)
            && self.owner_of(id) == self.index
            && !self.replication.removals.contains(id)
    }

    async fn open(self: &Rc<Self>, id: PartitionId) -> Option<Rc<Partition>> {
        if let Some(partition) = self.partitions.get(id) {
            return Some(partition);
        }
        let PartitionId { topic_id, index } = id;
        let image = self.image();
        let topic = image.topic_by_id(topic_id)?;
        let partition_state = topic.partition(index)?;
        if !self.has_replica(id, partition_state) {
            return None;
        }
        if self.partitions.begin_opening(id) {
            let leader_epoch = partition_state.leader_epoch;
            let is_replicated = partition_state.replicas.len() > 1;
            let (shard, topic) = (Rc::clone(self), Arc::clone(topic));
            // Open it in a separate task, because the first caller may be cancelled before it is open.
            runtime::tasks::spawn_background(async move {
                let log = match shard.open_log(&topic, index).await {
                    Ok(log) if is_replicated => high_watermarks::verify(&shard, log).await,
                    opened => opened,
                };
                let partition = log.map(|log| {
                    if is_replicated {
                        high_watermarks::restore(&shard, id, &log);
                    }
                    Rc::new(Partition::new(log, leader_epoch))
                });
                if let Ok(partition) = &partition {
                    shard::moves::resume(&shard, id, partition);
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
                // A config change skips a log that is being opened.
                shard.reconfigure_log(id);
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
            log_config(
                &config,
                &settings,
                id.partition_id(),
                is_internal(topic),
                self.relaxed_topics.is_listed(topic.id),
            )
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
        if let Ok(log) = &opened {
            healing::log_opened(self, log);
        }
        opened.map_err(|error| {
            if error.is_shortage() {
                tracing::debug!(partition = %id, "partition cannot be opened now: {error}");
                return OpenFailure::Retriable;
            }
            tracing::error!(partition = %id, "partition stays out of service: {error}");
            if matches!(error, OpenError::NeedsRecovery { .. }) {
                self.healing.close(id.partition_id());
            }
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
        loop {
            let version = self.moves.version();
            let opened = self.open_on(self.owner_of(id), id).await;
            if opened.is_ok() || !self.moves.may_have_moved(id, version).await {
                return opened;
            }
        }
    }

    async fn open_on(self: &Rc<Self>, owner: usize, id: PartitionId) -> Result<(), ErrorCode> {
        let known = &self.partitions.known_open;
        if known.borrow().in_topic(id.topic_id)(id.index) {
            return Ok(());
        }
        let open = move |shard: Rc<Self>| async move { shard.partition(id).await.map(drop) };
        self.call(owner, open).await?;
        known.borrow_mut().insert(id);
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
                self.healing.partition_deleted(id);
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
                runtime::tasks::spawn_background(delete_log(
                    Rc::clone(&shard),
                    topic,
                    index,
                    removed,
                ))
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
        // Boxed, because each partition of a deleted topic has a task with this future.
        Removed::Closed => Box::pin(shard.open_deleted(&topic, index)).await,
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
