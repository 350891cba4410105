//! One run from its preparation to its outcome, and what is made of several: the search for the
//! highest rate, and the verification.

mod backlog;
mod faults;
mod generators;
pub(crate) mod limit;
pub(crate) mod live;
pub(crate) mod options;
pub(crate) mod outcome;
mod phases;
pub(crate) mod runner;
pub(crate) mod search;
pub(crate) mod search_rule;
pub(crate) mod setup;
pub(crate) mod slo;
mod steady;
pub(crate) mod timeline;
pub(crate) mod verify;

use std::sync::atomic::AtomicBool;

use crate::workload::Workload;

/// The exit code that the shell expects of a program that SIGINT ended.
pub(crate) const INTERRUPTED: u8 = 130;

/// Creates the topics, runs the load, and deletes the topics, also after an error.
pub(crate) fn run_once(
    workload: &Workload,
    options: &options::RunOptions,
    live: &mut live::Live,
    interrupted: &AtomicBool,
) -> Result<outcome::Outcome, setup::SetupError> {
    let (setup, target, _topics) = setup::prepare(workload, options)?;
    runner::run(setup, target, options, live, interrupted)
}
