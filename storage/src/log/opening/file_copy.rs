//! Copies one file of a log that moves to another data directory, and reads the copy back. Shell.
//!
//! All reads bypass the page cache. The copy must have the checksum of the bytes that were read from the source, and that
//! of a segment must also pass the scrubber's check. If it fails only the latter, the source is corrupt.

use std::io;
use std::path::{Path, PathBuf};

use crc32c::crc32c_append;
use runtime::extent::ExtentWriter;
use runtime::ring::{File, FileOptions, WriteSync, is_shortage};
use thiserror::Error;

use crate::log::reading::scan::ScanError;
use crate::log::reading::window::open_direct;
use crate::scrub::{ScrubJob, SegmentCheck, SegmentFault};
use crate::store::Store;
use crate::units::to_usize;

/// The size of one copy operation. It is small because journal writes queue behind it.
const PIECE_BYTES: usize = 256 << 10;

/// Why a log was not moved.
#[derive(Debug, Error)]
pub enum MoveError {
    /// The log has been reported as corrupt.
    #[error("{} is corrupt: {cause}", path.display())]
    CorruptSource { path: PathBuf, cause: String },
    #[error(
        "{} does not have the bytes that were written to it; check the disk of that directory",
        .0.display()
    )]
    CorruptCopy(PathBuf),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The bytes of one step of a move.
#[derive(Clone, Copy, Debug)]
pub enum Transfer {
    /// Read from the source, and written to the target.
    Copied(usize),
    /// Read from the target.
    Verified(usize),
}

pub(super) struct FileCopy<'a, P> {
    pub(super) target: &'a Store,
    pub(super) from: &'a Path,
    pub(super) to: PathBuf,
    /// Called after each step. Its error ends the copy.
    pub(super) pace: P,
}

/// The size and the checksum of a file's content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Digest {
    bytes: u64,
    crc: u32,
}

impl Digest {
    fn add(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.crc = crc32c_append(self.crc, bytes);
    }
}

impl<P: AsyncFn(Transfer) -> io::Result<()>> FileCopy<'_, P> {
    /// Copies a file that has no batches.
    pub(super) async fn copy_file(&self) -> Result<(), MoveError> {
        let written = self.write(u64::MAX).await?;
        self.compare(written).await
    }

    /// Copies the batches of a segment.
    pub(super) async fn copy_segment(&self, job: &ScrubJob) -> Result<(), MoveError> {
        let written = self.write(job.bytes).await?;
        let fault = match self.scan(job).await? {
            Ok(found) if found == written => return Ok(()),
            Ok(_) => return Err(MoveError::CorruptCopy(self.to.clone())),
            Err(SegmentFault::Scan {
                error: ScanError::Io { error, .. },
                ..
            }) => return Err(error.into()),
            Err(fault) => fault,
        };
        self.compare(written).await?;
        Err(MoveError::CorruptSource {
            path: self.from.to_owned(),
            cause: fault.to_string(),
        })
    }

    /// Writes the copy durably, and returns the digest of what was read from the source.
    async fn write(&self, bytes_max: u64) -> Result<Digest, MoveError> {
        let ring = &self.target.ring;
        let from = match open_direct(ring, self.from).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(self.unreadable(error)),
            opened => opened.map_err(MoveError::Io),
        }?;
        let options = FileOptions {
            write: true,
            create: true,
            direct: true,
            ..FileOptions::default()
        };
        let to = ring.open(&self.to, options).await?;
        let bytes = ring.file_len(&from)?.min(bytes_max);
        let mut digest = Digest::default();
        while digest.bytes < bytes {
            let position = digest.bytes;
            let length = PIECE_BYTES.min(to_usize(bytes - position));
            let piece = self.read_piece(&from, position).await;
            let mut piece = piece.map_err(|error| self.unreadable(error))?;
            let read = piece.as_slice().get(..length);
            digest.add(read.ok_or_else(|| self.unreadable(io::ErrorKind::UnexpectedEof.into()))?);
            piece.zero_page_tail();
            let padded = piece.padded_slice(0..piece.len());
            ring.write_at(&to, [padded], position, WriteSync::None)
                .await?;
            (self.pace)(Transfer::Copied(length)).await?;
        }
        ring.truncate(&to, bytes).await?;
        ring.sync_all(&to).await?;
        Ok(digest)
    }

    /// Verifies the batches of the copy, and returns their digest. The outer error is that of the pace.
    async fn scan(&self, job: &ScrubJob) -> io::Result<Result<Digest, SegmentFault>> {
        let job = ScrubJob {
            path: self.to.clone(),
            ..job.clone()
        };
        let mut check = match SegmentCheck::open(&self.target.ring, &self.target.pool, &job).await {
            Ok(check) => check,
            Err(fault) => return Ok(Err(fault)),
        };
        let mut digest = Digest::default();
        let mut unpaced = 0;
        loop {
            match check.next().await {
                Ok(Some(batch)) => {
                    digest.add(batch);
                    unpaced += batch.len();
                }
                Ok(None) => return Ok(check.finish().map(|()| digest)),
                Err(fault) => return Ok(Err(fault)),
            }
            if unpaced >= PIECE_BYTES {
                (self.pace)(Transfer::Verified(std::mem::take(&mut unpaced))).await?;
            }
        }
    }

    /// Fails unless the copy has what was written to it.
    async fn compare(&self, written: Digest) -> Result<(), MoveError> {
        let copy = open_direct(&self.target.ring, &self.to).await?;
        let mut found = Digest::default();
        for position in (0..self.target.ring.file_len(&copy)?).step_by(PIECE_BYTES) {
            let piece = self.read_piece(&copy, position).await?;
            found.add(piece.as_slice());
            (self.pace)(Transfer::Verified(piece.len())).await?;
        }
        if found != written {
            return Err(MoveError::CorruptCopy(self.to.clone()));
        }
        Ok(())
    }

    async fn read_piece(&self, file: &File, position: u64) -> io::Result<ExtentWriter> {
        let into = self.target.pool.allocate(PIECE_BYTES);
        let ring = &self.target.ring;
        ring.read_at(file, into, PIECE_BYTES, position).await
    }

    fn unreadable(&self, error: io::Error) -> MoveError {
        if is_shortage(&error) {
            return MoveError::Io(error);
        }
        MoveError::CorruptSource {
            path: self.from.to_owned(),
            cause: error.to_string(),
        }
    }
}
