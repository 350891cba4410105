//! Runs several simulated threads on one real thread, one at a time. Each has its own tasks and
//! timers. Shell.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::task::Waker;
use std::time::Duration;

use super::{LOCAL, Local, Runnable, Running, Scheduler, TURN_NANOS};
use super::{run_finishers, run_ready, run_turn_end, wake_idle};
use crate::timers::Timers;

/// The tasks of a simulated thread. While it runs, this holds the real thread's tasks instead.
#[derive(Default)]
pub struct SimulatedThread {
    finishers: VecDeque<Runnable>,
    ready: VecDeque<Runnable>,
    background: VecDeque<Runnable>,
    turn_end: Vec<Waker>,
    timers: Timers,
    /// Every task that was started.
    spawned: Option<Vec<Waker>>,
}

impl fmt::Debug for SimulatedThread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimulatedThread")
            .field("timers", &self.timers)
            .finish_non_exhaustive()
    }
}

impl SimulatedThread {
    pub fn new() -> Self {
        Self {
            spawned: Some(Vec::new()),
            ..Self::default()
        }
    }

    /// Runs a closure on this simulated thread, which owns the tasks and timers that it starts.
    pub fn run<T>(&mut self, turn: impl FnOnce() -> T) -> T {
        let _turn = Turn::begin(self);
        turn()
    }

    /// Simulates a kill: drops all tasks without running them further.
    pub fn kill(mut self) {
        self.run(|| {
            for task in LOCAL
                .with(|local| local.spawned.take())
                .into_iter()
                .flatten()
            {
                task.wake();
            }
            let take_all = |local: &Local| {
                [&local.finishers, &local.ready, &local.background].map(RefCell::take)
            };
            loop {
                // Dropping a task before it runs cancels it, which may wake others.
                if LOCAL.with(take_all).iter().all(VecDeque::is_empty) {
                    return;
                }
            }
        });
    }

    fn exchange(&mut self) {
        fn swap<T>(cell: &RefCell<T>, with: &mut T) {
            std::mem::swap(&mut *cell.borrow_mut(), with);
        }
        LOCAL.with(|local| {
            swap(&local.finishers, &mut self.finishers);
            swap(&local.ready, &mut self.ready);
            swap(&local.background, &mut self.background);
            swap(&local.turn_end, &mut self.turn_end);
            swap(&local.timers, &mut self.timers);
            swap(&local.spawned, &mut self.spawned);
        });
    }
}

/// A guard that swaps a simulated thread in, and out again even on a panic.
struct Turn<'a>(&'a mut SimulatedThread);

impl<'a> Turn<'a> {
    fn begin(thread: &'a mut SimulatedThread) -> Self {
        thread.exchange();
        Self(thread)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.exchange();
    }
}

impl Scheduler {
    /// Runs turns until nothing is runnable without time passing. Returns the next timer's
    /// deadline.
    ///
    /// # Panics
    /// When called inside a task of the same thread.
    pub fn run_until_idle(&self) -> Option<Duration> {
        let _running = Running::begin();
        loop {
            self.ring.reap();
            let mut busy = self.take_outside_work();
            run_finishers();
            run_ready(TURN_NANOS);
            run_turn_end();
            busy |= LOCAL.with(Local::has_work);
            if !busy && !wake_idle() {
                return LOCAL.with(|local| local.timers.borrow().next());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use super::*;
    use crate::clock;
    use crate::ring::{Ring, RingOptions};
    use crate::tasks::{sleep, spawn};

    fn scheduler() -> Scheduler {
        Scheduler::new(Ring::new(&RingOptions::default()).unwrap())
    }

    #[test]
    fn each_thread_has_its_own_tasks_and_timers() {
        let scheduler = scheduler();
        let mut threads = [SimulatedThread::new(), SimulatedThread::new()];
        let woken = Rc::new(Cell::new(0));
        clock::simulate(Duration::ZERO);
        for (thread, seconds) in threads.iter_mut().zip([1, 2]) {
            let woken = Rc::clone(&woken);
            let next = thread.run(|| {
                spawn(async move {
                    sleep(Duration::from_secs(seconds)).await;
                    woken.set(woken.get() + seconds);
                })
                .detach();
                scheduler.run_until_idle()
            });
            assert_eq!(next, Some(Duration::from_secs(seconds)));
        }
        clock::simulate(Duration::from_secs(2));
        assert_eq!(threads[1].run(|| scheduler.run_until_idle()), None);
        assert_eq!(woken.get(), 2, "the other thread has not run");
        threads[0].run(|| scheduler.run_until_idle());
        assert_eq!(woken.get(), 3);
    }

    #[test]
    fn a_killed_thread_drops_its_tasks_although_they_hold_themselves() {
        let scheduler = scheduler();
        let mut thread = SimulatedThread::new();
        let event = Rc::new(crate::event::Event::default());
        let held = Rc::downgrade(&event);
        thread.run(|| {
            spawn(async move { event.until(|| false).await }).detach();
            scheduler.run_until_idle();
        });
        assert_eq!(held.strong_count(), 1);
        thread.kill();
        assert_eq!(held.strong_count(), 0);
    }
}
