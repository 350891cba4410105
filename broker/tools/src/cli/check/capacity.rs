//! What a broker can be expected to write to a disk that has been measured. Pure; `deploy/docs/sizing.md` explains the
//! model.

use std::time::Duration;

use admin::broker_status::WRITES_PER_SHARD;
use admin::views::Table;
use serde_json::{Value, json};

/// The default `batch.size` of Java's producer.
const DEFAULT_BATCH_BYTES: u64 = 16 << 10;
/// Large writes count as one operation for each of these.
const OPERATION_BYTES: u64 = 256 << 10;
/// The share of the IOPS that a write budget should not exceed, since reads and compaction do not count toward it.
const BUDGET_PERCENT: u64 = 80;
/// The lowest valid `millrace.disk.writes.per.second`.
const BUDGET_MIN: u64 = 100;

/// Rates are for one second.
#[derive(Debug, Default)]
pub(super) struct Measurement {
    pub(super) write_bytes: u64,
    pub(super) read_bytes: u64,
    pub(super) writes: u64,
    pub(super) reads: u64,
    /// The duration of each small write with its sync, shortest first.
    pub(super) syncs: Vec<Duration>,
}

impl Measurement {
    /// Batches are written once while the operations suffice for a write each. The others are written twice.
    fn default_batch_bytes(&self) -> u64 {
        let spare_writes = self
            .writes
            .saturating_sub(self.write_bytes / OPERATION_BYTES);
        let direct = (spare_writes * DEFAULT_BATCH_BYTES).min(self.write_bytes);
        direct + (self.write_bytes - direct) / 2
    }

    fn write_budget(&self) -> Option<u64> {
        Some(self.writes * BUDGET_PERCENT / 100).filter(|budget| *budget >= BUDGET_MIN)
    }

    fn sync_ms(&self, percentile: usize) -> Option<f64> {
        let sync = self.syncs.get(self.syncs.len() * percentile / 100)?;
        Some((sync.as_secs_f64() * 1e5).round() / 100.0)
    }

    /// The shards whose commits the IOPS cover, and the advice for a machine with this many cores.
    fn shards_row(&self, cores: u32) -> Value {
        let shards = (self.writes / u64::from(WRITES_PER_SHARD)).max(1);
        let note = if shards < u64::from(cores) {
            format!(
                "the {cores} shards of this machine are too many for these IOPS if records have keys, since each commits to its own journal; set millrace.shards={shards}, or raise the IOPS"
            )
        } else {
            format!("the IOPS suffice for the {cores} shards of this machine")
        };
        json!(["shards", shards, "at most", note])
    }

    pub(super) fn table(&self, cores: u32) -> Table {
        let rate = |name: &str, bytes: u64, note: &str| -> Value {
            json!([name, (bytes as f64 / 1e5).round() / 10.0, "MB/s", note])
        };
        let budget_note = if self.write_budget().is_some() {
            "leave millrace.disk.writes.per.second unset; on a shared volume, set it to this less what the others need"
        } else {
            "leave millrace.disk.writes.per.second unset; this disk has too few operations to share"
        };
        let rows = [
            rate("write bandwidth", self.write_bytes, "sequential"),
            rate(
                "read bandwidth",
                self.read_bytes,
                "sequential; for consumers of old records",
            ),
            json!(["write IOPS", self.writes, "1/s", "random, 4 KiB"]),
            json!(["read IOPS", self.reads, "1/s", "random, 4 KiB"]),
            json!([
                "sync latency p50",
                self.sync_ms(50),
                "ms",
                "a durable produce waits at least this long"
            ]),
            json!([
                "sync latency p99",
                self.sync_ms(99),
                "ms",
                "on the idle disk"
            ]),
            rate(
                "large batches",
                self.write_bytes,
                "expect up to this from 64 KiB a batch, for all replicas on this disk together",
            ),
            rate(
                "default batches",
                self.default_batch_bytes(),
                "the estimate for 16 KiB a batch; those for which the IOPS do not suffice are written twice",
            ),
            rate(
                "small batches",
                self.write_bytes / 2,
                "the estimate for less than 8 KiB a batch, which is written twice; raise linger.ms",
            ),
            json!(["write budget", self.write_budget(), "1/s", budget_note]),
            self.shards_row(cores),
        ];
        Table::new(&["figure", "value", "unit", "note"], rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(megabytes: u64, writes: u64) -> Measurement {
        Measurement {
            write_bytes: megabytes * 1_000_000,
            writes,
            ..Measurement::default()
        }
    }

    #[test]
    fn default_batches_get_between_half_and_all_of_the_bandwidth() {
        let megabytes = |writes| disk(125, writes).default_batch_bytes() / 1_000_000;
        assert_eq!([100, 3000, 34_000].map(megabytes), [62, 83, 125]);
    }

    #[test]
    fn a_machine_with_more_cores_than_the_iops_cover_is_given_a_setting() {
        let row = |cores| disk(125, 3000).shards_row(cores).to_string();
        assert!(row(32).contains("set millrace.shards=6,"));
        assert!(row(6).contains("suffice"));
    }

    #[test]
    fn a_budget_is_valid_and_leaves_room() {
        assert_eq!(disk(125, 3000).write_budget(), Some(2400));
        assert_eq!(disk(125, 120).write_budget(), None);
    }
}
