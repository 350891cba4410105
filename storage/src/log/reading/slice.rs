//! The result of a read: ranges of a segment, which another thread may send. Shell: it reads files.
//!
//! A range keeps neither memory nor a descriptor alive. Its bytes are taken from the tail when they
//! are sent, or from the file if they have been evicted by then. A read that begins in a file is
//! verified on the way, and fails before the last byte of a corrupt batch. While the page cache keeps
//! the bytes, later reads need not verify them again (`verified`).

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use runtime::extent::{ExtentPool, ExtentSlice, WeakSlice};
use runtime::ring::{File, Ring, Socket};
use runtime::tasks;
use smallvec::SmallVec;

use crate::log::reading::shared_file::{FileReader, SharedCheck, SharedFile, Superseded};
use crate::units::to_usize;

/// The size of one file read. It is limited because the next journal write queues behind it.
pub const PIECE_BYTES: usize = 256 * 1024;

/// Bytes of a segment.
#[derive(Debug, Clone)]
pub struct SegmentRange {
    file: Arc<SharedFile>,
    positions: Range<u64>,
    /// The same bytes in the tail.
    memory: Option<WeakSlice>,
    check: Option<SharedCheck>,
}

/// The first bytes of a range. It may hold the file open, so it must be dropped before any wait.
#[derive(Debug)]
pub struct Piece<'a> {
    pub bytes: ExtentSlice,
    /// It is from the file, and no recent read has verified it. So what follows it may be only on the disk.
    pub is_cold: bool,
    range: &'a SegmentRange,
    reader: Option<FileReader<'a>>,
}

impl SegmentRange {
    pub(in crate::log) fn new(
        file: &Arc<SharedFile>,
        positions: Range<u64>,
        memory: Option<WeakSlice>,
    ) -> Self {
        Self {
            file: Arc::clone(file),
            positions,
            memory,
            check: None,
        }
    }

    #[must_use]
    #[inline]
    pub fn bytes(&self) -> usize {
        to_usize(self.positions.end - self.positions.start)
    }

    /// A part of this range.
    ///
    /// # Panics
    /// The part is not within the range.
    #[must_use]
    pub fn slice(&self, part: Range<usize>) -> Self {
        assert!(part.end <= self.bytes(), "{part:?} of {}", self.bytes());
        let start = self.positions.start;
        let positions = start + part.start as u64..start + part.end as u64;
        let memory = self.memory.as_ref().map(|memory| memory.slice(part));
        Self {
            check: self.check.clone(),
            ..Self::new(&self.file, positions, memory)
        }
    }

    /// The whole range, if it is still in the tail and needs no verification.
    #[must_use]
    #[inline]
    pub fn in_memory(&self) -> Option<ExtentSlice> {
        self.memory
            .as_ref()
            .filter(|_| self.check.is_none())?
            .upgrade()
    }

    /// Reads the first bytes of the range, at most `bytes_max`.
    ///
    /// # Errors
    /// As pread(2), a batch is corrupt, or the log no longer has these bytes.
    /// The broker's log names the file.
    pub async fn read<'a>(
        &'a self,
        ring: &'a Ring,
        pool: &'a ExtentPool,
        bytes_max: usize,
    ) -> io::Result<Piece<'a>> {
        let Some(check) = self
            .check
            .as_ref()
            .filter(|_| self.skip_check(bytes_max).is_none())
        else {
            return self.read_unverified(ring, pool, bytes_max).await;
        };
        while let skipped = check.skipped_before(self.positions.start)
            && !skipped.is_empty()
        {
            let skipped = Self::new(&self.file, skipped, None);
            skipped
                .read_unverified(ring, pool, PIECE_BYTES)
                .await?
                .verify(check)?;
            tasks::yield_now().await;
        }
        let mut piece = self.read_unverified(ring, pool, bytes_max).await?;
        piece.is_cold = piece.reader.is_some();
        piece.verify(check)?;
        Ok(piece)
    }

    /// Returns the file if the first bytes of the range, at most `bytes_max`, need no verification.
    fn skip_check(&self, bytes_max: usize) -> Option<File> {
        let start = self.positions.start;
        let piece = start..start + self.bytes().min(bytes_max) as u64;
        let file = self.file.open_if_verified(&piece)?;
        self.check
            .as_ref()
            .is_none_or(|check| check.skip(&piece))
            .then_some(file)
    }

    /// Sends as much of the first [`PIECE_BYTES`] as the socket takes now, without reading them. Returns `None` if they must
    /// be read. The errors are those of [`Piece::send_now`].
    pub fn send_verified(&self, ring: &Ring, socket: &Socket) -> Option<io::Result<usize>> {
        let file = self.skip_check(PIECE_BYTES)?;
        let sent = self.send_file(ring, socket, &file, self.bytes().min(PIECE_BYTES));
        Some(sent.inspect(|bytes| ring.count_read(*bytes)))
    }

    fn send_file(
        &self,
        ring: &Ring,
        socket: &Socket,
        file: &File,
        bytes: usize,
    ) -> io::Result<usize> {
        let sent = ring.send_file_now(socket, file, self.positions.start, bytes)?;
        self.check_not_truncated()?;
        Ok(sent)
    }

    async fn read_unverified<'a>(
        &'a self,
        ring: &'a Ring,
        pool: &'a ExtentPool,
        bytes_max: usize,
    ) -> io::Result<Piece<'a>> {
        let piece = |bytes, reader: Option<FileReader<'a>>| Piece {
            bytes,
            is_cold: reader.as_ref().is_some_and(|reader| reader.has_waited),
            range: self,
            reader,
        };
        let bytes = self.bytes().min(bytes_max);
        if let Some(memory) = self.memory.as_ref().and_then(WeakSlice::upgrade) {
            return Ok(piece(memory.slice(0..bytes), None));
        }
        let (start, written) = (self.positions.start, self.file.written());
        if let Some(skipped) = start.checked_sub(written.end).map(to_usize) {
            let page = written
                .last_page
                .filter(|page| skipped + bytes <= page.len());
            let page = page.ok_or_else(|| io::Error::other(Superseded))?;
            return Ok(piece(page.slice(skipped..skipped + bytes), None));
        }
        let mut reader = self.file.reader(ring, pool);
        let read = reader
            .read(start..written.end.min(start + bytes as u64))
            .await;
        self.check_not_truncated()?;
        let read = read.inspect_err(|error| self.report_unreadable(error))?;
        Ok(piece(read, Some(reader)))
    }

    /// What the next read of a sequential reader is expected to return, if this range is not in the tail.
    #[must_use]
    pub fn following(&self) -> Option<Self> {
        let end = self.positions.end;
        (self.memory.is_none() && self.file.is_sequential(self.positions.start))
            .then(|| Self::new(&self.file, end..end + self.bytes() as u64, None))
    }

    /// Brings the range into the page cache. A failure is left for the read to report.
    pub async fn read_ahead(&self, ring: &Ring, pool: &ExtentPool) {
        let in_file = self.positions.start..self.positions.end.min(self.file.written().end);
        if !in_file.is_empty() {
            drop(self.file.read_ahead(ring, pool, in_file).await);
        }
    }

    fn check_not_truncated(&self) -> io::Result<()> {
        if self.file.written().end <= self.positions.start {
            return Err(io::Error::other(Superseded));
        }
        Ok(())
    }

    fn report_unreadable(&self, error: &io::Error) {
        if Superseded::is_cause_of(error) {
            return;
        }
        self.file.note_failure(error);
        tracing::error!(
            position = self.positions.start,
            bytes = self.bytes(),
            "{} cannot be read: {error}",
            self.file.path().display()
        );
    }
}

impl Piece<'_> {
    fn verify(&self, check: &SharedCheck) -> io::Result<()> {
        let range = self.range;
        let from = self.reader.as_ref().map(|_| &*range.file);
        let taken = check.take(range.positions.start, &self.bytes, from);
        taken.inspect_err(|error| range.report_unreadable(error))
    }

    /// Sends as much as the socket takes now. A piece from the page cache goes by `sendfile`, which
    /// does not wait for the disk because the piece has just been read. If the read had to wait, the
    /// kernel may have reclaimed the first pages meanwhile, so the copy is sent.
    ///
    /// # Errors
    /// As sendfile(2), with `WouldBlock` if the socket is full.
    pub fn send_now(self, ring: &Ring, socket: &Socket) -> io::Result<usize> {
        let cached = self.reader.filter(|reader| !reader.has_waited);
        let Some(file) = cached.and_then(|reader| reader.file) else {
            return socket.send_now(&[self.bytes.into()], false);
        };
        self.range.send_file(ring, socket, &file, self.bytes.len())
    }
}

/// A part of what a read returns.
#[derive(Debug, Clone)]
pub enum LogPart {
    Segment(SegmentRange),
    /// From the remote tier.
    Remote(Bytes),
}

impl LogPart {
    #[must_use]
    #[inline]
    pub fn bytes(&self) -> usize {
        match self {
            Self::Segment(range) => range.bytes(),
            Self::Remote(bytes) => bytes.len(),
        }
    }
}

/// Whole batches, in order; the first one holds the offset that was asked for. A batch may go on
/// from one part to the next.
#[derive(Debug, Clone, Default)]
pub struct LogSlice {
    /// A read from the end of a log usually has one.
    pub parts: SmallVec<LogPart, 1>,
    /// The total size of all parts.
    pub bytes: usize,
    /// The exclusive upper bound of the batches' offsets. Meaningless if the slice is empty.
    pub end_offset: i64,
}

impl LogSlice {
    pub(in crate::log) fn verify_with(&mut self, check: &SharedCheck) {
        for part in &mut self.parts {
            if let LogPart::Segment(range) = part {
                range.check = Some(check.clone());
            }
        }
    }

    pub(in crate::log) fn has_file_failed(&self) -> bool {
        matches!(self.parts.first(), Some(LogPart::Segment(range)) if range.file.has_failed())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Whether the log still has the segment that it refers to.
    #[must_use]
    pub fn is_current(&self) -> bool {
        !matches!(self.parts.first(), Some(LogPart::Segment(range)) if range.file.is_retired())
    }

    /// The parts that have these of its bytes.
    pub fn parts_within(&self, wanted: Range<usize>) -> impl Iterator<Item = LogPart> {
        let mut end = 0;
        self.parts.iter().filter_map(move |part| {
            let start = end;
            end += part.bytes();
            let within =
                wanted.start.clamp(start, end) - start..wanted.end.clamp(start, end) - start;
            (!within.is_empty()).then(|| match part {
                LogPart::Segment(range) => LogPart::Segment(range.slice(within)),
                LogPart::Remote(bytes) => LogPart::Remote(bytes.slice(within)),
            })
        })
    }

    /// Copies all parts into one buffer, for callers that need to parse the batches.
    ///
    /// # Errors
    /// As [`SegmentRange::read`].
    pub async fn to_vec(&self, ring: &Ring, pool: &ExtentPool) -> io::Result<Vec<u8>> {
        let mut all = Vec::with_capacity(self.bytes);
        self.read_all(ring, pool, |bytes| all.extend_from_slice(bytes))
            .await?;
        Ok(all)
    }

    /// Reads all parts, piece by piece.
    pub(in crate::log) async fn read_all(
        &self,
        ring: &Ring,
        pool: &ExtentPool,
        mut take: impl FnMut(&[u8]),
    ) -> io::Result<()> {
        for part in &self.parts {
            match part {
                LogPart::Segment(range) => {
                    let mut done = 0;
                    while done < range.bytes() {
                        let rest = range.slice(done..range.bytes());
                        let piece = rest.read(ring, pool, PIECE_BYTES).await?;
                        take(&piece.bytes);
                        done += piece.bytes.len();
                    }
                }
                LogPart::Remote(bytes) => take(bytes),
            }
        }
        Ok(())
    }
}
