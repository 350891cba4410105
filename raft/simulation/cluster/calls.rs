//! Delivery of requests and responses, which may be lost, delayed, duplicated, reordered, or refused by a stopped
//! server.

use raft::{Call, Input, Outcome, Peer, Rejection, Reply, Request, Response, Snapshot};

use super::super::invariants::{Violation, broken};
use super::{Cluster, Event, REQUEST_TIMEOUT};

/// A request in flight.
#[derive(Clone, Debug)]
pub(crate) struct SentRequest {
    from: i32,
    incarnation: u64,
    call: u64,
    request: Request,
}

/// A request that has arrived and has no response yet.
#[derive(Clone, Debug)]
pub(super) struct PendingRequest {
    sent: SentRequest,
    pub(super) by: i32,
    pub(super) at: u64,
}

impl Cluster {
    pub(super) fn send(&mut self, from: i32, call: Call) -> Result<(), Violation> {
        let server = &self.servers[usize::try_from(from).unwrap()];
        self.invariants.on_call(server, &call)?;
        let incarnation = server.incarnation;
        let Call { call, to, request } = call;
        let others = self.plan.servers() - 1;
        let to = match to {
            Peer::Node(id) => id,
            Peer::Any if others == 0 => return Ok(()),
            Peer::Any => {
                let other = self.random.below(u64::from(others.unsigned_abs()));
                (from + 1 + i32::try_from(other).unwrap()) % self.plan.servers()
            }
        };
        let sent = SentRequest {
            from,
            incarnation,
            call,
            request,
        };
        let arrivals = self.network.arrivals(from, to, self.now);
        if arrivals.is_empty() {
            self.fail_late(&sent);
        }
        for at in arrivals {
            let sent = sent.clone();
            self.queue.push(at, Event::Request { to, sent });
        }
        Ok(())
    }

    /// Fails a lost request. Half of the time the shell notices; otherwise the node has to time out, until the faults
    /// end.
    fn fail_late(&mut self, sent: &SentRequest) {
        let at = if self.random.chance(500) {
            self.now + self.random.below(REQUEST_TIMEOUT)
        } else {
            self.now.max(self.plan.end) + 1_000
        };
        self.fail(sent, at, false);
    }

    fn fail(&mut self, sent: &SentRequest, at: u64, is_gone: bool) {
        let SentRequest {
            from: to,
            incarnation,
            call,
            ..
        } = *sent;
        self.queue.push(
            at,
            Event::Fail {
                to,
                incarnation,
                call,
                is_gone,
            },
        );
    }

    pub(super) fn on_request(&mut self, to: i32, sent: SentRequest) -> Result<(), Violation> {
        let now = self.now;
        if self.network.is_blocked(sent.from, to, now) {
            self.fail_late(&sent);
            return Ok(());
        }
        if !self.server(to).is_up() {
            self.refuse(to, &sent);
            return Ok(());
        }
        self.next_context += 1;
        let context = self.next_context;
        let request = sent.request.clone();
        let by = to;
        self.pending_requests
            .insert(context, PendingRequest { sent, by, at: now });
        self.step(to, Input::Request { context, request })
    }

    /// The server is down. If its machine is running, it refuses the connection.
    fn refuse(&mut self, to: i32, sent: &SentRequest) {
        let back = self.network.arrivals(to, sent.from, self.now);
        match back.first() {
            Some(at) if self.server(to).refuses_connections => self.fail(sent, *at, true),
            Some(_) | None => self.fail_late(sent),
        }
    }

    pub(super) fn fail_requests_to(&mut self, id: i32) {
        let lost = self
            .pending_requests
            .extract_if(.., |_, pending_request| pending_request.by == id);
        let lost: Vec<PendingRequest> = lost.map(|(_, pending_request)| pending_request).collect();
        for pending_request in lost {
            self.refuse(id, &pending_request.sent);
        }
    }

    pub(super) fn reply(&mut self, from: i32, reply: Reply) -> Result<(), Violation> {
        let Reply {
            context,
            mut response,
        } = reply;
        let Some(pending_request) = self.pending_requests.remove(&context) else {
            return Err(broken(
                "contract",
                format!("{from} responds to {context} twice"),
            ));
        };
        self.add_data(from, &mut response);
        let sent = pending_request.sent;
        let server = &self.servers[usize::try_from(from).unwrap()];
        self.invariants.on_reply(server, &sent.request, &response)?;
        let arrivals = self.network.arrivals(from, sent.from, self.now);
        if arrivals.is_empty() {
            self.fail_late(&sent);
        }
        for at in arrivals {
            let (to, incarnation, call) = (sent.from, sent.incarnation, sent.call);
            let response = response.clone();
            self.queue.push(
                at,
                Event::Response {
                    to,
                    incarnation,
                    call,
                    response,
                },
            );
        }
        Ok(())
    }

    /// Adds the records or snapshot bytes from disk to a leader's response, which has only their position.
    fn add_data(&mut self, from: i32, response: &mut Response) {
        let count = usize::try_from(self.random.between((1, 4))).unwrap();
        let server = self.server(from);
        if let Outcome::Records { from, batches, .. } = &mut response.outcome
            && !server.is_kafka
        {
            *batches = server.durable.read(*from, server.durable_end(), count);
        }
        if let Outcome::SnapshotPart {
            snapshot, position, ..
        } = response.outcome
        {
            let found = server.durable.snapshots.iter();
            let mut found =
                found.filter(|known| known.end == snapshot && position < known.data.len());
            response.outcome = found.next().map_or(
                Outcome::Rejected(Rejection::SnapshotNotFound),
                |Snapshot { data, .. }| {
                    let part_bytes = usize::try_from(self.plan.part_bytes).unwrap();
                    Outcome::SnapshotPart {
                        snapshot,
                        position,
                        size: data.len(),
                        bytes: data.slice(position..data.len().min(position + part_bytes)),
                    }
                },
            );
        }
    }
}
