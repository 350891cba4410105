//! A machine: its clocks, its disk, and the one thread of its process.

use std::rc::Rc;
use std::time::Duration;

use runtime::clock;
use runtime::ring::{Ring, Simulator};
use runtime::tasks::{Scheduler, SimulatedThread};
use runtime::timeline::nanos;

use super::host::{Host, Stop};
use super::network::Listeners;
use super::world::{MachineId, World};

/// A machine that keeps pausing does so at the start of each such interval.
const PAUSE_INTERVAL: Duration = Duration::from_millis(1_500);
const PAUSE_LENGTH: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) id: MachineId,
    pub(crate) host: Rc<Host>,
    world: Rc<World>,
    process: Option<Process>,
    /// Its monotonic clock when the world began, and how much too fast it goes, in millionths.
    clock: (Duration, u32),
    /// How far the wall clock is set ahead.
    pub(crate) wall_ahead_ms: i64,
    /// It is paused until then.
    pub(crate) paused_until: Duration,
    pub(crate) keeps_pausing_until: Duration,
    /// Its thread waits in the kernel until then. Unlike a pause, that stops neither the watchdog nor the heartbeats.
    pub(crate) blocked_until: Duration,
}

#[derive(Debug)]
struct Process {
    thread: SimulatedThread,
    ring: Ring,
    scheduler: Rc<Scheduler>,
    /// On its own clock.
    next_timer: Option<Duration>,
}

impl Machine {
    pub(crate) fn new(id: MachineId, world: &Rc<World>, listeners: &Rc<Listeners>) -> Self {
        let own = Duration::from_secs(world.random.borrow_mut().below(1 << 20));
        let drift = u32::try_from(world.random.borrow_mut().below(200)).unwrap();
        Self {
            id,
            host: Host::new(id, world, listeners),
            world: Rc::clone(world),
            process: None,
            clock: (own, drift),
            wall_ahead_ms: 0,
            paused_until: Duration::ZERO,
            keeps_pausing_until: Duration::ZERO,
            blocked_until: Duration::ZERO,
        }
    }

    pub(crate) fn own_now(&self) -> Duration {
        let (began, drift) = self.clock;
        let now = self.world.now();
        began + now + now * drift / 1_000_000
    }

    /// The world's time at which its clock shows `own`, or a little later.
    fn world_at(&self, own: Duration) -> Duration {
        self.world.now() + own.saturating_sub(self.own_now())
    }

    /// Starts a process; `main` begins its tasks.
    pub(crate) fn start(&mut self, main: impl FnOnce(&Ring, &Rc<Scheduler>)) {
        assert!(self.process.is_none(), "one process a machine");
        let ring = Ring::simulated(Rc::clone(&self.host) as Rc<dyn Simulator>).unwrap();
        let scheduler = Rc::new(Scheduler::new(ring.clone()));
        self.process = Some(Process {
            thread: SimulatedThread::new(),
            ring: ring.clone(),
            scheduler: Rc::clone(&scheduler),
            next_timer: None,
        });
        self.run(|| main(&ring, &scheduler));
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Does something on its thread, and then everything that can be done at this moment.
    pub(crate) fn run(&mut self, first: impl FnOnce()) {
        let _span = tracing::info_span!("at", now = ?self.world.now(), machine = self.id).entered();
        let own = self.own_now();
        let ahead = i64::try_from((own - self.world.now()).as_millis()).unwrap();
        clock::simulate_clocks(own, self.wall_ahead_ms - ahead);
        let Some(process) = &mut self.process else {
            return first();
        };
        let scheduler = &process.scheduler;
        process.next_timer = process.thread.run(|| {
            first();
            scheduler.run_until_idle()
        });
    }

    /// When there is something to do for it, if nothing arrives.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        let process = self.process.as_ref()?;
        let timer = process.next_timer.map(|own| self.world_at(own));
        let due = [timer, self.host.next_due()].into_iter().flatten().min()?;
        Some(self.thread_runs_from(due))
    }

    /// The first moment from `time` on, and not in the past, at which the process is not paused.
    pub(crate) fn process_runs_from(&self, time: Duration) -> Duration {
        let time = time.max(self.paused_until).max(self.world.now());
        if time >= self.keeps_pausing_until {
            return time;
        }
        let into_interval = Duration::from_nanos(nanos(time) % nanos(PAUSE_INTERVAL));
        time + PAUSE_LENGTH.saturating_sub(into_interval)
    }

    /// The same, at which its thread is not blocked either.
    pub(crate) fn thread_runs_from(&self, time: Duration) -> Duration {
        self.process_runs_from(time.max(self.blocked_until))
    }

    /// Ends all pauses, and unblocks the thread.
    pub(crate) fn resume(&mut self) {
        self.paused_until = Duration::ZERO;
        self.keeps_pausing_until = Duration::ZERO;
        self.blocked_until = Duration::ZERO;
    }

    /// Kills the process.
    pub(crate) fn stop(&mut self, stop: Stop) {
        let Some(Process {
            thread,
            ring,
            scheduler,
            ..
        }) = self.process.take()
        else {
            return;
        };
        self.host.begin_stop();
        if stop == Stop::Power {
            self.world.set_power(self.id, false);
        }
        let mut thread = thread;
        thread.run(|| ring.reap());
        thread.kill();
        drop((scheduler, ring));
        self.host.stop(stop);
    }
}
