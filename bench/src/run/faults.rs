//! Runs the commands of `--fault` at their times. Shell.

use std::process::{Child, Command, Stdio};

use super::options::Fault;

#[derive(Debug)]
pub(super) struct Faults<'a> {
    /// The faults that have not run yet, in the order of their times.
    pending: &'a [Fault],
    started: Vec<Child>,
}

impl<'a> Faults<'a> {
    pub(super) fn new(pending: &'a [Fault]) -> Self {
        Self {
            pending,
            started: Vec::new(),
        }
    }

    /// Starts the commands that are due. Returns a line for each.
    pub(super) fn start_due(&mut self, second: f64) -> Vec<String> {
        let mut lines = Vec::new();
        while let Some((fault, later)) = self.pending.split_first()
            && fault.at.as_secs_f64() <= second
        {
            self.pending = later;
            lines.push(format!("fault: {}", fault.command));
            let mut shell = Command::new("sh");
            let shell = shell.arg("-c").arg(&fault.command).stdin(Stdio::null());
            match shell.spawn() {
                Ok(child) => self.started.push(child),
                Err(error) => lines.push(format!("fault: {error}")),
            }
        }
        lines
    }
}

impl Drop for Faults<'_> {
    fn drop(&mut self) {
        for child in &mut self.started {
            // Reap the command if it has exited. Otherwise it outlives the run.
            drop(child.try_wait());
        }
    }
}
