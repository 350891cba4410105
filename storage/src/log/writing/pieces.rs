//! Divides a write of a segment into the pieces that take their turns on the disk. Pure.

use runtime::extent::ExtentSlice;

use crate::units::to_usize;

pub(super) struct Piece {
    pub(super) slices: Vec<ExtentSlice>,
    /// From the start of the write.
    pub(super) offset: u64,
}

pub(super) fn disk_bytes(slices: &[ExtentSlice]) -> u64 {
    slices.iter().map(|slice| slice.disk_len() as u64).sum()
}

/// `piece_bytes` is a whole number of pages. A padded slice is not divided, so its piece may be a page larger.
pub(super) fn pieces(slices: &[ExtentSlice], piece_bytes: u64, is_first_apart: bool) -> Vec<Piece> {
    let mut pieces: Vec<Piece> = Vec::new();
    let mut offset = 0;
    let mut piece_end = 0;
    for slice in slices {
        let mut rest = Some(slice.clone());
        while let Some(mut next) = rest.take() {
            if offset >= piece_end {
                let is_apart = is_first_apart && offset == 0;
                piece_end = offset
                    + if is_apart {
                        next.disk_len() as u64
                    } else {
                        piece_bytes
                    };
                let slices = Vec::new();
                pieces.push(Piece { slices, offset });
            }
            let free = to_usize(piece_end - offset);
            if next.len() > free && next.len() == next.disk_len() {
                rest = Some(next.slice(free..next.len()));
                next = next.slice(0..free);
            }
            offset += next.disk_len() as u64;
            if let Some(piece) = pieces.last_mut() {
                piece.slices.push(next);
            }
        }
    }
    pieces
}

#[cfg(test)]
mod tests {
    use runtime::extent::{ExtentPool, PAGE_BYTES, PoolOptions};

    use super::*;

    #[test]
    fn the_pieces_have_every_page_once_and_in_order() {
        let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
        let slices = [0..1, 1..6, 6..8].map(|pages| {
            let mut block = pool.allocate(pages.len() * PAGE_BYTES);
            for page in pages {
                let _all = block.append(&[page; PAGE_BYTES]);
            }
            block.freeze()
        });
        let pages_of = |is_first_apart| {
            let pieces = pieces(&slices, 3 * PAGE_BYTES as u64, is_first_apart);
            let pages = pieces.iter().map(|piece| {
                let bytes = piece.slices.iter().flat_map(|slice| slice.iter());
                let pages: Vec<u8> = bytes.step_by(PAGE_BYTES).copied().collect();
                assert_eq!(piece.offset, u64::from(pages[0]) * PAGE_BYTES as u64);
                pages
            });
            pages.collect::<Vec<_>>()
        };
        assert_eq!(pages_of(false), [&[0, 1, 2][..], &[3, 4, 5], &[6, 7]]);
        assert_eq!(pages_of(true), [&[0][..], &[1, 2, 3], &[4, 5, 6], &[7]]);
    }
}
