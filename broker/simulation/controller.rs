//! The controllers as one service: the real rules decide, and what they decide is committed some time later and read by
//! every broker. Another node can become active: what was not committed is lost or kept, and who is alive is not known.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use controller::first_features::first_records;
use controller::sessions::Sessions;
use controller::upkeep::Upkeep;
use controller::{ControllerContext, ControllerSettings};
use metadata::delta::{ImageChange, MetadataDelta};
use metadata::image::{ClusterImage, LogPosition, NO_LEADER};
use metadata::records::MetadataRecord;
use quorum::{ControlRequest, ControlResponse};

use super::random::Random;
use super::settings;
use super::truth::Truth;
use super::world::{MachineId, World};

/// The machines of the controllers.
pub(crate) const CONTROLLERS: [MachineId; 3] = [201, 202, 203];
/// How long an entry takes to the disks of a majority, in microseconds.
const COMMIT_TAKES: (u64, u64) = (300, 5_000);
/// Until another controller is active, in microseconds.
const ELECTION_TAKES: (u64, u64) = (50_000, 2_000_000);
/// Duties are looked at no more often.
const TICK_MIN: Duration = Duration::from_millis(20);

/// What a controller answers; `None` when it is not active, or is no more.
type Reply = Box<dyn FnOnce(Option<ControlResponse>)>;

/// An entry of the metadata log. Those of a new controller have no record.
#[derive(Clone)]
struct Entry {
    position: LogPosition,
    record: Option<MetadataRecord>,
}

/// An answer that waits until everything before it is committed.
struct Parked {
    records: Vec<MetadataRecord>,
    from: MachineId,
    reply: Option<(Reply, ControlResponse)>,
}

struct Active {
    at: MachineId,
    /// With everything that is proposed.
    image: ClusterImage,
    sessions: Sessions,
    upkeep: Upkeep,
    parked: VecDeque<Parked>,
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
    truth: Rc<Truth>,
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
        truth: &Rc<Truth>,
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
            truth: Rc::clone(truth),
            settings,
            state: RefCell::new(state),
        });
        controller.elect(CONTROLLERS[0]);
        let first = first_records(&controller.image(), &controller.settings, Vec::new());
        controller.propose(first, CONTROLLERS[0], None);
        controller
    }

    /// Everything that is committed.
    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        Arc::clone(&self.state.borrow().committed)
    }

    /// Whether something is so in what is committed, and in what is proposed.
    pub(crate) fn is_sure(&self, is_so: impl Fn(&ClusterImage) -> bool) -> bool {
        let state = self.state.borrow();
        is_so(&state.committed) && state.active.as_ref().is_some_and(|it| is_so(&it.image))
    }

    /// Where a broker finds the active one, or looks for it.
    pub(crate) fn active_at(&self) -> MachineId {
        let state = self.state.borrow();
        state
            .active
            .as_ref()
            .map_or(CONTROLLERS[0], |active| active.at)
    }

    /// Calls `hear` on a machine whenever something is committed.
    pub(crate) fn follow(&self, machine: MachineId, hear: Rc<dyn Fn()>) {
        self.unfollow(machine);
        self.state.borrow_mut().followers.push((machine, hear));
    }

    pub(crate) fn unfollow(&self, machine: MachineId) {
        let mut state = self.state.borrow_mut();
        let old = state.followers.iter().position(|(at, _)| *at == machine);
        let old = old.map(|at| state.followers.swap_remove(at));
        drop(state);
        drop(old);
    }

    /// Applies what an image lacks.
    pub(crate) fn bring_up(&self, delta: &mut MetadataDelta, applied: i64) {
        let state = self.state.borrow();
        let known = state
            .log
            .partition_point(|entry| entry.position.offset <= applied);
        apply(delta, &state.log[known..]);
    }

    /// Answers a request that has come to the controller at `to`.
    pub(crate) fn handle(
        self: &Rc<Self>,
        (from, to): (MachineId, MachineId),
        request: &ControlRequest,
        reply: Reply,
    ) {
        let is_active = |state: &State| state.active.as_ref().is_some_and(|it| it.at == to);
        if !is_active(&self.state.borrow()) {
            return self.world.send(to, from, Box::new(move || reply(None)));
        }
        let (records, response) =
            self.decide(|image, situation, random| request.decide(image, situation, random));
        self.propose(records, from, Some((reply, response)));
        self.do_duties();
    }

    /// Asks a rule of the active controller.
    fn decide<R>(
        &self,
        rule: impl FnOnce(&ClusterImage, &mut ControllerContext<'_>, &mut dyn FnMut() -> u64) -> R,
    ) -> R {
        let State { active, random, .. } = &mut *self.state.borrow_mut();
        let active = active.as_mut().unwrap();
        let mut situation = ControllerContext {
            settings: &self.settings,
            sessions: &mut active.sessions,
            now: self.world.now(),
            next_offset: active.image.applied.offset + 1,
            forwarded: true,
            is_sole_controller: false,
        };
        rule(&active.image, &mut situation, &mut || random.next_u64())
    }

    /// Appends records; the answer goes out when they are committed.
    fn propose(
        self: &Rc<Self>,
        records: Vec<MetadataRecord>,
        from: MachineId,
        reply: Option<(Reply, ControlResponse)>,
    ) {
        let (epoch, at, takes) = {
            let state = &mut *self.state.borrow_mut();
            let active = state.active.as_mut().unwrap();
            let mut delta = MetadataDelta::new(&active.image);
            apply(
                &mut delta,
                &entries(active.image.applied, state.epoch, &records),
            );
            active.image = delta.finish().0;
            active.parked.push_back(Parked {
                records,
                from,
                reply,
            });
            (state.epoch, active.at, state.random.between(COMMIT_TAKES))
        };
        let (here, due) = (
            Rc::clone(self),
            self.world.now() + Duration::from_micros(takes),
        );
        self.world
            .send_at(due, (at, at), Box::new(move || here.commit(epoch)));
    }

    /// The oldest proposal is on the disks of a majority.
    fn commit(self: &Rc<Self>, epoch: i32) {
        let before = self.image();
        let (at, parked, change) = {
            let state = &mut *self.state.borrow_mut();
            let Some(active) = state.active.as_mut().filter(|_| state.epoch == epoch) else {
                return;
            };
            let Some(parked) = active.parked.pop_front() else {
                return;
            };
            let at = active.at;
            let change = state.append(&parked.records);
            (at, parked, change)
        };
        self.world.tally.metadata(&before, &change);
        if let Some((reply, response)) = parked.reply {
            self.world
                .send(at, parked.from, Box::new(move || reply(Some(response))));
        }
        if !parked.records.is_empty() {
            tracing::info!("committed: {:?}", parked.records);
            self.check();
            self.tell_followers(at);
        }
    }

    /// Looks at every partition as it is committed now.
    fn check(&self) {
        let image = self.image();
        for topic in image.topics.iter() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                let detail = || format!("{} {index}: {partition:?}", topic.name);
                let is_replica = |id: &i32| partition.replicas.contains(id);
                let is_led =
                    partition.leader == NO_LEADER || partition.isr.contains(&partition.leader);
                if !partition.isr.iter().all(is_replica) || !is_led {
                    self.world.report("InSyncAreReplicas", detail());
                }
                if !partition.isr.iter().all(|id| image.is_active(*id)) {
                    self.world.report("InSyncAreActive", detail());
                }
                self.truth
                    .change_holders((topic.id, index), |it| it.place(partition));
            }
        }
    }

    fn tell_followers(&self, at: MachineId) {
        let followers = self.state.borrow().followers.clone();
        for (machine, hear) in followers {
            self.world.send(at, machine, Box::new(move || hear()));
        }
    }

    /// What the active controller does unasked.
    fn do_duties(self: &Rc<Self>) {
        loop {
            let duty = {
                let State { active, .. } = &mut *self.state.borrow_mut();
                let Some(active) = active.as_mut() else {
                    return;
                };
                let mut situation = ControllerContext {
                    settings: &self.settings,
                    sessions: &mut active.sessions,
                    now: self.world.now(),
                    next_offset: active.image.applied.offset + 1,
                    forwarded: true,
                    is_sole_controller: false,
                };
                active.upkeep.next_duty(&active.image, &mut situation)
            };
            let Some((duty, records)) = duty else {
                return;
            };
            self.world.tally.duty(duty);
            tracing::info!("{duty:?}");
            self.propose(records, self.active_at(), None);
        }
    }

    fn tick(self: &Rc<Self>, epoch: i32) {
        if self.state.borrow().epoch != epoch {
            return;
        }
        self.do_duties();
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
        let here = Rc::clone(self);
        self.world
            .send_at(due, (at, at), Box::new(move || here.tick(epoch)));
    }

    /// The active controller is gone; another one follows it after a while.
    pub(crate) fn move_to(self: &Rc<Self>, at: MachineId) {
        let Some(mut former) = self.state.borrow_mut().active.take() else {
            return; // an election is under way
        };
        tracing::info!("controller {} is active no more", former.at);
        let takes = {
            let state = &mut *self.state.borrow_mut();
            // some of the others have got the first of them
            let kept = state.random.below(former.parked.len() as u64 + 1);
            let kept = former.parked.iter().take(usize::try_from(kept).unwrap());
            let records: Vec<_> = kept.flat_map(|parked| parked.records.clone()).collect();
            state.append(&records);
            Duration::from_micros(state.random.between(ELECTION_TAKES))
        };
        self.check();
        for parked in former.parked.drain(..) {
            if let Some((reply, _)) = parked.reply {
                self.world
                    .send(former.at, parked.from, Box::new(move || reply(None)));
            }
        }
        let here = Rc::clone(self);
        let due = self.world.now() + takes;
        self.world
            .send_at(due, (at, at), Box::new(move || here.elect(at)));
    }

    fn elect(self: &Rc<Self>, at: MachineId) {
        let now = self.world.now();
        let epoch = {
            let state = &mut *self.state.borrow_mut();
            state.epoch += 1;
            state.append_nothing();
            let mut sessions =
                Sessions::new(self.settings.session_timeout(), self.settings.node_id);
            sessions.begin(&state.committed, now);
            state.active = Some(Active {
                at,
                image: (*state.committed).clone(),
                sessions,
                upkeep: Upkeep::new(&self.settings, now),
                parked: VecDeque::new(),
            });
            state.epoch
        };
        tracing::info!("controller {at} is active in epoch {epoch}");
        self.tell_followers(at);
        self.tick(epoch);
    }
}

impl State {
    fn append(&mut self, records: &[MetadataRecord]) -> ImageChange {
        let new = entries(self.committed.applied, self.epoch, records);
        self.commit(new)
    }

    /// A new controller begins its epoch with an entry that says nothing.
    fn append_nothing(&mut self) {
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

fn entries(behind: LogPosition, epoch: i32, records: &[MetadataRecord]) -> Vec<Entry> {
    let place = |(offset, record): (i64, &MetadataRecord)| Entry {
        position: LogPosition { offset, epoch },
        record: Some(record.clone()),
    };
    (behind.offset + 1..).zip(records).map(place).collect()
}

fn apply(delta: &mut MetadataDelta, entries: &[Entry]) {
    for entry in entries {
        match &entry.record {
            Some(record) => delta.apply(record, entry.position).unwrap(),
            None => delta.skip_to(entry.position),
        }
    }
}
