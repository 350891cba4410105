//! Simulated clients, each with one write in flight, and the checks on their results.

use bytes::{BufMut, BytesMut};
use raft::{Batch, Input};

use super::super::invariants::{Violation, broken};
use super::super::random::Random;
use super::{Cluster, Event};

/// After this time, a client abandons its write and starts another.
const WRITE_TIMEOUT: u64 = 200_000;
const MARK: &[u8] = b"write ";

#[derive(Debug)]
pub(super) struct Client {
    random: Random,
    server: i32,
    /// The write that it waits for, and the end of the last finished write when it began.
    pending: Option<(u64, i64)>,
    /// Counts its timers, so that a new one cancels the previous one.
    number: u64,
}

impl Client {
    pub(super) fn new(random: Random) -> Self {
        Self {
            random,
            server: 0,
            pending: None,
            number: 0,
        }
    }
}

/// The number of the client write in a batch, if it is one.
pub(crate) fn operation_of(batch: &Batch) -> Option<u64> {
    let number = batch.bytes.strip_prefix(MARK)?.first_chunk()?;
    Some(u64::from_be_bytes(*number))
}

impl Cluster {
    /// A client's timer has fired: it abandons its pending write, or starts a new one.
    pub(super) fn on_client(&mut self, client: usize, number: u64) -> Result<(), Violation> {
        let (servers, floor) = (self.plan.servers(), self.acknowledged_end);
        let Some(state) = self.clients.get_mut(client) else {
            return Ok(());
        };
        if state.number != number {
            return Ok(());
        }
        if state.pending.take().is_some() {
            self.pause_client(client, 1_000);
            return Ok(());
        }
        if state.random.chance(100) {
            state.server =
                i32::try_from(state.random.below(u64::from(servers.unsigned_abs()))).unwrap();
        }
        let id = state.server;
        let server = self.server(id);
        let (end, is_blocked) = (server.written.end().offset, server.is_blocked());
        let Some(machine) = server.machine.as_ref().filter(|_| !is_blocked) else {
            self.clients[client].server = self.leader().unwrap_or((id + 1) % servers);
            self.pause_client(client, 3_000);
            return Ok(());
        };
        let epoch = machine.epoch_state().epoch;
        self.next_operation += 1;
        let operation = self.next_operation;
        let state = &mut self.clients[client];
        state.pending = Some((operation, floor));
        let batch = write(operation, end, epoch, &mut state.random);
        self.server_mut(id).waiting.insert(end, (epoch, operation));
        self.schedule_client(client, WRITE_TIMEOUT);
        let (context, batches) = (operation, vec![batch]);
        self.step(id, Input::Append { context, batches })
    }

    fn schedule_client(&mut self, client: usize, after: u64) {
        let at = self.now + after;
        let state = &mut self.clients[client];
        state.number += 1;
        let number = state.number;
        self.queue.push(at, Event::Client { client, number });
    }

    fn pause_client(&mut self, client: usize, min_pause: u64) {
        let pause = min_pause + self.clients[client].random.below(20_000);
        self.schedule_client(client, pause);
    }

    fn client_of(&self, operation: u64) -> Option<(usize, i64)> {
        self.clients.iter().enumerate().find_map(|(client, state)| {
            let (pending, floor) = state.pending?;
            (pending == operation).then_some((client, floor))
        })
    }

    /// A rejected write must never be committed.
    pub(super) fn on_rejected(&mut self, operation: u64) -> Result<(), Violation> {
        for server in &mut self.servers {
            server
                .waiting
                .retain(|_, (_, waiting)| *waiting != operation);
        }
        self.fail_write(operation)
    }

    fn fail_write(&mut self, operation: u64) -> Result<(), Violation> {
        if let Some((client, _)) = self.client_of(operation) {
            self.clients[client].pending = None;
            if let Some(leader) = self.leader() {
                self.clients[client].server = leader;
            }
            self.pause_client(client, 2_000);
        }
        self.invariants.on_write_failed(operation)
    }

    /// Completes the client write, if any, that waits for this batch's offset on this server.
    pub(super) fn complete_write(&mut self, id: i32, batch: &Batch) -> Result<(), Violation> {
        let waiting = self.server_mut(id).waiting.remove(&batch.base_offset);
        let Some((epoch, operation)) = waiting else {
            return Ok(());
        };
        if epoch != batch.epoch {
            return self.fail_write(operation); // another batch took its place
        }
        let Some((client, floor)) = self.client_of(operation) else {
            return Ok(());
        };
        if batch.base_offset < floor {
            let detail = format!(
                "{batch:?} is acknowledged, but offset {floor} was acknowledged before it began"
            );
            return Err(broken("linearizable", detail));
        }
        self.acknowledged_end = self.acknowledged_end.max(batch.next_offset);
        self.report.writes += 1;
        self.clients[client].pending = None;
        self.pause_client(client, 0);
        Ok(())
    }
}

fn write(operation: u64, base_offset: i64, epoch: i32, random: &mut Random) -> Batch {
    let mut bytes = BytesMut::from(MARK);
    bytes.put_u64(operation);
    bytes.put_bytes(0, usize::try_from(random.below(60)).unwrap());
    Batch {
        base_offset,
        next_offset: base_offset + 1 + i64::try_from(random.below(4)).unwrap(),
        epoch,
        kraft_version: None,
        voters: None,
        bytes: bytes.freeze(),
    }
}
