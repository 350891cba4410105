//! The controllers as one service: the real rules decide, and what they decide is committed some time later and read by
//! every broker. After a failover, uncommitted records may be lost, and the broker sessions start again.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use controller::initial_features::bootstrap_records;
use controller::periodic_tasks::PeriodicTasks;
use controller::sessions::Sessions;
use controller::{ControllerContext, ControllerSettings};
use metadata::delta::{ImageChange, MetadataDelta};
use metadata::image::{ClusterImage, LogPosition, NO_LEADER};
use metadata::records::MetadataRecord;
use protocol::partition_id::PartitionId;
use quorum::{ControlRequest, ControlResponse};

use super::checker::Checker;
use super::elections;
use super::plan::{EXPIRING, is_lossy};
use super::random::Random;
use super::world::{MachineId, World};
use super::{leader_acks, settings, sick_standby};

/// The machines of the controllers.
pub(crate) const CONTROLLERS: [MachineId; 3] = [201, 202, 203];
/// How long an entry takes to the disks of a majority, in microseconds.
const COMMIT_LATENCY: (u64, u64) = (300, 5_000);
/// Until another controller is active, in microseconds.
const ELECTION_DURATION: (u64, u64) = (50_000, 2_000_000);
/// The minimum interval between runs of the periodic tasks.
const TICK_MIN: Duration = Duration::from_millis(20);

/// Receives a controller's response; `None` if it is not, or no longer, active.
type Reply = Box<dyn FnOnce(Option<ControlResponse>)>;

/// An entry of the metadata log. Those of a new controller have no record.
#[derive(Clone)]
struct Entry {
    position: LogPosition,
    record: Option<MetadataRecord>,
}

/// A response that waits until everything before it is committed.
struct Proposal {
    records: Vec<MetadataRecord>,
    from: MachineId,
    reply: Option<(Reply, ControlResponse)>,
}

struct Active {
    at: MachineId,
    /// With everything that is proposed.
    image: ClusterImage,
    sessions: Sessions,
    upkeep: PeriodicTasks,
    proposals: VecDeque<Proposal>,
}

struct State {
    log: Vec<Entry>,
    committed: Arc<ClusterImage>,
    active: Option<Active>,
    /// Rises with every active controller.
    epoch: i32,
    random: Random,
    /// Called on each machine when there are more entries.
    followers: Vec<(MachineId, Rc<dyn Fn()>)>,
}

pub(crate) struct Controller {
    world: Rc<World>,
    checker: Rc<Checker>,
    settings: ControllerSettings,
    state: RefCell<State>,
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Controller")
    }
}

impl Controller {
    pub(crate) fn new(
        world: &Rc<World>,
        checker: &Rc<Checker>,
        settings: ControllerSettings,
    ) -> Rc<Self> {
        let empty = ClusterImage::empty(Arc::from(settings::CLUSTER_ID));
        let state = State {
            log: Vec::new(),
            committed: Arc::new(empty),
            active: None,
            epoch: 0,
            random: world.random.borrow_mut().fork(),
            followers: Vec::new(),
        };
        let controller = Rc::new(Self {
            world: Rc::clone(world),
            checker: Rc::clone(checker),
            settings,
            state: RefCell::new(state),
        });
        controller.elect(CONTROLLERS[0]);
        let first = bootstrap_records(&controller.image(), &controller.settings, Vec::new());
        controller.propose(first, CONTROLLERS[0], None);
        controller
    }

    /// Everything that is committed.
    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        Arc::clone(&self.state.borrow().committed)
    }

    /// Whether a condition holds in both the committed and the proposed metadata.
    pub(crate) fn holds(&self, condition: impl Fn(&ClusterImage) -> bool) -> bool {
        let state = self.state.borrow();
        condition(&state.committed)
            && state
                .active
                .as_ref()
                .is_some_and(|active| condition(&active.image))
    }

    /// The machine of the active controller; during an election, the first controller.
    pub(crate) fn active_machine(&self) -> MachineId {
        let state = self.state.borrow();
        state
            .active
            .as_ref()
            .map_or(CONTROLLERS[0], |active| active.at)
    }

    /// Calls `on_commit` on a machine whenever something is committed.
    pub(crate) fn follow(&self, machine: MachineId, on_commit: Rc<dyn Fn()>) {
        self.unfollow(machine);
        self.state.borrow_mut().followers.push((machine, on_commit));
    }

    pub(crate) fn unfollow(&self, machine: MachineId) {
        let mut state = self.state.borrow_mut();
        let old = state.followers.iter().position(|(at, _)| *at == machine);
        let old = old.map(|at| state.followers.swap_remove(at));
        drop(state);
        drop(old);
    }

    /// Applies what an image lacks.
    pub(crate) fn apply_committed(&self, delta: &mut MetadataDelta, applied: i64) {
        let state = self.state.borrow();
        let known = state
            .log
            .partition_point(|entry| entry.position.offset <= applied);
        apply(delta, &state.log[known..]);
    }

    /// Handles a request that has arrived at the controller at `to`.
    pub(crate) fn handle(
        self: &Rc<Self>,
        (from, to): (MachineId, MachineId),
        request: &ControlRequest,
        reply: Reply,
    ) {
        let is_active = |state: &State| state.active.as_ref().is_some_and(|active| active.at == to);
        if !is_active(&self.state.borrow()) {
            return self.world.send(to, from, Box::new(move || reply(None)));
        }
        let is_for_sickness = matches!(request, ControlRequest::AssignReplicasToDirs(request, _) if request.keeps_min_isr);
        let before = self.proposed_image();
        let (records, response) =
            self.decide(|image, context, random| request.decide(image, context, random));
        let requester = leader_acks::requester(request).filter(|_| !records.is_empty());
        self.propose(records, from, Some((reply, response)));
        if is_for_sickness {
            sick_standby::check(&self.world, &before, &self.proposed_image());
        }
        if let Some(broker) = requester {
            let leader_acks = &self.checker.leader_acks;
            leader_acks.requested(broker, &before, &self.proposed_image());
        }
        self.run_periodic_tasks();
    }

    fn proposed_image(&self) -> ClusterImage {
        self.state.borrow().active.as_ref().unwrap().image.clone()
    }

    /// Runs a rule on the state of the active controller.
    fn decide<R>(
        &self,
        rule: impl FnOnce(&ClusterImage, &mut ControllerContext<'_>, &mut dyn FnMut() -> u64) -> R,
    ) -> R {
        let State { active, random, .. } = &mut *self.state.borrow_mut();
        let active = active.as_mut().unwrap();
        let mut context = ControllerContext {
            settings: &self.settings,
            sessions: &mut active.sessions,
            now: self.world.now(),
            next_offset: active.image.applied.offset + 1,
            forwarded: true,
            is_sole_controller: false,
        };
        rule(&active.image, &mut context, &mut || random.next_u64())
    }

    /// Appends records; the response is sent when they are committed.
    fn propose(
        self: &Rc<Self>,
        records: Vec<MetadataRecord>,
        from: MachineId,
        reply: Option<(Reply, ControlResponse)>,
    ) {
        let (epoch, at, latency) = {
            let state = &mut *self.state.borrow_mut();
            let active = state.active.as_mut().unwrap();
            let mut delta = MetadataDelta::new(&active.image);
            apply(
                &mut delta,
                &entries(active.image.applied, state.epoch, &records),
            );
            active.image = delta.finish().0;
            active.proposals.push_back(Proposal {
                records,
                from,
                reply,
            });
            (state.epoch, active.at, state.random.between(COMMIT_LATENCY))
        };
        let (controller, due) = (
            Rc::clone(self),
            self.world.now() + Duration::from_micros(latency),
        );
        self.world
            .send_at(due, (at, at), Box::new(move || controller.commit(epoch)));
    }

    /// The oldest proposal is on the disks of a majority.
    fn commit(self: &Rc<Self>, epoch: i32) {
        let before = self.image();
        let (at, proposal, change) = {
            let state = &mut *self.state.borrow_mut();
            let Some(active) = state.active.as_mut().filter(|_| state.epoch == epoch) else {
                return;
            };
            let Some(proposal) = active.proposals.pop_front() else {
                return;
            };
            let at = active.at;
            let change = state.append(&proposal.records);
            (at, proposal, change)
        };
        self.world.coverage.metadata(&before, &change);
        if let Some((reply, response)) = proposal.reply {
            self.world
                .send(at, proposal.from, Box::new(move || reply(Some(response))));
        }
        if !proposal.records.is_empty() {
            tracing::info!("committed: {:?}", proposal.records);
            self.check(&before);
            self.notify_followers(at);
        }
    }

    /// Checks the invariants of every partition in the committed metadata.
    fn check(&self, before: &ClusterImage) {
        let image = self.image();
        for topic in image.topics.iter() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                let detail = || format!("{} {index}: {partition:?}", topic.name);
                let is_replica = |id: &i32| partition.replicas.contains(id);
                let is_leader_in_isr =
                    partition.leader == NO_LEADER || partition.isr.contains(&partition.leader);
                if !partition.isr.iter().all(is_replica) || !is_leader_in_isr {
                    self.world.report("IsrIsValid", detail());
                }
                if !partition.isr.iter().all(|id| image.is_active(*id)) {
                    self.world.report("IsrIsActive", detail());
                }
                let id = PartitionId::new(topic.id, index);
                let former = before.partition(id).unwrap_or(partition);
                if elections::passes_over_complete_replica(&image, former, partition) {
                    self.world.report("CompleteReplicaLeads", detail());
                }
                if self.checker.leader_acks.committed(id, former, partition) {
                    self.world.coverage.count("handovers");
                }
                if &*topic.name == EXPIRING
                    || (is_lossy(&topic.name) && elections::is_unclean(former, partition))
                {
                    self.checker.allow_loss(id);
                }
                self.checker
                    .update_electable(id, |electable| electable.set_assignment(partition));
            }
        }
    }

    fn notify_followers(&self, at: MachineId) {
        let followers = self.state.borrow().followers.clone();
        for (machine, on_commit) in followers {
            self.world.send(at, machine, Box::new(move || on_commit()));
        }
    }

    /// Runs the periodic tasks of the active controller.
    fn run_periodic_tasks(self: &Rc<Self>) {
        loop {
            let duty = {
                let State { active, .. } = &mut *self.state.borrow_mut();
                let Some(active) = active.as_mut() else {
                    return;
                };
                let mut context = ControllerContext {
                    settings: &self.settings,
                    sessions: &mut active.sessions,
                    now: self.world.now(),
                    next_offset: active.image.applied.offset + 1,
                    forwarded: true,
                    is_sole_controller: false,
                };
                active.upkeep.run_next(&active.image, &mut context)
            };
            let Some((duty, records)) = duty else {
                return;
            };
            self.world.coverage.duty(duty);
            tracing::info!("{duty:?}");
            self.propose(records, self.active_machine(), None);
        }
    }

    fn tick(self: &Rc<Self>, epoch: i32) {
        if self.state.borrow().epoch != epoch {
            return;
        }
        self.run_periodic_tasks();
        let (at, due) = {
            let state = self.state.borrow();
            let Some(active) = &state.active else {
                return;
            };
            (
                active.at,
                active.upkeep.next_due().max(self.world.now() + TICK_MIN),
            )
        };
        let controller = Rc::clone(self);
        self.world
            .send_at(due, (at, at), Box::new(move || controller.tick(epoch)));
    }

    /// The active controller is gone; another one follows it after a while.
    pub(crate) fn move_to(self: &Rc<Self>, at: MachineId) {
        if self.state.borrow().active.is_none() {
            return; // an election is in progress
        }
        self.resign();
        let latency = self.state.borrow_mut().random.between(ELECTION_DURATION);
        let due = self.world.now() + Duration::from_micros(latency);
        let controller = Rc::clone(self);
        self.world
            .send_at(due, (at, at), Box::new(move || controller.elect(at)));
    }

    /// Elects a controller after [`Self::resign`].
    pub(crate) fn restore_quorum(self: &Rc<Self>) {
        self.elect(CONTROLLERS[0]);
    }

    /// The active controller is gone, and no other is elected.
    pub(crate) fn resign(&self) {
        let Some(mut former) = self.state.borrow_mut().active.take() else {
            return;
        };
        tracing::info!("controller {} is no longer active", former.at);
        let before = self.image();
        {
            let state = &mut *self.state.borrow_mut();
            // a prefix of the uncommitted records may have reached the next leader
            let kept = state.random.below(former.proposals.len() as u64 + 1);
            let kept = former.proposals.iter().take(usize::try_from(kept).unwrap());
            let records: Vec<_> = kept.flat_map(|proposal| proposal.records.clone()).collect();
            state.append(&records);
        }
        self.checker.leader_acks.forget_requests();
        self.check(&before);
        for proposal in former.proposals.drain(..) {
            if let Some((reply, _)) = proposal.reply {
                self.world
                    .send(former.at, proposal.from, Box::new(move || reply(None)));
            }
        }
    }

    fn elect(self: &Rc<Self>, at: MachineId) {
        let now = self.world.now();
        let epoch = {
            let state = &mut *self.state.borrow_mut();
            state.epoch += 1;
            state.append_empty_entry();
            let mut sessions =
                Sessions::new(self.settings.session_timeout(), self.settings.node_id);
            sessions.begin(&state.committed, now);
            state.active = Some(Active {
                at,
                image: (*state.committed).clone(),
                sessions,
                upkeep: PeriodicTasks::new(&self.settings, now),
                proposals: VecDeque::new(),
            });
            state.epoch
        };
        tracing::info!("controller {at} is active in epoch {epoch}");
        self.notify_followers(at);
        self.tick(epoch);
    }
}

impl State {
    fn append(&mut self, records: &[MetadataRecord]) -> ImageChange {
        let new = entries(self.committed.applied, self.epoch, records);
        self.commit(new)
    }

    /// A new controller begins its epoch with an empty entry.
    fn append_empty_entry(&mut self) {
        let position = LogPosition {
            offset: self.committed.applied.offset + 1,
            epoch: self.epoch,
        };
        self.commit(vec![Entry {
            position,
            record: None,
        }]);
    }

    fn commit(&mut self, new: Vec<Entry>) -> ImageChange {
        let mut delta = MetadataDelta::new(&self.committed);
        apply(&mut delta, &new);
        let (image, change) = delta.finish();
        self.committed = Arc::new(image);
        self.log.extend(new);
        change
    }
}

fn entries(after: LogPosition, epoch: i32, records: &[MetadataRecord]) -> Vec<Entry> {
    let entry_at = |(offset, record): (i64, &MetadataRecord)| Entry {
        position: LogPosition { offset, epoch },
        record: Some(record.clone()),
    };
    (after.offset + 1..).zip(records).map(entry_at).collect()
}

fn apply(delta: &mut MetadataDelta, entries: &[Entry]) {
    for entry in entries {
        match &entry.record {
            Some(record) => delta.apply(record, entry.position).unwrap(),
            None => delta.skip_to(entry.position),
        }
    }
}
