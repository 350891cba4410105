//! Metrics of the memory limit and its uses. Pure.

use crate::metrics::exposition::Exposition;
use crate::metrics::series::Scrape;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    let usage = &scrape.process.memory;
    out.one(
        "millrace_memory_limit_bytes",
        "The value of millrace.memory.bytes.",
        scrape.settings.limits.memory_bytes as f64,
    );
    out.one(
        "millrace_memory_pressure",
        "Memory pressure: 1 when caches and responses are reduced, 2 when new state is refused, otherwise 0.",
        f64::from(scrape.process.memory_pressure as u8),
    );
    let uses = [
        ("tail", usage.tail.saturating_sub(usage.unwritten)),
        ("unwritten", usage.unwritten),
        ("buffers", usage.buffers),
        ("idle", usage.idle),
        ("heap", usage.heap),
        ("other", usage.other()),
    ];
    out.many(
        "millrace_memory_bytes",
        "Memory by use, in bytes.",
        |family| {
            for (name, bytes) in uses {
                family.add(&[("use", &name)], bytes as f64);
            }
        },
    );
}
