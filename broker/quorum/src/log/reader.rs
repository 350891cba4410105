//! Reads raw batches from a segment of the metadata log. Shell; the reads block.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use bytes::Bytes;
use protocol::records::{BATCH_HEADER_BYTES, BatchHeader, BatchIter};

/// Extra bytes to read for the batches between the index entry and the wanted batch. A large batch needs
/// another read.
const SCAN_BYTES: usize = 32 << 10;

/// Reads the complete batches with these offsets from a byte range of a segment: always the first, and as many
/// more as fit in `bytes_max`.
pub(crate) fn read(
    segment: &Path,
    positions: &Range<u64>,
    offsets: &Range<i64>,
    bytes_max: usize,
) -> io::Result<Bytes> {
    let file = File::open(segment)?;
    let available = positions.end.saturating_sub(positions.start);
    let available = usize::try_from(available).unwrap_or(usize::MAX);
    let mut length = available.min(SCAN_BYTES + bytes_max);
    loop {
        let mut bytes = vec![0; length];
        let filled = fill(&file, &mut bytes, positions.start)?;
        bytes.truncate(filled);
        match select(&bytes, offsets, bytes_max) {
            Selected::Incomplete(needed) if filled == length && length < available => {
                length = needed.min(available);
            }
            Selected::Incomplete(_) => return Ok(Bytes::new()),
            Selected::Batches(range) => return Ok(Bytes::from(bytes).slice(range)),
        }
    }
}

/// The total size of the batches before `offset` in a contiguous part of the log.
pub(crate) fn length_before(log: &[u8], offset: i64) -> usize {
    let before = BatchIter::new(log).take_while(|(_, header, _)| header.base_offset < offset);
    let ends = before.map(|(start, header, _)| start + header.size_bytes());
    ends.last().unwrap_or(0)
}

/// Reads until the buffer is full or the file ends.
fn fill(file: &File, bytes: &mut [u8], position: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], position + filled as u64)? {
            0 => break,
            count => filled += count,
        }
    }
    Ok(filled)
}

#[derive(Debug, PartialEq, Eq)]
enum Selected {
    Batches(Range<usize>),
    /// The first wanted batch is incomplete: this many bytes must be read.
    Incomplete(usize),
}

fn select(bytes: &[u8], offsets: &Range<i64>, bytes_max: usize) -> Selected {
    let (mut begin, mut position) = (None, 0);
    loop {
        let rest = bytes.get(position..).unwrap_or_default();
        if begin.is_none() && rest.len() < BATCH_HEADER_BYTES {
            return Selected::Incomplete(position + BATCH_HEADER_BYTES + bytes_max);
        }
        let Ok(header) = BatchHeader::parse(rest) else {
            break;
        };
        let next = position + header.size_bytes();
        if header.base_offset >= offsets.end {
            break;
        }
        if header.next_offset() > offsets.start {
            let first = *begin.get_or_insert(position);
            if first == position && next > bytes.len() {
                return Selected::Incomplete(next);
            }
            if first < position && (next > bytes.len() || next - first > bytes_max) {
                break;
            }
        }
        position = next;
    }
    Selected::Batches(begin.unwrap_or(position)..position)
}

#[cfg(test)]
mod tests {
    use protocol::records::{BatchBuilder, BatchOptions};

    use super::*;

    #[test]
    fn reads_complete_batches_within_the_offset_range() {
        let directory = tempfile::tempdir().unwrap();
        let segment = directory.path().join("0.log");
        let mut log = Vec::new();
        for base_offset in 0..200 {
            let mut builder = BatchBuilder::new(BatchOptions {
                base_offset,
                ..Default::default()
            });
            let bytes = if base_offset == 150 { 100_000 } else { 1_000 };
            builder.append(0, None, Some(&vec![7; bytes]), &[]);
            log.extend_from_slice(&builder.build());
        }
        log.resize(log.len() + 5000, 0); // reserved
        std::fs::write(&segment, &log).unwrap();
        let offsets = |from, end, bytes_max| {
            let read = read(&segment, &(0..u64::MAX), &(from..end), bytes_max).unwrap();
            let found = BatchIter::new(&read).map(|(_, header, _)| header.base_offset);
            found.collect::<Vec<_>>()
        };
        assert_eq!(offsets(0, 200, 0), [0]);
        assert_eq!(offsets(7, 200, 3_500), [7, 8, 9]);
        assert_eq!(offsets(149, 200, 50_000), [149]);
        assert_eq!(offsets(150, 200, 10), [150]);
        assert_eq!(offsets(198, 200, 50_000), [198, 199]);
        assert_eq!(offsets(190, 192, 50_000), [190, 191]);
        assert!(offsets(200, 200, 50_000).is_empty());
    }
}
