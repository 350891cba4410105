//! Splits long work into pieces, so that it does not block the shard's other requests. Of all such work on a shard,
//! one piece runs in each turn of the event loop. Shell.
//!
//! `yield_now` is not enough: a task that yields runs again in the same turn, before the ring is polled for
//! completions.

use crate::shard::semaphore::Semaphore;

/// The number of entries that a request may process before its first wait. An entry takes about a microsecond.
pub(crate) const AT_ONCE: usize = 100;
/// The number of entries in one piece.
pub(crate) const PIECE: usize = 1_000;

/// The shard's scheduler for pieces of long work.
#[derive(Debug)]
pub(crate) struct LongWork {
    /// A single permit, released at the end of the turn in which it was taken.
    piece: Semaphore,
}

impl Default for LongWork {
    fn default() -> Self {
        Self {
            piece: Semaphore::new(1),
        }
    }
}

impl LongWork {
    /// Waits in FIFO order until the caller may run one piece, which is at most a millisecond of work.
    pub(crate) async fn next_piece(&self) {
        let permit = self.piece.acquire(1).await;
        runtime::tasks::spawn(async move {
            runtime::tasks::turn_end().await;
            drop(permit);
        })
        .detach();
    }

    /// Starts the accounting for a request that may have very many entries.
    pub(crate) fn pieces(&self) -> Pieces<'_> {
        Pieces {
            work: self,
            left: AT_ONCE,
        }
    }
}

/// The number of entries that a request may still process before it waits for its next piece.
#[derive(Debug)]
pub(crate) struct Pieces<'a> {
    work: &'a LongWork,
    left: usize,
}

impl Pieces<'_> {
    /// Waits until the request may work on this many more of its entries.
    pub(crate) async fn spend(&mut self, entries: usize) {
        if self.left < entries {
            self.work.next_piece().await;
            self.left = PIECE;
        }
        self.left = self.left.saturating_sub(entries);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use runtime::ring::{Ring, RingOptions};
    use runtime::tasks;

    use super::*;

    #[test]
    fn one_piece_runs_in_each_turn() {
        let ring = Ring::new(&RingOptions::default()).unwrap();
        tasks::block_on(&ring, async {
            let work = Rc::new(LongWork::default());
            let pieces = Rc::new(Cell::new(0));
            for _ in 0..100 {
                let (work, pieces) = (Rc::clone(&work), Rc::clone(&pieces));
                tasks::spawn(async move {
                    for _ in 0..3 {
                        work.next_piece().await;
                        pieces.set(pieces.get() + 1);
                    }
                })
                .detach();
            }
            for turn in 1..100 {
                tasks::turn_end().await;
                assert!(pieces.get() <= turn + 1, "{} in {turn}", pieces.get());
            }
            while pieces.get() < 300 {
                tasks::turn_end().await;
            }
        });
    }
}
