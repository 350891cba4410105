//! The follower role: a node replicates the log from the leader of its epoch.
//!
//! Pure. It fetches only when its whole log is durable, because the leader counts the fetch offset as durable.

use std::time::Duration;

use bytes::BytesMut;

use crate::batch::{Batch, OFFSET_MAX, Position, Snapshot};
use crate::message::{FetchRequest, Outcome, Peer, Request};
use crate::output::Fault;
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Next;

#[derive(Debug)]
pub(crate) struct Follower {
    pub(crate) leader: i32,
    /// The leader has responded to a fetch and is still considered alive. Pre-votes are rejected while this is set.
    pub(crate) is_served: bool,
    /// The leader is considered gone.
    is_left: bool,
    /// When the fetch timeout expires or, once the leader is gone, when this node runs for election.
    due: Duration,
    /// The snapshot that is being fetched, and the bytes received so far.
    download: Option<(Position, BytesMut)>,
}

impl Follower {
    pub(crate) fn new(replica: &Replica, leader: i32) -> Self {
        Self {
            leader,
            is_served: false,
            is_left: false,
            due: replica.now + replica.config.fetch_timeout,
            download: None,
        }
    }

    pub(crate) fn due(&self) -> Duration {
        self.due
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Next> {
        if replica.may_stand() && replica.now >= self.due {
            if self.is_left {
                return Some(Next::Prospective);
            }
            self.note_gone(replica);
        }
        let leader = Peer::Node(self.leader);
        if replica.calls.is_paused(leader, replica.now) {
            // perhaps another node knows a new leader
            fetch(replica, Peer::Anyone);
        } else if let Some((snapshot, bytes)) = &self.download {
            if is_quiet(replica) {
                replica.ask(leader, |replica| Request::FetchSnapshot {
                    replica: replica.key(),
                    epoch: replica.epoch(),
                    snapshot: *snapshot,
                    position: bytes.len(),
                });
            }
        } else {
            fetch(replica, leader);
        }
        None
    }

    /// Resets the fetch timeout after a valid response from the leader.
    fn note_answer(&mut self, replica: &Replica) {
        self.is_served = true;
        self.is_left = false;
        self.due = replica.now + replica.config.fetch_timeout;
    }

    /// Handles `EndQuorumEpoch`. The first successor runs for election immediately, and each of the others backs off
    /// longer than the one before.
    pub(crate) fn note_end(&mut self, replica: &Replica, successors: &[ReplicaKey]) {
        let own = replica.key();
        let rank = successors.iter().position(|key| *key == own);
        let most = replica.config.election_backoff_max;
        let least = most
            / 2_u32.saturating_pow(
                u32::try_from(successors.len())
                    .unwrap_or(32)
                    .saturating_sub(1)
                    .min(31),
            );
        let wait = match rank {
            Some(0) => Duration::ZERO,
            Some(rank) => {
                let factor = 2_u32.saturating_pow(u32::try_from(rank - 1).unwrap_or(31).min(31));
                most.min(least.saturating_mul(factor))
            }
            None => most,
        };
        self.leave(replica.now + wait);
    }

    /// Handles a leader that has exited, denies that it leads, or has timed out. A leader responds to all followers at
    /// once, so their timeouts also expire together; a random delay lets one of them go first.
    pub(crate) fn note_gone(&mut self, replica: &mut Replica) {
        if !self.is_left {
            let wait = replica.up_to(replica.config.election_timeout / 8);
            self.leave(replica.now + wait);
        }
    }

    fn leave(&mut self, due: Duration) {
        self.due = due;
        self.is_left = true;
        self.is_served = false;
    }

    /// Processes a response from the leader.
    pub(crate) fn take(&mut self, replica: &mut Replica, outcome: Outcome) -> Result<(), Fault> {
        match outcome {
            Outcome::Records {
                high_watermark,
                from,
                batches,
            } => {
                if from != replica.log_end().offset {
                    return Ok(()); // the leader did not validate the current log end
                }
                take_batches(replica, batches)?;
                if high_watermark >= 0 {
                    replica.commit_to(high_watermark);
                }
            }
            Outcome::Diverging(end) => truncate(replica, end)?,
            Outcome::Snapshot(id) => {
                if id.offset <= replica.committed() {
                    return Err(denied(replica, id.offset));
                }
                if id.offset > OFFSET_MAX || !(0..=replica.epoch()).contains(&id.epoch) {
                    return Err(Fault::Number);
                }
                self.download = Some((id, BytesMut::new()));
            }
            Outcome::SnapshotPart {
                snapshot,
                position,
                size,
                bytes,
            } => self.take_part(replica, snapshot, (position, size), &bytes)?,
            Outcome::Refused(_) | Outcome::Vote { .. } | Outcome::Heard => return Ok(()),
        }
        self.note_answer(replica);
        Ok(())
    }

    fn take_part(
        &mut self,
        replica: &mut Replica,
        snapshot: Position,
        (position, size): (usize, usize),
        part: &[u8],
    ) -> Result<(), Fault> {
        let Some((id, mut bytes)) = self.download.take() else {
            return Ok(());
        };
        let is_next = id == snapshot
            && position == bytes.len()
            && !part.is_empty()
            && size <= replica.config.snapshot_bytes_max
            && part.len() <= size.saturating_sub(position);
        if !is_next {
            return Err(Fault::Snapshot);
        }
        bytes.extend_from_slice(part);
        if bytes.len() < size {
            self.download = Some((id, bytes));
            return Ok(());
        }
        let data = bytes.freeze();
        replica.install(Snapshot { end: id, data })
    }

    /// Abandons a snapshot that the leader no longer has. Its next response names a new one.
    pub(crate) fn forget_download(&mut self, replica: &Replica) {
        self.download = None;
        self.note_answer(replica);
    }
}

/// Whether no request is in flight and everything is durable.
fn is_quiet(replica: &Replica) -> bool {
    replica.is_durable() && !replica.calls.is_any_open()
}

/// Fetches the next records, unless a request or a write is in flight.
pub(crate) fn fetch(replica: &mut Replica, from: Peer) {
    if is_quiet(replica) {
        replica.ask(from, |replica| {
            Request::Fetch(FetchRequest {
                replica: replica.key(),
                epoch: replica.epoch(),
                log_end: replica.log_end(),
                high_watermark: replica.committed(),
                wait: match from {
                    Peer::Node(_) => replica.config.fetch_wait,
                    Peer::Anyone => Duration::ZERO, // this fetch only discovers the leader
                },
            })
        });
    }
}

/// Appends all batches, or none if one of them does not continue the log.
fn take_batches(replica: &mut Replica, batches: Vec<Batch>) -> Result<(), Fault> {
    let mut end = replica.log_end();
    for batch in &batches {
        let (offset, epoch) = (batch.base_offset, batch.epoch);
        let is_next = offset == end.offset
            && (offset + 1..=OFFSET_MAX).contains(&batch.next_offset)
            && (end.epoch..=replica.epoch()).contains(&epoch);
        if !is_next {
            return Err(Fault::Batch { offset, epoch });
        }
        end = batch.end();
    }
    batches.into_iter().for_each(|batch| replica.append(batch));
    Ok(())
}

/// Truncates the diverging records. If both logs have the epoch, the shorter end wins. Otherwise only this log's own
/// batch boundaries are known, and the next response narrows the divergence further.
fn truncate(replica: &mut Replica, theirs: Position) -> Result<(), Fault> {
    let ours = replica.log.end_of_epoch(theirs.epoch);
    let offset = match ours.epoch == theirs.epoch {
        true => theirs.offset.min(ours.offset),
        false => ours.offset,
    };
    if offset < replica.committed() {
        return Err(denied(replica, offset));
    }
    if offset < replica.log_end().offset {
        replica.truncate(offset);
    }
    Ok(())
}

fn denied(replica: &Replica, offset: i64) -> Fault {
    let committed = replica.committed();
    Fault::Denied { offset, committed }
}
