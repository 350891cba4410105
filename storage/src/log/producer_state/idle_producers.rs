//! Expires the producers of a log, and keeps them within the log's limit and that of its store. Shell; `eviction` selects
//! them.

use std::cell::RefMut;

use protocol::records::BatchHeader;
use runtime::clock;

use crate::log::Log;
use crate::log::producer_state::eviction::{
    EVICTED_ONE_IN, LastWrite, idle_before, newest_to_evict,
};
use crate::log::producer_state::producers::{Arrival, Expiry, Producers};

/// The batches that were in flight behind a refused one arrive much sooner.
const REFUSAL_SECONDS: i64 = 60;
/// The settings from which the limits follow.
const LOG_LIMIT: &str = "millrace.producers.max";
const STORE_LIMIT: &str = "millrace.memory.bytes";

/// The clock by which producers age.
#[inline]
pub(crate) fn current_second() -> i64 {
    (clock::latest_nanos() / 1_000_000_000).cast_signed()
}

impl Arrival {
    /// Of a batch that this broker appends now as the leader.
    #[inline]
    pub(crate) fn admitted() -> Self {
        Self {
            second: current_second(),
            is_admitted: true,
        }
    }

    /// Of a batch that a follower appends now, so long after its producer has written it.
    #[inline]
    pub(crate) fn copied(age_seconds: i64) -> Self {
        Self {
            second: current_second() - age_seconds,
            is_admitted: false,
        }
    }
}

impl Log {
    /// Removes the producers that have not written for `producer.id.expiration.ms` and have no open
    /// transaction.
    pub fn expire_producers(&self, now_ms: i64) {
        self.producers_mut().expire(Expiry {
            now_ms,
            expiration_ms: self.config.get().producer_expiration_ms,
        });
    }

    pub fn producers_count(&self) -> usize {
        self.state.borrow().producers.len()
    }

    /// Whether the log has just refused a new producer.
    pub fn has_refused_producers(&self) -> bool {
        let refused_second = self.state.borrow().producers.refused_second;
        refused_second.is_some_and(|second| current_second() < second + REFUSAL_SECONDS)
    }

    pub(crate) fn producers_mut(&self) -> RefMut<'_, Producers> {
        RefMut::map(self.state.borrow_mut(), |state| &mut state.producers)
    }

    /// The producers that may be evicted to make room.
    pub(crate) fn idle_producers(&self) -> Vec<LastWrite> {
        let expiration_ms = self.config.get().producer_expiration_ms;
        (self.producers_mut()).idle(idle_before(current_second(), expiration_ms))
    }

    /// Whether the leader appends this batch of a producer that it does not know. The state of no log may be borrowed.
    #[cold]
    pub(in crate::log) fn admit_producer(&self, batch: &BatchHeader) -> bool {
        let setting = if self.trim_producers(1) {
            (!self.store.admits_producer_of(&self.id)).then_some(STORE_LIMIT)
        } else {
            Some(LOG_LIMIT)
        };
        if let Some(setting) = setting {
            self.producers_mut().refused_second = Some(current_second());
            self.store.refuse_producer(&self.id, batch, setting);
            return false;
        }
        !self.has_refused_producers() || self.store.is_next_of_producer(&self.id, batch)
    }

    /// Counts the new producer of an appended batch. The state of no log may be borrowed.
    #[cold]
    pub(in crate::log) fn producer_added(&self) {
        self.trim_producers(0);
        self.store.producers_added(&self.id, 1);
    }

    /// Evicts idle producers until the log's own limit allows `more`. Returns whether it does.
    fn trim_producers(&self, more: usize) -> bool {
        let producers_max = self.config.get().producers_max;
        let surplus = (self.producers_count() + more).saturating_sub(producers_max);
        if surplus == 0 {
            return true;
        }
        self.store.producer_limit.note_reached(LOG_LIMIT);
        let count = surplus.max(producers_max / EVICTED_ONE_IN);
        if let Some(newest) = newest_to_evict(self.idle_producers(), count) {
            self.producers_mut().evict_through(newest);
        }
        self.producers_count() + more <= producers_max
    }
}
