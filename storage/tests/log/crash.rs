//! Repeatedly kills a child process that appends to many partitions, at a random moment and with a
//! different number of shards each time. Every record reported as durable must survive.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::Stdio;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use runtime::tasks::spawn;
use storage::log::Log;
use storage::store::{Store, StoreOptions};

use crate::child;
use crate::harness::{
    Broker, JOURNAL_BYTES, Setup, append_durably, batch, id, lock, numbers, read_all, run,
    small_segments,
};

const ROUNDS: u64 = 40;
const PARTITIONS: i32 = 12;
const ROUND: &str = "MILLRACE_CRASH_TEST_ROUND";

/// The child process: recovers, then appends until it is killed.
fn append_until_killed(dir: &Path) {
    let round: u64 = std::env::var(ROUND).unwrap().parse().unwrap();
    let shards = u32::try_from(round % 3 + 1).unwrap();
    let setup = Setup {
        locked: true,
        ..Setup::default()
    };
    run(dir, setup, async |Broker { store, report }| {
        assert!(report.errors.is_empty(), "{:?}", report.errors);
        let mut stores = vec![store];
        for shard in 1..shards {
            let options = StoreOptions {
                account: Default::default(),
                data_dir: dir.to_owned(),
                journal_bytes: JOURNAL_BYTES,
                tail_bytes_max: 1 << 20,
                late_tail_bytes_max: 1 << 20,
                shard,
                directory_locks: Default::default(),
                scheduler: Default::default(),
            };
            let (ring, pool) = (stores[0].ring().clone(), stores[0].pool().clone());
            let listed = Arc::clone(&report.listed);
            let opened = Store::open(ring, pool, options, listed).await;
            stores.push(opened.unwrap());
        }
        let mut writers = Vec::new();
        for partition in 0..PARTITIONS {
            let store = &stores[usize::try_from(partition).unwrap() % stores.len()];
            let log = Log::open(store, id(partition), small_segments(3 << 20))
                .await
                .unwrap();
            writers.push(spawn(write(Rc::clone(store), log, partition, round)));
        }
        for writer in writers {
            writer.await;
        }
    });
}

/// Appends for ever and says what is durable.
async fn write(store: Rc<Store>, log: Rc<Log>, partition: i32, round: u64) {
    let mut random = Rng::with_seed(round * 100 + u64::from(partition.unsigned_abs()));
    let mut number = round * 1_000_000;
    loop {
        let large = random.u32(..20) == 0;
        let value_bytes = if large { 3_000 } else { random.usize(..900) };
        let count = if large { 100 } else { random.u64(1..=10) };
        let appended = append_durably(&store, &log, &batch(number, count, value_bytes)).await;
        let line = format!(
            "ack {partition} {} {number} {count}\n",
            appended.base_offset
        );
        std::io::stdout().write_all(line.as_bytes()).unwrap();
        number += count;
    }
}

#[test]
fn killed_processes_lose_nothing_that_was_acknowledged() {
    if let Some(dir) = child::directory() {
        return append_until_killed(&dir);
    }
    let dir = tempfile::tempdir().unwrap();
    let mut random = Rng::with_seed(0);
    let mut acknowledged: BTreeMap<(i32, i64), (u64, u64)> = BTreeMap::new();
    let mut lengths = vec![0; usize::try_from(PARTITIONS).unwrap()];
    for round in 1..=ROUNDS {
        let lifetime = Duration::from_millis(random.u64(30..230));
        for (key, value) in run_and_kill(dir.path(), round, lifetime) {
            acknowledged.insert(key, value);
        }
        verify(dir.path(), &acknowledged, &mut lengths);
    }
    assert!(
        acknowledged.len() > 1000,
        "only {} batches in all rounds",
        acknowledged.len()
    );
}

/// Starts a child, kills it `lifetime` after its first acknowledgement, returns what it acknowledged.
/// In every fourth round `lifetime` counts from its start, and some die while they recover.
fn run_and_kill(dir: &Path, round: u64, lifetime: Duration) -> Vec<((i32, i64), (u64, u64))> {
    let test = "crash::killed_processes_lose_nothing_that_was_acknowledged";
    let mut child = child::command(&[], test, dir)
        .env(ROUND, round.to_string())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let output = BufReader::new(child.stdout.take().unwrap());
    let (acknowledges, acknowledgements) = std::sync::mpsc::channel();
    let reader = std::thread::spawn(move || {
        let mut acknowledged = Vec::new();
        for line in output.split(b'\n') {
            let line = String::from_utf8(line.unwrap()).unwrap();
            let Some(fields) = line.strip_prefix("ack ") else {
                continue;
            };
            let fields: Vec<u64> = fields
                .split(' ')
                .map_while(|field| field.parse().ok())
                .collect();
            if let [partition, offset, number, count] = fields[..] {
                let _ = acknowledges.send(()); // only the first is received
                let key = (
                    i32::try_from(partition).unwrap(),
                    i64::try_from(offset).unwrap(),
                );
                acknowledged.push((key, (number, count)));
            }
        }
        acknowledged
    });
    if !round.is_multiple_of(4) {
        acknowledgements.recv().unwrap();
    }
    #[expect(clippy::disallowed_methods, reason = "no tasks on this thread")]
    std::thread::sleep(lifetime);
    let exit_status = child.try_wait().unwrap();
    assert_eq!(exit_status, None, "the child ended by itself");
    child.kill().unwrap();
    child.wait().unwrap();
    drop(lock(dir)); // its last writes have landed
    let mut acknowledged = reader.join().unwrap();
    // The last line may be incomplete.
    acknowledged.pop();
    acknowledged
}

fn verify(dir: &Path, acknowledged: &BTreeMap<(i32, i64), (u64, u64)>, lengths: &mut [usize]) {
    run(dir, Setup::default(), async |Broker { store, report }| {
        assert!(report.errors.is_empty(), "{:?}", report.errors);
        for partition in 0..PARTITIONS {
            let log = Log::open(&store, id(partition), small_segments(3 << 20))
                .await
                .unwrap();
            let numbers = numbers(&read_all(&store, &log, 0, 1 << 20).await);
            let known = &mut lengths[usize::try_from(partition).unwrap()];
            assert!(numbers.len() >= *known, "a log never gets shorter");
            *known = numbers.len();
            for ((_, offset), (number, count)) in
                acknowledged.range((partition, 0)..(partition + 1, 0))
            {
                let at = usize::try_from(*offset).unwrap();
                let expected: Vec<u64> = (*number..*number + *count).collect();
                let end = at + expected.len();
                assert_eq!(
                    numbers.get(at..end),
                    Some(&expected[..]),
                    "{partition} at {offset}"
                );
            }
        }
    });
}
