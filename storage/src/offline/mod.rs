//! Offline verification and repair of a data directory that no broker has open: scans its segments
//! and journals, classifies the findings, and repairs a partition on request.
//!
//! It uses blocking system calls and no ring, so it works where a broker cannot start. The formats
//! and rules are those of `journal`, `log` and `recovery`; `classify` adds the effect of each corrupt
//! file.

mod check;
mod classify;
mod finding;
mod incomplete;
mod inventory;
mod journal;
mod journal_repair;
mod partition_files;
mod repair;
mod rewrite;
mod segment_bytes;
mod segment_walk;

pub use self::check::{PartitionReport, SegmentReport, bytes_of, check_partition};
pub use self::finding::{Effect, Finding};
pub use self::inventory::Listed;
pub use self::journal::{Commit, Entry, JournalCorruption, JournalFile, Journals};
pub use self::journal_repair::JournalRepair;
pub use self::partition_files::{PartitionFiles, partitions_in};
pub use self::repair::{RepairError, RepairOptions, RepairPlan, RepairStep};
pub use self::segment_bytes::SegmentBytes;
pub use self::segment_walk::{Piece, SegmentWalk};
