//! A mock controller that serves a broker's requests over a real connection, and misbehaves on demand.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use metadata::records::MetadataRecord;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Reader, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::describe_quorum_response::{PartitionData as QuorumPartition, TopicData};
use protocol::messages::fetch_response::{LeaderIdAndEpoch, PartitionData};
use protocol::messages::metadata::{
    BrokerRegistrationChangeRecord, FeatureLevelRecord, RegisterBrokerRecord, TopicRecord,
};
use protocol::messages::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, BrokerHeartbeatRequest,
    BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
    CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse, DescribeAclsRequest,
    DescribeAclsResponse, DescribeClusterRequest, DescribeClusterResponse, DescribeQuorumRequest,
    DescribeQuorumResponse, EnvelopeRequest, EnvelopeResponse, FetchRequest, FetchResponse,
    FetchableTopicResponse,
};
use protocol::types::Uuid;

use crate::log::batches::tests::batch;

const SERVED: [ApiKey; 9] = [
    ApiKey::Fetch,
    ApiKey::ApiVersions,
    ApiKey::CreateTopics,
    ApiKey::DescribeAcls,
    ApiKey::DescribeQuorum,
    ApiKey::Envelope,
    ApiKey::DescribeCluster,
    ApiKey::BrokerRegistration,
    ApiKey::BrokerHeartbeat,
];

/// A fault that replaces one response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InjectedFault {
    Disconnect,
    /// Bytes that are not a valid message.
    Garbage,
    /// `NOT_CONTROLLER`, and `UNKNOWN_SERVER_ERROR` where that does not exist.
    Reject,
}

type Exchange = (Bytes, Sender<Option<Bytes>>);

/// A mock controller on its own port. Its threads end with the test process.
pub(super) struct MockController {
    pub(super) port: u16,
    faults: Sender<(ApiKey, InjectedFault)>,
    seen: Receiver<ApiKey>,
}

impl MockController {
    pub(super) fn start(features: &[(&str, i16)]) -> Self {
        let listener = bind().unwrap();
        let port = listener.local_addr().unwrap().port();
        let (faults, injected) = mpsc::channel();
        let (seen_sender, seen) = mpsc::channel();
        let (requests, received) = mpsc::channel::<Exchange>();
        let mut controller = Controller::new(features);
        thread::spawn(move || {
            let mut faults: BTreeMap<ApiKey, VecDeque<InjectedFault>> = BTreeMap::new();
            for (frame, reply) in received {
                for (key, fault) in injected.try_iter() {
                    faults.entry(key).or_default().push_back(fault);
                }
                let mut reader = Reader::new(frame);
                let header = RequestHeader::decode(&mut reader).unwrap();
                let key = ApiKey::from_code(header.api_key).unwrap();
                let fault = faults.get_mut(&key).and_then(VecDeque::pop_front);
                let _ = seen_sender.send(key);
                drop(reply.send(controller.handle(&header, &mut reader, fault)));
            }
        });
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let requests = requests.clone();
                thread::spawn(move || serve(stream, &requests));
            }
        });
        Self { port, faults, seen }
    }

    pub(super) fn inject(&self, key: ApiKey, faults: &[InjectedFault]) {
        for fault in faults {
            self.faults.send((key, *fault)).unwrap();
        }
    }

    /// The number of requests for an API since the previous call.
    pub(super) fn count(&self, key: ApiKey) -> usize {
        self.seen.try_iter().filter(|seen| *seen == key).count()
    }
}

/// Any free port, or the first free one from `TEST_PORT` on.
fn bind() -> io::Result<TcpListener> {
    let first = std::env::var("TEST_PORT").ok();
    let Some(first) = first.and_then(|text| text.parse::<u16>().ok()) else {
        return TcpListener::bind("127.0.0.1:0");
    };
    let bound = (first..first + 50).find_map(|port| TcpListener::bind(("127.0.0.1", port)).ok());
    bound.ok_or_else(|| io::ErrorKind::AddrInUse.into())
}

/// Serves a connection until either side closes it.
fn serve(mut stream: TcpStream, requests: &Sender<Exchange>) -> Option<()> {
    loop {
        let mut length = [0; 4];
        stream.read_exact(&mut length).ok()?;
        let mut frame = vec![0; usize::try_from(u32::from_be_bytes(length)).ok()?];
        stream.read_exact(&mut frame).ok()?;
        let (reply, responses) = mpsc::channel();
        requests.send((frame.into(), reply)).ok()?;
        let response = responses.recv().ok()??;
        thread::park_timeout(Duration::from_millis(2)); // Imitates the wait of a fetch.
        let length = u32::try_from(response.len()).ok()?;
        stream.write_all(&length.to_be_bytes()).ok()?;
        stream.write_all(&response).ok()?;
    }
}

/// Leads epoch 1 as node 1, with one broker.
struct Controller {
    log: Vec<(i64, Bytes)>,
    next_offset: i64,
    fenced: bool,
}

impl Controller {
    fn new(features: &[(&str, i16)]) -> Self {
        let mut controller = Self {
            log: Vec::new(),
            next_offset: 0,
            fenced: true,
        };
        for (name, feature_level) in features {
            let name = (*name).to_owned();
            let level = FeatureLevelRecord {
                name,
                feature_level: *feature_level,
            };
            controller.append(&level.into());
        }
        controller
    }

    fn append(&mut self, record: &MetadataRecord) {
        let records = batch(self.next_offset, 1, &[record.encode(30)]);
        self.log.push((self.next_offset, records));
        self.next_offset += 1;
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "any other request is a test failure"
    )]
    fn handle(
        &mut self,
        header: &RequestHeader,
        reader: &mut Reader,
        fault: Option<InjectedFault>,
    ) -> Option<Bytes> {
        let error_code = match fault {
            None => ErrorCode::None.code(),
            Some(InjectedFault::Reject) if header.api_key == ApiKey::Fetch.code() => -1,
            Some(InjectedFault::Reject) => ErrorCode::NotController.code(),
            Some(InjectedFault::Disconnect) => return None,
            Some(InjectedFault::Garbage) => {
                let mut writer = Writer::new();
                writer.i32(header.correlation_id);
                writer.raw(&[0x7f; 40]);
                return Some(writer.freeze());
            }
        };
        let version = header.api_version;
        Some(match ApiKey::from_code(header.api_key)? {
            ApiKey::ApiVersions => respond::<ApiVersionsRequest>(header, &versions()),
            ApiKey::DescribeCluster => {
                let response = DescribeClusterResponse {
                    cluster_id: String::from("c"),
                    error_code,
                    ..Default::default()
                };
                respond::<DescribeClusterRequest>(header, &response)
            }
            ApiKey::DescribeAcls => {
                let response = DescribeAclsResponse {
                    error_code: ErrorCode::SecurityDisabled.code(),
                    ..Default::default()
                };
                respond::<DescribeAclsRequest>(header, &response)
            }
            ApiKey::Fetch => {
                let request = FetchRequest::decode(reader, version).unwrap();
                respond::<FetchRequest>(header, &self.fetch(&request, error_code))
            }
            ApiKey::BrokerRegistration => {
                let request = BrokerRegistrationRequest::decode(reader, version).unwrap();
                let response = self.register(&request, error_code);
                respond::<BrokerRegistrationRequest>(header, &response)
            }
            ApiKey::BrokerHeartbeat => {
                let request = BrokerHeartbeatRequest::decode(reader, version).unwrap();
                let response = self.heartbeat(&request, error_code);
                respond::<BrokerHeartbeatRequest>(header, &response)
            }
            ApiKey::DescribeQuorum => {
                respond::<DescribeQuorumRequest>(header, &self.describe_quorum())
            }
            ApiKey::Envelope => {
                let request = EnvelopeRequest::decode(reader, version).unwrap();
                let response = EnvelopeResponse {
                    response_data: (error_code == 0)
                        .then(|| self.create_topics(request.request_data)),
                    error_code,
                };
                respond::<EnvelopeRequest>(header, &response)
            }
            other => panic!("unexpected {other} request"),
        })
    }

    fn fetch(&self, request: &FetchRequest, error_code: i16) -> FetchResponse {
        let from = request.topics[0].partitions[0].fetch_offset;
        let records = self.log.iter().filter(|(offset, _)| *offset >= from);
        let records: Vec<_> = records.map(|(_, records)| records.clone()).collect();
        let partition = PartitionData {
            error_code,
            high_watermark: self.next_offset,
            current_leader: LeaderIdAndEpoch {
                leader_id: 1,
                leader_epoch: 1,
            },
            records: Some(records.concat().into()),
            ..PartitionData::default()
        };
        FetchResponse {
            responses: vec![FetchableTopicResponse {
                partitions: vec![partition],
                ..FetchableTopicResponse::default()
            }],
            ..FetchResponse::default()
        }
    }

    fn register(
        &mut self,
        request: &BrokerRegistrationRequest,
        error_code: i16,
    ) -> BrokerRegistrationResponse {
        let broker_epoch = self.next_offset;
        if error_code == 0 {
            let record = RegisterBrokerRecord {
                broker_id: request.broker_id,
                broker_epoch,
                fenced: true,
                ..RegisterBrokerRecord::default()
            };
            self.append(&record.into());
        }
        BrokerRegistrationResponse {
            error_code,
            broker_epoch,
            ..BrokerRegistrationResponse::default()
        }
    }

    fn heartbeat(
        &mut self,
        request: &BrokerHeartbeatRequest,
        error_code: i16,
    ) -> BrokerHeartbeatResponse {
        let wants_fence = request.want_fence || request.want_shut_down;
        if error_code == 0 && self.fenced != wants_fence {
            self.fenced = wants_fence;
            let record = BrokerRegistrationChangeRecord {
                broker_id: request.broker_id,
                broker_epoch: request.broker_epoch,
                fenced: if wants_fence { 1 } else { -1 },
                ..BrokerRegistrationChangeRecord::default()
            };
            self.append(&record.into());
        }
        BrokerHeartbeatResponse {
            error_code,
            is_caught_up: request.current_metadata_offset >= request.broker_epoch,
            is_fenced: self.fenced,
            should_shut_down: request.want_shut_down,
            ..BrokerHeartbeatResponse::default()
        }
    }

    fn describe_quorum(&self) -> DescribeQuorumResponse {
        let partition = QuorumPartition {
            high_watermark: self.next_offset,
            ..QuorumPartition::default()
        };
        DescribeQuorumResponse {
            topics: vec![TopicData {
                partitions: vec![partition],
                ..TopicData::default()
            }],
            ..DescribeQuorumResponse::default()
        }
    }

    fn create_topics(&mut self, request: Bytes) -> Bytes {
        let mut reader = Reader::new(request);
        let header = RequestHeader::decode(&mut reader).unwrap();
        let request = CreateTopicsRequest::decode(&mut reader, header.api_version).unwrap();
        let mut response = CreateTopicsResponse::default();
        for topic in request.topics {
            let topic_id = Uuid::from_u128(1 + u128::from(self.next_offset.unsigned_abs()));
            let name = topic.name;
            response.topics.push(CreatableTopicResult {
                name: name.clone(),
                topic_id,
                ..CreatableTopicResult::default()
            });
            self.append(&TopicRecord { name, topic_id }.into());
        }
        respond::<CreateTopicsRequest>(&header, &response)
    }
}

fn versions() -> ApiVersionsResponse {
    let api = |key: &ApiKey| ApiVersion {
        api_key: key.code(),
        min_version: key.versions().min,
        max_version: key.versions().max,
    };
    ApiVersionsResponse {
        api_keys: SERVED.iter().map(api).collect(),
        ..ApiVersionsResponse::default()
    }
}

fn respond<R: Request>(header: &RequestHeader, response: &R::Response) -> Bytes {
    let mut writer = Writer::new();
    let response_header = ResponseHeader {
        correlation_id: header.correlation_id,
    };
    response_header.encode(&mut writer, R::KEY, header.api_version);
    response.encode(&mut writer, header.api_version);
    writer.freeze()
}
