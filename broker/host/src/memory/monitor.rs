//! The thread that samples the memory of the process, and publishes the pressure and each shard's share of the tail.
//! Shell.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64, AtomicUsize};
use std::time::Duration;

use super::rules::{Budgets, Pressure, Rules, Usage, shares};
use super::system::{self, Gauges};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const SAMPLES_PER_RELEASE: u64 = 10;
const SAMPLES_PER_WARNING: u64 = 600;

static PRESSURE: AtomicU8 = AtomicU8::new(Pressure::None as u8);
static RESIDENT_BYTES: AtomicU64 = AtomicU64::new(0);
static SOCKET_BYTES: AtomicUsize = AtomicUsize::new(0);
static SOCKET_ROOM: AtomicUsize = AtomicUsize::new(usize::MAX);
static SHARDS: OnceLock<Vec<Slot>> = OnceLock::new();

/// A shard's part of [`Usage`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShardUsage {
    pub tail: usize,
    pub unwritten: usize,
    pub buffers: usize,
    pub idle: usize,
}

#[derive(Default)]
struct Slot {
    tail: AtomicU64,
    unwritten: AtomicU64,
    buffers: AtomicU64,
    idle: AtomicU64,
    share: AtomicU64,
}

/// The current pressure. It is written only when it changes, so every request may read it.
#[inline]
pub fn pressure() -> Pressure {
    [Pressure::None, Pressure::High, Pressure::Critical][usize::from(PRESSURE.load(Relaxed))]
}

/// Records a shard's usage, and returns the bytes that its tails may hold.
pub fn report(shard: usize, usage: ShardUsage) -> u64 {
    slots().get(shard).map_or(0, |slot| {
        slot.tail.store(usage.tail as u64, Relaxed);
        slot.unwritten.store(usage.unwritten as u64, Relaxed);
        slot.buffers.store(usage.buffers as u64, Relaxed);
        slot.idle.store(usage.idle as u64, Relaxed);
        slot.share.load(Relaxed)
    })
}

/// The socket buffers of the cgroup, or else of the machine. They include those of other processes.
pub fn system_socket_bytes() -> usize {
    SOCKET_BYTES.load(Relaxed)
}

/// The most that socket buffers may take before a cgroup that is charged for them is close to an out-of-memory kill.
pub fn socket_room() -> usize {
    SOCKET_ROOM.load(Relaxed)
}

/// The usage as it was last sampled and reported.
pub fn usage() -> Usage {
    let sum = |of: fn(&Slot) -> &AtomicU64| slots().iter().map(|slot| of(slot).load(Relaxed)).sum();
    let resident = RESIDENT_BYTES.load(Relaxed);
    Usage {
        resident,
        // An allocation is not resident until it is used.
        heap: runtime::heap::live_bytes().min(resident),
        tail: sum(|slot| &slot.tail),
        unwritten: sum(|slot| &slot.unwritten),
        buffers: sum(|slot| &slot.buffers),
        idle: sum(|slot| &slot.idle),
    }
}

/// Starts the thread, which runs until the process ends.
///
/// # Errors
/// The thread cannot be started.
pub fn start(
    budgets: Budgets,
    shards: u32,
    after_sample: impl Fn() + Send + 'static,
) -> io::Result<()> {
    if let Some(system_bytes) = system::bytes().filter(|bytes| *bytes < budgets.limit) {
        tracing::warn!(
            limit_bytes = budgets.limit,
            system_bytes,
            "millrace.memory.bytes exceeds the memory of the machine or cgroup; lower it"
        );
    }
    if budgets.idle_max > budgets.limit / 2 {
        tracing::warn!(
            tail_bytes = budgets.idle_max,
            limit_bytes = budgets.limit,
            "millrace.tail.bytes and its idle buffers may exceed millrace.memory.bytes; lower it to half of that or less"
        );
    }
    SHARDS.get_or_init(|| (0..shards).map(|_| Slot::default()).collect());
    let gauges = Gauges::open();
    let thread = std::thread::Builder::new().name("memory".into());
    thread
        .spawn(move || run(budgets, &gauges, &after_sample))
        .map(drop)
}

fn slots() -> &'static [Slot] {
    SHARDS.get().map_or(&[], Vec::as_slice)
}

fn run(budgets: Budgets, gauges: &Gauges, after_sample: &dyn Fn()) {
    let mut rules = Rules::new(budgets);
    for sample in 0..u64::MAX {
        let resident = gauges.resident_bytes();
        RESIDENT_BYTES.store(resident.unwrap_or_else(runtime::heap::live_bytes), Relaxed);
        let system = gauges.sample();
        let to_usize = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
        SOCKET_BYTES.store(to_usize(system.socket_bytes), Relaxed);
        SOCKET_ROOM.store(to_usize(system.socket_room), Relaxed);
        after_sample();
        let (usage, spare) = (usage(), system.spare_bytes);
        let level = rules.sample(&usage);
        if level != pressure() {
            PRESSURE.store(level as u8, Relaxed);
            log(level, &usage, budgets.limit);
        } else if level == Pressure::Critical && sample.is_multiple_of(SAMPLES_PER_WARNING) {
            log(level, &usage, budgets.limit);
        }
        let held: Vec<_> = slots().iter().map(|slot| slot.tail.load(Relaxed)).collect();
        let shares = shares(rules.tail_bytes(&usage, spare), &held);
        for (slot, share) in slots().iter().zip(shares) {
            slot.share.store(share, Relaxed);
        }
        if sample.is_multiple_of(SAMPLES_PER_RELEASE) && rules.should_release(&usage, spare) {
            system::release_freed();
        }
        #[expect(clippy::disallowed_methods, reason = "this thread has no tasks")]
        std::thread::sleep(SAMPLE_INTERVAL);
    }
}

fn log(level: Pressure, usage: &Usage, limit_bytes: u64) {
    let (resident_bytes, heap_bytes) = (usage.resident, usage.heap);
    match level {
        Pressure::None => tracing::info!(resident_bytes, heap_bytes, "memory pressure has ended"),
        Pressure::High => tracing::info!(
            resident_bytes,
            heap_bytes,
            limit_bytes,
            "memory pressure is high: caches and responses are reduced"
        ),
        Pressure::Critical => tracing::warn!(
            resident_bytes,
            heap_bytes,
            limit_bytes,
            "memory pressure is critical: new partitions, groups, members of large groups, offsets and transactional ids are refused; \
             delete unused topics or groups, or raise millrace.memory.bytes"
        ),
    }
}
