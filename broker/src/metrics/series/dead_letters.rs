//! The dead letters of the share partitions that this broker leads. Pure.

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::share::dead_letters::counts::Counts;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let mut by_group = |name: &str, help: &str, value: fn(&Counts) -> usize| {
        out.many(name, help, |family| {
            let shards = scrape.shards.iter();
            for (group, counts) in shards.flat_map(|shard| shard.dead_letters.iter()) {
                family.add(&[("group", group)], value(counts) as f64);
            }
        });
    };
    by_group(
        "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count",
        "Records written to the dead-letter topic of the share group.",
        |counts| counts.written,
    );
    by_group(
        "kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total",
        "Attempts to produce a batch to the dead-letter topic of the share group.",
        |counts| counts.produces,
    );
    by_group(
        "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total",
        "Failed attempts to produce a batch to the dead-letter topic of the share group.",
        |counts| counts.failed_produces,
    );
    by_group(
        "millrace_dead_letters_dropped_total",
        "Records archived without a dead letter, because the settings or the dead-letter topic did not allow one.",
        |counts| counts.dropped,
    );
    by_group(
        "millrace_dead_letters_uncopied_total",
        "Dead letters written without key and value, because the original was deleted, corrupt or too large.",
        |counts| counts.uncopied,
    );
}
