//! Copies one file of a log that moves to another data directory, and reads the copy back. Shell.
//!
//! All reads bypass the page cache. The copy must have the checksum of the bytes that were read from the source, and that
//! of a segment must also pass the scrubber's check. If it fails only the latter, the source is corrupt.

use std::io;
use std::path::{Path, PathBuf};

use runtime::extent::ExtentWriter;
use runtime::ring::{File, FileOptions, WriteSync, is_shortage};
use thiserror::Error;

use crate::log::indexes::aborted::Digest;
use crate::log::reading::scan::ScanError;
use crate::log::reading::window::open_direct;
use crate::scrub::{ScrubJob, SegmentFault, check_segment};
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

impl<P: AsyncFn(Transfer) -> io::Result<()>> FileCopy<'_, P> {
    /// Copies a file that has no batches.
    pub(super) async fn copy_file(&self) -> Result<(), MoveError> {
        let written = self.write(u64::MAX).await?;
        self.compare(written).await
    }

    /// Copies the batches of a segment.
    pub(super) async fn copy_segment(&self, job: &ScrubJob) -> Result<(), MoveError> {
        let written = self.write(job.bytes).await?;
        match self.scan(job).await {
            Ok(found) if found == written => Ok(()),
            Ok(_) => Err(MoveError::CorruptCopy(self.to.clone())),
            Err(fault @ MoveError::CorruptSource { .. }) => {
                self.compare(written).await?;
                Err(fault)
            }
            Err(error) => Err(error),
        }
    }

    /// Writes the copy durably, and returns the digest of what was read from the source.
    async fn write(&self, bytes_max: u64) -> Result<Digest, MoveError> {
        let ring = &self.target.ring;
        let from = match open_direct(ring, self.from).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(self.unreadable(error)),
            opened => opened.map_err(MoveError::Io),
        }?;
        let to = ring.open(&self.to, FileOptions::CREATE.direct()).await?;
        let bytes = ring.file_len(&from)?.min(bytes_max);
        let mut digest = Digest::default();
        while digest.bytes < bytes {
            let position = digest.bytes;
            let length = PIECE_BYTES.min(to_usize(bytes - position));
            let piece = self.read_piece(&from, position).await;
            let mut piece = piece.map_err(|error| self.unreadable(error))?;
            let read = piece.as_slice().get(..length);
            let read = read.ok_or_else(|| self.unreadable(io::ErrorKind::UnexpectedEof.into()))?;
            digest = digest.followed_by(read);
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

    /// Verifies the batches of the copy, and returns their digest. It attributes an invalid batch to the source, which the
    /// caller has to confirm.
    async fn scan(&self, job: &ScrubJob) -> Result<Digest, MoveError> {
        let job = ScrubJob {
            path: self.to.clone(),
            ..job.clone()
        };
        let failed = |fault| match fault {
            SegmentFault::Scan {
                error: ScanError::Io { error, .. },
                ..
            } => MoveError::Io(error),
            SegmentFault::Scan { .. } | SegmentFault::Epoch(_) => corrupt_source(self.from, &fault),
        };
        let mut digest = Digest::default();
        let mut unpaced = 0;
        let on_batch = async |batch: &[u8]| {
            digest = digest.followed_by(batch);
            unpaced += batch.len();
            if unpaced >= PIECE_BYTES {
                (self.pace)(Transfer::Verified(std::mem::take(&mut unpaced))).await?;
            }
            Ok(())
        };
        let checked = check_segment(&self.target.ring, &self.target.pool, &job, on_batch);
        checked.await.map_err(failed)?;
        Ok(digest)
    }

    /// Fails unless the copy has what was written to it.
    async fn compare(&self, written: Digest) -> Result<(), MoveError> {
        let copy = open_direct(&self.target.ring, &self.to).await?;
        let mut found = Digest::default();
        for position in (0..self.target.ring.file_len(&copy)?).step_by(PIECE_BYTES) {
            let piece = self.read_piece(&copy, position).await?;
            found = found.followed_by(piece.as_slice());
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
        corrupt_source(self.from, &error)
    }
}

pub(super) fn corrupt_source(path: &Path, cause: &dyn ToString) -> MoveError {
    MoveError::CorruptSource {
        path: path.to_owned(),
        cause: cause.to_string(),
    }
}
