//! Checks the safety invariants against the history of each partition: the batches that were committed, the records that
//! were acknowledged, and the records that were consumed.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::rc::Rc;

use protocol::partition_id::PartitionId;
use protocol::records::BatchHeader;

use super::clients::consumer::{ConsumedRecord, Positions};
use super::clients::transform::TxnOutcome;
use super::clients::values::{Key, Source, Value};
use super::corruption::CorruptReplica;
use super::electable::ElectableReplicas;
use super::group_offsets::GroupOffsets;
use super::leader_acks::{LeaderAck, LeaderAcks};
use super::refusals::Refusals;
use super::world::{MachineId, World};

/// Identifies a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Batch {
    next_offset: i64,
    leader_epoch: i32,
    crc: u32,
}

#[derive(Debug, Default)]
struct PartitionHistory {
    /// By base offset.
    committed: BTreeMap<i64, Batch>,
    /// By offset: the value that was acknowledged.
    acknowledged: BTreeMap<i64, Value>,
    /// By offset: the value that was read.
    read: BTreeMap<i64, Value>,
    /// By leader epoch.
    leaders: BTreeMap<i32, MachineId>,
    electable: ElectableReplicas,
    /// The highest offset that a `DeleteRecords` request has named, whatever its result. In a partition that may lose
    /// records, the log start offset with which a leader begins raises it too.
    deleted_before: i64,
    /// The latest leader epoch that has raised `deleted_before` in that way.
    accepted_epoch: Option<i32>,
    /// Of the compacted topic: the last committed record of each key, with its offset; `None` is a tombstone.
    latest: BTreeMap<Key, (i64, Option<Value>)>,
    /// The highest offset up to which any replica has been compacted.
    compacted_below: i64,
}

pub(crate) struct Checker {
    world: Rc<World>,
    partitions: RefCell<BTreeMap<PartitionId, PartitionHistory>>,
    /// Writers whose values have one offset each, in the order in which they were sent.
    exact: RefCell<BTreeSet<u16>>,
    /// Where the values of these writers were read.
    locations: RefCell<BTreeMap<Value, (PartitionId, i64)>>,
    /// How the transactions of some values ended.
    outcomes: RefCell<BTreeMap<Value, TxnOutcome>>,
    /// What committed readers have seen.
    committed: RefCell<BTreeSet<Value>>,
    /// What each group has made of which record, as committed readers see it.
    outputs: RefCell<BTreeMap<(Group, Source), Value>>,
    /// For which group a writer transforms.
    groups: RefCell<BTreeMap<u16, Group>>,
    /// The final positions of each group.
    transformed: RefCell<Vec<(Group, Positions)>>,
    /// The partitions that may lose committed records, by retention or since an unclean election.
    lossy: RefCell<BTreeSet<PartitionId>>,
    pub(crate) refusals: Refusals,
    pub(crate) leader_acks: LeaderAcks,
    pub(crate) group_offsets: GroupOffsets,
    pub(crate) corrupt_replica: OnceCell<CorruptReplica>,
}

/// Transformers of one name, one after the other.
pub(crate) type Group = usize;

impl fmt::Debug for Checker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Truth")
    }
}

impl Checker {
    pub(crate) fn new(world: &Rc<World>) -> Rc<Self> {
        Rc::new(Self {
            world: Rc::clone(world),
            partitions: RefCell::default(),
            exact: RefCell::default(),
            locations: RefCell::default(),
            outcomes: RefCell::default(),
            committed: RefCell::default(),
            outputs: RefCell::default(),
            groups: RefCell::default(),
            transformed: RefCell::default(),
            lossy: RefCell::default(),
            refusals: Refusals::default(),
            leader_acks: LeaderAcks::default(),
            group_offsets: GroupOffsets::default(),
            corrupt_replica: OnceCell::new(),
        })
    }

    fn with<R>(&self, id: PartitionId, action: impl FnOnce(&mut PartitionHistory) -> R) -> R {
        action(self.partitions.borrow_mut().entry(id).or_default())
    }

    pub(crate) fn allow_loss(&self, id: PartitionId) {
        self.lossy.borrow_mut().insert(id);
    }

    /// Reports lost or replaced records, unless the partition may lose some.
    pub(crate) fn report_loss(&self, id: PartitionId, invariant: &'static str, detail: String) {
        if !self.lossy.borrow().contains(&id) {
            self.world.report(invariant, detail);
        }
    }

    /// A broker has a batch below its high watermark.
    pub(crate) fn committed(&self, broker: MachineId, id: PartitionId, header: &BatchHeader) {
        let batch = Batch {
            next_offset: header.next_offset(),
            leader_epoch: header.partition_leader_epoch,
            crc: header.crc,
        };
        let base = header.base_offset;
        let known = self.with(id, |history| {
            *history.committed.entry(base).or_insert(batch)
        });
        if known != batch {
            let detail =
                format!("{id:?} at {base}: broker {broker} has {batch:?}, others {known:?}");
            self.report_loss(id, "CommittedIsEqual", detail);
        }
    }

    /// A broker has a record of the compacted topic below its high watermark.
    pub(crate) fn committed_key(
        &self,
        id: PartitionId,
        offset: i64,
        key: Key,
        value: Option<Value>,
    ) {
        if let Some(value) = value {
            self.read(id, offset, value);
        }
        self.with(id, |partition| {
            let latest = partition.latest.entry(key).or_insert((offset, value));
            *latest = (*latest).max((offset, value));
        });
    }

    pub(crate) fn record_compaction(&self, id: PartitionId, below: i64) {
        self.with(id, |partition| {
            partition.compacted_below = partition.compacted_below.max(below);
        });
    }

    /// Whether some replica of the compacted topic was cleaned beyond these offsets, and every key at them has a later
    /// committed record.
    pub(crate) fn is_superseded(&self, id: PartitionId, offsets: &Range<i64>) -> bool {
        self.with(id, |partition| {
            let mut latest = partition.latest.values();
            offsets.end <= partition.compacted_below
                && !latest.any(|(offset, _)| offsets.contains(offset))
        })
    }

    /// What a consumer of the compacted topic ends up with.
    pub(crate) fn table(&self, id: PartitionId) -> BTreeMap<Key, Value> {
        self.with(id, |partition| {
            let latest = partition.latest.iter();
            let live = latest.filter_map(|(key, (_, value))| Some((*key, (*value)?)));
            live.collect()
        })
    }

    /// A client is about to request the deletion of the records before an offset.
    pub(crate) fn allow_deletion(&self, id: PartitionId, before: i64) {
        self.with(id, |partition| {
            partition.deleted_before = partition.deleted_before.max(before);
        });
    }

    /// Records before this offset may be gone.
    pub(crate) fn deleted_before(&self, id: PartitionId) -> i64 {
        self.with(id, |partition| partition.deleted_before)
    }

    /// Whether any replica is damaged and not restored yet.
    pub(crate) fn has_damaged_replica(&self) -> bool {
        let partitions = self.partitions.borrow();
        let mut partitions = partitions.values();
        partitions.any(|partition| partition.electable.has_damaged())
    }

    /// Whether a broker's replica is the one that was corrupted.
    pub(crate) fn was_corrupted(&self, broker: MachineId, id: PartitionId) -> bool {
        let corrupt = self.corrupt_replica.get();
        corrupt.is_some_and(|replica| (replica.broker, replica.id) == (broker, id))
    }

    /// A broker leads a partition with a log of these offsets.
    pub(crate) fn check_leader_log(
        &self,
        broker: i32,
        id: PartitionId,
        epoch: i32,
        offsets: &Range<i64>,
    ) {
        if self.lossy.borrow().contains(&id) {
            return self.with(id, |partition| {
                if partition.accepted_epoch < Some(epoch) {
                    partition.accepted_epoch = Some(epoch);
                    if offsets.start > partition.deleted_before {
                        partition.deleted_before = offsets.start;
                        self.world
                            .coverage
                            .count("log start offsets raised by a new leader");
                    }
                }
            });
        }
        let lacks_records = self.with(id, |partition| {
            offsets.start > partition.deleted_before
                || partition.electable.lacks_lost_records(broker, offsets.end)
        });
        if lacks_records {
            let detail = format!("{id:?}: broker {broker} leads with the offsets {offsets:?}");
            self.world.report("LeaderHasAll", detail);
        }
    }

    /// Updates the electable replicas of a partition, and checks that they have every committed record.
    pub(crate) fn update_electable(
        &self,
        id: PartitionId,
        change: impl FnOnce(&mut ElectableReplicas),
    ) {
        self.with(id, |history| {
            change(&mut history.electable);
            if !history.electable.have_all() {
                let detail = format!("{id:?}: {:?}", history.electable);
                self.report_loss(id, "ElectableHaveAll", detail);
            }
        });
    }

    /// The process on a machine acts as the leader.
    pub(crate) fn record_leader(&self, machine: MachineId, id: PartitionId, epoch: i32) {
        let known = self.with(id, |history| {
            *history.leaders.entry(epoch).or_insert(machine)
        });
        if known != machine {
            let detail = format!("{id:?}: machines {known} and {machine} lead in epoch {epoch}");
            self.world.report("OneLeaderPerEpoch", detail);
        }
    }

    /// A broker's log ends before what it knew to be committed.
    pub(crate) fn report_truncation(
        &self,
        broker: MachineId,
        id: PartitionId,
        (end, committed): (i64, i64),
    ) {
        let detail = format!(
            "{id:?}: broker {broker} has truncated at {end} what was committed to {committed}"
        );
        self.report_loss(id, "CommittedIsNeverTruncated", detail);
    }

    /// A record was acknowledged with this offset.
    pub(crate) fn acknowledged(&self, id: PartitionId, offset: i64, value: Value) {
        self.world.coverage.count("records acknowledged");
        let known = self.with(id, |history| {
            history.acknowledged.insert(offset, value);
            history.read.get(&offset).copied()
        });
        if known.is_some_and(|known| known != value) {
            let detail = format!("{id:?} at {offset}: {value:?} was written, {known:?} is read");
            self.report_loss(id, "ReadsAgree", detail);
        }
    }

    /// From now on each value of a writer may have only one offset.
    pub(crate) fn expect_exact(&self, writer: u16) {
        self.exact.borrow_mut().insert(writer);
    }

    /// A consumer has received a record.
    pub(crate) fn read(&self, id: PartitionId, offset: i64, value: Value) {
        if self.exact.borrow().contains(&value.writer) {
            let location = *self
                .locations
                .borrow_mut()
                .entry(value)
                .or_insert((id, offset));
            if location != (id, offset) {
                let detail = format!("{value:?} is at {location:?} and at {:?}", (id, offset));
                self.world.report("ExactlyOnce", detail);
            }
        }
        let known = self.with(id, |history| *history.read.entry(offset).or_insert(value));
        if known != value {
            let detail =
                format!("{id:?} at {offset}: {known:?} was read before, and now {value:?}");
            self.report_loss(id, "ReadsAgree", detail);
        }
    }

    /// A writer's records are those of a group, each made of another one.
    pub(crate) fn expect_transformed(&self, writer: u16, group: Group) {
        self.expect_exact(writer);
        self.groups.borrow_mut().insert(writer, group);
    }

    /// A group has transformed everything before these offsets.
    pub(crate) fn transformed(&self, group: Group, positions: Positions) {
        self.transformed.borrow_mut().push((group, positions));
    }

    /// A transaction with these values has ended.
    pub(crate) fn ended(&self, values: &[Value], outcome: TxnOutcome) {
        let outcomes = values.iter().map(|value| (*value, outcome));
        self.outcomes.borrow_mut().extend(outcomes);
    }

    /// A consumer that reads committed records only was given these.
    pub(crate) fn read_committed(&self, records: &[ConsumedRecord]) {
        self.committed
            .borrow_mut()
            .extend(records.iter().map(|record| record.value));
        for record in records {
            let Some(source) = record.source else {
                continue;
            };
            let group = self.groups.borrow()[&record.value.writer];
            let outputs = &mut *self.outputs.borrow_mut();
            let known = *outputs.entry((group, source)).or_insert(record.value);
            if known != record.value {
                let detail = format!("{source:?} has become {known:?} and {:?}", record.value);
                self.world.report("TransformedOnce", detail);
            }
        }
    }

    /// Committed readers have seen whole transactions, and nothing of aborted ones; every record was transformed.
    pub(crate) fn check_transactions(&self) {
        let (outcomes, committed) = (self.outcomes.borrow(), self.committed.borrow());
        let wrong = outcomes.iter().find(|(value, outcome)| match outcome {
            TxnOutcome::Committed => !committed.contains(value),
            TxnOutcome::Aborted => committed.contains(value),
        });
        if let Some((value, outcome)) = wrong {
            let detail = format!("{value:?} was {outcome:?}, and committed readers see otherwise");
            self.world.report("TransactionsAreAtomic", detail);
        }
        for (group, positions) in self.transformed.borrow().iter() {
            for (id, upto) in positions {
                let offsets = self.with(*id, |history| {
                    let read = history.read.range(..upto).map(|(at, _)| *at);
                    Vec::from_iter(read.filter(|offset| *offset >= history.deleted_before))
                });
                let mut sources = offsets.into_iter().map(|offset| Source { id: *id, offset });
                let outputs = self.outputs.borrow();
                if let Some(lost) = sources.find(|source| !outputs.contains_key(&(*group, *source)))
                {
                    let detail = format!("group {group} has made nothing of {lost:?}");
                    self.world.report("TransformedOnce", detail);
                }
            }
        }
    }

    /// In each partition the values of an exact writer stand in the order in which they were sent.
    pub(crate) fn check_order(&self) {
        for (id, history) in self.partitions.borrow().iter() {
            let mut last: BTreeMap<u16, u64> = BTreeMap::new();
            let exact = self.exact.borrow();
            for (offset, value) in history
                .read
                .iter()
                .filter(|(_, value)| exact.contains(&value.writer))
            {
                if last.insert(value.writer, value.number) > Some(value.number) {
                    let detail = format!("{id:?} at {offset}: {value:?} follows a later one");
                    self.world.report("ExactlyOnce", detail);
                }
            }
        }
    }

    /// Everything that was acknowledged and not deleted has been read by the end.
    pub(crate) fn check_acknowledged(&self) {
        let partitions = self.partitions.borrow();
        for (id, history) in partitions.iter() {
            for (offset, value) in history.acknowledged.range(history.deleted_before..) {
                let read = history.read.get(offset);
                if read != Some(value) {
                    let detail =
                        format!("{id:?} at {offset}: {value:?} is gone, {read:?} is there");
                    self.report_loss(*id, "AcknowledgedSurvives", detail);
                    break;
                }
            }
            // A former leader that returns may commit its older records at the same offsets.
            let settled_in = |record: &LeaderAck| {
                let batches = history.committed.values();
                let later = batches.filter(|batch| batch.next_offset > record.offset);
                let mut epochs = later.map(|batch| batch.leader_epoch);
                epochs.find(|epoch| *epoch >= record.epoch)
            };
            let mut protected = self.leader_acks.must_survive(*id, settled_in).into_iter();
            let lost = protected.find(|record| {
                record.offset >= history.deleted_before
                    && history.read.get(&record.offset) != Some(&record.value)
            });
            if let Some(lost) = lost {
                self.report_loss(
                    *id,
                    "HandoverLosesNothing",
                    format!("{id:?}: {lost:?} is gone"),
                );
            }
        }
    }
}
