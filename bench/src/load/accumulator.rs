//! The record accumulator of a producer: collects records into batches per partition, and batches
//! into requests per broker. Pure.
//!
//! It follows the Java client: a batch is sent when it is full or `linger.ms` has passed, a request
//! takes one batch per partition, and records without a key stick to one partition for a batch's
//! worth of bytes. With compression, `batch.size` applies to the estimated compressed size.

use std::collections::VecDeque;
use std::rc::Rc;

use protocol::partitioner::partition_of;
use protocol::records::{
    BATCH_HEADER_BYTES, BatchBuilder, BatchOptions, Compression, NO_PRODUCER_ID, NO_SEQUENCE,
};

use super::batch::{Batch, NewRecord, OpenBatch};
use super::prepared::Template;
use crate::client::compression_ratio::CompressionRatio;
use crate::client::coordinator::ProducerId;
use crate::workload::client_config::ProducerConfig;

/// A compressed batch is closed at this uncompressed size, however well it compresses, because its
/// records are held uncompressed until then.
const UNCOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// A lane index and one of its batches.
pub(crate) type LaneBatch = (usize, Batch);

/// One producer's state for one partition.
#[derive(Debug)]
pub(crate) struct Lane {
    pub(crate) partition: i32,
    link: usize,
    open: Option<OpenBatch>,
    ready: VecDeque<Batch>,
    next_sequence: i32,
    next_number: u64,
    /// The lowest base offset that the next batch can get.
    pub(crate) next_offset: i64,
    /// The last request that took a batch of this lane.
    round: u64,
    /// The uncompressed size of the last batch.
    last_bytes: usize,
}

/// The lanes of one broker that have something to send.
#[derive(Debug, Default)]
struct Queue {
    /// Lanes with closed batches, one entry a batch.
    full: VecDeque<usize>,
    /// Lanes with open batches, and when they were opened.
    open: VecDeque<(usize, u64)>,
}

/// A request that is being filled.
#[derive(Debug, Default)]
struct Request {
    batches: Vec<LaneBatch>,
    bytes: usize,
}

#[derive(Debug)]
enum Admission {
    Take,
    Skip,
    /// The request is complete without the batch.
    End,
}

#[derive(Debug)]
pub(crate) struct Accumulator {
    pub(crate) lanes: Vec<Lane>,
    queues: Vec<Queue>,
    options: BatchOptions,
    /// `None` without compression.
    ratio: Option<Rc<CompressionRatio>>,
    batch_size: usize,
    linger: u64,
    max_request_size: usize,
    /// Bytes that are not acknowledged.
    pub(crate) buffered: usize,
    /// Batches that are not acknowledged, open ones included.
    pub(crate) outstanding: usize,
    /// Set while a transaction is being prepared, during which nothing is sent.
    pub(crate) held: bool,
    sticky: usize,
    sticky_bytes: usize,
    /// The number of batches closed so far.
    closed: u64,
    round: u64,
}

impl Accumulator {
    /// `links` maps each partition to the connection to its leader. The producer starts with the
    /// partition `first`.
    pub(crate) fn new(
        config: &ProducerConfig,
        links: &[usize],
        first: usize,
        ratio: Rc<CompressionRatio>,
    ) -> Self {
        let lane = |(partition, link): (i32, &usize)| Lane {
            partition,
            link: *link,
            open: None,
            ready: VecDeque::new(),
            next_sequence: 0,
            next_number: 0,
            next_offset: 0,
            last_bytes: 0,
            round: 0,
        };
        let queues = links.iter().max().map_or(0, |max| max + 1);
        let bytes = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        Self {
            lanes: (0..).zip(links).map(lane).collect(),
            queues: (0..queues).map(|_| Queue::default()).collect(),
            options: BatchOptions {
                compression: config.compression,
                compression_level: config.compression_level,
                is_transactional: config.transactional_id.is_some(),
                ..BatchOptions::default()
            },
            ratio: (config.compression != Compression::None).then_some(ratio),
            batch_size: bytes(config.batch_size),
            linger: crate::workload::units::to_whole(config.linger_ms * 1e6),
            max_request_size: bytes(config.max_request_size),
            buffered: 0,
            outstanding: 0,
            held: false,
            sticky: first % links.len().max(1),
            sticky_bytes: 0,
            closed: 0,
            round: 0,
        }
    }

    /// Sets the producer id and epoch, and resets the sequence numbers.
    pub(crate) fn set_producer_id(&mut self, identity: Option<ProducerId>) {
        let none = ProducerId {
            id: NO_PRODUCER_ID,
            epoch: -1,
        };
        let identity = identity.unwrap_or(none);
        self.options.producer_id = identity.id;
        self.options.producer_epoch = identity.epoch;
        for lane in &mut self.lanes {
            lane.next_sequence = 0;
        }
    }

    /// The lane of the next record.
    pub(crate) fn choose(&self, key: Option<&[u8]>) -> usize {
        match key {
            Some(key) => partition_of(key, self.lanes.len()),
            None => self.sticky,
        }
    }

    /// The number of the next record of a lane.
    pub(crate) fn next_number(&self, lane: usize) -> u64 {
        self.lanes[lane].next_number
    }

    /// Appends a record to a lane's batch. Returns true if the sender should be woken, because a
    /// batch became ready or started to linger.
    pub(crate) fn append(&mut self, lane: usize, record: &NewRecord<'_>, now: u64) -> bool {
        let bytes = record.size_bytes();
        let mut before = self.estimated_bytes(lane);
        if before > 0 && before + bytes > self.batch_size {
            self.close(lane);
            before = 0;
        }
        let mut should_wake = before == 0 || self.linger == 0;
        let state = &mut self.lanes[lane];
        let uncompressed_before = state.open.as_ref().map_or(0, OpenBatch::size_bytes);
        let open = state.open.get_or_insert_with(|| {
            self.queues[state.link].open.push_back((lane, now));
            self.outstanding += 1;
            let mut options = self.options;
            options.base_sequence = match options.producer_id {
                NO_PRODUCER_ID => NO_SEQUENCE,
                _ => state.next_sequence,
            };
            // Keys spread records over many open batches, most of which stay small.
            let capacity = match record.key {
                Some(_) => state.last_bytes + state.last_bytes / 4,
                None => self.batch_size.max(state.last_bytes),
            };
            let builder = BatchBuilder::with_capacity(options, capacity.max(bytes));
            let ratio = self.ratio.as_deref().map(CompressionRatio::expected);
            OpenBatch::new(builder, now, state.next_number, ratio)
        });
        open.append(record);
        let (uncompressed, estimated) = (open.size_bytes(), open.estimated_bytes());
        state.next_number += u64::from(record.numbered);
        self.buffered += uncompressed - uncompressed_before;
        let is_too_large = self.ratio.is_some() && uncompressed >= UNCOMPRESSED_BYTES_MAX;
        if estimated >= self.batch_size || is_too_large {
            self.close(lane);
            should_wake = true;
        }
        if record.key.is_none() {
            self.advance_sticky(bytes, estimated - before);
        }
        should_wake
    }

    /// Queues a copy of a prepared batch. Returns false if the lane's sequence would wrap, after which
    /// it could no longer identify the records.
    pub(super) fn append_prepared(
        &mut self,
        lane: usize,
        template: &Template,
        intended: u64,
        timestamp_ms: i64,
    ) -> bool {
        let state = &mut self.lanes[lane];
        let end = state.next_number + template.records as u64;
        let Ok(next_sequence) = i32::try_from(end) else {
            return false;
        };
        let options = BatchOptions {
            base_sequence: state.next_sequence,
            ..self.options
        };
        let bytes = template.copy_for(&options, timestamp_ms);
        self.buffered += bytes.len();
        let batch = Batch::prepared(template, bytes, state.next_number, intended, self.closed);
        (state.next_number, state.next_sequence) = (end, next_sequence);
        state.ready.push_back(batch);
        self.queues[state.link].full.push_back(lane);
        self.closed += 1;
        self.outstanding += 1;
        true
    }

    pub(super) fn producer_id(&self) -> i64 {
        self.options.producer_id
    }

    /// The expected size of a lane's open batch, or 0 if it has none.
    fn estimated_bytes(&self, lane: usize) -> usize {
        let open = self.lanes[lane].open.as_ref();
        open.map_or(0, OpenBatch::estimated_bytes)
    }

    /// Counts a record of `bytes`, which added `estimated` to its batch.
    fn advance_sticky(&mut self, bytes: usize, estimated: usize) {
        // A compressed batch has room only for a record that fits uncompressed.
        let (added, reserve) = match self.ratio {
            Some(_) => (estimated, bytes),
            None => (bytes, 0),
        };
        self.sticky_bytes += added;
        if self.sticky_bytes + reserve >= self.batch_size {
            self.next_lane();
        }
    }

    /// Records without a key go to the next partition from now on.
    pub(crate) fn next_lane(&mut self) {
        self.sticky = (self.sticky + 1) % self.lanes.len();
        self.sticky_bytes = 0;
    }

    /// Closes a lane's open batch and queues it.
    fn close(&mut self, lane: usize) {
        if let Some(batch) = self.seal(lane) {
            let state = &mut self.lanes[lane];
            state.ready.push_back(batch);
            self.queues[state.link].full.push_back(lane);
        }
    }

    fn seal(&mut self, lane: usize) -> Option<Batch> {
        let state = &mut self.lanes[lane];
        let open = state.open.take()?;
        let open_bytes = open.size_bytes();
        let batch = open.close(self.closed);
        self.closed += 1;
        state.last_bytes = open_bytes;
        if let Some(ratio) = &self.ratio {
            let records_bytes = |bytes: usize| (bytes - BATCH_HEADER_BYTES) as f64;
            ratio.observe(records_bytes(batch.bytes.len()) / records_bytes(open_bytes));
        }
        // Sequences wrap to 0.
        let records = u32::try_from(batch.records()).unwrap_or(u32::MAX);
        state.next_sequence = state.next_sequence.wrapping_add_unsigned(records) & i32::MAX;
        self.buffered = self.buffered - open_bytes + batch.bytes.len();
        Some(batch)
    }

    /// Takes the batches for the next request to a broker; empty if none is due. `flush` ignores
    /// `linger.ms`.
    pub(crate) fn take_request(&mut self, link: usize, now: u64, flush: bool) -> Vec<LaneBatch> {
        if !self.is_due(link, now, flush) {
            return Vec::new();
        }
        self.round += 1;
        let mut request = Request::default();
        if self.take_closed(link, &mut request) {
            self.take_open(link, &mut request);
        }
        request.batches
    }

    /// What to do with a lane's next batch. With compression, a partition that the request already
    /// has is skipped, as in the Java client. Without compression the request ends there. That
    /// leaves the later open batches to fill: skipping would close them early, and a closed loop
    /// would send fewer full batches.
    fn admit(&self, lane: usize, size: usize, request: &Request) -> Admission {
        let is_repeated = self.lanes[lane].round == self.round;
        let is_too_large = request.bytes > 0 && request.bytes + size > self.max_request_size;
        if is_repeated && self.ratio.is_some() {
            Admission::Skip
        } else if is_repeated || is_too_large {
            Admission::End
        } else {
            Admission::Take
        }
    }

    /// Adds closed batches to the request. Returns whether it can take more.
    fn take_closed(&mut self, link: usize, request: &mut Request) -> bool {
        let mut index = 0;
        while let Some(lane) = self.queues[link].full.get(index).copied() {
            let size = self.lanes[lane]
                .ready
                .front()
                .map_or(0, |batch| batch.bytes.len());
            match self.admit(lane, size, request) {
                Admission::End => return false,
                Admission::Skip => index += 1,
                Admission::Take => {
                    self.queues[link].full.remove(index);
                    let state = &mut self.lanes[lane];
                    state.round = self.round;
                    request.bytes += size;
                    request
                        .batches
                        .extend(state.ready.pop_front().map(|batch| (lane, batch)));
                }
            }
        }
        true
    }

    /// Closes open batches and adds them to the request, oldest first.
    fn take_open(&mut self, link: usize, request: &mut Request) {
        let mut skipped = Vec::new();
        while let Some(lane) = self.first_open(link) {
            let size = self.estimated_bytes(lane);
            match self.admit(lane, size, request) {
                Admission::End => break,
                Admission::Skip => skipped.extend(self.queues[link].open.pop_front()),
                Admission::Take => {
                    self.lanes[lane].round = self.round;
                    request.bytes += size;
                    request
                        .batches
                        .extend(self.seal(lane).map(|batch| (lane, batch)));
                }
            }
        }
        for entry in skipped.into_iter().rev() {
            self.queues[link].open.push_front(entry);
        }
    }

    /// Whether a request to a broker is due.
    pub(crate) fn is_due(&mut self, link: usize, now: u64, flush: bool) -> bool {
        if self.held {
            return false;
        }
        if !self.queues[link].full.is_empty() {
            return true;
        }
        let deadline = self.linger_deadline(link);
        deadline.is_some_and(|deadline| flush || deadline <= now)
    }

    /// When the oldest open batch has lingered long enough.
    pub(crate) fn linger_deadline(&mut self, link: usize) -> Option<u64> {
        let lane = self.first_open(link)?;
        let open = self.lanes[lane].open.as_ref()?;
        Some(open.opened + self.linger)
    }

    /// The lane with the oldest open batch. Discards queue entries of batches that have been
    /// closed.
    fn first_open(&mut self, link: usize) -> Option<usize> {
        loop {
            let (lane, opened) = *self.queues[link].open.front()?;
            let open = self.lanes[lane].open.as_ref();
            if open.is_some_and(|open| open.opened == opened) {
                return Some(lane);
            }
            self.queues[link].open.pop_front();
        }
    }

    /// Accounts for a batch that was acknowledged or has failed.
    pub(crate) fn complete(&mut self, batch: &Batch) {
        self.buffered -= batch.bytes.len();
        self.outstanding -= 1;
    }

    /// Drops all unsent batches, and returns the number of their records.
    pub(crate) fn abandon(&mut self) -> u64 {
        let mut records = 0;
        for lane in 0..self.lanes.len() {
            self.close(lane);
            let ready = self.lanes[lane].ready.drain(..);
            records += ready.map(|batch| batch.records()).sum::<u64>();
        }
        records
    }

    /// The connection that leads to a lane's broker.
    pub(crate) fn link_of(&self, lane: usize) -> usize {
        self.lanes[lane].link
    }

    /// Sends a lane's batches through another link from now on. None of them may be in flight.
    pub(crate) fn move_lane(&mut self, lane: usize, link: usize) {
        if self.queues.len() <= link {
            self.queues.resize_with(link + 1, Queue::default);
        }
        let state = &mut self.lanes[lane];
        let old = &mut self.queues[state.link];
        old.full.retain(|queued| *queued != lane);
        old.open.retain(|(queued, _)| *queued != lane);
        state.link = link;
        // Without `acks=all`, the new leader's log may be shorter.
        state.next_offset = 0;
        let new = &mut self.queues[link];
        new.full.extend(state.ready.iter().map(|_| lane));
        if let Some(open) = &state.open {
            let place = new
                .open
                .partition_point(|(_, opened)| *opened <= open.opened);
            new.open.insert(place, (lane, open.opened));
        }
    }

    /// Whether the lane has an open batch.
    pub(crate) fn is_open(&self, lane: usize) -> bool {
        self.lanes[lane].open.is_some()
    }
}

#[cfg(test)]
mod tests {
    use protocol::records::BatchHeader;

    use super::*;

    const MS: u64 = 1_000_000;

    fn accumulator(settings: &str, links: &[usize]) -> Accumulator {
        let settings =
            crate::workload::client_config::properties(&settings.replace(' ', "\n")).unwrap();
        let mut accumulator = Accumulator::new(
            &ProducerConfig::new(&settings).unwrap(),
            links,
            0,
            Rc::default(),
        );
        accumulator.set_producer_id(Some(ProducerId { id: 9, epoch: 0 }));
        accumulator
    }

    fn append(accumulator: &mut Accumulator, value: &[u8], now: u64) -> bool {
        let record = NewRecord {
            key: None,
            value: Some(value),
            headers: &[],
            intended: now,
            timestamp_ms: 0,
            numbered: true,
        };
        let lane = accumulator.choose(None);
        accumulator.append(lane, &record, now)
    }

    fn sizes(taken: &[LaneBatch]) -> Vec<(usize, u64)> {
        taken
            .iter()
            .map(|(lane, batch)| (*lane, batch.records()))
            .collect()
    }

    #[test]
    fn a_batch_lingers_until_it_is_full() {
        let mut accumulator = accumulator("batch.size=1000 linger.ms=5", &[0]);
        for _ in 0..5 {
            append(&mut accumulator, &[7; 100], 0);
        }
        assert_eq!(accumulator.linger_deadline(0), Some(5 * MS));
        assert!(accumulator.take_request(0, 4 * MS, false).is_empty());
        assert_eq!(sizes(&accumulator.take_request(0, 5 * MS, false)), [(0, 5)]);
        assert!(append(&mut accumulator, &[7; 100], 6 * MS));
        let mut filled = 1;
        while !append(&mut accumulator, &[7; 100], 6 * MS) {
            filled += 1;
            assert!(filled < 20);
        }
        assert!(!accumulator.take_request(0, 6 * MS, false).is_empty());
    }

    #[test]
    fn without_batching_each_record_is_one_batch_and_partitions_rotate() {
        let mut accumulator = accumulator("batch.size=0 linger.ms=0", &[0, 0, 0]);
        for _ in 0..4 {
            assert!(append(&mut accumulator, b"v", 0));
        }
        assert_eq!(
            sizes(&accumulator.take_request(0, 0, false)),
            [(0, 1), (1, 1), (2, 1)]
        );
        assert_eq!(sizes(&accumulator.take_request(0, 0, false)), [(0, 1)]);
        assert!(accumulator.take_request(0, 0, false).is_empty());
        assert_eq!(accumulator.outstanding, 4);
    }

    #[test]
    fn sequences_and_numbers_continue_across_batches() {
        let mut accumulator = accumulator("batch.size=300 linger.ms=0", &[0]);
        let mut expected = 0;
        for round in 0..10 {
            append(&mut accumulator, &[1; 100], round);
            append(&mut accumulator, &[1; 100], round);
            for (_, batch) in accumulator.take_request(0, round, true) {
                let header = BatchHeader::parse(&batch.bytes).unwrap();
                assert_eq!(i64::from(header.base_sequence), expected);
                assert_eq!(batch.numbers().0, u64::try_from(expected).unwrap());
                expected += i64::from(header.records_count);
                accumulator.complete(&batch);
            }
        }
        assert_eq!(
            (expected, accumulator.buffered, accumulator.outstanding),
            (20, 0, 0)
        );
    }

    #[test]
    fn compressed_batches_grow_until_their_compressed_size_nears_the_batch_size() {
        let mut accumulator = accumulator("batch.size=4000 compression.type=lz4", &[0, 0]);
        let mut random = fastrand::Rng::with_seed(1);
        let mut batches = Vec::new();
        while batches.len() < 300 {
            let mut value = [0; 100];
            random.fill(&mut value[..20]);
            append(&mut accumulator, &value, 0);
            batches.extend(accumulator.take_request(0, 0, false));
        }
        let largest =
            |batches: &[LaneBatch]| batches.iter().map(|(_, batch)| batch.records()).max();
        assert!(largest(&batches[..4]) < Some(40));
        assert!(largest(&batches[290..]) > Some(90));
        assert!(batches.iter().all(|(_, batch)| batch.bytes.len() <= 4000));
    }

    #[test]
    fn a_backlog_of_compressed_batches_does_not_hold_up_other_partitions() {
        let mut accumulator = accumulator("batch.size=1000 compression.type=lz4", &[0, 0]);
        for (lane, bytes) in [(0, 2000), (0, 2000), (0, 10), (1, 10)] {
            accumulator.sticky = lane;
            append(&mut accumulator, &vec![1; bytes], 0);
        }
        let mut next = || sizes(&accumulator.take_request(0, 0, true));
        assert_eq!(next(), [(0, 1), (1, 1)]);
        assert_eq!(
            [next(), next(), next()],
            [vec![(0, 1)], vec![(0, 1)], vec![]]
        );
    }

    #[test]
    fn a_moved_lane_takes_its_closed_and_open_batches_along() {
        let mut accumulator = accumulator("batch.size=300", &[0]);
        for _ in 0..3 {
            append(&mut accumulator, &[1; 150], 0);
        }
        accumulator.move_lane(0, 1);
        let mut next = |link| sizes(&accumulator.take_request(link, 0, true));
        assert_eq!([next(0), next(1)], [vec![], vec![(0, 1)]]);
        assert_eq!([next(1), next(1), next(1)].concat(), [(0, 1), (0, 1)]);
    }

    #[test]
    fn a_request_keeps_to_its_size_and_to_its_broker() {
        let mut accumulator = accumulator(
            "batch.size=100 linger.ms=0 max.request.size=400",
            &[0, 1, 0, 0],
        );
        for _ in 0..8 {
            append(&mut accumulator, &[1; 150], 0);
        }
        let first = accumulator.take_request(0, 0, true);
        let bytes: usize = first.iter().map(|(_, batch)| batch.bytes.len()).sum();
        assert!(bytes <= 400 && first.len() == 1, "{bytes}");
        assert!(
            accumulator
                .take_request(1, 0, true)
                .iter()
                .all(|(lane, _)| *lane == 1)
        );
        accumulator.held = true;
        assert!(accumulator.take_request(0, 0, true).is_empty());
    }
}
