//! A minimal disk and application. The state is the text of everything that was applied.

use std::sync::Arc;

use bytes::Bytes;
use raft::{
    Batch, ControlRecord, ControlRecords, DirectoryId, Outcome, Persist, Position, Quorum,
    RecoveredState, Rejection, ReplicaKey, Response, Snapshot, Vote, Voter, VoterSet,
};

#[derive(Default)]
pub(super) struct Disk {
    /// What it was formatted or configured with.
    pub(super) formatted: Quorum,
    vote: Vote,
    snapshot: Option<Snapshot>,
    log_start: Position,
    batches: Vec<Batch>,
    pub(super) application: Application,
}

/// The applied texts, and the voters that the log names.
#[derive(Clone, Debug, Default)]
pub(super) struct Application {
    end: Position,
    texts: Vec<String>,
    quorum: Option<Quorum>,
}

impl Application {
    pub(super) fn apply(&mut self, batch: &Batch) {
        self.end = batch.end();
        if let Some(voters) = &batch.voters {
            let before = self
                .quorum
                .as_ref()
                .map_or(0, |quorum| quorum.kraft_version);
            let kraft_version = batch.kraft_version.unwrap_or(before);
            self.quorum = Some(Quorum {
                kraft_version,
                voters: voters.clone(),
            });
        } else if !batch.bytes.starts_with(b"[") {
            self.texts
                .push(String::from_utf8_lossy(&batch.bytes).into_owned());
        }
    }

    /// The texts, and after a `;` the voters as `id/directory`.
    pub(super) fn snapshot(&self) -> Snapshot {
        let mut data = self.texts.join(" ");
        if let Some(quorum) = &self.quorum {
            let voters = quorum.voters.iter();
            let voters = voters.map(|voter| format!("{}/{}", voter.key.id, voter.key.directory.0));
            data += &format!(";{}", voters.collect::<Vec<_>>().join(" "));
        }
        Snapshot {
            end: self.end,
            data: data.into(),
        }
    }

    pub(super) fn install(&mut self, snapshot: &Snapshot) {
        let data = String::from_utf8_lossy(&snapshot.data);
        let (texts, voters) = data.split_once(';').unwrap_or((&data, ""));
        self.end = snapshot.end;
        self.texts = texts.split_whitespace().map(str::to_owned).collect();
        let voters = voters.split_whitespace().map(|voter| {
            let (id, directory) = voter.split_once('/').unwrap();
            let directory = DirectoryId(directory.parse().unwrap());
            Voter {
                key: ReplicaKey {
                    id: id.parse().unwrap(),
                    directory,
                },
                endpoints: Vec::new(),
                kraft_versions: (0, 1),
            }
        });
        let voters = Arc::new(VoterSet::new(voters));
        self.quorum = (!voters.is_empty()).then_some(Quorum {
            kraft_version: 1,
            voters,
        });
    }
}

/// Control records in brackets. The configured quorum is that of a snapshot which names none.
#[derive(Debug)]
pub(super) struct Text(pub(super) Quorum);

impl ControlRecords for Text {
    fn batch(&mut self, _: i64, _: i32, records: &[ControlRecord]) -> Bytes {
        let text = |record: &ControlRecord| match record {
            ControlRecord::LeaderChange {
                leader, granting, ..
            } => {
                format!("{leader} leads by the votes of {granting:?}")
            }
            ControlRecord::KraftVersion(version) => format!("version {version}"),
            ControlRecord::Voters(voters) => {
                format!("voters {:?}", voters.ids().collect::<Vec<_>>())
            }
        };
        let texts: Vec<String> = records.iter().map(text).collect();
        format!("[{}]", texts.join(", ")).into()
    }

    fn quorum_of(&self, data: &Bytes) -> Option<Quorum> {
        let mut application = Application::default();
        let data = data.clone();
        let end = Position::default();
        (data != "corrupt").then(|| application.install(&Snapshot { end, data }))?;
        Some(application.quorum.unwrap_or_else(|| self.0.clone()))
    }
}

impl Disk {
    pub(super) fn new(formatted: Quorum) -> Self {
        Self {
            formatted,
            ..Self::default()
        }
    }

    /// Applies the first `parts` parts of a write.
    pub(super) fn apply(&mut self, write: &Persist, mut parts: usize) {
        let mut is_durable = |is_present: bool| {
            let is_done = is_present && parts > 0;
            parts -= usize::from(is_done);
            is_done
        };
        if let Some(vote) = write.vote().filter(|_| is_durable(true)) {
            self.vote = vote;
        }
        if let Some(snapshot) = write.snapshot().filter(|_| is_durable(true)) {
            self.snapshot = Some(snapshot.clone());
        }
        if let Some(to) = write.truncate_to().filter(|_| is_durable(true)) {
            self.batches.retain(|batch| batch.next_offset <= to);
            if write.is_log_replaced() {
                self.batches.clear();
                self.log_start = self.snapshot.as_ref().unwrap().end;
            }
        }
        for batch in write.batches() {
            if is_durable(true) {
                self.batches.push(batch.clone());
            }
        }
        if let Some(to) = write.compact_to().filter(|_| is_durable(true)) {
            let covered = self
                .batches
                .partition_point(|batch| batch.next_offset <= to);
            let gone = self.batches.drain(..covered);
            self.log_start = gone.last().map_or(self.log_start, |batch| batch.end());
        }
    }

    /// The state that a restart recovers. The application begins with the snapshot.
    pub(super) fn recovered(&mut self) -> RecoveredState {
        self.application = Application::default();
        let mut quorum = self.formatted.clone();
        if let Some(snapshot) = &self.snapshot {
            self.application.install(snapshot);
            quorum = self.application.quorum.clone().unwrap_or(quorum);
        }
        RecoveredState {
            vote: self.vote,
            snapshot: self
                .snapshot
                .as_ref()
                .map(|snapshot| snapshot.end)
                .unwrap_or_default(),
            quorum,
            log_start: self.log_start,
            batches: self.batches.clone(),
        }
    }

    /// Adds the data to a leader's response, which has only its position. Snapshot parts have 10 bytes.
    pub(super) fn add_data(&self, response: &mut Response, end: i64) {
        match &mut response.outcome {
            Outcome::Records { from, batches, .. } => {
                let wanted = self.batches.iter();
                let wanted =
                    wanted.filter(|batch| batch.base_offset >= *from && batch.next_offset <= end);
                *batches = wanted.cloned().collect();
            }
            Outcome::SnapshotPart {
                snapshot,
                position,
                size,
                bytes,
            } => {
                let known = self
                    .snapshot
                    .as_ref()
                    .filter(|known| known.end == *snapshot);
                match known {
                    None => response.outcome = Outcome::Rejected(Rejection::SnapshotNotFound),
                    Some(known) => {
                        *size = known.data.len();
                        *bytes = known.data.slice(*position..(*position + 10).min(*size));
                    }
                }
            }
            Outcome::Rejected(_)
            | Outcome::Vote { .. }
            | Outcome::Acknowledged
            | Outcome::Diverging(_)
            | Outcome::Snapshot(_) => {}
        }
    }
}
