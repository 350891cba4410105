//! Broker sessions: the time of each broker's last heartbeat, and how far it has applied the metadata log.
//! Pure: the time is a parameter. The session of the controller's own broker never expires, because they share
//! a process.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::image::ClusterImage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Session {
    broker_epoch: i64,
    last_heartbeat: Duration,
    /// Last offset of the metadata log that the broker has applied.
    applied: i64,
    /// The offset of the last leader change of a controlled shutdown. The broker may stop once all others have
    /// applied it.
    leaders_moved: Option<i64>,
}

#[derive(Clone, Debug)]
pub struct Sessions {
    timeout: Duration,
    /// The broker in the controller's process.
    local_id: i32,
    brokers: BTreeMap<i32, Session>,
}

impl Sessions {
    pub fn new(timeout: Duration, local_id: i32) -> Self {
        Self {
            timeout,
            local_id,
            brokers: BTreeMap::new(),
        }
    }

    /// A controller that becomes active gives each broker that is not fenced a fresh session.
    pub fn begin(&mut self, image: &ClusterImage, now: Duration) {
        let alive = image.brokers.values().filter(|broker| !broker.fenced);
        let fresh = alive.map(|broker| {
            let session = Session {
                broker_epoch: broker.epoch,
                last_heartbeat: now,
                applied: -1,
                leaders_moved: None,
            };
            (broker.id, session)
        });
        self.brokers = fresh.collect();
    }

    /// A heartbeat came from a broker that has applied the metadata up to `applied`.
    pub fn record_heartbeat(&mut self, id: i32, broker_epoch: i64, applied: i64, now: Duration) {
        let leaders_moved = self
            .of(id, broker_epoch)
            .and_then(|session| session.leaders_moved);
        let session = Session {
            broker_epoch,
            last_heartbeat: now,
            applied,
            leaders_moved,
        };
        self.brokers.insert(id, session);
    }

    /// Ends the session of a broker that has stopped or may stop, so that its id can register again
    /// immediately.
    pub fn remove(&mut self, id: i32) {
        self.brokers.remove(&id);
    }

    pub fn is_alive(&self, id: i32, broker_epoch: i64, now: Duration) -> bool {
        self.of(id, broker_epoch)
            .is_some_and(|session| now < session.last_heartbeat + self.timeout)
    }

    /// The id and epoch of the expired broker with the oldest heartbeat.
    pub fn expired(&self, now: Duration) -> Option<(i32, i64)> {
        let expired = self.brokers.iter();
        let expired = expired.filter(|(id, session)| {
            **id != self.local_id && now >= session.last_heartbeat + self.timeout
        });
        let oldest = expired.min_by_key(|(id, session)| (session.last_heartbeat, **id));
        oldest.map(|(id, session)| (*id, session.broker_epoch))
    }

    /// How often to check for expired sessions.
    pub fn check_interval(&self) -> Duration {
        self.timeout / 8
    }

    /// Records the offset of the last leader change of a controlled shutdown. Only the first call counts.
    pub(crate) fn leaders_moved(&mut self, id: i32, offset: i64) {
        if let Some(session) = self.brokers.get_mut(&id) {
            session.leaders_moved.get_or_insert(offset);
        }
    }

    pub(crate) fn is_shutting_down(&self, id: i32, broker_epoch: i64) -> bool {
        self.of(id, broker_epoch)
            .is_some_and(|session| session.leaders_moved.is_some())
    }

    /// Whether all other active brokers have applied the leader changes of this broker's controlled shutdown.
    pub(crate) fn others_have_applied(&self, image: &ClusterImage, id: i32) -> bool {
        let Some(moved) = self
            .brokers
            .get(&id)
            .and_then(|session| session.leaders_moved)
        else {
            return false;
        };
        let is_active = |id: &i32| image.brokers.get(id).is_some_and(|broker| !broker.fenced);
        let others = self
            .brokers
            .iter()
            // The controller's own broker gets the metadata within the process.
            .filter(|(other, session)| {
                **other != id && **other != self.local_id && session.leaders_moved.is_none()
            });
        others
            .filter(|(other, _)| is_active(other))
            .all(|(_, session)| session.applied >= moved)
    }

    fn of(&self, id: i32, broker_epoch: i64) -> Option<&Session> {
        let session = self.brokers.get(&id);
        session.filter(|session| session.broker_epoch == broker_epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn sessions_expire_oldest_first() {
        let mut sessions = Sessions::new(at(9), 7);
        sessions.record_heartbeat(1, 10, 0, at(2));
        sessions.record_heartbeat(2, 20, 0, at(1));
        assert_eq!(sessions.expired(at(9)), None);
        assert_eq!(sessions.expired(at(11)), Some((2, 20)));
        sessions.remove(2);
        assert_eq!(sessions.expired(at(11)), Some((1, 10)));
        sessions.record_heartbeat(1, 10, 0, at(11));
        assert_eq!(sessions.expired(at(11)), None);
    }

    #[test]
    fn a_session_belongs_to_one_broker_epoch() {
        let mut sessions = Sessions::new(at(9), 7);
        sessions.record_heartbeat(1, 10, 0, at(0));
        assert!(sessions.is_alive(1, 10, at(8)));
        assert!(!sessions.is_alive(1, 10, at(9)) && !sessions.is_alive(1, 11, at(1)));
        sessions.remove(1);
        assert!(!sessions.is_alive(1, 10, at(1)));
    }
}
