//! Reports progress on standard error: one line that is rewritten on a terminal, and periodic lines
//! otherwise. Shell.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use runtime::clock;

const INTERVAL_ON_TERMINAL: Duration = Duration::from_millis(200);
const INTERVAL_WITHOUT_TERMINAL: Duration = Duration::from_secs(10);

/// Tracks the bytes read and limits how often progress is printed.
#[derive(Debug)]
pub(super) struct Progress {
    total: u64,
    done: u64,
    started: Duration,
    reported_at: Duration,
    interval: Duration,
    is_terminal: bool,
    is_quiet: bool,
}

impl Progress {
    pub(super) fn new(total: u64, is_quiet: bool) -> Self {
        let is_terminal = io::stderr().is_terminal();
        let now = clock::monotonic();
        Self {
            total,
            done: 0,
            started: now,
            reported_at: now,
            interval: if is_terminal {
                INTERVAL_ON_TERMINAL
            } else {
                INTERVAL_WITHOUT_TERMINAL
            },
            is_terminal,
            is_quiet,
        }
    }

    /// Records that `bytes` more have been read.
    pub(super) fn add(&mut self, bytes: u64, partition: &str) {
        self.done += bytes;
        let now = clock::monotonic();
        if self.is_quiet || now - self.reported_at < self.interval {
            return;
        }
        self.reported_at = now;
        let text = self.text(now, partition);
        let line = if self.is_terminal {
            format!("\r\x1b[K{text}")
        } else {
            format!("{text}\n")
        };
        // A failure to write to stderr cannot be reported anywhere.
        drop(io::stderr().write_all(line.as_bytes()));
    }

    fn text(&self, now: Duration, partition: &str) -> String {
        let mib = |bytes: u64| bytes >> 20;
        let seconds = (now - self.started).as_secs().max(1);
        format!(
            "{} of {} MiB, {} MiB/s, at {partition}",
            mib(self.done),
            mib(self.total),
            mib(self.done) / seconds
        )
    }

    /// Bytes read, and how long that took.
    pub(super) fn finish(self) -> (u64, Duration) {
        if self.is_terminal && !self.is_quiet {
            drop(io::stderr().write_all(b"\r\x1b[K"));
        }
        (self.done, clock::monotonic() - self.started)
    }
}
