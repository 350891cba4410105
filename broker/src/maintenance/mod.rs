//! Background maintenance of logs: retention, compaction, scrubbing and checkpoints. Each shard checks its partitions
//! in turn, and low-priority threads do the long-running work. Shell.

pub(crate) mod background;
pub(crate) mod cleaner;
pub(crate) mod compaction;
mod compaction_space;
pub(crate) mod high_watermarks;
pub(crate) mod producer_expiration;
pub(crate) mod reopen;
pub(crate) mod retention;
pub(crate) mod scrub;
pub(crate) mod scrubber;
pub(crate) mod tombstones;
pub(crate) mod wall_clock;
