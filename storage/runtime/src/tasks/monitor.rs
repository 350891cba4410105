//! Measures the turns of a thread, and reports the long ones. Shell.
//!
//! The kernel sends and receives in the system call in which the thread sleeps. That call is no part of a turn, but its
//! CPU time and the wait for a core after it can be a stall of their own.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::stall::{Stall, function_of};
use crate::clock;
use crate::histogram::DurationHistogram;
use crate::thread_times::ThreadTimes;

const STALL_MIN: Duration = Duration::from_millis(5);
/// Reading the thread's times takes two system calls. A stall's CPU time can be too high by this much.
const READING_INTERVAL_NANOS: u64 = 2_000_000;
pub(super) const KERNEL_STEP: &str = "I/O in the kernel";

/// Times are in nanoseconds, here and below.
struct Steps {
    current: Cell<&'static str>,
    last_end: Cell<u64>,
    /// Of this turn.
    longest: Cell<(u64, &'static str)>,
}

struct Monitor {
    turn_begin: u64,
    lengths: DurationHistogram,
    times: ThreadTimes,
    next_reading: u64,
    report: Box<dyn Fn(Stall)>,
}

thread_local! {
    static STEPS: Steps = const { Steps { current: Cell::new(""), last_end: Cell::new(0), longest: Cell::new((0, "")) } };
    static MONITOR: RefCell<Option<Monitor>> = const { RefCell::new(None) };
}

/// Measures this thread's turns from now on, and calls `report` after each of 5 ms or more.
pub fn monitor_turns(report: impl Fn(Stall) + 'static) {
    let now = end_step();
    STEPS.with(|steps| steps.longest.take());
    MONITOR.set(Some(Monitor {
        turn_begin: now,
        lengths: DurationHistogram::default(),
        times: ThreadTimes::read(),
        next_reading: now,
        report: Box::new(report),
    }));
}

pub fn turn_lengths() -> DurationHistogram {
    MONITOR
        .with_borrow(|monitor| monitor.as_ref().map(|it| it.lengths.clone()))
        .unwrap_or_default()
}

/// Says what the running task does until it next waits, where its own name would say too little.
#[inline]
pub fn name_step(name: &'static str) {
    STEPS.with(|steps| steps.current.set(name));
}

/// Returns the time.
#[inline]
pub(super) fn end_step() -> u64 {
    let now = clock::monotonic_nanos();
    STEPS.with(|steps| {
        let time = now.saturating_sub(steps.last_end.replace(now));
        if time > steps.longest.get().0 {
            steps.longest.set((time, steps.current.get()));
        }
    });
    now
}

/// The turn has ended with its last step.
pub(super) fn end_turn() {
    let (now, (task_time, task)) = STEPS.with(|steps| (steps.last_end.get(), steps.longest.take()));
    MONITOR.with_borrow_mut(|monitor| {
        let Some(monitor) = monitor else { return };
        let length = Duration::from_nanos(
            now.saturating_sub(std::mem::replace(&mut monitor.turn_begin, now)),
        );
        monitor.lengths.record(length);
        if let Some(times) = monitor.read_if_due(now)
            && length >= STALL_MIN
        {
            (monitor.report)(Stall {
                length,
                task: function_of(task),
                task_time: Duration::from_nanos(task_time),
                times,
            });
        }
    });
}

/// The next turn begins now.
pub(super) fn end_sleep() {
    let now = clock::monotonic_nanos();
    STEPS.with(|steps| steps.last_end.set(now));
    MONITOR.with_borrow_mut(|monitor| {
        let Some(monitor) = monitor else { return };
        let away = Duration::from_nanos(
            now.saturating_sub(std::mem::replace(&mut monitor.turn_begin, now)),
        );
        let Some(times) = monitor.read_if_due(now) else {
            return;
        };
        let length = times.busy().min(away);
        if length >= STALL_MIN {
            (monitor.report)(Stall {
                length,
                task: KERNEL_STEP,
                task_time: length,
                times,
            });
        }
    });
}

impl Monitor {
    /// The thread's times since the last reading.
    fn read_if_due(&mut self, now: u64) -> Option<ThreadTimes> {
        (now >= self.next_reading).then(|| {
            self.next_reading = now + READING_INTERVAL_NANOS;
            let before = std::mem::replace(&mut self.times, ThreadTimes::read());
            self.times.since(before)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;
    use crate::ring::{Ring, RingOptions};
    use crate::tasks::{self, StallKind};

    const LENGTH: Duration = Duration::from_millis(100);

    /// The tasks that have spent most of `LENGTH` in this way.
    fn stalled_by(kind: StallKind, task: impl Future<Output = ()> + 'static) -> Vec<&'static str> {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let names = Rc::new(RefCell::new(Vec::new()));
        let reported = Rc::clone(&names);
        monitor_turns(move |stall| {
            if stall.time_of(kind) >= LENGTH - Duration::from_nanos(READING_INTERVAL_NANOS) {
                reported.borrow_mut().push(stall.task);
            }
        });
        tasks::block_on(&ring, tasks::spawn(task));
        names.take()
    }

    async fn compute() {
        tasks::sleep(LENGTH).await;
        let begin = clock::thread_time();
        while clock::thread_time() < begin + LENGTH {}
    }

    async fn block() {
        tasks::sleep(LENGTH).await;
        #[expect(clippy::disallowed_methods, reason = "the stall under test")]
        std::thread::sleep(2 * LENGTH);
    }

    #[test]
    fn a_task_that_computes_is_named() {
        assert_eq!(
            stalled_by(StallKind::Computing, compute()),
            [concat!(module_path!(), "::compute")]
        );
        assert!(turn_lengths().sum >= LENGTH);
    }

    #[test]
    fn a_task_that_blocks_is_named() {
        assert!(
            stalled_by(StallKind::Blocked, block()).contains(&concat!(module_path!(), "::block"))
        );
    }
}
