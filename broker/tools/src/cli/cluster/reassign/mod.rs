//! The command line's side of `operations::reassign`: its arguments, its output and its signals. Shell.

pub(crate) mod arguments;
pub(crate) mod preview;
pub(crate) mod printer;

use admin::cluster::Cluster;
use anyhow::Result;
use operations::reassign::{Event, Executor, Outcome, Steering};
use planner::Goal;

use crate::output::Interruption;

/// Runs the executor for a command, which SIGINT or SIGTERM stops.
pub(crate) fn run_until_signal(
    executor: Executor,
    cluster: &mut Cluster,
    report: &mut dyn FnMut(Event),
) -> Result<Outcome> {
    let interruption = Interruption::catch()?;
    let mut steer = || {
        if interruption.has_arrived() {
            Steering::Stop
        } else {
            Steering::Continue
        }
    };
    let has_next_step = matches!(executor.goal(), Goal::Drain { .. });
    let outcome = executor.run(cluster, &mut steer, report)?;
    let has_arrived = interruption.release();
    Ok(if has_arrived && has_next_step {
        Outcome::Interrupted
    } else {
        outcome
    })
}
