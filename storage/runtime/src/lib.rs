//! The runtime of the broker and the load generator: a per-thread io_uring driver for files and
//! sockets, a task scheduler, timers, the clock, and pooled memory.

pub mod clock;
pub mod event;
pub mod extent;
pub mod heap;
pub mod histogram;
pub mod prefetch;
pub mod ring;
pub mod tasks;
pub mod thread_pool;
pub mod thread_times;
pub mod timeline;
mod timers;
pub mod watermark;
