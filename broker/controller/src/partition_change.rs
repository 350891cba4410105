//! Builds the `PartitionChangeRecord` for a change of a partition's leader, ISR, eligible leader replicas (ELR)
//! or assignment. The election rules follow Kafka's controller exactly, because every broker applies the same
//! record, except for the order in `leadership`. Pure.

use std::iter;

use metadata::image::{NO_LEADER, PartitionImage};
use protocol::messages::metadata::PartitionChangeRecord;
use protocol::types::Uuid;

use crate::leadership::{Preference, best, supports_handover};
use crate::replication_rules::ReplicationRules;

pub(crate) const RECOVERED: i8 = 0;
pub(crate) const RECOVERING: i8 = 1;
/// `PartitionChangeRecord.leader` when the leader stays and no new epoch begins.
const NO_LEADER_CHANGE: i32 = -2;

/// How the leader is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Election {
    /// The first replica of the assignment, if it is in the ISR.
    Preferred,
    /// The current leader if it can lead, or else the next replica in the ISR.
    Clean,
    /// Like `Clean`, but falls back to an out-of-sync replica rather than leave the partition offline.
    Unclean,
    /// An operator's unclean election: as a last resort also a replica whose directory is lost or offline.
    Forced,
}

/// A builder that starts from the partition's current state. Callers set the target fields, and `record`
/// derives the rest.
#[derive(Debug)]
pub(crate) struct PartitionChange<'a> {
    rules: &'a ReplicationRules<'a>,
    before: &'a PartitionImage,
    min_isr: usize,
    elr: Vec<i32>,
    pub(crate) election: Election,
    pub(crate) isr: Vec<i32>,
    pub(crate) replicas: Vec<i32>,
    pub(crate) adding: Vec<i32>,
    pub(crate) removing: Vec<i32>,
    pub(crate) recovery_state: i8,
    /// A replica and its new log directory.
    pub(crate) moved: Option<(i32, Uuid)>,
    /// A broker that may have lost records and is therefore removed from the ELR.
    pub(crate) unclean_shutdown: Option<i32>,
    /// Bumps the leader epoch even if the leader does not change.
    pub(crate) new_epoch: bool,
    /// The leader has asked for a successor.
    pub(crate) is_handover: bool,
}

impl<'a> PartitionChange<'a> {
    /// `min_isr` is the topic's `min.insync.replicas`.
    pub(crate) fn new(
        rules: &'a ReplicationRules<'a>,
        before: &'a PartitionImage,
        min_isr: usize,
    ) -> Self {
        Self {
            rules,
            before,
            min_isr,
            elr: before.elr.clone(),
            election: Election::Clean,
            isr: before.isr.clone(),
            replicas: before.replicas.clone(),
            adding: before.adding_replicas.clone(),
            removing: before.removing_replicas.clone(),
            recovery_state: before.leader_recovery_state,
            moved: None,
            unclean_shutdown: None,
            new_epoch: false,
            is_handover: false,
        }
    }

    /// Builds the record, or returns `None` if nothing changes.
    pub(crate) fn record(
        mut self,
        topic_id: Uuid,
        partition_id: i32,
    ) -> Option<PartitionChangeRecord> {
        let mut record = PartitionChangeRecord {
            topic_id,
            partition_id,
            ..Default::default()
        };
        self.complete_reassignment();
        self.update_elr();
        self.elect(&mut record);
        self.set_replica_states(&mut record);
        self.set_assignment(&mut record);
        let unchanged = PartitionChangeRecord {
            topic_id,
            partition_id,
            ..Default::default()
        };
        (record != unchanged).then_some(record)
    }

    /// Completes a reassignment once the adding replicas are in the ISR.
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let stay = |replicas: &[i32]| without(replicas, &self.removing);
        let (isr, replicas) = (stay(&self.isr), stay(&self.replicas));
        let are_in_sync = |replicas: &[i32]| replicas.iter().all(|replica| isr.contains(replica));
        // If the replication factor decreases, wait for all remaining replicas, so that the ISR does not shrink
        // needlessly.
        let is_smaller = self.adding.len() < self.removing.len();
        if isr.is_empty() || !are_in_sync(&self.adding) || (is_smaller && !are_in_sync(&replicas)) {
            return;
        }
        (self.isr, self.replicas) = (isr, replicas);
        self.adding.clear();
        self.removing.clear();
    }

    /// Updates the ELR. The high watermark does not advance while the ISR is below `min.insync.replicas`, so a
    /// replica that leaves it then still has every committed record and may be elected later.
    fn update_elr(&mut self) {
        if !self.rules.has_elr() {
            return;
        }
        if self.isr.len() >= self.min_isr.min(self.replicas.len()) {
            self.elr.clear();
            return;
        }
        for replica in &self.before.isr {
            if !self.elr.contains(replica) {
                self.elr.push(*replica);
            }
        }
        let (isr, replicas, lost) = (&self.isr, &self.replicas, self.unclean_shutdown);
        self.elr.retain(|replica| {
            !isr.contains(replica) && replicas.contains(replica) && Some(*replica) != lost
        });
    }

    fn elect(&mut self, record: &mut PartitionChangeRecord) {
        let (leader, is_unclean) = self.elected();
        if leader != self.before.leader {
            record.leader = leader;
            if self.elr.contains(&leader) {
                self.isr = vec![leader];
                self.elr.retain(|replica| *replica != leader);
            }
        }
        if is_unclean {
            self.isr = vec![leader];
            self.elr.clear();
            self.recovery_state = RECOVERING;
        }
        if record.leader >= 0 {
            assert!(
                self.isr.contains(&leader),
                "an elected leader is in the ISR"
            );
            assert!(
                self.replicas.contains(&leader),
                "an elected leader is a replica"
            );
            assert!(
                self.rules.image.is_active(leader),
                "an elected leader is not fenced"
            );
        }
        let loses_replica = |before: &[i32], after: &[i32]| {
            let mut before = before.iter();
            before.any(|replica| !after.contains(replica))
        };
        // Bump the leader epoch when the assignment loses a replica, and with an old `metadata.version` also
        // when the ISR shrinks.
        let begins_epoch = self.new_epoch
            || loses_replica(&self.before.replicas, &self.replicas)
            || (self.rules.bumps_epoch_on_shrink()
                && !self.isr.is_empty()
                && loses_replica(&self.before.isr, &self.isr));
        if record.leader == NO_LEADER_CHANGE && begins_epoch {
            record.leader = self.before.leader;
        }
    }

    /// The elected leader, and whether the election is unclean.
    fn elected(&self) -> (i32, bool) {
        let preference = |replica: i32| self.preference(replica);
        let has_all = |replica: &i32| {
            self.isr.contains(replica) || (self.isr.is_empty() && self.elr.contains(replica))
        };
        let preferred = self.replicas.first().filter(|first| {
            self.election == Election::Preferred && preference(**first) == Some(Preference::Ready)
        });
        let candidates = preferred
            .into_iter()
            .chain(iter::once(&self.before.leader))
            .chain(&self.replicas)
            .copied();
        if let Some((leader, _)) = best(candidates.filter(has_all), preference) {
            return (leader, false);
        }
        if let [last_leader] = self.before.last_known_elr[..]
            && self.rules.has_elr()
            && self.isr.is_empty()
            && self.elr.is_empty()
            && self.replicas.contains(&last_leader) // A reassignment may have removed it.
            && preference(last_leader).is_some()
        {
            return (last_leader, true);
        }
        let any = best(self.replicas.iter().copied(), preference).map(|(replica, _)| replica);
        let is_active = |replica: &i32| self.rules.image.is_active(*replica);
        let unclean = match self.election {
            Election::Preferred | Election::Clean => None,
            Election::Unclean => any,
            Election::Forced => any.or_else(|| self.replicas.iter().copied().find(is_active)),
        };
        match unclean {
            Some(leader) => (leader, true),
            None => (NO_LEADER, false),
        }
    }

    fn preference(&self, replica: i32) -> Option<Preference> {
        let preference = self.rules.preference(replica, self.directory(replica))?;
        // Only the leader knows when its followers have all that it has acknowledged.
        let stays = preference == Preference::InMaintenance
            && replica == self.before.leader
            && !self.is_handover
            && supports_handover(self.rules.image, replica);
        Some(if stays { Preference::Ready } else { preference })
    }

    fn set_replica_states(&mut self, record: &mut PartitionChangeRecord) {
        let before = self.before;
        if self.rules.has_elr() {
            // Remember the last leader while the partition is offline.
            if record.leader == NO_LEADER && before.leader != NO_LEADER {
                record.last_known_elr = changed(&before.last_known_elr, &[before.leader]);
            } else if record.leader >= 0 {
                record.last_known_elr = changed(&before.last_known_elr, &[]);
            }
        } else {
            self.elr.clear();
            if self.isr.is_empty() {
                self.isr.clone_from(&before.isr); // Without ELR, the last ISR member is kept.
            }
        }
        let is_in_sync = |replica| self.isr.contains(replica);
        assert!(
            !self.elr.iter().any(is_in_sync),
            "the ELR and the ISR are disjoint"
        );
        record.eligible_leader_replicas = changed(&before.elr, &self.elr);
        record.isr = changed(&before.isr, &self.isr);
        if self.recovery_state != before.leader_recovery_state {
            record.leader_recovery_state = self.recovery_state;
        }
    }

    fn set_assignment(&self, record: &mut PartitionChangeRecord) {
        let before = self.before;
        record.replicas = changed(&before.replicas, &self.replicas);
        record.adding_replicas = changed(&before.adding_replicas, &self.adding);
        record.removing_replicas = changed(&before.removing_replicas, &self.removing);
        if self.rules.has_directories() {
            let replicas = self.replicas.iter();
            let leader = if record.leader == NO_LEADER_CHANGE {
                before.leader
            } else {
                record.leader
            };
            // A leader always has the id of its actual directory. Otherwise clients would see it as offline, and a failure of
            // that directory would not find it.
            let directory_of = |&replica: &i32| {
                let assigned = self.directory(replica);
                if replica == leader
                    && let Some(preference) = self.preference(replica)
                {
                    preference.actual_directory(assigned)
                } else {
                    assigned
                }
            };
            let directories: Vec<Uuid> = replicas.map(directory_of).collect();
            record.directories = changed(&before.directories, &directories);
        }
    }

    /// The replica's log directory after the change.
    fn directory(&self, replica: i32) -> Uuid {
        match self.moved {
            Some((moved, directory)) if moved == replica => directory,
            _ => (self.before.directory(replica))
                .unwrap_or_else(|| self.rules.default_directory(replica)),
        }
    }
}

pub(crate) fn without(replicas: &[i32], others: &[i32]) -> Vec<i32> {
    let kept = replicas.iter().filter(|replica| !others.contains(replica));
    kept.copied().collect()
}

fn changed<T: Clone + PartialEq>(before: &[T], after: &[T]) -> Option<Vec<T>> {
    (before != after).then(|| after.to_vec())
}
