//! Shows on standard error which step is running and how much time is left: one line that is
//! redrawn on a terminal, and a line for each step elsewhere. Shell.

use std::io::{self, IsTerminal, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use runtime::clock;

use super::time::since;
use crate::workload::units::to_whole;

const REDRAW_INTERVAL: Duration = Duration::from_millis(500);
const ERASE_LINE: &str = "\r\x1b[K";
const BAR_CELLS: u64 = 16;

#[derive(Debug)]
pub(super) struct Progress {
    /// The expected seconds of each step.
    estimates: Vec<f64>,
    quiet: bool,
}

impl Progress {
    pub(super) fn new(estimates: Vec<f64>, quiet: bool) -> Self {
        Self { estimates, quiet }
    }

    /// Runs the step at `index` on the calling thread.
    pub(super) fn during<T>(&self, index: usize, title: &str, step: impl FnOnce() -> T) -> T {
        if self.quiet {
            return step();
        }
        if !io::stderr().is_terminal() {
            show(&(self.line(index, title, 0.0) + "\n"));
            return step();
        }
        let began = clock::monotonic();
        let (running, ended) = mpsc::channel::<()>();
        let redraw = move || {
            loop {
                let elapsed = since(began).as_secs_f64();
                let (bar, line) = (self.bar(index, elapsed), self.line(index, title, elapsed));
                show(&format!("{ERASE_LINE}{bar} {line} "));
                if ended.recv_timeout(REDRAW_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                    return show(ERASE_LINE);
                }
            }
        };
        thread::scope(|scope| {
            scope.spawn(redraw);
            let result = step();
            drop(running);
            result
        })
    }

    /// Shows the result of a step.
    pub(super) fn say(&self, line: &str) {
        if !self.quiet {
            show(&format!("  {line}\n"));
        }
    }

    fn seconds_left(&self, index: usize, elapsed: f64) -> f64 {
        let later: f64 = self.estimates[index + 1..].iter().sum();
        later + (self.estimates[index] - elapsed).max(1.0)
    }

    fn line(&self, index: usize, title: &str, elapsed: f64) -> String {
        let (step, steps) = (index + 1, self.estimates.len());
        let left = to_whole(self.seconds_left(index, elapsed).ceil());
        let (minutes, seconds) = (left / 60, left % 60);
        format!("step {step} of {steps}: {title}, about {minutes}:{seconds:02} left")
    }

    fn bar(&self, index: usize, elapsed: f64) -> String {
        let total: f64 = self.estimates.iter().sum();
        let done = 1.0 - self.seconds_left(index, elapsed) / total;
        let filled = to_whole(done * BAR_CELLS as f64);
        let cell = |cell| if cell < filled { '█' } else { '░' };
        (0..BAR_CELLS).map(cell).collect()
    }
}

fn show(text: &str) {
    // A closed standard error is not a failure.
    drop(io::stderr().write_all(text.as_bytes()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_step_does_not_use_up_the_time_of_later_ones() {
        let progress = Progress::new(vec![30.0, 30.0, 60.0], false);
        assert_eq!(
            progress.line(0, "a", 0.0),
            "step 1 of 3: a, about 2:00 left"
        );
        assert_eq!(
            progress.line(1, "b", 99.0),
            "step 2 of 3: b, about 1:01 left"
        );
        assert_eq!(progress.bar(2, 0.0), "████████░░░░░░░░");
    }
}
