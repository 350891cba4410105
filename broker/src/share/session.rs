//! Share sessions track the partitions that a member fetches from, so that a request lists only the
//! changes. A session ends with its connection. Pure but for the broker-wide session count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

use coordinator::share::window::Holder;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;

pub(crate) const INITIAL_EPOCH: i32 = 0;
pub(crate) const FINAL_EPOCH: i32 = -1;

static OPEN: AtomicUsize = AtomicUsize::new(0);
static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) group: Arc<str>,
    pub(crate) holder: Holder,
    next_epoch: i32,
    pub(crate) fetched: BTreeSet<PartitionId>,
    /// The partitions in which it may hold records, including those that it no longer fetches from.
    pub(crate) visited: BTreeSet<PartitionId>,
}

impl Drop for Session {
    fn drop(&mut self) {
        OPEN.fetch_sub(1, Relaxed);
    }
}

/// A group id and a member id.
pub(crate) type SessionKey = (String, String);

/// The share sessions of one connection.
#[derive(Debug, Default)]
pub(crate) struct Sessions(BTreeMap<SessionKey, Session>);

impl Sessions {
    /// Validates a request's epoch and returns its session. The initial epoch opens a session; one
    /// that replaces an existing session inherits its locks.
    pub(crate) fn get_or_open(
        &mut self,
        key: &SessionKey,
        epoch: i32,
        open_max: usize,
    ) -> Result<&mut Session, ErrorCode> {
        if epoch == INITIAL_EPOCH && !self.0.contains_key(key) {
            OPEN.try_update(Relaxed, Relaxed, |open| {
                (open < open_max).then_some(open + 1)
            })
            .map_err(|_| ErrorCode::ShareSessionLimitReached)?;
            let (group_id, member_id) = key;
            let holder = Holder {
                member: member_id.as_str().into(),
                session: NEXT_NUMBER.fetch_add(1, Relaxed),
            };
            let session = Session {
                group: group_id.as_str().into(),
                holder,
                next_epoch: INITIAL_EPOCH,
                fetched: BTreeSet::new(),
                visited: BTreeSet::new(),
            };
            self.0.insert(key.clone(), session);
        }
        let session = self.0.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        match epoch {
            INITIAL_EPOCH | FINAL_EPOCH => session.fetched.clear(),
            _ if epoch == session.next_epoch => {}
            _ => return Err(ErrorCode::InvalidShareSessionEpoch),
        }
        session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(session)
    }

    /// Removes a closed session, unless a later request has reopened it.
    pub(crate) fn remove_closed(&mut self, key: &SessionKey) -> Option<Session> {
        let is_closed = self.0.get(key)?.next_epoch == INITIAL_EPOCH;
        if is_closed { self.0.remove(key) } else { None }
    }

    pub(crate) fn into_all(self) -> impl Iterator<Item = Session> {
        self.0.into_values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_epoch_after_the_largest_is_one() {
        let key = ("group".to_owned(), "member".to_owned());
        let mut sessions = Sessions::default();
        let opened = sessions.get_or_open(&key, INITIAL_EPOCH, usize::MAX);
        opened.unwrap().next_epoch = i32::MAX;
        let invalid = Some(ErrorCode::InvalidShareSessionEpoch);
        for (epoch, error) in [(i32::MAX, None), (i32::MIN, invalid), (1, None), (2, None)] {
            assert_eq!(sessions.get_or_open(&key, epoch, usize::MAX).err(), error);
            assert!(sessions.remove_closed(&key).is_none());
        }
    }
}
