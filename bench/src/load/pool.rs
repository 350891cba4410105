//! A pool of record values with the workload's sizes and content. They are generated once, so that
//! a record costs only a stamp and a copy. Pure.

use std::sync::{Arc, PoisonError};

use foldhash::HashMap;

use crate::workload::Workload;
use crate::workload::client_config::ProducerConfig;
use crate::workload::content::Content;
use crate::workload::payloads::Payloads;
use crate::workload::sizes::Sizes;

use super::stamp::{self, STAMP_BYTES, Stamp};

/// The total size of a thread's own values, unless a single value is larger.
const POOL_BYTES: usize = 16 << 20;
/// The JSON events are divided into this many sections of equal length.
const SECTIONS: usize = 4;
/// A section holds this many batches' worth of bytes, which is more than a compressed batch does.
const BATCHES_PER_SECTION: u64 = 8;
const SECTION_BYTES_MIN: u64 = 2 << 20;
const SECTION_BYTES_MAX: u64 = 16 << 20;

#[derive(Debug)]
pub(crate) struct Pool {
    source: Source,
    /// The number of values handed out.
    taken: usize,
    /// The stamped copy of a shared value.
    copy: Vec<u8>,
}

#[derive(Debug)]
enum Source {
    /// The thread's own values, used in turn. The stamp overwrites their start.
    Own(Vec<Value>),
    /// JSON events that all threads share. The stamp is their id.
    Events(Events),
    /// Lines that all threads share, and the offset of each producer's next one. The stamp
    /// precedes them.
    Lines(Arc<str>, HashMap<u32, usize>),
}

#[derive(Debug)]
struct Value {
    bytes: Vec<u8>,
    /// The CRC of the bytes after the stamp.
    rest_crc: u32,
}

type Events = Arc<[Vec<u8>]>;

/// What determines a set of events: the seed, the sizes and the bytes of a section.
type EventsKey = (u64, Sizes, u64);

impl Pool {
    /// The values of a workload; its seed decides them.
    pub(crate) fn new(workload: &Workload) -> Self {
        let source = match &workload.payloads {
            Payloads::Value(bytes) => Source::Own(vec![Value::new(bytes.to_vec())]),
            Payloads::Lines(lines) => Source::Lines(Arc::clone(lines), HashMap::default()),
            Payloads::None | Payloads::Invalid(_) if workload.content == Content::Json => {
                Source::Events(shared_events(workload))
            }
            Payloads::None | Payloads::Invalid(_) => Source::Own(own_values(workload)),
        };
        Self {
            source,
            taken: 0,
            copy: Vec::new(),
        }
    }

    /// The next value with its stamp; `false` where it is too short for one.
    pub(crate) fn stamped(&mut self, stamp: &Stamp) -> (&[u8], bool) {
        let turn = self.taken;
        self.taken += 1;
        match &mut self.source {
            Source::Own(values) => {
                let index = turn % values.len();
                let value = &mut values[index];
                let has_room = value.bytes.len() >= STAMP_BYTES;
                if has_room {
                    stamp.write(&mut value.bytes, value.rest_crc);
                }
                return (&value.bytes, has_room);
            }
            Source::Events(events) => {
                let index = event_index(stamp, turn, events.len());
                self.copy.clone_from(&events[index]);
                stamp.write_id(&mut self.copy);
            }
            Source::Lines(lines, offsets) => {
                let offset = offsets.entry(stamp.producer);
                let offset = offset.or_insert_with(|| first_line(lines, stamp.producer));
                let (line, _) = lines[*offset..].split_once('\n').unwrap_or_default();
                *offset = (*offset + line.len() + 1) % lines.len();
                self.copy.resize(STAMP_BYTES, 0);
                self.copy.extend_from_slice(line.as_bytes());
                stamp.write(&mut self.copy, stamp::rest_crc(line.as_bytes()));
            }
        }
        (&self.copy, true)
    }

    /// All values, without stamps unless they were handed out. There is at least one.
    pub(crate) fn values(&self) -> Box<dyn Iterator<Item = &[u8]> + '_> {
        match &self.source {
            Source::Own(values) => Box::new(values.iter().map(|value| value.bytes.as_slice())),
            Source::Events(events) => Box::new(events.iter().map(Vec::as_slice)),
            Source::Lines(lines, _) => Box::new(lines.lines().map(str::as_bytes)),
        }
    }

    /// The bytes of the first values, to see how they compress.
    pub(crate) fn sample(&self) -> Vec<u8> {
        let mut sample = Vec::new();
        for value in self.values() {
            if sample.len() > 1 << 20 {
                break;
            }
            sample.extend_from_slice(value);
        }
        sample
    }

    /// The mean size, with the stamp.
    pub(crate) fn mean_bytes(&self) -> f64 {
        let added = match self.source {
            Source::Own(_) | Source::Events(_) => 0,
            Source::Lines(..) => STAMP_BYTES,
        };
        let total: usize = self.values().map(|value| value.len() + added).sum();
        total as f64 / self.values().count() as f64
    }

    /// All values carry a stamp.
    pub(crate) fn all_stamped(&self) -> bool {
        match self.source {
            Source::Own(_) => self.values().all(|value| value.len() >= STAMP_BYTES),
            Source::Events(_) | Source::Lines(..) => true,
        }
    }
}

impl Value {
    fn new(bytes: Vec<u8>) -> Self {
        let rest_crc = stamp::rest_crc(bytes.get(STAMP_BYTES..).unwrap_or_default());
        Self { bytes, rest_crc }
    }
}

fn own_values(workload: &Workload) -> Vec<Value> {
    let count = workload.randomized_payload_pool_size.max(1) as usize;
    let values = generate(workload, POOL_BYTES).take(count);
    values.map(Value::new).collect()
}

/// Generates values until they have `bytes` in total.
fn generate(workload: &Workload, bytes: usize) -> impl Iterator<Item = Vec<u8>> {
    let mut random = fastrand::Rng::with_seed(workload.seed);
    let (sizes, content) = (workload.sizes(), workload.content);
    let mut total = 0;
    std::iter::from_fn(move || {
        let value =
            (total < bytes).then(|| content.value(sizes.sample(&mut random), &mut random))?;
        total += value.len();
        Some(value)
    })
}

/// The workload's JSON events. The first thread that needs them generates them for all.
#[expect(
    clippy::disallowed_types,
    reason = "a thread takes the lock once, before its load starts"
)]
fn shared_events(workload: &Workload) -> Events {
    static LATEST: std::sync::Mutex<Option<(EventsKey, Events)>> = std::sync::Mutex::new(None);
    let config = ProducerConfig::new(&workload.producer_config);
    let section_bytes = config
        .map_or(0, |config| config.batch_size)
        .saturating_mul(BATCHES_PER_SECTION)
        .clamp(SECTION_BYTES_MIN, SECTION_BYTES_MAX);
    let key = (workload.seed, workload.sizes(), section_bytes);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    latest.take_if(|(of, _)| *of != key);
    let bytes = SECTIONS * usize::try_from(section_bytes).unwrap_or(POOL_BYTES);
    let (_, events) = latest.get_or_insert_with(|| (key, generate(workload, bytes).collect()));
    Arc::clone(events)
}

/// Chooses one of `count` events. The records of a batch have consecutive sequence numbers, so they
/// get different positions in a section, whatever the thread sends between them. The section
/// changes with each record, so that a producer's partitions get different sequences of events.
fn event_index(stamp: &Stamp, turn: usize, count: usize) -> usize {
    let section_length = (count / SECTIONS).max(1);
    let sequence = usize::try_from(stamp.sequence).unwrap_or(0);
    let position = (start_of(stamp.producer, section_length) + sequence) % section_length;
    (turn % SECTIONS * section_length + position) % count
}

/// The offset of the line that a producer starts with.
fn first_line(lines: &str, producer: u32) -> usize {
    let before = &lines.as_bytes()[..start_of(producer, lines.len())];
    let line_end = before.iter().rposition(|byte| *byte == b'\n');
    line_end.map_or(0, |end| end + 1)
}

/// A producer's start in `0..length`. Multiples of the golden ratio spread any number of producers
/// evenly, and the first starts at 0.
fn start_of(producer: u32, length: usize) -> usize {
    const GOLDEN_RATIO_FRACTION: u32 = 0x9e37_79b9;
    (producer.wrapping_mul(GOLDEN_RATIO_FRACTION) as usize * length) >> u32::BITS
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use protocol::records::{Compression, compress};

    use super::super::stamp::StampCheck;
    use super::*;
    use crate::workload::presets;

    fn stamp(producer: u32, sequence: u64) -> Stamp {
        Stamp {
            run: 0x6b1d_42f7,
            producer,
            sequence,
            intended: 1_780_000_000_000_000_000 + sequence * 271_829,
        }
    }

    fn ratio(codec: Compression, batch: &[u8]) -> f64 {
        let mut packed = Vec::new();
        compress(codec, None, batch, &mut packed).unwrap();
        batch.len() as f64 / packed.len() as f64
    }

    #[test]
    fn production_events_compress_like_real_ones_with_and_without_stamps() {
        const BATCH_BYTES: usize = 16 << 10;
        let mut pool = Pool::new(&presets::find("production-lz4", false).unwrap());
        assert!((390.0..410.0).contains(&pool.mean_bytes()));
        let stamped: Vec<u8> = (0..100)
            .flat_map(|sequence| pool.stamped(&stamp(3, sequence)).0.to_vec())
            .collect();
        for (codec, expected) in [(Compression::Lz4, 2.3..3.0), (Compression::Zstd, 3.8..5.0)] {
            for values in [&stamped, &pool.sample()] {
                let ratio = ratio(codec, &values[..BATCH_BYTES]);
                assert!(expected.contains(&ratio), "{codec:?}: {ratio}");
            }
        }
    }

    #[test]
    fn a_large_batch_repeats_no_event_whatever_else_the_thread_sends() {
        let text = "{content: json, messageSize: 4000, producerConfig: {batch.size: '1048576'}}";
        let mut pool = Pool::new(&Workload::parse(text).unwrap());
        let mut random = fastrand::Rng::with_seed(1);
        let mut seen = HashSet::new();
        // What a batch holds at a compression ratio of almost 8.
        for sequence in 0..2000 {
            let stamp = stamp(5, sequence);
            let (value, _) = pool.stamped(&stamp);
            assert_eq!(Stamp::read(value, stamp.run), StampCheck::Valid(stamp));
            assert!(seen.insert(value[100..].to_vec()), "{sequence}");
            for _ in 0..random.u32(..20) {
                pool.stamped(&self::stamp(random.u32(..9), random.u64(..9999)));
            }
        }
    }

    #[test]
    fn producers_on_different_threads_send_different_events() {
        let workload = presets::find("production-lz4", false).unwrap();
        let mut seen = HashSet::new();
        for producer in 0..8 {
            let mut pool = Pool::new(&workload);
            for sequence in 0..100 {
                let (value, _) = pool.stamped(&stamp(producer, sequence));
                assert!(seen.insert(value[64..].to_vec()), "{producer} {sequence}");
            }
        }
    }

    #[test]
    fn each_producer_sends_whole_lines_in_order_after_the_stamp() {
        let mut pool = Pool::new(&Workload {
            payloads: Payloads::Lines("a\néé\nc\n".into()),
            ..Workload::default()
        });
        let mut sent = [const { Vec::new() }; 2];
        for sequence in 0..4 {
            for (producer, sent) in (0..).zip(&mut sent) {
                let stamp = stamp(producer, sequence);
                let (value, _) = pool.stamped(&stamp);
                assert_eq!(Stamp::read(value, stamp.run), StampCheck::Valid(stamp));
                sent.push(String::from_utf8(value[STAMP_BYTES..].to_vec()).unwrap());
            }
        }
        assert_eq!(sent, [["a", "éé", "c", "a"], ["éé", "c", "a", "éé"]]);
        assert!(pool.all_stamped());
    }

    #[test]
    fn the_stamp_replaces_the_start_of_a_payload_file() {
        let mut pool = Pool::new(&Workload {
            payloads: Payloads::Value([9; 30].into()),
            ..Workload::default()
        });
        assert_eq!(pool.stamped(&stamp(0, 0)).0[STAMP_BYTES..], [9, 9]);
    }

    #[test]
    fn values_carry_their_stamps_and_the_seed_decides_them() {
        let workload = Workload {
            message_sizes: Some("uniform 10..300".parse().unwrap()),
            ..Workload::default()
        };
        let (mut first, mut second) = (Pool::new(&workload), Pool::new(&workload));
        for sequence in 0..3000 {
            let stamp = Stamp {
                run: 1,
                producer: 2,
                sequence,
                intended: 3,
            };
            let (value, stamped) = first.stamped(&stamp);
            assert_eq!(stamped, value.len() >= STAMP_BYTES);
            if stamped {
                assert_eq!(Stamp::read(value, 1), StampCheck::Valid(stamp));
            }
            assert_eq!(second.stamped(&stamp).0, value);
        }
        assert!(!first.all_stamped());
    }
}
