//! Keeps the process within `millrace.memory.bytes`. `system` reads the kernel's figures, `rules` derives the pressure
//! and the size of the caches from them, and `monitor` is the thread that publishes both. Shell.

mod monitor;
mod rules;
mod system;

pub use mimalloc::MiMalloc as Allocator;
pub use monitor::{ShardUsage, pressure, report, socket_room, start, system_socket_bytes, usage};
pub use rules::{Budgets, Pressure, Usage, shares};
pub use system::{bytes, release_freed};
