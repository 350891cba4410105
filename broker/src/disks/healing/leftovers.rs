//! Tracks the replica directories that were set aside, and decides when they are deleted. Shell.
//!
//! One may hold the only copy of some records, because the leader may be corrupt too without knowing it. That is ruled out
//! once the new replica has fetched and verified the leader's whole log.

use std::cell::RefCell;
use std::rc::Rc;

use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::store::{SetAside, Store};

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
struct Leftover {
    disk: usize,
    /// `None`: the metadata had no topic of this name at startup.
    topic_id: Option<Uuid>,
    directory: SetAside,
    /// The partition has an older and a newer one, so this was a partial copy of the leader.
    is_superseded: bool,
    /// The new replica has led, the partition has had no leader, or a restart hides either. If some replica won an unclean
    /// election with a part of the log, being in sync later proves nothing.
    may_be_last_copy: bool,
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
                    self.add(disk, topic_id, directory);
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

    pub(super) fn add(&self, disk: usize, topic_id: Option<Uuid>, directory: SetAside) {
        let mut all = self.all.borrow_mut();
        let earlier = all.iter_mut().filter(|other| {
            topic_id.is_some()
                && (other.disk, other.topic_id) == (disk, topic_id)
                && other.directory.partition == directory.partition
        });
        earlier.skip(1).for_each(|other| other.is_superseded = true);
        all.push(Leftover {
            disk,
            topic_id,
            directory,
            is_superseded: false,
            may_be_last_copy: false,
        });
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
    }
}

impl Leftover {
    fn assignment<'a>(&self, image: &'a ClusterImage) -> Option<&'a PartitionImage> {
        super::partition_in(
            image,
            PartitionId::new(self.topic_id?, self.directory.partition),
        )
    }

    fn is_obsolete(&self, shard: &Shard, image: &ClusterImage) -> bool {
        let is_old = clock::now_ms().saturating_sub(self.directory.since_ms) > RETENTION_MS;
        let Some(topic_id) = self.topic_id else {
            return is_old;
        };
        let id = PartitionId::new(topic_id, self.directory.partition);
        let Some(assignment) = self.assignment(image) else {
            return true;
        };
        let node_id = shard.settings.node_id;
        // A replica that was assigned after startup may be on another shard, which alone knows its faults.
        let is_healthy =
            shard.owner_of(id) == shard.index && !shard.healing.replicas.borrow().contains_key(&id);
        let is_in_sync = assignment.isr.contains(&node_id) && is_healthy;
        let has_leader = assignment.leader != NO_LEADER;
        let has_caught_up = is_in_sync && has_leader && !self.may_be_last_copy;
        let has_expired =
            is_old && has_leader && (is_in_sync || !assignment.replicas.contains(&node_id));
        let others_in_sync = assignment
            .isr
            .iter()
            .filter(|replica| **replica != node_id)
            .count();
        let is_space_needed = others_in_sync >= 2 && shard.disks.all[self.disk].space.is_short();
        self.is_superseded || has_caught_up || has_expired || is_space_needed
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
