//! Kafka's producer snapshot, version 1: the last batch and the open transaction of each producer.
//! Pure.

use anyhow::ensure;
use bytes::Bytes;
use protocol::codec::{Reader, Writer};
use storage::log::producer_state::producer::{BatchMark, Producer};
use storage::log::producer_state::producers::Producers;

const VERSION: i16 = 1;

pub(crate) fn encode(producers: &Producers) -> Vec<u8> {
    let mut body = Writer::new();
    body.i32(i32::try_from(producers.len()).unwrap_or(i32::MAX));
    for (id, producer) in producers.iter() {
        let last = producer.marks().last();
        body.i64(id);
        body.i16(producer.epoch);
        body.i32(last.map_or(-1, |batch| batch.last_sequence));
        body.i64(last.map_or(-1, |batch| batch.last_offset));
        body.i32(
            last.and_then(|batch| i32::try_from(batch.last_offset - batch.base_offset).ok())
                .unwrap_or(0),
        );
        body.i64(producer.last_timestamp);
        body.i32(producer.coordinator_epoch);
        body.i64(producer.txn_first_offset.unwrap_or(-1));
    }
    [
        &VERSION.to_be_bytes()[..],
        &crc32c::crc32c(body.as_slice()).to_be_bytes(),
        body.as_slice(),
    ]
    .concat()
}

pub(crate) fn decode(bytes: Bytes) -> anyhow::Result<Producers> {
    let mut read = Reader::new(bytes);
    let mut producers = Producers::default();
    ensure!(
        read.i16()? == VERSION && read.u32()? == crc32c::crc32c(&read.rest()),
        "its producer snapshot is corrupt"
    );
    for _ in 0..read.i32()? {
        let id = read.i64()?;
        let epoch = read.i16()?;
        let last_sequence = read.i32()?;
        let last_offset = read.i64()?;
        let delta = read.i32()?;
        let timestamp = read.i64()?;
        let mut producer = Producer::new(epoch, timestamp);
        producer.coordinator_epoch = read.i32()?;
        producer.txn_first_offset = Some(read.i64()?).filter(|offset| *offset >= 0);
        if last_offset >= 0 && delta >= 0 {
            producer.push(BatchMark {
                first_sequence: last_sequence.wrapping_sub(delta) & i32::MAX,
                last_sequence,
                base_offset: last_offset - i64::from(delta),
                last_offset,
                timestamp,
            });
        }
        producers.restore(id, producer);
    }
    Ok(producers)
}
