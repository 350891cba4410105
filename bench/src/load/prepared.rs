//! Full batches that are built and compressed before the run. Each partition has a cycle of a few,
//! which all producers repeat with their own headers. `prepared_check` is the consumer's side. Pure.

use bytes::Bytes;
use protocol::partitioner::partition_of;
use protocol::records::{
    BATCH_HEADER_BYTES, BatchBuilder, BatchHeader, BatchOptions, TimestampType,
};

use super::batch::headers;
use super::plan::Setup;
use super::pool::Pool;
use super::prepared_check::{PlaceInCycle, key_checksum};
use crate::client::cluster::Topic;
use crate::workload::keys::Keys;

pub(super) const CYCLE_BATCHES: usize = 2;
/// Of one thread's batches.
const MEMORY_BYTES_MAX: u64 = 256 << 20;
/// With fewer keys, the partitions would not get equal shares of the records.
const KEYS_PER_PARTITION_MIN: u64 = 100;
/// A batch holds at most this multiple of `batch.size` before compression.
const COMPRESSION_FACTOR_MAX: u64 = 8;
/// The Java producer leaves this margin for an error in its estimate of the compressed size.
const FILL_PERCENT: u64 = 95;

/// Why this run cannot use prepared batches.
pub(crate) fn obstacle(setup: &Setup) -> Option<&'static str> {
    let (workload, config) = (&setup.workload, &setup.producer);
    let partitions = setup.topics.iter().map(|topic| topic.leaders.len() as u64);
    let partitions: u64 = partitions.sum();
    let has_even_keys = match workload.key_distributor {
        Keys::None => true,
        Keys::Uniform(count) => u64::from(count) >= KEYS_PER_PARTITION_MIN * partitions,
        Keys::RoundRobin(_) | Keys::Zipf(..) | Keys::Sequential => false,
    };
    let pool = Pool::new(workload);
    let largest_value = pool.values().map(<[u8]>::len).max().unwrap_or(0);
    let batch_bytes = config.batch_size.max(largest_value as u64);
    if !config.idempotent || config.transactional_id.is_some() {
        Some("they need idempotent producers without transactions")
    } else if workload.records.is_some() {
        Some("they need a duration instead of a number of records")
    } else if workload.tombstone_ratio > 0.0 || !pool.all_stamped() {
        Some("every record needs a value of at least 28 bytes")
    } else if !has_even_keys {
        Some("they need no keys, or at least 100 uniform keys for each partition")
    } else if batch_bytes > MEMORY_BYTES_MAX / CYCLE_BATCHES as u64 / partitions.max(1) {
        Some("they would take more than 256 MiB for each thread")
    } else {
        None
    }
}

/// A batch without its producer and its time.
#[derive(Debug)]
pub(crate) struct Template {
    bytes: Bytes,
    pub(super) records: usize,
    pub(super) value_bytes: u64,
}

impl Template {
    /// A copy with the producer id, epoch and sequence of `options`.
    pub(super) fn copy_for(&self, options: &BatchOptions, timestamp_ms: i64) -> Bytes {
        let Ok(mut header) = BatchHeader::parse(&self.bytes) else {
            panic!("a batch of our own has a header");
        };
        let payload = &self.bytes[BATCH_HEADER_BYTES..];
        header.producer_id = options.producer_id;
        header.producer_epoch = options.producer_epoch;
        header.base_sequence = options.base_sequence;
        header.base_timestamp = timestamp_ms;
        header.set_max_timestamp(TimestampType::CreateTime, timestamp_ms, payload);
        [&header.to_bytes(), payload].concat().into()
    }
}

/// The same in every thread and worker of a run, so that a consumer sees few different batches.
#[derive(Debug)]
pub(crate) struct PreparedBatches {
    /// By topic and partition.
    cycles: Vec<Vec<[Template; CYCLE_BATCHES]>>,
    /// Of every batch.
    pub(super) records: u64,
}

impl PreparedBatches {
    pub(super) fn new(setup: &Setup) -> Self {
        let mut builder = TemplateBuilder {
            setup,
            pool: Pool::new(&setup.workload),
            keys: Vec::new(),
        };
        let mut records = builder.records_of_full_batch();
        let batch_size = setup.producer.batch_size;
        // Records differ in size, so some batches are larger than the trials.
        loop {
            let of_topic = |topic: &Topic| builder.cycles(topic.leaders.len(), records);
            let cycles: Vec<_> = setup.topics.iter().map(of_topic).collect();
            let templates = cycles.iter().flatten().flatten();
            let largest = templates.map(|template| template.bytes.len() as u64).max();
            match largest.filter(|bytes| *bytes > batch_size && records > 1) {
                Some(bytes) => records = (records * batch_size / bytes).max(1),
                None => return Self { cycles, records },
            }
        }
    }

    /// The batch that follows `sent` records of one producer to a partition.
    pub(super) fn after(&self, topic: usize, partition: usize, sent: u64) -> &Template {
        let batches = usize::try_from(sent / self.records).unwrap_or(0);
        &self.cycles[topic][partition][batches % CYCLE_BATCHES]
    }
}

struct TemplateBuilder<'a> {
    setup: &'a Setup,
    pool: Pool,
    /// For each partition of the current topic, keys that belong to it.
    keys: Vec<Vec<u32>>,
}

impl TemplateBuilder<'_> {
    /// Larger batches compress better, so a few trials approach the number from below.
    fn records_of_full_batch(&mut self) -> u64 {
        const TRIALS: usize = 4;
        let batch_size = self.setup.producer.batch_size;
        let mut records = 1;
        for _ in 0..TRIALS {
            self.draw_keys(1, records);
            let trial = self.template(0, 0, records);
            let fitting = records * (batch_size * FILL_PERCENT / 100) / trial.bytes.len() as u64;
            let allowed = records * batch_size * COMPRESSION_FACTOR_MAX / trial.value_bytes;
            records = fitting.min(allowed).max(1);
        }
        records
    }

    fn cycles(&mut self, partitions: usize, records: u64) -> Vec<[Template; CYCLE_BATCHES]> {
        self.draw_keys(partitions, records * CYCLE_BATCHES as u64);
        let cycle = |partition| {
            std::array::from_fn(|batch| self.template(partition, batch as u64 * records, records))
        };
        (0..partitions).map(cycle).collect()
    }

    /// Draws so many keys that each partition is all but certain to get some.
    fn draw_keys(&mut self, partitions: usize, per_partition: u64) {
        self.keys = vec![Vec::new(); partitions];
        let Keys::Uniform(count) = self.setup.workload.key_distributor else {
            return;
        };
        let mut random = fastrand::Rng::with_seed(self.setup.workload.seed);
        for _ in 0..partitions as u64 * per_partition.max(KEYS_PER_PARTITION_MIN) {
            let key = random.u32(..count);
            self.keys[partition_of(key.to_string().as_bytes(), partitions)].push(key);
        }
    }

    fn template(&mut self, partition: usize, first: u64, records: u64) -> Template {
        let mut batch = BatchBuilder::new(BatchOptions {
            compression: self.setup.producer.compression,
            compression_level: self.setup.producer.compression_level,
            ..BatchOptions::default()
        });
        let headers = headers(self.setup.workload.headers);
        let keys = self.keys[partition].iter().cycle();
        let mut keys = keys.skip(usize::try_from(first).unwrap_or(0));
        let mut value_bytes = 0;
        for index in first..first + records {
            let key = keys.next().map(u32::to_string);
            let key = key.as_deref().map(str::as_bytes);
            let place = PlaceInCycle {
                partition: u32::try_from(partition).unwrap_or(0),
                index,
                cycle_records: records * CYCLE_BATCHES as u64,
                key_checksum: key_checksum(key, headers.iter().copied()),
            };
            let (value, _) = self.pool.stamped(&place.to_stamp(self.setup.run));
            batch.append(0, key, Some(value), &headers);
            value_bytes += value.len() as u64;
        }
        Template {
            records: batch.records_count().unsigned_abs() as usize,
            bytes: batch.build(),
            value_bytes,
        }
    }
}
