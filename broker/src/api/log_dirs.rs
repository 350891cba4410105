//! `DescribeLogDirs` (35), versions 0-5: the log directories, with the size of every partition, or the broker's status.
//! `AlterReplicaLogDirs` (34), versions 0-2: starts moving replicas between them. Shell.
//!
//! The sizes come from the owning shards, one hop to each, because a log has bytes that are not in its files yet.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;

use admin::broker_status::{Report, StatusRequest, StatusResponse};
use host::directory::{Volume, volume};
use host::log_dir::LogDir;
use metadata::image::ClusterImage;
use metadata::records::CORDONED_DIRECTORIES;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse, DescribeLogDirsPartition, DescribeLogDirsRequest,
    DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::partition_id::PartitionId;

use crate::api::{Call, CloseReason, Outcome};
use crate::disks::{self, moves};
use crate::load;
use crate::shard::Shard;
use crate::shard::owners::query_owners;

pub(crate) async fn describe(call: Call) -> Result<Outcome, CloseReason> {
    let shard = &call.connection.shard;
    if let Some(report) = call.request::<StatusRequest>()?.report {
        let json = match report {
            Report::Status => serde_json::to_vec(&Box::pin(load::status(shard)).await),
            Report::ByteCounts => {
                serde_json::to_vec(&Box::pin(load::byte_counts::read(shard)).await)
            }
        };
        return Ok(call.respond(&StatusResponse {
            status_json: json.ok().map(Into::into),
            ..Default::default()
        }));
    }
    let request: DescribeLogDirsRequest = call.request()?;
    let image = shard.image();
    let requested = requested(&image, &request);
    let queries = requested.iter().map(|(_, _, id)| (*id, ())).collect();
    let sizes = query_owners(shard, queries, describe_replica).await;
    let mut by_dir = vec![BTreeMap::<&str, Vec<_>>::new(); shard.disks.all.len()];
    for ((topic, ..), logs) in requested.into_iter().zip(sizes) {
        for (dir_index, log) in logs {
            by_dir[dir_index].entry(topic).or_default().push(log);
        }
    }
    let results = shard
        .disks
        .all
        .iter()
        .zip(by_dir)
        .map(|(disk, topics)| result(&image, &disk.dir, topics));
    Ok(call.respond(&DescribeLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    }))
}

/// The requested partitions that exist, without duplicates. A null list requests all.
fn requested<'a>(
    image: &'a ClusterImage,
    request: &DescribeLogDirsRequest,
) -> Vec<(&'a str, i32, PartitionId)> {
    let all_of = |topic| {
        0..image
            .topic(topic)
            .map_or(0, |topic| topic.partition_count())
    };
    let selected: BTreeMap<&str, BTreeSet<i32>> = match &request.topics {
        None => (image.topics.iter())
            .map(|topic| (&*topic.name, all_of(&topic.name).collect()))
            .collect(),
        Some(topics) => {
            let mut selected: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
            for topic in topics {
                let partitions = selected.entry(&topic.topic).or_default();
                partitions.extend(&topic.partitions);
            }
            selected
        }
    };
    let mut requested = Vec::new();
    for (name, partitions) in selected {
        let Some(topic) = image.topic(name) else {
            continue;
        };
        let exist = (partitions.into_iter()).filter(|index| topic.partition(*index).is_some());
        requested
            .extend(exist.map(|index| (&*topic.name, index, PartitionId::new(topic.id, index))));
    }
    requested
}

/// Describes the replica and, during a move, its future replica, each with the index of its directory. A replica
/// that cannot be opened is omitted. Runs on the owning shard.
async fn describe_replica(
    shard: Rc<Shard>,
    id: PartitionId,
    (): (),
) -> Vec<(usize, DescribeLogDirsPartition)> {
    let Ok(partition) = shard.replica(id).await else {
        return Vec::new();
    };
    let log = partition.log();
    let described = |bytes: u64, lag: Option<i64>| DescribeLogDirsPartition {
        partition_index: id.index,
        partition_size: i64::try_from(bytes).unwrap_or(i64::MAX),
        offset_lag: lag.unwrap_or(0),
        is_future_key: lag.is_some(),
    };
    let mut logs = vec![(shard.disks.of(log), described(log.size_bytes(), None))];
    if let Some(moving) = shard
        .disks
        .moves
        .borrow()
        .get(&id)
        .filter(|moving| moving.target.get() != logs[0].0)
    {
        let until = moving.copied_until.get();
        let copied_bytes = log.size_bytes() - log.bytes_from(until).0;
        let lag = log.end_offset() - until;
        logs.push((moving.target.get(), described(copied_bytes, Some(lag))));
    }
    logs
}

fn result(
    image: &ClusterImage,
    dir: &LogDir,
    topics: BTreeMap<&str, Vec<DescribeLogDirsPartition>>,
) -> DescribeLogDirsResult {
    let log_dir = dir.path.display().to_string();
    if dir.is_offline() {
        return DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            log_dir,
            ..Default::default()
        };
    }
    let Volume {
        total_bytes,
        usable_bytes,
    } = volume(&dir.path).unwrap_or_default();
    DescribeLogDirsResult {
        log_dir,
        topics: topics
            .into_iter()
            .map(|(name, partitions)| DescribeLogDirsTopic {
                name: name.to_owned(),
                partitions,
            })
            .collect(),
        total_bytes: i64::try_from(total_bytes).unwrap_or(i64::MAX),
        usable_bytes: i64::try_from(usable_bytes).unwrap_or(i64::MAX),
        is_cordoned: dir.is_cordoned() && image.metadata_version() >= CORDONED_DIRECTORIES,
        ..Default::default()
    }
}

pub(crate) async fn alter(call: Call) -> Result<Outcome, CloseReason> {
    let request: AlterReplicaLogDirsRequest = call.request()?;
    let shard = &call.connection.shard;
    let (image, mut selected) = (shard.image(), BTreeMap::new());
    for dir in &request.dirs {
        let target = shard
            .disks
            .all
            .iter()
            .position(|disk| disk.dir.path == Path::new(&dir.path));
        for topic in &dir.topics {
            selected.extend(
                topic
                    .partitions
                    .iter()
                    .map(|index| ((topic.name.as_str(), *index), target)),
            );
        }
    }
    let mut codes: BTreeMap<&str, BTreeMap<i32, ErrorCode>> = BTreeMap::new();
    let mut without_replica = Vec::new();
    for ((name, index), target) in selected {
        let id = image
            .topic(name)
            .filter(|topic| topic.partition(index).is_some())
            .map(|topic| PartitionId::new(topic.id, index));
        let code = match (target, id) {
            (None, _) => ErrorCode::LogDirNotFound,
            (_, None) => ErrorCode::UnknownTopicOrPartition,
            (Some(target), Some(id)) => {
                shard
                    .call_owner(id, move |owner| move_to(owner, id, target))
                    .await
            }
        };
        if let (Some(target), ErrorCode::UnknownTopicOrPartition | ErrorCode::ReplicaNotAvailable) =
            (target, code)
        {
            without_replica.push((name, index, target));
        }
        codes.entry(name).or_default().insert(index, code);
    }
    disks::requested::remember(shard, without_replica).await;
    let results = codes
        .into_iter()
        .map(|(name, codes)| AlterReplicaLogDirTopicResult {
            topic_name: name.to_owned(),
            partitions: (codes.into_iter())
                .map(
                    |(partition_index, code)| AlterReplicaLogDirPartitionResult {
                        partition_index,
                        error_code: code.code(),
                    },
                )
                .collect(),
        });
    Ok(call.respond(&AlterReplicaLogDirsResponse {
        results: results.collect(),
        ..Default::default()
    }))
}

/// Starts moving the replica to the directory `target`. Runs on the owning shard.
async fn move_to(shard: Rc<Shard>, id: PartitionId, target: usize) -> ErrorCode {
    let dir = &shard.disks.all[target].dir;
    match shard.replica(id).await {
        Err(ErrorCode::NotLeaderOrFollower) => ErrorCode::ReplicaNotAvailable,
        Err(error) => error,
        Ok(partition) if dir.is_offline() || partition.log().has_failed() => {
            ErrorCode::KafkaStorageError
        }
        Ok(partition) if dir.is_cordoned() && shard.disks.of(partition.log()) != target => {
            ErrorCode::InvalidReplicaAssignment
        }
        Ok(partition) => {
            moves::begin(&shard, partition.log(), target);
            ErrorCode::None
        }
    }
}
