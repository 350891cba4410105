//! A sliding window over a file that moves forward with a scan and reads ahead. Shell.

use std::io;
use std::path::Path;

use async_lock::{Semaphore, SemaphoreGuard};

use crate::units::{page_floor, to_usize};
use runtime::extent::{ExtentPool, ExtentWriter};
use runtime::ring::{File, FileOptions, Ring};
use runtime::tasks::{self, Task};

/// Most scans are short, so reads start at this size and grow.
const BYTES_MIN: usize = 64 * 1024;
const BYTES_MAX: usize = 1024 * 1024;

/// The memory of a window at its largest: the buffer, the block just read and the readahead.
const MEMORY_BYTES_MAX: usize = 4 * BYTES_MAX;

/// Limits the memory of the scans that open logs, of which thousands may begin at once.
#[derive(Debug)]
pub(crate) struct ScanLimit(Semaphore);

impl ScanLimit {
    pub(crate) fn new(memory_bytes: usize) -> Self {
        Self(Semaphore::new((memory_bytes / MEMORY_BYTES_MAX).max(1)))
    }

    /// Waits until a scan of this many bytes may begin. One that takes a single read does not wait.
    pub(crate) async fn turn(&self, bytes: u64) -> Option<SemaphoreGuard<'_>> {
        if bytes <= BYTES_MIN as u64 {
            return None;
        }
        Some(self.0.acquire().await)
    }
}

/// Opens a file for reads that bypass the page cache.
pub(in crate::log) async fn open_direct(ring: &Ring, path: &Path) -> io::Result<File> {
    ring.open(path, FileOptions::READ.direct()).await
}

/// The buffered part of a file that is being scanned.
pub(crate) struct Window {
    ring: Ring,
    pool: ExtentPool,
    file: File,
    start: u64,
    bytes: Vec<u8>,
    /// The size of the next read.
    next_bytes: usize,
    /// The readahead in flight, once the scan is long enough.
    ahead: Option<Task<io::Result<ExtentWriter>>>,
    ended: bool,
}

impl Window {
    /// For a scan that begins at `position`.
    pub(crate) fn new(ring: &Ring, pool: &ExtentPool, file: &File, position: u64) -> Self {
        Self {
            ring: ring.clone(),
            pool: pool.clone(),
            file: file.clone(),
            start: page_floor(position),
            bytes: Vec::new(),
            next_bytes: BYTES_MIN,
            ahead: None,
            ended: false,
        }
    }

    /// Returns the bytes from `position` on, at least `needed` if the file has them. Earlier bytes
    /// are discarded.
    pub(crate) async fn at(&mut self, position: u64, needed: usize) -> io::Result<&[u8]> {
        let end = position + needed as u64;
        if position >= self.end() + self.next_bytes as u64 {
            // The scan has skipped beyond the next read, so restart there.
            *self = Self::new(&self.ring, &self.pool, &self.file, position);
        }
        if self.end() < end && !self.ended {
            let passed = to_usize(position - self.start).min(self.bytes.len());
            self.bytes.drain(..passed);
            self.start += passed as u64;
        }
        while self.end() < end && !self.ended {
            self.read_more().await?;
        }
        let skipped = to_usize(position - self.start);
        Ok(self.bytes.get(skipped..).unwrap_or_default())
    }

    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    async fn read_more(&mut self) -> io::Result<()> {
        let requested = self.next_bytes;
        let block = match self.ahead.take() {
            Some(ahead) => ahead.await?,
            None => self.next_read().await?,
        };
        self.ended = block.len() < requested;
        self.bytes.extend_from_slice(block.as_slice());
        self.next_bytes = (requested * 4).min(BYTES_MAX);
        if requested == BYTES_MAX && !self.ended {
            self.ahead = Some(tasks::start(&self.ring, self.next_read()).await);
        }
        Ok(())
    }

    fn next_read(&self) -> impl Future<Output = io::Result<ExtentWriter>> + 'static {
        let ring = self.ring.clone();
        let file = self.file.clone();
        let position = self.end();
        let into = self.pool.allocate(self.next_bytes);
        let bytes = self.next_bytes;
        async move { ring.read_at(&file, into, bytes, position).await }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::task::{Context, Waker};

    use super::*;
    use runtime::extent::PoolOptions;
    use runtime::ring::{FileOptions, RingOptions};

    #[test]
    fn long_scans_take_turns_within_the_memory() {
        let limit = ScanLimit::new(2 * MEMORY_BYTES_MAX);
        let begin = |bytes| {
            let turn = std::pin::pin!(limit.turn(bytes));
            turn.poll(&mut Context::from_waker(Waker::noop()))
        };
        let (first, second) = (begin(1 << 20), begin(1 << 20));
        assert!(first.is_ready() && second.is_ready());
        assert!(begin(1 << 20).is_pending());
        assert!(begin(4_096).is_ready());
        drop(first);
        assert!(begin(1 << 20).is_ready());
    }

    /// Steps of all sizes, over every boundary between two reads.
    #[test]
    fn a_scan_sees_the_whole_file() {
        const BYTES: usize = 5 * BYTES_MAX + 777;
        let content: Vec<u8> = (0..=250).cycle().take(BYTES).collect();
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(&content).unwrap();
        let ring = Ring::new(&RingOptions::default()).unwrap();
        let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
        tasks::block_on(&ring, async {
            let options = FileOptions {
                read: true,
                direct: true,
                ..Default::default()
            };
            let file = ring.open(file.path(), options).await.unwrap();
            let mut position = 4_999;
            let mut window = Window::new(&ring, &pool, &file, position as u64);
            for step in (0..).map(|count| 61 + count * 7_919 % 90_000) {
                let left = &content[position..];
                let seen = window.at(position as u64, step).await.unwrap();
                assert!(seen.len() >= step.min(left.len()), "at {position}");
                assert!(left.starts_with(seen), "at {position}");
                if left.len() <= step {
                    break;
                }
                position += step;
            }
            assert!(window.at(BYTES as u64, 1).await.unwrap().is_empty());
        });
    }
}
