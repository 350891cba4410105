//! What is written to each log directory, and the limit that was found for its disk. Pure.

use std::collections::BTreeMap;

use storage::scheduler::SchedulerStatus;
use storage::store::{Purpose, Written};

use super::Scrape;
use crate::metrics::exposition::Exposition;

/// A metric's name, its help text, and its value.
type Series<T> = (&'static str, &'static str, fn(T) -> f64);

const BY_PURPOSE: &[Series<Written>] = &[
    (
        "millrace_log_dir_written_bytes_total",
        "Bytes written to journals and active segments, by purpose.",
        |written| written.bytes as f64,
    ),
    (
        "millrace_log_dir_writes_total",
        "Writes to journals and active segments, by purpose.",
        |written| written.writes as f64,
    ),
    (
        "millrace_log_dir_write_seconds_total",
        "Sum of the latencies of the writes to journals and active segments, in seconds.",
        |written| written.time.as_secs_f64(),
    ),
];

const SCHEDULER: &[Series<SchedulerStatus>] = &[
    (
        "millrace_log_dir_limit_bytes_per_second",
        "Write rate at which the disk was last saturated, if it was short of bandwidth; otherwise 0.",
        |status| status.bytes_limit.unwrap_or(0.0),
    ),
    (
        "millrace_log_dir_limit_writes_per_second",
        "Write rate at which the disk was last saturated, if it was short of operations; otherwise 0.",
        |status| status.operations_limit.unwrap_or(0.0),
    ),
    (
        "millrace_log_dir_direct_write_ratio",
        "Share of the appends of 8 to 64 KiB that bypass the journal.",
        |status| status.direct_share,
    ),
    (
        "millrace_log_dir_background_limit_bytes_per_second",
        "Rate at which background work may read and write; 0 if there are no producers and therefore no limit.",
        |status| status.background_rate.unwrap_or(0.0),
    ),
    (
        "millrace_log_dir_background_bytes_total",
        "Bytes that compaction, scrubbing, tiering, healing and moves between directories have read and written. Replication is not included, even for a replica that catches up.",
        |status| status.background_bytes as f64,
    ),
];

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let mut directories = BTreeMap::<_, Vec<_>>::new();
    for work in scrape
        .shards
        .iter()
        .flat_map(|shard| &shard.work.directories)
    {
        directories.entry(&work.path).or_default().push(work);
    }
    for (name, help, value) in BY_PURPOSE {
        out.many(name, help, |family| {
            for (path, shards) in &directories {
                for purpose in Purpose::ALL {
                    let sum = shards
                        .iter()
                        .map(|work| value(work.counts.of(purpose)))
                        .sum();
                    family.add(
                        &[("directory", &path.display()), ("purpose", &label(purpose))],
                        sum,
                    );
                }
            }
        });
    }
    for (name, help, value) in SCHEDULER {
        out.many(name, help, |family| {
            for (path, shards) in &directories {
                family.add(
                    &[("directory", &path.display())],
                    value(shards[0].scheduler),
                );
            }
        });
    }
}

fn label(purpose: Purpose) -> &'static str {
    match purpose {
        Purpose::Journal => "journal",
        Purpose::Direct => "direct",
        Purpose::Flush => "flush",
        Purpose::Checkpoint => "checkpoint",
        Purpose::Zeros => "zeros",
    }
}
