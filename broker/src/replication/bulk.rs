//! Decides which of a leader's two fetchers follows a partition. Pure.
//!
//! A fetcher has one request in flight, and writes the response before it sends the next. So a light producer or an offset
//! commit would wait for up to two large responses of another partition.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::partition_id::PartitionId;

/// A partition returns to the ordinary fetcher after this time without a large response.
const QUIET_TIME: Duration = Duration::from_secs(10);
/// The wait of both fetchers while partitions can move between them, because a partition cannot join a request in flight.
const BULK_WAIT_MS_MAX: i32 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Ordinary,
    Bulk,
}

impl Kind {
    pub(super) fn other(self) -> Self {
        match self {
            Self::Ordinary => Self::Bulk,
            Self::Bulk => Self::Ordinary,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum BulkState {
    #[default]
    Unused,
    Wanted,
    Connected,
}

impl BulkState {
    pub(super) fn wait_ms_max(self) -> i32 {
        match self {
            Self::Unused | Self::Wanted => i32::MAX,
            Self::Connected => BULK_WAIT_MS_MAX,
        }
    }
}

/// The partitions of one fetcher that have had a large response.
#[derive(Debug, Default)]
pub(super) struct BulkPartitions {
    last_large: BTreeMap<PartitionId, Duration>,
}

impl BulkPartitions {
    pub(super) fn note(&mut self, id: PartitionId, now: Duration) {
        self.last_large.insert(id, now);
    }

    pub(super) fn remove(&mut self, id: PartitionId) {
        self.last_large.remove(&id);
    }

    /// The partitions that belong to the other fetcher. `followed` is the number that this one has.
    pub(super) fn misplaced(
        &mut self,
        kind: Kind,
        followed: usize,
        now: Duration,
    ) -> Vec<PartitionId> {
        if self.last_large.is_empty() {
            return Vec::new();
        }
        let is_quiet = |last_large: &Duration| now >= *last_large + QUIET_TIME;
        if kind == Kind::Bulk {
            let quiet = self.last_large.iter().filter(|(_, at)| is_quiet(at));
            return quiet.map(|(id, _)| *id).collect();
        }
        self.last_large.retain(|_, at| !is_quiet(at));
        let delays_others = followed > self.last_large.len();
        if delays_others {
            self.last_large.keys().copied().collect()
        } else {
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_leaves_while_it_would_delay_others_and_returns_when_it_is_quiet() {
        let (mut bulk, id, now) = (
            BulkPartitions::default(),
            PartitionId::default(),
            Duration::ZERO,
        );
        bulk.note(id, now);
        assert_eq!(bulk.misplaced(Kind::Ordinary, 1, now), []);
        assert_eq!(bulk.misplaced(Kind::Ordinary, 2, now), [id]);
        assert_eq!(bulk.misplaced(Kind::Bulk, 1, now), []);
        assert_eq!(bulk.misplaced(Kind::Bulk, 1, QUIET_TIME), [id]);
        assert_eq!(bulk.misplaced(Kind::Ordinary, 2, QUIET_TIME), []);
    }
}
