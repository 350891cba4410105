//! The token buckets in use, keyed by the quota entity that shares each. Pure but for the lock around the
//! broker-wide instance.
#![expect(
    clippy::disallowed_types,
    reason = "locked when a connection finds its buckets, not when it counts"
)]

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::quota::rate::{Bucket, Rate};

/// Clients choose their own ids, so the number of buckets needs a bound. Beyond it, buckets that no connection uses
/// are dropped with their debts.
const BUCKETS_MAX: usize = 100_000;

/// The buckets that all shards of a broker share.
#[derive(Clone, Debug, Default)]
pub struct SharedBuckets(Arc<Mutex<Buckets>>);

impl SharedBuckets {
    pub fn lock(&self) -> MutexGuard<'_, Buckets> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Default)]
pub struct Buckets {
    /// Keyed by a hash with a random key, so a long name takes no more memory than a short one.
    by_entity: HashMap<u64, Arc<Bucket>>,
    /// Above this number of buckets, the unused ones that are full again are dropped.
    sweep_threshold: usize,
}

impl Buckets {
    pub fn rate(
        &mut self,
        (limit, entity): (f64, impl Hash),
        burst: Duration,
        now: Duration,
    ) -> Rate {
        let buckets = &mut self.by_entity;
        if buckets.len() > self.sweep_threshold {
            let has_room = buckets.len() < BUCKETS_MAX;
            buckets.retain(|_, bucket| {
                Arc::strong_count(bucket) > 1 || (has_room && !bucket.is_full(now))
            });
            self.sweep_threshold = 2 * buckets.len();
        }
        let key = buckets.hasher().hash_one(entity);
        Rate::new(
            Arc::clone(buckets.entry(key).or_default()),
            limit,
            burst,
            now,
        )
    }
}
