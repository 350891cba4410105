//! Tracks in-flight writes, the durable end of the log, and the messages that wait for the vote to be durable.
//!
//! Pure. Writes become durable in the order they were issued, so a single counter (`done`) is enough.

use std::collections::VecDeque;

use crate::output::{Call, Reply};

/// A message to another node.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Call(Call),
    Reply(Reply),
}

#[derive(Debug)]
pub(crate) struct Durability {
    /// Number of the last write issued; 0 before the first.
    issued: u64,
    /// Number of the last durable write.
    done: u64,
    /// The write that contains the current epoch and vote.
    vote: u64,
    /// The in-flight writes, each with its log end offset. Later truncations lower these offsets.
    in_flight: VecDeque<(u64, i64)>,
    log_end: i64,
    /// Messages that would reveal an epoch or vote that is not durable yet, each with the write that it waits for.
    held: VecDeque<(u64, Outgoing)>,
}

impl Durability {
    pub(crate) fn new(log_end: i64) -> Self {
        Self {
            issued: 0,
            done: 0,
            vote: 0,
            in_flight: VecDeque::new(),
            log_end,
            held: VecDeque::new(),
        }
    }

    /// The durable log end offset.
    pub(crate) fn log_end(&self) -> i64 {
        self.log_end
    }

    /// Whether no write is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.done == self.issued
    }

    pub(crate) fn is_done(&self, write: u64) -> bool {
        self.done >= write
    }

    pub(crate) fn is_vote_durable(&self) -> bool {
        self.is_done(self.vote)
    }

    /// The number that the next write will get.
    pub(crate) fn next(&self) -> u64 {
        self.issued + 1
    }

    /// Registers a new write and returns its number. The log ends at `log_end` once it is durable.
    pub(crate) fn issue(&mut self, log_end: i64) -> u64 {
        self.issued += 1;
        self.in_flight.push_back((self.issued, log_end));
        self.issued
    }

    /// Records that the next write contains a new epoch or vote.
    pub(crate) fn expect_vote(&mut self) {
        self.vote = self.next();
    }

    /// Discards everything from `offset` on, including in the in-flight writes.
    pub(crate) fn truncate(&mut self, offset: i64) {
        self.log_end = self.log_end.min(offset);
        for (_, end) in &mut self.in_flight {
            *end = (*end).min(offset);
        }
    }

    /// Records that a write is durable.
    pub(crate) fn complete(&mut self, write: u64) {
        let next = self.in_flight.pop_front();
        let (number, end) = next.unwrap_or_default();
        assert_eq!(
            number, write,
            "receipts come back in the order of their writes"
        );
        self.done = write;
        self.log_end = end;
    }

    /// Holds a message back until the current epoch and vote are durable.
    pub(crate) fn hold(&mut self, outgoing: Outgoing) {
        self.held.push_back((self.vote, outgoing));
    }

    /// Returns the next message whose write is durable.
    pub(crate) fn release(&mut self) -> Option<Outgoing> {
        let done = self.done;
        let next = self.held.pop_front_if(|(write, _)| *write <= done);
        next.map(|(_, outgoing)| outgoing)
    }
}
