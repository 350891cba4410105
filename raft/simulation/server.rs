//! One machine: a node, its disk, its clock and its application.

use std::collections::{BTreeMap, VecDeque};

use raft::{Config, DirectoryId, Node, Output, Persist, Quorum, RecoveredState, ReplicaKey, Voter};

use super::application::{Application, Records, member};
use super::clock::Clock;
use super::disk::Disk;
use super::kafka::KafkaVoter;
use super::machine::Machine;
use super::plan::Boundary;
use super::random::Random;
use super::stored::{Record, Stored};

impl raft::RandomSource for Random {
    fn next_u64(&mut self) -> u64 {
        Self::next_u64(self)
    }
}

/// What must wait for a write.
#[derive(Debug)]
pub(crate) enum AfterWrite {
    Receipt(Persist),
    /// A Kafka voter's whole output: it waits for its disk.
    Output(Box<Output>),
}

#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) id: i32,
    /// Changes after each lost disk.
    pub(crate) directory: DirectoryId,
    pub(crate) is_kafka: bool,
    pub(crate) machine: Option<Machine>,
    /// Counts restarts. Events that were scheduled before a restart are dropped.
    pub(crate) incarnation: u64,
    /// While it is down: its machine runs and refuses connections.
    pub(crate) refuses_connections: bool,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk<Record>,
    /// What its disk was formatted or configured with.
    pub(crate) formatted: Quorum,
    pub(crate) durable: Stored,
    /// The contents of the disk as the node sees it, including writes that are not durable yet.
    pub(crate) written: Stored,
    /// Disks that it had before.
    pub(crate) lost: Vec<(ReplicaKey, Stored)>,
    pub(crate) writes: VecDeque<(u64, AfterWrite)>,
    pub(crate) application: Application,
    /// The client batches that this leader accepted, by offset, each with its epoch and operation.
    pub(crate) waiting: BTreeMap<i64, (i32, u64)>,
    pub(crate) tick_scheduled_at: u64,
    pub(crate) crash_at: Option<(u64, Boundary, u64)>,
    /// The port of its endpoint. The other voters must learn of a change.
    pub(crate) port: u16,
}

impl Server {
    pub(crate) fn new(id: i32, is_kafka: bool, clock: Clock, disk: Disk<Record>) -> Self {
        Self {
            id,
            directory: directory(id, 0),
            is_kafka,
            machine: None,
            incarnation: 0,
            refuses_connections: true,
            clock,
            disk,
            formatted: Quorum::default(),
            durable: Stored::default(),
            written: Stored::default(),
            lost: Vec::new(),
            writes: VecDeque::new(),
            application: Application::default(),
            waiting: BTreeMap::new(),
            tick_scheduled_at: u64::MAX,
            crash_at: None,
            port: 9093,
        }
    }

    pub(crate) fn key(&self) -> ReplicaKey {
        ReplicaKey {
            id: self.id,
            directory: self.directory,
        }
    }

    pub(crate) fn voter(&self) -> Voter {
        member(self.key(), (0, 1), self.port)
    }

    /// This server as a member of the initial quorum. Before version 1 it has no directory id.
    pub(crate) fn initial_voter(&self, kraft_version: i16) -> Voter {
        let mut voter = self.voter();
        if kraft_version == 0 {
            voter.key.directory = DirectoryId::NONE;
        }
        voter
    }

    pub(crate) fn is_up(&self) -> bool {
        self.machine.is_some()
    }

    /// A Kafka voter does nothing while it waits for its disk.
    pub(crate) fn is_blocked(&self) -> bool {
        self.is_kafka && !self.writes.is_empty()
    }

    /// Starts with what the disk holds.
    pub(crate) fn start(&mut self, now: u64, config: Config, random: Random) -> Result<(), String> {
        let own = self.clock.now(now);
        self.written = self.durable.clone();
        let newest = self.durable.snapshots.last();
        let application = newest.map(|snapshot| Application::read(&snapshot.data).unwrap());
        self.application = application.unwrap_or_default();
        let first = self.formatted.clone();
        if self.is_kafka {
            let disk = self.durable.clone();
            let voter = KafkaVoter::new(config, first, disk, random, own);
            self.machine = Some(Machine::Kafka(Box::new(voter)));
            return Ok(());
        }
        let records = Records { configured: first };
        let named =
            newest.and_then(|snapshot| raft::ControlRecords::quorum_of(&records, &snapshot.data));
        let recovered = RecoveredState {
            vote: self.durable.vote,
            snapshot: self.durable.snapshot(),
            quorum: named.unwrap_or_else(|| self.formatted.clone()),
            log_start: self.durable.log_start,
            batches: self.durable.batches.clone(),
        };
        let node = Node::new(config, recovered, Box::new(random), Box::new(records), own);
        let node = node.map_err(|error| format!("{} does not start: {error}", self.id))?;
        self.machine = Some(Machine::Millrace(Box::new(node)));
        Ok(())
    }

    /// Simulates a power loss: memory is lost, and some unsynced records survive. A Kafka node that is the only voter
    /// exposes its records before they are durable, so for it only the process exits.
    pub(crate) fn crash(&mut self) -> Result<(), String> {
        let quorums = self.written.quorums_from(i64::MAX, &self.formatted);
        let decides_alone = quorums
            .iter()
            .any(|quorum| quorum.voters.is_only(self.key()));
        self.machine = None;
        self.incarnation += 1;
        self.writes.clear();
        self.waiting.clear();
        self.tick_scheduled_at = u64::MAX;
        self.crash_at = None;
        for record in self.disk.crash(self.is_kafka && decides_alone) {
            self.durable.apply(record)?;
        }
        Ok(())
    }

    /// The disk of a server that is down is replaced by an empty one.
    pub(crate) fn lose_disk(&mut self) {
        let disk = std::mem::take(&mut self.durable);
        self.lost.push((self.key(), disk));
        self.directory = directory(self.id, self.lost.len());
        self.formatted = Quorum {
            kraft_version: self.formatted.kraft_version,
            ..Quorum::default()
        };
    }

    /// Whether everything before a position is, or was, durable on the disk of this voter of `quorum`. A Kafka node
    /// that is the only voter does not wait for durability.
    pub(crate) fn holds(&self, quorum: &Quorum, voter: &Voter, end: raft::Position) -> bool {
        let mut lost = self.lost.iter();
        let waits = !(self.is_kafka && quorum.voters.len() == 1);
        let disk = if waits { &self.durable } else { &self.written };
        (voter.is(self.key()) && disk.holds(end))
            || lost.any(|(key, disk)| voter.is(*key) && disk.holds(end))
    }
}

fn directory(id: i32, count: usize) -> DirectoryId {
    let count = u128::try_from(count).unwrap();
    DirectoryId(u128::from(id.unsigned_abs()) * 100 + count + 1)
}
