//! The plan of a seed: the sequence of processes, and the configuration of the logs. Pure.

use std::num::NonZeroU32;
use storage::journal::JOURNAL_BYTES_MIN;
use storage::log::LogConfig;
use storage::log::cleanup::retention::Retention;

use super::faults::Faults;
use super::process::draw_stop;
use super::random::Random;
use super::world::Stop;

#[derive(Clone, Debug)]
pub(crate) struct ProcessPlan {
    /// The process ends at this operation; none: when its clients are done.
    pub(crate) operations: Option<u64>,
    pub(crate) stop: Stop,
    /// The store is closed at the end.
    pub(crate) closes: bool,
    pub(crate) recovers_twice: bool,
    /// Nothing fails.
    pub(crate) calm: bool,
    pub(crate) shards: u32,
    pub(crate) clients: usize,
    /// Of each client.
    pub(crate) steps: u64,
    pub(crate) random: Random,
}

impl ProcessPlan {
    fn draw(random: &mut Random) -> Self {
        // Many processes end during startup, or soon after it.
        let longest = random.choose(&[60, 300, 1_000, 3_000]);
        let operations = random.between((1, longest));
        Self {
            operations: random.chance(750).then_some(operations),
            stop: draw_stop(random),
            closes: random.chance(500),
            recovers_twice: random.chance(200),
            calm: random.chance(100),
            shards: u32::try_from(random.between((1, 2))).unwrap(),
            clients: usize::try_from(random.between((1, 4))).unwrap(),
            steps: random.between((5, 60)),
            random: random.fork(),
        }
    }
}

/// A process that starts, checks everything and closes.
pub(crate) fn last_process(random: &mut Random) -> ProcessPlan {
    ProcessPlan {
        operations: None,
        closes: true,
        calm: true,
        clients: 0,
        ..ProcessPlan::draw(random)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) faults: Faults,
    pub(crate) processes: Vec<ProcessPlan>,
    /// One a log, with whether it is compacted.
    pub(crate) logs: Vec<(LogConfig, bool)>,
    pub(crate) journal_bytes: u64,
    pub(crate) tail_bytes_max: usize,
    pub(crate) random: Random,
    pub(crate) writes_per_second: Option<NonZeroU32>,
    /// Without one, the scheduler chooses the direct writes.
    pub(crate) direct_writes_seed: Option<u64>,
}

impl Plan {
    pub(crate) fn from_seed(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let faults = Faults::draw(random);
        let processes = (0..random.between((2, 6))).map(|_| ProcessPlan::draw(random));
        let processes = processes.collect();
        // With many the journal gets longer.
        let logs_count = if random.chance(100) { (10, 24) } else { (1, 4) };
        let logs = (0..random.between(logs_count)).map(|_| draw_log(random));
        Self {
            faults,
            processes,
            logs: logs.collect(),
            journal_bytes: JOURNAL_BYTES_MIN + random.between((0, 64)) * 4096,
            tail_bytes_max: random.choose(&[64 << 10, 256 << 10, 4 << 20]),
            random: random.fork(),
            writes_per_second: NonZeroU32::new(random.choose(&[0, 0, 0, 200, 2_000])),
            direct_writes_seed: random.chance(750).then_some(seed),
        }
    }
}

fn draw_log(random: &mut Random) -> (LogConfig, bool) {
    let compacted = random.chance(250);
    let retention = Retention {
        ms: random.chance(200).then_some(2_000),
        bytes: random
            .chance(400)
            .then_some(random.between((1 << 14, 1 << 18))),
    };
    let config = LogConfig {
        segment_bytes: random.between((4 << 10, 128 << 10)),
        index_interval_bytes: random.choose(&[256, 1_024, 4_096]),
        retention: if compacted {
            Retention::default()
        } else {
            retention
        },
        file_delete_delay_ms: random.choose(&[0, 100, 2_000]),
        is_relaxed: random.chance(200),
        ..LogConfig::default()
    };
    (config, compacted)
}
