//! The memory limit, and the defaults that scale with it and with the shards, so that a 300 MB
//! container uses less than a machine with 64 cores and 256 GB. Pure.
//!
//! The idle pool, unwritten records, segment scans and recovery follow `millrace.tail.bytes`.

use super::layers::{Given, Layer, Layers};
use super::problem::Origin;
use super::setting::parse_integer;
use super::table;

const MIB: u64 = 1 << 20;

const LIMIT: &str = "millrace.memory.bytes";
const LIMIT_MIN: u64 = 64 * MIB;
/// Applies if the limit is not configured and the system does not report its memory.
pub(crate) const UNKNOWN_LIMIT: u64 = 1 << 40;
/// The default limit leaves the system's memory divided by this for socket buffers, the page cache
/// and the program's code.
const KERNEL_DIVISOR: u64 = 4;

/// Each entry has a setting, the divisor of the limit that it may use, and its minimum.
/// The table defaults apply from a limit of 3 GiB, or of 12 GiB for the largest.
const MEMORY_SHARES: [(&str, u64, u64); 7] = [
    ("millrace.remote.memory.bytes", 24, MIB),
    ("millrace.tail.bytes", 12, MIB),
    ("millrace.tail.bytes.max", 4, MIB),
    ("millrace.request.memory.bytes", 12, MIB),
    ("millrace.decompressed.bytes.max", 6, MIB),
    ("log.cleaner.dedupe.buffer.size", 12, MIB),
    ("fetch.max.bytes", 48, MIB),
];

/// Each entry has a setting that is divided among the shards, what each shard should get, and the
/// divisor of the limit that bounds the total. These exceed the table defaults from 9 shards on.
const SHARD_SHARES: [(&str, u64, u64); 5] = [
    ("millrace.tail.bytes", 32 * MIB, 12),
    ("millrace.tail.bytes.max", 384 * MIB, 4),
    ("millrace.request.memory.bytes", 32 * MIB, 12),
    // Each cleaner thread serves 8 shards. A smaller part would cost more rounds, and each rewrites the log.
    ("log.cleaner.dedupe.buffer.size", 16 * MIB, 12),
    (
        "max.incremental.fetch.session.cache.slots",
        125,
        3 * MIB / 2,
    ),
];

/// The memory that a dedicated controller needs for each partition of the cluster: its metadata, and room for a change
/// of all partitions at once, as when a broker restarts.
const CONTROLLER_PARTITION_BYTES: u64 = 4 << 10;
/// The same for a node that may also have an open replica of each partition, within half of its memory.
const BROKER_PARTITION_BYTES: u64 = 32 << 10;

/// The source of the defaults.
pub(crate) struct Defaults {
    limit: u64,
    /// The configured limit, or else the system's memory.
    origin_bytes: u64,
}

impl Defaults {
    /// Adds the limit, and the defaults that are smaller than those of the table. Returns `None` if
    /// there is no limit.
    pub(crate) fn add(layers: &mut Layers, system_bytes: Option<u64>) -> Option<Self> {
        let configured = limit(layers);
        let origin_bytes = configured.or(system_bytes)?;
        let share = (origin_bytes - origin_bytes / KERNEL_DIVISOR).max(LIMIT_MIN);
        let limit = configured.unwrap_or(share);
        let defaults = Self {
            limit,
            origin_bytes,
        };
        if configured.is_none() {
            defaults.add_one(layers, LIMIT, limit);
        }
        for (name, divisor, min) in MEMORY_SHARES {
            let bytes = (limit / divisor).max(min);
            if table_default(name).is_some_and(|default| bytes < default) {
                defaults.add_one(layers, name, bytes);
            }
        }
        Some(defaults)
    }

    /// Adds the defaults that are larger than those of the table. Returns whether there are any.
    pub(crate) fn add_for_shards(&self, layers: &mut Layers, shards: u32) -> bool {
        let has_tail_max = is_configured(layers, "millrace.tail.bytes.max");
        let mut has_added = false;
        for (name, per_shard, divisor) in SHARD_SHARES {
            if name == "millrace.tail.bytes" && has_tail_max {
                continue; // a larger tail would override the configured maximum
            }
            let total = (per_shard * u64::from(shards)).min(self.limit / divisor);
            if table_default(name).is_some_and(|default| total > default) {
                self.add_one(layers, name, total);
                has_added = true;
            }
        }
        has_added
    }

    /// Lowers the default of `millrace.partitions.max` to what this node has memory for. Returns whether it did.
    pub(crate) fn add_partitions_max(&self, layers: &mut Layers, has_broker: bool) -> bool {
        const NAME: &str = "millrace.partitions.max";
        let partition_bytes = if has_broker {
            BROKER_PARTITION_BYTES
        } else {
            CONTROLLER_PARTITION_BYTES
        };
        let partitions = (self.limit / partition_bytes).max(1);
        let is_lower = table_default(NAME).is_some_and(|default| partitions < default);
        if is_lower {
            self.add_one(layers, NAME, partitions);
        }
        is_lower
    }

    fn add_one(&self, layers: &mut Layers, name: &str, value: u64) {
        let given = Given {
            layer: Layer::Machine,
            text: value.to_string(),
            origin: Origin::Memory {
                bytes: self.origin_bytes,
            },
        };
        layers.add(name, given);
    }
}

pub(crate) fn limit(layers: &Layers) -> Option<u64> {
    let row = table::find_broker(LIMIT)?;
    let mut values = layers.given(LIMIT).iter();
    values.find_map(|given| u64::try_from(parse_integer(row, given.text.trim())?).ok())
}

pub(crate) fn is_configured(layers: &Layers, name: &str) -> bool {
    let mut values = layers.given(name).iter();
    values.any(|given| given.layer != Layer::Machine)
}

fn table_default(name: &str) -> Option<u64> {
    table::find_broker(name)?.default?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configured(name: &str, text: &str) -> Layers {
        let mut layers = Layers::default();
        let given = Given {
            layer: Layer::File,
            text: text.to_owned(),
            origin: Origin::Dynamic,
        };
        layers.add(name, given);
        layers
    }

    /// The default with 64 shards.
    fn value(memory_bytes: u64, name: &str) -> u64 {
        let mut layers = Layers::default();
        let defaults = Defaults::add(&mut layers, Some(memory_bytes)).unwrap();
        defaults.add_for_shards(&mut layers, 64);
        layers.value_of(name).unwrap().text.parse().unwrap()
    }

    #[test]
    fn a_machine_with_memory_has_the_defaults_of_the_table() {
        let mut layers = Layers::default();
        let defaults = Defaults::add(&mut layers, Some(24 << 30)).unwrap();
        assert!(!defaults.add_for_shards(&mut layers, 8));
        assert_eq!(layers.iter().count(), 1);
        assert_eq!(limit(&layers), Some(18 << 30));
    }

    #[test]
    fn totals_grow_with_the_shards_as_far_as_the_memory_allows() {
        for (name, per_shard, _) in SHARD_SHARES {
            assert_eq!(value(256 << 30, name), 64 * per_shard, "{name}");
        }
        assert_eq!(value(16 << 30, "millrace.tail.bytes"), 1 << 30);
        let sessions = "max.incremental.fetch.session.cache.slots";
        assert_eq!(value(300 << 20, sessions), 1000);
    }

    #[test]
    fn the_tail_does_not_grow_with_the_shards_if_its_maximum_is_configured() {
        let mut layers = configured("millrace.tail.bytes.max", "512MiB");
        let defaults = Defaults::add(&mut layers, Some(256 << 30)).unwrap();
        defaults.add_for_shards(&mut layers, 64);
        assert!(!layers.is_given("millrace.tail.bytes"));
        assert!(layers.is_given("millrace.request.memory.bytes"));
    }

    #[test]
    fn together_the_defaults_leave_a_quarter_of_the_limit() {
        for memory in [128_u64 << 20, 300 << 20, 1 << 30, 8 << 30, 64 << 30] {
            let all: u64 = MEMORY_SHARES
                .iter()
                .map(|(name, ..)| value(memory, name))
                .sum();
            assert!(all < value(memory, LIMIT) / 4 * 3, "{all} of {memory}");
        }
        assert_eq!(value(0, LIMIT), LIMIT_MIN);
    }

    #[test]
    fn the_defaults_follow_a_configured_limit() {
        let mut layers = configured(LIMIT, "384MiB");
        Defaults::add(&mut layers, Some(256 << 30));
        let tail = layers.value_of("millrace.tail.bytes").unwrap();
        assert_eq!(tail.text, (32 * MIB).to_string());
    }
}
