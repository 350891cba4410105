//! Defaults that scale with the memory available to the process, so that a 300 MB container uses
//! less than a 64 GB machine. Pure.

use super::layers::{Given, Layer, Layers};
use super::problem::Origin;
use super::table;

/// Each entry has a setting, the divisor of the available memory that it may use, and its minimum.
/// The table defaults apply from 4 GiB of memory, or from 24 GiB for the largest.
const MEMORY_SHARES: [(&str, u64, u64); 7] = [
    ("millrace.remote.memory.bytes", 32, 1 << 20),
    ("millrace.tail.bytes", 16, 1 << 20),
    ("millrace.tail.bytes.max", 8, 1 << 20),
    ("millrace.request.memory.bytes", 16, 1 << 20),
    ("millrace.decompressed.bytes.max", 8, 1 << 20),
    ("log.cleaner.dedupe.buffer.size", 16, 1 << 20),
    ("fetch.max.bytes", 64, 1 << 20),
];

/// Adds the defaults that are smaller than those of the table.
pub(crate) fn add_defaults(layers: &mut Layers, memory_bytes: u64) {
    for (name, divisor, min) in MEMORY_SHARES {
        let table_default = table::find_broker(name).and_then(|row| row.default);
        let default = table_default.and_then(|text| text.parse::<u64>().ok());
        let bytes = (memory_bytes / divisor).max(min);
        if default.is_some_and(|default| bytes < default) {
            let layer = Layer::Machine;
            let text = bytes.to_string();
            let origin = Origin::Memory {
                bytes: memory_bytes,
            };
            layers.add(
                name,
                Given {
                    layer,
                    text,
                    origin,
                },
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(memory_bytes: u64, name: &str) -> u64 {
        let mut layers = Layers::default();
        add_defaults(&mut layers, memory_bytes);
        layers.value_of(name).unwrap().text.parse().unwrap()
    }

    #[test]
    fn a_machine_with_memory_has_the_defaults_of_the_table() {
        let mut layers = Layers::default();
        add_defaults(&mut layers, 24 << 30);
        assert_eq!(layers.iter().count(), 0);
    }

    #[test]
    fn together_the_defaults_are_less_than_half_of_a_small_memory() {
        for memory in [128_u64 << 20, 300 << 20, 1 << 30] {
            let all: u64 = MEMORY_SHARES
                .iter()
                .map(|(name, ..)| value(memory, name))
                .sum();
            assert!(all < memory / 2, "{all} of {memory}");
        }
        assert_eq!(value(0, "fetch.max.bytes"), 1 << 20);
    }
}
