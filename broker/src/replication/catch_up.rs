//! Which fetches of the replicas outside the ISR are background work, and when they may run. Pure.
//!
//! Only what reduces a replica's lag counts. It keeps up with its producers at full speed, so it finishes at any share of
//! the disk.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::partition_id::PartitionId;

/// One response has no more background work than the disk allows in this time, and one partition's more.
const BURST: Duration = Duration::from_millis(10);

/// The lagging replicas of one fetcher.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    replicas: BTreeMap<PartitionId, Lag>,
    /// The next turn on the disk.
    pub(super) due: Duration,
}

/// In offsets.
#[derive(Debug)]
struct Lag {
    lowest: i64,
    /// The last response has reached a new lowest lag.
    is_falling: bool,
}

/// What a replica has received in one response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received {
    pub(super) bytes: usize,
    pub(super) offsets: i64,
    /// From the end of these records to the leader's high watermark.
    pub(super) lag: i64,
}

impl CatchUp {
    /// Returns how many of the bytes are background work.
    pub(super) fn received(&mut self, id: PartitionId, received: Received) -> usize {
        let Received {
            bytes,
            offsets,
            lag,
        } = received;
        let lowest = self
            .replicas
            .remove(&id)
            .map_or(i64::MAX, |before| before.lowest);
        if lag <= 0 || offsets <= 0 {
            return 0;
        }
        self.replicas.insert(
            id,
            Lag {
                lowest: lowest.min(lag),
                is_falling: lag < lowest,
            },
        );
        let gained = (lowest - lag).clamp(0, offsets);
        usize::try_from(bytes as i128 * i128::from(gained) / i128::from(offsets)).unwrap_or(bytes)
    }

    pub(super) fn forget(&mut self, id: PartitionId) {
        self.replicas.remove(&id);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.replicas.is_empty()
    }

    /// Whether the replica's next fetch is background work.
    pub(super) fn is_background(&self, id: PartitionId) -> bool {
        self.replicas.get(&id).is_some_and(|lag| lag.is_falling)
    }

    /// Whether a request that has `bytes` of background work may take another partition.
    pub(super) fn admits(&self, bytes: usize, bytes_per_second: f64, now: Duration) -> bool {
        now >= self.due && bytes as f64 <= bytes_per_second * BURST.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::*;

    #[test]
    fn only_what_reduces_the_lag_is_background_work() {
        let (mut catch_up, id) = (CatchUp::default(), PartitionId::new(Uuid::default(), 0));
        let steps = [900, 800, 775, 950, 850, 750, 0].map(|lag| {
            let bytes = catch_up.received(
                id,
                Received {
                    bytes: 1_000,
                    offsets: 100,
                    lag,
                },
            );
            (bytes, catch_up.is_background(id))
        });
        let expected = [
            (1_000, true),
            (1_000, true),
            (250, true),
            (0, false),
            (0, false),
            (250, true),
            (0, false),
        ];
        assert_eq!(steps, expected);
        assert!(catch_up.is_empty());
    }

    #[test]
    fn one_partition_is_fetched_in_each_turn_at_any_rate() {
        let due = Duration::from_secs(1);
        let catch_up = CatchUp {
            due,
            ..CatchUp::default()
        };
        assert!(!catch_up.admits(0, 1e9, Duration::ZERO));
        assert!(catch_up.admits(0, 1.0, due));
        assert!(!catch_up.admits(1 << 20, 50e6, due));
        assert!(catch_up.admits(1 << 20, 500e6, due));
    }
}
