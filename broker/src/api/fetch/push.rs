//! Sends the changes of a shard's partitions to the fetch sessions of other shards. Shell.
//!
//! A consumer's waiting fetch gets new records with the message, so it responds without a call back. Everything else
//! gets a notice, and reads the partition when it needs it.

use std::rc::Rc;

use futures_lite::future;

use super::budget::{Budget, Limit};
use super::inbox::{Changes, SessionKey};
use super::partitions::ReadId;
use super::read::{self, Pass, ReadResult};
use super::watches::{Outgoing, SessionWatches};
use crate::shard::Shard;

/// The most that one message carries.
const PUSH_BYTES_MAX: usize = 1 << 20;
/// More partitions than this are not read for a push, because that does not yield to other tasks.
const PUSH_PARTITIONS_MAX: usize = 128;

/// Sends the messages of the shard's outbox.
pub(crate) async fn run(shard: Rc<Shard>) {
    let mut all = Vec::new();
    loop {
        shard.fetches.watches.take_outgoing(&mut all).await;
        while let Some(outgoing) = all.pop() {
            match outgoing {
                Outgoing::Changes(watches) => send_changes(&shard, &watches).await,
                Outgoing::Closed(key, owners) => remove_watches(&shard, key, &owners),
            }
        }
    }
}

/// Removes the watches of a session of this shard on `owners`.
pub(super) fn remove_watches(shard: &Rc<Shard>, key: SessionKey, owners: &[usize]) {
    for &owner in owners {
        post(shard, owner, move |owner| {
            owner.fetches.watches.remove_all(key);
        });
    }
}

/// Runs `message` on a shard, before any later call from this one.
pub(super) fn post(
    shard: &Rc<Shard>,
    to: usize,
    message: impl FnOnce(&Rc<Shard>) + Send + 'static,
) {
    if to == shard.index {
        message(shard);
    } else {
        shard.mailbox.post(to, message);
    }
}

async fn send_changes(shard: &Rc<Shard>, watches: &SessionWatches) {
    let mut changes = Changes {
        notices: watches.take_fired(),
        pushed: Vec::new(),
    };
    if changes.notices.len() <= PUSH_PARTITIONS_MAX && watches.session.claim_push() {
        let mut budget = Budget::new(PUSH_BYTES_MAX);
        for read in std::mem::take(&mut changes.notices) {
            // A fetch may be waiting for this message, so it must not wait for the disk.
            let result = future::poll_once(read_to_end(shard, watches, read, &mut budget));
            match result.await.flatten() {
                Some(result) => changes.pushed.push(result),
                None => changes.notices.push(read),
            }
        }
    }
    let (key, owner) = (watches.session.key, shard.index);
    post(shard, key.shard, move |shard| {
        if let Some(inbox) = shard.fetches.watches.inbox(key) {
            inbox.receive(owner, changes);
        }
    });
}

/// Reads all that is new for a client that was idle. Returns `None` if that is not possible.
async fn read_to_end(
    shard: &Rc<Shard>,
    watches: &SessionWatches,
    read: ReadId,
    budget: &mut Budget,
) -> Option<ReadResult> {
    let read = watches.get(read)?.next_read()?;
    let partition_max = read.params.bytes_limit();
    let limit = Limit {
        min_one_batch: false,
        ..budget.limit(partition_max)
    };
    let result = match read::read_now(shard, watches, &read, limit, Pass::Again) {
        Some(result) => result,
        None => {
            Box::pin(read::read_and_watch(
                shard,
                watches,
                &read,
                limit,
                Pass::Again,
            ))
            .await
        }
    };
    let is_complete = result.idle_offset.is_some() && budget.admit(result.bytes(), partition_max);
    is_complete.then_some(result)
}
