//! The background activities of a replica, and which of them waits for which. Pure.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaActivity {
    Compaction,
    Retention,
    Tiering,
    DirectoryMove,
    ShardMove,
    /// It has a fault, a corrupt segment or a former directory.
    Healing,
    /// It may have lost records while its broker was down.
    Recovery,
    /// Its high watermark checkpoint does not reflect a truncation yet.
    Truncation,
    /// It keeps tombstones for a follower outside the ISR.
    KeepingTombstones,
    /// A share group has locks on its records.
    Sharing,
}

impl ReplicaActivity {
    /// Whether this activity must not begin while `running` lasts.
    pub(super) fn waits_for(self, running: Self) -> bool {
        use ReplicaActivity::{
            Compaction, DirectoryMove, Healing, KeepingTombstones, Recovery, Retention, ShardMove,
            Sharing, Tiering, Truncation,
        };
        match self {
            // A swap of segments would restart a move's copy.
            Compaction => matches!(running, Compaction | Retention | DirectoryMove),
            // It would delete the input of the round. On a full disk it ends the wait.
            Retention => running == Compaction,
            Tiering => running == Tiering,
            // The state of every activity is in the memory of its shard.
            ShardMove => true,
            // Faults and requests begin these, and cannot wait.
            DirectoryMove | Healing | Recovery | Truncation | KeepingTombstones | Sharing => false,
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Compaction => "it is being compacted",
            Self::Retention => "retention is deleting its segments",
            Self::Tiering => "tiered storage is working on it",
            Self::DirectoryMove => "its log directory is changing",
            Self::ShardMove => "it is moving to another shard",
            Self::Healing | Self::Recovery => "it is being repaired",
            Self::Truncation => "it is being truncated",
            Self::KeepingTombstones => "it keeps tombstones for a follower",
            Self::Sharing => "a share group consumes it",
        }
    }
}
