//! Liveness checks after the last fault: a leader is elected in time, it stays leader, and all logs converge.

use super::super::invariants::{Violation, broken};
use super::super::machine::Machine;
use super::super::server::Server;
use super::{Cluster, ELECTION_TIMEOUT, Event, FETCH_WAIT};

/// The longest election timeout.
const LONGEST_TIMEOUT: u64 = 2 * ELECTION_TIMEOUT;
/// Until there is a leader that has committed something, or whose followers are still copying what they have missed.
const LEADER_WITHIN: u64 = 3 * LONGEST_TIMEOUT;
/// How long the clients keep writing after that.
const WRITES_LAST: u64 = 600_000;
/// How long the writes then pause, so that the logs can converge.
const SILENCE_LASTS: u64 = 300_000;

#[derive(Debug)]
pub(super) struct Calm {
    since: u64,
    /// What was committed when it began.
    committed: i64,
    /// The latest leader that has committed something of its epoch.
    leader: Option<(i32, i32)>,
    /// The epoch that must last.
    due_epoch: i32,
}

impl Cluster {
    pub(super) fn become_calm(&mut self) -> Result<(), Violation> {
        self.trace(|_| "calm".into());
        let now = self.now;
        self.calm = Some(Calm {
            since: now,
            committed: self.invariants.committed().offset,
            leader: None,
            due_epoch: 0,
        });
        self.network.heal();
        // Stragglers and stalled writes are faults too: they end here.
        self.queue
            .retain(|_, event| !matches!(event, Event::WriteDone { .. }));
        self.queue.hurry(now + 5_000, |event| {
            matches!(event, Event::Ask { .. } | Event::Answer { .. })
        });
        for id in 0..self.plan.servers() {
            let server = self.server_mut(id);
            server.disk.latency = (50, 2_000);
            server.disk.recover(now);
            server.crash_at = None;
            let life = server.life;
            let writes: Vec<u64> = server.writes.iter().map(|(write, _)| *write).collect();
            for write in writes {
                self.queue.push(
                    now + 1_000,
                    Event::WriteDone {
                        server: id,
                        life,
                        write,
                    },
                );
            }
            if !self.server(id).is_up() {
                self.start(id)?;
            }
        }
        let due = now + LEADER_WITHIN;
        self.queue.push(due, Event::LeaderDue);
        self.queue.push(due + WRITES_LAST, Event::Quiet);
        self.queue
            .push(due + WRITES_LAST + SILENCE_LASTS, Event::End);
        Ok(())
    }

    /// Records the latest leader that was elected after the faults ended, and when it could serve.
    pub(super) fn watch_calm(&mut self, id: i32) {
        let (now, committed) = (self.now, self.invariants.committed());
        let Some(machine) = &self.server(id).machine else {
            return;
        };
        let standing = machine.standing();
        let (epoch, serves) = (
            standing.epoch,
            standing.leader == Some(id) && committed.epoch == standing.epoch,
        );
        let Some(calm) = &mut self.calm else { return };
        let latest = calm.leader.map_or(0, |(epoch, _)| epoch);
        if serves && epoch > latest {
            calm.leader = Some((epoch, id));
            let after = (now - calm.since) as f64;
            self.report.leader_after = after / LONGEST_TIMEOUT as f64;
        }
    }

    pub(super) fn check_leader_due(&mut self) -> Result<(), Violation> {
        let leader = self.leader();
        let teaching = leader
            .and_then(|id| self.epoch_of_catching_up(id))
            .zip(leader);
        let Some(calm) = &mut self.calm else {
            return Ok(());
        };
        match teaching.or(calm.leader) {
            Some((epoch, id)) if leader == Some(id) => {
                calm.due_epoch = epoch;
                Ok(())
            }
            other => {
                let servers = self.describe();
                let detail = format!("{leader:?} leads in the end, {other:?} did:{servers}");
                Err(broken("progress", detail))
            }
        }
    }

    /// The leader's epoch, if it has a follower whose log has not reached that epoch. Catching up takes time in
    /// proportion to the log, not to a timeout. The final check verifies that it finishes within this epoch.
    fn epoch_of_catching_up(&self, leader: i32) -> Option<i32> {
        let epoch = self.server(leader).machine.as_ref()?.standing().epoch;
        let catches_up = |server: &Server| {
            let standing = server.machine.as_ref().map(Machine::standing);
            standing
                .is_some_and(|standing| (standing.epoch, standing.leader) == (epoch, Some(leader)))
                && server.believed.end().epoch < epoch
        };
        self.servers.iter().any(catches_up).then_some(epoch)
    }

    /// Each server with its epoch, the end of its log and the voters that it knows.
    fn describe(&self) -> String {
        let line = |server: &Server| {
            let quorums = server.believed.quorums_from(i64::MAX, &server.formatted);
            let voters = quorums[0].voters.iter().map(|voter| voter.key.directory.0);
            let role = server.machine.as_ref().map(Machine::standing);
            let (key, end) = (server.key().directory.0, server.believed.end());
            let voters: Vec<u128> = voters.collect();
            format!("\n  {key}: {role:?}, {end:?}, voters {voters:?}")
        };
        self.servers.iter().map(line).collect()
    }

    pub(super) fn check_end(&mut self) -> Result<(), Violation> {
        let committed = self.invariants.committed();
        let Some(calm) = &self.calm else {
            return Ok(());
        };
        let (due_epoch, before) = (calm.due_epoch, calm.committed);
        if committed.offset <= before {
            return Err(broken("progress", "nothing was committed in calm"));
        }
        for server in &self.servers {
            let Some(machine) = &server.machine else {
                continue;
            };
            let epoch = machine.standing().epoch;
            if epoch != due_epoch {
                let detail = format!("{} is in epoch {epoch}, not {due_epoch}", server.id);
                return Err(broken("stability", detail));
            }
            let ends = (
                server.durable.end(),
                machine.committed(),
                server.application.end,
            );
            if ends != (committed, committed.offset, committed) {
                let detail = format!("{} is at {ends:?} of {committed:?}", server.id);
                return Err(broken("progress", detail));
            }
        }
        let now = self.now;
        let late = self
            .asked
            .values()
            .find(|asked| asked.at + 2 * FETCH_WAIT < now);
        match late {
            Some(asked) => Err(broken(
                "contract",
                format!("{} never answers {asked:?}", asked.by),
            )),
            None => Ok(()),
        }
    }
}
