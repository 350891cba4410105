//! The follower role: a node replicates the log from the leader of its epoch.
//!
//! Pure. It fetches only when its whole log is durable, because the leader counts the fetch offset as durable.

use std::time::Duration;

use bytes::BytesMut;

use crate::batch::{Batch, OFFSET_MAX, Position, Snapshot};
use crate::message::{FetchRequest, Outcome, Peer, Request};
use crate::output::ProtocolError;
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Transition;

#[derive(Debug)]
pub(crate) struct Follower {
    pub(crate) leader: i32,
    /// The leader has responded to a fetch and is still considered alive. Pre-votes are rejected while this is set.
    pub(crate) has_fetched: bool,
    /// The leader is considered gone.
    is_leader_lost: bool,
    /// When the fetch timeout expires or, once the leader is gone, when this node runs for election.
    deadline: Duration,
    /// The snapshot that is being fetched, and the bytes received so far.
    download: Option<(Position, BytesMut)>,
}

impl Follower {
    pub(crate) fn new(replica: &Replica, leader: i32) -> Self {
        Self {
            leader,
            has_fetched: false,
            is_leader_lost: false,
            deadline: replica.now + replica.config.fetch_timeout,
            download: None,
        }
    }

    pub(crate) fn deadline(&self) -> Duration {
        self.deadline
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Transition> {
        if replica.can_be_candidate() && replica.now >= self.deadline {
            if self.is_leader_lost {
                return Some(Transition::Prospective);
            }
            self.on_leader_lost(replica);
        }
        let leader = Peer::Node(self.leader);
        if replica.calls.is_backing_off(leader, replica.now) {
            // perhaps another node knows a new leader
            fetch(replica, Peer::Any);
        } else if let Some((snapshot, bytes)) = &self.download {
            if can_fetch(replica) {
                replica.send_request(leader, |replica| Request::FetchSnapshot {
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
    fn reset_fetch_timeout(&mut self, replica: &Replica) {
        self.has_fetched = true;
        self.is_leader_lost = false;
        self.deadline = replica.now + replica.config.fetch_timeout;
    }

    /// Handles `EndQuorumEpoch`. The first successor runs for election immediately, and each of the others backs off
    /// longer than the one before.
    pub(crate) fn on_end_epoch(&mut self, replica: &Replica, successors: &[ReplicaKey]) {
        let own = replica.key();
        let rank = successors.iter().position(|key| *key == own);
        let max_backoff = replica.config.election_backoff_max;
        let base_backoff = max_backoff / power_of_two(successors.len().saturating_sub(1));
        let wait = match rank {
            Some(0) => Duration::ZERO,
            Some(rank) => max_backoff.min(base_backoff.saturating_mul(power_of_two(rank - 1))),
            None => max_backoff,
        };
        self.schedule_election(replica.now + wait);
    }

    /// Handles a leader that has exited, denies that it leads, or has timed out. A leader responds to all followers at
    /// once, so their timeouts also expire together; a random delay lets one of them go first.
    pub(crate) fn on_leader_lost(&mut self, replica: &mut Replica) {
        if !self.is_leader_lost {
            let wait = replica.random_delay(replica.config.election_timeout / 8);
            self.schedule_election(replica.now + wait);
        }
    }

    fn schedule_election(&mut self, deadline: Duration) {
        self.deadline = deadline;
        self.is_leader_lost = true;
        self.has_fetched = false;
    }

    /// Processes a response from the leader.
    pub(crate) fn on_response(
        &mut self,
        replica: &mut Replica,
        outcome: Outcome,
    ) -> Result<(), ProtocolError> {
        match outcome {
            Outcome::Records {
                high_watermark,
                from,
                batches,
            } => {
                if from != replica.log_end().offset {
                    return Ok(()); // the leader did not validate the current log end
                }
                append_batches(replica, batches)?;
                if high_watermark >= 0 {
                    replica.commit_to(high_watermark);
                }
            }
            Outcome::Diverging(end) => truncate(replica, end)?,
            Outcome::Snapshot(id) => {
                if id.offset <= replica.committed() {
                    return Err(missing_committed(replica, id.offset));
                }
                if id.offset > OFFSET_MAX || !(0..=replica.epoch()).contains(&id.epoch) {
                    return Err(ProtocolError::OutOfRange);
                }
                self.download = Some((id, BytesMut::new()));
            }
            Outcome::SnapshotPart {
                snapshot,
                position,
                size,
                bytes,
            } => self.on_snapshot_part(replica, snapshot, position, size, &bytes)?,
            Outcome::Rejected(_) | Outcome::Vote { .. } | Outcome::Acknowledged => return Ok(()),
        }
        self.reset_fetch_timeout(replica);
        Ok(())
    }

    fn on_snapshot_part(
        &mut self,
        replica: &mut Replica,
        snapshot: Position,
        position: usize,
        size: usize,
        part: &[u8],
    ) -> Result<(), ProtocolError> {
        let Some((id, mut bytes)) = self.download.take() else {
            return Ok(());
        };
        let is_next = id == snapshot
            && position == bytes.len()
            && !part.is_empty()
            && size <= replica.config.snapshot_bytes_max
            && part.len() <= size.saturating_sub(position);
        if !is_next {
            return Err(ProtocolError::InvalidSnapshot);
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
    pub(crate) fn abort_download(&mut self, replica: &Replica) {
        self.download = None;
        self.reset_fetch_timeout(replica);
    }
}

/// Two to the power of `exponent`, limited to the largest power that fits.
fn power_of_two(exponent: usize) -> u32 {
    1 << exponent.min(31)
}

/// Whether no request is in flight and everything is durable.
fn can_fetch(replica: &Replica) -> bool {
    replica.is_durable() && !replica.calls.has_in_flight()
}

/// Fetches the next records, unless a request or a write is in flight.
pub(crate) fn fetch(replica: &mut Replica, from: Peer) {
    if can_fetch(replica) {
        replica.send_request(from, |replica| {
            Request::Fetch(FetchRequest {
                replica: replica.key(),
                epoch: replica.epoch(),
                log_end: replica.log_end(),
                high_watermark: replica.committed(),
                wait: match from {
                    Peer::Node(_) => replica.config.fetch_wait,
                    Peer::Any => Duration::ZERO, // this fetch only discovers the leader
                },
            })
        });
    }
}

/// Appends all batches, or none if one of them does not continue the log.
fn append_batches(replica: &mut Replica, batches: Vec<Batch>) -> Result<(), ProtocolError> {
    let mut end = replica.log_end();
    for batch in &batches {
        let (offset, epoch) = (batch.base_offset, batch.epoch);
        let is_next = offset == end.offset
            && (offset + 1..=OFFSET_MAX).contains(&batch.next_offset)
            && (end.epoch..=replica.epoch()).contains(&epoch);
        if !is_next {
            return Err(ProtocolError::InvalidBatch { offset, epoch });
        }
        end = batch.end();
    }
    batches.into_iter().for_each(|batch| replica.append(batch));
    Ok(())
}

/// Truncates the diverging records. If both logs have the epoch, the shorter end wins. Otherwise only this log's own
/// batch boundaries are known, and the next response narrows the divergence further.
fn truncate(replica: &mut Replica, leader_end: Position) -> Result<(), ProtocolError> {
    let local_end = replica.log.end_of_epoch(leader_end.epoch);
    let offset = if local_end.epoch == leader_end.epoch {
        leader_end.offset.min(local_end.offset)
    } else {
        local_end.offset
    };
    if offset < replica.committed() {
        return Err(missing_committed(replica, offset));
    }
    if offset < replica.log_end().offset {
        replica.truncate(offset);
    }
    Ok(())
}

fn missing_committed(replica: &Replica, offset: i64) -> ProtocolError {
    let committed = replica.committed();
    ProtocolError::MissingCommitted { offset, committed }
}
