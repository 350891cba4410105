//! The cache of incremental fetch sessions (KIP-227): their ids, epochs and eviction. Pure.
//!
//! Each shard has its own cache, and a session lives on the shard of its connection. A client that reconnects to
//! another shard gets `FETCH_SESSION_ID_NOT_FOUND` and creates a new session, as it does after an eviction. Ids are
//! unique across shards: an id modulo the shard count is its shard.
//!
//! As in Kafka, a follower's session evicts those of consumers when the cache is full.
//!
//! The cache also keeps a session for each connection that fetches without one, so that its watches last from one fetch
//! to the next. Those take no slots and have their own memory limit.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;
use protocol::error_code::ErrorCode;

/// A session that is unused for this long may be evicted for a new one (Kafka's value).
const EVICTION_AGE: Duration = Duration::from_mins(2);
/// The sessions of followers may take this many times the memory limit, after they have evicted those of consumers.
const FOLLOWERS_FACTOR: usize = 2;
/// The sessions of connections may take this fraction of the memory limit in addition. Beyond it, a session lasts for
/// one fetch.
const CONNECTIONS_PART: usize = 2;
/// The memory that the session of a connection is charged without its partitions.
const CONNECTION_BYTES: usize = 2048;
/// A session that is unused for this long loses its watches.
const WATCH_AGE: Duration = Duration::from_secs(20);

/// `session_epoch` of a request outside any session.
const EPOCH_FINAL: i32 = -1;
/// `session_epoch` of a request for a new session.
pub(crate) const EPOCH_INITIAL: i32 = 0;

/// Whether a request with this `session_epoch` continues a session. Any other is a full fetch.
pub(crate) fn is_incremental(session_epoch: i32) -> bool {
    !matches!(session_epoch, EPOCH_INITIAL | EPOCH_FINAL)
}

/// The `session_epoch` of the next request. It wraps to 1, because 0 and -1 would close the session.
pub(crate) fn next_epoch(session_epoch: i32) -> i32 {
    session_epoch.checked_add(1).unwrap_or(1)
}

/// The fetch parameters of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionFetch {
    /// Where the next read begins.
    pub(crate) fetch_offset: i64,
    /// The fetch offset of the request. It is lower while a pipelining follower writes earlier responses.
    pub(crate) reported_offset: i64,
    /// `-1`: not checked.
    pub(crate) current_leader_epoch: i32,
    /// `-1`: not known.
    pub(crate) last_fetched_epoch: i32,
    /// The follower's log start offset; `-1` for a consumer.
    pub(crate) log_start_offset: i64,
    pub(crate) bytes_max: i32,
    /// A pipelining follower ignores the earlier responses.
    pub(crate) is_reset: bool,
    /// It wants no further records until it has reported the last ones.
    pub(crate) waits_for_write: bool,
}

impl PartitionFetch {
    /// Whether the next read begins after records that the follower has not reported.
    pub(crate) fn is_continued(&self) -> bool {
        self.fetch_offset != self.reported_offset
    }

    /// `bytes_max`, or zero if that is negative.
    pub(crate) fn bytes_limit(&self) -> usize {
        usize::try_from(self.bytes_max).unwrap_or(0)
    }
}

/// The listener and the peer of a connection.
type ConnectionKey = (usize, SocketAddr);

/// The parts of a fetch request that the session cache needs.
#[derive(Debug)]
pub(crate) struct SessionRequest {
    pub(crate) user: Arc<str>,
    pub(crate) connection: ConnectionKey,
    pub(crate) session_id: i32,
    pub(crate) session_epoch: i32,
    pub(crate) is_follower: bool,
    pub(crate) uses_topic_ids: bool,
    /// The memory for the partitions that it lists.
    pub(crate) held_bytes: usize,
}

#[derive(Debug)]
struct Session<S> {
    /// The owner. Session ids can be guessed, and another user must not learn the session's topics or close it.
    user: Arc<str>,
    is_follower: bool,
    epoch_next: i32,
    uses_topic_ids: bool,
    used_at: Duration,
    held_bytes: usize,
    state: S,
}

#[derive(Debug)]
struct ConnectionSession<S> {
    used_at: Duration,
    held_bytes: usize,
    state: S,
}

/// The sessions of one shard. `S` is a handle to the state of a session.
#[derive(Debug)]
pub(crate) struct FetchSessions<S> {
    sessions: HashMap<i32, Session<S>>,
    sessions_max: usize,
    /// Beyond it, fetches are served without a session.
    bytes_max: usize,
    held_bytes: usize,
    of_connections: BTreeMap<ConnectionKey, ConnectionSession<S>>,
    connections_bytes: usize,
    shard: i32,
    shards: i32,
    id_next: i32,
    evictions: u64,
}

impl<S: Clone> FetchSessions<S> {
    pub(crate) fn new(sessions_max: usize, bytes_max: usize, shard: usize, shards: usize) -> Self {
        let shard = i32::try_from(shard).unwrap_or(0);
        let shards = i32::try_from(shards).unwrap_or(1);
        Self {
            sessions: HashMap::default(),
            sessions_max,
            bytes_max,
            held_bytes: 0,
            of_connections: BTreeMap::new(),
            connections_bytes: 0,
            shard,
            shards,
            id_next: 1,
            evictions: 0,
        }
    }

    /// Creates, continues or closes the request's session. Returns its id and state, or 0 and the state of the
    /// connection's session.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH`, `FETCH_SESSION_TOPIC_ID_ERROR`:
    /// the whole response is then this error.
    pub(crate) fn begin(
        &mut self,
        mut request: SessionRequest,
        now: Duration,
        create: impl FnOnce() -> S,
    ) -> Result<(i32, S), ErrorCode> {
        if self
            .sessions
            .get(&request.session_id)
            .is_some_and(|session| session.user != request.user)
        {
            request.session_id = 0;
        }
        if is_incremental(request.session_epoch) {
            return self.continue_session(&request, now);
        }
        self.close(request.session_id);
        let session = if request.session_epoch == EPOCH_INITIAL && self.make_room(&request, now) {
            self.open(request, now, create())
        } else {
            (0, self.of_connection(&request, now, create))
        };
        self.check_invariants();
        Ok(session)
    }

    /// The shard of the session that a request closes, if the client has since moved from there to this one.
    pub(crate) fn other_shard_to_close(&self, request: &SessionRequest) -> Option<usize> {
        if is_incremental(request.session_epoch) || request.session_id <= 0 {
            return None;
        }
        let shard = request.session_id % self.shards;
        usize::try_from(shard).ok().filter(|_| shard != self.shard)
    }

    /// Closes a session, if it belongs to this user.
    pub(crate) fn close_for(&mut self, id: i32, user: &str) {
        if self
            .sessions
            .get(&id)
            .is_some_and(|session| &*session.user == user)
        {
            self.close(id);
        }
    }

    /// Does nothing in a release build.
    fn check_invariants(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        let mut held_bytes = 0;
        for (id, session) in &self.sessions {
            held_bytes += session.held_bytes;
            assert!(
                *id > 0 && id % self.shards == self.shard,
                "an id names its shard"
            );
            assert!(session.epoch_next > 0, "a session can be continued");
        }
        let connections = self.of_connections.values();
        let connections_bytes = connections.map(|session| session.held_bytes).sum();
        assert_eq!(
            (self.held_bytes, self.connections_bytes),
            (held_bytes, connections_bytes),
            "every session is charged"
        );
        assert!(
            self.sessions.len() <= self.sessions_max
                && held_bytes <= self.bytes_max_for(true)
                && connections_bytes <= self.bytes_max / CONNECTIONS_PART,
            "the cache is within its limits"
        );
    }

    fn open(&mut self, request: SessionRequest, now: Duration, state: S) -> (i32, S) {
        let id = self.unused_id();
        self.held_bytes += request.held_bytes;
        let session = Session {
            user: request.user,
            is_follower: request.is_follower,
            epoch_next: 1,
            uses_topic_ids: request.uses_topic_ids,
            used_at: now,
            held_bytes: request.held_bytes,
            state: state.clone(),
        };
        self.sessions.insert(id, session);
        (id, state)
    }

    fn of_connection(
        &mut self,
        request: &SessionRequest,
        now: Duration,
        create: impl FnOnce() -> S,
    ) -> S {
        let state = self
            .take_of_connection(request.connection)
            .unwrap_or_else(create);
        let held_bytes = CONNECTION_BYTES + request.held_bytes;
        if self.connections_bytes + held_bytes <= self.bytes_max / CONNECTIONS_PART {
            self.connections_bytes += held_bytes;
            let session = ConnectionSession {
                used_at: now,
                held_bytes,
                state: state.clone(),
            };
            self.of_connections.insert(request.connection, session);
        }
        state
    }

    /// Whether the cache holds, and so counts, the session of a connection.
    pub(crate) fn has_connection(&self, connection: ConnectionKey) -> bool {
        self.of_connections.contains_key(&connection)
    }

    /// Removes the session of a connection.
    pub(crate) fn take_of_connection(&mut self, connection: ConnectionKey) -> Option<S> {
        let session = self.of_connections.remove(&connection)?;
        self.connections_bytes -= session.held_bytes;
        self.check_invariants();
        Some(session.state)
    }

    fn bytes_max_for(&self, is_follower: bool) -> usize {
        if is_follower {
            self.bytes_max.saturating_mul(FOLLOWERS_FACTOR)
        } else {
            self.bytes_max
        }
    }

    fn close(&mut self, id: i32) {
        if let Some(session) = self.sessions.remove(&id) {
            self.held_bytes -= session.held_bytes;
            self.check_invariants();
        }
    }

    /// Whether a new session fits, if need be after evictions.
    fn make_room(&mut self, request: &SessionRequest, now: Duration) -> bool {
        let bytes_max = self.bytes_max_for(request.is_follower);
        if request.held_bytes > bytes_max {
            return false;
        }
        let fits = |cache: &Self, bytes_max| {
            cache.sessions.len() < cache.sessions_max
                && cache.held_bytes + request.held_bytes <= bytes_max
        };
        while !fits(self, self.bytes_max) && self.evict(request.is_follower, now) {}
        fits(self, bytes_max)
    }

    /// Evicts the least recently used of the sessions that are stale or, for a follower, belong to a consumer. False when
    /// there is none.
    fn evict(&mut self, for_follower: bool, now: Duration) -> bool {
        let is_evictable = |session: &Session<S>| {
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
        request: &SessionRequest,
        now: Duration,
    ) -> Result<(i32, S), ErrorCode> {
        let (id, epoch) = (request.session_id, request.session_epoch);
        let Some(session) = self.sessions.get_mut(&id) else {
            return Err(ErrorCode::FetchSessionIdNotFound);
        };
        if session.epoch_next != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_topic_ids != request.uses_topic_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        session.epoch_next = next_epoch(epoch);
        session.used_at = now;
        Ok((id, session.state.clone()))
    }

    /// Records the memory of a session after an incremental request. Returns the id for the response: 0 if the session
    /// has no partitions left, which closes it.
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND` if it has outgrown the cache or was closed meanwhile. The client starts over, and
    /// gets a session if room can be made.
    pub(crate) fn resize(&mut self, id: i32, held_bytes: usize) -> Result<i32, ErrorCode> {
        let session = self.sessions.get_mut(&id);
        let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        self.held_bytes = self.held_bytes - session.held_bytes + held_bytes;
        session.held_bytes = held_bytes;
        let is_follower = session.is_follower;
        if self.held_bytes > self.bytes_max_for(is_follower) {
            self.close(id);
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        if held_bytes == 0 {
            self.close(id);
            return Ok(0);
        }
        self.check_invariants();
        Ok(id)
    }

    /// Closes the sessions of connections that have stopped fetching. Returns the other unused sessions, in the order
    /// of their ids: they stay in the cache, but need no watches. A session whose fetch `is_waiting` is in use.
    pub(crate) fn expire(&mut self, now: Duration, is_waiting: impl Fn(&S) -> bool) -> Vec<S> {
        for session in self.sessions.values_mut() {
            if is_waiting(&session.state) {
                session.used_at = now;
            }
        }
        let is_unused = |used_at: Duration| now.saturating_sub(used_at) >= WATCH_AGE;
        self.of_connections
            .retain(|_, session| !is_unused(session.used_at) || is_waiting(&session.state));
        let of_connections = self.of_connections.values();
        self.connections_bytes = of_connections.map(|session| session.held_bytes).sum();
        let sessions = self.sessions.iter();
        let unused: BTreeMap<i32, S> = sessions
            .filter(|(_, session)| is_unused(session.used_at))
            .map(|(id, session)| (*id, session.state.clone()))
            .collect();
        unused.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;

    const HELD_BYTES_MAX: usize = 1 << 20;

    type Sessions = FetchSessions<Rc<()>>;

    fn request(session_id: i32, session_epoch: i32, held_bytes: usize) -> SessionRequest {
        SessionRequest {
            user: "User:a".into(),
            connection: (0, SocketAddr::from(([127, 0, 0, 1], 1))),
            session_id,
            session_epoch,
            is_follower: false,
            uses_topic_ids: false,
            held_bytes,
        }
    }

    fn begin(sessions: &mut Sessions, request: SessionRequest) -> Result<(i32, Rc<()>), ErrorCode> {
        sessions.begin(request, Duration::ZERO, Rc::default)
    }

    fn open(sessions: &mut Sessions, bytes: usize) -> i32 {
        begin(sessions, request(0, EPOCH_INITIAL, bytes)).unwrap().0
    }

    fn open_as_follower(sessions: &mut Sessions, bytes: usize) -> i32 {
        let mut request = request(0, EPOCH_INITIAL, bytes);
        request.is_follower = true;
        begin(sessions, request).unwrap().0
    }

    #[test]
    fn a_session_keeps_its_state_until_it_is_closed() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 1, 4);
        let (id, state) = begin(&mut sessions, request(0, EPOCH_INITIAL, 1)).unwrap();
        assert_eq!(id % 4, 1, "an id identifies its shard");
        let (_, next) = begin(&mut sessions, request(id, 1, 0)).unwrap();
        assert!(Rc::ptr_eq(&state, &next));
        drop(next);
        begin(&mut sessions, request(id, EPOCH_FINAL, 0)).unwrap();
        assert_eq!(Rc::strong_count(&state), 1);
    }

    #[test]
    fn wrong_epoch_and_unknown_id_are_rejected() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        let id = open(&mut sessions, 1);
        let mut error = |request| begin(&mut sessions, request).unwrap_err();
        assert_eq!(
            error(request(id, 2, 0)),
            ErrorCode::InvalidFetchSessionEpoch
        );
        assert_eq!(
            error(request(id + 1, 1, 0)),
            ErrorCode::FetchSessionIdNotFound
        );
        let mut by_id = request(id, 1, 0);
        by_id.uses_topic_ids = true;
        assert_eq!(error(by_id), ErrorCode::FetchSessionTopicIdError);
        let mut of_another = request(id, 1, 0);
        of_another.user = "User:b".into();
        assert_eq!(error(of_another), ErrorCode::FetchSessionIdNotFound);
    }

    #[test]
    fn a_full_cache_evicts_only_old_sessions() {
        let mut sessions = Sessions::new(1, HELD_BYTES_MAX, 0, 1);
        let first = open(&mut sessions, 1);
        assert_ne!(first, 0);
        assert_eq!(open(&mut sessions, 1), 0, "no slot");
        let later = EVICTION_AGE + Duration::from_secs(1);
        let opened = sessions.begin(request(0, EPOCH_INITIAL, 1), later, Rc::default);
        assert_ne!(opened.unwrap().0, 0);
        let gone = begin(&mut sessions, request(first, 1, 0)).unwrap_err();
        assert_eq!(gone, ErrorCode::FetchSessionIdNotFound);
    }

    #[test]
    fn a_follower_evicts_consumers_but_no_active_follower() {
        let mut sessions = Sessions::new(2, HELD_BYTES_MAX, 0, 1);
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
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        assert_ne!(open(&mut sessions, HELD_BYTES_MAX), 0);
        assert_ne!(open_as_follower(&mut sessions, 1), 0);
        assert_eq!(sessions.counts(), (1, 1));
    }

    #[test]
    fn sessions_are_bounded_by_what_they_hold() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        let id = open(&mut sessions, HELD_BYTES_MAX);
        assert_ne!(id, 0);
        assert_eq!(open(&mut sessions, 1), 0, "no room");
        let grown = sessions.resize(id, HELD_BYTES_MAX + 1);
        assert_eq!(grown, Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(sessions.held_bytes, 0, "it is closed");
        assert_ne!(open(&mut sessions, 1), 0);
    }

    #[test]
    fn an_emptied_session_is_closed() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        let id = open(&mut sessions, 1);
        assert_eq!(sessions.resize(id, 0), Ok(0));
        assert!(begin(&mut sessions, request(id, 1, 0)).is_err());
    }

    #[test]
    fn a_connection_keeps_a_session_within_the_memory_limit() {
        let mut sessions = Sessions::new(0, HELD_BYTES_MAX, 0, 1);
        let (id, state) = begin(&mut sessions, request(0, EPOCH_FINAL, 1)).unwrap();
        let (other_id, next) = begin(&mut sessions, request(0, EPOCH_INITIAL, 1)).unwrap();
        assert_eq!((id, other_id), (0, 0));
        assert!(Rc::ptr_eq(&state, &next));
        drop(next);
        begin(
            &mut sessions,
            request(0, EPOCH_FINAL, HELD_BYTES_MAX / CONNECTIONS_PART),
        )
        .unwrap();
        assert_eq!(Rc::strong_count(&state), 1);
        assert_eq!(sessions.connections_bytes, 0);
    }

    #[test]
    fn followers_may_exceed_the_limit_of_consumers() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        for _ in 0..FOLLOWERS_FACTOR {
            assert_ne!(open_as_follower(&mut sessions, HELD_BYTES_MAX), 0);
        }
        assert_eq!(open_as_follower(&mut sessions, 1), 0);
    }

    #[test]
    fn a_waiting_fetch_stays_counted() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        open(&mut sessions, 1);
        begin(&mut sessions, request(0, EPOCH_FINAL, 1)).unwrap();
        assert_eq!(sessions.expire(EVICTION_AGE, |_| true).len(), 0);
        assert!(!sessions.evict(false, EVICTION_AGE));
        assert_eq!(sessions.connections_bytes, CONNECTION_BYTES + 1);
    }

    #[test]
    fn unused_sessions_expire() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 0, 1);
        let id = open(&mut sessions, 1);
        let (_, of_connection) = begin(&mut sessions, request(0, EPOCH_FINAL, 1)).unwrap();
        assert_eq!(sessions.expire(WATCH_AGE / 2, |_| false).len(), 0);
        assert_eq!(Rc::strong_count(&of_connection), 2);
        assert_eq!(sessions.expire(WATCH_AGE, |_| false).len(), 1);
        assert_eq!(Rc::strong_count(&of_connection), 1);
        assert_eq!(sessions.connections_bytes, 0);
        assert!(begin(&mut sessions, request(id, 1, 0)).is_ok());
    }

    #[test]
    fn epochs_and_ids_wrap_to_positive_values() {
        let mut sessions = Sessions::new(10, HELD_BYTES_MAX, 3, 4);
        let first = open(&mut sessions, 1);
        sessions.id_next = i32::MAX / 4 - 1;
        let ids = [(); 2].map(|()| open(&mut sessions, 1));
        assert_eq!(ids, [i32::MAX - 4, first + 4]);
        sessions.sessions.get_mut(&first).unwrap().epoch_next = i32::MAX;
        for (epoch, is_valid) in [(i32::MAX, true), (i32::MIN, false), (1, true), (2, true)] {
            let continued = begin(&mut sessions, request(first, epoch, 0));
            assert_eq!(continued.is_ok(), is_valid, "epoch {epoch}");
        }
    }

    #[test]
    fn only_its_user_closes_a_session_from_another_shard() {
        let [mut old, new] = [1, 2].map(|shard| Sessions::new(10, HELD_BYTES_MAX, shard, 4));
        let id = open(&mut old, 1);
        assert_eq!(
            new.other_shard_to_close(&request(id, EPOCH_INITIAL, 1)),
            Some(1)
        );
        assert_eq!(
            old.other_shard_to_close(&request(id, EPOCH_INITIAL, 1)),
            None
        );
        assert_eq!(new.other_shard_to_close(&request(id, 1, 1)), None);
        old.close_for(id, "User:b");
        assert_eq!(old.counts(), (1, 0));
        old.close_for(id, "User:a");
        assert_eq!(old.counts(), (0, 0));
    }
}
