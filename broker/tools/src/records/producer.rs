//! A producer for one topic. It is idempotent with `acks=all`. Shell.

use std::collections::VecDeque;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use protocol::partitioner::partition_of;
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, Compression, Header};
use runtime::clock;

use crate::cluster::error::{check, check_with_message};
use crate::cluster::{ANY, Cluster, TIMEOUT_MS, by_topic};

/// The maximum number of in-flight batches per partition. A broker remembers this many to detect duplicates.
const IN_FLIGHT_MAX: usize = 5;

#[derive(Debug, Default)]
struct PartitionQueue {
    open: Option<BatchBuilder>,
    closed: VecDeque<Bytes>,
    sequence: i32,
}

#[derive(Debug)]
pub struct Producer {
    topic: String,
    queues: Vec<PartitionQueue>,
    /// The partition for records without a key, until its batch is full.
    sticky: usize,
    options: BatchOptions,
    acks: i16,
    batch_bytes: usize,
    is_full: bool,
}

impl Producer {
    /// Follows the properties `acks` (0 counts as 1), `batch.size`, `compression.type` and `enable.idempotence`.
    pub fn new(cluster: &mut Cluster, topic: &str) -> Result<Self> {
        let codec = cluster.property("compression.type").unwrap_or("none");
        let named = Compression::ALL
            .into_iter()
            .find(|known| known.name() == codec);
        let compression = named.or_else(|| (codec == "none").then_some(Compression::None));
        let mut options = BatchOptions {
            compression: compression
                .with_context(|| format!("{codec:?} is not a compression type"))?,
            ..Default::default()
        };
        cluster.await_topic(topic)?;
        let acks = if matches!(cluster.property("acks"), Some("0" | "1")) {
            1
        } else {
            -1
        };
        if acks == -1 && cluster.property("enable.idempotence") != Some("false") {
            (options.producer_id, options.producer_epoch) = cluster.retrying(|cluster| {
                let response = cluster.call(
                    ANY,
                    &InitProducerIdRequest {
                        transactional_id: None,
                        ..Default::default()
                    },
                )?;
                check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
            })?;
        }
        let queues: Vec<_> = cluster
            .partitions_of(topic)?
            .iter()
            .map(|_| PartitionQueue::default())
            .collect();
        ensure!(!queues.is_empty(), "topic {topic} has no partitions");
        Ok(Self {
            topic: topic.to_owned(),
            sticky: fastrand::usize(..queues.len()),
            queues,
            options,
            acks,
            batch_bytes: cluster.number("batch.size", 16_384)?,
            is_full: false,
        })
    }

    /// Buffers a record until the next flush.
    pub fn add(&mut self, key: Option<&[u8]>, value: Option<&[u8]>, headers: &[Header<'_>]) {
        let index = key.map_or(self.sticky, |key| partition_of(key, self.queues.len()));
        let bytes = key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len);
        if self.queues[index]
            .open
            .as_ref()
            .is_some_and(|batch| batch.size_bytes() + bytes > self.batch_bytes)
        {
            self.close(index);
            self.sticky = (self.sticky + 1) % self.queues.len();
        }
        let queue = &mut self.queues[index];
        let base_sequence = if self.options.producer_id < 0 {
            -1
        } else {
            queue.sequence
        };
        let batch = queue.open.get_or_insert_with(|| {
            BatchBuilder::new(BatchOptions {
                base_sequence,
                ..self.options
            })
        });
        batch.append(clock::now_ms(), key, value, headers);
        queue.sequence = queue.sequence.checked_add(1).unwrap_or(0);
    }

    /// Whether it is time to flush.
    pub(crate) fn is_full(&self) -> bool {
        self.is_full
    }

    fn close(&mut self, index: usize) {
        let queue = &mut self.queues[index];
        queue
            .closed
            .extend(queue.open.take().map(BatchBuilder::build));
        self.is_full |= queue.closed.len() + 1 >= IN_FLIGHT_MAX;
    }

    /// Sends everything and waits for the acknowledgements. Returns the partition and offset of the last batch.
    pub fn flush(&mut self, cluster: &mut Cluster) -> Result<Option<(i32, i64)>> {
        (0..self.queues.len()).for_each(|index| self.close(index));
        self.is_full = false;
        let mut last = None;
        while self.queues.iter().any(|queue| !queue.closed.is_empty()) {
            last = cluster.retrying(|cluster| self.send(cluster))?;
        }
        Ok(last)
    }

    fn send(&mut self, cluster: &mut Cluster) -> Result<Option<(i32, i64)>> {
        let mut requests = Vec::new();
        let mut last = None;
        for depth in 0..IN_FLIGHT_MAX {
            let batches = (0..).zip(&self.queues).filter_map(|(index, queue)| {
                Some(((self.topic.clone(), index), queue.closed.get(depth)?))
            });
            let batches: Vec<_> = batches.collect();
            let entries = batches.iter().map(|(topic_partition, batch)| {
                (
                    topic_partition,
                    PartitionProduceData {
                        index: topic_partition.1,
                        records: Some((*batch).clone()),
                    },
                )
            });
            let topic = |name, partition_data| TopicProduceData {
                name,
                partition_data,
                ..Default::default()
            };
            requests.extend(cluster.for_leaders(entries, |entries| ProduceRequest {
                transactional_id: None,
                acks: self.acks,
                timeout_ms: TIMEOUT_MS,
                topic_data: by_topic(entries, topic),
            })?);
            // Send a producer's first batch alone: if it failed, a broker would accept the second as the first.
            if batches.iter().any(|(_, batch)| {
                BatchHeader::parse(batch).is_ok_and(|header| header.base_sequence == 0)
            }) {
                break;
            }
        }
        for partition in cluster
            .call_all(&requests)?
            .into_iter()
            .flat_map(|response| response.responses)
            .flat_map(|topic| topic.partition_responses)
        {
            check_with_message(partition.error_code, partition.error_message)?;
            self.queues
                .get_mut(usize::try_from(partition.index)?)
                .context("the response names an unknown partition")?
                .closed
                .pop_front();
            last = Some((partition.index, partition.base_offset));
        }
        Ok(last)
    }
}
