//! Tests the control thread on real directories: startup, restarts, crashes and corruption.

mod fetching;
mod quorum_recovery;
mod timeouts;

use std::assert_matches;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc;
use std::time::Duration;

use config::Settings;
use config::cluster::QuorumTimeouts;
use config::effective::Machine;
use config::layers::Layers;
use controller::fixtures::{settings, topic};
use host::random::random_source;
use metadata::image::{BrokerEndpoint, ClusterImage};
use metadata::uuid::random_id;
use protocol::messages::{
    AllocateProducerIdsRequest, CreatableTopic, CreateTopicsRequest, DeleteTopicsRequest,
};

use crate::active::call::Reply;
use crate::active::request::{ControlRequest, ControlResponse, ControllerApi as _};
use crate::driver::QuorumEvent;
use crate::driver::queue::ControlHandle;
use crate::driver::startup::ControlError;
use crate::driver::thread::{Control, ControlOptions};
use crate::link::registration::{broker_registration, controller_registration};
use crate::log::markers;
use crate::log::metadata_log;
use crate::node_options::control_options;

/// The images that a control thread publishes, starting with the one that has its broker's registration.
type Published = mpsc::Receiver<Arc<ClusterImage>>;

/// The settings of a node with these values in its file.
pub(crate) fn configured(values: &[(&str, &str)]) -> Settings {
    let machine = Machine {
        cores: 1,
        memory_bytes: None,
        host_name: || String::from("box"),
    };
    let layers = Layers::of(values.iter().copied());
    Settings::resolve(layers, &machine).unwrap().0
}

fn options(data_dir: &Path) -> ControlOptions {
    let second = Duration::from_secs(1);
    ControlOptions {
        data_dir: data_dir.to_owned(),
        cluster_id: None,
        controllers: Vec::new(),
        listeners: Vec::new(),
        listener: String::from("CONTROLLER"),
        configured: Vec::new(),
        timeouts: QuorumTimeouts {
            election: second,
            fetch: second,
            election_backoff_max: second,
            request: second,
            retry_backoff: Duration::from_millis(20),
        },
        settings: settings(),
        snapshot_bytes: 1 << 30,
        fallback: Default::default(),
    }
}

/// A control thread with a broker that only registers.
struct Running {
    control: Control,
    first: Arc<ClusterImage>,
}

impl Running {
    fn initial_image(&self) -> &Arc<ClusterImage> {
        &self.first
    }

    fn submit(&self, request: ControlRequest, reply: Reply) {
        self.control.handle().submit(request, None, reply);
    }

    fn stop(self) {
        drop(self.control);
    }
}

fn start_with(options: ControlOptions) -> Result<(Running, Published), ControlError> {
    let controllers = options.controllers.clone();
    let (control, local) = Control::start(options)?;
    let (sender, published) = mpsc::channel();
    std::thread::spawn(move || {
        while let Ok(event) = local.events.recv_blocking() {
            if let QuorumEvent::Applied {
                update: Some(update),
                ..
            } = event
            {
                drop(sender.send(update.image));
            }
        }
    });
    let endpoint = BrokerEndpoint {
        listener: String::from("PLAINTEXT"),
        host: String::from("localhost"),
        port: 9092,
        security_protocol: 0,
    };
    let incarnation_id = random_id(&mut random_source());
    let request = broker_registration(&local.identity, incarnation_id, &[endpoint], None, None);
    if !controllers.is_empty() {
        let request = controller_registration(1, incarnation_id, &controllers);
        send_until_active(&control.handle(), &request.into_control(0));
    }
    let result = send_until_active(&control.handle(), &request.into_control(4));
    assert_matches!(result, ControlResponse::BrokerRegistration(response) if response.error_code == 0);
    let is_registered = |image: &Arc<ClusterImage>| {
        let broker = image.brokers.get(&1);
        broker.is_some_and(|broker| broker.incarnation_id == incarnation_id)
    };
    let first = published.iter().find(is_registered).unwrap();
    Ok((Running { control, first }, published))
}

fn start(data_dir: &Path) -> (Running, Published) {
    start_with(options(data_dir)).unwrap()
}

/// Retries a request until this node is the active controller.
fn send_until_active(handle: &ControlHandle, request: &ControlRequest) -> ControlResponse {
    loop {
        let (sender, receiver) = mpsc::channel();
        let reply = move |response| drop(sender.send(response));
        handle.submit(request.clone(), None, Box::new(reply));
        let result = receiver.recv_timeout(Duration::from_secs(10));
        let result = result.expect("every request gets a response");
        if result != ControlResponse::NotController {
            return result;
        }
        std::thread::yield_now();
    }
}

#[expect(clippy::needless_pass_by_value, reason = "each is made for one call")]
fn send(running: &Running, request: ControlRequest) -> ControlResponse {
    send_until_active(&running.control.handle(), &request)
}

fn create(control: &Running, topics: Vec<CreatableTopic>) {
    let request = CreateTopicsRequest {
        topics,
        ..Default::default()
    };
    let result = send(control, ControlRequest::CreateTopics(request, 7));
    let ControlResponse::CreateTopics(response) = result else {
        panic!("{result:?}")
    };
    assert!(
        response.topics.iter().all(|topic| topic.error_code == 0),
        "{response:?}"
    );
}

/// The latest published image, after waiting for the changes of all completed requests.
fn newest(running: &Running, published: &Published) -> Arc<ClusterImage> {
    create(running, vec![topic("the-last", 1, 1)]);
    let has_last = |image: &Arc<ClusterImage>| image.topic("the-last").is_some();
    let image = published.iter().find(has_last).unwrap();
    let delete = DeleteTopicsRequest {
        topic_names: vec![String::from("the-last")],
        ..Default::default()
    };
    send(running, ControlRequest::DeleteTopics(delete, 5));
    published
        .iter()
        .find(|image| !has_last(image))
        .unwrap_or(image)
}

/// Compares images, ignoring what each startup changes: the registration and the position.
fn same_content(left: &ClusterImage, right: &ClusterImage) -> bool {
    (
        &left.topics,
        &left.configs,
        &left.features,
        left.next_producer_id,
        &left.cluster_id,
    ) == (
        &right.topics,
        &right.configs,
        &right.features,
        right.next_producer_id,
        &right.cluster_id,
    )
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn metadata_files(data_dir: &Path, suffix: &str) -> Vec<String> {
    let directory = data_dir.join(metadata_log::DIRECTORY);
    let names = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> = names
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.retain(|name| name.ends_with(suffix));
    names
}

#[test]
fn the_first_startup_creates_a_cluster_with_this_broker() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start(directory.path());
    let image = control.initial_image();
    assert_eq!(image.feature("metadata.version"), 33);
    let broker = &image.brokers[&1];
    assert!(!broker.fenced);
    assert_eq!(broker.endpoint("PLAINTEXT").unwrap().port, 9092);
    let properties = fs::read_to_string(directory.path().join("meta.properties")).unwrap();
    assert!(properties.contains(&format!("cluster.id={}\n", image.cluster_id)));
    control.stop();
}

#[test]
fn acknowledged_changes_survive_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (control, published) = start(directory.path());
    create(&control, vec![topic("a", 3, 1), topic("b", 1, 1)]);
    let delete = DeleteTopicsRequest {
        topic_names: vec![String::from("b")],
        ..Default::default()
    };
    let ControlResponse::DeleteTopics(_) = send(&control, ControlRequest::DeleteTopics(delete, 5))
    else {
        panic!("deleted")
    };
    let epoch = control.initial_image().brokers[&1].epoch;
    let allocate = AllocateProducerIdsRequest {
        broker_id: 1,
        broker_epoch: epoch,
    };
    let result = send(&control, ControlRequest::AllocateProducerIds(allocate, 0));
    let ControlResponse::AllocateProducerIds(block) = result else {
        panic!("allocated")
    };
    assert_eq!((block.producer_id_start, block.producer_id_len), (0, 1000));
    let before = newest(&control, &published);
    assert_eq!(before.next_producer_id, 1000);
    control.stop();
    for _ in 0..3 {
        let (control, _published) = start(directory.path());
        let after = control.initial_image();
        assert!(same_content(&before, after));
        assert!(after.brokers[&1].epoch > epoch);
        assert!(after.applied > before.applied);
        control.stop();
    }
}

#[test]
fn a_crash_at_any_point_keeps_what_was_acknowledged() {
    let directory = tempfile::tempdir().unwrap();
    let crashed = tempfile::tempdir().unwrap();
    let (control, published) = start(directory.path());
    for round in 0..12 {
        create(
            &control,
            vec![topic(&format!("t{round}"), 1 + round * 7, 1)],
        );
        let acknowledged = newest(&control, &published);
        // The files as they are now, with the process still running, are what a crash leaves.
        let copy = crashed.path().join(round.to_string());
        copy_directory(directory.path(), &copy);
        let (after, _published) = start(&copy);
        assert!(
            same_content(&acknowledged, after.initial_image()),
            "round {round}"
        );
        after.stop();
    }
    control.stop();
}

#[test]
fn concurrent_requests_get_responses_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let (control, published) = start(directory.path());
    let (sender, receiver) = mpsc::channel();
    for number in 0..500 {
        let name = format!("t{}", number % 250);
        let request = CreateTopicsRequest {
            topics: vec![topic(&name, 1, 1)],
            ..Default::default()
        };
        let sender = sender.clone();
        let reply = move |response| drop(sender.send((number, response)));
        control.submit(ControlRequest::CreateTopics(request, 7), Box::new(reply));
    }
    for expected in 0..500 {
        let (number, response) = receiver.recv_timeout(Duration::from_secs(10)).unwrap();
        let ControlResponse::CreateTopics(response) = response else {
            panic!("created")
        };
        let code = if expected < 250 { 0 } else { 36 };
        assert_eq!((number, response.topics[0].error_code), (expected, code));
    }
    assert_eq!(newest(&control, &published).topics.len(), 250);
    control.stop();
}

#[test]
fn a_snapshot_replaces_the_log_that_it_covers() {
    let directory = tempfile::tempdir().unwrap();
    let small = configured(&[
        ("log.dirs", &directory.path().to_string_lossy()),
        ("metadata.log.max.record.bytes.between.snapshots", "4096"),
    ]);
    let (control, published) = start_with(control_options(&small)).unwrap();
    for round in 0..60 {
        create(&control, vec![topic(&format!("t{round}"), 3, 1)]);
    }
    let before = newest(&control, &published);
    control.stop();
    // The log after the previous snapshot is retained for slow followers.
    assert_eq!(metadata_files(directory.path(), ".checkpoint").len(), 2);
    let segments = metadata_files(directory.path(), ".log");
    assert!(segments.len() <= 3, "{segments:?}");
    assert!(!segments.contains(&format!("{:020}.log", 0)));
    let (control, _published) = start(directory.path());
    assert!(same_content(&before, control.initial_image()));
    create(&control, vec![topic("after", 1, 1)]);
    control.stop();
    let (control, _published) = start(directory.path());
    assert_eq!(control.initial_image().topics.len(), 61);
    control.stop();
}

#[test]
fn corruption_in_the_middle_of_the_log_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start(directory.path());
    create(&control, vec![topic("a", 3, 1)]);
    create(&control, vec![topic("b", 3, 1)]);
    control.stop();
    let segment = metadata_files(directory.path(), ".log").remove(0);
    let path = directory.path().join(metadata_log::DIRECTORY).join(segment);
    let mut bytes = fs::read(&path).unwrap();
    bytes[100] ^= 1;
    fs::write(&path, bytes).unwrap();
    let error = start_with(options(directory.path()))
        .err()
        .map(|error| error.to_string());
    assert!(error.is_some_and(|text| text.contains("corrupt at byte")));
}

#[test]
fn a_bad_tail_is_rejected_after_a_clean_shutdown_and_truncated_after_a_crash() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start(directory.path());
    create(&control, vec![topic("a", 3, 1)]);
    create(&control, vec![topic("b", 3, 1)]);
    control.stop();
    let segment = metadata_files(directory.path(), ".log").remove(0);
    let path = directory.path().join(metadata_log::DIRECTORY).join(segment);
    let mut bytes = fs::read(&path).unwrap();
    bytes.truncate(bytes.len() - 3);
    bytes.resize(bytes.len().next_multiple_of(4096), 0);
    fs::write(&path, bytes).unwrap();
    let error = start_with(options(directory.path())).err().unwrap();
    assert!(error.to_string().contains("is corrupt"), "{error}");
    // as after a crash
    markers::mark_open(path.parent().unwrap()).unwrap();
    let (control, _published) = start(directory.path());
    let image = control.initial_image();
    assert!(image.next_producer_id > 0);
    assert!(image.topics.by_name("a").unwrap().partitions[0].leader_epoch > 0);
    let names: Vec<_> = control.initial_image().topics.sorted();
    assert_eq!(
        names.iter().map(|topic| &*topic.name).collect::<Vec<_>>(),
        ["a"]
    );
    create(&control, vec![topic("b", 1, 1)]);
    control.stop();
    let (control, _published) = start(directory.path());
    assert_eq!(control.initial_image().topics.len(), 2);
    control.stop();
}

#[test]
fn a_directory_of_another_node_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    start(directory.path()).0.stop();
    let mut other = options(directory.path());
    other.settings.node_id = 2;
    assert!(start_with(other).is_err());
    let mut other = options(directory.path());
    other.cluster_id = Some(String::from("another"));
    assert!(start_with(other).is_err());
}

/// Detects an executor that wrongly polls for completions, which costs 4 ms per write. With polling no attempt
/// is fast; without it at least one is, even on a busy machine.
#[test]
fn a_commit_takes_no_longer_than_the_disk_does() {
    const WRITES: u32 = 10;
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start(directory.path());
    let mut plain = fs::File::create(directory.path().join("plain")).unwrap();
    let is_prompt = (0..20).any(|attempt| {
        let begin = runtime::clock::monotonic();
        for _ in 0..WRITES {
            std::io::Write::write_all(&mut plain, &[1; 4096]).unwrap();
            plain.sync_data().unwrap();
        }
        let disk_time = runtime::clock::monotonic() - begin;
        let begin = runtime::clock::monotonic();
        for write in 0..WRITES {
            create(&control, vec![topic(&format!("t{attempt}-{write}"), 1, 1)]);
        }
        let commit_time = runtime::clock::monotonic() - begin;
        commit_time < disk_time * 3 + Duration::from_millis(2) * WRITES
    });
    control.stop();
    assert!(is_prompt, "each commit waits for more than the disk");
}

#[test]
fn a_request_after_shutdown_gets_a_response() {
    let directory = tempfile::tempdir().unwrap();
    let (control, _published) = start(directory.path());
    let handle = control.control.handle();
    control.stop();
    let (sender, receiver) = mpsc::channel();
    let reply = move |response| drop(sender.send(response));
    let request = ControlRequest::CreateTopics(CreateTopicsRequest::default(), 7);
    handle.submit(request, None, Box::new(reply));
    assert_eq!(
        receiver.recv_timeout(Duration::from_secs(5)),
        Ok(ControlResponse::Unavailable)
    );
}
