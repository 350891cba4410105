//! A producer for one topic. It is idempotent with `acks=all`. Shell.

use std::collections::VecDeque;
use std::mem;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use protocol::messages::{
    InitProducerIdRequest, PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use protocol::partitioner::partition_of;
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, Header};
use runtime::clock;

use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::{ANY, Cluster, by_topic};
use crate::records::producer_config::{ACKS_ALL, ACKS_NONE, ProducerConfig};
use crate::records::transaction::Transaction;

/// The maximum number of in-flight batches per partition. A broker remembers this many to detect duplicates.
const IN_FLIGHT_MAX: usize = 5;

#[derive(Debug, Default)]
struct PartitionQueue {
    open: Option<BatchBuilder>,
    closed: VecDeque<Bytes>,
    sequence: i32,
    is_offline: bool,
}

#[derive(Debug)]
pub struct Producer {
    topic: String,
    queues: Vec<PartitionQueue>,
    /// The partition for records without a key, until its batch is full.
    sticky: usize,
    /// The partition for all records, whatever their keys.
    chosen: Option<usize>,
    options: BatchOptions,
    config: ProducerConfig,
    transaction: Option<Transaction>,
    metadata_loaded_at: Duration,
    buffered_bytes: usize,
    is_full: bool,
    /// A broker has replaced timestamps with the time of the append.
    pub has_lost_timestamps: bool,
}

impl Producer {
    /// Follows the Java producer's properties that `ProducerConfig` has.
    pub fn new(cluster: &mut Cluster, topic: &str) -> Result<Self> {
        let mut producer = Self::without_id(cluster, topic)?;
        if producer.config.is_idempotent {
            let request = InitProducerIdRequest {
                transactional_id: None,
                ..Default::default()
            };
            let response = cluster.retrying(|cluster| {
                let response = cluster.call(ANY, &request)?;
                check(response.error_code).map(|()| response)
            })?;
            producer.set_id(response.producer_id, response.producer_epoch);
        }
        Ok(producer)
    }

    /// A producer whose records are part of a transaction until [`Self::commit`].
    pub fn transactional(cluster: &mut Cluster, topic: &str, id: &str) -> Result<Self> {
        let mut producer = Self::without_id(cluster, topic)?;
        ensure!(
            producer.config.acks == ACKS_ALL,
            "transactions need acks=all"
        );
        let transaction = Transaction::init(cluster, id)?;
        producer.set_id(transaction.producer_id, transaction.producer_epoch);
        producer.options.is_transactional = true;
        producer.transaction = Some(transaction);
        Ok(producer)
    }

    fn without_id(cluster: &mut Cluster, topic: &str) -> Result<Self> {
        let config = ProducerConfig::of(cluster)?;
        let retry_timeout = mem::replace(&mut cluster.retry_timeout, config.block_max);
        let awaited = cluster.await_topic(topic);
        cluster.retry_timeout = retry_timeout;
        awaited?;
        let mut producer = Self {
            topic: topic.to_owned(),
            queues: Vec::new(),
            sticky: fastrand::u16(..).into(),
            chosen: None,
            options: BatchOptions {
                compression: config.compression,
                ..Default::default()
            },
            config,
            transaction: None,
            metadata_loaded_at: Duration::ZERO,
            buffered_bytes: 0,
            is_full: false,
            has_lost_timestamps: false,
        };
        producer.apply_metadata(cluster)?;
        Ok(producer)
    }

    /// Sequence numbers start at 0 for each producer id and epoch.
    fn set_id(&mut self, producer_id: i64, producer_epoch: i16) {
        if (self.options.producer_id, self.options.producer_epoch) != (producer_id, producer_epoch)
        {
            self.options.producer_id = producer_id;
            self.options.producer_epoch = producer_epoch;
            for queue in &mut self.queues {
                queue.sequence = 0;
            }
        }
    }

    /// Adds queues for new partitions, and notes which partitions have no leader.
    fn apply_metadata(&mut self, cluster: &mut Cluster) -> Result<()> {
        let topic = cluster.topic(&self.topic)?;
        let count = topic.partitions.len().max(self.queues.len());
        ensure!(count > 0, "topic {} has no partitions", self.topic);
        self.queues.resize_with(count, PartitionQueue::default);
        for (queue, partition) in self.queues.iter_mut().zip(&topic.partitions) {
            queue.is_offline = partition.leader_id < 0;
        }
        self.metadata_loaded_at = clock::monotonic();
        self.advance_sticky();
        Ok(())
    }

    /// Moves on to the next partition that has a leader.
    fn advance_sticky(&mut self) {
        let count = self.queues.len();
        let mut following = (1..=count).map(|step| (self.sticky + step) % count);
        let online = following.find(|index| !self.queues[*index].is_offline);
        self.sticky = online.unwrap_or(0);
    }

    /// Sends all further records to one partition.
    pub fn choose_partition(&mut self, index: u32) -> Result<()> {
        let count = self.queues.len();
        ensure!(
            (index as usize) < count,
            "there is no partition {}-{index}; the last is {}",
            self.topic,
            count - 1
        );
        self.chosen = Some(index as usize);
        Ok(())
    }

    /// Whether partition `index` exists, but a record with this key goes to another.
    pub fn moves_key(&self, key: &[u8], index: u32) -> bool {
        let (index, count) = (index as usize, self.queues.len());
        self.chosen.is_none() && index < count && partition_of(key, count) != index
    }

    /// Buffers a record until the next flush.
    pub fn add(&mut self, key: Option<&[u8]>, value: Option<&[u8]>, headers: &[Header<'_>]) {
        self.add_with_timestamp(clock::now_ms(), key, value, headers);
    }

    pub fn add_with_timestamp(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header<'_>],
    ) {
        let by_key = || key.map_or(self.sticky, |key| partition_of(key, self.queues.len()));
        let index = self.chosen.unwrap_or_else(by_key);
        let bytes = key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len);
        if self.queues[index]
            .open
            .as_ref()
            .is_some_and(|batch| batch.size_bytes() + bytes > self.config.batch_bytes)
        {
            self.close(index);
            self.advance_sticky();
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
        batch.append(timestamp, key, value, headers);
        queue.sequence = queue.sequence.checked_add(1).unwrap_or(0);
        self.buffered_bytes += bytes;
        self.is_full |= self.buffered_bytes >= self.config.buffer_bytes;
    }

    /// Whether it is time to flush.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    fn close(&mut self, index: usize) {
        let queue = &mut self.queues[index];
        queue
            .closed
            .extend(queue.open.take().map(BatchBuilder::build));
        self.is_full |= queue.closed.len() + 1 >= IN_FLIGHT_MAX;
    }

    /// Sends everything and waits for the acknowledgements. Returns the partition and offset of the last batch; the
    /// offset is -1 with `acks=0`.
    pub fn flush(&mut self, cluster: &mut Cluster) -> Result<Option<(i32, i64)>> {
        (0..self.queues.len()).for_each(|index| self.close(index));
        self.is_full = false;
        self.buffered_bytes = 0;
        if let Some(transaction) = &mut self.transaction {
            let queues = (0..).zip(&self.queues);
            let written = queues.filter(|(_, queue)| !queue.closed.is_empty());
            let indexes = written.map(|(index, _)| index).collect();
            transaction.add_partitions(cluster, &self.topic, indexes)?;
        }
        let mut last = None;
        while self.queues.iter().any(|queue| !queue.closed.is_empty()) {
            last = self.send_with_retries(cluster)?;
        }
        if clock::monotonic() - self.metadata_loaded_at >= self.config.metadata_age_max {
            cluster.await_topic(&self.topic)?;
            self.apply_metadata(cluster)?;
        }
        Ok(last)
    }

    /// Flushes, and commits the transaction of a transactional producer.
    pub fn commit(&mut self, cluster: &mut Cluster) -> Result<()> {
        self.flush(cluster)?;
        let Some(transaction) = &mut self.transaction else {
            return Ok(());
        };
        transaction.commit(cluster)?;
        let (producer_id, producer_epoch) = (transaction.producer_id, transaction.producer_epoch);
        self.set_id(producer_id, producer_epoch);
        Ok(())
    }

    fn send_with_retries(&mut self, cluster: &mut Cluster) -> Result<Option<(i32, i64)>> {
        let mut retries = 0;
        cluster.retrying(|cluster| {
            if retries > 0 {
                cluster.pause(self.config.retry_backoff);
            }
            let is_last_attempt = retries == self.config.retries;
            retries += 1;
            match self.send(cluster) {
                // As plain text, the error is not retriable.
                Err(error) if is_last_attempt => Err(anyhow!(BrokerError::java_style(&error))),
                sent => sent,
            }
        })
    }

    fn send_without_acks(
        &mut self,
        cluster: &mut Cluster,
        requests: &[(i32, ProduceRequest)],
    ) -> Result<Option<(i32, i64)>> {
        let mut last = None;
        for (node, request) in requests {
            cluster.produce_without_response(*node, request)?;
            let topics = request.topic_data.iter();
            for partition in topics.flat_map(|topic| &topic.partition_data) {
                self.queues[usize::try_from(partition.index)?]
                    .closed
                    .pop_front();
                last = Some((partition.index, -1));
            }
        }
        Ok(last)
    }

    fn send(&mut self, cluster: &mut Cluster) -> Result<Option<(i32, i64)>> {
        let mut requests = Vec::new();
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
            requests.extend(cluster.for_leaders(entries, |entries| {
                ProduceRequest {
                    transactional_id: (self.transaction.as_ref())
                        .map(|transaction| transaction.transactional_id.clone()),
                    acks: self.config.acks,
                    timeout_ms: self.config.request_timeout_ms,
                    topic_data: by_topic(entries, topic),
                }
            })?);
            // Send a producer's first batch alone: if it failed, a broker would accept the second as the first.
            if batches.iter().any(|(_, batch)| {
                BatchHeader::parse(batch).is_ok_and(|header| header.base_sequence == 0)
            }) {
                break;
            }
        }
        if self.config.acks == ACKS_NONE {
            return self.send_without_acks(cluster, &requests);
        }
        let responses = cluster.call_all(&requests)?;
        self.remove_acknowledged(responses)
    }

    /// Returns the first failure, after it has gone through all responses: without idempotence, a batch that is sent
    /// again is written again.
    fn remove_acknowledged(
        &mut self,
        responses: Vec<ProduceResponse>,
    ) -> Result<Option<(i32, i64)>> {
        let mut result = Ok(None);
        let mut failed_batches = vec![0; self.queues.len()];
        let topics = responses
            .into_iter()
            .flat_map(|response| response.responses);
        for partition in topics.flat_map(|topic| topic.partition_responses) {
            let index = usize::try_from(partition.index)?;
            let failed = failed_batches
                .get_mut(index)
                .context("the response names an unknown partition")?;
            if let Err(error) = check_with_message(partition.error_code, partition.error_message) {
                *failed += 1;
                result = result.and(Err(error));
            } else if *failed == 0 || self.options.producer_id < 0 {
                // An idempotent producer keeps what follows a failed batch, so that the broker still remembers that.
                self.queues[index].closed.remove(*failed);
                self.has_lost_timestamps |= partition.log_append_time_ms >= 0;
                result = result.and(Ok(Some((partition.index, partition.base_offset))));
            }
        }
        result
    }
}
