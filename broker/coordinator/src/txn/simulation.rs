//! Producers, the coordinator and partitions in one seeded simulation, with crashes between any two
//! steps: the real rules of both sides, a log that keeps what was written, no clock.
//!
//! Invariants, by name:
//! * ATOMIC: of a transaction that was committed all records are visible, of any other none.
//! * FENCED: only the last producer to initialize a transactional id can end its transactions.
//! * STABLE: the last stable offset never passes an open transaction, and never goes back.
//! * LISTED: the index of aborted transactions makes a consumer skip exactly the aborted records.
//! * NO-HANG: no transaction is open once the system is idle.
//! * KNOWN: the coordinator knows the producer id that it gave to the current producer.
//! * SEQUENCE: a partition accepts the next sequence, and recognizes its retry.
//!
//! Transactional ids start near the last epoch, and the first batch of an epoch uses all sequences
//! but one, so that producer ids rotate and sequences wrap.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::records::{BatchHeader, NO_SEQUENCE};
use storage::log::indexes::aborted::AbortedIndex;
use storage::log::producer_state::producers::{
    Arrival, Expiry, Producers, Sequence, SequenceError,
};
use storage::log::producer_state::transactions::{Marker, TransactionEnd};

use crate::machine::{Decision, Machine as _, Now, Replay};
use crate::txn::end::{EndOutcome, EndRequest};
use crate::txn::init::{InitOutcome, InitRequest};
use crate::txn::partitions::PartitionsRequest;
use crate::txn::record::TransactionRecord;
use crate::txn::transaction::{ProducerIdentity, Topics, TransactionMetadata, TransactionVersion};
use crate::txn::transactions::{Effect, Prepared, TransactionSettings, Transactions};

const PARTITIONS: i32 = 3;
const PRODUCERS: usize = 4;
const STEPS: usize = 600;
const SEEDS: u64 = 500;
const TOPIC: &str = "topic";
/// The most epochs that a transactional id has left at the start.
const EPOCHS_LEFT_MAX: i16 = 12;
const SEQUENCE_RANGE: i64 = 1 << 31;
/// Transactions often exceed the first, and rarely the second.
const TIMEOUTS_MS: [i32; 2] = [300, 5_000];

/// A log entry: a record of a producer's transaction, identified by the transaction's number.
#[derive(Debug, Clone, Copy)]
enum Entry {
    Record {
        producer: ProducerIdentity,
        transaction: u64,
    },
    Marker,
}

/// One partition, whose writes are durable immediately.
#[derive(Default)]
struct Partition {
    entries: Vec<Entry>,
    producers: Producers,
    aborted: AbortedIndex,
    stable: i64,
    /// The sequences that each producer id and epoch has used, without wrapping.
    sequences: BTreeMap<(i64, i16), i64>,
}

const EXPIRY: Expiry = Expiry {
    now_ms: 0,
    expiration_ms: i64::MAX,
};

impl Partition {
    fn end(&self) -> i64 {
        i64::try_from(self.entries.len()).unwrap()
    }

    fn header(&self, producer: ProducerIdentity, sequence: i32, attributes: i16) -> BatchHeader {
        BatchHeader {
            base_offset: self.end(),
            batch_length: 100,
            partition_leader_epoch: 0,
            magic: 2,
            crc: 0,
            attributes,
            last_offset_delta: 0,
            base_timestamp: 0,
            max_timestamp: 0,
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence: sequence,
            records_count: 1,
        }
    }

    /// The last marker, or none when the transaction is open .
    fn verification_state(&self, producer: ProducerIdentity) -> Result<(), Option<i64>> {
        let known = self.producers.get(producer.id);
        match known {
            Some(known) if known.epoch == producer.epoch && known.txn_first_offset.is_some() => {
                Ok(())
            }
            known => Err(known.and_then(|known| known.last_marker_offset)),
        }
    }

    fn append(&mut self, producer: ProducerIdentity, transaction: u64) -> bool {
        let key = (producer.id, producer.epoch);
        let used = self.sequences.get(&key).copied().unwrap_or(0);
        let count = if used == 0 {
            SEQUENCE_RANGE - 1
        } else {
            1 + self.end() % 2
        };
        let header = BatchHeader {
            last_offset_delta: i32::try_from(count - 1).unwrap(),
            ..self.header(
                producer,
                i32::try_from(used % SEQUENCE_RANGE).unwrap(),
                1 << 4,
            )
        };
        match self.producers.check(&header, EXPIRY) {
            Err(SequenceError::StaleEpoch { .. }) => return false,
            checked => assert_matches!(checked, Ok(Sequence::First | Sequence::New), "SEQUENCE"),
        }
        self.producers.record(&header, 0, Arrival::REPLAYED);
        self.sequences.insert(key, used + count);
        let retried = self.producers.check(&header, EXPIRY);
        assert_matches!(retried, Ok(Sequence::Duplicate(_)), "SEQUENCE");
        self.entries.push(Entry::Record {
            producer,
            transaction,
        });
        self.check_stable();
        true
    }

    fn mark(&mut self, marker: &Marker) {
        if self.producers.check_marker(marker).is_err() {
            return;
        }
        let producer = ProducerIdentity {
            id: marker.producer_id,
            epoch: marker.producer_epoch,
        };
        let header = self.header(producer, NO_SEQUENCE, 0b11 << 4);
        let ended = self
            .producers
            .record_marker(&header, marker.end, 0, Arrival::REPLAYED);
        self.entries.push(Entry::Marker);
        if let Some(ended) = ended {
            let open = self.producers.first_open_offset();
            self.aborted
                .note(&ended, open.unwrap_or_else(|| self.end()));
        }
        self.check_stable();
    }

    fn check_stable(&mut self) {
        let stable = self
            .producers
            .first_open_offset()
            .unwrap_or_else(|| self.end());
        assert!(stable >= self.stable, "STABLE: it went back");
        self.stable = stable;
    }

    /// The transactions that a `read_committed` consumer sees, with their record counts.
    fn visible(&self) -> BTreeMap<u64, usize> {
        let mut aborted = Vec::new();
        self.aborted.collect(0, self.stable, &mut aborted);
        let mut seen = BTreeMap::new();
        for (offset, entry) in (0..self.stable).zip(&self.entries) {
            let Entry::Record {
                producer,
                transaction,
            } = entry
            else {
                continue;
            };
            let is_aborted = aborted.iter().any(|range| {
                range.producer_id == producer.id
                    && range.first_offset <= offset
                    && offset <= range.last_offset
            });
            if !is_aborted {
                *seen.entry(*transaction).or_default() += 1;
            }
        }
        seen
    }
}

/// A producer process; two of them share each transactional id.
struct Producer {
    transactional_id: String,
    version: TransactionVersion,
    identity: Option<ProducerIdentity>,
    /// The number of the transaction, and the partitions that a classic producer has added.
    transaction: u64,
    added: BTreeSet<i32>,
    /// A write that was verified as of this marker and is not appended yet.
    admitted: Option<(i32, Option<i64>)>,
    /// Records written to each partition.
    written: BTreeMap<i32, usize>,
}

/// The outcome that the producer saw for a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Committed,
    Aborted,
    /// The response was lost, or the producer died.
    Unknown,
}

struct Simulation {
    random: fastrand::Rng,
    log: Vec<TransactionRecord>,
    coordinator: Transactions,
    now: Now,
    partitions: Vec<Partition>,
    producers: Vec<Producer>,
    /// Markers in flight. A crash loses them.
    markers: Vec<(Prepared, Vec<i32>)>,
    next_producer_id: i64,
    next_transaction: u64,
    outcomes: BTreeMap<u64, (Outcome, BTreeMap<i32, usize>)>,
    /// The last producer to initialize each transactional id.
    owners: BTreeMap<String, usize>,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let producer = |number: usize| Producer {
            transactional_id: format!("id-{}", number / 2),
            version: if number.is_multiple_of(3) {
                TransactionVersion::Classic
            } else {
                TransactionVersion::EpochBump
            },
            identity: None,
            transaction: 0,
            added: BTreeSet::new(),
            admitted: None,
            written: BTreeMap::new(),
        };
        Self {
            random: fastrand::Rng::with_seed(seed),
            log: Vec::new(),
            coordinator: Transactions::with_settings(rules()),
            now: Now {
                wall_ms: 0,
                monotonic: Duration::ZERO,
            },
            partitions: (0..PARTITIONS).map(|_| Partition::default()).collect(),
            producers: (0..PRODUCERS).map(producer).collect(),
            markers: Vec::new(),
            next_producer_id: 0,
            next_transaction: 0,
            outcomes: BTreeMap::new(),
            owners: BTreeMap::new(),
        }
    }

    fn start_near_last_epoch(&mut self) {
        for producer in self.producers.iter().step_by(2) {
            self.next_producer_id += 1;
            let mut metadata = TransactionMetadata::new(self.next_producer_id, 0, 0);
            let epochs_left = self.random.i16(0..EPOCHS_LEFT_MAX);
            metadata.producer.epoch = i16::MAX - epochs_left;
            self.log.push(TransactionRecord {
                transactional_id: producer.transactional_id.clone(),
                metadata: Some(metadata),
            });
        }
        self.crash();
    }

    /// Makes a decision durable. Returns `None` if a crash precedes the response.
    fn apply<R>(&mut self, decision: Decision<Transactions, R>) -> Option<R> {
        for record in decision.records {
            self.coordinator.replay(record.clone(), None, Replay::Live);
            self.log.push(record);
        }
        for effect in decision.effects {
            if let Effect::WriteMarkers(prepared) = effect {
                let partitions = prepared.topics.values().flatten().copied().collect();
                self.markers.push((prepared, partitions));
            }
        }
        if self.random.u32(..100) < 3 {
            self.crash();
            return None;
        }
        Some(decision.response)
    }

    /// The coordinator loses what is not in its log; partitions lose what is only in memory.
    fn crash(&mut self) {
        self.coordinator = Transactions::with_settings(rules());
        for record in &self.log {
            let encoded = record.encode();
            let decoded = Transactions::decode(&encoded.key, encoded.value.as_ref());
            self.coordinator
                .replay(decoded.unwrap().unwrap(), None, Replay::Load);
        }
        let image = ClusterImage::empty("cluster".into());
        self.coordinator.loaded(self.now, &image);
        self.markers.clear();
        for producer in &mut self.producers {
            producer.admitted = None;
        }
    }

    fn step(&mut self) {
        match self.random.u32(..20) {
            0 => self.advance_time(),
            1..4 => self.write_marker(),
            _ => {
                let number = self.random.usize(..PRODUCERS);
                self.produce(number);
            }
        }
    }

    fn advance_time(&mut self) {
        self.now.wall_ms += 400;
        self.now.monotonic += Duration::from_millis(400);
        let decision = self.coordinator.sweep(self.now);
        self.apply(decision);
    }

    /// Appends one marker of one transaction. The last marker completes the transaction.
    fn write_marker(&mut self) {
        if self.markers.is_empty() {
            if self.coordinator.next_deadline() == Some(Duration::ZERO) {
                let decision = self.coordinator.sweep(self.now);
                self.apply(decision);
            }
            return;
        }
        let at = self.random.usize(..self.markers.len());
        let (prepared, missing) = &mut self.markers[at];
        let Some(partition) = missing.pop() else {
            let (prepared, _) = self.markers.swap_remove(at);
            let decision = self.coordinator.complete(&prepared, self.now);
            self.apply(decision);
            return;
        };
        let marker = Marker {
            producer_id: prepared.producer.id,
            producer_epoch: prepared.producer.epoch,
            end: TransactionEnd {
                committed: prepared.committed,
                coordinator_epoch: 0,
            },
            bumps_epoch: prepared.version == TransactionVersion::EpochBump,
        };
        self.partitions[usize::try_from(partition).unwrap()].mark(&marker);
    }

    fn produce(&mut self, number: usize) {
        let Some(identity) = self.producers[number].identity else {
            // A producer that restarts at once would fence the other before it can time out.
            if self.random.u32(..100) < 25 {
                self.init(number);
            }
            return;
        };
        if let Some((partition, before)) = self.producers[number].admitted.take() {
            return self.write(number, identity, partition, before);
        }
        match self.random.u32(..10) {
            0 => self.end(number, identity, false),
            1 | 2 => self.end(number, identity, true),
            3 if self.random.u32(..100) < 20 => self.abandon(number),
            4 if self.random.u32(..100) < 30 => self.init(number),
            _ => self.verify(number, identity),
        }
    }

    /// Kills or restarts the producer process.
    fn abandon(&mut self, number: usize) {
        self.record_outcome(number, Outcome::Unknown);
        self.producers[number].identity = None;
    }

    /// Starts the producer, or lets a running one give up its transaction and recover (KIP-360).
    fn init(&mut self, number: usize) {
        let expected = self.producers[number].identity;
        let request = InitRequest {
            transactional_id: self.producers[number].transactional_id.clone(),
            timeout_ms: TIMEOUTS_MS[self.random.usize(..TIMEOUTS_MS.len())],
            expected,
        };
        self.next_producer_id += 1;
        let fresh_id = Some(self.next_producer_id);
        let decision = self.coordinator.init(&request, fresh_id, self.now);
        let id = request.transactional_id;
        if matches!(decision.response, InitOutcome::Ready(_)) {
            // This also applies if the response is lost, in which case no producer has the id.
            let owner = self.owners.remove(&id);
            assert!(expected.is_none() || owner == Some(number), "FENCED");
            self.abandon(number);
        }
        if let Some(InitOutcome::Ready(identity)) = self.apply(decision) {
            self.owners.insert(id, number);
            self.producers[number].identity = Some(identity);
            self.begin(number);
        }
    }

    fn begin(&mut self, number: usize) {
        self.next_transaction += 1;
        let producer = &mut self.producers[number];
        producer.transaction = self.next_transaction;
        producer.added.clear();
        producer.admitted = None;
        producer.written.clear();
    }

    /// Requests verification. The write follows in a later step.
    fn verify(&mut self, number: usize, identity: ProducerIdentity) {
        let partition = self.random.i32(0..PARTITIONS);
        let verification_state =
            self.partitions[usize::try_from(partition).unwrap()].verification_state(identity);
        let producer = &self.producers[number];
        let is_classic = producer.version == TransactionVersion::Classic;
        let is_added = producer.added.contains(&partition);
        let request = PartitionsRequest {
            transactional_id: producer.transactional_id.clone(),
            producer: identity,
            topics: Topics::from([(TOPIC.to_owned(), [partition].into())]),
            version: producer.version,
        };
        if is_classic && !is_added {
            // adds first, and writes in a later step
            let decision = self.coordinator.add_partitions(&request, self.now);
            if let Some(Ok(_)) = self.apply(decision) {
                self.producers[number].added.insert(partition);
            }
            return;
        }
        let admitted = match verification_state {
            Ok(()) => Some((partition, None)),
            Err(before) if is_classic => {
                let missing = self.coordinator.missing_partitions(&request);
                let is_whole = missing.is_ok_and(|missing| missing.is_empty());
                is_whole.then_some((partition, before))
            }
            Err(before) => {
                let decision = self.coordinator.add_partitions(&request, self.now);
                let is_owner = self.owners.get(&request.transactional_id) == Some(&number);
                let is_unknown = decision.response == Err(ErrorCode::InvalidProducerIdMapping);
                assert!(!(is_owner && is_unknown), "KNOWN");
                let added = self.apply(decision);
                matches!(added, Some(Ok(_))).then_some((partition, before))
            }
        };
        self.producers[number].admitted = admitted;
    }

    fn write(
        &mut self,
        number: usize,
        identity: ProducerIdentity,
        partition: i32,
        before: Option<i64>,
    ) {
        let producer = &self.producers[number];
        let (transaction, version) = (producer.transaction, producer.version);
        let log = &mut self.partitions[usize::try_from(partition).unwrap()];
        let is_void = log
            .verification_state(identity)
            .is_err_and(|now| now != before);
        if is_void && version == TransactionVersion::Classic {
            return;
        }
        if log.append(identity, transaction) {
            *self.producers[number].written.entry(partition).or_default() += 1;
        }
    }

    fn end(&mut self, number: usize, identity: ProducerIdentity, committed: bool) {
        let producer = &self.producers[number];
        let request = EndRequest {
            transactional_id: producer.transactional_id.clone(),
            producer: identity,
            committed,
            version: producer.version,
        };
        self.next_producer_id += 1;
        let fresh_id = Some(self.next_producer_id);
        let decision = self.coordinator.end(&request, fresh_id, self.now);
        match self.apply(decision) {
            Some(EndOutcome::Decided(next)) => {
                let owner = self.owners.get(&request.transactional_id);
                assert_eq!(owner, Some(&number), "FENCED");
                let outcome = if committed {
                    Outcome::Committed
                } else {
                    Outcome::Aborted
                };
                self.record_outcome(number, outcome);
                if self.producers[number].version == TransactionVersion::EpochBump {
                    self.producers[number].identity = Some(next);
                }
                self.begin(number);
            }
            // The coordinator has aborted the transaction, and the producer continues.
            Some(EndOutcome::DecidedBefore(next)) if !committed => {
                self.record_outcome(number, Outcome::Aborted);
                self.producers[number].identity = Some(next);
                self.begin(number);
            }
            Some(EndOutcome::Rejected(ErrorCode::ConcurrentTransactions)) => {}
            Some(
                EndOutcome::Rejected(_)
                | EndOutcome::DecidedBefore(_)
                | EndOutcome::NeedsProducerId,
            )
            | None => self.abandon(number),
        }
    }

    fn record_outcome(&mut self, number: usize, outcome: Outcome) {
        let producer = &self.producers[number];
        let written = producer.written.clone();
        self.outcomes
            .insert(producer.transaction, (outcome, written));
    }

    /// Stops all producers and runs until the system is idle.
    fn settle(&mut self) {
        for number in 0..PRODUCERS {
            if self.producers[number].identity.is_some() {
                self.abandon(number);
            }
        }
        for _ in 0..2_000 {
            self.advance_time();
            self.write_marker();
            self.write_marker();
        }
    }

    fn check(&self, seed: u64) {
        let mut visible: BTreeMap<u64, BTreeMap<i32, usize>> = BTreeMap::new();
        for (index, partition) in (0..).zip(&self.partitions) {
            let open = partition.producers.first_open_offset();
            assert_eq!(open, None, "NO-HANG: seed {seed}, partition {index}");
            for (transaction, count) in partition.visible() {
                let of_transaction = visible.entry(transaction).or_default();
                of_transaction.insert(index, count);
            }
        }
        for (transaction, (outcome, written)) in &self.outcomes {
            let seen = visible.get(transaction).cloned().unwrap_or_default();
            match outcome {
                Outcome::Committed => {
                    assert_eq!(
                        &seen, written,
                        "ATOMIC: seed {seed}, {transaction} committed"
                    );
                }
                Outcome::Aborted => {
                    assert!(
                        seen.is_empty(),
                        "ATOMIC, LISTED: seed {seed}, {transaction} aborted"
                    );
                }
                Outcome::Unknown => {
                    let whole = seen.is_empty() || &seen == written;
                    assert!(
                        whole,
                        "ATOMIC: seed {seed}, {transaction}: {seen:?} of {written:?}"
                    );
                }
            }
        }
    }
}

fn rules() -> TransactionSettings {
    TransactionSettings {
        ids_max: 1_000,
        id_expiration_ms: i64::MAX,
        abort_interval: Duration::from_millis(1),
        expire_interval: Duration::from_secs(1_000_000),
    }
}

#[test]
fn transactions_are_atomic_whatever_happens() {
    let mut committed = 0;
    for seed in 1..=SEEDS {
        let mut simulation = Simulation::new(seed);
        simulation.start_near_last_epoch();
        for _ in 0..STEPS {
            simulation.step();
        }
        simulation.settle();
        simulation.check(seed);
        let outcome = simulation.outcomes.values();
        committed += outcome
            .filter(|(outcome, written)| *outcome == Outcome::Committed && !written.is_empty())
            .count();
    }
    assert!(
        committed > 500,
        "only {committed} transactions were committed"
    );
}
