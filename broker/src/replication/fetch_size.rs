//! How many bytes a follower requests in a fetch. Pure.
//!
//! A fetcher may have a certain number of bytes on their way to its disk. Unless the limits are configured, that number
//! grows with a backlog. Every fetcher may have the base size, and what it takes beyond that comes out of one budget of
//! its shard. With pipelining the bytes arrive in several responses, so that other partitions do not wait for a large one.
//! Otherwise they are one response, which the partitions with a backlog share evenly.
//!
//! A follower sends a request only after a response or a write, so that often just two are in flight. A pipelined response
//! therefore also grows for as long as a round takes little more than a round trip, which shows that the link is idle.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use config::replication::ReplicationSettings;
use protocol::partition_id::PartitionId;

use crate::replication::FETCHES_IN_FLIGHT_MAX;

/// A fetch requests at most this many times the bytes of the previous response.
const GROWTH_FACTOR: usize = 8;
/// The largest response, as a multiple of the base size.
const BASE_FACTOR_MAX: usize = 32;
/// On a slow network or disk a backlog gets only what takes about this long. The produces to all other partitions of
/// the fetcher wait for each round.
const ROUND_TIME_MAX: Duration = Duration::from_millis(250);
/// With pipelining on a long link, the bytes of this many round trips may be on their way, even if that takes longer.
const ROUND_TRIPS_UNWRITTEN: u32 = 3;
/// So may those of this many writes on a disk with a high latency: a record waits for one, takes one, and needs a commit.
const WRITES_UNWRITTEN: usize = 4;
/// With pipelining, small responses come between the large ones. They count only after this time without a large one.
const GROWTH_KEPT_FOR: Duration = Duration::from_secs(1);
/// A partition that gets no records for this long has no backlog.
const BACKLOG_EXPIRY: Duration = Duration::from_secs(30);

/// What the fetchers of a shard have taken from its budget.
#[derive(Debug, Default)]
pub(super) struct FetchMemory {
    taken: Cell<usize>,
    grants: Cell<usize>,
}

/// A part of the budget, released on drop.
#[derive(Debug)]
pub(super) struct Grant {
    memory: Rc<FetchMemory>,
    bytes: usize,
}

impl FetchMemory {
    /// Never waits: a silent leader or a hung disk must not stop the other fetchers. An empty grant counts too, so
    /// that the others leave room for its fetcher in their next round.
    fn grant(self: &Rc<Self>, wanted: usize, budget: usize) -> Grant {
        self.grants.update(|grants| grants + 1);
        let free = budget.saturating_sub(self.taken.get());
        let bytes = wanted.min(free).min(budget / self.grants.get());
        self.taken.update(|taken| taken + bytes);
        Grant {
            memory: Rc::clone(self),
            bytes,
        }
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        self.memory.grants.update(|grants| grants - 1);
        self.memory.taken.update(|taken| taken - self.bytes);
    }
}

/// The bytes of a shard's late updates, by log directory. The fetchers no longer wait for such an update, so the limits of
/// their fetches do not count it.
#[derive(Debug, Default)]
pub(super) struct LateBytes(BTreeMap<usize, LateInDirectory>);

#[derive(Debug, Default)]
struct LateInDirectory {
    bytes: usize,
    is_full: bool,
}

impl LateBytes {
    pub(super) fn add(&mut self, directory: usize, bytes: usize, bytes_max: usize) {
        let late = self.0.entry(directory).or_default();
        late.bytes += bytes;
        late.is_full |= late.bytes > bytes_max;
    }

    /// A directory stays full until half of its limit is free, so that its partitions do not rejoin after every write.
    pub(super) fn remove(&mut self, directory: usize, bytes: usize, bytes_max: usize) {
        let late = self.0.entry(directory).or_default();
        assert!(bytes <= late.bytes, "only late bytes are removed");
        late.bytes -= bytes;
        late.is_full &= late.bytes > bytes_max / 2;
    }

    pub(super) fn is_full(&self, directory: usize) -> bool {
        self.0.get(&directory).is_some_and(|late| late.is_full)
    }
}

/// The limits of the fetches on one connection.
#[derive(Debug)]
pub(super) struct FetchSize {
    adapts: bool,
    is_pipelined: bool,
    partition_base: usize,
    response_base: usize,
    /// `replica.fetch.response.max.bytes`. Many partitions may get this much together, even if slow or throttled.
    response_usual: usize,
    /// What the next request adds to the base size, if the budget allows.
    extra_wanted: usize,
    /// What can be transferred and written in the time that a round may take, at the speed of the last round.
    bytes_in_time: usize,
    /// The shortest response time since the backlog began.
    round_trip: Duration,
    /// See [`Round::long_link_bytes`].
    long_link_bytes: usize,
    /// When the last round ended that lets the next one grow.
    grown_at: Duration,
    /// The memory for the responses in flight.
    grant: Option<Rc<Grant>>,
    /// The partitions with a backlog, and when each last received records.
    backlogged: BTreeMap<PartitionId, Duration>,
}

/// A response that has been applied.
#[derive(Debug, Clone, Copy)]
pub(super) struct Round {
    /// Of its records, and of those that were probably on their way behind it.
    pub(super) bytes: usize,
    /// From its request until it arrived.
    pub(super) response_time: Duration,
    /// From its request until it was written.
    pub(super) time: Duration,
    /// What keeps a log directory with a high latency busy. It is zero if there is none.
    pub(super) slow_disk_bytes: usize,
    /// Some of its records may be subject to a replication throttle.
    pub(super) is_throttled: bool,
}

/// The bytes that take `time`, if `bytes` take `measured`.
fn scale(bytes: usize, time: Duration, measured: Duration) -> usize {
    let scaled = bytes as u128 * time.as_micros() / measured.as_micros().max(1);
    usize::try_from(scaled).unwrap_or(usize::MAX)
}

impl Round {
    /// The size that a response should have to use a long link: the bytes of one round trip, less the share of this
    /// round that went into transfer, queues and writing. On a slow link or disk that leaves less than the base size.
    fn long_link_bytes(self, round_trip: Duration) -> usize {
        let in_round_trip = scale(self.bytes, round_trip, self.time);
        scale(in_round_trip, round_trip, self.time)
    }
}

impl FetchSize {
    pub(super) fn new(settings: &ReplicationSettings) -> Self {
        let size = |bytes: i32| usize::try_from(bytes).unwrap_or(0);
        let response_usual = size(settings.response_bytes_max);
        let mut bases = (size(settings.fetch_bytes_max), response_usual);
        if settings.adapts_fetch_size {
            let base = bases.0.min(bases.1);
            bases = (base, base);
        }
        Self {
            adapts: settings.adapts_fetch_size,
            is_pipelined: false,
            partition_base: bases.0,
            response_base: bases.1,
            response_usual,
            extra_wanted: 0,
            bytes_in_time: 0,
            round_trip: Duration::MAX,
            long_link_bytes: 0,
            grown_at: Duration::ZERO,
            grant: None,
            backlogged: BTreeMap::new(),
        }
    }

    /// Takes the memory for the next response out of the shard's `budget`.
    pub(super) fn begin_round(
        &mut self,
        memory: &Rc<FetchMemory>,
        budget: usize,
        is_pipelined: bool,
    ) {
        self.is_pipelined = is_pipelined;
        self.grant = None;
        if self.extra_wanted > 0 {
            self.grant = Some(Rc::new(memory.grant(self.extra_wanted, budget)));
        }
    }

    /// The memory of this round, to be held as long as a part of its response. With pipelining, all rounds share one.
    pub(super) fn grant(&self) -> Option<Rc<Grant>> {
        self.grant.clone().filter(|_| !self.is_pipelined)
    }

    pub(super) fn unwritten_bytes_max(&self) -> usize {
        self.response_base + self.grant.as_ref().map_or(0, |grant| grant.bytes)
    }

    pub(super) fn response_bytes_max(&self) -> usize {
        let unwritten = self.unwritten_bytes_max();
        if !self.is_pipelined {
            return unwritten;
        }
        // One response is transferred while another is written.
        let on_long_link = self
            .long_link_bytes
            .min(unwritten / 2)
            .min(self.response_usual);
        (unwritten / FETCHES_IN_FLIGHT_MAX)
            .max(on_long_link)
            .max(self.response_base)
    }

    pub(super) fn partition_bytes_max(&self, id: PartitionId) -> usize {
        if !self.backlogged.contains_key(&id) {
            return self.partition_base;
        }
        let share = self.response_bytes_max().min(self.bytes_in_time) / self.backlogged.len();
        share.max(self.partition_base)
    }

    /// Whether a response with this many bytes of records lets the next one grow.
    pub(super) fn grows_after(&self, bytes: usize) -> bool {
        self.adapts && GROWTH_FACTOR * bytes > self.response_base
    }

    /// Whether a partition that has received this much in one response probably has more.
    pub(super) fn shows_backlog(&self, bytes: usize) -> bool {
        self.adapts && bytes > self.partition_base / 2
    }

    /// Notes the records that a partition has received. A throttled one keeps the base size, because a leader checks
    /// its throttle only before it reads.
    pub(super) fn received(
        &mut self,
        id: PartitionId,
        bytes: usize,
        is_throttled: bool,
        now: Duration,
    ) {
        if !is_throttled && self.shows_backlog(bytes) {
            self.backlogged.insert(id, now);
        } else if bytes > 0 {
            self.backlogged.remove(&id);
        }
    }

    pub(super) fn end_round(&mut self, round: Round, now: Duration) {
        self.round_trip = self.round_trip.min(round.response_time);
        if !self.grows_after(round.bytes) {
            if !self.is_pipelined || now >= self.grown_at + GROWTH_KEPT_FOR {
                self.extra_wanted = 0;
                self.round_trip = Duration::MAX;
                self.backlogged.clear();
            }
            return;
        }
        self.grown_at = now;
        self.backlogged.retain(|_, at| now < *at + BACKLOG_EXPIRY);
        let mut time_max = ROUND_TIME_MAX;
        if self.is_pipelined {
            time_max = time_max.max(ROUND_TRIPS_UNWRITTEN * self.round_trip);
        }
        self.bytes_in_time = scale(round.bytes, time_max, round.time);
        self.long_link_bytes = round.long_link_bytes(self.round_trip);
        let largest = BASE_FACTOR_MAX * self.response_base;
        let bytes_max = if self.is_pipelined {
            self.bytes_in_time.clamp(self.response_base, largest)
        } else if round.is_throttled {
            self.response_usual
        } else {
            self.bytes_in_time.min(largest).max(self.response_usual)
        };
        let for_disk = (WRITES_UNWRITTEN * round.slow_disk_bytes).min(largest);
        let wanted = bytes_max.min(GROWTH_FACTOR * round.bytes).max(for_disk);
        self.extra_wanted = wanted - self.response_base;
    }
}

#[cfg(test)]
mod tests {
    use protocol::types::Uuid;

    use super::*;
    use crate::replication::plan::tests::settings;

    const MIB: usize = 1 << 20;

    fn id(index: i32) -> PartitionId {
        PartitionId::new(Uuid::from_u128(7), index)
    }

    /// The response sizes, in MiB, of four rounds of one partition with an endless backlog.
    fn rounds(size: &mut FetchSize, budget: usize, millis: u64, is_throttled: bool) -> [usize; 4] {
        let memory = Rc::default();
        [(); 4].map(|()| {
            size.begin_round(&memory, budget, false);
            let bytes = size.partition_bytes_max(id(0));
            assert!(bytes <= size.response_bytes_max());
            size.received(id(0), bytes, is_throttled, Duration::ZERO);
            let round = Round {
                bytes,
                response_time: Duration::from_millis(millis),
                time: Duration::from_millis(millis),
                slow_disk_bytes: 0,
                is_throttled,
            };
            size.end_round(round, Duration::ZERO);
            bytes / MIB
        })
    }

    #[test]
    fn a_backlog_grows_the_fetch_within_its_memory_and_time() {
        let new = || FetchSize::new(&settings());
        assert_eq!(rounds(&mut new(), 128 * MIB, 20, false), [1, 8, 32, 32]);
        assert_eq!(rounds(&mut new(), 4 * MIB, 20, false), [1, 5, 5, 5]);
        assert_eq!(rounds(&mut new(), 128 * MIB, 125, false), [1, 2, 4, 8]);
    }

    #[test]
    fn with_pipelining_the_bytes_arrive_in_several_responses() {
        let mut size = FetchSize::new(&settings());
        let mut limits_after = |bytes, millis, now_ms| {
            let round = Round {
                bytes,
                response_time: Duration::from_millis(1),
                time: Duration::from_millis(millis),
                slow_disk_bytes: 0,
                is_throttled: false,
            };
            size.end_round(round, Duration::from_millis(now_ms));
            size.begin_round(&Rc::default(), 128 * MIB, true);
            [
                size.unwritten_bytes_max() / MIB,
                size.response_bytes_max() / MIB,
            ]
        };
        assert_eq!(limits_after(8 * MIB, 20, 0), [32, 4]);
        assert_eq!(limits_after(100, 1, 999), [32, 4]);
        assert_eq!(limits_after(100, 1, 1000), [1, 1]);
        assert_eq!(limits_after(2 * MIB, 250, 2000), [2, 1]);
    }

    /// The size in MiB that the responses reach with two requests in flight, on a link of `mib_per_second`.
    fn pipelined_size(round_trip_ms: u64, mib_per_second: u64) -> usize {
        let mut size = FetchSize::new(&settings());
        let memory = Rc::default();
        let round_trip = Duration::from_millis(round_trip_ms);
        for number in 0..16 {
            size.begin_round(&memory, 128 * MIB, true);
            let bytes = size.partition_bytes_max(id(0));
            let transfer = Duration::from_micros(bytes as u64 / mib_per_second);
            let in_flight = if number == 0 { 1 } else { 2 };
            let time = (round_trip + transfer).max(in_flight * transfer);
            let round = Round {
                bytes: in_flight as usize * bytes,
                response_time: time,
                time,
                slow_disk_bytes: 0,
                is_throttled: false,
            };
            size.received(id(0), bytes, false, Duration::ZERO);
            size.end_round(round, Duration::ZERO);
        }
        size.response_bytes_max() / MIB
    }

    #[test]
    fn pipelined_responses_grow_on_a_long_link_but_not_on_a_slow_one() {
        for round_trip_ms in [80, 150, 400] {
            let mib = pipelined_size(round_trip_ms, 200);
            assert!((5..=10).contains(&mib), "{mib} MiB at {round_trip_ms} ms");
        }
        assert_eq!([1, 20].map(|speed| pipelined_size(2, speed)), [1; 2]);
    }

    #[test]
    fn a_backlog_that_has_ended_takes_no_share_of_the_next_one() {
        let mut size = FetchSize::new(&settings());
        size.received(id(1), MIB, false, Duration::ZERO);
        let idle = Round {
            bytes: 0,
            response_time: Duration::ZERO,
            time: Duration::ZERO,
            slow_disk_bytes: 0,
            is_throttled: false,
        };
        size.end_round(idle, Duration::ZERO);
        assert_eq!(rounds(&mut size, 128 * MIB, 125, false), [1, 2, 4, 8]);
    }

    #[test]
    fn a_directory_is_full_from_its_limit_until_half_of_that_is_written() {
        let mut late = LateBytes::default();
        late.add(1, 60, 100);
        assert!(!late.is_full(1));
        late.add(1, 60, 100);
        assert!(late.is_full(1) && !late.is_full(0));
        late.remove(1, 60, 100);
        assert!(late.is_full(1));
        late.remove(1, 10, 100);
        assert!(!late.is_full(1));
    }

    #[test]
    fn on_a_slow_link_the_limits_are_the_defaults_of_the_settings() {
        let mut size = FetchSize::new(&settings());
        assert_eq!(rounds(&mut size, 128 * MIB, 2000, false), [1; 4]);
        let round = Round {
            bytes: 8 * MIB,
            response_time: Duration::from_secs(16),
            time: Duration::from_secs(16),
            slow_disk_bytes: 0,
            is_throttled: false,
        };
        size.end_round(round, Duration::ZERO);
        size.begin_round(&Rc::default(), 128 * MIB, false);
        assert_eq!(size.partition_bytes_max(id(0)), MIB);
        assert_eq!(size.response_bytes_max(), 10 * MIB);
    }

    #[test]
    fn a_throttled_partition_and_configured_limits_do_not_grow() {
        let mut size = FetchSize::new(&settings());
        assert_eq!(rounds(&mut size, 128 * MIB, 20, true), [1; 4]);
        let mut size = FetchSize::new(&ReplicationSettings {
            adapts_fetch_size: false,
            ..settings()
        });
        assert_eq!(rounds(&mut size, 128 * MIB, 20, false), [1; 4]);
        assert_eq!(size.response_bytes_max(), 10 * MIB);
    }

    #[test]
    fn partitions_with_a_backlog_share_the_response() {
        let mut size = FetchSize::new(&settings());
        rounds(&mut size, 128 * MIB, 20, false);
        (1..4).for_each(|index| size.received(id(index), MIB, false, Duration::ZERO));
        size.received(id(4), 100, false, Duration::ZERO);
        size.begin_round(&Rc::default(), 128 * MIB, false);
        let limits = [0, 3, 4].map(|index| size.partition_bytes_max(id(index)) / MIB);
        assert_eq!(limits, [8, 8, 1]);
    }

    #[test]
    fn the_fetchers_of_a_shard_share_its_budget_evenly() {
        let (memory, budget) = (Rc::<FetchMemory>::default(), 22 * MIB);
        let mut grants: [Option<Grant>; 11] = Default::default();
        for _ in 0..2 {
            for grant in &mut grants {
                *grant = None;
                *grant = Some(memory.grant(31 * MIB, budget));
                assert!(memory.taken.get() <= budget);
            }
        }
        assert_eq!(grants.map(|grant| grant.unwrap().bytes), [2 * MIB; 11]);
        assert_eq!((memory.taken.get(), memory.grants.get()), (0, 0));
    }
}
