//! Defaults that scale with the memory available to the process and with its shards, so that a
//! 300 MB container uses less than a machine with 64 cores and 256 GB. Pure.

use super::layers::{Given, Layer, Layers};
use super::problem::Origin;
use super::table;

const MIB: u64 = 1 << 20;

/// Each entry has a setting, the divisor of the available memory that it may use, and its minimum.
/// The table defaults apply from 4 GiB of memory, or from 24 GiB for the largest.
const MEMORY_SHARES: [(&str, u64, u64); 7] = [
    ("millrace.remote.memory.bytes", 32, MIB),
    ("millrace.tail.bytes", 16, MIB),
    ("millrace.tail.bytes.max", 8, MIB),
    ("millrace.request.memory.bytes", 16, MIB),
    ("millrace.decompressed.bytes.max", 8, MIB),
    ("log.cleaner.dedupe.buffer.size", 16, MIB),
    ("fetch.max.bytes", 64, MIB),
];

/// Each entry has a setting that is divided among the shards, what each shard should get, and the
/// divisor of the available memory that limits the total. These exceed the table defaults from 9
/// shards on.
const SHARD_SHARES: [(&str, u64, u64); 5] = [
    ("millrace.tail.bytes", 32 * MIB, 16),
    ("millrace.tail.bytes.max", 384 * MIB, 8),
    ("millrace.request.memory.bytes", 32 * MIB, 16),
    // Each cleaner thread serves 8 shards. A smaller part would cost more rounds, and each rewrites the log.
    ("log.cleaner.dedupe.buffer.size", 16 * MIB, 16),
    ("max.incremental.fetch.session.cache.slots", 125, 2 * MIB),
];

/// Adds the defaults that are smaller than those of the table.
pub(crate) fn add_defaults(layers: &mut Layers, memory_bytes: u64) {
    for (name, divisor, min) in MEMORY_SHARES {
        let bytes = (memory_bytes / divisor).max(min);
        if table_default(name).is_some_and(|default| bytes < default) {
            add_default(layers, name, bytes, memory_bytes);
        }
    }
}

/// Adds the defaults that are larger than those of the table. Returns whether there are any.
pub(crate) fn add_shard_defaults(layers: &mut Layers, memory_bytes: u64, shards: u32) -> bool {
    let tail_max = layers.given("millrace.tail.bytes.max");
    let has_tail_max = tail_max.iter().any(|given| given.layer != Layer::Machine);
    let mut has_added = false;
    for (name, per_shard, divisor) in SHARD_SHARES {
        if name == "millrace.tail.bytes" && has_tail_max {
            continue; // a larger tail would override the configured maximum
        }
        let total = (per_shard * u64::from(shards)).min(memory_bytes / divisor);
        if table_default(name).is_some_and(|default| total > default) {
            add_default(layers, name, total, memory_bytes);
            has_added = true;
        }
    }
    has_added
}

fn table_default(name: &str) -> Option<u64> {
    table::find_broker(name)?.default?.parse().ok()
}

fn add_default(layers: &mut Layers, name: &str, value: u64, memory_bytes: u64) {
    let given = Given {
        layer: Layer::Machine,
        text: value.to_string(),
        origin: Origin::Memory {
            bytes: memory_bytes,
        },
    };
    layers.add(name, given);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The default with 64 shards.
    fn value(memory_bytes: u64, name: &str) -> u64 {
        let mut layers = Layers::default();
        add_defaults(&mut layers, memory_bytes);
        add_shard_defaults(&mut layers, memory_bytes, 64);
        layers.value_of(name).unwrap().text.parse().unwrap()
    }

    #[test]
    fn a_machine_with_memory_has_the_defaults_of_the_table() {
        let mut layers = Layers::default();
        add_defaults(&mut layers, 24 << 30);
        assert!(!add_shard_defaults(&mut layers, 24 << 30, 8));
        assert_eq!(layers.iter().count(), 0);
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
        let mut layers = Layers::default();
        let given = Given {
            layer: Layer::File,
            text: "512MiB".to_owned(),
            origin: Origin::Dynamic,
        };
        layers.add("millrace.tail.bytes.max", given);
        add_shard_defaults(&mut layers, 256 << 30, 64);
        assert!(!layers.is_given("millrace.tail.bytes"));
        assert!(layers.is_given("millrace.request.memory.bytes"));
    }

    #[test]
    fn together_the_defaults_are_less_than_half_of_the_memory() {
        for memory in [128_u64 << 20, 300 << 20, 1 << 30, 8 << 30, 64 << 30] {
            let all: u64 = MEMORY_SHARES
                .iter()
                .map(|(name, ..)| value(memory, name))
                .sum();
            assert!(all < memory / 2, "{all} of {memory}");
        }
        assert_eq!(value(0, "fetch.max.bytes"), 1 << 20);
    }
}
