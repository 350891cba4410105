//! Chunks of objects, in memory and on disk. Shell.
//!
//! A chunk goes from memory to the disk when nobody has read it to its end yet, or when it had to be downloaded twice. So one
//! consumer that reads through the history costs the disk nothing.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use protocol::types::Uuid;
use tokio::sync::{Mutex, OnceCell, Semaphore};

use crate::layout::CHUNK_BYTES;
use crate::spill::Spill;

/// The segment, the suffix of the object, and the number within it.
pub(crate) type ChunkId = (Uuid, &'static str, usize);

const LOADS_AT_ONCE: usize = 8;
const CHUNKS_MAX: usize = 2048;
const REMEMBERED_MAX: usize = 50_000;

#[derive(Debug, Default)]
struct Held {
    bytes: Arc<OnceCell<Bytes>>,
    used: u64,
    is_done_with: bool,
}

#[derive(Debug, Default)]
struct Memory {
    held: HashMap<ChunkId, Held>,
    uses: u64,
    dropped: HashSet<ChunkId>,
}

#[derive(Debug)]
pub(crate) struct Cache {
    memory: Mutex<Memory>,
    memory_bytes: usize,
    loading: Semaphore,
    spill: Spill,
}

impl Cache {
    pub(crate) fn new(memory_bytes: usize, spill: Spill) -> Self {
        Self {
            memory: Mutex::default(),
            memory_bytes,
            loading: Semaphore::new((memory_bytes / CHUNK_BYTES / 2).clamp(1, LOADS_AT_ONCE)),
            spill,
        }
    }

    /// Those who want the same chunk share one download. `is_done_with`: the reader will not come back for it.
    pub(crate) async fn get(
        &self,
        id: ChunkId,
        is_done_with: bool,
        download: impl Future<Output = Result<Bytes>>,
    ) -> Result<Bytes> {
        let cell = {
            let memory = &mut *self.memory.lock().await;
            memory.uses += 1;
            let held = memory.held.entry(id).or_default();
            held.used = memory.uses;
            held.is_done_with |= is_done_with;
            Arc::clone(&held.bytes)
        };
        let load = async || {
            let _turn = self.loading.acquire().await?;
            while let Some((id, chunk)) = self.make_room().await {
                self.spill.put(id, chunk).await;
            }
            match self.spill.get(id).await {
                Some(chunk) => Ok(chunk),
                None => download.await,
            }
        };
        cell.get_or_try_init(load).await.cloned()
    }

    /// Drops chunks until there is room, or up to one that is to go to the disk.
    async fn make_room(&self) -> Option<(ChunkId, Bytes)> {
        let Memory { held, dropped, .. } = &mut *self.memory.lock().await;
        while held.len() > CHUNKS_MAX
            || held
                .values()
                .filter_map(|it| it.bytes.get())
                .map(Bytes::len)
                .sum::<usize>()
                > self.memory_bytes
        {
            let idle = held.iter().filter(|it| Arc::strong_count(&it.1.bytes) == 1);
            let id = *idle.min_by_key(|(_, it)| it.used)?.0;
            let oldest = held.remove(&id)?;
            if dropped.len() == REMEMBERED_MAX {
                dropped.clear();
            }
            if let Some(chunk) = oldest.bytes.get()
                && (!dropped.insert(id) || !oldest.is_done_with)
            {
                return Some((id, chunk.clone()));
            }
        }
        None
    }

    /// Whether a chunk is neither here nor on its way, and no reader waits for a turn.
    pub(crate) async fn may_read_ahead(&self, id: ChunkId) -> bool {
        self.loading.available_permits() > 0 && !self.memory.lock().await.held.contains_key(&id)
    }

    /// What came of a segment may be damaged.
    pub(crate) async fn forget(&self, segment: Uuid) {
        self.memory
            .lock()
            .await
            .held
            .retain(|id, _| id.0 != segment);
        self.spill.forget(segment).await;
    }
}
