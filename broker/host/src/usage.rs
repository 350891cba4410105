//! The resource usage of this process; 0 for values that the system does not report. Shell.

use std::fs;

use crate::memory::{self, Pressure, Usage};

/// `USER_HZ`, the same on every machine that Linux runs on today.
const TICKS_PER_SECOND: f64 = 100.0;

#[derive(Debug)]
pub struct ProcessUsage {
    pub cpu_seconds: f64,
    pub descriptors: f64,
    pub descriptors_max: f64,
    pub resident_bytes: f64,
    /// The memory limit of the process.
    pub memory_bytes: f64,
    pub memory: Usage,
    pub memory_pressure: Pressure,
    pub read_bytes: f64,
    pub written_bytes: f64,
}

impl ProcessUsage {
    pub fn read() -> Self {
        let [stat, status, io] = ["stat", "status", "io"]
            .map(|file| fs::read_to_string(format!("/proc/self/{file}")).unwrap_or_default());
        let field = |text: &str, name| {
            text.lines()
                .find_map(|line| {
                    line.strip_prefix(name)?
                        .split_whitespace()
                        .next()?
                        .parse()
                        .ok()
                })
                .unwrap_or(0.0)
        };
        let user_and_system = stat
            .rsplit(')')
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .skip(11)
            .take(2);
        Self {
            cpu_seconds: user_and_system
                .filter_map(|ticks| ticks.parse::<f64>().ok())
                .sum::<f64>()
                / TICKS_PER_SECOND,
            descriptors: fs::read_dir("/proc/self/fd").map_or(0, Iterator::count) as f64,
            descriptors_max: runtime::ring::descriptors_max() as f64,
            resident_bytes: field(&status, "VmRSS:") * 1024.0,
            memory_bytes: memory::bytes().unwrap_or(0) as f64,
            memory: memory::usage(),
            memory_pressure: memory::pressure(),
            read_bytes: field(&io, "read_bytes:"),
            written_bytes: field(&io, "write_bytes:"),
        }
    }
}
