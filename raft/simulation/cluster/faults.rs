//! Injects faults and operator actions.

use raft::{Input, Voter, VoterChange};

use super::super::invariants::Violation;
use super::super::plan::{Fault, Operation};
use super::super::stored::Stored;
use super::Cluster;

impl Cluster {
    pub(super) fn inject(&mut self, fault: &Fault) -> Result<(), Violation> {
        let now = self.now;
        match *fault {
            Fault::Crash {
                server,
                downtime,
                refuses_connections,
            } => self.crash(server, downtime, refuses_connections)?,
            Fault::CrashAll { downtime } => {
                for server in 0..self.plan.servers() {
                    self.crash(server, downtime, false)?;
                }
            }
            Fault::CrashLeader {
                downtime,
                refuses_connections,
            } => {
                if let Some(server) = self.leader() {
                    self.crash(server, downtime, refuses_connections)?;
                }
            }
            Fault::CrashAtOutput {
                server,
                skip,
                boundary,
                downtime,
            } => {
                self.server_mut(server).crash_at = Some((skip, boundary, downtime));
            }
            Fault::LoseDisk { server, downtime } if self.plan.reuses_directory_id => {
                self.crash(server, downtime, false)?;
                self.server_mut(server).durable = Stored::default();
            }
            Fault::LoseDisk { server, downtime } => {
                if self.can_lose_disk(server) {
                    self.crash(server, downtime, false)?;
                    self.server_mut(server).lose_disk();
                    self.report.lost_disks += 1;
                }
            }
            Fault::Partition { sides, duration } => {
                self.block(now + duration, |from, to| {
                    (sides >> from) & 1 != (sides >> to) & 1
                });
            }
            Fault::OneWay { from, to, duration } => self.network.block(from, to, now + duration),
            Fault::Isolate { server, duration } => {
                self.block(now + duration, |from, to| from == server || to == server);
            }
            Fault::IsolateLeader {
                duration,
                outward_only,
            } => {
                if let Some(server) = self.leader() {
                    self.block(now + duration, |from, to| {
                        from == server || (to == server && !outward_only)
                    });
                }
            }
            Fault::DiskStall { server, duration } => {
                self.server_mut(server).disk.stalled_until = now + duration;
            }
            Fault::ClockJump { server, by } => {
                self.server_mut(server).clock.jump(now, by);
                self.schedule_tick(server);
            }
            Fault::Operate(ref operation) => self.operate(operation)?,
        }
        Ok(())
    }

    fn block(&mut self, until: u64, between: impl Fn(i32, i32) -> bool) {
        for from in 0..self.plan.servers() {
            for to in (0..self.plan.servers()).filter(|to| between(from, *to)) {
                self.network.block(from, to, until);
            }
        }
    }

    /// Whether the quorum can tolerate the loss of this disk: every quorum that any node knows keeps a majority, which
    /// has everything that was committed. Before version 1 a replica is identified by its id alone, so it must keep its
    /// disk.
    fn can_lose_disk(&self, victim: i32) -> bool {
        let committed = self.invariants.committed();
        let of_server =
            |server: &super::Server| server.written.quorums_from(i64::MAX, &server.formatted);
        let mut quorums = self.servers.iter().flat_map(of_server);
        quorums.all(|quorum| {
            let majority = quorum.voters.len() / 2 + 1;
            let survives = |voter: &&Voter| {
                self.servers
                    .iter()
                    .any(|server| server.id != victim && voter.is(server.key()))
            };
            let survivors: Vec<_> = quorum.voters.iter().filter(survives).collect();
            let has_all = |voter: &&&Voter| {
                self.servers
                    .iter()
                    .any(|server| voter.is(server.key()) && server.durable.holds(committed))
            };
            let holding = survivors.iter().filter(has_all).count();
            quorum.voters.is_empty()
                || (quorum.kraft_version > 0
                    && survivors.len() >= majority
                    && holding + majority > survivors.len())
        })
    }

    /// Whether a voter's disk was not lost.
    fn has_disk(&self, voter: &Voter) -> bool {
        self.servers.iter().any(|server| voter.is(server.key()))
    }

    /// Sends an operator's request to the current leader. Rejected requests are useful tests too.
    fn operate(&mut self, operation: &Operation) -> Result<(), Violation> {
        let Some(leader) = self.leader() else {
            return Ok(());
        };
        let change = match *operation {
            Operation::Add {
                server,
                responds_before_commit,
            } => VoterChange::Add {
                voter: self.server(server).voter(),
                responds_before_commit,
            },
            // Kafka's quorum may stall forever here: a removed leader cannot replicate records that only it has.
            Operation::Remove { server } if server == leader && self.server(leader).is_kafka => {
                return Ok(());
            }
            Operation::Remove { server } => {
                let leading = self.server(leader);
                let quorums = leading.written.quorums_from(i64::MAX, &leading.formatted);
                let voter = quorums.iter().find_map(|quorum| quorum.voters.get(server));
                let voters = quorums[0].voters.without(server);
                let survivors = voters.iter().filter(|voter| self.has_disk(voter)).count();
                match voter {
                    Some(voter) if survivors * 2 > voters.len() => VoterChange::Remove(voter.key),
                    Some(_) | None => return Ok(()),
                }
            }
            Operation::Update { server } => {
                let server = self.server_mut(server);
                server.port += 1;
                VoterChange::Update(server.voter())
            }
            Operation::Upgrade => VoterChange::Upgrade(1),
            Operation::Resign => return self.step(leader, Input::Resign),
        };
        self.step(leader, Input::Change { context: 0, change })
    }
}
