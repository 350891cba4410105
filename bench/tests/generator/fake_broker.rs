//! A broker of one topic that stores in memory: it implements just enough for the load generator, and
//! injects faults on request. One thread a connection; it lives until the test process ends.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "threads of a test, which may wait for each other and sleep"
)]

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Reader, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FetchRequest, FetchResponse,
    FetchableTopicResponse, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse, MetadataRequest, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic, PartitionProduceResponse, ProduceRequest,
    ProduceResponse, TopicProduceResponse,
};
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, check_crc, patch_base_offset};
use protocol::types::Uuid;

pub(crate) const TOPIC: &str = "load";
pub(crate) const PARTITIONS: i32 = 3;
/// Records that each partition of a broker that is not empty has, in one batch.
pub(crate) const STORED: i64 = 40;
/// One in this many batches is lost or stored twice.
const FAULT_EVERY: i64 = 7;
/// The batches that a partition stores in each leader epoch, if leaders move.
const BATCHES_PER_EPOCH: usize = 10;
const TOPIC_ID: Uuid = Uuid::from_u128(77);

/// The fault that the broker injects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    None,
    /// Every batch gets this error.
    Rejects(ErrorCode),
    /// Every batch is stored at offset 0.
    StoresAtZero,
    /// The last byte of every batch that is fetched is wrong.
    CorruptsBatches,
    /// It closes the connection instead of responding to a Produce.
    Disconnects,
    /// It never responds to a Produce.
    IgnoresProduce,
    /// Some batches are acknowledged and not stored.
    LosesBatches,
    /// Some batches are stored twice.
    StoresTwice,
    /// Two brokers serve the logs, and every so often the other one becomes the leader.
    MovesLeaders,
    /// As `MovesLeaders`, but the former leader closes the connection instead of responding.
    LosesLeaders,
}

pub(crate) struct FakeBroker {
    pub(crate) port: u16,
    /// The port of node 2, which leads only if leaders move.
    second_port: u16,
    metadata_requests: AtomicI64,
    fault: Fault,
    /// The newest `ApiVersions` it knows, and the newest Produce.
    newest: (i16, i16),
    logs: [Mutex<Log>; PARTITIONS as usize],
    batches: AtomicI64,
    produced: AtomicI64,
    is_stopped: AtomicBool,
}

/// The batches of a partition.
#[derive(Debug, Default)]
struct Log {
    batches: Vec<Vec<u8>>,
    end: i64,
}

impl Log {
    fn append(&mut self, batch: &[u8]) -> i64 {
        let records = BatchHeader::parse(batch).unwrap().records_count;
        let mut batch = batch.to_vec();
        let base_offset = self.end;
        patch_base_offset(&mut batch, base_offset, 0);
        self.batches.push(batch);
        self.end += i64::from(records);
        base_offset
    }

    /// The batches from an offset on.
    fn read(&self, offset: i64) -> Vec<u8> {
        let is_wanted =
            |batch: &&Vec<u8>| BatchHeader::parse(batch).unwrap().next_offset() > offset;
        let wanted = self.batches.iter().filter(is_wanted);
        wanted.flatten().copied().collect()
    }
}

impl FakeBroker {
    pub(crate) fn start(fault: Fault, newest: (i16, i16)) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let second = TcpListener::bind("127.0.0.1:0").unwrap();
        let broker = Arc::new(Self {
            second_port: second.local_addr().unwrap().port(),
            metadata_requests: AtomicI64::new(0),
            port: listener.local_addr().unwrap().port(),
            fault,
            newest,
            logs: Default::default(),
            batches: AtomicI64::new(0),
            produced: AtomicI64::new(0),
            is_stopped: AtomicBool::new(false),
        });
        for (node, listener) in [(1, listener), (2, second)] {
            let accepting = Arc::clone(&broker);
            thread::spawn(move || {
                for stream in listener.incoming() {
                    let broker = Arc::clone(&accepting);
                    thread::spawn(move || broker.serve(node, stream.unwrap()));
                }
            });
        }
        broker
    }

    /// From now on every connection is closed.
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Ordering::SeqCst);
    }

    /// Gives every partition records that consumers find there.
    pub(crate) fn fill(&self) {
        for log in &self.logs {
            let mut builder = BatchBuilder::new(BatchOptions::default());
            for timestamp in 0..STORED {
                builder.append(timestamp, None, Some(b"value"), &[]);
            }
            log.lock().unwrap().append(&builder.build());
        }
    }

    /// The number of acknowledged records.
    pub(crate) fn produced(&self) -> i64 {
        self.produced.load(Ordering::SeqCst)
    }

    pub(crate) fn metadata_requests(&self) -> i64 {
        self.metadata_requests.load(Ordering::SeqCst)
    }

    fn moves_leaders(&self) -> bool {
        matches!(self.fault, Fault::MovesLeaders | Fault::LosesLeaders)
    }

    /// The leader of a partition, and its epoch.
    pub(crate) fn leader(&self, partition: i32) -> (i32, i32) {
        if !self.moves_leaders() {
            return (1, 0);
        }
        let log = &self.logs[usize::try_from(partition).unwrap()];
        let epoch = i32::try_from(log.lock().unwrap().batches.len() / BATCHES_PER_EPOCH).unwrap();
        (1 + epoch % 2, epoch)
    }

    fn serve(&self, node: i32, mut stream: TcpStream) {
        while let Ok(frame) = read_frame(&mut stream)
            && !self.is_stopped.load(Ordering::SeqCst)
        {
            let Some(response) = self.handle(node, frame) else {
                return;
            };
            let length = i32::try_from(response.len()).unwrap().to_be_bytes();
            if stream
                .write_all(&[&length, response.as_slice()].concat())
                .is_err()
            {
                return;
            }
        }
    }

    fn handle(&self, node: i32, frame: Bytes) -> Option<Vec<u8>> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).unwrap();
        let key = ApiKey::from_code(header.api_key).unwrap();
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "the other APIs are all alike here"
        )]
        match key {
            ApiKey::ApiVersions if header.api_version > self.newest.0 => {
                let unsupported = ApiVersionsResponse {
                    error_code: ErrorCode::UnsupportedVersion.code(),
                    ..self.api_versions()
                };
                let header = RequestHeader {
                    api_version: 0,
                    ..header
                };
                Some(encode::<ApiVersionsRequest>(&header, &unsupported))
            }
            ApiKey::ApiVersions => {
                Some(encode::<ApiVersionsRequest>(&header, &self.api_versions()))
            }
            ApiKey::Metadata => Some(encode::<MetadataRequest>(&header, &self.metadata())),
            ApiKey::ListOffsets => {
                let request = ListOffsetsRequest::decode(&mut reader, header.api_version).unwrap();
                Some(encode::<ListOffsetsRequest>(
                    &header,
                    &self.list_offsets(&request),
                ))
            }
            ApiKey::Produce if self.fault == Fault::Disconnects => None,
            ApiKey::Produce if self.fault == Fault::IgnoresProduce => loop {
                thread::park();
            },
            ApiKey::Produce => {
                let request = ProduceRequest::decode(&mut reader, header.api_version).unwrap();
                let by_id = header.api_version >= 13;
                let mut partitions = request.topic_data[0].partition_data.iter();
                if self.fault == Fault::LosesLeaders
                    && partitions.any(|data| self.leader(data.index).0 != node)
                {
                    return None;
                }
                let response = self.produce(node, &request, by_id);
                Some(encode::<ProduceRequest>(&header, &response))
            }
            ApiKey::Fetch => {
                let request = FetchRequest::decode(&mut reader, header.api_version).unwrap();
                Some(encode::<FetchRequest>(&header, &self.fetch(&request)))
            }
            other => panic!("a request for {other}"),
        }
    }

    fn api_versions(&self) -> ApiVersionsResponse {
        let range = |key: ApiKey, min_version, max_version| ApiVersion {
            api_key: key.code(),
            min_version,
            max_version,
        };
        ApiVersionsResponse {
            api_keys: vec![
                range(ApiKey::ApiVersions, 0, self.newest.0),
                range(ApiKey::Metadata, 0, 12),
                range(ApiKey::ListOffsets, 1, 9),
                range(ApiKey::Produce, 3, self.newest.1),
                range(ApiKey::Fetch, 4, 16),
            ],
            ..ApiVersionsResponse::default()
        }
    }

    fn metadata(&self) -> MetadataResponse {
        self.metadata_requests.fetch_add(1, Ordering::SeqCst);
        let partition = |partition_index| {
            let (leader_id, leader_epoch) = self.leader(partition_index);
            MetadataResponsePartition {
                partition_index,
                leader_id,
                leader_epoch,
                ..MetadataResponsePartition::default()
            }
        };
        let broker = |node_id, port| MetadataResponseBroker {
            node_id,
            host: "127.0.0.1".to_owned(),
            port: i32::from(port),
            rack: None,
        };
        let mut brokers = vec![broker(1, self.port)];
        if self.moves_leaders() {
            brokers.push(broker(2, self.second_port));
        }
        MetadataResponse {
            brokers,
            topics: vec![MetadataResponseTopic {
                name: Some(TOPIC.to_owned()),
                topic_id: TOPIC_ID,
                partitions: (0..PARTITIONS).map(partition).collect(),
                ..MetadataResponseTopic::default()
            }],
            ..MetadataResponse::default()
        }
    }

    fn produce(&self, node: i32, request: &ProduceRequest, by_id: bool) -> ProduceResponse {
        let topic = &request.topic_data[0];
        if by_id {
            assert_eq!(topic.topic_id, TOPIC_ID);
        } else {
            assert_eq!(topic.name, TOPIC);
        }
        let stored = topic.partition_data.iter().map(|data| {
            let (error_code, base_offset) = if self.leader(data.index).0 == node {
                self.store(data.index, data.records.as_deref().unwrap())
            } else {
                (ErrorCode::NotLeaderOrFollower, -1)
            };
            PartitionProduceResponse {
                index: data.index,
                error_code: error_code.code(),
                base_offset,
                ..PartitionProduceResponse::default()
            }
        });
        ProduceResponse {
            responses: vec![TopicProduceResponse {
                name: TOPIC.to_owned(),
                topic_id: TOPIC_ID,
                partition_responses: stored.collect(),
            }],
            ..ProduceResponse::default()
        }
    }

    fn store(&self, partition: i32, batch: &[u8]) -> (ErrorCode, i64) {
        let header = BatchHeader::parse(batch).unwrap();
        check_crc(batch, &header).unwrap();
        if let Fault::Rejects(code) = self.fault {
            return (code, -1);
        }
        let records = i64::from(header.records_count);
        self.produced.fetch_add(records, Ordering::SeqCst);
        let number = self.batches.fetch_add(1, Ordering::SeqCst);
        let is_faulty = number % FAULT_EVERY == FAULT_EVERY - 1;
        let mut log = self.logs[usize::try_from(partition).unwrap()]
            .lock()
            .unwrap();
        if self.fault == Fault::LosesBatches && is_faulty {
            let base_offset = log.end;
            log.end += records;
            return (ErrorCode::None, base_offset);
        }
        let base_offset = log.append(batch);
        if self.fault == Fault::StoresTwice && is_faulty {
            log.append(batch);
        }
        if self.fault == Fault::StoresAtZero {
            return (ErrorCode::None, 0);
        }
        (ErrorCode::None, base_offset)
    }

    fn fetch(&self, request: &FetchRequest) -> FetchResponse {
        let mut any = false;
        let wanted = request.topics.iter().flat_map(|topic| &topic.partitions);
        let partitions = wanted.map(|wanted| {
            if wanted.current_leader_epoch != self.leader(wanted.partition).1 {
                return PartitionData {
                    partition_index: wanted.partition,
                    error_code: ErrorCode::FencedLeaderEpoch.code(),
                    ..PartitionData::default()
                };
            }
            let log = self.logs[usize::try_from(wanted.partition).unwrap()]
                .lock()
                .unwrap();
            let mut records = log.read(wanted.fetch_offset);
            any |= !records.is_empty();
            if self.fault == Fault::CorruptsBatches
                && let Some(last) = records.last_mut()
            {
                *last ^= 1;
            }
            PartitionData {
                partition_index: wanted.partition,
                high_watermark: log.end,
                records: Some(records.into()),
                ..PartitionData::default()
            }
        });
        let partitions = partitions.collect();
        if !any {
            thread::sleep(Duration::from_millis(20));
        }
        FetchResponse {
            responses: vec![FetchableTopicResponse {
                topic: TOPIC.to_owned(),
                topic_id: TOPIC_ID,
                partitions,
            }],
            ..FetchResponse::default()
        }
    }

    fn list_offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let wanted = request.topics[0].partitions.iter();
        let partitions = wanted.map(|wanted| {
            let log = &self.logs[usize::try_from(wanted.partition_index).unwrap()];
            ListOffsetsPartitionResponse {
                partition_index: wanted.partition_index,
                offset: if wanted.timestamp == -1 {
                    log.lock().unwrap().end
                } else {
                    0
                },
                ..ListOffsetsPartitionResponse::default()
            }
        });
        ListOffsetsResponse {
            topics: vec![ListOffsetsTopicResponse {
                name: TOPIC.to_owned(),
                partitions: partitions.collect(),
            }],
            ..ListOffsetsResponse::default()
        }
    }
}

fn encode<R: Request>(header: &RequestHeader, response: &R::Response) -> Vec<u8> {
    let mut writer = Writer::new();
    let correlation_id = header.correlation_id;
    ResponseHeader { correlation_id }.encode(&mut writer, R::KEY, header.api_version);
    response.encode(&mut writer, header.api_version);
    writer.as_slice().to_vec()
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut prefix = [0; 4];
    stream.read_exact(&mut prefix)?;
    let mut frame = vec![0; usize::try_from(i32::from_be_bytes(prefix)).unwrap()];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}
