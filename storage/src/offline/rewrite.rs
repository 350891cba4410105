//! Rewrites a segment without its holes, and rebuilds an index. Shell.
//!
//! The new files are written next to the existing ones, under names that nothing else reads.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use protocol::records::patch_base_offset;

use super::segment_walk::{Piece, SegmentWalk};
use crate::log::directory::{self, REPAIRED_SUFFIX};
use crate::log::indexes::index::{BatchLocation, Index};
use crate::recovery::INDEX_INTERVAL_BYTES;

/// The temporary name of a repaired file.
pub(super) fn repaired(path: &Path) -> PathBuf {
    directory::with_suffix(path, REPAIRED_SUFFIX)
}

/// The final name of a repaired file.
pub(super) fn final_path(repaired: &Path) -> Option<PathBuf> {
    let name = repaired.to_str()?.strip_suffix(REPAIRED_SUFFIX)?;
    Some(PathBuf::from(name))
}

/// Copies the valid batches of a segment. `epoch_of` returns the leader epoch to set at an offset, if any.
pub(super) fn write_segment(
    dir: &Path,
    base: i64,
    mut walk: SegmentWalk<'_>,
    epoch_of: impl Fn(i64) -> Option<i32>,
) -> io::Result<()> {
    let file = File::create(repaired(&directory::segment_path(dir, base)))?;
    let mut file = io::BufWriter::with_capacity(1 << 20, file);
    while let Some(piece) = walk.next_piece()? {
        if let Piece::Batch { position, header } = piece {
            let mut batch = walk.bytes_of(position..walk.position())?;
            if let Some(epoch) = epoch_of(header.base_offset) {
                patch_base_offset(&mut batch, header.base_offset, epoch);
            }
            file.write_all(&batch)?;
        }
    }
    file.into_inner()?.sync_all()
}

/// Writes the index of a sealed segment that has no holes.
pub(super) fn write_index(
    dir: &Path,
    base: i64,
    end_offset: i64,
    mut walk: SegmentWalk<'_>,
) -> io::Result<()> {
    let mut index = Index::default();
    while let Some(piece) = walk.next_piece()? {
        let Piece::Batch { position, header } = piece else {
            continue;
        };
        let location = BatchLocation::of(&header, base, position);
        index.note(location, INDEX_INTERVAL_BYTES);
    }
    let mut bytes = index.encode_from(0, base);
    bytes.extend(index.encode_end(end_offset, base));
    write_small(&directory::index_path(dir, base), &bytes)
}

pub(super) fn write_small(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create(repaired(path))?;
    file.write_all(bytes)?;
    file.sync_all()
}
