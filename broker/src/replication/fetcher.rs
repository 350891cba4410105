//! The replica fetcher: one connection to each leader, with one request in flight for all partitions that this shard
//! follows there. Shell; `plan`, `fetch_size` and `response` have the rules, `update` changes the replicas, and
//! `progress` waits for the updates.
//!
//! Partitions with large responses move to a second fetcher (`bulk_fetcher`), so that the others do not wait for them.
//!
//! A fetch offset is always durable: a replica is left out of the requests until everything from the last response is
//! on disk. So with `acks=all` this replica has the records on disk, whichever broker leads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::{Rc, Weak};
use std::time::Duration;

use client::{Connection, ConnectionError};
use foldhash::HashMap;
use futures_lite::future;
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::FetchResponse;
use protocol::messages::fetch_request::ReplicaState;
use protocol::messages::fetch_response::PartitionData;
use protocol::partition_id::PartitionId;
use protocol::records::starts_with_message;
use runtime::clock;
use runtime::event::Event;
use storage::log::Log;

use crate::partition::Partition;
use crate::replication::bulk::{BulkPartitions, BulkState, Kind};
use crate::replication::bulk_fetcher;
use crate::replication::fetch_size::{FetchMemory, FetchSize, Round};
use crate::replication::out_of_range::OffsetLookup;
use crate::replication::peers;
use crate::replication::plan::Plan;
use crate::replication::progress::Retry;
use crate::replication::response::{
    FetchAction, classify, commits_despite_error, has_only_markers, has_unverified_end,
    keeps_only_deleted, truncation_offset,
};
use crate::replication::throttle::{self, Reservation, Traffic};
use crate::replication::update::{Change, Fetched, Update, is_settled, position};
use crate::shard::Shard;
use crate::shard::fetch_sessions::EPOCH_INITIAL;
use crate::shard::stalls::Activity;

/// After this time with nothing but errors, the leader's name is resolved again. A broker that is too old to confirm
/// its identity may be another one.
const RECONNECT_AFTER: Duration = Duration::from_secs(5);
/// How long a partition that has changed its leader waits for the request in flight, which it cannot join.
const NEW_LEADER_WAIT: Duration = Duration::from_millis(20);

/// The fetchers of one shard, by leader.
#[derive(Default)]
pub(crate) struct Fetchers {
    by_leader: RefCell<BTreeMap<(i32, Kind), Rc<Fetcher>>>,
    memory: Rc<FetchMemory>,
}

pub(super) struct Fetcher {
    shard: Weak<Shard>,
    pub(super) leader: i32,
    pub(super) kind: Kind,
    pub(super) bulk: RefCell<BulkPartitions>,
    /// Shared by the two fetchers of a leader.
    pub(super) bulk_state: Rc<Cell<BulkState>>,
    pub(super) plan: RefCell<Plan>,
    pub(super) followed: RefCell<HashMap<PartitionId, Rc<Partition>>>,
    /// Partitions removed since the last request. If one is added again, the response in flight does not apply to its
    /// current log.
    forgotten: RefCell<BTreeSet<PartitionId>>,
    /// We skipped data that the leader's session counts as delivered.
    pub(super) needs_full_fetch: Cell<bool>,
    /// Since the last request, this leader has taken over a partition that commits nothing until it is fetched.
    is_awaited: Cell<bool>,
    /// How often the last partition was removed.
    times_emptied: Cell<u64>,
    /// Notified when there is something to fetch, and when the last partition is removed.
    pub(super) changed: Event,
}

impl Fetchers {
    /// Starts fetching a partition from `leader`; -1 means that it has no leader. `is_new_epoch` is true if the leader
    /// epoch of an open replica has just changed.
    pub(crate) fn follow(
        &self,
        shard: &Rc<Shard>,
        id: PartitionId,
        partition: &Rc<Partition>,
        leader: i32,
        is_new_epoch: bool,
    ) {
        let mut kind = Kind::Ordinary;
        for fetcher in self.by_leader.borrow().values() {
            let is_replaced = |followed: Rc<Partition>| !Rc::ptr_eq(&followed, partition);
            if fetcher.leader != leader || fetcher.followed(id).is_some_and(is_replaced) {
                fetcher.forget(id);
            } else if fetcher.followed(id).is_some() {
                kind = fetcher.kind;
            }
        }
        if leader < 0 {
            return;
        }
        assert_ne!(leader, shard.settings.node_id, "a broker follows itself");
        let is_awaited = is_new_epoch && is_in_isr(shard, id);
        self.fetcher(shard, leader, kind)
            .add(id, Rc::clone(partition), is_awaited);
    }

    pub(super) fn fetcher(&self, shard: &Rc<Shard>, leader: i32, kind: Kind) -> Rc<Fetcher> {
        let mut by_leader = self.by_leader.borrow_mut();
        let other = by_leader.get(&(leader, kind.other()));
        let bulk_state = other
            .map(|other| Rc::clone(&other.bulk_state))
            .unwrap_or_default();
        let fetcher = by_leader.entry((leader, kind)).or_insert_with(|| {
            let fetcher = Rc::new(Fetcher {
                shard: Rc::downgrade(shard),
                leader,
                kind,
                bulk: RefCell::default(),
                bulk_state,
                plan: RefCell::default(),
                followed: RefCell::default(),
                forgotten: RefCell::default(),
                needs_full_fetch: Cell::default(),
                is_awaited: Cell::default(),
                times_emptied: Cell::default(),
                changed: Event::default(),
            });
            let (shard, running) = (Rc::clone(shard), Rc::clone(&fetcher));
            match kind {
                Kind::Ordinary => runtime::tasks::spawn(run(shard, running)).detach(),
                Kind::Bulk => runtime::tasks::spawn(bulk_fetcher::run(shard, running)).detach(),
            }
            fetcher
        });
        Rc::clone(fetcher)
    }

    /// Keeps a partition that has come from another shard from waiting for the request in flight.
    pub(crate) fn fetch_soon(&self, id: PartitionId) {
        let by_leader = self.by_leader.borrow();
        for fetcher in by_leader.values().filter(|it| it.followed(id).is_some()) {
            fetcher.is_awaited.set(true);
            fetcher.changed.notify();
        }
    }

    /// Stops fetching a partition.
    pub(crate) fn forget(&self, id: PartitionId) {
        for fetcher in self.by_leader.borrow().values() {
            fetcher.forget(id);
        }
    }
}

/// Fetches from one leader until the shard stops.
async fn run(shard: Rc<Shard>, fetcher: Rc<Fetcher>) {
    while !shard.stop.is_requested() {
        let has_partitions = || !fetcher.plan.borrow().is_empty();
        fetcher.changed.until(has_partitions).await;
        let fetched = match peers::connect(&shard, fetcher.leader, "fetcher").await {
            Ok(connection) => fetcher.fetch(&shard, connection).await.map_err(Into::into),
            Err(error) => Err(error),
        };
        if let Err(error) = fetched {
            let leader = fetcher.leader;
            if error.is_retriable() {
                tracing::debug!(leader, "fetch failed: {error}");
            } else {
                tracing::warn!(leader, "fetch failed: {error}");
            }
            fetcher.back_off_all(&shard, &error).await;
        }
    }
}

impl Fetcher {
    pub(super) fn add(&self, id: PartitionId, partition: Rc<Partition>, is_awaited: bool) {
        if self.followed.borrow_mut().insert(id, partition).is_none() && is_awaited {
            self.is_awaited.set(true);
        }
        self.plan.borrow_mut().add(id);
        self.changed.notify();
    }

    pub(super) fn forget(&self, id: PartitionId) {
        if self.followed.borrow_mut().remove(&id).is_none() {
            return;
        }
        self.plan.borrow_mut().remove(id);
        self.bulk.borrow_mut().remove(id);
        self.forgotten.borrow_mut().insert(id);
        if let Some(shard) = self.shard.upgrade() {
            shard.stalls.clear(Activity::Replication, id);
        }
        if self.followed.borrow().is_empty() {
            self.times_emptied.set(self.times_emptied.get() + 1);
            self.changed.notify();
        }
    }

    /// Waits until the request in flight is to be abandoned with its connection, in one of two cases:
    ///
    /// * The last partition is removed, even if another is added right afterwards. A leader that has lost its power
    ///   never responds, and may lead again soon.
    /// * Producers wait for a partition that the request lacks. If the others are idle, the leader would hold the request
    ///   for `replica.fetch.wait.max.ms`.
    async fn request_outdated(&self) {
        let before = self.times_emptied.get();
        let was_emptied = || self.times_emptied.get() != before;
        let is_outdated = || was_emptied() || self.is_awaited.get();
        self.changed.until(is_outdated).await;
        if !was_emptied() {
            runtime::tasks::sleep(NEW_LEADER_WAIT).await;
        }
    }

    pub(super) fn followed(&self, id: PartitionId) -> Option<Rc<Partition>> {
        self.followed.borrow().get(&id).map(Rc::clone)
    }

    /// Returns the partition, unless its leader or its log has changed since the last request.
    pub(super) fn requested(&self, id: PartitionId) -> Option<Rc<Partition>> {
        self.followed(id)
            .filter(|_| !self.forgotten.borrow().contains(&id))
    }

    /// Reports a stall for every partition and backs off, after a whole request has failed.
    async fn back_off_all(&self, shard: &Shard, cause: &dyn Display) {
        let ids: Vec<PartitionId> = self.followed.borrow().keys().copied().collect();
        for id in ids {
            self.report_stall(shard, id, cause);
        }
        runtime::tasks::sleep(shard.settings.replication.backoff).await;
    }

    /// Fetches over one connection, as long as there is something to fetch and the errors do not persist.
    pub(super) async fn fetch(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        mut connection: Connection,
    ) -> Result<(), ConnectionError> {
        connection.receive_into(shard.pool.clone()).await?;
        connection.expect_fetch_responses(shard.settings.replication.fetch_wait_max);
        self.plan.borrow_mut().begin_session();
        let mut size = FetchSize::new(&shard.settings.replication);
        let budget = (shard.settings).per_shard(shard.settings.limits.request_memory_bytes);
        let mut failing_since = None;
        while !shard.stop.is_requested() && self.keeps_partitions(shard) {
            let Some(reservations) = self.prepare_request(shard).await else {
                continue;
            };
            let node_id = shard.settings.node_id;
            let replica = ReplicaState {
                replica_id: node_id,
                replica_epoch: shard.broker_epoch,
            };
            let position_of = |id| {
                let partition = self.followed(id)?;
                assert!(is_settled(partition.log()), "fetch offset is not durable");
                Some(position(&partition))
            };
            let (settings, now) = (&shard.settings.replication, clock::monotonic());
            size.begin_round(&shard.replication.fetchers.memory, budget);
            let mut request =
                self.plan
                    .borrow_mut()
                    .request(replica, settings, &size, now, position_of);
            request.max_wait_ms = request.max_wait_ms.min(self.bulk_state.get().wait_ms_max());
            self.forgotten.borrow_mut().clear();
            self.is_awaited.set(false);
            let responded = async { Some(connection.call(&request).await) };
            let outdated = async {
                self.request_outdated().await;
                None
            };
            let Some(response) = future::or(responded, outdated).await else {
                return Ok(());
            };
            drop(reservations);
            let response = response?;
            let is_accepted = response.error_code == ErrorCode::None.code();
            let has_failed = !is_accepted || denies_leadership(&response);
            if is_accepted {
                let session_id = response.session_id;
                self.process_response(shard, &mut connection, response, &mut size, now)
                    .await?;
                self.plan.borrow_mut().response_processed(session_id);
                let is_back = |id: &PartitionId| self.followed(*id).is_some();
                if self.forgotten.borrow().iter().any(is_back) {
                    self.needs_full_fetch.set(true);
                }
            } else {
                // Usually the leader has evicted the session. A full fetch must not fail.
                self.needs_full_fetch.set(true);
                if request.session_epoch == EPOCH_INITIAL {
                    let cause = format!("the leader responds {}", error_name(response.error_code));
                    self.back_off_all(shard, &cause).await;
                }
            }
            // An incremental response omits the partitions that are idle and healthy.
            let is_failing = has_failed && !(is_accepted && self.plan.borrow().has_fetchable());
            failing_since = is_failing.then(|| failing_since.unwrap_or(now));
            if failing_since.is_some_and(|since| now >= since + RECONNECT_AFTER) {
                break;
            }
        }
        Ok(())
    }

    /// Decides which partitions go into the next request. Returns `None` if it had to wait; the caller then tries
    /// again.
    async fn prepare_request(self: &Rc<Self>, shard: &Rc<Shard>) -> Option<Vec<Reservation>> {
        if self.needs_full_fetch.take() {
            self.plan.borrow_mut().begin_session();
        }
        self.plan.borrow_mut().resume_due(clock::monotonic());
        if !self.plan.borrow().has_fetchable() {
            self.wait_for_fetchable().await;
            return None;
        }
        let unsettled = self.unsettled();
        if !unsettled.is_empty() {
            self.apply(shard, unsettled).await;
            return None;
        }
        let reservations = self.throttle(shard);
        self.plan.borrow().has_fetchable().then_some(reservations)
    }

    async fn wait_for_fetchable(&self) {
        let due = self.plan.borrow().next_due();
        let changed = self.changed.until(|| {
            let plan = self.plan.borrow();
            plan.is_empty() || plan.has_fetchable() || plan.next_due() != due
        });
        match due {
            Some(due) => drop(runtime::tasks::until(due, changed).await),
            None => changed.await,
        }
    }

    /// Returns the replicas of the next request whose log end offset is not final yet, because they were leaders or
    /// followed another leader a moment ago.
    fn unsettled(&self) -> Vec<Update> {
        let update = |id| {
            let partition = self.followed(id).filter(|found| !is_settled(found.log()))?;
            Some(Update {
                id,
                before: position(&partition),
                partition,
                change: Change::Settle,
            })
        };
        self.plan.borrow().to_send().filter_map(update).collect()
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
        ids.retain(|id| !plan.is_caught_up(*id) && !is_in_isr(shard, *id));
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

    /// Applies a response. When this returns, each replica is durable or left out of the next request.
    async fn process_response(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        connection: &mut Connection,
        response: FetchResponse,
        size: &mut FetchSize,
        sent_at: Duration,
    ) -> Result<(), ConnectionError> {
        shard.meters.borrow_mut().replica_fetches += 1;
        let throttle = throttle::of(shard, Traffic::Follower);
        let partitions = || {
            response
                .responses
                .iter()
                .flat_map(|topic| &topic.partitions)
        };
        let bytes = partitions().map(records_bytes).sum();
        let may_grow = size.grows_after(bytes);
        let mut has_throttled = false;
        let mut updates =
            Vec::with_capacity(partitions().count().min(self.followed.borrow().len()));
        for topic in response.responses {
            for data in topic.partitions {
                let id = PartitionId::new(topic.topic_id, data.partition_index);
                let Some(partition) = self.requested(id) else {
                    continue;
                };
                let received = records_bytes(&data);
                if let Some(throttle) = &throttle
                    && received > 0
                    && throttle::covers(shard, Traffic::Follower, id)
                {
                    throttle.record(received, is_in_isr(shard, id));
                }
                let is_throttled = may_grow && throttle::may_delay(shard, id, self.leader);
                has_throttled |= is_throttled;
                size.received(id, received, is_throttled, sent_at);
                if size.shows_backlog(received) {
                    self.bulk.borrow_mut().note(id, clock::latest());
                }
                let update = self.update_for(shard, connection, (id, partition), data, size);
                updates.extend(update.await?);
            }
        }
        self.apply(shard, updates).await;
        let now = clock::monotonic();
        let round = Round {
            bytes,
            time: now.saturating_sub(sent_at),
            is_throttled: has_throttled,
        };
        size.end_round(round, now);
        Ok(())
    }

    /// Turns the response for one partition into an update. Returns `None` if the partition is to be fetched again
    /// after a backoff.
    async fn update_for(
        &self,
        shard: &Shard,
        connection: &mut Connection,
        (id, partition): (PartitionId, Rc<Partition>),
        data: PartitionData,
        size: &FetchSize,
    ) -> Result<Option<Update>, ConnectionError> {
        let (log, before) = (partition.log(), position(&partition));
        let lookup = OffsetLookup {
            connection,
            replica_id: shard.settings.node_id,
            log: log.id(),
            position: before,
        };
        let high_watermark = log.high_watermark().get();
        let action = if commits_despite_error(before, high_watermark, &data) {
            FetchAction::Append
        } else {
            classify(&data)
        };
        let change = match action {
            FetchAction::Append if has_unverified_end(before, high_watermark, &data) => {
                Ok(Change::Restart(data.log_start_offset))
            }
            FetchAction::Append => {
                let mut records = data.records.unwrap_or_default();
                let lacks_space = discard_without_space(log, &mut records);
                // With a lower epoch than the leader's own for these offsets, every fetch would diverge.
                let first_epoch = if starts_with_message(&records) {
                    Box::pin(lookup.epoch_of(&records)).await?
                } else {
                    Some(0)
                };
                first_epoch.ok_or(Retry::Soon).map(|first_epoch| {
                    Change::Append(Fetched {
                        records,
                        high_watermark: data.high_watermark,
                        log_start_offset: data.log_start_offset,
                        first_epoch,
                        lacks_space,
                        _grant: size.grant(),
                    })
                })
            }
            FetchAction::Truncate { epoch, end_offset } => {
                let own_epoch_end = log.end_offset_for_epoch(epoch);
                let offset = truncation_offset(own_epoch_end, epoch, end_offset, before.end_offset);
                if keeps_only_deleted(offset, before.start_offset, &data) {
                    Ok(Change::Restart(data.log_start_offset))
                } else {
                    Ok(Change::Truncate(offset))
                }
            }
            FetchAction::OutOfRange => Box::pin(lookup.out_of_range()).await?.ok_or(Retry::Soon),
            FetchAction::Tiered => Box::pin(lookup.tiered()).await?.ok_or(Retry::AfterBackoff),
            FetchAction::RetrySoon => Err(Retry::Soon),
            FetchAction::BackOff => Err(Retry::AfterBackoff),
        };
        match change {
            Ok(change) => Ok(Some(Update {
                id,
                partition,
                before,
                change,
            })),
            Err(retry) => {
                let (error, offset) = (error_name(data.error_code), before.end_offset);
                let cause = format!("the leader responds {error} to a fetch at offset {offset}");
                self.retry(shard, id, retry, &cause);
                Ok(None)
            }
        }
    }
}

/// Takes the disk space for fetched records, or else discards them. Returns whether it has discarded them.
fn discard_without_space(log: &Log, records: &mut bytes::Bytes) -> bool {
    if records.is_empty() || log.take_space(records.len()) || has_only_markers(records) {
        return false;
    }
    records.clear();
    true
}

fn denies_leadership(response: &FetchResponse) -> bool {
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions)
        .peekable();
    partitions.peek().is_some()
        && partitions.all(|data| matches!(classify(data), FetchAction::RetrySoon))
}

fn records_bytes(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, bytes::Bytes::len)
}

fn is_in_isr(shard: &Shard, id: PartitionId) -> bool {
    throttle::is_in_isr(shard, id, shard.settings.node_id)
}
