//! Logs and counts the stalls of a shard's event loop. Shell.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use host::logging::line_limit::LineLimit;
use runtime::clock;
use runtime::tasks::{self, Stall, StallKind};

use crate::shard::Shard;

/// A shorter stall is logged only at DEBUG, and `top` does not name it.
const WARNING_FROM: Duration = Duration::from_millis(50);
/// Each kind has its own limit, so that a crowded machine hides no blocked task.
static LINES: [LineLimit; StallKind::ALL.len()] =
    [const { LineLimit::per_period(3, 60) }; StallKind::ALL.len()];

#[derive(Debug, Default)]
pub(crate) struct LoopStalls {
    totals: [Cell<Duration>; StallKind::ALL.len()],
    /// Since the last sample.
    longest: Cell<Option<Stall>>,
}

impl LoopStalls {
    /// The time of all stalls, for each of [`StallKind::ALL`].
    pub(crate) fn totals(&self) -> [Duration; StallKind::ALL.len()] {
        self.totals.each_ref().map(Cell::get)
    }

    pub(super) fn take_longest(&self) -> Option<Stall> {
        self.longest
            .take()
            .filter(|stall| stall.length >= WARNING_FROM)
    }

    fn count(&self, stall: Stall) {
        for kind in StallKind::ALL {
            self.totals[kind as usize].update(|total| total + stall.time_of(kind));
        }
        if self
            .longest
            .get()
            .is_none_or(|longest| longest.length < stall.length)
        {
            self.longest.set(Some(stall));
        }
    }
}

pub(super) fn monitor(shard: &Rc<Shard>) {
    let shard = Rc::downgrade(shard);
    tasks::monitor_turns(move |stall| {
        if let Some(shard) = shard.upgrade() {
            shard.load.stalls.count(stall);
            log(shard.index, &stall);
        }
    });
}

fn log(shard: usize, stall: &Stall) {
    let (task, kind, limit) = (
        stall.task,
        stall.kind().name(),
        &LINES[stall.kind() as usize],
    );
    let (total_ms, task_ms) = (stall.length.as_millis(), stall.task_time.as_millis());
    let [cpu_ms, blocked_ms, core_wait_ms] =
        StallKind::ALL.map(|kind| stall.time_of(kind).as_millis());
    if stall.length >= WARNING_FROM && limit.try_acquire_line(clock::latest().as_secs()) {
        tracing::warn!(
            target: "millrace::stall", shard, %kind, task, total_ms, task_ms, cpu_ms, blocked_ms, core_wait_ms,
            suppressed_lines = limit.take_suppressed(), "event loop stall"
        );
    } else {
        tracing::debug!(
            target: "millrace::stall", shard, %kind, task, total_ms, task_ms, cpu_ms, blocked_ms, core_wait_ms,
            "event loop stall"
        );
    }
}
