//! The local side of tiered storage: which segments can be copied to the remote tier, and which can
//! be deleted locally. Shell.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use runtime::ring::Ring;

use crate::log::indexes::leader_epochs::LeaderEpochs;
use crate::log::partition_offsets::PartitionOffsets;
use crate::log::producer_state::producers::Producers;
use crate::log::producer_state::snapshot::{self, RecoveryPoint};
use crate::log::{Log, ReadError, StartOffsetError, directory};
use crate::scheduler::DiskScheduler;

/// A sealed segment in which every transaction is decided.
#[derive(Debug)]
pub struct Copyable {
    pub scheduler: Arc<DiskScheduler>,
    pub path: PathBuf,
    pub base_offset: i64,
    pub end_offset: i64,
    pub bytes: u64,
    pub max_timestamp: i64,
    /// From the log's beginning to the segment's end.
    pub epochs: LeaderEpochs,
    /// Its `.txnindex`.
    pub aborted: Vec<u8>,
}

/// The state of a log at the end of a remote segment.
#[derive(Debug)]
pub struct TierEnd {
    pub earliest_offset: i64,
    pub end_offset: i64,
    pub epochs: LeaderEpochs,
    pub producers: Producers,
}

impl Log {
    /// The log start offset that clients see, including the remote tier.
    pub fn earliest_offset(&self) -> i64 {
        self.state.borrow().earliest_offset()
    }

    /// Whether only the remote tier has an offset.
    pub fn is_remote(&self, offset: i64) -> bool {
        (self.earliest_offset()..self.start_offset()).contains(&offset)
    }

    pub fn epoch_of(&self, offset: i64) -> Option<i32> {
        self.state.borrow().epochs.epoch_of(offset)
    }

    /// The total size, and the sealed size, of the segments that begin at or after `offset`.
    pub fn bytes_from(&self, offset: i64) -> (u64, u64) {
        let state = self.state.borrow();
        let later = state
            .segments
            .iter()
            .rev()
            .take_while(|segment| segment.base_offset >= offset);
        later.fold((0, 0), |(all, sealed), segment| {
            (
                all + segment.appended,
                sealed + segment.appended * u64::from(segment.is_sealed()),
            )
        })
    }

    /// Where the segment begins that holds an offset.
    pub fn segment_base(&self, offset: i64) -> i64 {
        let state = self.state.borrow();
        state.segments[state.segment_of(offset)].base_offset
    }

    /// The segment that holds an offset, if it may be copied.
    ///
    /// # Errors
    /// Its indexes cannot be read.
    pub async fn copyable(&self, offset: i64) -> Result<Option<Copyable>, ReadError> {
        let base_offset = self.segment_base(offset);
        let generation = self.generation();
        let (end_offset, bytes) = {
            let state = self.state.borrow();
            let at = state.segment_of(offset);
            if !state.segments[at].is_sealed() || state.end_of(at) > self.stable.get() {
                return Ok(None);
            }
            (state.end_of(at), state.segments[at].appended)
        };
        let max_timestamp = self.newest_record_ms(base_offset).await?;
        self.check_segment_files(base_offset).await?;
        if self.is_replaced_since(generation) || self.start_offset() >= end_offset {
            return Ok(None);
        }
        let aborted = self
            .store
            .ring
            .read_file_if_there(&directory::txn_index_path(&self.dir.path, base_offset))?;
        let mut epochs = self.state.borrow().epochs.clone();
        epochs.truncate_from_end(end_offset);
        let path = directory::segment_path(&self.dir.path, base_offset);
        Ok(Some(Copyable {
            scheduler: Arc::clone(self.store.scheduler()),
            path,
            base_offset,
            end_offset,
            bytes,
            max_timestamp,
            epochs,
            aborted: aborted.unwrap_or_default(),
        }))
    }

    /// Deletes the segments before an offset, whose records the remote tier has; returns how many.
    ///
    /// # Errors
    /// As [`Self::advance_start_offset`].
    pub async fn delete_copied(&self, before: i64) -> Result<usize, StartOffsetError> {
        self.advance_starts(0, before).await?;
        Ok(self.drop_deleted().await)
    }

    /// Moves an empty log to the end of the remote tier. Writing the offsets commits the move,
    /// together with the producer state and the leader epochs.
    pub(in crate::log) async fn start_after_tier(&self, tier: &TierEnd) -> io::Result<()> {
        let ring = &self.store.ring;
        let dir = &self.dir.path;
        let end_offset = tier.end_offset;
        let staged = snapshot::encode(&RecoveryPoint::at_roll(end_offset), &tier.producers, None);
        let path = directory::staged_path(dir, end_offset);
        self.store.write_file(&path, &staged).await?;
        let path = dir.join(directory::EPOCHS_FILE);
        self.store.write_file(&path, tier.epochs.to_text()).await?;
        ring.sync_dir(dir).await?;
        self.save_offsets(PartitionOffsets {
            log_start: end_offset,
            tier_start: Some(tier.earliest_offset),
            ..PartitionOffsets::default()
        })
        .await
    }
}

/// Renames a staged snapshot into place if the log now starts at its offset.
pub(in crate::log) async fn complete(
    ring: &Ring,
    dir: &Path,
    offsets: PartitionOffsets,
) -> io::Result<()> {
    let staged = directory::staged_path(dir, offsets.log_start);
    if offsets.tier_start.is_none() || !ring.exists(&staged) {
        return Ok(());
    }
    ring.rename(&staged, &directory::snapshot_path(dir, offsets.log_start))
        .await?;
    ring.sync_dir(dir).await
}
