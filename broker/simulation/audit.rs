//! Audits every replica: its leadership, that it never truncates committed records, and each batch as soon as it is below
//! the high watermark.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use protocol::records::{BatchHeader, BatchIter, RecordIter, records_of};
use runtime::tasks;
use storage::log::Log;

use super::broker::Environment;
use super::clients::consumer::Positions;
use super::clients::values::{Key, Value};
use super::electable::ElectableReplicas;
use super::liveness::Progress;
use super::machine::Machine;
use super::plan::{OUTPUT, RELAXED, TABLE};
use super::world::MachineId;
use crate::partition::Partition;
use crate::shard::Shard;

const BYTES_MAX: usize = 1 << 20;
/// A fetch response that was accepted earlier may still be appended, in several steps.
const LATE_APPENDS_MAX: u32 = 3;
/// How often the corrupt replica is read again until it has healed.
const HEALING_POLL: Duration = Duration::from_millis(500);

/// A replica that is being audited.
struct AuditedReplica {
    env: Environment,
    broker: MachineId,
    id: PartitionId,
    partition: Weak<Partition>,
    /// Everything before it was committed and compared.
    next: Cell<i64>,
    state: Cell<Option<ReplicaState>>,
    /// How often it has grown since its disk fell below the reserve.
    appends_below_reserve: Cell<u32>,
}

/// A replica at one moment.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ReplicaState {
    start: i64,
    end: i64,
    durable: i64,
    high_watermark: i64,
    compacted_below: i64,
    /// The epoch that it leads.
    leading_in: Option<i32>,
}

/// The replicas of one process, as far as they are open.
pub(crate) struct Audit {
    env: Environment,
    broker: MachineId,
    audited: RefCell<HashMap<PartitionId, Rc<AuditedReplica>>>,
    /// The shard on which each partition was last open.
    owners: RefCell<HashMap<PartitionId, usize>>,
    /// Of the clean shutdown before this process, for the replicas that have not been opened yet.
    high_watermarks: RefCell<Positions>,
}

impl Audit {
    pub(crate) fn new(broker: MachineId, env: &Environment) -> Self {
        Self {
            env: env.clone(),
            broker,
            audited: RefCell::default(),
            owners: RefCell::default(),
            high_watermarks: RefCell::default(),
        }
    }

    pub(crate) fn expect_high_watermarks(&self, high_watermarks: Positions) {
        self.high_watermarks.replace(high_watermarks);
    }

    /// For a partition that has just been opened. A replica that has moved continues where its former shard closed it.
    fn check_owner(&self, shard: usize, partition: &Partition, former: Option<&AuditedReplica>) {
        let (id, world) = (partition.log().id().partition_id(), &self.env.world);
        let before = self.owners.borrow_mut().insert(id, shard).unwrap_or(shard);
        let Some(former) = former.filter(|_| before != shard) else {
            return;
        };
        let detail = format!(
            "{id:?}: shards {before} and {shard} of broker {}",
            self.broker
        );
        let is_open = (former.partition.upgrade()).is_some_and(|it| !it.log().is_deleted());
        if is_open || self.env.tuning.shard_moves_interval.is_none() {
            return world.report("OneOwnerPerReplica", detail);
        }
        world.coverage.count("replicas moved between shards");
        let leading_in = partition.is_led_here().then(|| partition.leader_epoch());
        if let Some(state) = former.state.get()
            && leading_in.is_some()
            && leading_in == state.leading_in
        {
            world.coverage.count("leaders moved between shards");
            let high_watermark = partition.high_watermark().get();
            if high_watermark < state.high_watermark || partition.log().end_offset() < state.end {
                world.report("MovedLeaderContinues", detail);
            }
        }
    }

    /// For a log that has just been opened. One that is shorter than before belongs to a replica that was moved away and back.
    fn check_high_watermark(&self, id: PartitionId, log: &Log) {
        let (broker, now) = (self.broker, log.high_watermark().get());
        if let Some(before) = self.high_watermarks.borrow_mut().remove(&id)
            && now < before
            && before <= log.end_offset()
        {
            let detail = format!("{id:?}: broker {broker} had {before} and starts with {now}");
            self.env.world.report("HighWatermarkSurvives", detail);
        }
    }

    /// `former` is the replica of the same partition that this process had open before.
    fn count_opening(&self, shard: &Shard, partition: &Partition, former: Option<&AuditedReplica>) {
        let log = partition.log();
        let coverage = &self.env.world.coverage;
        if shard.replication.removals.contains(log.id().partition_id()) {
            coverage.count("replicas that opened after their reassignment");
        }
        let had_records = former.is_some_and(|former| former.next.get() > 0);
        if had_records && log.end_offset() == 0 {
            coverage.count("replicas that came back empty");
        }
    }

    /// Checks every partition that a shard has open; called after every event on its machine. What a replaced process has
    /// does not count as the broker's.
    pub(crate) fn check_shard(&self, machine: &mut Machine, shard: &Rc<Shard>, is_replaced: bool) {
        for (id, partition) in shard.partitions.all_open() {
            let audited = self.watch(machine, shard, id, &partition);
            audited.check(machine.id, &partition, is_replaced);
        }
    }

    fn watch(
        &self,
        machine: &mut Machine,
        shard: &Rc<Shard>,
        id: PartitionId,
        partition: &Rc<Partition>,
    ) -> Rc<AuditedReplica> {
        let mut all = self.audited.borrow_mut();
        if let Some(audited) = all.get(&id)
            && std::ptr::eq(audited.partition.as_ptr(), &**partition)
        {
            return Rc::clone(audited);
        }
        self.check_owner(shard.index, partition, all.get(&id).map(Rc::as_ref));
        self.check_high_watermark(id, partition.log());
        self.count_opening(shard, partition, all.get(&id).map(Rc::as_ref));
        let audited = Rc::new(AuditedReplica {
            env: self.env.clone(),
            broker: self.broker,
            id,
            partition: Rc::downgrade(partition),
            next: Cell::new(partition.log().start_offset()),
            state: Cell::default(),
            appends_below_reserve: Cell::default(),
        });
        all.insert(id, Rc::clone(&audited));
        let reading =
            Rc::clone(&audited).verify_committed(Rc::clone(shard), Rc::clone(partition.log()));
        machine.run(|| tasks::spawn(reading).detach());
        audited
    }

    /// Starts a task that compares a replica of the compacted topic with the last committed record of each key.
    pub(crate) fn check_table(
        &self,
        (shard, partition): (Rc<Shard>, Rc<Partition>),
        progress: Rc<Progress>,
    ) {
        let (env, broker) = (self.env.clone(), self.broker);
        progress.wait_for(format!("the table of broker {broker}"));
        let check = async move {
            let log = partition.log();
            let (mut next, mut table) = (log.start_offset(), BTreeMap::new());
            while next < log.high_watermark().get() {
                let Some((bytes, end)) = read_committed(&shard, log, next).await else {
                    return;
                };
                for (_, header, batch) in BatchIter::new(&bytes) {
                    for (_, key, value) in keyed_records(&header, batch) {
                        match value {
                            Some(value) => table.insert(key, value),
                            None => table.remove(&key),
                        };
                    }
                }
                next = end;
            }
            let expected = env.checker.table(log.id().partition_id());
            if table != expected {
                let detail = format!("broker {broker} has {table:?} instead of {expected:?}");
                env.world.report("CompactedKeepsLatest", detail);
            }
            progress.finish();
        };
        tasks::spawn(check).detach();
    }
}

/// The batches from an offset below the high watermark on, and the offset after them. `None`: they cannot be read.
async fn read_committed(shard: &Shard, log: &Rc<Log>, offset: i64) -> Option<(Vec<u8>, i64)> {
    let upto = log.high_watermark().get();
    let slice = log.read(offset, BYTES_MAX, upto, true).await.ok()?;
    let bytes = slice.to_vec(&shard.ring, &shard.pool).await.ok()?;
    let last = BatchIter::new(&bytes).last();
    let end = last.map_or(upto, |(_, header, _)| header.next_offset());
    Some((bytes, end))
}

/// The offset, key and value of each record in a batch of the compacted topic.
fn keyed_records(header: &BatchHeader, batch: &[u8]) -> Vec<(i64, Key, Option<Value>)> {
    let payload = records_of(batch, header, BYTES_MAX).unwrap();
    let records = RecordIter::new(&payload).map(|record| {
        let record = record.unwrap();
        let offset = header.base_offset + i64::from(record.offset_delta);
        let key = Key::from_be_bytes(record.key.unwrap().try_into().unwrap());
        (offset, key, record.value.map(Value::from_bytes))
    });
    records.collect()
}

impl AuditedReplica {
    fn check(&self, machine: MachineId, partition: &Partition, is_replaced: bool) {
        let (id, broker, checker) = (self.id, i32::from(self.broker), &self.env.checker);
        let end = partition.log().end_offset();
        let state = ReplicaState {
            start: partition.log().start_offset(),
            end,
            durable: partition.log().durable().get(),
            high_watermark: partition.high_watermark().get(),
            compacted_below: partition.log().compacted_below(),
            leading_in: partition.is_led_here().then(|| partition.leader_epoch()),
        };
        let before = self.state.replace(Some(state));
        if before == Some(state) {
            return;
        }
        if let Some(epoch) = state.leading_in {
            checker.record_leader(machine, id, epoch);
        }
        if is_replaced {
            return;
        }
        if let Some(epoch) = state.leading_in {
            checker.check_leader_log(broker, id, epoch, &(state.start..end));
        }
        if before.is_some_and(|before| before.end.max(state.start) < end) {
            self.check_reserve(partition.log());
        }
        checker.record_compaction(id, state.compacted_below);
        checker.update_electable(id, |electable| {
            electable.record_offsets(broker, state.durable, state.high_watermark);
        });
        if let Some(before) = before {
            self.count_removals(before, state);
        }
        if end < self.next.get() {
            let next = self.next.replace(end);
            // a follower that may have missed tombstones replicates a compacted topic again
            let topic = &*partition.log().id().topic;
            let is_compacted = topic == TABLE || topic.starts_with("__");
            let starts_over = is_compacted && end <= state.start;
            // a leader that was copied after a compaction lacks the epochs that have no record left, as in Kafka
            let is_superseded = topic == TABLE && checker.is_superseded(id, &(end..next));
            if next > checker.deleted_before(id) && !starts_over && !is_superseded {
                checker.report_truncation(self.broker, id, (end, next));
            }
        }
    }

    fn count_removals(&self, before: ReplicaState, after: ReplicaState) {
        let coverage = &self.env.world.coverage;
        if after.end < before.end {
            coverage.count("replicas truncated");
        }
        if before.high_watermark < before.end.min(after.start) {
            coverage.count("uncommitted records below a new log start offset");
        }
    }

    /// For a log that has grown. Transaction markers and the recovery of a relaxed topic may use the reserve.
    fn check_reserve(&self, log: &Log) {
        let is_forbidden = log.lacks_space() && ![OUTPUT, RELAXED].contains(&&*log.id().topic);
        let appends = &self.appends_below_reserve;
        appends.update(|count| if is_forbidden { count + 1 } else { 0 });
        if appends.get() > LATE_APPENDS_MAX {
            let detail = format!("{} grows on broker {}", log.id(), self.broker);
            self.env.world.report("ReserveStaysFree", detail);
        }
    }

    async fn verify_committed(self: Rc<Self>, shard: Rc<Shard>, log: Rc<Log>) {
        let mut verified = 0;
        loop {
            let next = self.next.get();
            if log.high_watermark().wait_for(next + 1).await.is_err() {
                return;
            }
            let Some((bytes, end)) = read_committed(&shard, &log, next).await else {
                if log.start_offset() > next {
                    self.next.set(log.start_offset());
                } else if self.env.checker.was_corrupted(self.broker, self.id) && !log.has_failed()
                {
                    tasks::sleep(HEALING_POLL).await;
                } else {
                    return; // the log is closed, or its disk has failed
                }
                continue;
            };
            for (_, header, batch) in BatchIter::new(&bytes) {
                if &*log.id().topic == TABLE {
                    self.compare_records(&header, batch);
                } else {
                    self.compare_batch(&header, verified);
                }
                verified = header.next_offset();
            }
            self.next.set(self.next.get().max(end));
            let note =
                |electable: &mut ElectableReplicas| electable.verified(self.broker.into(), end);
            self.env.checker.update_electable(self.id, note);
        }
    }

    /// Compaction rewrites batches, so only their records can be compared.
    fn compare_records(&self, header: &BatchHeader, batch: &[u8]) {
        if header.records_count <= header.last_offset_delta {
            self.env.world.coverage.count("compacted batches read");
        }
        for (offset, key, value) in keyed_records(header, batch) {
            self.env.checker.committed_key(self.id, offset, key, value);
        }
    }

    /// `previous_end` is where the batch before it ends in this replica.
    fn compare_batch(&self, header: &BatchHeader, previous_end: i64) {
        let (id, broker, checker) = (self.id, self.broker, &self.env.checker);
        let base = header.base_offset;
        if base > previous_end.max(checker.deleted_before(id)) {
            let detail = format!("{id:?}: broker {broker} lacks {previous_end}..{base}");
            checker.report_loss(id, "CommittedHasNoHole", detail);
        }
        checker.committed(broker, id, header);
    }
}
