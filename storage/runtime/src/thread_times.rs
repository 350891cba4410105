//! How much CPU time the calling thread has wanted and got. Shell.

use std::cell::{Cell, OnceCell};
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use crate::clock;

/// Three numbers of 64 bits.
const SCHEDSTAT_BYTES_MAX: usize = 64;

thread_local! {
    /// It stays open, so that it can be read when no descriptor is free.
    static SCHEDSTAT: OnceCell<Option<File>> = const { OnceCell::new() };
    /// The last value that was read, so that a failed read does not make the counter fall.
    static RUN_DELAY: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

#[derive(Debug, Clone, Copy, Default)]
pub struct ThreadTimes {
    pub cpu: Duration,
    /// It has waited for a core, or for its cgroup's quota. Zero on a kernel without scheduler statistics.
    pub core_wait: Duration,
}

impl ThreadTimes {
    pub fn read() -> Self {
        if let Some(delay) = run_delay() {
            RUN_DELAY.set(delay);
        }
        Self {
            cpu: clock::thread_time(),
            core_wait: RUN_DELAY.get(),
        }
    }

    /// The time for which the thread has had work.
    pub fn busy(self) -> Duration {
        self.cpu + self.core_wait
    }

    pub(crate) fn since(self, before: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_sub(before.cpu),
            core_wait: self.core_wait.saturating_sub(before.core_wait),
        }
    }
}

fn run_delay() -> Option<Duration> {
    let mut bytes = [0; SCHEDSTAT_BYTES_MAX];
    let count = SCHEDSTAT.with(|file| {
        let file = file.get_or_init(|| File::open("/proc/thread-self/schedstat").ok());
        file.as_ref()?.read_at(&mut bytes, 0).ok()
    })?;
    let nanos = str::from_utf8(&bytes[..count]).ok()?.split(' ').nth(1)?;
    nanos.parse().ok().map(Duration::from_nanos)
}
