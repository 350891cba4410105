//! One of the clients that use a running engine at the same time: steps drawn from a seed.

use std::rc::Rc;
use std::time::Duration;

use protocol::records::{BatchHeader, BatchOptions, ValidBatch};
use runtime::clock;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks;
use storage::compaction::clean::{CleanError, CleanLimits, clean};
use storage::compaction::plan::Lags;
use storage::log::producer_state::transactions::{Marker, TransactionEnd};
use storage::log::{
    AppendError, Appended, Log, Origin, RetentionError, SequenceError, StartOffsetError,
};

use super::check::{self, LEADER_EPOCH};
use super::faults::Class;
use super::invariants::Violation;
use super::model::{Batch, Keyed, Kind, build};
use super::process::{CheckError, Checked, Process};
use super::random::Random;

const PRODUCERS: u64 = 3;
/// Producers from here on write transactions.
const TRANSACTIONAL: i64 = 100;
const KEYS: u64 = 20;

/// Takes steps until there are enough, or something has failed.
pub(crate) async fn run(process: Rc<Process>, mut random: Random, steps: u64) {
    for _ in 0..steps {
        if process.has_failed.get() || process.world.is_over() {
            return;
        }
        match step(&process, &mut random).await {
            Ok(()) => {}
            Err(CheckError::Broken(violation)) => return process.world.report(violation),
            // The next process checks what a failed operation left.
            Err(CheckError::Failed(why)) => {
                tracing::info!("a client meets a failure: {why}");
                if process.history.class == Class::Corruption {
                    process.has_failed.set(true);
                }
            }
        }
        if random.chance(300) {
            tasks::sleep(Duration::from_millis(random.between((1, 40)))).await;
        }
    }
}

/// Appends while the stores close, as a transaction coordinator does.
pub(crate) async fn append_until_closed(process: Rc<Process>, mut random: Random) {
    while !process.closed.get() && !process.has_failed.get() && !process.world.is_over() {
        let at = draw_log(&process, &mut random);
        if let Err(CheckError::Broken(violation)) = append(&process, at, &mut random).await {
            return process.world.report(violation);
        }
        tasks::sleep(Duration::from_micros(random.between((1, 2_000)))).await;
    }
}

fn draw_log(process: &Process, random: &mut Random) -> usize {
    let count = process.history.configs.len() as u64;
    usize::try_from(random.below(count)).unwrap()
}

async fn step(process: &Rc<Process>, random: &mut Random) -> Checked {
    let at = draw_log(process, random);
    let Some(log) = process.log(at) else {
        return Ok(());
    };
    match random.below(100) {
        0..55 => append(process, at, random).await,
        55..62 => end_transaction(process, at, random),
        62..68 => send_again(process, at, &log, random),
        68..84 => read(process, at, &log, random).await,
        84..88 => delete_records(process, at, &log, random).await,
        88..92 => retain(process, at, &log).await,
        92..96 => compact(process, at, &log, random).await,
        96..97 => make_again(process, at, log).await,
        97..98 if process.history.class != Class::Corruption => {
            check::transactions(process, at, &log).await
        }
        _ => {
            tasks::sleep(Duration::from_millis(random.between((50, 1_500)))).await;
            Ok(())
        }
    }
}

/// Appends a batch, as soon as the journal has room; waits for it sometimes.
async fn append(process: &Rc<Process>, at: usize, random: &mut Random) -> Checked {
    let kind = draw_kind(process, at, random);
    let count = random.between((1, 5));
    let value_bytes = match random.below(20) {
        0 => random.between((20_000, 60_000)),
        1..6 => random.between((1_000, 6_000)),
        _ => random.between((8, 400)),
    };
    let value_bytes = usize::try_from(value_bytes).unwrap();
    let records: Vec<Keyed> = (0..count).map(|_| draw_record(process, random)).collect();
    loop {
        let Some(log) = process.log(at) else {
            return Ok(());
        };
        let bytes = build(
            options(process, at, kind),
            &records,
            value_bytes,
            clock::now_ms(),
        );
        let bytes_count = bytes.len();
        match log.append(
            Origin::Client {
                batch: &bytes,
                valid: &valid(&bytes),
                leader_epoch: LEADER_EPOCH,
            },
            clock::now_ms(),
        ) {
            Ok(appended) => {
                let batch = Batch {
                    bytes,
                    last_offset: appended.last_offset,
                    kind,
                    records,
                };
                note(process, at, appended, batch)?;
                if random.chance(500) {
                    return Ok(());
                }
                let waited = log.durable().wait_for(appended.last_offset + 1).await;
                return match waited {
                    Ok(()) => Ok(()),
                    Err(_) => check_offline(process, Some((at, &log))),
                };
            }
            Err(AppendError::JournalFull) => {
                let store = process.store(at);
                if store.admit(bytes_count).await.is_err() {
                    return check_offline(process, None);
                }
            }
            Err(error) => return check_rejected_append(process, at, &log, &error),
        }
    }
}

fn draw_kind(process: &Process, at: usize, random: &mut Random) -> Kind {
    let producer = i64::try_from(random.below(PRODUCERS)).unwrap();
    let compacted = process.history.models.borrow()[at].compacted;
    match random.below(10) {
        0..4 => Kind::Plain,
        4..8 => Kind::Sequenced {
            producer,
            transactional: false,
        },
        _ if compacted => Kind::Plain,
        _ => Kind::Sequenced {
            producer: TRANSACTIONAL + producer,
            transactional: true,
        },
    }
}

fn draw_record(process: &Process, random: &mut Random) -> Keyed {
    let number = process.history.number.get() + 1;
    process.history.number.set(number);
    Keyed {
        key: random.below(KEYS),
        value: (!random.chance(100)).then_some(number),
    }
}

fn options(process: &Process, at: usize, kind: Kind) -> BatchOptions {
    let Kind::Sequenced {
        producer,
        transactional,
    } = kind
    else {
        return BatchOptions::default();
    };
    let models = process.history.models.borrow();
    let known = models[at].producers.get(&producer);
    BatchOptions {
        producer_id: producer,
        producer_epoch: 0,
        base_sequence: known.map_or(0, |known| known.next_sequence),
        is_transactional: transactional,
        ..BatchOptions::default()
    }
}

fn valid(bytes: &[u8]) -> ValidBatch {
    ValidBatch {
        header: BatchHeader::parse(bytes).unwrap(),
        rewrite: None,
    }
}

fn note(process: &Process, at: usize, appended: Appended, batch: Batch) -> Checked {
    process.history.counts.borrow_mut().batches += 1;
    let (base, last) = (appended.base_offset, appended.last_offset);
    tracing::debug!("log {at} takes {base}..={last}, {:?}", batch.kind);
    let model = &mut process.history.models.borrow_mut()[at];
    if appended.duplicate {
        let detail = format!("{}: a new batch counts as sent again", model.topic());
        return Err(Violation::new("DuplicatesStayFound", detail).into());
    }
    Ok(model.appended(appended.base_offset, batch)?)
}

/// Checks whether an append was allowed to be rejected.
fn check_rejected_append(
    process: &Process,
    at: usize,
    log: &Rc<Log>,
    error: &AppendError,
) -> Checked {
    if matches!(error, AppendError::StorageFailed) {
        return check_offline(process, Some((at, log)));
    }
    let allowed = match process.history.class {
        _ if process.closing.get() && matches!(error, AppendError::Closing) => true,
        Class::Stops => false,
        Class::Failures => matches!(error, AppendError::DiskFull),
        // The producer state of a corrupt recovery point is lost.
        Class::Corruption => matches!(
            error,
            AppendError::Sequence(SequenceError::OutOfOrder { .. })
        ),
    };
    if allowed {
        return Ok(());
    }
    let detail = format!("log {at}: {error}");
    Err(Violation::new("DuplicatesStayFound", detail).into())
}

/// Checks that a log or a store went offline only because of an injected fault.
fn check_offline(process: &Process, log: Option<(usize, &Rc<Log>)>) -> Checked {
    let is_deleted = |(at, log): (usize, &Rc<Log>)| {
        let now = process.log(at);
        now.is_none_or(|now| !Rc::ptr_eq(&now, log))
    };
    if log.is_some_and(is_deleted) {
        return Ok(());
    }
    process.has_failed.set(true);
    if process.history.class == Class::Stops && !process.world.is_over() {
        let detail = format!(
            "{:?} is fenced, and nothing has failed",
            log.map(|(at, _)| at)
        );
        return Err(Violation::new("LogsOpen", detail).into());
    }
    Ok(())
}

fn end_transaction(process: &Process, at: usize, random: &mut Random) -> Checked {
    let producer = TRANSACTIONAL + i64::try_from(random.below(PRODUCERS)).unwrap();
    let is_open = {
        let models = process.history.models.borrow();
        let known = models[at].producers.get(&producer);
        known.is_some_and(|known| known.open.is_some())
    };
    let Some(log) = process.log(at).filter(|_| is_open) else {
        return Ok(());
    };
    let committed = random.chance(500);
    let marker = Marker {
        producer_id: producer,
        producer_epoch: 0,
        end: TransactionEnd {
            committed,
            coordinator_epoch: 0,
        },
        bumps_epoch: false,
    };
    let now_ms = clock::now_ms();
    match log.append(
        Origin::Coordinator {
            marker: &marker,
            leader_epoch: LEADER_EPOCH,
        },
        now_ms,
    ) {
        Ok(appended) => {
            let batch = Batch {
                bytes: marker.to_batch(now_ms).to_vec(),
                last_offset: appended.last_offset,
                kind: Kind::Marker {
                    producer,
                    committed,
                },
                records: Vec::new(),
            };
            note(process, at, appended, batch)
        }
        Err(AppendError::JournalFull) => Ok(()),
        Err(error) => check_rejected_append(process, at, &log, &error),
    }
}

/// Sends the last batch of a producer once more.
fn send_again(process: &Process, at: usize, log: &Rc<Log>, random: &mut Random) -> Checked {
    let producer = i64::try_from(random.below(PRODUCERS)).unwrap();
    let models = process.history.models.borrow();
    let model = &models[at];
    let last = model.producers.get(&producer).and_then(|known| known.last);
    let Some(base) = last else {
        return Ok(());
    };
    let batch = &model.batches[&base];
    if process.history.class == Class::Corruption {
        return Ok(());
    }
    match log.append(
        Origin::Client {
            batch: &batch.bytes,
            valid: &valid(&batch.bytes),
            leader_epoch: LEADER_EPOCH,
        },
        clock::now_ms(),
    ) {
        Ok(appended) if appended.duplicate && appended.base_offset == base => Ok(()),
        Err(AppendError::StorageFailed) => Ok(()),
        other => {
            let detail = format!("{}: the batch at {base} again: {other:?}", model.topic());
            Err(Violation::new("DuplicatesStayFound", detail).into())
        }
    }
}

async fn read(process: &Process, at: usize, log: &Log, random: &mut Random) -> Checked {
    let (start, upto) = (log.start_offset(), log.durable().get());
    if upto <= start {
        return Ok(());
    }
    let offset = start + i64::try_from(random.below((upto - start).unsigned_abs())).unwrap();
    let bytes_max = usize::try_from(random.between((1, 50_000))).unwrap();
    let store = process.store(at);
    check::piece(process, at, &store, log, (offset, bytes_max, upto))
        .await
        .map(drop)
}

async fn delete_records(process: &Process, at: usize, log: &Log, random: &mut Random) -> Checked {
    let (start, durable) = (log.start_offset(), log.durable().get());
    let offset = start + i64::try_from(random.below((durable - start).unsigned_abs() + 1)).unwrap();
    let generation = {
        let model = &mut process.history.models.borrow_mut()[at];
        if model.compacted {
            return Ok(());
        }
        model.start_requested = model.start_requested.max(offset);
        model.generation
    };
    let advanced = log.advance_start_offset(offset).await;
    moved(process, at, generation, advanced)
}

/// The start of a log was moved, or could not be.
fn moved(
    process: &Process,
    at: usize,
    generation: u8,
    advanced: Result<i64, StartOffsetError>,
) -> Checked {
    let model = &mut process.history.models.borrow_mut()[at];
    if model.generation != generation {
        return Ok(());
    }
    match advanced {
        Ok(start) => {
            model.start = model.start.max(start);
            model.start_requested = model.start_requested.max(start);
            Ok(())
        }
        Err(error) if process.history.class == Class::Stops && !process.world.is_over() => {
            let detail = format!("{}: {error}", model.topic());
            Err(Violation::new("StartOffsetNeverFallsBack", detail).into())
        }
        Err(_) => Ok(()),
    }
}

async fn retain(process: &Process, at: usize, log: &Rc<Log>) -> Checked {
    let generation = {
        let model = &mut process.history.models.borrow_mut()[at];
        // It decides itself how far it goes, meanwhile.
        model.start_requested = model.start_requested.max(model.end);
        model.generation
    };
    let retained = log.enforce_retention(clock::now_ms()).await;
    let advanced = match retained {
        Ok(_) => Ok(log.start_offset()),
        Err(RetentionError::StartOffset(error)) => Err(error),
        Err(RetentionError::Seal(error)) => Err(StartOffsetError::Io(error)),
        Err(RetentionError::Read(_)) if log.durable().is_failed() => return Ok(()),
        Err(RetentionError::Read(error)) => {
            return Err(CheckError::Failed(error.to_string()));
        }
    };
    moved(process, at, generation, advanced)
}

async fn compact(process: &Process, at: usize, log: &Rc<Log>, random: &mut Random) -> Checked {
    let generation = process.history.models.borrow()[at].generation;
    let is_compacted = process.history.models.borrow()[at].compacted;
    if !is_compacted || !process.compacting.borrow_mut().insert(at) {
        return Ok(());
    }
    let done = round(&process.ring, &process.pool, log, random).await;
    let checked = compacted(process, at, log, generation, done).await;
    // Another round would remove what the check still expects.
    process.compacting.borrow_mut().remove(&at);
    checked
}

/// After a round everything that it must keep is there.
async fn compacted(
    process: &Process,
    at: usize,
    log: &Rc<Log>,
    generation: u8,
    done: Result<(), CleanError>,
) -> Checked {
    let again = process.history.models.borrow()[at].generation != generation;
    if again || process.world.is_over() {
        return Ok(());
    }
    match done {
        Ok(()) => {
            process.history.counts.borrow_mut().rounds += 1;
            let store = process.store(at);
            check::whole(process, at, &store, log).await
        }
        Err(CleanError::Superseded) => Ok(()),
        Err(error) if process.history.class == Class::Stops => {
            let detail = format!("log {at}: {error}");
            Err(Violation::new("LogsOpen", detail).into())
        }
        Err(error) => Err(CheckError::Failed(error.to_string())),
    }
}

/// Compacts what can be compacted of a log.
pub(super) async fn round(
    ring: &Ring,
    pool: &ExtentPool,
    log: &Rc<Log>,
    random: &mut Random,
) -> Result<(), CleanError> {
    const LAGS: Lags = Lags {
        min_compaction_lag_ms: 0,
        max_compaction_lag_ms: i64::MAX,
        min_cleanable_dirty_ratio: 0.0,
    };
    let limits = CleanLimits {
        segment_bytes: random.between((8 << 10, 64 << 10)),
        index_interval_bytes: 1_024,
        index_bytes_max: 1 << 20,
        key_bytes_max: random.choose(&[24 * 12, 1 << 20]),
        key_load_factor: 0.9,
        bytes_per_second: f64::MAX,
    };
    let now_ms = clock::now_ms();
    let Some(cleanable) = log.cleanable(&LAGS, now_ms).await? else {
        return Ok(());
    };
    // Tombstones stay: what they delete would come back with a lost tail.
    let job = log
        .clean_job(&cleanable, limits, now_ms, i64::MAX / 4)
        .await?;
    let swap = async |group| log.swap(group).await;
    let cleaned = clean(ring, pool, &job, swap).await;
    match cleaned {
        Ok(round) => log.note_cleaned(&round).await,
        Err(error) => {
            log.discard_cleaned().await?;
            Err(error)
        }
    }
}

/// The topic is deleted and made again.
async fn make_again(process: &Process, at: usize, log: Rc<Log>) -> Checked {
    process.history.models.borrow_mut()[at].made_again();
    process.logs.borrow_mut()[at] = None;
    let generation = process.history.models.borrow()[at].generation;
    let deleted = log.delete().await;
    if process.world.is_over() {
        return Ok(());
    }
    if let Err(error) = deleted {
        process.has_failed.set(true);
        if process.history.class == Class::Stops {
            return Err(Violation::new("DeletedStaysDeleted", error.to_string()).into());
        }
        return Ok(());
    }
    let id = process.history.models.borrow()[at].id();
    assert_eq!(generation, process.history.models.borrow()[at].generation);
    let log = Log::create(&process.store(at), id, process.history.configs[at]);
    process.logs.borrow_mut()[at] = Some(log);
    Ok(())
}

/// A disk that has space again takes records again.
pub(crate) async fn space_returns(process: &Rc<Process>) -> Checked {
    process.world.no_more_failures();
    tasks::sleep(Duration::from_secs(5)).await;
    for at in 0..process.history.configs.len() {
        let Some(log) = process.log(at) else { continue };
        if process.store(at).is_disk_full() && !log.durable().is_failed() {
            let detail = format!("log {at} refuses records");
            return Err(Violation::new("SpaceReturns", detail).into());
        }
    }
    Ok(())
}
