//! The work of each shard, which shows whether the shards are evenly loaded and what a request costs. Pure.

use runtime::histogram::DurationHistogram;
use runtime::tasks::StallKind;

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::metrics::gather::ShardWork;

/// A metric's name, its help text, and its value for one shard.
type Series = (&'static str, &'static str, fn(&ShardWork) -> f64);

const SERIES: &[Series] = &[
    (
        "redpanda_cpu_busy_seconds_total",
        "CPU time of the shard, in seconds.",
        |work| work.cpu_time.as_secs_f64(),
    ),
    (
        "millrace_shard_mailbox_calls_total",
        "Messages that the shard has sent to other shards, without replies.",
        |work| work.mailbox_calls as f64,
    ),
    (
        "millrace_shard_moved_replicas_total",
        "Replicas that have moved to the shard from another one.",
        |work| work.moved_replicas as f64,
    ),
    (
        "millrace_shard_allocations_total",
        "Heap allocations of the shard.",
        |work| work.allocations as f64,
    ),
    (
        "millrace_shard_wakeups_total",
        "Number of times that the shard had nothing to do and waited for an event.",
        |work| work.ring.wakeups as f64,
    ),
    (
        "millrace_shard_commits_total",
        "Journal commits of the shard. One commit makes the appends of all its partitions in a log directory durable.",
        |work| work.commits as f64,
    ),
    (
        "millrace_shard_write_budget_wait_seconds_total",
        "Time that the shard's writes have waited for millrace.disk.writes.per.second, in seconds.",
        |work| work.write_budget_wait.as_secs_f64(),
    ),
    (
        "millrace_shard_commit_pace_wait_seconds_total",
        "Time that the shard's commits have waited because a disk was saturated, in seconds.",
        |work| work.pace_wait.as_secs_f64(),
    ),
    (
        "millrace_shard_disk_writes_total",
        "Write operations of the shard on journals, segments and other files.",
        |work| work.ring.writes as f64,
    ),
    (
        "millrace_shard_disk_written_bytes_total",
        "Bytes that the shard has written to files.",
        |work| work.ring.written_bytes as f64,
    ),
    (
        "millrace_shard_disk_read_bytes_total",
        "Bytes that the shard has read or sent from files, including those in the page cache.",
        |work| work.ring.read_bytes as f64,
    ),
    (
        "millrace_shard_request_memory_bytes",
        "Memory that in-flight requests have reserved on the shard.",
        |work| work.request_bytes as f64,
    ),
    (
        "millrace_shard_producer_state_bytes",
        "Memory of the producer state of the shard's replicas.",
        |work| work.producer_bytes as f64,
    ),
    (
        "millrace_shard_evicted_producers_total",
        "Producers whose state was evicted for lack of memory, counted once for each partition.",
        |work| work.evicted_producers as f64,
    ),
    (
        "millrace_shard_refused_producer_batches_total",
        "Batches of new producers that got a retriable error because the producer state was full.",
        |work| work.refused_producer_batches as f64,
    ),
    (
        "millrace_shard_leaders",
        "Partitions of the shard that this broker leads.",
        |work| work.leaders as f64,
    ),
    (
        "millrace_shard_replicas",
        "Replicas that the shard owns, including leaders.",
        |work| work.replicas as f64,
    ),
];

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    out.many(
        "millrace_shard_busy_seconds_total",
        "Time that the shard ran, or had work and waited for a core or a CPU quota, in seconds.",
        |family| {
            for (index, time) in scrape.window.now.busy.iter().enumerate() {
                family.add(&[("shard", &index)], time.as_secs_f64());
            }
        },
    );
    latency(scrape, out);
    for (name, help, value_of) in SERIES {
        out.many(name, help, |family| {
            for (index, shard) in scrape.shards.iter().enumerate() {
                family.add(&[("shard", &index)], value_of(&shard.work));
            }
        });
    }
}

fn latency(scrape: &Scrape<'_>, out: &mut Exposition) {
    let mut histogram = |name, help, of: fn(&ShardWork) -> &DurationHistogram| {
        let mut all = DurationHistogram::default();
        for shard in scrape.shards {
            all.add(of(&shard.work));
        }
        out.head(name, help, "histogram");
        out.histogram(name, &[], &all.micros, all.sum);
    };
    histogram(
        "millrace_turn_duration_seconds",
        "Length of the turns of all shards' event loops, in seconds. A new request waits for the current turn.",
        |work| &work.turns,
    );
    histogram(
        "millrace_commit_duration_seconds",
        "Time from the start of a journal write until its shard has seen that it is durable, in seconds.",
        |work| &work.commit_times,
    );
    let help = "Time of the shard's stalls of 5 ms or more, in seconds.";
    out.many("millrace_shard_stall_seconds_total", help, |family| {
        for (index, shard) in scrape.shards.iter().enumerate() {
            for (kind, time) in StallKind::ALL.iter().zip(shard.work.stalled) {
                family.add(
                    &[("shard", &index), ("kind", &kind.name())],
                    time.as_secs_f64(),
                );
            }
        }
    });
}
