//! Rebuilds the files that a recovery point covers, if they are lost when a log is opened: indexes,
//! transaction indexes and the leader epochs. Shell.
//!
//! Names, sizes and the snapshot show the loss, so an intact log is not read, except for the transaction
//! indexes of compacted segments. No file is written from a segment that does not verify.

use std::io;
use std::ops::Range;
use std::path::Path;

use protocol::records::BatchHeader;

use crate::log::directory;
use crate::log::indexes::aborted::{AbortedIndex, Digest, OpenTransactions};
use crate::log::indexes::derived::{AbortedFile, DerivedFiles};
use crate::log::indexes::index::{BatchLocation, Index};
use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::partition_dir::{Snapshots, read_epochs, size_of_file};
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::scan::{ScanError, SegmentScan};
use crate::log::writing::disk::is_full;
use crate::store::Store;

pub(in crate::log) struct Rebuild<'a> {
    pub(in crate::log) store: &'a Store,
    pub(in crate::log) dir: &'a Path,
    pub(in crate::log) offsets: PartitionOffsets,
    pub(in crate::log) index_interval_bytes: u64,
    pub(in crate::log) point: RecoveryPoint,
}

/// A segment, as far as the recovery point covers it.
struct Covered {
    offsets: Range<i64>,
    aborted: AbortedFile,
    is_index_lost: bool,
    is_aborted_lost: bool,
}

impl Rebuild<'_> {
    /// Returns the segments before that of the recovery point.
    ///
    /// # Errors
    /// A transaction index or the leader epochs are lost and cannot be rebuilt.
    pub(in crate::log) async fn run(
        &self,
        bases: &[i64],
        snapshots: &mut Snapshots,
    ) -> io::Result<Vec<AbortedFile>> {
        let recorded = snapshots.derived.as_ref();
        let mut segments = Vec::new();
        let sealed = &bases[..bases.partition_point(|base| *base < self.point.segment_base)];
        let ends = sealed.iter().skip(1).chain([&self.point.segment_base]);
        for (base, end) in sealed.iter().zip(ends) {
            segments.push(self.inspect_sealed(*base..*end, recorded)?);
        }
        if self.point.position > 0 && self.point.segment_base >= self.offsets.gaps_below {
            segments.push(self.inspect_last(recorded, sealed.is_empty())?);
        }
        let epochs = match recorded {
            Some(recorded) => recorded.epochs.clone(),
            None => read_epochs(&self.store.ring, self.dir)?,
        };
        let are_epochs_lost = recorded.is_none() && epochs.latest().is_none();
        let is_lost = |segment: &Covered| {
            self.is_kept(segment) && (are_epochs_lost || segment.is_aborted_lost)
        };
        if segments.iter().any(is_lost) {
            let epochs = (!are_epochs_lost).then_some(epochs);
            Box::pin(self.replay(&mut segments, epochs, snapshots)).await?;
        }
        if let Err(error) = Box::pin(self.replay_if_replaced(&mut segments, snapshots)).await {
            // The log opens nevertheless, and a read of that index reports it.
            tracing::warn!(dir = %self.dir.display(), %error, "cannot check a transaction index");
        }
        // Indexes come last, because a lost one is evidence for the step above.
        segments.truncate(sealed.len());
        for segment in &segments {
            if segment.is_index_lost && self.is_kept(segment) {
                Box::pin(self.rebuild_index(segment)).await?;
            }
        }
        Ok(segments.iter().map(|segment| segment.aborted).collect())
    }

    /// Compaction may have replaced a segment and its transaction index with files of the same sizes since the snapshot.
    /// That cannot be told from corruption, but a rebuild is right for either.
    async fn replay_if_replaced(
        &self,
        segments: &mut [Covered],
        snapshots: &mut Snapshots,
    ) -> io::Result<()> {
        let Some(recorded) = &snapshots.derived else {
            return Ok(());
        };
        for segment in segments.iter_mut() {
            let (base, digest) = (segment.offsets.start, segment.aborted.digest);
            let is_described = digest.bytes > 0 && digest.crc.is_some();
            segment.is_aborted_lost = false;
            if is_described && base < self.offsets.gaps_below && self.is_kept(segment) {
                let path = directory::txn_index_path(self.dir, base);
                let stored = self.store.ring.read_file_if_there(&path)?;
                segment.is_aborted_lost = !digest.matches(Digest::of(&stored.unwrap_or_default()));
            }
        }
        if segments.iter().any(|segment| segment.is_aborted_lost) {
            let epochs = recorded.epochs.clone();
            self.replay(segments, Some(epochs), snapshots).await?;
        }
        Ok(())
    }

    /// A crash may have left only some files of a deleted segment.
    fn is_kept(&self, segment: &Covered) -> bool {
        segment.offsets.end > self.offsets.log_start
    }

    fn inspect_sealed(
        &self,
        offsets: Range<i64>,
        recorded: Option<&DerivedFiles>,
    ) -> io::Result<Covered> {
        let base_offset = offsets.start;
        let [segment, index, aborted] = directory::segment_files(self.dir, base_offset);
        let ring = &self.store.ring;
        let segment_bytes = ring.file_info(&segment)?.bytes;
        let is_index_lost = size_of_file(ring, &index)?.is_none_or(|bytes| bytes == 0);
        let file_bytes = size_of_file(ring, &aborted)?;
        let expected = recorded.and_then(|files| files.digest_of(base_offset, segment_bytes));
        // Compaction writes the file even if it is empty.
        let may_have_existed = base_offset < self.offsets.first_dirty
            || (is_index_lost && (recorded.is_none() || base_offset < self.offsets.gaps_below));
        Ok(Covered {
            offsets,
            aborted: AbortedFile {
                base_offset,
                segment_bytes,
                digest: expected.unwrap_or_else(|| Digest::of_size(file_bytes.unwrap_or(0))),
            },
            is_index_lost,
            is_aborted_lost: match expected {
                Some(expected) => file_bytes != Some(expected.bytes),
                None => file_bytes.is_none() && may_have_existed,
            },
        })
    }

    /// The segment of the recovery point, whose files may continue after it. A small one has no index,
    /// so that is no reason to read other segments.
    fn inspect_last(&self, recorded: Option<&DerivedFiles>, is_alone: bool) -> io::Result<Covered> {
        let (base_offset, segment_bytes) = (self.point.segment_base, self.point.position);
        let [_, index, aborted] = directory::segment_files(self.dir, base_offset);
        let ring = &self.store.ring;
        let stored = ring.read_file_if_there(&aborted)?.unwrap_or_default();
        let found = AbortedIndex::decode_before(&stored, self.point.end_offset).digest();
        let expected = recorded.and_then(|files| files.digest_of(base_offset, segment_bytes));
        let is_aborted_lost = match expected {
            Some(expected) => !expected.matches(found),
            None => {
                recorded.is_none()
                    && is_alone
                    && stored.is_empty()
                    && size_of_file(ring, &index)?.is_none()
            }
        };
        Ok(Covered {
            offsets: base_offset..self.point.end_offset,
            aborted: AbortedFile {
                base_offset,
                segment_bytes,
                digest: expected.unwrap_or(found),
            },
            is_index_lost: false,
            is_aborted_lost,
        })
    }

    /// Reads all segments, because a transaction may begin in any. `epochs` is `None` if they are lost.
    async fn replay(
        &self,
        segments: &mut [Covered],
        epochs: Option<LeaderEpochs>,
        snapshots: &mut Snapshots,
    ) -> io::Result<()> {
        let (mut open, mut found_epochs) = (OpenTransactions::default(), LeaderEpochs::default());
        let mut is_changed = epochs.is_none();
        for segment in segments.iter_mut().filter(|segment| self.is_kept(segment)) {
            let mut aborted = AbortedIndex::default();
            let scanned = self.scan(segment, |header, batch| {
                found_epochs.assign(header.partition_leader_epoch, header.base_offset);
                open.note(header, batch, &mut aborted);
            });
            scanned.await.map_err(cannot_replay)?;
            is_changed |= self.restore_aborted(segment, &aborted).await?;
        }
        if !is_changed {
            return Ok(());
        }
        let files = segments.iter().map(|segment| segment.aborted);
        let derived = DerivedFiles::new(&epochs.unwrap_or(found_epochs), files);
        let bytes = snapshot::encode(&self.point, &snapshots.producers, Some(&derived));
        snapshots.derived = Some(derived);
        let path = directory::snapshot_path(self.dir, self.point.end_offset);
        self.write(&path, &bytes).await
    }

    /// Returns whether it wrote the file.
    async fn restore_aborted(
        &self,
        segment: &mut Covered,
        aborted: &AbortedIndex,
    ) -> io::Result<bool> {
        let (before, rebuilt) = (segment.aborted.digest, aborted.digest());
        let is_compacted = segment.offsets.start < self.offsets.first_dirty;
        let is_needed = match before.bytes {
            0 => rebuilt.bytes > 0 || (segment.is_aborted_lost && is_compacted),
            _ => segment.is_aborted_lost,
        };
        if !is_needed {
            return Ok(false);
        }
        let path = directory::txn_index_path(self.dir, segment.offsets.start);
        if self.offsets.tier_start.is_some() && before.bytes > 0 && !before.matches(rebuilt) {
            let reason = format!(
                "{} is lost, and had transactions that begin in the remote tier; if no other replica has the partition, restore the file, or remove the .snapshot files and run `millrace log repair`, after which those count as committed",
                path.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        self.write(&path, &aborted.encode_from(0)).await?;
        segment.aborted.digest = rebuilt;
        tracing::warn!(file = %path.display(), "rebuilt a missing or corrupt transaction index");
        Ok(true)
    }

    /// The log opens without the file too. The first read of the segment then scans it, and reports any
    /// corruption.
    async fn rebuild_index(&self, segment: &Covered) -> io::Result<()> {
        let Range { start: base, end } = segment.offsets;
        let path = directory::index_path(self.dir, base);
        let mut index = Index::default();
        let scanned = self.scan(segment, |header, _| {
            let location = BatchLocation::of(header, base, index.end_position());
            index.note(location, self.index_interval_bytes);
        });
        if let Err(error) = scanned.await {
            tracing::warn!(file = %path.display(), %error, "cannot rebuild a missing index");
            return Ok(());
        }
        let bytes = [index.encode_from(0, base), index.encode_end(end, base)].concat();
        match self.write(&path, &bytes).await {
            Ok(()) => tracing::warn!(file = %path.display(), "rebuilt a missing index"),
            Err(error) if is_full(&error) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn scan(
        &self,
        segment: &Covered,
        mut take: impl FnMut(&BatchHeader, &[u8]),
    ) -> Result<(), ScanError> {
        let (base, bytes) = (segment.offsets.start, segment.aborted.segment_bytes);
        let _turn = self.store.file_work.scans.turn(bytes).await;
        let path = directory::segment_path(self.dir, base);
        let order = OffsetOrder::of_segment(segment.offsets.clone(), self.offsets.gaps_below);
        let mut scan =
            SegmentScan::open(&self.store.ring, &self.store.pool, &path, order, bytes).await?;
        while let Some((header, batch)) = scan.next().await? {
            take(&header, batch);
        }
        scan.check_complete()
    }

    async fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.store.write_file(path, bytes).await?;
        self.store.ring.sync_dir(self.dir).await
    }
}

fn cannot_replay(error: ScanError) -> io::Error {
    match error {
        ScanError::Io { error, .. } => error,
        ScanError::Corrupt { .. } => {
            let reason =
                format!("cannot rebuild the transaction indexes and leader epochs: {error}");
            io::Error::new(io::ErrorKind::InvalidData, reason)
        }
    }
}
