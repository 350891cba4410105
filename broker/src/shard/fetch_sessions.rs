//! Incremental fetch sessions (KIP-227): cache a client's partitions, so that its requests list only changes. Pure.
//!
//! Each shard has its own cache, and a session lives on the shard of its connection. A client that reconnects to
//! another shard gets `FETCH_SESSION_ID_NOT_FOUND` and creates a new session, as it does after an eviction. Ids are
//! unique across shards: an id modulo the shard count is its shard.
//!
//! As in Kafka, a follower's session evicts those of consumers when the cache is full.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;

use crate::partition::Bounds;

/// A session that is unused for this long may be evicted for a new one (Kafka's value).
const EVICTION_AGE: Duration = Duration::from_secs(120);
/// The memory limit for the sessions of one shard. Beyond it, fetches are served without a session.
const HELD_BYTES_MAX: usize = 64 << 20;
/// The estimated size of a cached partition: its entries in both maps, and its copy in the fetch built from them.
const PARTITION_BYTES: usize = 512;

/// `session_epoch` of a request outside any session.
const EPOCH_FINAL: i32 = -1;
/// `session_epoch` of a request for a new session.
const EPOCH_INITIAL: i32 = 0;

/// One partition of a fetch.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PartitionKey {
    pub(crate) topic: TopicRef,
    pub(crate) partition: i32,
}

/// The fetch parameters of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionFetch {
    pub(crate) fetch_offset: i64,
    /// `-1`: not checked.
    pub(crate) current_leader_epoch: i32,
    /// `-1`: not known.
    pub(crate) last_fetched_epoch: i32,
    /// The follower's log start offset; `-1` for a consumer.
    pub(crate) log_start_offset: i64,
    pub(crate) bytes_max: i32,
}

/// The offsets of a partition that were last sent to the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SentBounds {
    high_watermark: i64,
    log_start_offset: i64,
}

impl SentBounds {
    const NOTHING: Self = Self {
        high_watermark: -1,
        log_start_offset: -1,
    };
}

/// The state of one partition as a response would report it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReportedState {
    pub(crate) has_records: bool,
    /// Set for an error or a diverging epoch.
    pub(crate) has_failed: bool,
    pub(crate) sent: SentBounds,
}

/// The parts of a fetch request that the session cache needs.
#[derive(Debug)]
pub(crate) struct SessionRequest {
    pub(crate) user: Arc<str>,
    pub(crate) session_id: i32,
    pub(crate) session_epoch: i32,
    pub(crate) is_follower: bool,
    pub(crate) uses_topic_ids: bool,
    pub(crate) params: Vec<(PartitionKey, PartitionFetch)>,
    pub(crate) forgotten: Vec<PartitionKey>,
}

/// The partitions to fetch, and the session id for the response.
#[derive(Debug)]
pub(crate) struct SessionFetch {
    /// `0`: no session.
    pub(crate) session_id: i32,
    pub(crate) partitions: Vec<CachedPartition>,
}

/// One partition of a fetch, with the offsets that its session last sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CachedPartition {
    pub(crate) key: PartitionKey,
    pub(crate) params: PartitionFetch,
    pub(crate) sent: SentBounds,
}

impl SessionFetch {
    /// A full fetch, whose response lists every partition.
    fn full(session_id: i32, params: Vec<(PartitionKey, PartitionFetch)>) -> Self {
        Self {
            session_id,
            partitions: params.into_iter().map(CachedPartition::unsent).collect(),
        }
    }
}

impl CachedPartition {
    fn unsent((key, params): (PartitionKey, PartitionFetch)) -> Self {
        let sent = SentBounds::NOTHING;
        Self { key, params, sent }
    }
}

impl ReportedState {
    /// The state of a partition that was read without an error.
    pub(crate) fn new(bounds: Bounds, has_records: bool) -> Self {
        Self {
            has_records,
            has_failed: false,
            sent: SentBounds {
                high_watermark: bounds.high_watermark,
                log_start_offset: bounds.log_start_offset,
            },
        }
    }

    pub(crate) const FAILED: Self = Self {
        has_records: false,
        has_failed: true,
        sent: SentBounds::NOTHING, // so that the recovery from the error is reported too
    };

    /// Whether the response must include the partition, given the offsets last sent to the client.
    pub(crate) fn has_changed(&self, sent: SentBounds) -> bool {
        self.has_records || self.has_failed || self.sent != sent
    }
}

#[derive(Debug)]
struct Session {
    /// The owner. Session ids can be guessed, and another user must not learn the session's topics or close it.
    user: Arc<str>,
    is_follower: bool,
    epoch_next: i32,
    uses_topic_ids: bool,
    used_at: Duration,
    /// The partitions in serving order. One that returned records moves to the end, so that a small `max_bytes`
    /// starves none.
    partitions: BTreeMap<u64, CachedPartition>,
    /// The key of each partition in `partitions`.
    positions: HashMap<PartitionKey, u64>,
    position_next: u64,
    held_bytes: usize,
}

impl Session {
    fn new(request: &SessionRequest, now: Duration) -> Self {
        Self {
            user: Arc::clone(&request.user),
            is_follower: request.is_follower,
            epoch_next: 1,
            uses_topic_ids: request.uses_topic_ids,
            used_at: now,
            partitions: BTreeMap::new(),
            positions: HashMap::default(),
            position_next: 0,
            held_bytes: 0,
        }
    }

    fn add_or_update(&mut self, key: PartitionKey, params: PartitionFetch) {
        if let Some(cached) = self.cached(&key) {
            cached.params = params;
            return;
        }
        self.held_bytes += held_bytes(&key);
        self.put_last(CachedPartition::unsent((key, params)));
    }

    fn cached(&mut self, key: &PartitionKey) -> Option<&mut CachedPartition> {
        self.partitions.get_mut(self.positions.get(key)?)
    }

    fn put_last(&mut self, cached: CachedPartition) {
        self.positions
            .insert(cached.key.clone(), self.position_next);
        self.partitions.insert(self.position_next, cached);
        self.position_next += 1;
    }

    fn forget(&mut self, key: &PartitionKey) {
        if let Some(position) = self.positions.remove(key) {
            self.held_bytes -= held_bytes(key);
            self.partitions.remove(&position);
        }
    }

    fn move_to_end(&mut self, key: &PartitionKey) {
        let position = self.positions.get(key);
        if let Some(cached) = position.and_then(|position| self.partitions.remove(position)) {
            self.put_last(cached);
        }
    }

    fn in_order(&self) -> Vec<CachedPartition> {
        self.partitions.values().cloned().collect()
    }
}

/// The memory charged for one partition. The topic name is counted for each although they share it, which avoids
/// tracking the sharing.
fn held_bytes(key: &PartitionKey) -> usize {
    let name = match &key.topic {
        TopicRef::Name(name) => name.len(),
        TopicRef::Id(_) => 0,
    };
    PARTITION_BYTES + name
}

/// The sessions of one shard.
#[derive(Debug)]
pub(crate) struct FetchSessions {
    sessions: HashMap<i32, Session>,
    sessions_max: usize,
    held_bytes: usize,
    shard: i32,
    shards: i32,
    id_next: i32,
    evictions: u64,
}

impl FetchSessions {
    pub(crate) fn new(sessions_max: usize, shard: usize, shards: usize) -> Self {
        let shard = i32::try_from(shard).unwrap_or(0);
        let shards = i32::try_from(shards).unwrap_or(1);
        Self {
            sessions: HashMap::default(),
            sessions_max,
            held_bytes: 0,
            shard,
            shards,
            id_next: 1,
            evictions: 0,
        }
    }

    /// Creates, continues or closes the request's session, and returns the partitions to fetch.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH`, `FETCH_SESSION_TOPIC_ID_ERROR`:
    /// the whole response is then this error.
    pub(crate) fn begin(
        &mut self,
        mut request: SessionRequest,
        now: Duration,
    ) -> Result<SessionFetch, ErrorCode> {
        if self
            .sessions
            .get(&request.session_id)
            .is_some_and(|session| session.user != request.user)
        {
            request.session_id = 0;
        }
        match request.session_epoch {
            EPOCH_FINAL => {
                self.close(request.session_id);
                Ok(SessionFetch::full(0, request.params))
            }
            EPOCH_INITIAL => {
                self.close(request.session_id);
                let session_id = self.open(&request, now);
                Ok(SessionFetch::full(session_id, request.params))
            }
            epoch => self.continue_session(request, epoch, now),
        }
    }

    fn open(&mut self, request: &SessionRequest, now: Duration) -> i32 {
        if self.sessions.len() >= self.sessions_max && !self.evict(request.is_follower, now) {
            return 0;
        }
        let mut session = Session::new(request, now);
        for (key, params) in &request.params {
            session.add_or_update(key.clone(), *params);
        }
        if !self.make_room(session.held_bytes, request.is_follower, now) {
            return 0;
        }
        let id = self.unused_id();
        self.held_bytes += session.held_bytes;
        self.sessions.insert(id, session);
        id
    }

    fn close(&mut self, id: i32) {
        if let Some(session) = self.sessions.remove(&id) {
            self.held_bytes -= session.held_bytes;
        }
    }

    /// Whether `bytes` more fit, if need be after evictions.
    fn make_room(&mut self, bytes: usize, for_follower: bool, now: Duration) -> bool {
        while self.held_bytes + bytes > HELD_BYTES_MAX {
            if bytes > HELD_BYTES_MAX || !self.evict(for_follower, now) {
                return false;
            }
        }
        true
    }

    /// Evicts the least recently used of the sessions that are stale or, for a follower, belong to a consumer. False when
    /// there is none.
    fn evict(&mut self, for_follower: bool, now: Duration) -> bool {
        let is_evictable = |session: &Session| {
            let is_stale = now.saturating_sub(session.used_at) >= EVICTION_AGE;
            is_stale || (for_follower && !session.is_follower)
        };
        let sessions = self.sessions.iter();
        let evictable = sessions.filter(|(_, session)| is_evictable(session));
        let Some((&id, _)) = evictable.min_by_key(|(id, session)| (session.used_at, **id)) else {
            return false;
        };
        self.close(id);
        self.evictions += 1;
        true
    }

    /// The number of cached sessions, and the total number of evictions.
    pub(crate) fn counts(&self) -> (usize, u64) {
        (self.sessions.len(), self.evictions)
    }

    fn unused_id(&mut self) -> i32 {
        loop {
            let count = self.id_next;
            self.id_next = self
                .id_next
                .checked_add(1)
                .filter(|next| *next < i32::MAX / self.shards)
                .unwrap_or(1);
            let id = count * self.shards + self.shard;
            if id != 0 && !self.sessions.contains_key(&id) {
                return id;
            }
        }
    }

    fn continue_session(
        &mut self,
        request: SessionRequest,
        epoch: i32,
        now: Duration,
    ) -> Result<SessionFetch, ErrorCode> {
        let id = request.session_id;
        let Some(session) = self.sessions.get_mut(&id) else {
            return Err(ErrorCode::FetchSessionIdNotFound);
        };
        if session.epoch_next != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_topic_ids != request.uses_topic_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.epoch_next = epoch.checked_add(1).unwrap_or(1);
        session.used_at = now;
        let held_before = session.held_bytes;
        for (key, params) in request.params {
            session.add_or_update(key, params);
        }
        for key in &request.forgotten {
            session.forget(key);
        }
        self.held_bytes = self.held_bytes - held_before + session.held_bytes;
        if self.held_bytes > HELD_BYTES_MAX {
            self.close(id); // the client starts over, and gets a session if room can be made
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        let partitions = session.in_order();
        let session_id = if partitions.is_empty() {
            self.close(id);
            0
        } else {
            id
        };
        Ok(SessionFetch {
            session_id,
            partitions,
        })
    }

    /// Records what the response reports for a partition.
    pub(crate) fn record_sent(
        &mut self,
        session_id: i32,
        key: &PartitionKey,
        reported: ReportedState,
    ) {
        let Some(session) = self.sessions.get_mut(&session_id) else {
            return;
        };
        if reported.has_records {
            session.move_to_end(key);
        }
        if let Some(cached) = session.cached(key) {
            cached.sent = reported.sent;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(partition: i32) -> PartitionKey {
        PartitionKey {
            topic: TopicRef::Name("t".into()),
            partition,
        }
    }

    fn params(fetch_offset: i64) -> PartitionFetch {
        PartitionFetch {
            fetch_offset,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            bytes_max: 100,
        }
    }

    fn request(id: i32, epoch: i32, params: Vec<(PartitionKey, PartitionFetch)>) -> SessionRequest {
        let (session_id, session_epoch) = (id, epoch);
        SessionRequest {
            user: "User:a".into(),
            session_id,
            session_epoch,
            is_follower: false,
            uses_topic_ids: false,
            params,
            forgotten: vec![],
        }
    }

    fn reported(high_watermark: i64, has_records: bool) -> ReportedState {
        let bounds = Bounds {
            high_watermark,
            last_stable_offset: high_watermark,
            log_start_offset: 0,
            log_end_offset: high_watermark,
        };
        ReportedState::new(bounds, has_records)
    }

    fn open(sessions: &mut FetchSessions, partitions: i32) -> i32 {
        let all = (0..partitions).map(|p| (key(p), params(0))).collect();
        sessions
            .begin(request(0, EPOCH_INITIAL, all), Duration::ZERO)
            .unwrap()
            .session_id
    }

    #[test]
    fn incremental_fetch_remembers_updates_and_forgets() {
        let mut sessions = FetchSessions::new(10, 1, 4);
        let id = open(&mut sessions, 3);
        assert_eq!(id % 4, 1, "an id identifies its shard");
        let mut next = request(id, 1, vec![(key(1), params(7))]);
        next.forgotten.push(key(2));
        let fetch = sessions.begin(next, Duration::ZERO).unwrap();
        let expected = [(key(0), params(0)), (key(1), params(7))];
        assert_eq!(fetch.partitions, expected.map(CachedPartition::unsent));
    }

    #[test]
    fn wrong_epoch_and_unknown_id_are_rejected() {
        let mut sessions = FetchSessions::new(10, 0, 1);
        let id = open(&mut sessions, 1);
        let wrong_epoch = sessions
            .begin(request(id, 2, vec![]), Duration::ZERO)
            .unwrap_err();
        assert_eq!(wrong_epoch, ErrorCode::InvalidFetchSessionEpoch);
        let unknown = sessions
            .begin(request(id + 1, 1, vec![]), Duration::ZERO)
            .unwrap_err();
        assert_eq!(unknown, ErrorCode::FetchSessionIdNotFound);
        let mut by_id = request(id, 1, vec![]);
        by_id.uses_topic_ids = true;
        let mixed = sessions.begin(by_id, Duration::ZERO).unwrap_err();
        assert_eq!(mixed, ErrorCode::FetchSessionTopicIdError);
    }

    #[test]
    fn only_changes_are_reported_and_served_partitions_go_last() {
        let mut sessions = FetchSessions::new(10, 0, 1);
        let id = open(&mut sessions, 2);
        sessions.record_sent(id, &key(0), reported(5, true));
        let mut epoch = 0;
        let mut next = |sessions: &mut FetchSessions| {
            epoch += 1;
            let fetch = sessions.begin(request(id, epoch, vec![]), Duration::ZERO);
            fetch.unwrap().partitions
        };
        let first = &next(&mut sessions)[0];
        assert_eq!(first.key, key(1), "the one that had records is now last");
        let empty = reported(0, false);
        assert!(empty.has_changed(first.sent), "the first watermark");
        sessions.record_sent(id, &key(1), empty);
        let sent = next(&mut sessions)[0].sent;
        assert!(!empty.has_changed(sent));
        assert!(reported(0, true).has_changed(sent) && reported(1, false).has_changed(sent));
        assert!(ReportedState::FAILED.has_changed(sent));
        sessions.record_sent(id, &key(1), ReportedState::FAILED);
        let sent = next(&mut sessions)[0].sent;
        assert!(empty.has_changed(sent), "the error is over");
    }

    #[test]
    fn a_full_cache_evicts_only_old_sessions() {
        let mut sessions = FetchSessions::new(1, 0, 1);
        let first = open(&mut sessions, 1);
        assert_ne!(first, 0);
        assert_eq!(
            open(&mut sessions, 1),
            0,
            "no slot: the fetch is served without a session"
        );
        let later = EVICTION_AGE + Duration::from_secs(1);
        let all = vec![(key(0), params(0))];
        let id = sessions
            .begin(request(0, EPOCH_INITIAL, all), later)
            .unwrap()
            .session_id;
        assert_ne!(id, 0);
        let gone = sessions
            .begin(request(first, 1, vec![]), later)
            .unwrap_err();
        assert_eq!(gone, ErrorCode::FetchSessionIdNotFound);
    }

    fn open_as_follower(sessions: &mut FetchSessions, partitions: i32) -> i32 {
        let all = (0..partitions).map(|p| (key(p), params(0))).collect();
        let mut request = request(0, EPOCH_INITIAL, all);
        request.is_follower = true;
        sessions.begin(request, Duration::ZERO).unwrap().session_id
    }

    #[test]
    fn a_follower_evicts_consumers_but_no_active_follower() {
        let mut sessions = FetchSessions::new(2, 0, 1);
        let follower = open_as_follower(&mut sessions, 1);
        let consumer = open(&mut sessions, 1);
        assert_ne!(open_as_follower(&mut sessions, 1), 0);
        assert!(!sessions.sessions.contains_key(&consumer));
        assert_eq!(open_as_follower(&mut sessions, 1), 0);
        assert_eq!(open(&mut sessions, 1), 0);
        assert!(sessions.sessions.contains_key(&follower));
        assert_eq!(sessions.counts(), (2, 1));
    }

    #[test]
    fn a_follower_evicts_consumers_that_hold_the_memory() {
        let mut sessions = FetchSessions::new(10, 0, 1);
        let partitions_max = i32::try_from(HELD_BYTES_MAX / (PARTITION_BYTES + 1)).unwrap();
        assert_ne!(open(&mut sessions, partitions_max), 0);
        assert_ne!(open_as_follower(&mut sessions, 1_000), 0);
        assert_eq!(sessions.counts(), (1, 1));
    }

    #[test]
    fn sessions_are_bounded_by_what_they_hold() {
        let mut sessions = FetchSessions::new(10, 0, 1);
        let partitions_max = i32::try_from(HELD_BYTES_MAX / (PARTITION_BYTES + 1)).unwrap();
        let id = open(&mut sessions, partitions_max);
        assert_ne!(id, 0);
        assert_eq!(
            open(&mut sessions, 1_000),
            0,
            "no room: served without a session"
        );
        let more = (partitions_max..partitions_max + 1_000)
            .map(|p| (key(p), params(0)))
            .collect();
        let grown = sessions
            .begin(request(id, 1, more), Duration::ZERO)
            .unwrap_err();
        assert_eq!(grown, ErrorCode::FetchSessionIdNotFound);
        assert_eq!(
            sessions.held_bytes, 0,
            "a session that outgrows the room is closed"
        );
        assert_ne!(open(&mut sessions, 1_000), 0);
    }

    #[test]
    fn an_emptied_session_is_closed() {
        let mut sessions = FetchSessions::new(10, 0, 1);
        let id = open(&mut sessions, 1);
        let mut next = request(id, 1, vec![]);
        next.forgotten.push(key(0));
        assert_eq!(sessions.begin(next, Duration::ZERO).unwrap().session_id, 0);
        assert!(
            sessions
                .begin(request(id, 2, vec![]), Duration::ZERO)
                .is_err()
        );
    }
}
