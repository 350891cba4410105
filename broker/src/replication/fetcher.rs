//! A follower's fetches: one connection to each leader, one request at a time for all partitions that this shard follows
//! there. Shell; `plan` has the rules.
//!
//! What a request says of this replica is durable: the next one is sent when everything from the last answer is on the disk.
//! So `acks=all` means "on the disk" for this replica whoever leads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use client::{Connection, ConnectionError};
use foldhash::HashMap;
use futures_lite::future;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::ReplicaState;
use protocol::messages::fetch_response::{FetchResponse, PartitionData};
use protocol::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use protocol::records::BatchIter;
use runtime::clock;
use runtime::event::Event;
use storage::journal::space::append_bytes;
use storage::log::{AppendError, Log, Origin};

use crate::partition::Partition;
use crate::partition::table::PartitionId;
use crate::replication::peers;
use crate::replication::plan::{Plan, Position, Verdict, cut_at, judge};
use crate::replication::throttle::UNLIMITED;
use crate::shard::{Shard, append_order};
use crate::tiering::replica::{self, LeadersTier};

/// Timestamps that stand for the end and the start of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;

/// The metadata of a new leader reaches the brokers at different times, and no record is committed meanwhile.
const SOON: Duration = Duration::from_millis(20);
/// Before a replica is looked at again whose disk is slow.
const DISK_REST: Duration = Duration::from_millis(100);

/// The fetchers of one shard, by leader.
#[derive(Default)]
pub(crate) struct Fetchers {
    by_leader: RefCell<BTreeMap<i32, Rc<Fetcher>>>,
}

struct Fetcher {
    leader: i32,
    plan: RefCell<Plan>,
    followed: RefCell<HashMap<PartitionId, Rc<Partition>>>,
    /// Since the last request. Should one of them come back, its answer is for another log than the one that it has now.
    forgotten: RefCell<BTreeSet<PartitionId>>,
    /// How often the leader had nothing left to lead for this shard.
    desertions: Cell<u64>,
    /// Notified when there is something to fetch, or nothing any more.
    changed: Event,
}

impl Fetchers {
    /// Fetches a partition from its leader from now on; -1 is no leader.
    pub(crate) fn follow(
        &self,
        shard: &Rc<Shard>,
        id: PartitionId,
        partition: &Rc<Partition>,
        leader: i32,
    ) {
        for (other, fetcher) in self.by_leader.borrow().iter() {
            if *other != leader {
                fetcher.forget(id);
            }
        }
        if leader < 0 {
            return;
        }
        let mut by_leader = self.by_leader.borrow_mut();
        let fetcher = by_leader.entry(leader).or_insert_with(|| {
            let fetcher = Rc::new(Fetcher {
                leader,
                plan: RefCell::default(),
                followed: RefCell::default(),
                forgotten: RefCell::default(),
                desertions: Cell::default(),
                changed: Event::default(),
            });
            runtime::tasks::spawn(run(Rc::clone(shard), Rc::clone(&fetcher))).detach();
            fetcher
        });
        let partition = Rc::clone(partition);
        fetcher.followed.borrow_mut().insert(id, partition);
        fetcher.plan.borrow_mut().add(id);
        fetcher.changed.notify();
    }

    /// This broker follows the partition no more.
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
            match error.may_pass() {
                true => tracing::debug!(leader, "fetches from this leader begin anew: {error}"),
                false => tracing::warn!(leader, "what this leader answers cannot be used: {error}"),
            }
            runtime::tasks::sleep(shard.settings.replication.backoff).await;
        }
    }
}

impl Fetcher {
    fn forget(&self, id: PartitionId) {
        self.plan.borrow_mut().remove(id);
        let was_followed = self.followed.borrow_mut().remove(&id).is_some();
        if was_followed {
            self.forgotten.borrow_mut().insert(id);
        }
        if was_followed && self.followed.borrow().is_empty() {
            self.desertions.set(self.desertions.get() + 1);
            self.changed.notify();
        }
    }

    /// Waits until there is nothing left to fetch, if only for a moment.
    async fn deserted(&self) {
        let before = self.desertions.get();
        let is_deserted = || self.desertions.get() != before;
        self.changed.until(is_deserted).await;
    }

    fn followed(&self, id: PartitionId) -> Option<Rc<Partition>> {
        self.followed.borrow().get(&id).map(Rc::clone)
    }

    /// Fetches over one connection, as long as there is something to fetch.
    async fn fetch(
        &self,
        shard: &Rc<Shard>,
        mut connection: Connection,
    ) -> Result<(), ConnectionError> {
        self.plan.borrow_mut().begin_session();
        while !shard.stop.is_requested() && !self.plan.borrow().is_empty() {
            if !self.plan.borrow_mut().wake_rested(clock::monotonic()) {
                self.rest().await;
                continue;
            }
            if let Some((id, log)) = self.not_durable() {
                self.wait_for_disk(id, &log).await;
                continue;
            }
            let own = shard.settings.node_id;
            let replica = ReplicaState {
                replica_id: own,
                replica_epoch: shard.broker_epoch,
            };
            let position_of = |id| Some(position(&*self.followed(id)?));
            let settings = &shard.settings.replication;
            let request = self
                .plan
                .borrow_mut()
                .request(replica, settings, position_of);
            self.forgotten.borrow_mut().clear();
            // a leader that has lost its power never answers, and may lead again soon
            let answered = async { Some(connection.call(&request).await) };
            let deserted = async {
                self.deserted().await;
                None
            };
            let Some(response) = future::or(answered, deserted).await else {
                return Ok(());
            };
            let response = response?;
            if response.error_code == ErrorCode::None.code() {
                let session_id = response.session_id;
                self.take(shard, &mut connection, response).await?;
                self.plan.borrow_mut().answered(session_id);
                if self
                    .forgotten
                    .borrow()
                    .iter()
                    .any(|id| self.followed(*id).is_some())
                {
                    // the leader takes for told what was passed over
                    self.plan.borrow_mut().begin_session();
                }
            } else {
                // the leader has forgotten the session
                self.plan.borrow_mut().begin_session();
            }
        }
        Ok(())
    }

    /// A replica of the next request whose end is still on its way to the disk: it led a moment ago, or followed another.
    fn not_durable(&self) -> Option<(PartitionId, Rc<Log>)> {
        self.plan.borrow().to_tell().find_map(|id| {
            let log = Rc::clone(self.followed(id)?.log());
            (log.durable().get() < log.end_offset()).then_some((id, log))
        })
    }

    /// If that takes long, or fails, the other partitions go on without this one.
    async fn wait_for_disk(&self, id: PartitionId, log: &Log) {
        let end = log.end_offset();
        let waited = runtime::tasks::timeout(SOON, log.durable().wait_for(end)).await;
        if !matches!(waited, Ok(Ok(()))) {
            self.plan
                .borrow_mut()
                .rest(id, clock::monotonic() + DISK_REST);
        }
    }

    /// Until a partition has rested, or a new one comes.
    async fn rest(&self) {
        let until = self.plan.borrow().next_rested();
        let now = clock::monotonic();
        let has_more = || self.plan.borrow_mut().wake_rested(now);
        let more = self.changed.until(has_more);
        match until {
            Some(until) => drop(runtime::tasks::until(until, more).await),
            None => more.await,
        }
    }

    /// Does what an answer asks for. Returns when all of it is durable.
    async fn take(
        &self,
        shard: &Rc<Shard>,
        connection: &mut Connection,
        response: FetchResponse,
    ) -> Result<(), ConnectionError> {
        shard.meters.borrow_mut().replica_fetches += 1;
        let mut appending = Vec::new();
        let rests_until = clock::monotonic() + shard.settings.replication.backoff;
        for topic in response.responses {
            for data in topic.partitions {
                let id = (topic.topic_id, data.partition_index);
                let is_as_asked = !self.forgotten.borrow().contains(&id);
                let Some(partition) = self.followed(id).filter(|_| is_as_asked) else {
                    continue; // it has had another leader since the request, or has moved away
                };
                match judge(&data) {
                    Verdict::Append => {
                        let appended = append(shard, &partition, data.records.clone());
                        appending.push((id, partition, data, appended));
                        continue;
                    }
                    Verdict::Truncate { epoch, end_offset } => {
                        if truncate(&partition, epoch, end_offset).await {
                            self.plan.borrow_mut().moved(id);
                            continue;
                        }
                    }
                    Verdict::OutOfRange => {
                        if begin_where_leader_does(shard, connection, id, &partition).await? {
                            self.plan.borrow_mut().moved(id);
                            continue;
                        }
                    }
                    Verdict::Soon => {
                        self.plan.borrow_mut().rest(id, clock::monotonic() + SOON);
                        continue;
                    }
                    Verdict::Stop => {
                        self.plan.borrow_mut().stop(id);
                        continue;
                    }
                    Verdict::Tiered => begin_from_tier(shard, connection, id, &partition).await?,
                    Verdict::Rest => {}
                }
                let (leader, error) = (self.leader, data.error_code);
                tracing::debug!(partition = %partition.log().id(), leader, error, "fetched later");
                self.plan.borrow_mut().rest(id, rests_until);
            }
        }
        for (id, partition, data, appended) in appending {
            match appended.await {
                Ok(appended) => {
                    let deleted = follow_bounds(&partition, &data).await;
                    note_lag(shard, id, &partition, &data);
                    let bytes = data.records.as_ref().map_or(0, Bytes::len);
                    if let Some(until) = held_back_until(shard, id, bytes) {
                        self.plan.borrow_mut().rest(id, until);
                    } else if appended || deleted {
                        self.plan.borrow_mut().moved(id);
                    }
                }
                Err(error) => {
                    let leader = self.leader;
                    tracing::error!(partition = %partition.log().id(), leader, "what the leader sent is not appended: {error}");
                    self.plan.borrow_mut().rest(id, rests_until);
                }
            }
        }
        Ok(())
    }
}

/// When a throttled replica may fetch again that has got so much. One that is in sync is not held back: it would leave.
fn held_back_until(shard: &Shard, (topic, index): PartitionId, bytes: usize) -> Option<Duration> {
    let rate = shard.settings_now.borrow().replication.follower_rate;
    if bytes == 0 || rate >= UNLIMITED {
        return None;
    }
    let (image, own) = (shard.image(), shard.settings.node_id);
    let topic = image.topic_by_id(topic)?;
    let throttled = &shard.topic_config(&image, topic).throttled_at_follower;
    if !throttled.contains(index, own) || topic.partition(index)?.isr.contains(&own) {
        return None;
    }
    let mut throttle = shard.replication.fetched.borrow_mut();
    throttle.took(bytes, shard.share_of(rate), clock::monotonic());
    Some(throttle.rests_until())
}

fn position(partition: &Partition) -> Position {
    let log = partition.log();
    Position {
        leader_epoch: partition.leader_epoch(),
        end_offset: log.end_offset(),
        last_epoch: log.latest_epoch().unwrap_or(-1),
        start_offset: log.earliest_offset(),
    }
}

/// Appends the leader's batches; the future is done when they are durable, and says whether there were any.
fn append(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    records: Option<Bytes>,
) -> impl Future<Output = Result<bool, AppendError>> + use<> {
    let records = records.unwrap_or_default();
    let room = BatchIter::new(&records).map(|(.., batch)| append_bytes(batch.len() as u64));
    let (room, log) = (room.sum(), Rc::clone(partition.log()));
    let (is_empty, epoch) = (records.is_empty(), partition.leader_epoch());
    let partition = Rc::clone(partition);
    let appended = append_order::enter(shard, room, move |_| {
        // while this waited for room another leader may have taken office: perhaps this broker
        let appended = match partition.leader_epoch() == epoch {
            true => append_all(&log, &records),
            false => Ok(log.end_offset()),
        };
        async move {
            let end_offset = appended?;
            let durable = log.durable().wait_for(end_offset).await;
            durable.map_err(|_| AppendError::StorageFailed)
        }
    });
    async move { appended.await.map(|()| !is_empty) }
}

/// The end of the log with them.
fn append_all(log: &Rc<Log>, records: &Bytes) -> Result<i64, AppendError> {
    let now_ms = clock::now_ms();
    for (_, header, batch) in BatchIter::new(records) {
        if header.base_offset < log.end_offset() && header.next_offset() <= log.end_offset() {
            continue; // the answer begins with the batch that holds the offset asked for
        }
        log.append(Origin::Leader { batch }, now_ms)?;
    }
    Ok(log.end_offset())
}

/// Takes up from an answer what is committed, and what the leader has deleted; says whether that was anything.
async fn follow_bounds(partition: &Partition, data: &PartitionData) -> bool {
    let log = partition.log();
    if partition.is_led_here() {
        return false; // since the answer came
    }
    if data.high_watermark >= 0 {
        log.set_replicated(data.high_watermark);
    }
    let start_offset = data.log_start_offset.min(log.high_watermark().get());
    if start_offset <= log.earliest_offset() {
        return false;
    }
    let advanced = log.advance_start_offset(start_offset).await;
    if let Err(error) = &advanced {
        tracing::warn!(partition = %log.id(), "the log start offset does not follow the leader's: {error}");
    }
    advanced.is_ok()
}

/// Cuts the log where it leaves the leader's; says whether it is shorter now.
async fn truncate(partition: &Partition, epoch: i32, end_offset: i64) -> bool {
    let log = partition.log();
    let before = log.end_offset();
    let cut = cut_at(log.end_offset_for_epoch(epoch), epoch, end_offset, before);
    match log.truncate(cut).await {
        Ok(after) => {
            tracing::info!(partition = %log.id(), before, after, "cut where it left the leader's log");
            after < before
        }
        Err(error) => {
            tracing::error!(partition = %log.id(), "cannot be cut where it left the leader's log: {error}");
            false
        }
    }
}

/// The leader has nothing at the end of this replica: goes to the leader's end or start, whichever is nearer. Says whether
/// that moved it.
async fn begin_where_leader_does(
    shard: &Rc<Shard>,
    connection: &mut Connection,
    id: PartitionId,
    partition: &Partition,
) -> Result<bool, ConnectionError> {
    let Some((leader_end, _)) = leaders_offset(shard, connection, id, partition, LATEST).await?
    else {
        return Ok(false);
    };
    let log = partition.log();
    if partition.is_led_here() {
        return Ok(false); // since the leader was asked
    }
    if leader_end < log.end_offset() {
        let cut = log.truncate(leader_end).await;
        tracing::warn!(partition = %log.id(), leader_end, "the leader's log is shorter: {cut:?}");
        return Ok(cut.is_ok());
    }
    let Some((leader_start, _)) =
        leaders_offset(shard, connection, id, partition, EARLIEST).await?
    else {
        return Ok(false);
    };
    if leader_start <= log.end_offset() || partition.is_led_here() {
        return Ok(false);
    }
    let begun = log.restart_at(leader_start).await;
    tracing::info!(partition = %log.id(), leader_start, "begins anew where the leader's log does: {begun:?}");
    Ok(begun.is_ok())
}

async fn begin_from_tier(
    shard: &Rc<Shard>,
    connection: &mut Connection,
    id: PartitionId,
    partition: &Rc<Partition>,
) -> Result<(), ConnectionError> {
    let (leader_epoch, mut told) = (partition.leader_epoch(), Vec::new());
    for timestamp in [EARLIEST, EARLIEST_LOCAL, LATEST_TIERED] {
        told.extend(leaders_offset(shard, connection, id, partition, timestamp).await?);
    }
    if let [(earliest, _), (earliest_local, _), latest_tiered] = told[..] {
        replica::begin(
            shard,
            Rc::clone(partition),
            LeadersTier {
                leader_epoch,
                earliest,
                earliest_local,
                latest_tiered,
            },
        );
    }
    Ok(())
}

/// With its epoch.
async fn leaders_offset(
    shard: &Shard,
    connection: &mut Connection,
    (topic_id, partition_index): PartitionId,
    partition: &Partition,
    timestamp: i64,
) -> Result<Option<(i64, i32)>, ConnectionError> {
    let image = shard.image();
    let Some(topic) = image.topic_by_id(topic_id) else {
        return Ok(None);
    };
    let request = ListOffsetsRequest {
        replica_id: shard.settings.node_id,
        topics: vec![ListOffsetsTopic {
            name: topic.name.to_string(),
            partitions: vec![ListOffsetsPartition {
                partition_index,
                current_leader_epoch: partition.leader_epoch(),
                timestamp,
            }],
        }],
        ..Default::default()
    };
    let response = connection.call(&request).await?;
    let answered = response.topics.first();
    let answered = answered.and_then(|topic| topic.partitions.first());
    let offset = answered.filter(|answered| answered.error_code == ErrorCode::None.code());
    Ok(offset
        .map(|it| (it.offset, it.leader_epoch))
        .filter(|it| it.0 >= 0))
}

fn note_lag(shard: &Shard, id: PartitionId, partition: &Partition, data: &PartitionData) {
    let lags = &mut shard.meters.borrow_mut().replica_lags;
    match data
        .high_watermark
        .saturating_sub(partition.log().end_offset())
    {
        lag @ 1.. => lags.insert(id, lag),
        _ => lags.remove(&id),
    };
}
