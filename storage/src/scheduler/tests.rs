//! The scheduler with simulated disks and producers. A batch is acknowledged when every replica has written it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use super::*;

const TICK: Duration = Duration::from_micros(250);
const PAGE: u64 = 4096;
const BATCH: u64 = 16 << 10;
const SMALL_BATCH: u64 = 200;
const SMALL_BATCH_INTERVAL: Duration = Duration::from_millis(20);
const BACKGROUND_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Copy)]
struct Disk {
    megabytes: f64,
    operations: f64,
    latency: Duration,
    /// Its limits apply to periods of this length.
    period: Duration,
    /// It saves up what it has not used in this time.
    burst: Duration,
    /// Its broker pauses for up to this long, about five times a second.
    pause_max: Duration,
}

const VOLUME: Disk = Disk {
    megabytes: 125.0,
    operations: 3_000.0,
    latency: Duration::from_millis(2),
    period: TICK,
    burst: Duration::from_millis(50),
    pause_max: Duration::ZERO,
};
const LOCAL: Disk = Disk {
    megabytes: 170.0,
    operations: 34_000.0,
    latency: TICK,
    burst: Duration::ZERO,
    ..VOLUME
};
const FAST: Disk = Disk {
    megabytes: 2_000.0,
    operations: 300_000.0,
    ..LOCAL
};

fn throttled(disk: Disk) -> Disk {
    Disk {
        period: Duration::from_millis(100),
        burst: Duration::ZERO,
        latency: TICK,
        ..disk
    }
}

#[derive(Debug, Clone, Copy)]
struct Load {
    replicas: usize,
    shards: usize,
    batch_bytes: u64,
    batches_per_second: f64,
    in_flight_max: usize,
    has_small_producer: bool,
    has_background: bool,
}

const FULL_SPEED: Load = Load {
    replicas: 1,
    shards: 4,
    batch_bytes: BATCH,
    batches_per_second: 30_000.0,
    in_flight_max: 320,
    has_small_producer: false,
    has_background: false,
};
const BULK: Load = Load {
    batch_bytes: 1 << 20,
    in_flight_max: 100,
    has_small_producer: true,
    ..FULL_SPEED
};

/// When it was sent, a number, and its bytes.
type Batch = (Duration, u64, u64);

#[derive(Debug, Default)]
enum Kind {
    Commit(usize),
    Segment,
    #[default]
    Background,
}

#[derive(Debug, Default)]
struct Write {
    kind: Kind,
    bytes: u64,
    begin: Duration,
    /// The batches that are durable with it.
    batches: Vec<Batch>,
    permit: Option<Permit>,
}

impl Write {
    fn new(kind: Kind, bytes: u64, batches: Vec<Batch>) -> Self {
        Self {
            kind,
            bytes,
            begin: Duration::ZERO,
            batches,
            permit: None,
        }
    }
}

#[derive(Debug, Default, Clone, Copy, PartialEq)]
enum Commit {
    #[default]
    Idle,
    WaitsForDisk(Duration),
    /// Since when, and until when.
    WaitsForSlot(Duration, Duration),
    Gathered,
}

/// It takes the same steps as `store::writes`.
struct Shard {
    pending: Vec<Batch>,
    direct: DirectWrites,
    commit: Commit,
    large_commit: Option<Write>,
    queue: FairQueue<Write>,
    turn: Option<(Permit, Vec<Write>)>,
    unflushed: u64,
}

#[derive(Default)]
struct Broker {
    scheduler: DiskScheduler,
    shards: Vec<Shard>,
    paused_until: Duration,
    queue: VecDeque<Write>,
    /// The bytes and operations that are left of the disk's period.
    credit: (f64, f64),
    started: VecDeque<(Duration, Write)>,
    background_due: Duration,
    waited: Duration,
}

#[derive(Default)]
struct Simulation {
    now: Duration,
    brokers: Vec<Broker>,
    arrivals: f64,
    /// The number of replicas that have yet to write each batch.
    in_flight: BTreeMap<Batch, usize>,
    bytes: u64,
    latencies: BinaryHeap<Reverse<Duration>>,
}

#[derive(Debug)]
struct Outcome {
    megabytes: f64,
    background_megabytes: f64,
    /// Of the small producer, if there is one.
    p50: Duration,
    p99: Duration,
    status: SchedulerStatus,
}

fn random(seed: u64, now: Duration) -> u64 {
    SipHasher13::new_with_keys(seed, nanos(now)).finish()
}

impl Simulation {
    /// Returns the outcome after a warm-up of the same length.
    fn run(&mut self, disk: Disk, load: Load) -> Outcome {
        self.run_for(20, disk, load);
        self.run_for(20, disk, load)
    }

    fn run_for(&mut self, seconds: u32, disk: Disk, load: Load) -> Outcome {
        self.brokers
            .resize_with(load.replicas, || Broker::new(load.shards));
        self.bytes = 0;
        let background_before = self.brokers[0].scheduler.status().background_bytes;
        let end = self.now + Duration::from_secs(seconds.into());
        while self.now < end {
            self.now += TICK;
            self.produce(load);
            for number in 0..load.replicas {
                for batch in self.brokers[number].step(number as u64, self.now, disk, load) {
                    self.written(batch, load);
                }
            }
        }
        let latencies = std::mem::take(&mut self.latencies).into_sorted_vec();
        let status = self.brokers[0].scheduler.status();
        let megabytes = |bytes: u64| bytes as f64 / 1e6 / f64::from(seconds);
        Outcome {
            megabytes: megabytes(self.bytes),
            background_megabytes: megabytes(status.background_bytes - background_before),
            p50: latencies[latencies.len() / 2].0,
            p99: latencies[latencies.len() / 100].0,
            status,
        }
    }

    fn produce(&mut self, load: Load) {
        self.arrivals += load.batches_per_second * TICK.as_secs_f64();
        while self.arrivals >= 1.0 {
            self.arrivals -= 1.0;
            if self.in_flight.len() < load.in_flight_max {
                self.send(load.batch_bytes, load);
            }
        }
        if load.has_small_producer && nanos(self.now).is_multiple_of(nanos(SMALL_BATCH_INTERVAL)) {
            self.send(SMALL_BATCH, load);
        }
    }

    fn send(&mut self, bytes: u64, load: Load) {
        let number = random(self.in_flight.len() as u64, self.now);
        let batch = (self.now, number, bytes);
        self.in_flight.insert(batch, load.replicas);
        let shard = usize::try_from(number).unwrap() % load.shards;
        for broker in &mut self.brokers {
            broker.shards[shard].pending.push(batch);
            broker.scheduler.note_producer(0);
        }
    }

    fn written(&mut self, batch: Batch, load: Load) {
        let replicas = self.in_flight.remove(&batch).unwrap();
        if replicas > 1 {
            self.in_flight.insert(batch, replicas - 1);
            return;
        }
        let (sent, _, bytes) = batch;
        self.bytes += bytes;
        if !load.has_small_producer || bytes == SMALL_BATCH {
            self.latencies.push(Reverse(self.now - sent));
        }
    }
}

impl Broker {
    fn new(shards: usize) -> Self {
        let mut broker = Self::default();
        broker.shards.resize_with(shards, || Shard {
            pending: Vec::new(),
            direct: broker.scheduler.direct_writes(),
            commit: Commit::Idle,
            large_commit: None,
            queue: FairQueue::default(),
            turn: None,
            unflushed: 0,
        });
        broker
    }

    /// Returns the batches that have become durable.
    fn step(&mut self, number: u64, now: Duration, disk: Disk, load: Load) -> Vec<Batch> {
        self.serve(now, disk);
        if now >= self.paused_until && random(number, now).is_multiple_of(800) {
            let percent = u32::try_from(random(!number, now) % 100).unwrap();
            self.paused_until = now + disk.pause_max * percent / 100;
        }
        if now < self.paused_until {
            return Vec::new();
        }
        let durable = self.complete(now);
        self.scheduler.advance(now);
        if load.has_background && now >= self.background_due {
            self.background_due = Duration::MAX;
            let write = Write::new(Kind::Background, BACKGROUND_BYTES as u64, Vec::new());
            self.submit(write, now);
        }
        for shard in 0..load.shards {
            self.commit(shard, now);
            self.dispatch(shard, now);
        }
        durable
    }

    fn commit(&mut self, index: usize, now: Duration) {
        let (scheduler, shard) = (&self.scheduler, &mut self.shards[index]);
        if shard.commit == Commit::Idle && !shard.pending.is_empty() {
            shard.commit = Commit::WaitsForDisk(now);
        }
        if let Commit::WaitsForDisk(since) = shard.commit {
            let has_small = shard.pending.iter().any(|batch| batch.2 < MEDIUM_BYTES_MIN);
            if has_small || shard.turn.is_none() || now >= since + COMMIT_WAIT_MAX {
                scheduler.queue_waited(since, now);
                self.waited += now - since;
                shard.commit = Commit::WaitsForSlot(now, scheduler.operations.reserve(1, now));
            }
        }
        if let Commit::WaitsForSlot(since, due) = shard.commit
            && now >= due
        {
            scheduler.commit_waited(since, now);
            self.waited += now - since;
            shard.commit = Commit::Gathered;
            let mut commit = shard.gather(index, scheduler, now);
            if commit.bytes >= LARGE_COMMIT_BYTES_MIN {
                commit.permit = Some(scheduler.in_flight.take(commit.bytes));
            }
            shard.large_commit = Some(commit);
        }
        let is_due = |commit: &mut Write| commit.permit.as_ref().is_none_or(Permit::is_due);
        if let Some(commit) = shard.large_commit.take_if(is_due) {
            self.submit(commit, now);
        }
    }

    fn dispatch(&mut self, index: usize, now: Duration) {
        loop {
            let (scheduler, shard) = (&self.scheduler, &mut self.shards[index]);
            if shard.turn.is_none() && !shard.queue.is_empty() {
                let (mut writes, mut turn_bytes) = (Vec::new(), 0);
                while let Some((bytes, write)) = shard.queue.pop(turn_bytes) {
                    (scheduler.operations).overdraw(operations_of(write.bytes), now);
                    turn_bytes += bytes;
                    writes.push(write);
                }
                shard.turn = Some((scheduler.in_flight.take(turn_bytes), writes));
            }
            let Some((mut turn, writes)) = shard.turn.take_if(|(turn, _)| turn.is_due()) else {
                return;
            };
            for mut write in writes {
                self.scheduler.queue_waited(write.begin, now);
                write.permit = Some(turn.split_off(write.bytes + WRITE_OVERHEAD_BYTES));
                self.submit(write, now);
            }
        }
    }

    fn submit(&mut self, mut write: Write, now: Duration) {
        write.begin = now;
        self.queue.push_back(write);
    }

    fn serve(&mut self, now: Duration, disk: Disk) {
        let (bytes, operations) = &mut self.credit;
        let burst = disk.burst.as_secs_f64();
        if nanos(now).is_multiple_of(nanos(disk.period)) {
            *bytes = bytes.min(disk.megabytes * 1e6 * burst)
                + disk.megabytes * 1e6 * disk.period.as_secs_f64();
            *operations = operations.min(disk.operations * burst)
                + disk.operations * disk.period.as_secs_f64();
        }
        while let Some(write) = self
            .queue
            .pop_front_if(|_| *bytes > 0.0 && *operations > 0.0)
        {
            *bytes -= write.bytes as f64;
            *operations -= operations_of(write.bytes) as f64;
            self.started.push_back((now + disk.latency, write));
        }
    }

    fn complete(&mut self, now: Duration) -> Vec<Batch> {
        let mut durable = Vec::new();
        while let Some((_, write)) = self.started.pop_front_if(|(end, _)| *end <= now) {
            match write.kind {
                Kind::Commit(shard) => self.shards[shard].commit = Commit::Idle,
                Kind::Segment => {}
                Kind::Background => {
                    self.background_due = self.scheduler.reserve_background(BACKGROUND_BYTES, now);
                    continue;
                }
            }
            self.scheduler.completed(Completion {
                bytes: write.bytes,
                is_commit: matches!(write.kind, Kind::Commit(_)),
                begin: write.begin,
                end: now,
            });
            durable.extend(write.batches);
        }
        durable
    }
}

impl Shard {
    /// Queues the writes of segments, and returns the commit.
    fn gather(&mut self, index: usize, scheduler: &DiskScheduler, now: Duration) -> Write {
        let share = scheduler.direct_share(now);
        let (direct, journaled): (Vec<Batch>, Vec<Batch>) =
            (self.pending.drain(..)).partition(|batch| self.direct.choose(batch.2, share));
        let journaled_bytes: u64 = journaled.iter().map(|batch| batch.2).sum();
        let bytes = journaled_bytes + direct.len() as u64 * PAGE / 2;
        for batch in direct {
            self.queue_pieces(batch.2, Some(batch), scheduler.piece_bytes(), now);
        }
        self.unflushed += journaled_bytes;
        while self.unflushed >= OPERATION_BYTES {
            self.unflushed -= OPERATION_BYTES;
            self.queue_pieces(OPERATION_BYTES, None, OPERATION_BYTES, now);
        }
        Write::new(Kind::Commit(index), bytes.next_multiple_of(PAGE), journaled)
    }

    fn queue_pieces(&mut self, bytes: u64, batch: Option<Batch>, piece_bytes: u64, now: Duration) {
        let mut offset = 0;
        while offset < bytes {
            let piece = piece_bytes.min(bytes - offset);
            let completed = batch.filter(|_| offset + piece == bytes);
            let mut write = Write::new(Kind::Segment, piece, completed.into_iter().collect());
            write.begin = now;
            self.queue.push(offset, piece + WRITE_OVERHEAD_BYTES, write);
            offset += piece;
        }
    }
}

fn run(disk: Disk, load: Load) -> Outcome {
    Simulation::default().run(disk, load)
}

#[test]
fn a_disk_that_is_short_of_bandwidth_gets_each_byte_once() {
    for disk in [
        LOCAL,
        throttled(LOCAL),
        Disk {
            latency: VOLUME.latency,
            ..LOCAL
        },
    ] {
        let outcome = run(disk, FULL_SPEED);
        assert!(
            outcome.megabytes > 0.84 * disk.megabytes,
            "{disk:?} {outcome:?}"
        );
    }
}

/// The journal alone carries half of the bandwidth, and direct writes alone less.
#[test]
fn a_disk_that_is_short_of_both_gets_a_mixture() {
    for disk in [VOLUME, throttled(VOLUME)] {
        let outcome = run(disk, FULL_SPEED);
        assert!(
            outcome.megabytes > 0.57 * disk.megabytes,
            "{disk:?} {outcome:?}"
        );
    }
}

#[test]
fn three_coupled_disks_get_each_byte_once_even_if_their_brokers_pause() {
    let load = Load {
        replicas: 3,
        in_flight_max: 480,
        ..FULL_SPEED
    };
    for (pause_ms, share_min) in [(0, 0.85), (60, 0.7)] {
        let disk = Disk {
            megabytes: 30.0,
            operations: 6_000.0,
            pause_max: Duration::from_millis(pause_ms),
            ..VOLUME
        };
        let outcome = run(disk, load);
        assert!(
            outcome.megabytes > share_min * disk.megabytes && outcome.status.direct_share > 0.7,
            "{disk:?} {outcome:?}"
        );
    }
}

#[test]
fn the_queue_in_front_of_a_small_commit_does_not_grow_with_the_shards() {
    for (replicas, shards) in [(1, 1), (1, 32), (3, 4)] {
        let load = Load {
            replicas,
            shards,
            ..BULK
        };
        let outcome = run(VOLUME, load);
        assert!(
            outcome.megabytes > 0.95 * VOLUME.megabytes && outcome.p50 < 8 * VOLUME.latency,
            "{load:?} {outcome:?}"
        );
    }
}

#[test]
fn bulk_keeps_a_disk_busy_whose_latency_or_bandwidth_changes() {
    let mut simulation = Simulation::default();
    for (megabytes, latency_ms) in [(500.0, 1), (125.0, 1), (500.0, 1), (500.0, 10), (250.0, 1)] {
        let disk = Disk {
            megabytes,
            latency: Duration::from_millis(latency_ms),
            ..VOLUME
        };
        simulation.run_for(8, disk, BULK);
        let outcome = simulation.run_for(2, disk, BULK);
        assert!(
            outcome.megabytes > 0.9 * megabytes && outcome.p50 < 5 * disk.latency + 50 * TICK,
            "{disk:?} {outcome:?}"
        );
    }
}

#[test]
fn the_limit_passes_what_stalled_shards_hold_and_stays_only_after_a_fast_commit() {
    for (commit_ms, stays) in [(1, true), (500, false)] {
        let scheduler = DiskScheduler::default();
        let commit = |begin, milliseconds| {
            scheduler.completed(Completion {
                bytes: PAGE,
                is_commit: true,
                begin,
                end: begin + Duration::from_millis(milliseconds),
            });
        };
        commit(INTERVAL, 1);
        let limit = scheduler.in_flight.limit();
        let _stalled = scheduler.in_flight.take(10 * limit);
        let next = scheduler.in_flight.take(50 * limit);
        let far_behind = scheduler.in_flight.take(1);
        assert!(!next.is_due());
        (3..200).for_each(|intervals| scheduler.advance(INTERVAL * intervals));
        assert!(next.is_due());
        assert!(!far_behind.is_due(), "a hung disk gets a bounded queue");
        commit(INTERVAL * 200, commit_ms);
        assert_eq!(next.is_due(), stays);
    }
}

#[test]
fn a_limit_that_changes_is_followed() {
    let mut simulation = Simulation::default();
    let few_operations = Disk {
        operations: 1_000.0,
        ..LOCAL
    };
    let halved = Disk {
        megabytes: 85.0,
        ..LOCAL
    };
    for (disk, megabytes_min) in [
        (FAST, 485.0),
        (LOCAL, 140.0),
        (few_operations, 70.0),
        (halved, 70.0),
        (FAST, 485.0),
    ] {
        let outcome = simulation.run(disk, FULL_SPEED);
        assert!(outcome.megabytes > megabytes_min, "{disk:?} {outcome:?}");
    }
    let status = simulation.brokers[0].scheduler.status();
    assert_eq!((status.bytes_limit, status.direct_share), (None, 0.0));
}

#[test]
fn small_commits_of_many_shards_do_not_run_into_a_throttle() {
    let load = Load {
        shards: 16,
        batch_bytes: 400,
        batches_per_second: 10_000.0,
        in_flight_max: usize::MAX,
        ..FULL_SPEED
    };
    let outcome = run(throttled(VOLUME), load);
    assert!(outcome.p99 < Duration::from_millis(30), "{outcome:?}");
}

#[test]
fn a_lone_request_never_waits() {
    let lone = Load {
        in_flight_max: 1,
        ..FULL_SPEED
    };
    for disk in [
        FAST,
        VOLUME,
        Disk {
            latency: Duration::from_millis(9),
            ..VOLUME
        },
    ] {
        let mut simulation = Simulation::default();
        let outcome = simulation.run(disk, lone);
        assert_eq!(
            (simulation.brokers[0].waited, outcome.status.direct_share),
            (Duration::ZERO, 0.0)
        );
        simulation.run(disk, FULL_SPEED);
        let operations = &simulation.brokers[0].scheduler.operations;
        assert!(operations.free_from() <= simulation.now + COMMIT_WAIT_MAX);
    }
}

#[test]
fn background_work_takes_what_is_left() {
    let load = Load {
        batches_per_second: 2_000.0,
        has_background: true,
        ..FULL_SPEED
    };
    let outcome = run(throttled(LOCAL), load);
    assert!(outcome.background_megabytes > 60.0, "{outcome:?}");
    assert!(outcome.p99 < Duration::from_millis(25), "{outcome:?}");
}

#[test]
fn background_work_keeps_a_share_of_a_saturated_disk() {
    let outcome = run(
        LOCAL,
        Load {
            has_background: true,
            ..FULL_SPEED
        },
    );
    assert!(
        (15.0..25.0).contains(&outcome.background_megabytes),
        "{outcome:?}"
    );
}

#[test]
fn background_work_keeps_up_with_the_appends_that_cause_it() {
    let saturated = Window {
        slow: 1.0,
        ..Window::default()
    };
    let mut rate = BackgroundRate::default();
    assert!((0..20).all(|_| rate.update(saturated, 0.0, 50e6) >= 50e6));
}
