//! The simulated shell: passes one input to a node and performs its output, with crashes injected in between.

use std::collections::VecDeque;

use raft::{Batch, Call, EpochState, Input, Output, Reply, RoleKind};

use super::super::application::Application;
use super::super::invariants::{Violation, broken};
use super::super::machine::{Machine, Step};
use super::super::plan::Boundary;
use super::super::server::AfterWrite;
use super::super::stored::Record;
use super::{Cluster, Event};

/// An outgoing request or response.
enum Message {
    Call(Call),
    Reply(Reply),
}

/// The state of a machine before or after a step.
#[derive(Clone, Copy, Debug)]
struct Observed {
    epoch_state: EpochState,
    committed: i64,
}

impl Observed {
    fn of(machine: &Machine) -> Self {
        Self {
            epoch_state: machine.epoch_state(),
            committed: machine.committed(),
        }
    }
}

impl Cluster {
    /// Steps one server and performs its output.
    pub(super) fn step(&mut self, id: i32, input: Input) -> Result<(), Violation> {
        let (now, retained_batches) = (self.now, usize::try_from(self.random.below(3)).unwrap());
        self.trace(|_| format!("{id} <- {input:?}"));
        let server = self.server_mut(id);
        let own = server.clock.now(now);
        let Some(machine) = &mut server.machine else {
            return Ok(());
        };
        let before = Observed::of(machine);
        let step = machine.step(own, input, retained_batches);
        let after = Observed::of(machine);
        let step = step.map_err(|reason| broken("kafka-lives", format!("{id} ends: {reason}")))?;
        self.trace(|_| format!("{id} -> {:?} {step:?}", after.epoch_state));
        check_step(id, before, after, &step.output)?;
        self.perform(id, step, after.epoch_state.role)?;
        let is_new = after.epoch_state.role == RoleKind::Leader
            && (before.epoch_state.role != RoleKind::Leader
                || before.epoch_state.epoch != after.epoch_state.epoch);
        if is_new && self.server(id).is_up() {
            self.report.elections.push(self.now);
            let server = &self.servers[usize::try_from(id).unwrap()];
            self.invariants.on_leader(server, after.epoch_state.epoch)?;
        }
        self.track_leader(id);
        self.schedule_tick(id);
        Ok(())
    }

    fn perform(&mut self, id: i32, step: Step, role: RoleKind) -> Result<(), Violation> {
        let Step {
            records,
            early,
            mut output,
        } = step;
        let boundary = self.crash_now(id);
        if let Some((Boundary::Before, downtime)) = boundary {
            return self.crash(id, downtime, true);
        }
        let write = self.write(id, records, role)?;
        if let Some((Boundary::AfterWrite, downtime)) = boundary {
            return self.crash(id, downtime, true);
        }
        for reply in early {
            self.reply(id, reply)?;
        }
        if let Some(number) = write {
            let after = match output.persist.take() {
                Some(persist) => AfterWrite::Receipt(persist),
                None => AfterWrite::Output(Box::new(std::mem::take(&mut output))),
            };
            self.server_mut(id).writes.push_back((number, after));
        }
        self.send_and_apply(id, output, boundary)
    }

    fn crash_now(&mut self, id: i32) -> Option<(Boundary, u64)> {
        let server = self.server_mut(id);
        let (skip, boundary, downtime) = server.crash_at?;
        if skip > 0 {
            server.crash_at = Some((skip - 1, boundary, downtime));
            return None;
        }
        server.crash_at = None;
        Some((boundary, downtime))
    }

    fn write(
        &mut self,
        id: i32,
        records: Vec<Record>,
        role: RoleKind,
    ) -> Result<Option<u64>, Violation> {
        if records.is_empty() {
            return Ok(None);
        }
        for record in &records {
            let server = &mut self.servers[usize::try_from(id).unwrap()];
            self.invariants.on_record(server, role, record)?;
            let applied = server.written.apply(record.clone());
            applied.map_err(|detail| broken("contract", format!("{id}: {detail}")))?;
        }
        let now = self.now;
        let server = self.server_mut(id);
        let (write, at) = server.disk.write(now, records);
        let incarnation = server.incarnation;
        self.queue.push(
            at,
            Event::WriteDone {
                server: id,
                incarnation,
                write,
            },
        );
        Ok(Some(write))
    }

    pub(super) fn on_write_done(&mut self, id: i32, write: u64) -> Result<(), Violation> {
        let server = self.server_mut(id);
        for record in server.disk.complete(write) {
            let applied = server.durable.apply(record);
            applied.map_err(|detail| broken("contract", format!("{id}: {detail}")))?;
        }
        let Some((number, after)) = server.writes.pop_front() else {
            return Ok(());
        };
        assert_eq!(number, write);
        match after {
            AfterWrite::Receipt(persist) => self.step(id, Input::Persisted(persist.persisted())),
            AfterWrite::Output(output) => {
                self.send_and_apply(id, *output, None)?;
                self.step(id, Input::Tick)
            }
        }
    }

    fn send_and_apply(
        &mut self,
        id: i32,
        mut output: Output,
        boundary: Option<(Boundary, u64)>,
    ) -> Result<(), Violation> {
        let calls = std::mem::take(&mut output.calls)
            .into_iter()
            .map(Message::Call);
        let replies = std::mem::take(&mut output.replies)
            .into_iter()
            .map(Message::Reply);
        let mut messages: VecDeque<Message> = replies.chain(calls).collect();
        if let Some((Boundary::DuringSend, _)) = boundary {
            let some = self.random.below(messages.len() as u64 + 1);
            messages.truncate(usize::try_from(some).unwrap());
        }
        for message in messages {
            match message {
                Message::Call(call) => self.send(id, call)?,
                Message::Reply(reply) => self.reply(id, reply)?,
            }
        }
        if let Some((Boundary::DuringSend, downtime)) = boundary {
            return self.crash(id, downtime, true);
        }
        self.apply_to_application(id, &output)?;
        if let Some(operation) = output.rejected_append {
            self.on_rejected(operation)?;
        }
        if let Some((Boundary::After, downtime)) = boundary {
            return self.crash(id, downtime, true);
        }
        Ok(())
    }

    fn apply_to_application(&mut self, id: i32, output: &Output) -> Result<(), Violation> {
        if let Some(snapshot) = &output.install {
            self.invariants.on_snapshot(id, snapshot)?;
            self.report.snapshots_installed += 1;
            let server = self.server_mut(id);
            server.application = Application::read(&snapshot.data).unwrap();
            server
                .waiting
                .retain(|offset, _| *offset >= snapshot.end.offset);
        }
        for batch in &output.committed {
            let servers = &self.servers;
            let is_durable = || is_durable(servers, batch);
            self.invariants.on_apply(id, batch, is_durable)?;
            let server = self.server_mut(id);
            if server.application.end.offset != batch.base_offset {
                let detail = format!("{id} applies {batch:?} after {:?}", server.application.end);
                return Err(broken("state-machine-safety", detail));
            }
            server.application.apply(batch);
            let state = &self.servers[usize::try_from(id).unwrap()].application;
            self.invariants.on_state(id, state)?;
            self.complete_write(id, batch)?;
        }
        if !output.committed.is_empty() {
            self.make_snapshot(id);
        }
        Ok(())
    }

    /// Starts a snapshot of the application, which completes a little later.
    fn make_snapshot(&mut self, id: i32) {
        let every = i64::try_from(self.plan.snapshot_every).unwrap();
        let at = self.now + self.random.below(20_000);
        let server = self.server(id);
        let (incarnation, end) = (server.incarnation, server.application.end);
        if end.offset >= server.written.snapshot().offset + every {
            let snapshot = server.application.snapshot();
            self.queue.push(
                at,
                Event::SnapshotMade {
                    server: id,
                    incarnation,
                    snapshot,
                },
            );
        }
    }

    pub(super) fn schedule_tick(&mut self, id: i32) {
        let now = self.now;
        let server = self.server_mut(id);
        let Some(machine) = &server.machine else {
            return;
        };
        let due = machine.next_tick();
        if due == std::time::Duration::MAX || server.is_blocked() {
            server.tick_scheduled_at = u64::MAX;
            return;
        }
        let at = server.clock.world_at(due, now);
        if at != server.tick_scheduled_at {
            server.tick_scheduled_at = at;
            let incarnation = server.incarnation;
            self.queue.push(
                at,
                Event::Tick {
                    server: id,
                    incarnation,
                },
            );
        }
    }
}

/// The leader counted with a quorum that was in force at the batch or came after it, perhaps only in its log.
fn is_durable(servers: &[super::Server], batch: &Batch) -> bool {
    let end = batch.end();
    let quorums = servers.iter().flat_map(|server| {
        server
            .written
            .quorums_from(batch.base_offset, &server.formatted)
    });
    let mut counted = quorums.filter(|quorum| !quorum.voters.is_empty());
    counted.any(|quorum| {
        let voters = quorum.voters.iter();
        let holding = voters.filter(|voter| {
            servers
                .iter()
                .any(|server| server.holds(&quorum, voter, end))
        });
        holding.count() * 2 > quorum.voters.len()
    })
}

fn check_step(
    id: i32,
    before: Observed,
    after: Observed,
    output: &Output,
) -> Result<(), Violation> {
    if let Some(fault) = output.protocol_error {
        return Err(broken(
            "contract",
            format!("{id} reports a protocol error: {fault}"),
        ));
    }
    if after.committed < before.committed || after.epoch_state.epoch < before.epoch_state.epoch {
        let detail = format!("{id}: the epoch or the high watermark falls to {after:?}");
        return Err(broken("contract", detail));
    }
    Ok(())
}

impl super::Server {
    /// The offset up to which a leader serves its log.
    pub(super) fn durable_end(&self) -> i64 {
        match &self.machine {
            Some(Machine::Millrace(node)) => node.status().durable_end,
            Some(Machine::Kafka(_)) | None => 0,
        }
    }
}
