//! Whether compaction keeps up. Pure.

use super::Scrape;
use crate::metrics::exposition::Exposition;
use crate::metrics::gather::ShardSnapshot;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let highest = |of: fn(&ShardSnapshot) -> f64| scrape.shards.iter().map(of).fold(0.0, f64::max);
    out.one(
        "kafka_log_logcleanermanager_max_dirty_percent",
        "The highest percentage of uncompacted bytes among the logs that are due for compaction.",
        highest(|shard| (100.0 * shard.cleaner.dirty_ratio_max).floor()),
    );
    out.one(
        "kafka_log_logcleanermanager_time_since_last_run_ms",
        "The longest time since a shard has searched for logs to compact or ended a round.",
        highest(|shard| shard.since_cleaner_run.as_millis() as f64),
    );
    out.one(
        "kafka_log_logcleanermanager_uncleanable_partitions_count",
        "Number of partitions that are not compacted because a round has failed.",
        scrape.sum(|shard| shard.cleaner.uncleanable as f64),
    );
}
