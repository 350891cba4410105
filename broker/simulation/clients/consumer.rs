//! Consumers that read partitions by assignment, each from its beginning.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use protocol::messages::fetch_response::{FetchResponse, PartitionData};
use protocol::partition_id::PartitionId;
use protocol::records::{BatchIter, ControlRecord, ControlType, RecordIter, records_of};

use super::values::{Source, Value};
use super::{Client, Leader, RETRY_PAUSE};
use crate::simulation::plan::TABLE;

/// `isolation.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    Uncommitted = 0,
    Committed = 1,
}

/// A record as a consumer gets it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Got {
    pub(crate) id: PartitionId,
    pub(crate) offset: i64,
    pub(crate) value: Value,
    /// What it was made of.
    pub(crate) source: Option<Source>,
}

/// The next offset of each partition.
pub(crate) type Positions = BTreeMap<PartitionId, i64>;

/// What came of asking all leaders once.
#[derive(Debug, Default)]
pub(crate) struct Fetched {
    pub(crate) records: Vec<Got>,
    /// Every partition has a leader, and all of them answered.
    pub(crate) is_whole: bool,
    /// Some partition has more.
    pub(crate) has_more: bool,
}

/// The partitions of one leader, as one fetch names them.
type ByLeader = BTreeMap<u8, Vec<(PartitionId, String, Leader)>>;

impl Client {
    fn by_leader(&self, wants: &dyn Fn(&str) -> bool) -> (ByLeader, bool) {
        let (mut by_leader, mut is_whole) = (ByLeader::new(), true);
        let topics = self.topics.borrow();
        for topic in topics.iter().filter(|topic| wants(&topic.name)) {
            for (index, leader) in (0..).zip(&topic.leaders) {
                if let Some(leader) = leader {
                    let led = by_leader.entry(leader.broker).or_default();
                    led.push(((topic.id, index), topic.name.clone(), *leader));
                } else {
                    is_whole = false;
                }
            }
        }
        is_whole &= !by_leader.is_empty();
        (by_leader, is_whole)
    }

    /// Fetches once from every leader, of the topics that it wants.
    pub(crate) async fn fetch(
        &self,
        positions: &mut Positions,
        isolation: Isolation,
        max_wait_ms: i32,
        wants: &dyn Fn(&str) -> bool,
    ) -> Fetched {
        let (by_leader, is_whole) = self.by_leader(wants);
        let mut fetched = Fetched {
            is_whole,
            ..Fetched::default()
        };
        for (broker, led) in by_leader {
            let topics = led.into_iter().map(|(id, topic, leader)| FetchTopic {
                topic,
                topic_id: id.0,
                partitions: vec![FetchPartition {
                    partition: id.1,
                    current_leader_epoch: leader.epoch,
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
                topics: topics.collect(),
                ..Default::default()
            };
            match self.call(broker, &request).await {
                Some(answer) => self.take(positions, isolation, answer, &mut fetched),
                None => fetched.is_whole = false,
            }
        }
        fetched
    }

    fn take(
        &self,
        positions: &mut Positions,
        isolation: Isolation,
        answer: FetchResponse,
        fetched: &mut Fetched,
    ) {
        fetched.is_whole &= answer.error_code == ErrorCode::None.code();
        for topic in answer.responses {
            for data in topic.partitions {
                let id = (topic.topic_id, data.partition_index);
                let next = positions.entry(id).or_insert(0);
                let deleted_before = self.site.around.truth.deleted_before(id);
                match ErrorCode::from_code(data.error_code) {
                    Some(ErrorCode::None) => {
                        let before = *next;
                        self.read(id, next, &data, &mut fetched.records);
                        fetched.has_more |= *next > before;
                        if isolation == Isolation::Committed {
                            fetched.has_more |= *next < data.high_watermark;
                        }
                    }
                    Some(ErrorCode::OffsetOutOfRange) if *next < deleted_before => {
                        *next = deleted_before;
                        fetched.has_more = true;
                    }
                    Some(ErrorCode::OffsetOutOfRange) => {
                        let detail = format!(
                            "{id:?}: {next}, to which {} has read, is no offset",
                            self.name
                        );
                        self.site.around.world.report("OffsetsGoOn", detail);
                    }
                    _ => fetched.is_whole = false,
                }
            }
        }
    }

    fn read(&self, id: PartitionId, next: &mut i64, data: &PartitionData, into: &mut Vec<Got>) {
        let around = &self.site.around;
        let mut aborted = Aborted::new(data);
        let records = data.records.as_deref().unwrap_or_default();
        for (_, header, batch) in BatchIter::new(records) {
            let is_aborted = aborted.has(header.producer_id, header.base_offset);
            let payload = records_of(batch, &header, 1 << 20).unwrap();
            for record in RecordIter::new(&payload) {
                let record = record.unwrap();
                let offset = header.base_offset + i64::from(record.offset_delta);
                if header.is_control() {
                    let ended = ControlRecord::from_record(&record).unwrap();
                    if ended.is_some_and(|it| it.control_type() == ControlType::Abort) {
                        aborted.end(header.producer_id);
                    }
                    continue;
                }
                if offset < *next || is_aborted {
                    continue; // the batch begins before what was asked for
                }
                if offset != *next {
                    let detail = format!("{id:?}: {offset} comes where {next} is due");
                    around.world.report("OffsetsGoOn", detail);
                }
                let value = Value::from_bytes(record.value.unwrap());
                around.truth.read(id, offset, value);
                let source = record.key.map(Source::from_bytes);
                into.push(Got {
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

/// The aborted transactions that an answer tells of: their records are passed over.
struct Aborted {
    /// First offset and producer, the last first.
    to_come: Vec<(i64, i64)>,
    open: Vec<i64>,
}

impl Aborted {
    fn new(data: &PartitionData) -> Self {
        let told = data.aborted_transactions.iter().flatten();
        let mut to_come: Vec<_> = told.map(|it| (it.first_offset, it.producer_id)).collect();
        to_come.sort_unstable_by(|one, other| other.cmp(one));
        let open = Vec::new();
        Self { to_come, open }
    }

    fn has(&mut self, producer: i64, offset: i64) -> bool {
        while self
            .to_come
            .last()
            .is_some_and(|(first, _)| *first <= offset)
        {
            self.open
                .extend(self.to_come.pop().map(|(_, producer)| producer));
        }
        self.open.contains(&producer)
    }

    fn end(&mut self, producer: i64) {
        self.open.retain(|it| *it != producer);
    }
}

/// Reads everything until the faults are over.
pub(crate) async fn run(client: Rc<Client>, isolation: Isolation) {
    let mut positions = Positions::default();
    while !client.site.is_over.get() {
        client.idle().await;
        let fetched = client
            .fetch(&mut positions, isolation, 100, &|topic| topic != TABLE)
            .await;
        if isolation == Isolation::Committed {
            client.site.around.truth.read_committed(&fetched.records);
        }
        if !fetched.is_whole {
            runtime::tasks::sleep(RETRY_PAUSE).await;
            client.refresh().await;
        }
    }
}
