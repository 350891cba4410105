//! What is known of each partition from the outside: which batches were ever committed, what producers were promised, and
//! what consumers have seen.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::rc::Rc;

use protocol::partition_id::PartitionId;
use protocol::records::BatchHeader;

use super::clients::consumer::{Got, Positions};
use super::clients::transform::Fate;
use super::clients::values::{Key, Source, Value};
use super::group_offsets::GroupOffsets;
use super::holders::Holders;
use super::world::{MachineId, World};

/// What tells a batch from any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Batch {
    next_offset: i64,
    leader_epoch: i32,
    crc: u32,
}

#[derive(Debug, Default)]
struct PartitionTruth {
    /// By base offset.
    committed: BTreeMap<i64, Batch>,
    /// By offset: the value that was acknowledged.
    acknowledged: BTreeMap<i64, Value>,
    /// By offset: the value that was read.
    read: BTreeMap<i64, Value>,
    /// By leader epoch.
    leaders: BTreeMap<i32, MachineId>,
    holders: Holders,
    /// The highest offset that a `DeleteRecords` request has named, whatever came of it.
    deleted_before: i64,
    /// Of the compacted topic: the last committed record of each key, with its offset; `None` is a tombstone.
    latest: BTreeMap<Key, (i64, Option<Value>)>,
}

pub(crate) struct Truth {
    world: Rc<World>,
    partitions: RefCell<BTreeMap<PartitionId, PartitionTruth>>,
    /// Writers whose values are in one place each, in the order in which they were sent.
    exact: RefCell<BTreeSet<u16>>,
    /// Where the values of these writers were read.
    places: RefCell<BTreeMap<Value, (PartitionId, i64)>>,
    /// How the transactions of some values ended.
    fates: RefCell<BTreeMap<Value, Fate>>,
    /// What committed readers have seen.
    committed: RefCell<BTreeSet<Value>>,
    /// What each group has made of which record, as committed readers see it.
    made: RefCell<BTreeMap<(Group, Source), Value>>,
    /// For which group a writer transforms.
    groups: RefCell<BTreeMap<u16, Group>>,
    /// To where each group has come in the end.
    transformed: RefCell<Vec<(Group, Positions)>>,
    pub(crate) group_offsets: GroupOffsets,
}

/// Transformers of one name, one after the other.
pub(crate) type Group = usize;

impl fmt::Debug for Truth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Truth")
    }
}

impl Truth {
    pub(crate) fn new(world: &Rc<World>) -> Rc<Self> {
        Rc::new(Self {
            world: Rc::clone(world),
            partitions: RefCell::default(),
            exact: RefCell::default(),
            places: RefCell::default(),
            fates: RefCell::default(),
            committed: RefCell::default(),
            made: RefCell::default(),
            groups: RefCell::default(),
            transformed: RefCell::default(),
            group_offsets: GroupOffsets::default(),
        })
    }

    fn with<R>(&self, id: PartitionId, look: impl FnOnce(&mut PartitionTruth) -> R) -> R {
        look(self.partitions.borrow_mut().entry(id).or_default())
    }

    /// A broker has a batch below its high watermark.
    pub(crate) fn committed(&self, broker: MachineId, id: PartitionId, header: &BatchHeader) {
        let batch = Batch {
            next_offset: header.next_offset(),
            leader_epoch: header.partition_leader_epoch,
            crc: header.crc,
        };
        let base = header.base_offset;
        let known = self.with(id, |it| *it.committed.entry(base).or_insert(batch));
        if known != batch {
            let detail =
                format!("{id:?} at {base}: broker {broker} has {batch:?}, others {known:?}");
            self.world.report("CommittedIsEqual", detail);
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

    /// What a consumer of the compacted topic ends up with.
    pub(crate) fn table(&self, id: PartitionId) -> BTreeMap<Key, Value> {
        self.with(id, |partition| {
            let latest = partition.latest.iter();
            let live = latest.filter_map(|(key, (_, value))| Some((*key, (*value)?)));
            live.collect()
        })
    }

    /// A client is about to ask for the deletion of the records before an offset.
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
        partitions.any(|partition| partition.holders.has_damaged())
    }

    /// A broker leads a partition with a log of these offsets.
    pub(crate) fn check_leader_log(&self, broker: i32, id: PartitionId, offsets: &Range<i64>) {
        let lacks_records = self.with(id, |partition| {
            offsets.start > partition.deleted_before
                || partition.holders.lacks_lost_records(broker, offsets.end)
        });
        if lacks_records {
            let detail = format!("{id:?}: broker {broker} leads with the offsets {offsets:?}");
            self.world.report("LeaderHasAll", detail);
        }
    }

    /// Something has changed in who could lead a partition, or in what they have.
    pub(crate) fn change_holders(&self, id: PartitionId, change: impl FnOnce(&mut Holders)) {
        self.with(id, |it| {
            change(&mut it.holders);
            if !it.holders.have_all() {
                let detail = format!("{id:?}: {:?}", it.holders);
                self.world.report("ElectableHaveAll", detail);
            }
        });
    }

    /// The process on a machine takes itself for the leader.
    pub(crate) fn led(&self, machine: MachineId, id: PartitionId, epoch: i32) {
        let known = self.with(id, |it| *it.leaders.entry(epoch).or_insert(machine));
        if known != machine {
            let detail = format!("{id:?}: machines {known} and {machine} lead in epoch {epoch}");
            self.world.report("OneLeaderAnEpoch", detail);
        }
    }

    /// A broker's log ends before what it knew to be committed.
    pub(crate) fn cut(&self, broker: MachineId, id: PartitionId, (end, committed): (i64, i64)) {
        let detail =
            format!("{id:?}: broker {broker} has cut at {end} what was committed to {committed}");
        self.world.report("CommittedIsNeverCut", detail);
    }

    /// A producer was told that its record has this offset.
    pub(crate) fn acknowledged(&self, id: PartitionId, offset: i64, value: Value) {
        self.world.tally.count("records acknowledged");
        let known = self.with(id, |it| {
            it.acknowledged.insert(offset, value);
            it.read.get(&offset).copied()
        });
        if known.is_some_and(|known| known != value) {
            let detail = format!("{id:?} at {offset}: {value:?} was written, {known:?} is read");
            self.world.report("ReadsAgree", detail);
        }
    }

    /// From now on each value of a writer may be in one place only.
    pub(crate) fn expect_exact(&self, writer: u16) {
        self.exact.borrow_mut().insert(writer);
    }

    /// A consumer was given a record.
    pub(crate) fn read(&self, id: PartitionId, offset: i64, value: Value) {
        if self.exact.borrow().contains(&value.writer) {
            let place = *self
                .places
                .borrow_mut()
                .entry(value)
                .or_insert((id, offset));
            if place != (id, offset) {
                let detail = format!("{value:?} is at {place:?} and at {:?}", (id, offset));
                self.world.report("ExactlyOnce", detail);
            }
        }
        let known = self.with(id, |it| *it.read.entry(offset).or_insert(value));
        if known != value {
            let detail =
                format!("{id:?} at {offset}: {known:?} was read before, and now {value:?}");
            self.world.report("ReadsAgree", detail);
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
    pub(crate) fn ended(&self, values: &[Value], fate: Fate) {
        let fates = values.iter().map(|value| (*value, fate));
        self.fates.borrow_mut().extend(fates);
    }

    /// A consumer that reads committed records only was given these.
    pub(crate) fn read_committed(&self, records: &[Got]) {
        self.committed
            .borrow_mut()
            .extend(records.iter().map(|got| got.value));
        for got in records {
            let Some(source) = got.source else {
                continue;
            };
            let group = self.groups.borrow()[&got.value.writer];
            let made = &mut *self.made.borrow_mut();
            let known = *made.entry((group, source)).or_insert(got.value);
            if known != got.value {
                let detail = format!("{source:?} has become {known:?} and {:?}", got.value);
                self.world.report("TransformedOnce", detail);
            }
        }
    }

    /// Committed readers have seen whole transactions, and nothing of aborted ones; every record was transformed.
    pub(crate) fn check_transactions(&self) {
        let (fates, committed) = (self.fates.borrow(), self.committed.borrow());
        let wrong = fates.iter().find(|(value, fate)| match fate {
            Fate::Committed => !committed.contains(value),
            Fate::Aborted => committed.contains(value),
        });
        if let Some((value, fate)) = wrong {
            let detail = format!("{value:?} was {fate:?}, and committed readers see otherwise");
            self.world.report("TransactionsAreWhole", detail);
        }
        for (group, positions) in self.transformed.borrow().iter() {
            for (id, upto) in positions {
                let offsets = self.with(*id, |it| {
                    let read = it.read.range(..upto).map(|(at, _)| *at);
                    Vec::from_iter(read.filter(|offset| *offset >= it.deleted_before))
                });
                let mut sources = offsets.into_iter().map(|offset| Source { id: *id, offset });
                let made = self.made.borrow();
                if let Some(lost) = sources.find(|source| !made.contains_key(&(*group, *source))) {
                    let detail = format!("group {group} has made nothing of {lost:?}");
                    self.world.report("TransformedOnce", detail);
                }
            }
        }
    }

    /// In each partition the values of an exact writer stand in the order in which they were sent.
    pub(crate) fn check_order(&self) {
        for (id, truth) in self.partitions.borrow().iter() {
            let mut last: BTreeMap<u16, u64> = BTreeMap::new();
            let exact = self.exact.borrow();
            for (offset, value) in truth
                .read
                .iter()
                .filter(|(_, it)| exact.contains(&it.writer))
            {
                if last.insert(value.writer, value.number) > Some(value.number) {
                    let detail = format!("{id:?} at {offset}: {value:?} comes behind a later one");
                    self.world.report("ExactlyOnce", detail);
                }
            }
        }
    }

    /// Everything that was acknowledged and not deleted has been read by the end.
    pub(crate) fn check_acknowledged(&self) {
        let partitions = self.partitions.borrow();
        for (id, truth) in partitions.iter() {
            for (offset, value) in truth.acknowledged.range(truth.deleted_before..) {
                let read = truth.read.get(offset);
                if read != Some(value) {
                    let detail =
                        format!("{id:?} at {offset}: {value:?} is gone, {read:?} is there");
                    self.world.report("AcknowledgedSurvives", detail);
                    return;
                }
            }
        }
    }
}
