//! Sends a fetcher's requests over one connection, and receives their responses. Shell; `plan` builds the requests.
//!
//! One request is always in flight. If the leader accepts pipelining, another follows whenever there is something to
//! report, such as a completed write. It makes the leader respond to the one before it.
//!
//! The leader closes the connection if a request arrives after the SASL session has expired. So no request is sent once
//! re-authentication is due, and the fetcher re-authenticates after the last response. Each request's wait ends at that
//! time. The leader counts the wait from when it reads the request, so a leader that has paused responds that much later.

use std::collections::VecDeque;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use client::{Connection, ConnectionError, WriteHalf};
use futures_lite::future;
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::ReplicaState;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

use crate::replication::FETCHES_IN_FLIGHT_MAX;
use crate::replication::fetch_size::FetchSize;
use crate::replication::fetcher::{Fetcher, memory_budget};
use crate::replication::plan::{Listed, Position};
use crate::replication::receive::denies_leadership;
use crate::replication::throttle::{self, Reservation, Traffic};
use crate::replication::update::{Change, Update, WriteWait, is_settled, position};
use crate::shard::Shard;
use crate::shard::fetch_sessions::EPOCH_INITIAL;

/// After this time with nothing but errors, the leader's name is resolved again. A broker that is too old to confirm
/// its identity may be another one.
const RECONNECT_AFTER: Duration = Duration::from_secs(5);
/// How long a partition that has changed its leader waits for a request in flight that it cannot join.
const NEW_LEADER_WAIT: Duration = Duration::from_millis(20);
/// A request for more partitions is sent behind at most one other. The leader may not read further ones while it sends a
/// response, and the fetcher does not read while it sends, so they must fit into the socket's buffers.
const SMALL_REQUEST_PARTITIONS_MAX: usize = 128;

/// A request in flight.
pub(super) struct Sent {
    pub(super) number: u64,
    pub(super) at: Duration,
    is_full: bool,
    reservations: Vec<Reservation>,
}

/// Offset lookups need a connection without a fetch in flight.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Drain {
    #[default]
    NotWanted,
    /// The next request does not wait at the leader.
    Wanted,
    /// No further request is sent until that one has its response.
    Begun,
}

impl Fetcher {
    /// Fetches over one connection, as long as there is something to fetch and the errors do not persist.
    pub(super) async fn fetch(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        mut connection: Connection,
    ) -> Result<(), ConnectionError> {
        connection.receive_into(shard.pool.clone()).await?;
        connection.expect_fetch_responses(shard.settings.replication.fetch_wait_max);
        self.plan.borrow_mut().begin_session();
        self.size
            .replace(FetchSize::new(&shard.settings.replication));
        self.drain.take();
        let mut in_flight = VecDeque::new();
        let mut failing_since = None;
        while !shard.stop.is_requested() && !self.plan.borrow().is_empty() {
            if in_flight.is_empty() {
                if self.drain.get() == Drain::Begun {
                    self.drain.take();
                }
                connection.reauthenticate_if_due().await?;
                self.was_emptied.set(false);
                let due = connection.reauthentication_due();
                let Some(sent) = self.send(shard, &mut connection.outlet, due).await? else {
                    self.wait_for_fetchable().await;
                    continue;
                };
                in_flight.push_back(sent);
            }
            let response = self.receive(shard, &mut connection, &mut in_flight).await?;
            let Some((response, mut sent)) = response.zip(in_flight.pop_front()) else {
                return Ok(());
            };
            sent.reservations.clear();
            if !self.plan.borrow().is_of_session(sent.number) {
                continue;
            }
            let is_accepted = response.error_code == ErrorCode::None.code();
            let has_failed = !is_accepted || denies_leadership(&response);
            if is_accepted {
                self.process_response(shard, &mut connection, response, &sent, in_flight.len())
                    .await?;
            } else {
                // Usually the leader has evicted the session. A full fetch must not fail.
                self.needs_full_fetch.set(true);
                if sent.is_full {
                    let cause = format!("the leader responds {}", error_name(response.error_code));
                    self.back_off_all(shard, &cause).await;
                }
            }
            // An incremental response omits the partitions that are idle and healthy.
            let is_failing = has_failed && !(is_accepted && self.plan.borrow().has_fetchable());
            failing_since = is_failing.then(|| failing_since.unwrap_or(sent.at));
            if failing_since.is_some_and(|since| sent.at >= since + RECONNECT_AFTER) {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn want_drain(&self) {
        if self.drain.get() == Drain::NotWanted {
            self.drain.set(Drain::Wanted);
        }
    }

    /// Waits for the next response, and sends further requests meanwhile. Returns `None` if the requests are abandoned with
    /// their connection, in one of two cases:
    ///
    /// * The last partition is removed, even if another is added right afterwards. A leader that has lost its power
    ///   never responds, and may lead again soon.
    /// * Without pipelining, producers wait for a partition that the request lacks. If the others are idle, the leader
    ///   would hold the request for `replica.fetch.wait.max.ms`.
    async fn receive(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        connection: &mut Connection,
        in_flight: &mut VecDeque<Sent>,
    ) -> Result<Option<FetchResponse>, ConnectionError> {
        let reauthentication_due = connection.reauthentication_due();
        let may_send = || reauthentication_due.is_none_or(|due| clock::latest() < due);
        let Connection { inlet, outlet, .. } = connection;
        let frame = {
            let mut frame = pin!(inlet.frame());
            loop {
                let is_awaited = || self.is_awaited.get() && !self.plan.borrow().is_pipelined();
                let has_request = || self.has_request(in_flight.len()) && may_send();
                let has_work = || self.was_emptied.get() || is_awaited() || has_request();
                let interrupted = async {
                    self.wait_for(has_work).await;
                    None
                };
                // Reports come first, because a series of large responses would otherwise delay them.
                if let Some(frame) =
                    future::or(interrupted, async { Some(frame.as_mut().await) }).await
                {
                    break frame;
                }
                if self.was_emptied.get() {
                    return Ok(None);
                }
                if is_awaited() {
                    let Ok(frame) = tasks::timeout(NEW_LEADER_WAIT, frame).await else {
                        return Ok(None);
                    };
                    break frame;
                }
                tasks::turn_end().await; // the other writes of the same commit complete
                in_flight.extend(self.send(shard, outlet, reauthentication_due).await?);
            }
        };
        let version = outlet.version::<FetchRequest>()?;
        inlet.decode::<FetchRequest>(frame?, version).map(Some)
    }

    /// Whether to send a request behind those that are in flight.
    fn has_request(&self, in_flight: usize) -> bool {
        let plan = self.plan.borrow();
        let is_full = self.needs_full_fetch.get();
        let is_small = !is_full && plan.changes() <= SMALL_REQUEST_PARTITIONS_MAX;
        let in_flight_max = if is_small { FETCHES_IN_FLIGHT_MAX } else { 2 };
        let has_reason = match self.drain.get() {
            Drain::NotWanted => is_full || plan.changes() > 0,
            Drain::Wanted => true,
            Drain::Begun => false,
        };
        plan.is_pipelined() && has_reason && in_flight < in_flight_max && plan.has_fetchable()
    }

    /// Sends the next request. Returns `None` if no partition can be fetched now, or if re-authentication is due.
    async fn send(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        outlet: &mut WriteHalf,
        reauthentication_due: Option<Duration>,
    ) -> Result<Option<Sent>, ConnectionError> {
        let Some(reservations) = self.prepare_request(shard).await else {
            return Ok(None);
        };
        let now = clock::monotonic();
        // This is checked after the preparation, which may have waited for the disk.
        if reauthentication_due.is_some_and(|due| due <= now) {
            return Ok(None);
        }
        let mut request = self.build_request(shard, now, reauthentication_due);
        self.is_awaited.set(false);
        if self.drain.get() == Drain::Wanted {
            self.drain.set(Drain::Begun);
            request.max_wait_ms = 0;
        }
        let sent = Sent {
            number: self.plan.borrow().last_request(),
            at: now,
            is_full: request.session_epoch == EPOCH_INITIAL,
            reservations,
        };
        let version = outlet.version::<FetchRequest>()?;
        outlet.send(&request, version).await?;
        Ok(Some(sent))
    }

    fn build_request(
        &self,
        shard: &Shard,
        now: Duration,
        reauthentication_due: Option<Duration>,
    ) -> FetchRequest {
        let replica = ReplicaState {
            replica_id: shard.settings.node_id,
            replica_epoch: shard.broker_epoch,
        };
        let describe = |id, continued: Option<Position>| {
            let partition = self.followed(id)?;
            let settled = || {
                assert!(is_settled(&partition), "fetch offset is not durable");
                position(&partition)
            };
            let is_in_isr = partition.state() == crate::partition::ReplicaState::Follower;
            Some(Listed {
                position: continued.unwrap_or_else(settled),
                is_throttled: !is_in_isr && throttle::may_delay(shard, id, self.leader),
            })
        };
        let mut plan = self.plan.borrow_mut();
        let mut size = self.size.borrow_mut();
        size.begin_round(
            &shard.replication.fetchers.memory,
            memory_budget(shard),
            plan.is_pipelined(),
        );
        let settings = &shard.settings.replication;
        let wait_max = plan.wait_max(settings.fetch_wait_max, now, reauthentication_due);
        plan.request(replica, settings, &size, wait_max, describe)
    }

    /// Decides which partitions go into the next request. Returns `None` if there are none.
    async fn prepare_request(self: &Rc<Self>, shard: &Rc<Shard>) -> Option<Vec<Reservation>> {
        loop {
            if self.needs_full_fetch.take() {
                self.plan.borrow_mut().begin_session();
            }
            self.plan.borrow_mut().resume_due(clock::monotonic());
            let unsettled = self.unsettled();
            if unsettled.is_empty() {
                let reservations = self.throttle(shard);
                return self.plan.borrow().has_fetchable().then_some(reservations);
            }
            let is_pipelined = self.plan.borrow().is_pipelined();
            let wait = if is_pipelined {
                WriteWait::Never
            } else {
                WriteWait::Always
            };
            self.apply(shard, unsettled, wait).await;
        }
    }

    async fn wait_for_fetchable(&self) {
        let has_work = || {
            let plan = self.plan.borrow();
            plan.is_empty() || plan.has_fetchable()
        };
        self.wait_for(has_work).await;
    }

    /// Waits until `has_work` holds. Meanwhile it resumes each paused partition when that is due.
    async fn wait_for(&self, has_work: impl Fn() -> bool) {
        while !has_work() {
            let due = self.plan.borrow().next_due();
            let has_changed = || has_work() || self.plan.borrow().next_due() != due;
            let changed = self.changed.until(has_changed);
            match due {
                None => changed.await,
                Some(due) => {
                    if tasks::until(due, changed).await.is_err() {
                        self.plan.borrow_mut().resume_due(clock::monotonic());
                    }
                }
            }
        }
    }

    /// Returns the replicas that the next request is to list at their log end offset, if that is not final yet. They were
    /// leaders or followed another leader a moment ago, or they were reset while they wrote.
    fn unsettled(&self) -> Vec<Update> {
        let mut plan = self.plan.borrow_mut();
        let mut outdated = Vec::new();
        let mut updates = Vec::new();
        for id in plan.to_send() {
            let Some(partition) = self.followed(id) else {
                continue;
            };
            if let Some(continued) = plan.continued_position(id) {
                if continued.leader_epoch == partition.leader_epoch()
                    && continued.end_offset <= partition.log().end_offset()
                {
                    continue;
                }
                outdated.push(id);
            }
            if !is_settled(&partition) {
                let before = position(&partition);
                updates.push(Update::new(id, partition, before, Change::Settle));
            }
        }
        for id in outdated {
            plan.reset(id);
        }
        updates
    }

    /// Leaves out the lagging throttled replicas for which `follower.replication.throttled.rate` has no room. The others reserve
    /// their share before the request, or all shards would fetch at the same moment.
    fn throttle(&self, shard: &Shard) -> Vec<Reservation> {
        let Some(throttle) = throttle::of(shard, Traffic::Follower) else {
            return Vec::new();
        };
        let bytes_max = usize::try_from(shard.settings.replication.fetch_bytes_max).unwrap_or(0);
        let mut plan = self.plan.borrow_mut();
        let mut ids: Vec<PartitionId> = plan.to_send().collect();
        ids.retain(|id| throttle::covers(shard, Traffic::Follower, *id));
        ids.retain(|id| {
            !plan.is_caught_up(*id) && !throttle::is_exempt(shard, *id, shard.settings.node_id)
        });
        plan.sort_by_last_progress(&mut ids);
        let mut reservations = Vec::new();
        for id in ids {
            match throttle.delay() {
                Some(delay) => plan.pause(id, clock::monotonic() + delay),
                None => reservations.push(throttle.reserve_for_request(bytes_max)),
            }
        }
        reservations
    }
}
