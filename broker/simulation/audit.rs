//! Reads along on every replica: who leads it, that it keeps what was committed, and each batch as soon as it lies below the
//! high watermark there.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use foldhash::HashMap;
use protocol::records::BatchIter;
use runtime::tasks;

use super::broker::Surroundings;
use super::machine::Machine;
use super::world::MachineId;
use crate::partition::Partition;
use crate::partition::table::PartitionId;
use crate::shard::Shard;

const BYTES_MAX: usize = 1 << 20;

/// A replica that is read along.
struct Watched {
    partition: Weak<Partition>,
    /// Everything before it was committed and compared.
    next: Cell<i64>,
    seen: Cell<Option<Seen>>,
}

/// A replica at one moment.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Seen {
    end: i64,
    durable: i64,
    high_watermark: i64,
    /// The epoch that it leads.
    leads: Option<i32>,
}

/// The replicas of one broker, as far as they are open.
#[derive(Default)]
pub(crate) struct Audit(RefCell<HashMap<PartitionId, Rc<Watched>>>);

impl Audit {
    /// Looks at every partition that a shard has open; asked after every event on its machine.
    pub(crate) fn look(&self, around: &Surroundings, machine: &mut Machine, shard: &Rc<Shard>) {
        let (broker, mut all) = (machine.id, self.0.borrow_mut());
        let mut opened = Vec::new();
        for (id, partition) in shard.partitions.all_open() {
            let is_same = |it: &&Rc<Watched>| std::ptr::eq(it.partition.as_ptr(), &*partition);
            match all.get(&id).filter(is_same) {
                Some(watched) => watched.check(around, broker, (id, &partition)),
                None => opened.push((id, partition)),
            }
        }
        opened.sort_by_key(|(id, _)| *id);
        for (id, partition) in opened {
            let watched = Rc::new(Watched {
                partition: Rc::downgrade(&partition),
                next: Cell::new(partition.log().start_offset()),
                seen: Cell::default(),
            });
            watched.check(around, broker, (id, &partition));
            all.insert(id, Rc::clone(&watched));
            let reading = watched.read_along(around.clone(), broker, Rc::clone(shard), id);
            machine.run(|| tasks::spawn(reading).detach());
        }
    }
}

impl Watched {
    fn check(&self, around: &Surroundings, broker: MachineId, at: (PartitionId, &Partition)) {
        let (id, partition) = at;
        let end = partition.log().end_offset();
        let seen = Seen {
            end,
            durable: partition.log().durable().get(),
            high_watermark: partition.high_watermark().get(),
            leads: partition.is_led_here().then(|| partition.leader_epoch()),
        };
        let before = self.seen.replace(Some(seen));
        if before == Some(seen) {
            return;
        }
        if let Some(epoch) = seen.leads {
            around.truth.led(broker, id, epoch);
        }
        around.truth.change_holders(id, |holders| {
            holders.note(broker.into(), seen.durable, seen.high_watermark);
        });
        if before.is_some_and(|before| before.end > end) {
            around.world.tally.count("replicas cut");
        }
        if end < self.next.get() {
            let next = self.next.replace(end);
            around.truth.cut(broker, id, (end, next));
        }
    }

    async fn read_along(
        self: Rc<Self>,
        around: Surroundings,
        broker: MachineId,
        shard: Rc<Shard>,
        id: PartitionId,
    ) {
        let Some(partition) = self.partition.upgrade() else {
            return;
        };
        let log = partition.log();
        loop {
            let next = self.next.get();
            if log.high_watermark().wait_for(next + 1).await.is_err() {
                return;
            }
            let upto = log.high_watermark().get();
            let Ok(slice) = log.read(next, BYTES_MAX, upto, true).await else {
                // records before it were deleted, or the log is closed
                if log.start_offset() <= next {
                    return;
                }
                self.next.set(log.start_offset());
                continue;
            };
            let bytes = slice.to_vec(&shard.ring, &shard.pool).await.unwrap();
            for (_, header, _) in BatchIter::new(&bytes) {
                around.truth.committed(broker, id, &header);
                self.next.set(self.next.get().max(header.next_offset()));
            }
        }
    }
}
