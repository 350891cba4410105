//! Sends the requests from which `migrate` learns about a cluster. None changes anything. Shell.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use admin::cluster::error::check;
use admin::cluster::features::api_versions;
use anyhow::{Context as _, Result};
use metadata::image::METADATA_VERSION;
use operations::describe::{
    check_topics_visible, describe_assignments, describe_cluster, describe_sizes,
};
use operations::sizes::Sizes;
use operations::state::{ClusterState, Partition};
use protocol::list_offsets::EARLIEST;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{
    ApiVersionsResponse, DescribeConfigsResourceResult, FetchRequest, FetchResponse,
};

use super::survey::{KafkaBroker, MessageFormats, Survey, is_millrace};

/// The partitions whose first batches are fetched at once.
const FETCHES_MAX: usize = 50;
/// The position of the magic byte, which is the same in all message formats.
const MAGIC_POSITION: usize = 16;
const CURRENT_MAGIC: u8 = 2;

pub(super) fn survey(cluster: &mut Cluster, features: BTreeMap<String, i16>) -> Result<Survey> {
    let (mut state, _) = all_partitions(cluster)?;
    state.quorum = describe_cluster(cluster)?.quorum;
    let mut brokers = Vec::new();
    for id in state.available_brokers() {
        let configs = broker_configs(cluster, id)?;
        if !is_millrace(&configs) {
            let newest_level = newest_level(&cluster.call(id, &api_versions())?);
            brokers.push(KafkaBroker::new(id, newest_level, &configs));
        }
    }
    let topics = cluster.topic_overrides(&Vec::from_iter(state.topics()), None)?;
    let formats = message_formats(cluster, &state)?;
    Ok(Survey {
        state,
        features,
        brokers,
        topics,
        formats,
    })
}

/// Describes the partitions and their sizes.
///
/// # Errors
/// Also fails if ACLs hide a topic from the metadata.
pub(super) fn all_partitions(cluster: &mut Cluster) -> Result<(ClusterState, Sizes)> {
    let state = describe_assignments(cluster)?;
    let sizes = describe_sizes(cluster, &state)?;
    check_topics_visible(cluster, &state, &sizes)?;
    Ok((state, sizes))
}

/// The available brokers that run Millrace.
pub(super) fn millrace_brokers(
    cluster: &mut Cluster,
    state: &ClusterState,
) -> Result<BTreeSet<i32>> {
    let mut brokers = BTreeSet::new();
    for id in state.available_brokers() {
        if is_millrace(&broker_configs(cluster, id)?) {
            brokers.insert(id);
        }
    }
    Ok(brokers)
}

fn broker_configs(cluster: &mut Cluster, id: i32) -> Result<Vec<DescribeConfigsResourceResult>> {
    let configs = cluster.configs(Kind::Broker, &id.to_string());
    configs.with_context(|| format!("cannot describe the configs of broker {id}"))
}

fn newest_level(response: &ApiVersionsResponse) -> i16 {
    let mut features = response.supported_features.iter();
    let supported = features.find(|feature| feature.name == METADATA_VERSION);
    supported.map_or(0, |feature| feature.max_version)
}

/// Reads the first batch of each partition, where the oldest format is.
fn message_formats(cluster: &mut Cluster, state: &ClusterState) -> Result<MessageFormats> {
    let mut formats = MessageFormats::default();
    cluster.all_topics()?;
    let led: Vec<&Partition> = state
        .partitions
        .iter()
        .filter(|partition| partition.leader.is_some())
        .collect();
    for partitions in led.chunks(FETCHES_MAX) {
        let magics = match first_magics(cluster, partitions) {
            Ok(magics) => magics,
            Err(error) => vec![Err(error.to_string()); partitions.len()],
        };
        for (partition, magic) in partitions.iter().zip(magics) {
            match magic {
                Ok(Some(..CURRENT_MAGIC)) => formats.old.push(partition.name()),
                Ok(_) => {}
                Err(reason) => formats
                    .unread
                    .entry(reason)
                    .or_default()
                    .push(partition.name()),
            }
        }
    }
    Ok(formats)
}

/// Each partition has its own request, because only the first batch of a response may exceed the size limit.
fn first_magics(
    cluster: &mut Cluster,
    partitions: &[&Partition],
) -> Result<Vec<Result<Option<u8>, String>>> {
    let ids: Vec<_> = partitions.iter().map(|partition| partition.id()).collect();
    let starts = cluster.offsets_at(&ids, EARLIEST)?;
    let mut requests = Vec::new();
    for id in &ids {
        let partition = FetchPartition {
            partition: id.1,
            fetch_offset: starts.get(id).copied().unwrap_or(0),
            partition_max_bytes: 1,
            ..Default::default()
        };
        let topic = FetchTopic {
            topic: id.0.clone(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = FetchRequest {
            max_wait_ms: 0,
            max_bytes: 1,
            topics: vec![topic],
            ..Default::default()
        };
        requests.push((cluster.partition(id)?.leader_id, request));
    }
    let responses = cluster.call_all(&requests)?;
    let magics = responses.iter().map(first_magic);
    Ok(magics
        .map(|magic| magic.map_err(|error| error.to_string()))
        .collect())
}

/// `None` for an empty partition.
fn first_magic(response: &FetchResponse) -> Result<Option<u8>> {
    check(response.error_code)?;
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    let partition = partitions.next().context("the response has no partition")?;
    check(partition.error_code)?;
    Ok(partition
        .records
        .as_ref()
        .and_then(|records| records.get(MAGIC_POSITION).copied()))
}
