//! The result of a read: tail memory or a range of a sealed segment's file. It is never copied, and
//! another thread may send it. Shell: it reads files.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::log::page_cache;
use crate::units::{page_ceil, page_floor, to_usize};
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{File, Ring};

/// The size of one file read. It is limited because the next journal write queues behind it.
const PIECE_BYTES: u64 = 256 * 1024;

/// The file of a sealed segment. It is immutable, but may be unlinked while it is being read.
#[derive(Debug)]
pub struct SegmentFile {
    /// Opened for direct I/O, for data that is read for the first time.
    direct: File,
    /// Opened through the page cache, for `sendfile` of data that is read again.
    cached: File,
    /// The end of what was sent so far.
    sent_upto: AtomicU64,
    /// The path at the time it was opened.
    path: PathBuf,
}

impl SegmentFile {
    pub(super) fn new(direct: File, cached: File, path: PathBuf) -> Arc<Self> {
        page_cache::disable_readahead(&cached);
        Arc::new(Self {
            direct,
            cached,
            sent_upto: AtomicU64::default(),
            path,
        })
    }

    pub(super) fn direct(&self) -> &File {
        &self.direct
    }

    /// What `sendfile` reads from.
    #[must_use]
    pub fn cached(&self) -> &File {
        &self.cached
    }
}

/// Bytes of a sealed segment.
#[derive(Debug, Clone)]
pub struct FileRange {
    pub file: Arc<SegmentFile>,
    pub position: u64,
    pub bytes: u32,
}

impl FileRange {
    fn end(&self) -> u64 {
        self.position + u64::from(self.bytes)
    }

    /// Records that the range is being sent. Returns whether it was sent before, which makes it
    /// worth caching.
    #[must_use]
    pub fn mark_sent(&self) -> bool {
        self.file.sent_upto.fetch_max(self.end(), Ordering::Relaxed) >= self.end()
    }

    /// Reads the range with direct I/O.
    ///
    /// # Errors
    /// As pread(2); a file shorter than the range is an unexpected end. The log names the file.
    pub async fn load(&self, ring: &Ring, pool: &ExtentPool) -> io::Result<Vec<ExtentSlice>> {
        let range = self.position..self.end();
        let read = read_pieces(ring, pool, &self.file.direct, range).await;
        read.inspect_err(|error| self.log_unreadable(error))
    }

    /// Brings the range into the page cache, so that `sendfile` does not wait for the disk.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub async fn load_cache(&self, ring: &Ring, pool: &ExtentPool) -> io::Result<()> {
        page_cache::will_need(&self.file.cached, self.position, self.bytes);
        // When the last page is there, so are those before it.
        let last = self.end().saturating_sub(1)..self.end();
        let waited = read_pages(ring, pool, &self.file.cached, last).await;
        waited
            .map(drop)
            .inspect_err(|error| self.log_unreadable(error))
    }

    /// Reads the range into memory through the page cache.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub async fn load_cached(
        &self,
        ring: &Ring,
        pool: &ExtentPool,
    ) -> io::Result<Vec<ExtentSlice>> {
        page_cache::will_need(&self.file.cached, self.position, self.bytes);
        let range = self.position..self.end();
        let read = read_pieces(ring, pool, &self.file.cached, range).await;
        read.inspect_err(|error| self.log_unreadable(error))
    }

    fn log_unreadable(&self, error: &io::Error) {
        let path = self.file.path.display();
        let position = self.position;
        tracing::error!(
            position,
            bytes = self.bytes,
            "{path} cannot be read: {error}"
        );
    }
}

/// Reads a range of a file piece by piece.
pub(super) async fn read_pieces(
    ring: &Ring,
    pool: &ExtentPool,
    file: &File,
    range: Range<u64>,
) -> io::Result<Vec<ExtentSlice>> {
    let mut pieces = Vec::new();
    let mut position = range.start;
    while position < range.end {
        let end = range.end.min(page_floor(position) + PIECE_BYTES);
        pieces.push(read_pages(ring, pool, file, position..end).await?);
        position = end;
    }
    Ok(pieces)
}

/// Reads a range of a file, with the pages around it.
pub(super) async fn read_pages(
    ring: &Ring,
    pool: &ExtentPool,
    file: &File,
    range: Range<u64>,
) -> io::Result<ExtentSlice> {
    let start = page_floor(range.start);
    let bytes = to_usize(page_ceil(range.end) - start);
    let block = ring
        .read_at(file, pool.allocate(bytes), bytes, start)
        .await?;
    let wanted = to_usize(range.start - start)..to_usize(range.end - start);
    if block.len() < wanted.end {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(block.freeze().slice(wanted))
}

/// A piece of what a read returns.
#[derive(Debug, Clone)]
pub enum LogPart {
    Memory(ExtentSlice),
    File(FileRange),
    /// From the remote tier.
    Remote(bytes::Bytes),
}

/// Whole batches, in order; the first one holds the offset that was asked for. A batch may go on
/// from one part to the next.
#[derive(Debug, Clone, Default)]
pub struct LogSlice {
    pub parts: Vec<LogPart>,
    /// The total size of all parts.
    pub bytes: usize,
    /// The exclusive upper bound of the batches' offsets. Meaningless if the slice is empty.
    pub end_offset: i64,
}

impl LogSlice {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    pub(crate) fn from_memory(slices: impl Iterator<Item = ExtentSlice>, end_offset: i64) -> Self {
        let parts: Vec<LogPart> = slices.map(LogPart::Memory).collect();
        let bytes = parts.iter().map(LogPart::bytes).sum();
        Self {
            parts,
            bytes,
            end_offset,
        }
    }

    /// Copies all parts into one buffer, for callers that need to parse the batches.
    ///
    /// # Errors
    /// As [`FileRange::load`].
    pub async fn to_vec(&self, ring: &Ring, pool: &ExtentPool) -> io::Result<Vec<u8>> {
        let mut all = Vec::new();
        for part in &self.parts {
            match part {
                LogPart::Memory(slice) => all.extend_from_slice(slice),
                LogPart::Remote(bytes) => all.extend_from_slice(bytes),
                LogPart::File(range) => {
                    for piece in range.load(ring, pool).await? {
                        all.extend_from_slice(&piece);
                    }
                }
            }
        }
        Ok(all)
    }
}

impl LogPart {
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            Self::Memory(slice) => slice.len(),
            Self::Remote(bytes) => bytes.len(),
            Self::File(range) => range.bytes as usize,
        }
    }
}
