//! The log on a real directory, through the ring.

#![expect(clippy::unwrap_used, reason = "what fails here fails the test")]

mod basics;
mod child;
mod compaction;
mod confirmation;
mod crash;
mod failing;
mod faults;
mod following;
mod foreign;
mod format_document;
mod full_disk;
mod harness;
mod idempotence;
mod interleavings;
mod limits;
mod lost_directory;
mod model;
mod offline_partitions;
mod old_records;
mod other_readers;
mod producer_limit;
mod recovery_threads;
mod relaxed;
mod repair;
mod retention;
mod scrub;
mod start_offset;
mod tail_memory;
mod tiered;
mod transactions;
mod truncation;
mod write_budget;
