//! Tests a broker's lifecycle against a remote controller: registration, forwarding and controlled shutdown.

use std::assert_matches;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use config::access::AccessSettings;
use config::cluster::{ClusterSettings, ControllerAddress, QuorumTimeouts};
use config::layers::Layers;
use metadata::image::BrokerEndpoint;
use protocol::api_key::ApiKey;
use protocol::messages::{CreatableTopic, CreateTopicsRequest};
use protocol::types::Uuid;
use runtime::clock;
use runtime::ring::RingOptions;
use security::principal::{Caller, Principal, Requester};

use super::super::{JoinError, LifecycleManager, LinkOptions, UnmetRequirement, clean_shutdown};
use super::mock_controller::{InjectedFault, MockController};
use crate::active::request::{ControlRequest, ControlResponse};
use crate::format::meta_properties::MetaProperties;
use crate::tests::configured;

const FEATURES: [(&str, i16); 1] = [("metadata.version", 30)];
const TIMEOUT: Duration = Duration::from_secs(20);

fn client() -> Option<Box<Requester>> {
    let caller = Caller::new(Principal::anonymous(), [127, 0, 0, 1].into());
    Some(Box::new(Requester {
        caller,
        client_id: None,
    }))
}

fn options(data_dir: &Path, port: u16) -> LinkOptions {
    let identity = MetaProperties {
        cluster_id: String::from("c"),
        node_id: 2,
        directory_id: Uuid::from_u128(1000),
    };
    identity.store(data_dir).unwrap();
    LinkOptions {
        dirs: [host::log_dir::LogDir::new(data_dir)].into(),
        liveness: Default::default(),
        node_id: 2,
        data_dir: data_dir.to_owned(),
        cluster: ClusterSettings {
            has_broker: true,
            has_controller: false,
            controllers: vec![ControllerAddress {
                id: None,
                host: String::from("127.0.0.1"),
                port,
            }],
            controller_listener: String::from("CONTROLLER"),
            quorum: QuorumTimeouts {
                election: TIMEOUT,
                fetch: TIMEOUT,
                election_backoff_max: TIMEOUT,
                request: TIMEOUT,
                retry_backoff: TIMEOUT,
            },
            auto_joins_quorum: false,
            heartbeat_interval: Duration::from_millis(100),
            session_timeout: Duration::from_secs(9),
            registration_timeout: TIMEOUT,
        },
        endpoints: vec![BrokerEndpoint {
            listener: String::from("PLAINTEXT"),
            host: String::from("localhost"),
            port: 9092,
            security_protocol: 0,
        }],
        controllers: Vec::new(),
        listener: String::from("PLAINTEXT"),
        rack: None,
        detection: Default::default(),
        fatal: Default::default(),
        security: security::load(&[], &Layers::default()).unwrap(),
        access: AccessSettings::read(&Layers::default()),
        ring: RingOptions {
            entries: 64,
            small_buffers: 4,
            ..RingOptions::default()
        },
    }
}

fn start(options: LinkOptions) -> Result<LifecycleManager, JoinError> {
    let started = LifecycleManager::start(options, None, Box::new(|_, _| {}), &mut || false);
    started.map(|manager| manager.expect("no shutdown was requested"))
}

/// Requests a topic and returns whether the controller created it.
fn creates(manager: &LifecycleManager, name: &str) -> bool {
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.to_owned(),
            ..CreatableTopic::default()
        }],
        ..CreateTopicsRequest::default()
    };
    let (sender, receiver) = mpsc::channel();
    let reply = Box::new(move |response| drop(sender.send(response)));
    let request = ControlRequest::CreateTopics(request, 7);
    manager.metadata.handle().submit(request, client(), reply);
    let response = receiver.recv_timeout(TIMEOUT).unwrap();
    let ControlResponse::CreateTopics(response) = response else {
        panic!("{response:?}")
    };
    response.topics[0].name == name
}

#[test]
fn a_broker_registers_forwards_and_shuts_down_despite_faults() {
    let folder = tempfile::tempdir().unwrap();
    let controller = MockController::start(&FEATURES);
    let all = [
        InjectedFault::Disconnect,
        InjectedFault::Garbage,
        InjectedFault::Reject,
    ];
    let apis = [
        ApiKey::DescribeCluster,
        ApiKey::Fetch,
        ApiKey::BrokerRegistration,
        ApiKey::BrokerHeartbeat,
        ApiKey::Envelope,
    ];
    apis.into_iter()
        .for_each(|key| controller.inject(key, &all));
    let manager = start(options(folder.path(), controller.port)).unwrap();
    let broker = &manager.metadata.initial_image().brokers[&2];
    assert!(broker.fenced);
    let epoch = broker.epoch;
    let dirs = options(folder.path(), controller.port).dirs;
    assert_eq!(manager.broker_epoch(), epoch);
    assert_eq!(clean_shutdown::read(&dirs), None);
    assert!(manager.serve(|| false).unwrap());
    assert!(creates(&manager, "orders"));
    assert_eq!(controller.count(ApiKey::Envelope), 4);
    manager.controlled_shutdown(TIMEOUT);
    let handle = manager.metadata.handle();
    manager.stop(true);
    assert_eq!(clean_shutdown::read(&dirs), Some(epoch));
    let (sender, receiver) = mpsc::channel();
    let reply = Box::new(move |response| drop(sender.send(response)));
    let late = ControlRequest::CreateTopics(CreateTopicsRequest::default(), 7);
    handle.submit(late, client(), reply);
    assert_eq!(
        receiver.recv_timeout(TIMEOUT),
        Ok(ControlResponse::Unavailable)
    );
}

#[test]
fn heartbeats_are_sent_at_their_interval() {
    const HEARTBEATS: usize = 4;
    let start_serving = |interval: &str| {
        let folder = tempfile::tempdir().unwrap();
        let controller = MockController::start(&FEATURES);
        let mut options = options(folder.path(), controller.port);
        let settings = configured(&[("broker.heartbeat.interval.ms", interval)]);
        options.cluster.heartbeat_interval = settings.cluster.heartbeat_interval;
        let manager = start(options).unwrap();
        assert!(manager.serve(|| false).unwrap());
        (manager, controller, folder)
    };
    let (rare, of_rare, _rare_folder) = start_serving("3600000");
    let (frequent, of_frequent, _frequent_folder) = start_serving("100");
    let began = clock::monotonic();
    // Leaves out the heartbeats of the startup.
    of_rare.count(ApiKey::BrokerHeartbeat);
    of_frequent.count(ApiKey::BrokerHeartbeat);
    let mut heartbeats = 0;
    while heartbeats < HEARTBEATS {
        assert!(clock::monotonic() < began + TIMEOUT, "no heartbeats");
        std::thread::park_timeout(Duration::from_millis(5));
        heartbeats += of_frequent.count(ApiKey::BrokerHeartbeat);
    }
    // The first may have been in flight, and the second may follow at once.
    assert!(clock::monotonic() >= began + Duration::from_millis(200));
    assert_eq!(of_rare.count(ApiKey::BrokerHeartbeat), 0);
    rare.stop(false);
    frequent.stop(false);
}

#[test]
fn a_request_in_flight_at_shutdown_gets_a_response() {
    let folder = tempfile::tempdir().unwrap();
    let controller = MockController::start(&FEATURES);
    let manager = start(options(folder.path(), controller.port)).unwrap();
    controller.inject(ApiKey::Envelope, &[InjectedFault::Reject; 1000]);
    let (sender, receiver) = mpsc::channel();
    let reply = Box::new(move |response| drop(sender.send(response)));
    let request = ControlRequest::CreateTopics(CreateTopicsRequest::default(), 7);
    manager.metadata.handle().submit(request, client(), reply);
    while controller.count(ApiKey::Envelope) == 0 {
        std::thread::yield_now();
    }
    manager.stop(false);
    assert_eq!(
        receiver.recv_timeout(TIMEOUT),
        Ok(ControlResponse::Unavailable)
    );
}

#[test]
fn a_failed_startup_reports_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    let newer = MockController::start(&[("metadata.version", 30), ("share.version", 9)]);
    let rejected = start(options(folder.path(), newer.port)).unwrap_err();
    assert_matches!(&rejected, JoinError::UnmetRequirement(UnmetRequirement::Feature { name, .. }) if name == "share.version");
    let silent = MockController::start(&FEATURES);
    silent.inject(ApiKey::ApiVersions, &[InjectedFault::Disconnect; 1000]);
    let mut options = options(folder.path(), silent.port);
    options.cluster.registration_timeout = Duration::from_secs(1);
    let late = start(options.clone()).unwrap_err().to_string();
    assert!(
        late.contains("within 1 s: no response from any controller yet"),
        "{late}"
    );
    let stopped = LifecycleManager::start(options, None, Box::new(|_, _| {}), &mut || true);
    assert!(matches!(stopped, Ok(None)));
}
