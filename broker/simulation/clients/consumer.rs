//! Consumers that read partitions by assignment, each from its beginning.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::partition_id::PartitionId;
use protocol::records::{BatchIter, ControlRecord, ControlType, RecordIter, check_crc, records_of};

use super::values::{Source, Value};
use super::{Client, Leader, RETRY_BACKOFF};
use crate::simulation::plan::{is_compacted, is_lossy};
use crate::simulation::settings::rack_of;
use crate::simulation::world::MachineId;

/// How often a consumer of replicas seeks to the beginning before a fetch.
const REWIND_PERMILLE: u64 = 100;

/// How a consumer chooses the broker to fetch from.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConsumerConfig {
    /// The broker whose rack is its `client.rack`.
    pub(crate) rack_of: Option<MachineId>,
    /// It sends no leader epoch, so it stays with a former leader for as long as that returns no error.
    pub(crate) lacks_epochs: bool,
}

/// `isolation.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    Uncommitted = 0,
    Committed = 1,
}

/// A record that a consumer has received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConsumedRecord {
    pub(crate) id: PartitionId,
    pub(crate) offset: i64,
    pub(crate) value: Value,
    /// The input record that it was derived from.
    pub(crate) source: Option<Source>,
}

/// The next offset of each partition.
pub(crate) type Positions = BTreeMap<PartitionId, i64>;

/// The result of one fetch from every leader.
#[derive(Debug, Default)]
pub(crate) struct Fetched {
    pub(crate) records: Vec<ConsumedRecord>,
    /// Every partition has a leader, and all of them responded.
    pub(crate) is_complete: bool,
    /// Some partition has more.
    pub(crate) has_more: bool,
}

/// The partitions of one leader or read replica, as one fetch names them.
type ByLeader = BTreeMap<u8, Vec<(PartitionId, String, Leader)>>;

impl Client {
    fn by_leader(&self, is_subscribed: &dyn Fn(&str) -> bool) -> (ByLeader, bool) {
        let (mut by_leader, mut is_complete) = (ByLeader::new(), true);
        let topics = self.topics.borrow();
        for topic in topics.iter().filter(|topic| is_subscribed(&topic.name)) {
            for (index, leader) in (0..).zip(&topic.leaders) {
                let id = PartitionId::new(topic.id, index);
                if let Some(leader) = leader {
                    let read_replica = self.read_replicas.borrow().get(&id).copied();
                    let led = by_leader
                        .entry(read_replica.unwrap_or(leader.broker))
                        .or_default();
                    led.push((id, topic.name.clone(), *leader));
                } else {
                    is_complete = false;
                }
            }
        }
        is_complete &= !by_leader.is_empty();
        (by_leader, is_complete)
    }

    /// Fetches once from every leader, for the topics that `is_subscribed` selects.
    pub(crate) async fn fetch(
        &self,
        positions: &mut Positions,
        isolation: Isolation,
        max_wait_ms: i32,
        is_subscribed: &dyn Fn(&str) -> bool,
    ) -> Fetched {
        let (by_leader, is_complete) = self.by_leader(is_subscribed);
        let mut fetched = Fetched {
            is_complete,
            ..Fetched::default()
        };
        let config = self.consumer_config.get();
        for (broker, led) in by_leader {
            let topics = led.into_iter().map(|(id, topic, leader)| FetchTopic {
                topic,
                topic_id: id.topic_id,
                partitions: vec![FetchPartition {
                    partition: id.index,
                    current_leader_epoch: if config.lacks_epochs {
                        -1
                    } else {
                        leader.epoch
                    },
                    fetch_offset: positions.get(&id).copied().unwrap_or(0),
                    last_fetched_epoch: -1,
                    log_start_offset: -1,
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }],
            });
            let request = FetchRequest {
                replica_id: -1,
                max_wait_ms,
                min_bytes: 1,
                max_bytes: 1 << 20,
                isolation_level: isolation as i8,
                session_epoch: -1,
                rack_id: config.rack_of.map(rack_of).unwrap_or_default(),
                topics: topics.collect(),
                ..Default::default()
            };
            match self.call(broker, &request).await {
                Some(response) => {
                    self.process_response(positions, isolation, (broker, response), &mut fetched)
                }
                None => {
                    fetched.is_complete = false;
                    self.read_replicas
                        .borrow_mut()
                        .retain(|_, replica| *replica != broker);
                }
            }
        }
        fetched
    }

    fn process_response(
        &self,
        positions: &mut Positions,
        isolation: Isolation,
        (broker, response): (MachineId, FetchResponse),
        fetched: &mut Fetched,
    ) {
        fetched.is_complete &= response.error_code == ErrorCode::None.code();
        for topic in response.responses {
            for data in topic.partitions {
                let id = PartitionId::new(topic.topic_id, data.partition_index);
                let next = positions.entry(id).or_insert(0);
                let deleted_before = self.context.env.checker.deleted_before(id);
                let code = ErrorCode::from_code(data.error_code);
                let leaves_replica = code != Some(ErrorCode::None)
                    && self.read_replicas.borrow_mut().remove(&id).is_some();
                fetched.is_complete &= !leaves_replica;
                match code {
                    Some(ErrorCode::None) if data.preferred_read_replica >= 0 => {
                        self.redirect(
                            id,
                            MachineId::try_from(data.preferred_read_replica).unwrap(),
                        );
                        fetched.has_more = true;
                    }
                    Some(ErrorCode::None) => {
                        let before = *next;
                        self.read(id, next, &data, &mut fetched.records);
                        fetched.has_more |= *next > before;
                        if isolation == Isolation::Committed {
                            fetched.has_more |= *next < data.high_watermark;
                        }
                    }
                    Some(ErrorCode::OffsetOutOfRange) if *next < deleted_before => {
                        // only the leader makes it reset its offset
                        if !leaves_replica {
                            *next = deleted_before;
                        }
                        fetched.has_more = true;
                    }
                    Some(ErrorCode::OffsetOutOfRange) => {
                        let detail = format!(
                            "{id:?}: {next}, to which {} has read, is out of range on broker {broker}",
                            self.name
                        );
                        self.context
                            .env
                            .world
                            .report("ValidOffsetIsInRange", detail);
                    }
                    _ => fetched.is_complete = false,
                }
            }
        }
    }

    fn redirect(&self, id: PartitionId, to: MachineId) {
        if self
            .leader_of(id)
            .is_some_and(|(_, leader)| leader.broker == to)
        {
            self.read_replicas.borrow_mut().remove(&id);
        } else {
            self.read_replicas.borrow_mut().insert(id, to);
            self.context
                .env
                .world
                .coverage
                .count("consumers redirected");
        }
    }

    fn read(
        &self,
        id: PartitionId,
        next: &mut i64,
        data: &PartitionData,
        into: &mut Vec<ConsumedRecord>,
    ) {
        let env = &self.context.env;
        let mut aborted = Aborted::new(data);
        let records = data.records.as_deref().unwrap_or_default();
        for (_, header, batch) in BatchIter::new(records) {
            if let Err(error) = check_crc(batch, &header) {
                return env
                    .world
                    .report("ReadsAgree", format!("{id:?} at {next}: {error}"));
            }
            // A deposed leader cannot know that later offsets are valid, so no consumer goes back to one.
            let mut leader_epochs = self.leader_epochs.borrow_mut();
            let latest = leader_epochs.entry(id).or_default();
            *latest = header.partition_leader_epoch.max(*latest);
            let is_aborted = aborted.has(header.producer_id, header.base_offset);
            let payload = records_of(batch, &header, 1 << 20).unwrap();
            for record in RecordIter::new(&payload) {
                let record = record.unwrap();
                let offset = header.base_offset + i64::from(record.offset_delta);
                if header.is_control() {
                    let ended = ControlRecord::from_record(&record).unwrap();
                    if ended.is_some_and(|control| control.control_type() == ControlType::Abort) {
                        aborted.end(header.producer_id);
                    }
                    continue;
                }
                if offset < *next || is_aborted {
                    continue; // the batch begins before the fetch offset
                }
                if offset != *next {
                    let detail = format!("{id:?}: {offset} comes where {next} is due");
                    env.checker.report_loss(id, "OffsetsAreSequential", detail);
                }
                let value = Value::from_bytes(record.value.unwrap());
                env.checker.read(id, offset, value);
                let source = record.key.map(Source::from_bytes);
                into.push(ConsumedRecord {
                    id,
                    offset,
                    value,
                    source,
                });
                *next = offset + 1;
            }
            *next = (*next).max(header.next_offset());
        }
    }
}

/// The aborted transactions of a fetch response, whose records are skipped.
struct Aborted {
    /// First offset and producer, the last first.
    pending: Vec<(i64, i64)>,
    open: Vec<i64>,
}

impl Aborted {
    fn new(data: &PartitionData) -> Self {
        let listed = data.aborted_transactions.iter().flatten();
        let mut pending: Vec<_> = listed
            .map(|txn| (txn.first_offset, txn.producer_id))
            .collect();
        pending.sort_unstable_by(|one, other| other.cmp(one));
        let open = Vec::new();
        Self { pending, open }
    }

    fn has(&mut self, producer: i64, offset: i64) -> bool {
        while self
            .pending
            .last()
            .is_some_and(|(first, _)| *first <= offset)
        {
            self.open
                .extend(self.pending.pop().map(|(_, producer)| producer));
        }
        self.open.contains(&producer)
    }

    fn end(&mut self, producer: i64) {
        self.open.retain(|open| *open != producer);
    }
}

/// Reads everything until the faults are over.
pub(crate) async fn run(client: Rc<Client>, isolation: Isolation) {
    let mut positions = Positions::default();
    while !client.context.is_over.get() {
        client.idle().await;
        poll(&client, &mut positions, isolation).await;
    }
}

/// The same, but it sometimes starts again. In the end it has to get from offset 0 to the end of every partition.
pub(crate) async fn run_on_replicas(client: Rc<Client>, config: ConsumerConfig) {
    client.consumer_config.set(config);
    let mut positions = Positions::default();
    while !client.context.is_over.get() {
        client.idle().await;
        if client.random.borrow_mut().chance(REWIND_PERMILLE) {
            positions.clear();
        }
        poll(&client, &mut positions, Isolation::Committed).await;
    }
    positions.clear();
    while !poll(&client, &mut positions, Isolation::Uncommitted).await {
        client.pause((1, 50)).await;
    }
}

/// Fetches once, and refreshes the metadata only after an error. Returns whether it has read everything.
async fn poll(client: &Client, positions: &mut Positions, isolation: Isolation) -> bool {
    let fetched = client
        .fetch(positions, isolation, 100, &|topic| {
            !is_compacted(topic) && !is_lossy(topic)
        })
        .await;
    if isolation == Isolation::Committed {
        client.context.env.checker.read_committed(&fetched.records);
    }
    if !fetched.is_complete {
        runtime::tasks::sleep(RETRY_BACKOFF).await;
        client.refresh().await;
    }
    fetched.is_complete && !fetched.has_more
}
