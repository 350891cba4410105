//! Liveness checks after the last fault: a leader is elected in time, it stays leader, and all logs converge.

use super::super::invariants::{Violation, broken};
use super::super::machine::Machine;
use super::super::server::Server;
use super::{Cluster, ELECTION_TIMEOUT, Event, FETCH_WAIT};

/// The longest election timeout.
const LONGEST_TIMEOUT: u64 = 2 * ELECTION_TIMEOUT;
/// Until there is a leader that has committed something, or whose followers are still copying what they have missed.
const LEADER_TIMEOUT: u64 = 3 * LONGEST_TIMEOUT;
/// How long the clients keep writing after that.
const WRITE_TIME: u64 = 600_000;
/// How long the writes then pause, so that the logs can converge.
const CONVERGENCE_TIME: u64 = 300_000;

#[derive(Debug)]
pub(super) struct Liveness {
    since: u64,
    /// What was committed when it began.
    committed: i64,
    /// The latest leader that has committed something of its epoch.
    leader: Option<(i32, i32)>,
    /// The epoch that must last.
    stable_epoch: i32,
}

impl Cluster {
    pub(super) fn stop_faults(&mut self) -> Result<(), Violation> {
        self.trace(|_| "faults stop".into());
        let now = self.now;
        self.liveness = Some(Liveness {
            since: now,
            committed: self.invariants.committed().offset,
            leader: None,
            stable_epoch: 0,
        });
        self.network.heal();
        // Stragglers and stalled writes are faults too: they end here.
        self.queue
            .retain(|_, event| !matches!(event, Event::WriteDone { .. }));
        self.queue.expedite(now + 5_000, |event| {
            matches!(event, Event::Request { .. } | Event::Response { .. })
        });
        for id in 0..self.plan.servers() {
            let server = self.server_mut(id);
            server.disk.latency = (50, 2_000);
            server.disk.recover(now);
            server.crash_at = None;
            let incarnation = server.incarnation;
            let writes: Vec<u64> = server.writes.iter().map(|(write, _)| *write).collect();
            for write in writes {
                self.queue.push(
                    now + 1_000,
                    Event::WriteDone {
                        server: id,
                        incarnation,
                        write,
                    },
                );
            }
            if !self.server(id).is_up() {
                self.start(id)?;
            }
        }
        let due = now + LEADER_TIMEOUT;
        self.queue.push(due, Event::LeaderDeadline);
        self.queue.push(due + WRITE_TIME, Event::StopClients);
        self.queue
            .push(due + WRITE_TIME + CONVERGENCE_TIME, Event::End);
        Ok(())
    }

    /// Records the latest leader that was elected after the faults ended, and when it could serve.
    pub(super) fn track_leader(&mut self, id: i32) {
        let (now, committed) = (self.now, self.invariants.committed());
        let Some(machine) = &self.server(id).machine else {
            return;
        };
        let epoch_state = machine.epoch_state();
        let epoch = epoch_state.epoch;
        let serves = epoch_state.leader == Some(id) && committed.epoch == epoch;
        let Some(liveness) = &mut self.liveness else {
            return;
        };
        let latest = liveness.leader.map_or(0, |(epoch, _)| epoch);
        if serves && epoch > latest {
            liveness.leader = Some((epoch, id));
            let after = (now - liveness.since) as f64;
            self.report.leader_after = after / LONGEST_TIMEOUT as f64;
        }
    }

    pub(super) fn check_leader_elected(&mut self) -> Result<(), Violation> {
        let leader = self.leader();
        let catching_up = leader
            .and_then(|id| self.epoch_of_catching_up(id))
            .zip(leader);
        let Some(liveness) = &mut self.liveness else {
            return Ok(());
        };
        match catching_up.or(liveness.leader) {
            Some((epoch, id)) if leader == Some(id) => {
                liveness.stable_epoch = epoch;
                Ok(())
            }
            other => {
                let servers = self.describe();
                let detail =
                    format!("the final leader is {leader:?}, expected {other:?}:{servers}");
                Err(broken("progress", detail))
            }
        }
    }

    /// The leader's epoch, if it has a follower whose log has not reached that epoch. Catching up takes time in
    /// proportion to the log, not to a timeout. The final check verifies that it finishes within this epoch.
    fn epoch_of_catching_up(&self, leader: i32) -> Option<i32> {
        let epoch = self.server(leader).machine.as_ref()?.epoch_state().epoch;
        let catches_up = |server: &Server| {
            let epoch_state = server.machine.as_ref().map(Machine::epoch_state);
            epoch_state.is_some_and(|epoch_state| {
                (epoch_state.epoch, epoch_state.leader) == (epoch, Some(leader))
            }) && server.written.end().epoch < epoch
        };
        self.servers.iter().any(catches_up).then_some(epoch)
    }

    /// Each server with its epoch, the end of its log and the voters that it knows.
    fn describe(&self) -> String {
        let line = |server: &Server| {
            let quorums = server.written.quorums_from(i64::MAX, &server.formatted);
            let voters = quorums[0].voters.iter().map(|voter| voter.key.directory.0);
            let role = server.machine.as_ref().map(Machine::epoch_state);
            let (key, end) = (server.key().directory.0, server.written.end());
            let voters: Vec<u128> = voters.collect();
            format!("\n  {key}: {role:?}, {end:?}, voters {voters:?}")
        };
        self.servers.iter().map(line).collect()
    }

    pub(super) fn check_end(&mut self) -> Result<(), Violation> {
        let committed = self.invariants.committed();
        let Some(liveness) = &self.liveness else {
            return Ok(());
        };
        let (stable_epoch, before) = (liveness.stable_epoch, liveness.committed);
        if committed.offset <= before {
            return Err(broken(
                "progress",
                "nothing was committed after the faults stopped",
            ));
        }
        for server in &self.servers {
            let Some(machine) = &server.machine else {
                continue;
            };
            let epoch = machine.epoch_state().epoch;
            if epoch != stable_epoch {
                let detail = format!("{} is in epoch {epoch}, not {stable_epoch}", server.id);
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
            .pending_requests
            .values()
            .find(|pending_request| pending_request.at + 2 * FETCH_WAIT < now);
        match late {
            Some(pending_request) => Err(broken(
                "contract",
                format!(
                    "{} never responds to {pending_request:?}",
                    pending_request.by
                ),
            )),
            None => Ok(()),
        }
    }
}
