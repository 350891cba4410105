//! What the machine allows this process, asked and raised once at the start: descriptors, memory,
//! cores, ports, disk; and names, its own and other nodes'. Shell.

pub(crate) mod child;
pub(crate) mod cores;
pub(crate) mod directory;
pub(crate) mod fatal;
pub(crate) mod file_system;
pub(crate) mod host_name;
pub(crate) mod log_dir;
pub(crate) mod memory;
pub(crate) mod ports;
pub(crate) mod resolver;
mod system;
pub(crate) mod systemd;
pub(crate) mod usage;

pub(crate) use system::{
    Resource, give_way, is_clock_set, is_ignored, pin_to_core, raise, reserve, thread_time,
    work_in_batches,
};

/// Descriptors that the broker asks for: connections, and three files for each open partition.
pub(crate) const DESCRIPTORS_WANTED: u64 = 65_536;
/// Files, and connections where they are not bounded, that a broker needs for modest use.
pub(crate) const DESCRIPTORS_LEAST: u64 = 4_096;
/// Descriptors kept for files beside the connections that are allowed.
pub(crate) const DESCRIPTORS_OF_FILES: u64 = 2_048;
/// Memory that rings and their registered buffers may lock.
pub(crate) const LOCKED_MEMORY_WANTED: u64 = 64 << 20;
/// What the control thread's rings register.
pub(crate) const LOCKED_MEMORY_LEAST: u64 = 4 << 20;
