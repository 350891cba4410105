//! How the Kafka model handles responses. An error terminates the process.

use raft::{Outcome, Peer, Position, Rejection, Response, Snapshot};

use super::super::stored::Record;
use super::{KafkaVoter, State};

impl KafkaVoter {
    pub(super) fn on_response(&mut self, peer: Peer, response: Response) -> Result<(), String> {
        let Response {
            epoch,
            leader,
            outcome,
        } = response;
        let mut rejection = None;
        if let Outcome::Rejected(reason) = &outcome {
            rejection = Some(*reason);
        }
        if epoch < self.epoch() || rejection == Some(Rejection::UnknownEpoch) {
            return Ok(());
        }
        let is_stale = matches!(
            rejection,
            Some(Rejection::FencedEpoch | Rejection::NotLeader)
        );
        if epoch > self.epoch() || is_stale {
            return self.maybe_transition(epoch, leader);
        }
        if let (Some(leader), None) = (leader, self.disk.leader) {
            self.become_follower(epoch, leader)?;
            if rejection.is_some() {
                return Ok(());
            }
        }
        match rejection {
            Some(Rejection::Invalid) => {
                return Err(format!("{peer:?} rejects its request as invalid"));
            }
            Some(Rejection::SnapshotNotFound) => {
                if let State::Follower { snapshot, .. } = &mut self.state {
                    *snapshot = None;
                }
                return Ok(());
            }
            Some(Rejection::InvalidVoterKey) => return Ok(()),
            Some(_) => {
                self.back_off_from(peer);
                return Ok(());
            }
            None => {}
        }
        match outcome {
            Outcome::Vote { granted } => {
                if let (
                    State::Prospective(election) | State::Candidate(election),
                    Peer::Node(voter),
                ) = (&mut self.state, peer)
                {
                    election.votes.insert(voter, granted);
                }
                Ok(())
            }
            Outcome::Acknowledged => {
                if let (State::Resigned { acknowledged, .. }, Peer::Node(voter)) =
                    (&mut self.state, peer)
                {
                    acknowledged.insert(voter);
                }
                Ok(())
            }
            Outcome::Rejected(_) => Ok(()),
            fetched @ (Outcome::Records { .. }
            | Outcome::Diverging(_)
            | Outcome::Snapshot(_)
            | Outcome::SnapshotPart { .. }) => self.on_fetch_response(fetched),
        }
    }

    fn on_fetch_response(&mut self, fetched: Outcome) -> Result<(), String> {
        if !matches!(self.state, State::Follower { .. }) {
            return Err(format!("it is not a follower, but gets {fetched:?}"));
        }
        match fetched {
            Outcome::Records {
                high_watermark,
                batches,
                ..
            } => {
                for batch in batches {
                    if batch.epoch > self.epoch() {
                        break;
                    }
                    if batch.base_offset != self.disk.end().offset {
                        return Err(format!("{batch:?} does not follow {:?}", self.disk.end()));
                    }
                    self.write(Record::Batch(batch));
                }
                if high_watermark >= 0 {
                    self.raise_high_watermark(high_watermark)?;
                }
            }
            Outcome::Diverging(leader_end) => self.truncate(leader_end)?,
            Outcome::Snapshot(id) => {
                if id.epoch < 0 || id.offset < 0 {
                    return Ok(());
                }
                let is_new = self.disk.snapshots.iter().all(|known| known.end != id);
                if let State::Follower { snapshot, .. } = &mut self.state {
                    *snapshot = is_new.then(|| (id, Vec::new()));
                }
            }
            Outcome::SnapshotPart {
                snapshot,
                position,
                size,
                bytes,
            } => {
                self.on_snapshot_part(snapshot, position, size, &bytes)?;
            }
            Outcome::Rejected(_) | Outcome::Vote { .. } | Outcome::Acknowledged => {}
        }
        let timeout = self.now + self.config.fetch_timeout;
        if let State::Follower {
            until, has_fetched, ..
        } = &mut self.state
        {
            (*until, *has_fetched) = (timeout, true);
        }
        Ok(())
    }

    fn raise_high_watermark(&mut self, given: i64) -> Result<(), String> {
        let given = given.min(self.disk.end().offset);
        match self.high_watermark {
            Some(before) if before > given => {
                Err(format!("the high watermark falls from {before} to {given}"))
            }
            Some(_) | None => {
                self.high_watermark = Some(given);
                Ok(())
            }
        }
    }

    fn truncate(&mut self, leader_end: Position) -> Result<(), String> {
        if let Some(committed) = self
            .high_watermark
            .filter(|committed| leader_end.offset < *committed)
        {
            return Err(format!(
                "{leader_end:?} is below the high watermark {committed}"
            ));
        }
        let local_end = self.disk.end_of_epoch(leader_end.epoch);
        let to = if local_end.epoch == leader_end.epoch {
            leader_end.offset.min(local_end.offset)
        } else {
            local_end.offset
        };
        if to < self.disk.end().offset {
            self.write(Record::Truncate(to));
        }
        Ok(())
    }

    fn on_snapshot_part(
        &mut self,
        id: Position,
        position: usize,
        size: usize,
        part: &[u8],
    ) -> Result<(), String> {
        let State::Follower { snapshot, .. } = &mut self.state else {
            return Ok(());
        };
        let Some((wanted, bytes)) = snapshot else {
            return Ok(());
        };
        if *wanted != id || bytes.len() != position {
            return Err(format!(
                "it gets {id:?} from {position}, and wants {wanted:?}"
            ));
        }
        bytes.extend_from_slice(part);
        if bytes.len() < size {
            return Ok(());
        }
        let data = std::mem::take(bytes).into();
        *snapshot = None;
        self.write(Record::Snapshot(Snapshot { end: id, data }));
        self.write(Record::Replace);
        self.high_watermark = self.high_watermark.max(Some(id.offset));
        Ok(())
    }
}
