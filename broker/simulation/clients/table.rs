//! A producer of the compacted topic: it overwrites and deletes a few keys, and then moves on to the next ones for good.

use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::records::{BatchBuilder, BatchOptions};
use runtime::clock;

use super::Client;
use super::producer::Acks;
use super::values::{Key, Value};
use crate::simulation::plan::TABLE;

/// Above the keys that other clients write.
const FIRST_KEY: Key = 1 << 20;
/// Records until the keys move on by one.
const RECORDS_A_KEY: u64 = 6;
const TOMBSTONE_PERMILLE: u64 = 300;

/// A batch of keys and values; `None` is a tombstone.
pub(crate) fn batch(records: impl Iterator<Item = (Key, Option<Value>)>) -> Bytes {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    for (key, value) in records {
        let (key, value) = (key.to_be_bytes(), value.map(Value::to_bytes));
        let value = value.as_ref().map(<[u8; 8]>::as_slice);
        builder.append(clock::now_ms(), Some(&key), value, &[]);
    }
    builder.build()
}

/// Writes until the faults are over. The audit of the replicas learns what was committed.
pub(crate) async fn run(client: Rc<Client>) {
    while !client.context.is_over.get() {
        client.pause((50, 350)).await;
        let Some((id, name, leader)) = client.any_partition_of(|topic| topic == TABLE) else {
            client.refresh().await;
            continue;
        };
        let values = client.next_values(client.draw((1, 3)));
        let records = batch(values.into_iter().map(|value| {
            let key = FIRST_KEY + value.number / RECORDS_A_KEY + client.draw((0, 2));
            let is_tombstone = client.random.borrow_mut().chance(TOMBSTONE_PERMILLE);
            (key, (!is_tombstone).then_some(value))
        }));
        let response = client
            .produce((id, &name, leader), Acks::All, records)
            .await;
        if response.is_none_or(|response| response.error_code != ErrorCode::None.code()) {
            client.refresh().await;
        }
    }
}
