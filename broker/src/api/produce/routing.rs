//! Hands the batches of a produce request to the shards that own their partitions. Shell.

use std::collections::BTreeSet;
use std::rc::Rc;

use storage::journal::space::append_bytes;

use super::append::{self, Append};
use super::{Produce, Progress, Sent, Wait, until};
use crate::shard::append_order::Source;
use crate::shard::mailbox::CallGroup;
use crate::shard::{Shard, append_order};

/// The number of batches of one request that are appended without yielding. Each may touch a new page of memory.
pub(super) const APPENDS_PER_YIELD: usize = 256;
/// The journal space from which a piece takes no more batches. Even the smallest journal admits such a piece as a whole.
const PIECE_ROOM: u64 = 1 << 20;

impl Produce {
    /// Removes the batches whose partitions cannot be opened, and sets their errors.
    pub(super) async fn open_partitions(&mut self, progress: &mut Progress) {
        let shard = &self.call.connection.shard;
        let mut pieces = shard.long_work.pieces();
        let mut rejected = BTreeSet::new();
        for append in &progress.appends {
            pieces.spend(1).await;
            if let Err(error) = shard.ensure_open(append.id).await {
                self.outcomes[append.position].error_code = error;
                rejected.insert(append.position);
            }
        }
        (progress.appends).retain(|append| !rejected.contains(&append.position));
        progress.needs_opening = false;
    }

    /// Sends the appends that are left, in pieces that have one owner each.
    pub(super) fn send(&mut self, progress: &mut Progress) -> Result<(), Wait> {
        // Nothing waits between this check and the calls, so no append reaches a shard that its partition has left.
        if progress.routed_at != Some(self.call.connection.shard.moves.version()) {
            return Err(Wait::Move);
        }
        if !std::mem::replace(&mut progress.is_sorted, true) {
            sort_by_owner(&mut progress.appends[progress.sent..]);
        }
        while let unsent @ [first, ..] = &progress.appends[progress.sent..] {
            let (piece, room) = first_piece(unsent);
            self.send_piece(&mut progress.calls, first.owner, piece, room);
            progress.sent += piece.len();
            progress.batches_left = progress.batches_left.saturating_sub(piece.len());
            if !progress.calls.has_room() {
                return Err(Wait::Lane);
            }
            if progress.batches_left == 0 {
                return Err(Wait::Turn);
            }
        }
        Ok(())
    }

    fn send_piece(
        &mut self,
        calls: &mut CallGroup<Shard>,
        owner: usize,
        piece: &[Append],
        room: u64,
    ) {
        let (shard, body) = (&self.call.connection.shard, self.request.body());
        let source = Source::Client(self.call.connection.peer.port());
        if owner == shard.index && append_order::may_append_now(shard, source, room) {
            let outcomes = &mut self.outcomes[..];
            return append::append_all(shard, body, piece, &mut self.local, |result| {
                result.apply_to(outcomes);
                result.position
            });
        }
        let (body, piece, until) = (body.clone(), piece.to_vec(), until(&self.request));
        let enter = move |owner: Rc<Shard>| {
            let needs = |append: &Append| (append.id, append_bytes(append.bytes() as u64));
            append_order::enter_each(&owner, source, piece, needs, move |owner, piece| {
                append::append_and_wait(owner, &body, &piece, until)
            })
        };
        self.sent.push(if owner == shard.index {
            Sent::Queued(enter(Rc::clone(shard)))
        } else {
            Sent::Remote(calls.send(owner, enter))
        });
    }
}

impl Progress {
    /// Finds the owners of the unsent appends, once none of their partitions is moving.
    pub(super) async fn route_again(&mut self, shard: &Shard) {
        let unsent = &mut self.appends[self.sent..];
        let is_appended = |moving| unsent.iter().any(|append| append.id == moving);
        shard.moves.wait_for(is_appended).await;
        for append in unsent {
            append.owner = shard.owner_of(append.id);
        }
        self.routed_at = Some(shard.moves.version());
        self.is_sorted = false;
    }
}

/// Also returns the journal space that it needs.
#[inline]
fn first_piece(unsent: &[Append]) -> (&[Append], u64) {
    let mut room = 0;
    for (count, append) in unsent.iter().enumerate() {
        if append.owner != unsent[0].owner || count == APPENDS_PER_YIELD || room >= PIECE_ROOM {
            return (&unsent[..count], room);
        }
        room += append_bytes(append.bytes() as u64);
    }
    (unsent, room)
}

/// The batches of a partition keep their order in the request.
fn sort_by_owner(appends: &mut [Append]) {
    if !appends.is_sorted_by_key(|append| append.owner) {
        // This sort is stable, and moves each of the large elements only once.
        appends.sort_by_cached_key(|append| append.owner);
    }
}
