//! Collects the evidence of a cluster's health through Kafka's APIs. Shell.
//!
//! The order matters. The brokers are probed first, and everything else is asked of the one with the newest metadata. A
//! broker that has restarted responds only once it has registered again, which removes it from the ISRs, so no ISR in that
//! metadata counts the replica of an earlier process. The partitions are read last, after the quorum check.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use admin::cluster::configs::Kind;
use admin::cluster::error::{BrokerError, WrongListener, check, check_with_message};
use admin::cluster::probe::PROBE_TIMEOUT;
use admin::cluster::{ANY, Cluster, TIMEOUT_MS};
use anyhow::{Context as _, Result, ensure};
use client::ConnectionError;
use config::listeners::HostPort;
use controller::configs::MIN_ISR;
use metadata::image::{PartitionImage, TopicImage};
use protocol::error_code::ErrorCode;
use protocol::messages::describe_quorum_response::PartitionData;
use protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, DescribeConfigsRequest,
    DescribeConfigsResource, DescribeConfigsResult, ListPartitionReassignmentsRequest,
    MetadataRequest, MetadataResponseTopic, OngoingPartitionReassignment,
};
use runtime::clock;

use super::details;
use super::eligible_leaders::{self, EligibleLeaders};
use super::evidence::{Broker, BrokerState, Evidence, Throttle, Topic};
use super::quorum::{Quorum, QuorumCheck};
use super::report::Report;

const BROKER_ENDPOINTS: i8 = 1;
pub(super) const TOPICS_PER_REQUEST: usize = 500;
/// For the requests that only read a broker's metadata, which can be large.
pub(super) const METADATA_TIMEOUT: Duration = Duration::from_secs(20);
const BROKER_THROTTLES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const TOPIC_CONFIGS: [&str; 3] = [
    MIN_ISR,
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// The reassignments in progress, by topic and partition index.
type Reassignments = BTreeMap<String, BTreeMap<i32, OngoingPartitionReassignment>>;

/// What the evidence is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Report,
    SafetyCheck,
}

/// Checks the cluster. That takes up to a second if it is healthy, and several if a node does not respond.
///
/// # Errors
/// As [`gather`].
pub fn report(cluster: &mut Cluster) -> Result<Report> {
    Ok(Report::new(&gather_for(cluster, Purpose::Report)?))
}

/// The evidence for a safety check. Covers the topics that the principal may describe.
///
/// # Errors
/// No broker responds, or the principal may not describe the cluster: see [`is_not_authorized`].
pub fn gather(cluster: &mut Cluster) -> Result<Evidence> {
    gather_for(cluster, Purpose::SafetyCheck)
}

fn gather_for(cluster: &mut Cluster, purpose: Purpose) -> Result<Evidence> {
    match gather_once(cluster, purpose) {
        // The broker that was asked has stopped meanwhile. The next attempt reports that, and asks another.
        Err(error)
            if error
                .downcast_ref()
                .is_some_and(ConnectionError::is_retriable) =>
        {
            cluster.disconnect();
            gather_once(cluster, purpose)
        }
        gathered => gathered,
    }
}

fn gather_once(cluster: &mut Cluster, purpose: Purpose) -> Result<Evidence> {
    let mut evidence = Evidence::default();
    let mut source = probe_brokers(cluster, &mut evidence)?;
    if purpose == Purpose::Report {
        evidence.details = details::describe(cluster, &serving_brokers(&evidence));
        evidence.in_maintenance = cluster.brokers_in_maintenance(source).unwrap_or_default();
    }
    evidence.quorum = check_quorum(cluster, source, &serving_brokers(&evidence))?;
    if evidence.quorum.is_none() {
        source = check_quorum_through_others(cluster, source, &mut evidence)?;
    }
    let mut reassignments = None;
    if evidence.quorum.is_some() {
        reassignments = list_reassignments(cluster, source)?;
    }
    evidence.mark_stale_brokers();
    evidence.is_current =
        reassignments.is_some() && evidence.state_of(source) == BrokerState::Serving;
    describe_topics(
        cluster,
        source,
        purpose,
        &reassignments.unwrap_or_default(),
        &mut evidence,
    )?;
    describe_broker_throttles(cluster, &mut evidence);
    describe_topic_configs(cluster, source, &mut evidence)?;
    measure_moves(cluster, &mut evidence);
    if purpose == Purpose::SafetyCheck {
        evidence.details = details::describe(cluster, &brokers_with_offline_isr_members(&evidence));
    }
    mark_writable_replicas(&mut evidence);
    Ok(evidence)
}

/// Only these brokers can tell whether such a replica accepts writes.
fn brokers_with_offline_isr_members(evidence: &Evidence) -> BTreeSet<i32> {
    let mut brokers = BTreeSet::new();
    for topic in &evidence.topics {
        for (index, partition) in topic.partitions() {
            let offline = topic.offline_replicas_of(index).iter().copied();
            brokers.extend(offline.filter(|id| partition.isr.contains(id)));
        }
    }
    &brokers & &serving_brokers(evidence)
}

/// Finds the replicas that `Metadata` lists as offline, but that accept writes: corrupt ones, and those on standby
/// because followers cannot reach their broker.
fn mark_writable_replicas(evidence: &mut Evidence) {
    for (broker, details) in &evidence.details {
        let Some(status) = &details.status else {
            continue;
        };
        // A replica stays corrupt in the metadata when its disk fills up or hangs, but then it accepts no writes.
        if !status.health.full_directories.is_empty()
            || !status.health.failed_directories.is_empty()
        {
            continue;
        }
        let mut slow_directories = status.health.slow_directories.iter();
        let is_unreachable = slow_directories.any(|directory| directory.is_unreachable);
        for topic in &mut evidence.topics {
            if is_unreachable {
                for offline in &mut topic.offline_replicas {
                    offline.retain(|id| id != broker);
                }
            }
            let indexes = status.health.corrupt_replicas.get(&*topic.image.name);
            let replicas = indexes.into_iter().flatten().map(|index| (*index, *broker));
            topic.corrupt_replicas.extend(replicas);
        }
    }
}

/// Whether an error of [`gather`] is a denial by the ACLs, which says nothing about the cluster's health.
pub fn is_not_authorized(error: &anyhow::Error) -> bool {
    BrokerError::code_of(error) == Some(ErrorCode::ClusterAuthorizationFailed)
}

fn serving_brokers(evidence: &Evidence) -> BTreeSet<i32> {
    let ids = evidence.brokers.keys().copied();
    ids.filter(|id| evidence.state_of(*id) == BrokerState::Serving)
        .collect()
}

/// Returns the broker with the newest metadata, or [`ANY`] if none responds at its advertised address.
fn probe_brokers(cluster: &mut Cluster, evidence: &mut Evidence) -> Result<i32> {
    let request = DescribeClusterRequest {
        endpoint_type: BROKER_ENDPOINTS,
        include_fenced_brokers: true,
        ..Default::default()
    };
    let listed = cluster.call_with_failover(&request)?;
    evidence.is_bootstrap_remote = cluster.is_bootstrap_remote();
    let Some(source) = probe_listed(cluster, listed, evidence)? else {
        return Ok(ANY);
    };
    // The bootstrap broker's list may be out of date.
    let listed = cluster.call_within(source, &request, METADATA_TIMEOUT)?;
    probe_listed(
        cluster,
        listed.context("a broker stopped responding")?,
        evidence,
    )?;
    Ok(source)
}

/// Replaces the brokers of the evidence. Probes those that were not probed before, and returns the one of these with the
/// newest metadata.
fn probe_listed(
    cluster: &mut Cluster,
    listed: DescribeClusterResponse,
    evidence: &mut Evidence,
) -> Result<Option<i32>> {
    let is_controller = listed.error_code == ErrorCode::MismatchedEndpointType.code();
    ensure!(!is_controller, WrongListener::controller());
    check(listed.error_code)?;
    cluster.learn_cluster_id(&listed.cluster_id);
    let mut brokers = BTreeMap::new();
    let mut unprobed = BTreeMap::new();
    for described in listed.brokers {
        let id = described.broker_id;
        let port = u16::try_from(described.port).unwrap_or(0);
        let mut broker = Broker {
            address: Some(HostPort(&described.host, port).to_string()),
            rack: described.rack,
            state: BrokerState::Fenced,
            error: None,
        };
        let probed = (evidence.brokers.remove(&id))
            .filter(|known| known.state != BrokerState::Fenced && known.address == broker.address);
        match probed {
            _ if described.is_fenced => {}
            Some(probed) => broker = probed,
            None => unprobed.extend([(id, (described.host, port))]),
        }
        brokers.insert(id, broker);
    }
    let mut newest = None;
    for (id, outcome) in cluster.probe(unprobed)? {
        let Some(broker) = brokers.get_mut(&id) else {
            continue;
        };
        match outcome {
            Ok(metadata_offset) => {
                broker.state = BrokerState::Serving;
                newest = newest.max(Some((metadata_offset, id)));
            }
            Err(error) => {
                broker.state = BrokerState::Unreachable;
                broker.error = Some(error.to_string());
                if let Some(ConnectionError::WrongNode { .. }) = error.downcast_ref() {
                    evidence.misaddressed.insert(id);
                }
            }
        }
    }
    evidence.cluster_id = listed.cluster_id;
    evidence.brokers = brokers;
    Ok(newest.map(|(_, id)| id))
}

/// Returns `None` if there is no leader that a majority follows.
pub fn check_quorum(
    cluster: &mut Cluster,
    source: i32,
    brokers: &BTreeSet<i32>,
) -> Result<Option<Quorum>> {
    let Some(described) = describe_quorum(cluster, source)? else {
        return Ok(None);
    };
    let deadline = clock::monotonic() + QuorumCheck::TIMEOUT;
    let mut check = QuorumCheck::begin(described);
    while !check.is_complete(brokers) && clock::monotonic() < deadline {
        cluster.pause(QuorumCheck::POLL_INTERVAL);
        let Some(described) = describe_quorum(cluster, source)? else {
            return Ok(None);
        };
        check.update(described);
    }
    Ok(check.finish())
}

/// Repeats the check through another broker, because `first` may be the only one that reaches no leader. All are asked at
/// once, so that a cluster without a quorum costs one more timeout. Returns the broker to ask from now on.
fn check_quorum_through_others(
    cluster: &mut Cluster,
    first: i32,
    evidence: &mut Evidence,
) -> Result<i32> {
    let serving = serving_brokers(evidence);
    let mut others = BTreeMap::new();
    for id in serving.iter().copied().filter(|id| *id != first) {
        others.insert(id, cluster.address_of(id)?);
    }
    let responses = cluster.call_each(others, &QuorumCheck::request())?;
    let epochs = responses.into_iter().filter_map(|(id, response)| {
        Some((QuorumCheck::description(response.ok()?)?.leader_epoch, id))
    });
    let Some((_, other)) = epochs.max() else {
        return Ok(first);
    };
    evidence.quorum = check_quorum(cluster, other, &serving)?;
    if evidence.quorum.is_none() {
        return Ok(first);
    }
    evidence.cut_off = Some(first);
    Ok(other)
}

/// Asks the quorum's leader through `broker`. Returns `None` if there is no leader.
pub(crate) fn describe_quorum(cluster: &mut Cluster, broker: i32) -> Result<Option<PartitionData>> {
    let request = QuorumCheck::request();
    let Some(response) = cluster.call_within(broker, &request, QuorumCheck::RESPONSE_TIMEOUT)?
    else {
        return Ok(None);
    };
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        let message = format!(
            "{} is not authorized for Describe on the cluster",
            cluster.client_principal()
        );
        check_with_message(response.error_code, Some(message))?;
    }
    Ok(QuorumCheck::description(response))
}

/// Returns `None` if the controller does not list them.
fn list_reassignments(cluster: &mut Cluster, source: i32) -> Result<Option<Reassignments>> {
    let request = ListPartitionReassignmentsRequest {
        topics: None,
        timeout_ms: TIMEOUT_MS,
    };
    let response = cluster.call_within(source, &request, QuorumCheck::RESPONSE_TIMEOUT)?;
    let Some(response) = response.filter(|response| response.error_code == 0) else {
        return Ok(None);
    };
    let topics = response.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter();
        let by_index = partitions.map(|partition| (partition.partition_index, partition));
        (topic.name, by_index.collect())
    });
    Ok(Some(topics.collect()))
}

fn describe_topics(
    cluster: &mut Cluster,
    source: i32,
    purpose: Purpose,
    reassignments: &Reassignments,
    evidence: &mut Evidence,
) -> Result<()> {
    let all_topics = MetadataRequest {
        topics: None,
        ..Default::default()
    };
    let metadata = cluster.call_within(source, &all_topics, METADATA_TIMEOUT)?;
    let metadata = metadata.context("a broker stopped responding")?;
    let unfenced: BTreeSet<i32> = metadata
        .brokers
        .iter()
        .map(|broker| broker.node_id)
        .collect();
    for (id, broker) in &mut evidence.brokers {
        if !unfenced.contains(id) {
            broker.state = BrokerState::Fenced;
        }
    }
    let eligible = match purpose {
        Purpose::SafetyCheck => eligible_leaders::describe(cluster, source, &metadata.topics)?,
        Purpose::Report => EligibleLeaders::default(),
    };
    let topics = metadata.topics.into_iter();
    evidence.topics = Vec::from_iter(topics.map(|topic| to_topic(topic, reassignments, &eligible)));
    evidence
        .topics
        .sort_by(|one, other| one.image.name.cmp(&other.image.name));
    Ok(())
}

fn to_topic(
    mut topic: MetadataResponseTopic,
    reassignments: &Reassignments,
    eligible: &EligibleLeaders,
) -> Topic {
    let name = topic.name.unwrap_or_default();
    let moving = reassignments.get(&name);
    topic
        .partitions
        .sort_by_key(|partition| partition.partition_index);
    let offline_replicas = topic
        .partitions
        .iter()
        .map(|partition| partition.offline_replicas.clone())
        .collect();
    let partitions = topic.partitions.into_iter().map(|partition| {
        let reassignment = moving.and_then(|moving| moving.get(&partition.partition_index));
        // One with other replicas has ended or changed since it was listed.
        let reassignment = reassignment.filter(|listed| listed.replicas == partition.replica_nodes);
        let reassignment = reassignment.cloned().unwrap_or_default();
        PartitionImage {
            elr: eligible.of(topic.topic_id, &partition),
            leader: partition.leader_id,
            replicas: partition.replica_nodes,
            isr: partition.isr_nodes,
            adding_replicas: reassignment.adding_replicas,
            removing_replicas: reassignment.removing_replicas,
            ..PartitionImage::default()
        }
    });
    let image = TopicImage {
        name: name.as_str().into(),
        id: topic.topic_id,
        partitions: partitions.collect(),
        internal: topic.is_internal,
    };
    Topic {
        image: Arc::new(image),
        min_isr: None,
        are_configs_denied: false,
        offline_replicas,
        corrupt_replicas: BTreeSet::new(),
    }
}

fn configs_request(
    kind: Kind,
    names: impl Iterator<Item = String>,
    keys: &[&str],
) -> DescribeConfigsRequest {
    let resources = names.map(|resource_name| DescribeConfigsResource {
        resource_type: kind as i8,
        resource_name,
        configuration_keys: Some(keys.iter().map(|key| (*key).to_owned()).collect()),
    });
    DescribeConfigsRequest {
        resources: resources.collect(),
        ..Default::default()
    }
}

/// The throttles among the dynamic configs of a resource.
fn throttles(
    resource_type: &'static str,
    result: &DescribeConfigsResult,
) -> impl Iterator<Item = Throttle> {
    let dynamic_sources = [
        Kind::Topic.own_source(&result.resource_name),
        Kind::Broker.own_source(&result.resource_name),
        Kind::Broker.own_source(""),
    ];
    let configs = result.configs.iter().filter(move |config| {
        config.name.contains(".throttled.") && dynamic_sources.contains(&config.config_source)
    });
    configs.filter_map(move |config| {
        Some(Throttle {
            resource_type,
            resource: result.resource_name.clone(),
            config: config.name.clone(),
            value: config.value.clone().filter(|value| !value.is_empty())?,
        })
    })
}

/// Leaves out a broker that denies the request, does not respond, or did not respond to the request for its details.
fn describe_broker_throttles(cluster: &mut Cluster, evidence: &mut Evidence) {
    let mut brokers = serving_brokers(evidence);
    brokers.retain(|id| evidence.details.contains_key(id));
    for id in brokers {
        let request = configs_request(
            Kind::Broker,
            [id.to_string()].into_iter(),
            &BROKER_THROTTLES,
        );
        let Ok(Some(response)) = cluster.call_within(id, &request, PROBE_TIMEOUT) else {
            continue;
        };
        for result in &response.results {
            evidence.throttles.extend(throttles("broker", result));
        }
    }
}

/// Leaves out a topic whose configs the principal may not describe.
fn describe_topic_configs(
    cluster: &mut Cluster,
    source: i32,
    evidence: &mut Evidence,
) -> Result<()> {
    for topics in evidence.topics.chunks_mut(TOPICS_PER_REQUEST) {
        let names = topics.iter().map(|topic| topic.image.name.to_string());
        let request = configs_request(Kind::Topic, names, &TOPIC_CONFIGS);
        let response = cluster.call_within(source, &request, METADATA_TIMEOUT)?;
        for result in response.context("a broker stopped responding")?.results {
            let name = result.resource_name.as_str();
            let Ok(index) = topics.binary_search_by(|topic| (*topic.image.name).cmp(name)) else {
                continue;
            };
            topics[index].are_configs_denied =
                result.error_code == ErrorCode::TopicAuthorizationFailed.code();
            let min_isr = result.configs.iter().find(|config| config.name == MIN_ISR);
            topics[index].min_isr =
                min_isr.and_then(|config| config.value.as_ref()?.trim().parse().ok());
            evidence.throttles.extend(throttles("topic", &result));
        }
    }
    Ok(())
}

/// Compares the sizes of the new replicas with the leader's. Leaves out a move of which a broker does not respond.
fn measure_moves(cluster: &mut Cluster, evidence: &mut Evidence) {
    let serving = serving_brokers(evidence);
    let mut sizes: BTreeMap<i32, Option<ReplicaSizes>> = BTreeMap::new();
    for topic in &evidence.topics {
        for (index, partition) in topic
            .partitions()
            .filter(|(_, partition)| partition.is_reassigning())
        {
            let id = (topic.image.name.to_string(), index);
            let mut size_on = |broker: i32| {
                let described = sizes.entry(*serving.get(&broker)?);
                let described = described.or_insert_with(|| replica_sizes(cluster, broker));
                Some(described.as_ref()?.get(&id).copied().unwrap_or(0))
            };
            let Some(total) = size_on(partition.leader) else {
                continue;
            };
            let copying =
                (partition.adding_replicas.iter()).filter(|broker| !partition.isr.contains(broker));
            let left = copying.map(|broker| Some(total.saturating_sub(size_on(*broker)?)));
            if let Some(left) = left.collect::<Option<Vec<u64>>>() {
                evidence
                    .bytes_left
                    .insert(id, left.into_iter().fold(0, u64::saturating_add));
            }
        }
    }
}

type ReplicaSizes = BTreeMap<(String, i32), u64>;

fn replica_sizes(cluster: &mut Cluster, broker: i32) -> Option<ReplicaSizes> {
    let directories = cluster
        .within(PROBE_TIMEOUT, |cluster| cluster.log_dirs(broker))
        .ok()?;
    let mut sizes = ReplicaSizes::new();
    for topic in directories.iter().flat_map(|directory| &directory.topics) {
        // A future replica is a second copy that moves between two directories.
        for replica in topic
            .partitions
            .iter()
            .filter(|replica| !replica.is_future_key)
        {
            let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
            sizes.insert((topic.name.clone(), replica.partition_index), bytes);
        }
    }
    Some(sizes)
}
