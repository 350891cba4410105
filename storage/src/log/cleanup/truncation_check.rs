//! Verifies the batches that a truncation keeps and scans again. That scan would take a corrupt
//! batch for the end of the log, and remove the committed records after it. Shell.

use std::ops::Range;

use crate::log::indexes::index::IndexEntry;
use crate::log::indexes::index_files::read_last_entries;
use crate::log::partition_dir::{Snapshots, list};
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::scan::{ScanError, SegmentScan};
use crate::log::{Log, TruncateError, directory};

impl Log {
    /// Everything must be in the segment files. A corrupt one is reported, and blocks truncations
    /// until it has been replaced.
    pub(in crate::log) async fn verify_before(&self, end_offset: i64) -> Result<(), TruncateError> {
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        let (bases, mut points) = list(ring, dir)?;
        points.retain(|point| (self.offsets().gaps_below..=end_offset).contains(point));
        let point = Snapshots::of(ring, dir, &bases, &points)?.point;
        let (first, position) = point.map_or((0, 0), |point| (point.segment_base, point.position));
        let scanned: Vec<_> = (self.state.borrow().segments.iter())
            .filter(|segment| (first..end_offset).contains(&segment.base_offset))
            .map(|segment| (segment.base_offset, segment.appended))
            .collect();
        for (base, bytes) in scanned {
            let covered = if base == first { position } else { 0 };
            match self.verify_segment(base, covered..bytes, end_offset).await {
                Ok(()) => {}
                Err(ScanError::Io { error, .. }) if runtime::ring::is_shortage(&error) => {
                    return Err(error.into());
                }
                Err(_) => {
                    self.report_corruption(Some(base));
                    self.corrupt_segments.borrow_mut().blocks_truncation = Some(base);
                    return Err(TruncateError::Corrupt(base));
                }
            }
        }
        Ok(())
    }

    /// Like recovery, begins at the index entry before the positions.
    async fn verify_segment(
        &self,
        base: i64,
        positions: Range<u64>,
        end_offset: i64,
    ) -> Result<(), ScanError> {
        let (store, dir) = (&self.store, &self.dir.path);
        let (index, _) = read_last_entries(store, dir, base, positions.start)
            .await
            .unwrap_or_default();
        let begin = index.entries().last().unwrap_or(&IndexEntry::START);
        let _turn = store
            .file_work
            .scans
            .turn(positions.end.saturating_sub(positions.start))
            .await;
        let mut scan = self.open_scan(base, positions.end).await?;
        scan.resume_at(begin.position.into(), base + i64::from(begin.offset_delta));
        while scan.next_offset() < end_offset {
            if scan.next().await?.is_none() {
                return scan.check_complete();
            }
        }
        Ok(())
    }

    /// Begins a scan of the first `bytes` of a segment.
    pub(in crate::log) async fn open_scan(
        &self,
        base: i64,
        bytes: u64,
    ) -> Result<SegmentScan, ScanError> {
        let path = directory::segment_path(&self.dir.path, base);
        let offsets = base..self.end_of_segment(base);
        let order = OffsetOrder::of_segment(offsets, self.offsets().gaps_below);
        SegmentScan::open(&self.store.ring, &self.store.pool, &path, order, bytes).await
    }
}
