//! One replica that needs attention: gathers the facts for `rules`, and carries out its step. Shell.

use std::rc::Rc;
use std::time::Duration;

use controller::features::ELR;
use controller::{intact_successor, successor};
use metadata::image::directories::{LOST, corrupt_id, standby_id, withdrawn_id};
use metadata::image::{ClusterImage, NO_LEADER, PartitionImage};
use metadata::records::DIRECTORIES;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::log::LogId;
use storage::store::SetAside;

use super::copy_source::NeededBatch;
use super::probes::{self, Answer, Probe};
use super::room::Room;
use super::rules::{self, Absence, Directory, Facts, Fault, Leader, Membership, Source, Step};
use super::{classify, is_listed, replacement, sick_rules, sickness};
use crate::partition::activities::ActivityGuard;
use crate::replication::{self, handover};
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};

/// A follower that cannot append leaves the ISR once, and again after it has joined to commit its last records. A leader of
/// Apache Kafka would add it at every fetch.
const DEPARTURES_MAX: u8 = 2;
/// The records that the followers lack may be those that a hung or corrupt disk cannot return.
const UNREADABLE_WAIT_MAX: Duration = Duration::from_millis(500);
const NO_FREE_SPACE: &str =
    "no disk has enough free space for a second copy of it; free some, or reassign the replica";

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Replica {
    id: LogId,
    pub(super) fault: Option<Fault>,
    has_volunteered: bool,
    /// It has been on standby since its disk became full or began to hang.
    has_stood_by: bool,
    is_in_isr: bool,
    /// How often it has left the ISR since its last successful fetch.
    departures: u8,
    /// A task works on its files.
    pub(super) is_busy: bool,
    /// The last response of each peer to a probe, oldest first.
    answers: Vec<Answer>,
    /// The space for its new copy.
    pub(super) room: Option<Room>,
    pub(super) cannot_copy: bool,
    /// Its high watermark is that of the partial copy.
    was_put_back: bool,
    /// The former copy that replaces the log which is being set aside, with the index of its disk.
    pub(super) to_put_back: Option<(usize, SetAside)>,
    former_log: Option<FormerLog>,
    /// Where its last copy has stopped.
    needed_batch: Option<Rc<NeededBatch>>,
    _activity: ActivityGuard,
}

/// A log that was open when its replica was declared lost.
#[derive(Clone, Copy, Debug)]
struct FormerLog {
    leader_epoch: i32,
    high_watermark: i64,
}

/// What one pass over the replicas has decided.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) assignments: Vec<(PartitionId, Uuid)>,
    /// Restored replicas of partitions without a leader. Apache Kafka's controller elects by the directories from before a
    /// request, so it needs a second one.
    pub(super) repeated: Vec<(PartitionId, Uuid)>,
    /// Sick replicas that go on standby.
    pub(super) sick: Vec<(PartitionId, Uuid)>,
    pub(super) to_set_aside: Vec<LogId>,
    pub(super) probes: Vec<(LogId, Probe)>,
}

impl Replica {
    pub(super) fn new(id: LogId, activity: ActivityGuard) -> Self {
        Self {
            id,
            fault: None,
            has_volunteered: false,
            has_stood_by: false,
            is_in_isr: false,
            departures: 0,
            is_busy: false,
            answers: Vec::new(),
            room: None,
            cannot_copy: false,
            was_put_back: false,
            to_put_back: None,
            former_log: None,
            needed_batch: None,
            _activity: activity,
        }
    }

    pub(super) fn record_answer(&mut self, answer: Answer) {
        self.answers
            .retain(|earlier| earlier.probe.peer != answer.probe.peer);
        self.answers.push(answer);
    }

    /// The high watermark of the log that is being set aside, if that is known.
    pub(super) fn former_high_watermark(&self) -> Option<i64> {
        let former = self.former_log.filter(|_| !self.was_put_back);
        former.map(|log| log.high_watermark)
    }

    /// Adds the replica's next step to the plan. Returns whether it still needs attention.
    pub(super) fn advance(
        &mut self,
        shard: &Rc<Shard>,
        image: &ClusterImage,
        plan: &mut Plan,
    ) -> bool {
        let id = self.id.partition_id();
        let Some(assignment) = image.partition(id) else {
            return false;
        };
        let Some(assigned) = assignment.directory(shard.settings.node_id) else {
            return self.advance_unassigned(shard, plan);
        };
        let Some(directory) = classify(&shard.disks, assigned) else {
            return false;
        };
        if self.fault.is_none() && shard.partitions.get(id).is_none() {
            if shard.partitions.is_untouched(id) {
                tasks::spawn(replication::open(Rc::clone(shard), id)).detach();
            }
            return !shard.partitions.is_offline(id);
        }
        self.count_departures(shard, assignment);
        self.has_stood_by = self.fault == Some(Fault::Degraded)
            && (self.has_stood_by || directory == Directory::Standby);
        let leader = self.leader(shard, image, assignment, plan);
        let is_intact =
            self.fault.is_none() && matches!(directory, Directory::Online | Directory::Standby);
        if is_intact {
            self.needed_batch = None;
        } else {
            self.watch_copy(shard, assignment, leader);
        }
        let facts = self.facts(shard, image, assignment, directory, leader);
        let step = rules::next_step(&facts);
        if self.fault.is_some_and(Fault::needs_copy) && step == Step::Wait {
            self.room = None;
        }
        if std::mem::replace(&mut self.cannot_copy, !facts.can_copy()) != self.cannot_copy {
            // decides again whether it follows
            tasks::spawn(replication::open(Rc::clone(shard), id)).detach();
        }
        let actual = actual_directory(shard, id, assigned);
        self.has_volunteered = matches!(step, Step::Volunteer | Step::Accept);
        if is_intact {
            let answer_of = |probe| self.recent_answer(probe, plan);
            let sick_step =
                sickness::next_step(shard, image, (id, assignment), directory, answer_of);
            if sick_step != sick_rules::Step::Serve {
                let is_due = sick_step == sick_rules::Step::StandBy;
                let standby = actual.filter(|_| is_due && sickness::prepare_standby(shard, id));
                plan.sick
                    .extend(standby.map(|actual| (id, standby_id(actual))));
                shard.stalls.clear(StallKind::Repair, id);
                return true;
            }
        }
        self.report_stall(shard, assignment, &facts, step);
        self.carry_out(shard, assignment, (directory, actual), step, plan)
    }

    /// `actual` is the id of the directory that the replica is in. Returns whether it still needs attention.
    fn carry_out(
        &mut self,
        shard: &Rc<Shard>,
        assignment: &PartitionImage,
        (directory, actual): (Directory, Option<Uuid>),
        step: Step,
        plan: &mut Plan,
    ) -> bool {
        let id = self.id.partition_id();
        let gives_way = matches!(step, Step::Withdraw | Step::StandBy);
        if gives_way && !handover::prepare(shard, id, self.handover_wait_max(shard)) {
            return true;
        }
        let target = match step {
            Step::Done => return false,
            Step::Wait => None,
            Step::Withdraw | Step::StandBy if directory == Directory::Lost => Some(LOST),
            Step::StandBy => actual.map(standby_id),
            Step::DeclareCorrupt => actual.map(corrupt_id),
            Step::Withdraw => actual.map(withdrawn_id),
            Step::DeclareLost => {
                self.former_log = shard.partitions.get(id).map(|partition| FormerLog {
                    leader_epoch: assignment.leader_epoch,
                    high_watermark: partition.high_watermark().get(),
                });
                Some(LOST)
            }
            Step::SetAside => {
                plan.to_set_aside.push(self.id.clone());
                None
            }
            Step::PutBack => {
                self.put_back(shard, plan);
                None
            }
            Step::Volunteer if directory == Directory::Online => None,
            Step::Restore | Step::Volunteer => {
                let without_leader = actual.filter(|_| assignment.leader == NO_LEADER);
                plan.repeated
                    .extend(without_leader.map(|actual| (id, actual)));
                actual
            }
            Step::Accept => {
                self.is_busy = true;
                tasks::spawn(replacement::accept(Rc::clone(shard), self.id.clone())).detach();
                None
            }
        };
        plan.assignments.extend(target.map(|target| (id, target)));
        true
    }

    /// For how long a leader with this fault waits until its followers have what it has acknowledged.
    fn handover_wait_max(&self, shard: &Shard) -> Duration {
        let partition = shard.partitions.get(self.id.partition_id());
        let is_hung =
            partition.is_some_and(|it| shard.disks.all[shard.disks.of(it.log())].hang.is_hung());
        match self.fault {
            Some(Fault::Degraded) if !is_hung => Duration::MAX,
            Some(Fault::Degraded | Fault::Corrupt) => UNREADABLE_WAIT_MAX,
            Some(Fault::Incomplete | Fault::Failed | Fault::Unusable) | None => Duration::ZERO,
        }
    }

    fn put_back(&mut self, shard: &Shard, plan: &mut Plan) {
        shard
            .healing
            .leftovers
            .refresh(shard, self.id.partition_id());
        self.to_put_back = self.former_copy_ahead(shard);
        if self.to_put_back.is_some() {
            self.was_put_back = true;
            plan.to_set_aside.push(self.id.clone());
        }
    }

    /// The partition has no replica here any more. Files that `replication::removal` has not deleted are set aside.
    fn advance_unassigned(&mut self, shard: &Shard, plan: &mut Plan) -> bool {
        if shard.replication.removals.contains(self.id.partition_id()) {
            return true;
        }
        let has_files = self.fault != Some(Fault::Failed) && is_listed(shard, &self.id);
        if has_files {
            plan.to_set_aside.push(self.id.clone());
        }
        has_files
    }

    fn facts(
        &mut self,
        shard: &Shard,
        image: &ClusterImage,
        assignment: &PartitionImage,
        mut directory: Directory,
        leader: Leader,
    ) -> Facts {
        let membership = membership(image, assignment, shard.settings.node_id);
        let has_data_fault = self.fault > Some(Fault::Degraded);
        let is_former_copy_ahead = self.former_copy_ahead(shard).is_some();
        if image.metadata_version() < DIRECTORIES
            && (has_data_fault || is_former_copy_ahead)
            && membership == Membership::Excluded
        {
            // This metadata version has no directory assignments, but the leader has removed the replica from the ISR
            // for its lag.
            directory = Directory::Lost;
        }
        let partition = shard.partitions.get(self.id.partition_id());
        let durable = partition.map_or(0, |partition| partition.log().synced_offset());
        if self.fault.is_none() && membership == Membership::Excluded {
            // From here on, only a fetch of the new log can add the replica to the ISR.
            self.former_log
                .take_if(|log| log.leader_epoch < assignment.leader_epoch);
        }
        let former = self.former_log;
        let source = self.source(shard, assignment);
        Facts {
            fault: self.fault,
            directory,
            leader,
            membership,
            absence: self.absence(shard, image, assignment),
            has_volunteered: self.has_volunteered,
            delays_commits: self.delays_commits(shard, image, assignment),
            is_former_log_fenced: former
                .is_none_or(|log| log.leader_epoch < assignment.leader_epoch),
            has_passed_former_log: former.is_none_or(|log| log.high_watermark <= durable),
            is_former_copy_ahead,
            source,
            has_room: self.fault.is_some_and(Fault::needs_copy)
                && source.allows_copy()
                && self.reserve_room(shard),
        }
    }

    /// Asks the leader for the batch at which the copy has stopped, also after the former copy has been put back.
    fn watch_copy(&mut self, shard: &Rc<Shard>, assignment: &PartitionImage, leader: Leader) {
        let id = self.id.partition_id();
        if self.fault.is_some_and(Fault::needs_copy) {
            self.needed_batch
                .take_if(|batch| batch.failed_reads.get() == 0);
        } else if let Some(partition) = shard.partitions.get(id) {
            let offset = partition.log().end_offset();
            let is_stopped =
                shard.stalls.is_failing(StallKind::Replication, id) && self.fault.is_none();
            let known = self
                .needed_batch
                .take()
                .filter(|batch| batch.offset == offset);
            self.needed_batch =
                is_stopped.then(|| known.unwrap_or_else(|| NeededBatch::at(offset)));
        }
        if let (Some(batch), Leader::Remote { .. }) = (&self.needed_batch, leader) {
            batch.read(shard, &self.id, assignment);
        }
    }

    fn former_copy_ahead(&self, shard: &Shard) -> Option<(usize, SetAside)> {
        let partition = shard.partitions.get(self.id.partition_id())?;
        shard.healing.leftovers.ahead_of(shard, partition.log())
    }

    /// The new copy is expected to be as large as the files that stay beside it.
    fn reserve_room(&mut self, shard: &Shard) -> bool {
        self.room = None;
        let sizes = shard
            .disks
            .online()
            .map(|(dir_index, store)| (store.stored_bytes(&self.id), dir_index));
        let Some((bytes @ 1.., dir_index)) = sizes.max() else {
            return true;
        };
        self.room = Room::reserve_anywhere(shard, dir_index, bytes);
        self.room.is_some()
    }

    fn absence(&self, shard: &Shard, image: &ClusterImage, assignment: &PartitionImage) -> Absence {
        let topic = image.topic_by_id(self.id.topic_id);
        let min_isr = topic.map_or(1, |topic| {
            shard.topic_config(image, topic).min_insync_replicas as usize
        });
        if assignment.isr.len() <= min_isr && assignment.isr.len() < assignment.replicas.len() {
            Absence::StopsWrites
        } else {
            Absence::Acceptable
        }
    }

    fn leader(
        &self,
        shard: &Shard,
        image: &ClusterImage,
        assignment: &PartitionImage,
        plan: &mut Plan,
    ) -> Leader {
        let node_id = shard.settings.node_id;
        if assignment.leader == node_id {
            let successor = if self.fault == Some(Fault::Corrupt) {
                intact_successor(image, assignment, node_id)
            } else {
                successor(image, assignment, node_id)
            };
            let has_successor = self.fault.is_some()
                && successor.is_some_and(|peer| {
                    self.recent_answer(Probe::new(peer, assignment), plan)
                        .is_some()
                })
                && !self.source(shard, assignment).is_no_better();
            return Leader::Local { has_successor };
        }
        if assignment.leader == NO_LEADER {
            return Leader::None {
                allows_unclean_election: shard.allows_unclean_election(self.id.topic_id),
            };
        }
        let is_usable = (self.fault.is_some_and(Fault::needs_copy)
            || self.delays_commits(shard, image, assignment))
            && image.is_replica_online(assignment, assignment.leader)
            && self
                .recent_answer(Probe::new(assignment.leader, assignment), plan)
                .is_some()
            && !self.is_peer_corrupt_too(assignment);
        Leader::Remote { is_usable }
    }

    /// Whether this follower cannot append, and its leader waits for it or soon may.
    fn delays_commits(
        &self,
        shard: &Shard,
        image: &ClusterImage,
        assignment: &PartitionImage,
    ) -> bool {
        let (id, node_id) = (self.id.partition_id(), shard.settings.node_id);
        if self.fault != Some(Fault::Degraded) {
            return false;
        }
        let is_failing = shard.stalls.is_failing(StallKind::Replication, id);
        if image.is_replica_online(assignment, node_id) {
            // The safety checks and the elections must know of a full disk before the next write. A replica that left
            // standby while the partition had no leader returns to it, or a corrupt leader would hand over to it again.
            is_failing
                || self.has_stood_by
                || shard
                    .partitions
                    .get(id)
                    .is_some_and(|partition| partition.log().lacks_space())
        } else {
            is_failing && self.is_in_isr && self.departures < DEPARTURES_MAX
        }
    }

    fn count_departures(&mut self, shard: &Shard, assignment: &PartitionImage) {
        let is_in_isr = assignment.isr.contains(&shard.settings.node_id);
        let has_left = std::mem::replace(&mut self.is_in_isr, is_in_isr) && !is_in_isr;
        let is_failing = shard
            .stalls
            .is_failing(StallKind::Replication, self.id.partition_id());
        self.departures = if is_failing {
            self.departures.saturating_add(has_left.into())
        } else {
            0
        };
    }

    fn source(&self, shard: &Shard, assignment: &PartitionImage) -> Source {
        let node_id = shard.settings.node_id;
        let others_in_sync = assignment.isr.iter().filter(|id| **id != node_id).count();
        Source {
            is_corrupt_too: self.is_peer_corrupt_too(assignment),
            has_third_in_sync: others_in_sync >= 2,
            failed_reads: (self.needed_batch.as_ref()).map_or(0, |batch| batch.failed_reads.get()),
        }
    }

    fn is_peer_corrupt_too(&self, assignment: &PartitionImage) -> bool {
        let is_corrupt = |answer: &Answer| {
            answer.is_corrupt && answer.probe.leader_epoch == assignment.leader_epoch
        };
        self.fault == Some(Fault::Corrupt) && self.answers.last().is_some_and(is_corrupt)
    }

    /// The response of a peer, if it has just responded in this leader epoch. If not, it is asked.
    fn recent_answer(&self, probe: Probe, plan: &mut Plan) -> Option<Answer> {
        let is_valid = |answer: &Answer| {
            answer.probe == probe && clock::monotonic() < answer.at + probes::VALID_FOR
        };
        let answer = self.answers.iter().copied().find(is_valid);
        if answer.is_none() {
            plan.probes.push((self.id.clone(), probe));
        }
        answer
    }

    fn report_stall(&self, shard: &Shard, assignment: &PartitionImage, facts: &Facts, step: Step) {
        let id = self.id.partition_id();
        let obstacle = match (step, facts.leader) {
            (Step::SetAside | Step::PutBack | Step::Accept | Step::Done, _) => return,
            (Step::StandBy | Step::Withdraw | Step::DeclareLost | Step::Restore, _) => {
                "the controller has not recorded the directory of the replica"
            }
            (Step::Wait | Step::Volunteer, Leader::None { .. }) => {
                "no complete replica is online; start its broker, or accept the loss with an unclean leader election"
            }
            (Step::Wait | Step::DeclareCorrupt, _)
                if facts.source.is_corrupt_too || facts.source.failed_reads > 0 =>
            {
                "the replica that it would copy is corrupt too"
            }
            (Step::Wait, Leader::Local { .. })
                if self.fault == Some(Fault::Corrupt)
                    && has_corrupt_follower(shard, assignment) =>
            {
                "the replica that would take over is corrupt too"
            }
            (Step::Wait | Step::Volunteer, Leader::Local { .. }) => {
                "no other replica is in sync and responds"
            }
            (Step::Wait, Leader::Remote { .. }) if rules::is_postponed(facts) => {
                "min.insync.replicas needs it until another replica is in sync"
            }
            (Step::DeclareCorrupt, _) => NO_FREE_SPACE,
            (Step::Wait, Leader::Remote { .. }) if !facts.can_copy() => NO_FREE_SPACE,
            (Step::Wait, Leader::Remote { .. }) if self.fault.is_some_and(Fault::needs_copy) => {
                "its leader does not respond"
            }
            (Step::Wait, Leader::Remote { .. }) if shard.healing.segments.contains(id) => return,
            // it catches up, or waits for its disk; the fetcher and the disk report that
            (Step::Wait | Step::Volunteer, Leader::Remote { .. }) => {
                return shard.stalls.clear(StallKind::Repair, id);
            }
        };
        let lost = "its log was lost or directory.id in meta.properties has changed";
        let fault = self.fault.map_or(lost, Fault::description);
        let detail = StallDetail {
            partition: &self.id,
            peer: matches!(facts.leader, Leader::Remote { .. }).then_some(assignment.leader),
            cause: &format!("the replica cannot serve because {fault}, and {obstacle}"),
        };
        shard.stalls.report(StallKind::Repair, id, detail);
    }
}

fn has_corrupt_follower(shard: &Shard, assignment: &PartitionImage) -> bool {
    let image = shard.image();
    let mut in_sync = assignment.isr.iter();
    in_sync.any(|id| controller::is_corrupt(&image, assignment, *id))
}

fn membership(image: &ClusterImage, assignment: &PartitionImage, node_id: i32) -> Membership {
    // without eligible leader replicas the last member stays in the ISR, whatever becomes of it
    let is_isr_current = assignment.leader != NO_LEADER || image.feature(ELR) > 0;
    let mut eligible = assignment
        .isr
        .iter()
        .chain(&assignment.elr)
        .chain(&assignment.last_known_elr);
    if assignment.isr.contains(&node_id) && is_isr_current {
        Membership::InSync
    } else if eligible.any(|replica| *replica == node_id) {
        Membership::Eligible
    } else {
        Membership::Excluded
    }
}

/// The id of the directory that a replica is in, or that its move has reported to the controller. One that is not open and
/// not assigned to any gets the first.
fn actual_directory(shard: &Shard, id: PartitionId, assigned: Uuid) -> Option<Uuid> {
    let disks = &shard.disks;
    let of_log = shard
        .partitions
        .get(id)
        .map(|partition| disks.of(partition.log()));
    let dir_index = disks
        .announced_directory(id)
        .or(of_log)
        .or_else(|| disks.with_id(assigned))
        .or_else(|| Some(disks.online().next()?.0))?;
    disks.all[dir_index].dir.id.get().copied()
}
