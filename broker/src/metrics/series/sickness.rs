//! What the watchdog has found about this broker. Pure but for the clock.

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::watchdog::Cause;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let now = runtime::clock::monotonic();
    let directories = scrape.volumes.iter().zip(&scrape.condition.directories);
    let directories = Vec::from_iter(
        directories.map(|((path, _), condition)| (path.display(), condition.findings())),
    );
    out.many(
        "millrace_log_dir_sick",
        "1 if the replicas of the log directory have delayed their partitions for this cause while their peers were well, until the quiet period ends; otherwise 0.",
        |family| {
            for (path, findings) in &directories {
                for cause in Cause::ALL {
                    family.add(
                        &[("directory", path), ("cause", &cause.name())],
                        (findings.sickness(now) == Some(cause)).into(),
                    );
                }
            }
        },
    );
    out.many(
        "millrace_log_dir_commit_delay_seconds",
        "The longest wait of a partition for the log directory in the last 20 s: for a write, for a pause of the process, or as a leader has reported it, in seconds.",
        |family| {
            for (path, findings) in &directories {
                family.add(&[("directory", path)], findings.longest_wait(now).as_secs_f64());
            }
        },
    );
    out.one(
        "millrace_broker_replaced",
        "1 while this broker refuses clients because it is fenced and cannot follow the metadata, otherwise 0.",
        scrape.condition.is_replaced().into(),
    );
}
