//! The resource usage of this process; 0 for values that the system does not report. Shell.

use std::fs;

use crate::memory::{self, Pressure, Usage};
use crate::proc_text::{TaskStat, kib_as_bytes, number};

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
        let stat = TaskStat::parse(&stat).unwrap_or_default();
        Self {
            cpu_seconds: stat.user_seconds + stat.system_seconds,
            descriptors: fs::read_dir("/proc/self/fd").map_or(0, Iterator::count) as f64,
            descriptors_max: runtime::ring::descriptors_max() as f64,
            resident_bytes: kib_as_bytes(&status, "VmRSS").unwrap_or(0) as f64,
            memory_bytes: memory::bytes().unwrap_or(0) as f64,
            memory: memory::usage(),
            memory_pressure: memory::pressure(),
            read_bytes: number(&io, "read_bytes").unwrap_or(0) as f64,
            written_bytes: number(&io, "write_bytes").unwrap_or(0) as f64,
        }
    }
}
