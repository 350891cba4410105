//! Prints the events of the executor for a command, as text or JSON. Shell.

use std::cell::Cell;
use std::time::Duration;

use admin::text::size;
use operations::reassign::Event;
use operations::reassign::progress::Progress;
use runtime::clock;

use crate::cli::row::{Row, table};
use crate::cli::{print_error, write_output};
use crate::output::SIGTERM_GRACE;

/// The error of a command that a signal has stopped.
pub(crate) const INTERRUPTED: &str =
    "stopped, and removed the throttles: run this command again to continue";
/// The time between two lines of progress in text output. JSON output has one for each poll.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A failure to write does not stop the reassignments.
#[derive(Debug)]
pub(in crate::cli) struct Printer {
    pub(in crate::cli) json: bool,
    /// When progress was last printed, and how many partitions were left.
    printed: Option<(Duration, usize)>,
    has_failed: Cell<bool>,
}

impl Printer {
    pub(in crate::cli) fn new(json: bool) -> Self {
        Self {
            json,
            printed: None,
            has_failed: Cell::new(false),
        }
    }

    fn write(&self, text: &str) {
        if let Err(error) = write_output(text) {
            print_error(&error.to_string());
            self.has_failed.set(true);
        }
    }

    /// The output is the only result of a dry run.
    pub(in crate::cli) fn finish_dry_run(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            !self.has_failed.get(),
            "the plan was not printed completely"
        );
        Ok(())
    }

    pub(in crate::cli) fn line(&self, row: &Row, text: &str) {
        self.write(&if self.json {
            row.render(true)
        } else {
            format!("{text}\n")
        });
    }

    pub(in crate::cli) fn table(&self, rows: &[Row]) {
        self.write(&if self.json {
            rows.iter().map(|row| row.render(true)).collect()
        } else {
            table(rows)
        });
    }

    pub(in crate::cli) fn warning(&self, text: &str) {
        if self.json {
            self.line(&Row::new("warning").with("text", text), "");
        } else {
            print_error(text);
        }
    }

    pub(in crate::cli) fn cancelled(&self, count: usize) {
        let text = format!("cancelled {count} reassignments and removed the throttles");
        self.line(&Row::new("cancelled").with("reassignments", count), &text);
    }

    pub(in crate::cli) fn event(&mut self, event: Event) {
        match event {
            Event::Progress(progress) => self.progress(&progress),
            Event::Warning(text) => self.warning(&text),
            Event::Stopping => self.warning(&format!(
                "interrupted: waiting for the running reassignments; a second signal exits at once and leaves them running, as SIGTERM does after {} s",
                SIGTERM_GRACE.as_secs()
            )),
        }
    }

    fn progress(&mut self, progress: &Progress) {
        let now = clock::monotonic();
        let is_due = self.printed.is_none_or(|(time, left)| {
            let has_just_ended = progress.partitions_left == 0 && left > 0;
            has_just_ended || now - time >= PROGRESS_INTERVAL
        });
        if !is_due && !self.json {
            return;
        }
        self.printed = Some((now, progress.partitions_left));
        let row = Row::new("progress")
            .with("partitions_left", progress.partitions_left)
            .with("partitions_moving", progress.partitions_moving)
            .with("bytes_copied", progress.bytes_copied)
            .with("bytes_left", progress.bytes_left)
            .with("seconds_left", progress.seconds_left);
        let text = format!(
            "copied {}; {} left in {} partitions ({} moving){}",
            size(progress.bytes_copied),
            size(progress.bytes_left),
            progress.partitions_left,
            progress.partitions_moving,
            estimate(progress.seconds_left)
        );
        self.line(&row, &text);
    }
}

/// The end of a sentence that says how long something takes, if that is known.
pub(super) fn estimate(seconds: Option<u64>) -> String {
    match seconds {
        None | Some(0) => String::new(),
        Some(seconds @ ..120) => format!(", about {seconds} s"),
        Some(seconds) => format!(", about {} min", seconds / 60),
    }
}
