//! The cache of remote chunks, in memory and on disk. Shell.
//!
//! A chunk that is evicted from memory is written to disk only if no reader has reached its end
//! yet, or if it was evicted before. A single consumer that reads through old data therefore causes
//! no disk writes.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use protocol::types::Uuid;
use tokio::sync::{Mutex, OnceCell, Semaphore};

use crate::layout::CHUNK_BYTES;
use crate::spill::Spill;

/// The segment id, the object's suffix, and the chunk's index within the object.
pub(crate) type ChunkId = (Uuid, &'static str, usize);

const CONCURRENT_DOWNLOADS_MAX: usize = 8;
const CONCURRENT_DISK_READS_MAX: usize = 2;
/// Bounds the scan for the oldest among small chunks. It never limits the memory for whole ones.
const CHUNKS_MAX: usize = 2048;
const REMEMBERED_MAX: usize = 50_000;

#[derive(Debug, Default)]
struct CachedChunk {
    bytes: Arc<OnceCell<Bytes>>,
    used: u64,
    is_consumed: bool,
}

#[derive(Debug, Default)]
struct Memory {
    held: HashMap<ChunkId, CachedChunk>,
    uses: u64,
    dropped: HashSet<ChunkId>,
}

#[derive(Debug)]
pub(crate) struct Cache {
    memory: Mutex<Memory>,
    memory_bytes: usize,
    downloads: Semaphore,
    /// Separate from `downloads`, so that a slow store delays no reader whose chunk is on the disk.
    disk_reads: Semaphore,
    spill: Spill,
}

impl Cache {
    pub(crate) fn new(memory_bytes: usize, spill: Spill) -> Self {
        let chunks = memory_bytes / CHUNK_BYTES;
        Self {
            memory: Mutex::default(),
            memory_bytes,
            downloads: Semaphore::new((chunks / 2).clamp(1, CONCURRENT_DOWNLOADS_MAX)),
            disk_reads: Semaphore::new((chunks / 8).clamp(1, CONCURRENT_DISK_READS_MAX)),
            spill,
        }
    }

    /// Returns a chunk. Concurrent callers share one download. `is_consumed` means that the reader
    /// will not need the chunk again.
    pub(crate) async fn get(
        &self,
        id: ChunkId,
        is_consumed: bool,
        download: impl Future<Output = Result<Bytes>>,
    ) -> Result<Bytes> {
        let cell = {
            let memory = &mut *self.memory.lock().await;
            memory.uses += 1;
            let held = memory.held.entry(id).or_default();
            held.used = memory.uses;
            held.is_consumed |= is_consumed;
            Arc::clone(&held.bytes)
        };
        let load = async || {
            let _turn = self.permits_for(id).await.acquire().await?;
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

    /// Whether a chunk is in memory or on the disk.
    pub(crate) async fn has(&self, id: ChunkId) -> bool {
        let is_loaded = |chunk: &CachedChunk| chunk.bytes.initialized();
        let is_in_memory = self
            .memory
            .lock()
            .await
            .held
            .get(&id)
            .is_some_and(is_loaded);
        is_in_memory || self.spill.has(id).await
    }

    /// The permits to load a chunk that is not in memory.
    async fn permits_for(&self, id: ChunkId) -> &Semaphore {
        if self.spill.has(id).await {
            &self.disk_reads
        } else {
            &self.downloads
        }
    }

    /// Evicts the least recently used chunks until there is room. Stops early to return a chunk
    /// that must be written to disk.
    async fn make_room(&self) -> Option<(ChunkId, Bytes)> {
        let Memory { held, dropped, .. } = &mut *self.memory.lock().await;
        while held.len() > CHUNKS_MAX.max(self.memory_bytes / CHUNK_BYTES)
            || held
                .values()
                .filter_map(|chunk| chunk.bytes.get())
                .map(Bytes::len)
                .sum::<usize>()
                > self.memory_bytes
        {
            let idle = held
                .iter()
                .filter(|(_, chunk)| Arc::strong_count(&chunk.bytes) == 1);
            let id = *idle.min_by_key(|(_, chunk)| chunk.used)?.0;
            let oldest = held.remove(&id)?;
            if dropped.len() == REMEMBERED_MAX {
                dropped.clear();
            }
            if let Some(chunk) = oldest.bytes.get()
                && (!dropped.insert(id) || !oldest.is_consumed)
            {
                return Some((id, chunk.clone()));
            }
        }
        None
    }

    /// Whether a chunk is neither in memory nor being loaded, and no reader is waiting for a
    /// permit that it needs.
    pub(crate) async fn may_read_ahead(&self, id: ChunkId) -> bool {
        let has_permit = self.permits_for(id).await.available_permits() > 0;
        has_permit && !self.memory.lock().await.held.contains_key(&id)
    }

    /// Evicts all chunks of a segment, because they may be corrupt.
    pub(crate) async fn forget(&self, segment: Uuid) {
        self.memory
            .lock()
            .await
            .held
            .retain(|id, _| id.0 != segment);
        self.spill.forget(segment).await;
    }
}
