//! Reports a shard's memory to `host::memory`, and fits its tails and its pool into the share that it gets. Shell.
//!
//! Evenly loaded partitions take their next blocks together, and the page faults for all of them would stop the shard for
//! tens of milliseconds. So some memory is touched ahead, a chunk at a time.

use std::rc::Rc;
use std::time::Duration;

use host::memory::{self, Pressure, ShardUsage};
use runtime::{clock, tasks};

use crate::shard::Shard;

const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// Under pressure, the pool keeps its usual idle memory divided by this.
const PRESSURE_IDLE_DIVISOR: usize = 4;
/// The memory that is touched ahead: the next blocks of 128 partitions.
const AHEAD_BYTES_MAX: usize = 32 << 20;

pub(super) async fn run(shard: Rc<Shard>) {
    let idle_max = shard.settings.per_shard(shard.settings.limits.tail_bytes);
    let (mut previous, mut tail_peak) = (ShardUsage::default(), 0);
    loop {
        let usage = usage_of(&shard);
        let share = memory::report(shard.index, usage);
        tail_peak = usage.tail.max(tail_peak).min(to_usize(share));
        if memory::pressure() == Pressure::None {
            // New pages are expensive, so the memory of deleted records is kept for the next ones.
            shard.pool.set_limits(idle_max, tail_peak + idle_max);
        } else {
            shard.pool.set_limits(idle_max / PRESSURE_IDLE_DIVISOR, 0);
        }
        divide(&shard, share);
        while shard.pool.trim() || shard.disks.stores().any(|store| store.trim_tails()) {
            memory::report(shard.index, usage_of(&shard));
            tasks::yield_now().await;
        }
        // A tail's next block is half as large as what it holds.
        let ahead = (usage.tail / 2).min(AHEAD_BYTES_MAX);
        if memory::pressure() == Pressure::None && shard.pool.lacks_chunks(ahead) {
            prefault(&shard).await;
            continue;
        }
        let is_idle = std::mem::replace(&mut previous, usage) == usage;
        tasks::sleep(if is_idle {
            IDLE_INTERVAL
        } else {
            BUSY_INTERVAL
        })
        .await;
    }
}

/// Touches one chunk, and leaves as much time to the requests.
async fn prefault(shard: &Shard) {
    // The writes and responses of this turn must not wait for the page faults.
    tasks::turn_end().await;
    shard.ring.submit();
    let begin = clock::monotonic();
    shard.pool.prefault();
    let end = clock::monotonic();
    tasks::sleep_until(end + (end - begin).min(BUSY_INTERVAL)).await;
}

fn usage_of(shard: &Shard) -> ShardUsage {
    let stores = || shard.disks.stores();
    let tail = stores().map(|store| store.tail_bytes()).sum();
    let idle = shard.pool.idle_bytes();
    ShardUsage {
        tail,
        unwritten: stores().map(|store| store.unwritten_bytes()).sum(),
        buffers: shard.pool.allocated_bytes().saturating_sub(tail + idle),
        idle,
    }
}

/// Divides the shard's share among its log directories.
fn divide(shard: &Shard, share: u64) {
    let stores = || shard.disks.stores();
    let held: Vec<_> = stores().map(|store| store.tail_bytes() as u64).collect();
    for (store, share) in stores().zip(memory::shares(share, &held)) {
        store.set_tail_share(to_usize(share), shard.settings.limits.tail_fills_share);
    }
}

fn to_usize(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}
