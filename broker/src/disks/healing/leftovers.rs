//! Tracks the replica directories that were set aside, and deletes them. Shell; `copies` decides when.
//!
//! One may hold the only copy of some records, because the leader may be corrupt too without knowing it. That is ruled out
//! once the new replica has fetched and verified the leader's whole log.

use std::cell::RefCell;
use std::rc::Rc;

use metadata::image::directories::LOST;
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::log::Log;
use storage::store::{SetAside, Store, StoredLog};

use super::copies::{self, FormerCopy, NewCopy};
use super::rules::Fault;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::shard::Shard;

/// How long a directory is kept if the broker cannot prove that its records exist elsewhere.
const RETENTION_MS: i64 = 7 * 24 * 60 * 60 * 1_000;
/// The shard that deletes the directories of unknown topics.
const UNKNOWN_OWNER: usize = 0;

#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// The directories of one partition are ordered by age.
    all: RefCell<Vec<Leftover>>,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
struct Leftover {
    disk: usize,
    /// `None`: the metadata had no topic of this name at startup.
    topic_id: Option<Uuid>,
    directory: SetAside,
    log: StoredLog,
    high_watermark: Option<i64>,
    /// Two other directories on its disk have all its records.
    is_superseded: bool,
    /// The new replica has led, the partition has had no leader, or a restart hides either. If some replica won an unclean
    /// election with a part of the log, being in sync later proves nothing.
    may_be_last_copy: bool,
    /// The epoch of the leader from which the new copy began. While it lasts, there has been no election.
    leader_epoch: Option<i32>,
    /// An error has named it since its disk became full.
    is_reported: bool,
    /// A warning has said that the new copy lacks some of its records.
    is_loss_reported: bool,
    _activity: Option<ActivityGuard>,
}

impl Leftovers {
    /// Finds the directories that were set aside before a restart.
    pub(super) fn find(&self, shard: &Shard) {
        let image = shard.image();
        for (disk, store) in shard.disks.online() {
            let found = store.list_set_aside().unwrap_or_else(|error| {
                tracing::warn!(%error, "failed to list the directories that were set aside");
                Vec::new()
            });
            for directory in found {
                let topic_id = image.topic(&directory.topic).map(|topic| topic.id);
                let owner = topic_id.map(|topic_id| {
                    shard.owner_of(PartitionId::new(topic_id, directory.partition))
                });
                if owner.unwrap_or(UNKNOWN_OWNER) == shard.index {
                    self.add(shard, (disk, store), topic_id, directory, None);
                }
            }
        }
        for leftover in self.all.borrow_mut().iter_mut() {
            // a partition that is not assigned here has no new replica yet
            leftover.may_be_last_copy = leftover
                .assignment(&image)
                .is_some_and(|assignment| assignment.replicas.contains(&shard.settings.node_id));
        }
    }

    pub(super) fn add(
        &self,
        shard: &Shard,
        (disk, store): (usize, &Store),
        topic_id: Option<Uuid>,
        directory: SetAside,
        high_watermark: Option<i64>,
    ) {
        let id = topic_id.map(|topic_id| PartitionId::new(topic_id, directory.partition));
        let leftover = Leftover {
            _activity: id.map(|id| {
                shard
                    .partitions
                    .activities
                    .begin(id, ReplicaActivity::Healing)
            }),
            leader_epoch: store.aside_epoch(&directory),
            is_reported: false,
            is_loss_reported: false,
            disk,
            topic_id,
            directory,
            log: StoredLog::default(),
            high_watermark,
            is_superseded: false,
            may_be_last_copy: false,
        };
        self.all.borrow_mut().push(leftover);
        if let Some(id) = id {
            self.refresh(shard, id);
        }
    }

    /// Reads the directories of a partition again, because an operator may have changed them, and finds the superseded ones.
    /// So a copy that fails again and again does not fill the disk.
    pub(super) fn refresh(&self, shard: &Shard, id: PartitionId) {
        let mut all = self.all.borrow_mut();
        let of_partition = all.iter_mut().filter(|leftover| leftover.id() == Some(id));
        let mut of_partition: Vec<_> = of_partition.collect();
        for leftover in &mut of_partition {
            leftover.is_superseded = false;
            if let Some(store) = shard.disks.all[leftover.disk].store() {
                leftover.log = store.stored_log(&leftover.directory.path, id.topic_id);
            }
        }
        for at in 0..of_partition.len() {
            let others = of_partition.iter().map(|other| &**other);
            of_partition[at].is_superseded = of_partition[at].is_redundant(others);
        }
    }

    /// The former copy that is furthest ahead of a replica's log, if any is, with the index of its disk.
    pub(super) fn ahead_of(&self, shard: &Shard, log: &Log) -> Option<(usize, SetAside)> {
        // A later epoch shows nothing while the records before it are not on the disk.
        let end_offset = log.synced_offset();
        let latest_epoch = log.epoch_of(end_offset);
        let is_usable = |leftover: &&Leftover| {
            let is_online = shard.disks.all[leftover.disk].store().is_some();
            is_online && !leftover.is_superseded && shard.ring.exists(&leftover.directory.path)
        };
        (self.all.borrow().iter())
            .filter(|leftover| leftover.id() == Some(log.id().partition_id()))
            .filter(|leftover| copies::is_ahead(&leftover.log, end_offset, latest_epoch))
            .filter(is_usable)
            .max_by_key(|leftover| copies::progress(&leftover.log, leftover.leader_epoch))
            .map(|leftover| (leftover.disk, leftover.directory.clone()))
    }

    pub(super) fn contains(&self, id: PartitionId) -> bool {
        let all = self.all.borrow();
        all.iter().any(|leftover| leftover.id() == Some(id))
    }

    /// Called when a directory has been put back.
    pub(super) fn forget(&self, directory: &SetAside) {
        self.all
            .borrow_mut()
            .retain(|leftover| leftover.directory != *directory);
    }

    /// After a sweep, no directory is redundant.
    pub(super) fn check_invariants(&self) {
        let all = self.all.borrow();
        for leftover in all.iter().filter(|leftover| leftover.topic_id.is_some()) {
            assert!(!leftover.is_redundant(all.iter()), "{all:?}");
        }
    }

    /// Starts deleting the directories that are no longer needed.
    pub(super) fn sweep(&self, shard: &Shard) {
        let image = shard.image();
        let mut all = self.all.borrow_mut();
        for leftover in all.iter_mut() {
            let leader = leftover
                .assignment(&image)
                .map(|assignment| assignment.leader);
            leftover.may_be_last_copy |=
                leader == Some(shard.settings.node_id) || leader == Some(NO_LEADER);
        }
        for leftover in all.extract_if(.., |leftover| leftover.is_obsolete(shard, &image)) {
            if let Some(store) = shard.disks.all[leftover.disk].store() {
                tasks::spawn(remove(Rc::clone(store), leftover.directory)).detach();
            }
        }
        for leftover in all.iter_mut() {
            leftover.report_if_disk_is_full(shard);
            leftover.report_if_records_are_lost(shard, &image);
        }
    }
}

impl Leftover {
    fn id(&self) -> Option<PartitionId> {
        Some(PartitionId::new(self.topic_id?, self.directory.partition))
    }

    fn assignment<'a>(&self, image: &'a ClusterImage) -> Option<&'a PartitionImage> {
        image.partition(self.id()?)
    }

    fn is_redundant<'a>(&self, all: impl Iterator<Item = &'a Self>) -> bool {
        let others = all.filter(|other| {
            (other.id(), other.disk) == (self.id(), self.disk)
                && other.directory != self.directory
                && !other.is_superseded
        });
        copies::is_redundant(&self.log, others.map(|other| &other.log))
    }

    /// Whether a log has the committed offsets of this one, from the same leader epochs.
    fn is_within(&self, log: &Log) -> bool {
        let common = self
            .log
            .epochs
            .latest()
            .and_then(|epoch| log.end_offset_for_epoch(epoch));
        let common_end = common.map_or_else(|| log.end_offset(), |(_, end_offset)| end_offset);
        common_end >= self.high_watermark.unwrap_or(self.log.end_offset)
    }

    fn report_if_disk_is_full(&mut self, shard: &Shard) {
        let is_full = shard.disks.all[self.disk].is_full();
        if !std::mem::replace(&mut self.is_reported, is_full) && is_full {
            tracing::error!(
                path = %self.directory.path.display(), bytes = self.log.bytes,
                "a directory that was set aside is kept on a full disk, because it may have records that no replica has; move or delete it to free space"
            );
        }
    }

    /// An unclean election may have chosen a shorter replica, while this one was not electable.
    fn report_if_records_are_lost(&mut self, shard: &Shard, image: &ClusterImage) {
        let is_in_sync = (self.assignment(image))
            .is_some_and(|assignment| assignment.isr.contains(&shard.settings.node_id));
        let new_copy = self.id().and_then(|id| shard.partitions.get(id));
        if !self.is_loss_reported
            && self.high_watermark.is_some()
            && is_in_sync
            && new_copy.is_some_and(|new_copy| !self.is_within(new_copy.log()))
        {
            self.is_loss_reported = true;
            tracing::warn!(
                path = %self.directory.path.display(),
                "the partition lacks committed records of a directory that was set aside; save the directory within seven days"
            );
        }
    }

    fn is_obsolete(&self, shard: &Shard, image: &ClusterImage) -> bool {
        let is_old = clock::now_ms().saturating_sub(self.directory.since_ms) > RETENTION_MS;
        let Some(id) = self.id() else {
            return is_old;
        };
        let Some(assignment) = self.assignment(image) else {
            return true;
        };
        let node_id = shard.settings.node_id;
        let is_only_degraded = shard.healing.fault(id) == Some(Fault::Degraded)
            && assignment.directory(node_id) != Some(LOST);
        let is_same_leader = self.leader_epoch == Some(assignment.leader_epoch);
        // A replica that was assigned after startup may be on another shard, which alone knows its faults.
        let is_healthy = shard.owner_of(id) == shard.index
            && (is_only_degraded || !shard.healing.replicas.borrow().contains_key(&id))
            && !shard.healing.segments.contains(id);
        copies::may_delete(&FormerCopy {
            new_copy: if !assignment.replicas.contains(&node_id) {
                NewCopy::Reassigned {
                    in_sync_count: assignment.isr.len(),
                }
            } else if assignment.isr.contains(&node_id) && is_healthy {
                NewCopy::InSync {
                    has_all_records: (is_same_leader || !self.may_be_last_copy)
                        && shard
                            .partitions
                            .get(id)
                            .is_some_and(|new| self.is_within(new.log())),
                }
            } else {
                NewCopy::Incomplete
            },
            has_leader: assignment.leader != NO_LEADER,
            is_old,
            is_disk_full: shard.disks.all[self.disk].is_full(),
        }) || self.is_superseded
    }
}

async fn remove(store: Rc<Store>, directory: SetAside) {
    let path = directory.path.display();
    match store.remove_set_aside(&directory).await {
        Ok(()) => tracing::info!(%path, "deleted a directory that was set aside"),
        Err(error) => {
            tracing::warn!(%path, %error, "failed to delete a directory that was set aside")
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::records::{BATCH_HEADER_BYTES, BatchBuilder, BatchHeader, BatchOptions};
    use storage::log::{LogConfig, LogId, Origin};

    use super::*;
    use crate::shard::fixtures::with_shard;

    fn append(log: &Rc<Log>, leader_epoch: i32) {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(0, None, Some(b"value"), &[]);
        let built = builder.build();
        let header = BatchHeader {
            base_offset: log.end_offset(),
            partition_leader_epoch: leader_epoch,
            ..BatchHeader::parse(&built).unwrap()
        };
        let batch = [&header.to_bytes()[..], &built[BATCH_HEADER_BYTES..]].concat();
        log.append(Origin::Leader { batch: &batch }, 0).unwrap();
    }

    #[test]
    fn a_former_copy_stays_ahead_until_the_records_before_a_later_epoch_are_durable() {
        with_shard(async |shard, store| {
            let id = LogId {
                topic_id: Uuid::from_bytes([7; 16]),
                topic: "t".into(),
                partition: 0,
            };
            let former = Log::create(&store, id.clone(), LogConfig::default());
            append(&former, 0);
            append(&former, 0);
            former.complete_files().await.unwrap();
            former.shut_down().await;
            let directory = store.set_aside(&id).await.unwrap().unwrap();
            let leftovers = Leftovers::default();
            leftovers.add(&shard, (0, &store), Some(id.topic_id), directory, None);

            let copy = Log::create(&store, id, LogConfig::default());
            append(&copy, 0);
            append(&copy, 1);
            assert!(leftovers.ahead_of(&shard, &copy).is_some());
            copy.durable().wait_for(2).await.unwrap();
            assert!(leftovers.ahead_of(&shard, &copy).is_none());
        });
    }
}
