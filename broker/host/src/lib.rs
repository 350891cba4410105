//! The operating system's resources, queried and raised once at startup: file descriptors, memory, cores, ports and
//! disks. Also resolves host names. Shell.

mod cgroup;
pub mod child;
pub mod cores;
pub mod cpu;
pub mod directory;
pub mod escape;
pub mod fatal;
pub mod file_system;
pub mod host_name;
pub mod interfaces;
pub mod keepalive;
pub mod liveness;
pub mod log_dir;
pub mod logging;
pub mod memory;
pub mod owner;
pub mod ports;
pub mod proc_text;
pub mod process_metrics;
pub mod random;
pub mod resolver;
mod system;
pub mod systemd;
pub mod threads;
mod topology;
pub mod usage;

pub use system::{
    Resource, grow_descriptor_table, is_clock_synchronized, is_ignored, lower_thread_priority,
    raise, reserve,
};

/// The descriptor limit that the broker requests: connections, and three files for each open partition.
pub const DESCRIPTORS_REQUESTED: u64 = 65_536;
/// The descriptors that a small broker needs for files and, if their number is unlimited, connections.
pub const DESCRIPTORS_MIN: u64 = 4_096;
/// The descriptors reserved for files, in addition to `max.connections`.
pub const DESCRIPTORS_FOR_FILES: u64 = 2_048;
/// Memory that rings and their registered buffers may lock.
pub const LOCKED_MEMORY_REQUESTED: u64 = 64 << 20;
/// The locked memory that the control thread's rings register.
pub const LOCKED_MEMORY_MIN: u64 = 4 << 20;
