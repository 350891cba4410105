//! The findings of an offline verification. Pure.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;

/// One problem in one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub file: PathBuf,
    /// The byte position in the file.
    pub position: Option<u64>,
    pub what: String,
    pub effect: Effect,
}

/// The consequence of a finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A normal result of a crash or shutdown, which the next startup handles.
    Harmless,
    /// The file is corrupt, but can be rebuilt from the log.
    Rebuildable,
    /// The partition stays offline, but no record is known to be lost.
    Offline,
    /// The records with these offsets are lost, unless compaction had already removed them.
    Lost(Range<i64>),
}

impl Effect {
    /// Whether the finding needs the operator's attention.
    #[must_use]
    pub fn needs_attention(&self) -> bool {
        *self != Self::Harmless
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harmless => f.write_str("the next start sees to it"),
            Self::Rebuildable => f.write_str("nothing is lost, it can be made again"),
            Self::Offline => f.write_str("out of service until it is repaired"),
            Self::Lost(offsets) if offsets.is_empty() => f.write_str("no record is lost"),
            Self::Lost(offsets) => {
                let first = offsets.start;
                let last = offsets.end - 1;
                write!(f, "records are lost, offsets {first} to {last}")
            }
        }
    }
}
