//! How old and damaged data goes: each shard looks at its partitions in turn, threads of low priority do the long work. Shell.

pub(crate) mod background;
pub(crate) mod cleaner;
pub(crate) mod compaction;
pub(crate) mod high_watermarks;
pub(crate) mod reopen;
pub(crate) mod retention;
pub(crate) mod scrub;
pub(crate) mod scrubber;
pub(crate) mod tombstones;
pub(crate) mod wall_clock;
