//! The pacer with simulated disks and producers.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use super::*;

const TICK: Duration = Duration::from_micros(250);
const PAGE: u64 = 4096;
const BATCH: u64 = 16 << 10;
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
}

const VOLUME: Disk = Disk {
    megabytes: 125.0,
    operations: 3_000.0,
    latency: Duration::from_millis(2),
    period: TICK,
    burst: Duration::from_millis(50),
};
const LOCAL: Disk = Disk {
    megabytes: 170.0,
    operations: 34_000.0,
    latency: TICK,
    period: TICK,
    burst: Duration::ZERO,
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
    shards: usize,
    batch_bytes: u64,
    batches_per_second: f64,
    in_flight_max: usize,
    has_background: bool,
}

const FULL_SPEED: Load = Load {
    shards: 4,
    batch_bytes: BATCH,
    batches_per_second: 30_000.0,
    in_flight_max: 320,
    has_background: false,
};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Commit(usize),
    Segment,
    Background,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Write {
    kind: Kind,
    bytes: u64,
    begin: Duration,
    /// When the batches arrived that it makes durable.
    batches: Vec<Duration>,
}

struct Shard {
    pending: Vec<Duration>,
    direct: DirectWrites,
    /// Since when, and until when, the next commit waits.
    wait: Option<(Duration, Duration)>,
    is_committing: bool,
    unflushed: u64,
}

#[derive(Default)]
struct Simulation {
    pacer: DiskPacer,
    now: Duration,
    shards: Vec<Shard>,
    arrivals: f64,
    in_flight: usize,
    queue: VecDeque<Write>,
    /// The bytes and operations that are left of the disk's period.
    credit: (f64, f64),
    started: BinaryHeap<Reverse<(Duration, Write)>>,
    background_due: Duration,
    latencies: Vec<Duration>,
    waited: Duration,
}

/// Of the second half of a run.
#[derive(Debug)]
struct Outcome {
    megabytes: f64,
    background_megabytes: f64,
    p99: Duration,
    status: PacingStatus,
}

impl Simulation {
    fn run(&mut self, disk: Disk, load: Load) -> Outcome {
        const SECONDS: u32 = 20;
        self.shards.resize_with(load.shards, || Shard {
            pending: Vec::new(),
            direct: self.pacer.direct_writes(),
            wait: None,
            is_committing: false,
            unflushed: 0,
        });
        let mut background_before = 0;
        for _half in 0..2 {
            self.latencies.clear();
            background_before = self.pacer.status().background_bytes;
            let end = self.now + Duration::from_secs(SECONDS.into());
            while self.now < end {
                self.now += TICK;
                self.complete();
                self.produce(load);
                (0..load.shards).for_each(|shard| self.commit(shard, load.batch_bytes));
                self.serve(disk);
            }
        }
        self.latencies.sort();
        let (status, batches) = (self.pacer.status(), self.latencies.len());
        let megabytes = |bytes: u64| bytes as f64 / 1e6 / f64::from(SECONDS);
        Outcome {
            megabytes: megabytes(batches as u64 * load.batch_bytes),
            background_megabytes: megabytes(status.background_bytes - background_before),
            p99: self.latencies[batches * 99 / 100],
            status,
        }
    }

    fn produce(&mut self, load: Load) {
        self.arrivals += load.batches_per_second * TICK.as_secs_f64();
        while self.arrivals >= 1.0 {
            self.arrivals -= 1.0;
            if self.in_flight < load.in_flight_max {
                let random =
                    SipHasher13::new_with_keys(self.in_flight as u64, nanos(self.now)).finish();
                self.shards[usize::try_from(random).unwrap() % load.shards]
                    .pending
                    .push(self.now);
                self.in_flight += 1;
                self.pacer.note_producer(0);
            }
        }
        if load.has_background && self.now >= self.background_due {
            self.background_due = Duration::MAX;
            self.submit(Kind::Background, BACKGROUND_BYTES as u64, Vec::new());
        }
    }

    fn commit(&mut self, index: usize, batch_bytes: u64) {
        let (now, shard) = (self.now, &mut self.shards[index]);
        if shard.is_committing || shard.pending.is_empty() {
            return;
        }
        let (since, due) = *shard
            .wait
            .get_or_insert_with(|| (now, self.pacer.next_commit()));
        if now < due {
            return;
        }
        if since < due {
            self.pacer.commit_waited(since, due);
            self.waited += due - since;
        }
        (shard.wait, shard.is_committing) = (None, true);
        let share = self.pacer.direct_share(now);
        let (direct, journaled): (Vec<_>, Vec<_>) = shard
            .pending
            .drain(..)
            .partition(|_| shard.direct.choose(batch_bytes, share));
        let journaled_bytes = journaled.len() as u64 * batch_bytes;
        let flushes = (shard.unflushed + journaled_bytes) / OPERATION_BYTES;
        shard.unflushed = (shard.unflushed + journaled_bytes) % OPERATION_BYTES;
        let bytes = journaled_bytes + direct.len() as u64 * PAGE / 2;
        self.submit(Kind::Commit(index), bytes.next_multiple_of(PAGE), journaled);
        for batch in direct {
            self.submit(Kind::Segment, batch_bytes, vec![batch]);
        }
        (0..flushes).for_each(|_| self.submit(Kind::Segment, OPERATION_BYTES, Vec::new()));
    }

    fn submit(&mut self, kind: Kind, bytes: u64, batches: Vec<Duration>) {
        if kind != Kind::Background {
            self.pacer.submitted(bytes, self.now);
        }
        self.queue.push_back(Write {
            kind,
            bytes,
            begin: self.now,
            batches,
        });
    }

    fn serve(&mut self, disk: Disk) {
        let (bytes, operations) = &mut self.credit;
        let burst = disk.burst.as_secs_f64();
        if nanos(self.now).is_multiple_of(nanos(disk.period)) {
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
            self.started.push(Reverse((self.now + disk.latency, write)));
        }
    }

    fn complete(&mut self) {
        while self
            .started
            .peek()
            .is_some_and(|Reverse((end, _))| *end <= self.now)
        {
            let Reverse((
                end,
                Write {
                    kind,
                    bytes,
                    begin,
                    batches,
                },
            )) = self.started.pop().unwrap();
            match kind {
                Kind::Commit(shard) => self.shards[shard].is_committing = false,
                Kind::Segment => {}
                Kind::Background => {
                    self.background_due = self.pacer.reserve_background(BACKGROUND_BYTES, end);
                    continue;
                }
            }
            self.pacer.completed(Completion {
                bytes,
                is_commit: kind != Kind::Segment,
                begin,
                end,
            });
            self.in_flight -= batches.len();
            self.latencies
                .extend(batches.iter().map(|arrival| end - *arrival));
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
    let status = simulation.pacer.status();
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
            (simulation.waited, outcome.status.direct_share),
            (Duration::ZERO, 0.0)
        );
        simulation.run(disk, FULL_SPEED);
        assert!(simulation.pacer.next_commit() <= simulation.now + COMMIT_WAIT_MAX);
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
