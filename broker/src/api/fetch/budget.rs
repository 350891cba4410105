//! Divides the `max_bytes` of a fetch among its partitions, in serving order. Pure.

/// How much one read may return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Limit {
    pub(super) bytes: usize,
    /// The response has no records yet, so one batch is returned whatever its size (KIP-74).
    pub(super) min_one_batch: bool,
}

impl Limit {
    pub(super) const NOTHING: Self = Self {
        bytes: 0,
        min_one_batch: false,
    };
}

/// What is left of `max_bytes`.
#[derive(Debug)]
pub(super) struct Budget {
    bytes_max: usize,
    spent: usize,
}

impl Budget {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            spent: 0,
        }
    }

    /// The limit for the next partition, whose `partition_max_bytes` is `partition_max`.
    pub(super) fn limit(&self, partition_max: usize) -> Limit {
        Limit {
            bytes: self.bytes_max.saturating_sub(self.spent).min(partition_max),
            min_one_batch: self.spent == 0,
        }
    }

    /// Spends the bytes of records that have been read. Returns false, and spends nothing, if they do not fit.
    pub(super) fn admit(&mut self, bytes: usize, partition_max: usize) -> bool {
        let limit = self.limit(partition_max);
        let fits = limit.min_one_batch || bytes <= limit.bytes;
        if fits {
            self.spent += bytes;
        }
        fits
    }

    /// Spends the budget on a read from the disk of up to `bytes`. Returns its limit, or `None` if there is no room.
    pub(super) fn grant(&mut self, bytes: usize, partition_max: usize) -> Option<Limit> {
        let limit = self.limit(partition_max.min(bytes.max(1)));
        if limit.bytes == 0 && !limit.min_one_batch {
            return None;
        }
        self.spent += limit.bytes.max(1);
        Some(limit)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_the_first_records_may_exceed_the_limits() {
        let mut budget = Budget::new(100);
        assert!(budget.admit(0, 10));
        assert!(budget.admit(60, 10));
        assert!(!budget.admit(11, 10), "above partition_max_bytes");
        assert!(!budget.admit(41, 100), "above max_bytes");
        assert!(budget.admit(40, 100));
    }

    #[test]
    fn disk_reads_get_what_earlier_partitions_have_left() {
        let mut budget = Budget::new(100);
        assert!(budget.admit(30, 50));
        let mut grant = |bytes| budget.grant(bytes, 50).map(|limit| limit.bytes);
        assert_eq!(grant(10), Some(10));
        assert_eq!(grant(1_000), Some(50));
        assert_eq!(grant(1_000), Some(10));
        assert_eq!(grant(1_000), None);
    }

    #[test]
    fn without_any_budget_one_partition_reads_one_batch() {
        let mut budget = Budget::new(0);
        assert!(budget.grant(500, 0).unwrap().min_one_batch);
        assert_eq!(budget.grant(500, 500), None);
    }

    proptest! {
        #[test]
        fn grants_stay_within_max_bytes(
            bytes_max in 0..5_000_usize,
            partitions in prop::collection::vec((0..2_000_usize, 0..1_000_usize), 1..30),
        ) {
            let mut budget = Budget::new(bytes_max);
            let grant = |(bytes, partition_max)| budget.grant(bytes, partition_max);
            let limits: Vec<Limit> = partitions.into_iter().filter_map(grant).collect();
            prop_assert!(limits.iter().map(|limit| limit.bytes).sum::<usize>() <= bytes_max);
            prop_assert_eq!(limits.iter().filter(|limit| limit.min_one_batch).count(), 1);
        }
    }
}
