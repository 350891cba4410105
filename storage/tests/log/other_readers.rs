//! Programs that read the segments of a running broker as Kafka's tools do find whole batches, and an end.

use std::path::Path;
use std::time::Duration;

use protocol::records::{BatchHeader, check_crc};
use runtime::tasks::sleep;
use storage::log::{Log, LogConfig};

use crate::harness::{Setup, append_durably, batch, id, run};

/// What Kafka takes for the front of a batch: base offset, length, leader epoch and magic.
const FRONT_BYTES: usize = 17;
/// The bytes that a batch's length does not count.
const BEFORE_LENGTH_ENDS: usize = 12;

/// The offset after the last batch that `FileLogInputStream` returns, or its error for corrupt data.
fn end_for_kafka(path: &Path) -> Result<i64, String> {
    let file = std::fs::read(path).map_err(|error| error.to_string())?;
    let (mut position, mut end_offset) = (0, 0);
    while position + FRONT_BYTES < file.len() {
        let length = i32::from_be_bytes(file[position + 8..][..4].try_into().unwrap());
        if length < 14 {
            return Err(format!("length {length} at byte {position}"));
        }
        let end = position + BEFORE_LENGTH_ENDS + usize::try_from(length).unwrap();
        if end > file.len() {
            break;
        }
        let header = BatchHeader::parse(&file[position..]).map_err(|error| error.to_string())?;
        check_crc(&file[position..end], &header).map_err(|error| error.to_string())?;
        (position, end_offset) = (end, header.next_offset());
    }
    Ok(end_offset)
}

/// Waits until what Kafka finds is as it should be when the log rests; says what it finds in the end.
async fn at_rest(path: &Path, is_right: impl Fn(i64) -> bool) -> Result<i64, String> {
    for _ in 0..300 {
        if end_for_kafka(path).is_ok_and(&is_right) {
            break;
        }
        sleep(Duration::from_millis(100)).await;
    }
    end_for_kafka(path)
}

#[test]
fn kafka_finds_the_end_of_an_active_segment() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).join("00000000000000000000.log");
    run(dir.path(), Setup::default(), async |broker| {
        let open = |partition| Log::open(&broker.store, id(partition), LogConfig::default());
        let (quiet, busy) = (open(0).await.unwrap(), open(1).await.unwrap());
        append_durably(&broker.store, &quiet, &batch(0, 1, 500)).await;
        // Large appends go past the journal, whole pages at a time.
        for value_bytes in [100_000, 70_001, 300_000] {
            for number in 0..10 {
                append_durably(&broker.store, &busy, &batch(number, 1, value_bytes)).await;
            }
            let end_offset = busy.end_offset();
            let found = at_rest(&path("topic7-1"), |found| found == end_offset).await;
            assert_eq!(found, Ok(end_offset));
        }
        // Small ones are written when there are many, and when the journal is half full: then the quiet log is, too.
        for number in 0..60 {
            append_durably(&broker.store, &busy, &batch(number, 1, 15_000)).await;
        }
        let found = at_rest(&path("topic7-1"), |found| found > 30).await;
        assert!(found.is_ok_and(|found| found > 30));
        let found = at_rest(&path("topic7-0"), |found| found == 1).await;
        assert_eq!(found, Ok(1));
    });
}
