//! The operating system's resources, queried and raised once at startup: file descriptors, memory, cores, ports and
//! disks. Also resolves host names. Shell.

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
    Resource, is_clock_synchronized, is_ignored, lower_thread_priority, pin_to_core, raise,
    reserve, set_batch_scheduling, thread_time,
};

/// The descriptor limit that the broker requests: connections, and three files for each open partition.
pub(crate) const DESCRIPTORS_WANTED: u64 = 65_536;
/// The descriptors that a small broker needs for files and, if their number is unlimited, connections.
pub(crate) const DESCRIPTORS_MIN: u64 = 4_096;
/// The descriptors reserved for files, in addition to `max.connections`.
pub(crate) const DESCRIPTORS_OF_FILES: u64 = 2_048;
/// Memory that rings and their registered buffers may lock.
pub(crate) const LOCKED_MEMORY_WANTED: u64 = 64 << 20;
/// The locked memory that the control thread's rings register.
pub(crate) const LOCKED_MEMORY_MIN: u64 = 4 << 20;
