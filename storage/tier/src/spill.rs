//! The disk cache: one unnamed file that is written as a ring buffer. Nothing in it outlives the
//! process. Shell.

use std::collections::{HashMap, VecDeque};
use std::fs;
use std::io;
use std::path::Path;

use bytes::Bytes;
use protocol::types::Uuid;
use tokio::sync::Mutex;

use crate::cache::ChunkId;
use crate::direct::{DirectFile, PAGE_BYTES};

#[derive(Debug, Clone, Copy)]
struct Slot {
    position: u64,
    bytes: usize,
    crc: u32,
}

#[derive(Debug, Default)]
struct Contents {
    slots: HashMap<ChunkId, Slot>,
    order: VecDeque<(u64, ChunkId)>,
    /// The logical write position. It keeps growing when the file wraps around.
    end: u64,
}

#[derive(Debug)]
pub(crate) struct Spill {
    file: DirectFile,
    capacity: u64,
    contents: Mutex<Contents>,
}

impl Spill {
    pub(crate) fn new(directory: &Path, bytes: u64) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        Ok(Self {
            file: DirectFile::new(tempfile::tempfile_in(directory)?),
            capacity: bytes - bytes % PAGE_BYTES as u64,
            contents: Mutex::default(),
        })
    }

    pub(crate) async fn has(&self, id: ChunkId) -> bool {
        self.contents.lock().await.slots.contains_key(&id)
    }

    /// The checksum detects a slot that has not been written yet or has been overwritten.
    pub(crate) async fn get(&self, id: ChunkId) -> Option<Bytes> {
        let slot = *self.contents.lock().await.slots.get(&id)?;
        self.file
            .read(slot.position % self.capacity, slot.bytes)
            .await
            .ok()
            .filter(|chunk| crc32c::crc32c(chunk) == slot.crc)
    }

    pub(crate) async fn put(&self, id: ChunkId, chunk: Bytes) {
        let room = chunk.len().next_multiple_of(PAGE_BYTES) as u64;
        let crc = crc32c::crc32c(&chunk);
        let mut contents = self.contents.lock().await;
        if room == 0 || room > self.capacity || contents.slots.contains_key(&id) {
            return;
        }
        let fits = contents.end % self.capacity + room <= self.capacity;
        let position = contents
            .end
            .next_multiple_of(if fits { 1 } else { self.capacity });
        contents.end = position + room;
        while let Some((_, oldest)) = contents
            .order
            .pop_front_if(|oldest| oldest.0 + self.capacity < position + room)
        {
            contents.slots.remove(&oldest);
        }
        contents.order.push_back((position, id));
        contents.slots.insert(
            id,
            Slot {
                position,
                bytes: chunk.len(),
                crc,
            },
        );
        drop(contents);
        if let Err(error) = self.file.write(position % self.capacity, chunk).await {
            tracing::warn!("failed to write to the tiered storage disk cache: {error}");
        }
    }

    pub(crate) async fn forget(&self, segment: Uuid) {
        self.contents
            .lock()
            .await
            .slots
            .retain(|id, _| id.0 != segment);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_chunks_stay() {
        let directory = tempfile::tempdir().unwrap();
        let spill = Spill::new(directory.path(), 30_000).unwrap();
        let id = |number: u8| (Uuid::ZERO, "log", number.into());
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            for number in 0..10 {
                spill.put(id(number), vec![number; 5000].into()).await;
            }
            for number in 0..10 {
                assert_eq!(
                    spill.get(id(number)).await,
                    (number >= 7).then(|| vec![number; 5000].into())
                );
            }
        });
    }
}
