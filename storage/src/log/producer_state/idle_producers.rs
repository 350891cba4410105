//! Expires the producers of a log, and gives the store access to them for eviction. Shell;
//! `producers` decides.

use std::cell::RefMut;

use crate::log::Log;
use crate::log::producer_state::producers::{Expiry, Producers};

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

    pub(crate) fn producers_mut(&self) -> RefMut<'_, Producers> {
        RefMut::map(self.state.borrow_mut(), |state| &mut state.producers)
    }
}
