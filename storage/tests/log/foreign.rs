//! The store never modifies foreign directories or backups made of hard links.

#![expect(
    clippy::disallowed_types,
    reason = "the metadata is shared with the thread of a store"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Mutex;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use storage::log::cleanup::retention::Retention;
use storage::log::{Log, LogConfig, LogId};
use storage::recovery::Topics;

use crate::harness::{
    Broker, Setup, append_durably, batch, numbers, read_all, run_with, sent, small_segments, valid,
};

const SEEDS: u64 = 8;
const RUNS: u64 = 5;

/// Xorshift: the same numbers for the same seed.
struct Random(u64);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }

    fn id(&mut self) -> Uuid {
        let half = |random: &mut Self| u128::from(random.below(u64::MAX));
        Uuid::from_u128((half(self) << 64) | half(self))
    }
}

#[derive(Default)]
struct Metadata {
    topics: BTreeMap<Uuid, String>,
    deleted: BTreeSet<Uuid>,
}

impl Metadata {
    fn any(&self, random: &mut Random) -> Option<LogId> {
        let at = usize::try_from(random.below(self.topics.len().max(1) as u64)).unwrap();
        let (id, name) = self.topics.iter().nth(at)?;
        Some(LogId {
            topic_id: *id,
            topic: name.as_str().into(),
            partition: 0,
        })
    }
}

/// Files by their paths.
fn files_below(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    files
}

/// Names and bytes: a directory may get another name.
fn contents(files: BTreeMap<PathBuf, Vec<u8>>) -> BTreeSet<(PathBuf, Vec<u8>)> {
    let named = |(path, bytes): (PathBuf, Vec<u8>)| (path.file_name().unwrap().into(), bytes);
    files.into_iter().map(named).collect()
}

/// Puts a foreign directory somewhere, or a foreign file into a directory that is there.
fn scatter(dir: &Path, random: &mut Random) -> BTreeSet<(PathBuf, Vec<u8>)> {
    let partition = format!("t{}-0", random.below(3));
    let name = match random.below(8) {
        0..4 => partition,
        4 => format!("{partition}.{:032x}-delete", random.below(u64::MAX)), // Kafka's
        5 => format!("{partition}.{:032x}-stray", random.below(u64::MAX)),
        6 => "photos-delete".to_owned(),
        _ => "photos.2-stray".to_owned(),
    };
    let path = dir.join(name);
    if path.exists() {
        let (name, bytes) = (
            format!("note {}", random.0),
            random.0.to_be_bytes().to_vec(),
        );
        fs::write(path.join(&name), &bytes).unwrap();
        return BTreeSet::from([(name.into(), bytes)]);
    }
    fs::create_dir(&path).unwrap();
    if random.below(4) > 0 {
        let metadata = format!("version: 0\ntopic_id: {}", random.id());
        fs::write(path.join("partition.metadata"), metadata).unwrap();
    }
    for name in [
        "00000000000000000000.log",
        "00000000000000000000.timeindex",
        "notes",
    ] {
        if random.below(2) == 0 {
            fs::write(path.join(name), format!("{name} {}", random.0)).unwrap();
        }
    }
    contents(files_below(&path))
}

fn config() -> LogConfig {
    LogConfig {
        retention: Retention {
            ms: None,
            bytes: Some(8_192),
        },
        file_delete_delay_ms: 0,
        ..small_segments(4_096)
    }
}

/// Starts, does some work and stops; returns whether that was clean.
fn live(dir: &Path, metadata: &Mutex<Metadata>, random: &mut Random) -> bool {
    let name_of = |id: Uuid| metadata.lock().unwrap().topics.get(&id).cloned();
    let is_deleted = |id: Uuid| metadata.lock().unwrap().deleted.contains(&id);
    let topics = || Topics {
        name_of: &name_of,
        is_deleted: &is_deleted,
    };
    run_with(dir, Setup::default(), topics, async |broker| {
        let mut logs = BTreeMap::new();
        for _ in 0..10 {
            work(&broker, metadata, &mut logs, random).await;
        }
        random.below(3) > 0 && broker.store.close().await.is_ok()
    })
}

/// One step. It may fail, because a foreign file that blocks a log is never removed.
async fn work(
    broker: &Broker,
    metadata: &Mutex<Metadata>,
    logs: &mut BTreeMap<Uuid, Rc<Log>>,
    random: &mut Random,
) {
    let store = &broker.store;
    if random.below(4) == 0 {
        let name = format!("t{}", random.below(3));
        let mut metadata = metadata.lock().unwrap();
        if !metadata.topics.values().any(|topic| *topic == name) {
            metadata.topics.insert(random.id(), name);
        }
    }
    let Some(id) = metadata.lock().unwrap().any(random) else {
        return;
    };
    if broker
        .report
        .offline
        .contains(&PartitionId::new(id.topic_id, 0))
    {
        return;
    }
    // a broker opens a partition once
    let log = match logs.get(&id.topic_id) {
        Some(log) => Rc::clone(log),
        None => match Log::open(store, id.clone(), config()).await {
            Ok(log) => log,
            Err(_) => return,
        },
    };
    logs.insert(id.topic_id, Rc::clone(&log));
    match random.below(6) {
        0 => {
            metadata.lock().unwrap().topics.remove(&id.topic_id);
            metadata.lock().unwrap().deleted.insert(id.topic_id);
            store.note_deleted_topic(id.topic_id);
            logs.remove(&id.topic_id);
            let _rejected = log.delete().await;
        }
        1 => drop(log.enforce_retention(i64::MAX / 2).await),
        _ => append(&log, random).await,
    }
}

async fn append(log: &Rc<Log>, random: &mut Random) {
    for _ in 0..random.below(4) {
        let batch = batch(random.below(1_000), 1, 1_500);
        if let Ok(appended) = log.append(sent(&batch, &valid(&batch), 0), 5_000) {
            let _rejected = log.durable().wait_for(appended.last_offset + 1).await;
        }
    }
}

/// As `cp -al` makes it.
fn back_up(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            back_up(&entry.path(), &target);
        } else if !entry.file_name().to_string_lossy().starts_with("reserve") {
            fs::hard_link(entry.path(), target).unwrap();
        }
    }
}

#[test]
fn whatever_the_store_does_nothing_foreign_is_changed() {
    for seed in 1..=SEEDS {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("data");
        fs::create_dir(&dir).unwrap();
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let (metadata, mut foreign) = (Mutex::new(Metadata::default()), BTreeSet::new());
        let mut backups = BTreeMap::new();
        for run_once in 0..RUNS {
            for _ in 0..random.below(3) {
                foreign.extend(scatter(&dir, &mut random));
            }
            let was_clean = live(&dir, &metadata, &mut random);
            if was_clean && random.below(2) == 0 {
                let backup = folder.path().join(format!("backup {run_once}"));
                back_up(&dir, &backup);
                backups.extend(files_below(&backup));
            }
            if random.below(3) == 0 {
                // the metadata is exchanged for some that does not know a topic
                let mut metadata = metadata.lock().unwrap();
                if let Some(id) = metadata.any(&mut random) {
                    metadata.topics.remove(&id.topic_id);
                    let lost = dir.join(format!("{}-0", id.topic));
                    let is_its = fs::read_to_string(lost.join("partition.metadata"))
                        .is_ok_and(|text| text.contains(&id.topic_id.to_string()));
                    if is_its {
                        foreign.extend(contents(files_below(&lost)));
                    }
                }
            }
        }
        let left = contents(files_below(&dir));
        for (name, bytes) in &foreign {
            let is_there = left.contains(&(name.clone(), bytes.clone()));
            assert!(
                is_there,
                "seed {seed}: {} is gone or changed",
                name.display()
            );
        }
        for (path, bytes) in backups {
            let is_same = fs::read(&path).unwrap() == bytes;
            assert!(is_same, "seed {seed}: {} has changed", path.display());
        }
    }
}

/// The metadata disk is missing at one startup, and the name of a topic is used meanwhile.
#[test]
fn records_are_served_again_with_the_metadata_that_knows_them() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
    let records = |id: Uuid, value: u64| {
        let topics = || Topics {
            name_of: if id == Uuid::from_u128(1) {
                &|id| (id == Uuid::from_u128(1)).then(|| "t".to_owned())
            } else {
                &|id| (id == Uuid::from_u128(2)).then(|| "t".to_owned())
            },
            is_deleted: &|_| false,
        };
        run_with(dir.path(), Setup::default(), topics, async |broker| {
            let id = LogId {
                topic_id: id,
                topic: "t".into(),
                partition: 0,
            };
            let log = Log::open(&broker.store, id, LogConfig::default())
                .await
                .unwrap();
            append_durably(&broker.store, &log, &batch(value, 1, 100)).await;
            let read = numbers(&read_all(&broker.store, &log, 0, 1 << 20).await);
            broker.store.close().await.unwrap();
            read
        })
    };
    assert_eq!(records(old, 1), [1]);
    assert_eq!(records(new, 7), [7]);
    assert_eq!(records(old, 2), [1, 2]);
    assert_eq!(records(new, 8), [7, 8]);
}

/// The topic was deleted just before a kill: the metadata log says so, and its directory is there.
#[test]
fn what_an_interrupted_deletion_left_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let id = LogId {
        topic_id: Uuid::from_u128(1),
        topic: "t".into(),
        partition: 0,
    };
    let there = || Topics {
        name_of: &|_| Some("t".to_owned()),
        is_deleted: &|_| false,
    };
    run_with(dir.path(), Setup::default(), there, async |broker| {
        let log = Log::open(&broker.store, id, LogConfig::default()).await;
        append_durably(&broker.store, &log.unwrap(), &batch(1, 1, 100)).await;
        broker.store.close().await.unwrap();
    });
    let partition_dir = dir.path().join("t-0");
    assert!(partition_dir.exists());
    let unknown = || Topics {
        name_of: &|_| None,
        is_deleted: &|_| false,
    };
    run_with(dir.path(), Setup::default(), unknown, async |_| ());
    assert!(!partition_dir.exists(), "it is marked as stray");
    let kept = contents(files_below(dir.path()));
    assert!(
        kept.iter()
            .any(|(name, _)| name.ends_with("00000000000000000000.log")),
        "nothing says that the topic is deleted"
    );
    let deleted = || Topics {
        name_of: &|_| None,
        is_deleted: &|_| true,
    };
    run_with(dir.path(), Setup::default(), deleted, async |_| ());
    let left = contents(files_below(dir.path()));
    assert!(
        !left
            .iter()
            .any(|(name, _)| name.ends_with("partition.metadata"))
    );
}
