//! Reads and writes `__remote_log_metadata`, on whichever broker leads its partitions. A record takes effect once it
//! has been read back. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use config::internal_topics::REMOTE_LOG_METADATA_TOPIC;
use metadata::image::{ClusterImage, TopicImage};
use protocol::error_code::ErrorCode;
use protocol::list_offsets::EARLIEST;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{
    FetchRequest, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic, PartitionProduceData,
    ProduceRequest, TopicProduceData,
};
use protocol::partition_id::PartitionId;
use protocol::records::{
    BatchBuilder, BatchHeader, BatchIter, BatchOptions, RecordIter, records_of,
};
use runtime::{clock, tasks};
use storage::journal::space::append_bytes;
use tier::catalog::Catalog;
use tier::segment::{Event, Segment, State, metadata_partition};

use super::is_home_of;
use crate::coordinator_runtime::internal_topic;
use crate::coordinator_runtime::running::append_all;
use crate::replication::peers;
use crate::shard::append_order::Source;
use crate::shard::{Shard, append_order};

const FETCH_BYTES: i32 = 256 << 10;
const RECORDS_PER_BATCH: usize = 500;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
#[error("OFFSET_OUT_OF_RANGE")]
struct OutOfRange;

/// A partition of the metadata topic, and its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MetadataPartition {
    id: PartitionId,
    pub(super) leader: i32,
}

pub(super) fn metadata_partitions(image: &ClusterImage) -> Vec<MetadataPartition> {
    let all = |topic: &Arc<TopicImage>| {
        (0..)
            .zip(&topic.partitions)
            .map(|(index, partition)| MetadataPartition {
                id: PartitionId::new(topic.id, index),
                leader: partition.leader,
            })
            .collect()
    };
    image
        .topic(REMOTE_LOG_METADATA_TOPIC)
        .map(all)
        .unwrap_or_default()
}

/// Returns the metadata partition that holds the records about partition `id`. Creates the topic on first use.
pub(super) async fn metadata_partition_of(
    shard: &Rc<Shard>,
    id: PartitionId,
) -> Result<MetadataPartition> {
    let topic = Box::pin(internal_topic::ensure(shard, &shard.settings.tiering.topic))
        .await
        .with_context(|| {
            format!(
                "{REMOTE_LOG_METADATA_TOPIC} cannot be created: are there brokers for its replicas?"
            )
        })?;
    let index = metadata_partition(id, topic.partitions.len());
    Ok(MetadataPartition {
        id: PartitionId::new(topic.id, index),
        leader: topic
            .partition(index)
            .map_or(-1, |partition| partition.leader),
    })
}

/// Has the catalog of a replica that comes from another shard built by the next [`catch_up`].
pub(crate) fn replica_arrived(shard: &Shard, id: PartitionId) {
    let image = shard.image();
    if let Some(topic) = image.topic(REMOTE_LOG_METADATA_TOPIC)
        && !is_home_of(shard, id)
    {
        let metadata = PartitionId::new(topic.id, metadata_partition(id, topic.partitions.len()));
        let mut skipped = shard.tiering.skipped.borrow_mut();
        skipped.entry(metadata).or_default().insert(id);
    }
}

/// Whether the catalog of a partition has all records up to the shard's position.
pub(super) fn has_catalog(shard: &Shard, metadata: MetadataPartition, id: PartitionId) -> bool {
    let skipped = shard.tiering.skipped.borrow();
    !skipped
        .get(&metadata.id)
        .is_some_and(|ids| ids.contains(&id))
}

pub(super) async fn catch_up_on(shard: &Rc<Shard>, id: PartitionId) -> Result<()> {
    catch_up(shard, metadata_partition_of(shard, id).await?).await
}

/// Applies all committed records. Several tasks may call this concurrently.
pub(super) async fn catch_up(shard: &Rc<Shard>, metadata: MetadataPartition) -> Result<()> {
    replay_skipped(shard, metadata).await?;
    let position = || position_in(shard, metadata);
    let mut pieces = shard.long_work.pieces();
    loop {
        let (from, batches, end) = fetch_retained(shard, metadata, position()).await?;
        if from > position() {
            shard
                .tiering
                .positions
                .borrow_mut()
                .insert(metadata.id, from);
        }
        for (_, header, batch) in BatchIter::new(&batches) {
            pieces
                .spend(header.records_count.unsigned_abs() as usize)
                .await;
            if header.next_offset() > position() {
                for event in events_of(shard, &header, batch)? {
                    apply(shard, metadata, event);
                }
                shard
                    .tiering
                    .positions
                    .borrow_mut()
                    .insert(metadata.id, header.next_offset());
            }
        }
        if position() >= end {
            return Ok(());
        }
        ensure!(
            !batches.is_empty(),
            "{REMOTE_LOG_METADATA_TOPIC} cannot be read to its end"
        );
    }
}

/// The offset up to which this shard has read a metadata partition.
fn position_in(shard: &Shard, metadata: MetadataPartition) -> i64 {
    let positions = shard.tiering.positions.borrow();
    positions.get(&metadata.id).copied().unwrap_or(0)
}

/// Builds the catalogs of replicas that came to this shard after it had skipped some of their records. They take
/// effect only when they have reached the shard's position, so no task sees an earlier state.
async fn replay_skipped(shard: &Rc<Shard>, metadata: MetadataPartition) -> Result<()> {
    let tiering = &shard.tiering;
    let mut catalogs: BTreeMap<PartitionId, Catalog> = {
        let skipped = tiering.skipped.borrow();
        let skipped = skipped.get(&metadata.id).into_iter().flatten();
        let owned = skipped.filter(|id| shard.owner_of(**id) == shard.index);
        owned.map(|id| (*id, Catalog::default())).collect()
    };
    let (mut next, mut pieces) = (0, shard.long_work.pieces());
    while !catalogs.is_empty() && next < position_in(shard, metadata) {
        let (from, batches, _) = fetch_retained(shard, metadata, next).await?;
        let fetched_from = std::mem::replace(&mut next, from);
        for (_, header, batch) in BatchIter::new(&batches) {
            pieces
                .spend(header.records_count.unsigned_abs() as usize)
                .await;
            if next >= position_in(shard, metadata) {
                break;
            }
            for event in events_of(shard, &header, batch)? {
                if let Some(catalog) = catalogs.get_mut(&event.segment.partition) {
                    catalog.apply(event);
                }
            }
            next = header.next_offset();
        }
        ensure!(
            next > fetched_from,
            "{REMOTE_LOG_METADATA_TOPIC} cannot be read again"
        );
    }
    if let Some(skipped) = tiering.skipped.borrow_mut().get_mut(&metadata.id) {
        // another task may have been faster
        catalogs.retain(|id, _| skipped.remove(id));
        tiering.catalogs.borrow_mut().extend(catalogs);
    }
    Ok(())
}

fn events_of(shard: &Shard, header: &BatchHeader, batch: &[u8]) -> Result<Vec<Event>> {
    if header.is_control() {
        return Ok(Vec::new());
    }
    let bytes_max = shard.settings.limits.decompressed_bytes_max as usize;
    let records = records_of(batch, header, bytes_max)?;
    let decode = |value| {
        Event::decode(Bytes::copy_from_slice(value))
            .inspect_err(|error| {
                tracing::warn!("skipped an invalid record of {REMOTE_LOG_METADATA_TOPIC}: {error}");
            })
            .ok()
    };
    let values = RecordIter::new(&records)
        .map_while(Result::ok)
        .filter_map(|record| record.value);
    Ok(values.filter_map(decode).collect())
}

/// Applies an event to the catalog on the partition's home shard, and to that on the shard that has its replica.
fn apply(shard: &Shard, metadata: MetadataPartition, event: Event) {
    let (tiering, id) = (&shard.tiering, event.segment.partition);
    let mut skipped = tiering.skipped.borrow_mut();
    let skipped = skipped.entry(metadata.id).or_default();
    let placed_on = shard.placement.borrow().placed_on(id);
    if is_home_of(shard, id) || (placed_on == Some(shard.index) && !skipped.contains(&id)) {
        tiering.with_catalog(id, |catalog| catalog.apply(event));
    } else if placed_on.is_none() {
        skipped.insert(id);
    }
}

/// Records a new state for segments of one partition, and reads it back.
pub(super) async fn write(
    shard: &Rc<Shard>,
    segments: &[Arc<Segment>],
    state: State,
) -> Result<()> {
    for chunk in segments.chunks(RECORDS_PER_BATCH) {
        let (metadata, now_ms) = (
            metadata_partition_of(shard, chunk[0].partition).await?,
            clock::now_ms(),
        );
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for segment in chunk {
            batch.append(
                now_ms,
                None,
                Some(&segment.record(state, shard.settings.node_id, now_ms)),
                &[],
            );
        }
        with_timeout(metadata, Box::pin(produce(shard, metadata, batch.build()))).await?;
        catch_up(shard, metadata).await?;
    }
    Ok(())
}

async fn with_timeout<T>(
    metadata: MetadataPartition,
    call: impl Future<Output = Result<T>>,
) -> Result<T> {
    let result = tasks::timeout(REQUEST_TIMEOUT, call)
        .await
        .unwrap_or_else(|_| Err(anyhow!("request timed out")));
    result.with_context(|| {
        format!(
            "{REMOTE_LOG_METADATA_TOPIC}-{} at broker {}",
            metadata.id.index, metadata.leader
        )
    })
}

fn to_error(code: ErrorCode) -> anyhow::Error {
    if code == ErrorCode::OffsetOutOfRange {
        return OutOfRange.into();
    }
    anyhow!(code.name())
}

fn check(code: i16) -> Result<()> {
    ensure!(
        code == 0,
        to_error(ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError))
    );
    Ok(())
}

/// Like [`fetch`], but skips what retention has deleted. Also returns the offset that it has fetched from.
async fn fetch_retained(
    shard: &Rc<Shard>,
    metadata: MetadataPartition,
    offset: i64,
) -> Result<(i64, Bytes, i64)> {
    let fetch_from = async |from| {
        let (batches, end) = with_timeout(metadata, Box::pin(fetch(shard, metadata, from))).await?;
        anyhow::Ok((from, batches, end))
    };
    match fetch_from(offset).await {
        Err(error) if error.is::<OutOfRange>() => {
            let start = with_timeout(metadata, Box::pin(log_start_offset(shard, metadata))).await?;
            fetch_from(start.max(offset)).await
        }
        fetched => fetched,
    }
}

async fn log_start_offset(
    shard: &Rc<Shard>,
    MetadataPartition { id, leader }: MetadataPartition,
) -> Result<i64> {
    if leader == shard.settings.node_id {
        let local = async move |owner: Rc<Shard>| {
            let partition = owner.partition(id).await.map_err(to_error)?;
            Ok(partition.log().earliest_offset())
        };
        return shard.call(shard.owner_of(id), local).await;
    }
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: REMOTE_LOG_METADATA_TOPIC.to_owned(),
            partitions: vec![ListOffsetsPartition {
                partition_index: id.index,
                timestamp: EARLIEST,
                ..Default::default()
            }],
        }],
        ..Default::default()
    };
    let topics = peers::send(shard, leader, &request).await?.topics;
    let response = topics.first().and_then(|topic| topic.partitions.first());
    let response = response.context("the response has no partition")?;
    check(response.error_code)?;
    Ok(response.offset)
}

/// Returns the batches from `fetch_offset` on, and the high watermark.
async fn fetch(
    shard: &Rc<Shard>,
    MetadataPartition { id, leader }: MetadataPartition,
    fetch_offset: i64,
) -> Result<(Bytes, i64)> {
    if leader == shard.settings.node_id {
        let local = async move |owner: Rc<Shard>| {
            let partition = owner.partition(id).await.map_err(to_error)?;
            let end = partition.high_watermark().get();
            let slice = partition
                .read(fetch_offset, FETCH_BYTES as usize, true)
                .await
                .map_err(to_error)?;
            Ok((slice.to_vec(&owner.ring, &owner.pool).await?.into(), end))
        };
        return shard.call(shard.owner_of(id), local).await;
    }
    let partitions = vec![FetchPartition {
        partition: id.index,
        fetch_offset,
        partition_max_bytes: FETCH_BYTES,
        ..Default::default()
    }];
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic: REMOTE_LOG_METADATA_TOPIC.to_owned(),
            topic_id: id.topic_id,
            partitions,
        }],
        ..Default::default()
    };
    let responses = peers::send(shard, leader, &request).await?.responses;
    let response = responses
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next()
        .context("the response has no partition")?;
    check(response.error_code)?;
    Ok((
        response.records.unwrap_or_default(),
        response.high_watermark,
    ))
}

async fn produce(
    shard: &Rc<Shard>,
    MetadataPartition { id, leader }: MetadataPartition,
    batch: Bytes,
) -> Result<()> {
    if leader == shard.settings.node_id {
        let local = async move |owner: Rc<Shard>| {
            let partition = owner.partition(id).await?;
            append_order::enter(
                &owner,
                append_order::directory_of(&owner, id),
                Source::Background,
                append_bytes(batch.len() as u64),
                move |_| {
                    let (epoch, last) = (
                        partition.leader_epoch(),
                        append_all(&partition, &[batch], clock::now_ms()),
                    );
                    async move { partition.committed(last? + 1, epoch, REQUEST_TIMEOUT).await }
                },
            )
            .await
        };
        return shard
            .call(shard.owner_of(id), local)
            .await
            .map_err(to_error);
    }
    let partition_data = vec![PartitionProduceData {
        index: id.index,
        records: Some(batch),
    }];
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: REQUEST_TIMEOUT.as_millis().try_into()?,
        topic_data: vec![TopicProduceData {
            name: REMOTE_LOG_METADATA_TOPIC.to_owned(),
            topic_id: id.topic_id,
            partition_data,
        }],
    };
    let responses = peers::send(shard, leader, &request).await?.responses;
    check(
        responses
            .iter()
            .flat_map(|topic| &topic.partition_responses)
            .next()
            .context("the response has no partition")?
            .error_code,
    )
}
