//! Delivery of requests and responses, which may be lost, delayed, duplicated, reordered, or refused by a stopped
//! server.

use raft::{Answer, Call, Input, Outcome, Peer, Refusal, Reply, Request, Snapshot};

use super::super::invariants::{Violation, broken};
use super::{Cluster, Event, REQUEST_TIMEOUT};

/// A request in flight.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    from: i32,
    life: u64,
    call: u64,
    request: Request,
}

/// A request that has arrived and has no response yet.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    question: Question,
    pub(super) by: i32,
    pub(super) at: u64,
}

impl Cluster {
    pub(super) fn send(&mut self, from: i32, call: Call) -> Result<(), Violation> {
        let server = &self.servers[usize::try_from(from).unwrap()];
        self.invariants.on_call(server, &call)?;
        let life = server.life;
        let Call { call, to, request } = call;
        let others = self.plan.servers() - 1;
        let to = match to {
            Peer::Node(id) => id,
            Peer::Anyone if others == 0 => return Ok(()),
            Peer::Anyone => {
                let other = self.random.below(u64::from(others.unsigned_abs()));
                (from + 1 + i32::try_from(other).unwrap()) % self.plan.servers()
            }
        };
        let question = Question {
            from,
            life,
            call,
            request,
        };
        let arrivals = self.network.arrivals(from, to, self.now);
        if arrivals.is_empty() {
            self.fail_late(&question);
        }
        for at in arrivals {
            let question = question.clone();
            self.queue.push(at, Event::Ask { to, question });
        }
        Ok(())
    }

    /// Fails a lost request. Half of the time the shell notices; otherwise the node has to time out, until the faults
    /// end.
    fn fail_late(&mut self, question: &Question) {
        let at = match self.random.chance(500) {
            true => self.now + self.random.below(REQUEST_TIMEOUT),
            false => self.now.max(self.plan.end) + 1_000,
        };
        self.fail(question, at, false);
    }

    fn fail(&mut self, question: &Question, at: u64, is_gone: bool) {
        let Question {
            from: to,
            life,
            call,
            ..
        } = *question;
        self.queue.push(
            at,
            Event::Fail {
                to,
                life,
                call,
                is_gone,
            },
        );
    }

    pub(super) fn on_ask(&mut self, to: i32, question: Question) -> Result<(), Violation> {
        let now = self.now;
        if self.network.is_cut(question.from, to, now) {
            self.fail_late(&question);
            return Ok(());
        }
        if !self.server(to).is_up() {
            self.refuse(to, &question);
            return Ok(());
        }
        self.next_context += 1;
        let context = self.next_context;
        let request = question.request.clone();
        let by = to;
        self.asked.insert(
            context,
            Asked {
                question,
                by,
                at: now,
            },
        );
        self.step(to, Input::Asked { context, request })
    }

    /// The server is down. If its machine is running, it refuses the connection.
    fn refuse(&mut self, to: i32, question: &Question) {
        let back = self.network.arrivals(to, question.from, self.now);
        match back.first() {
            Some(at) if self.server(to).refuses => self.fail(question, *at, true),
            Some(_) | None => self.fail_late(question),
        }
    }

    pub(super) fn fail_questions_to(&mut self, id: i32) {
        let lost = self.asked.extract_if(.., |_, asked| asked.by == id);
        let lost: Vec<Asked> = lost.map(|(_, asked)| asked).collect();
        for asked in lost {
            self.refuse(id, &asked.question);
        }
    }

    pub(super) fn reply(&mut self, from: i32, reply: Reply) -> Result<(), Violation> {
        let Reply {
            context,
            mut answer,
        } = reply;
        let Some(asked) = self.asked.remove(&context) else {
            return Err(broken(
                "contract",
                format!("{from} answers {context} twice"),
            ));
        };
        self.add_data(from, &mut answer);
        let question = asked.question;
        let server = &self.servers[usize::try_from(from).unwrap()];
        self.invariants
            .on_reply(server, &question.request, &answer)?;
        let arrivals = self.network.arrivals(from, question.from, self.now);
        if arrivals.is_empty() {
            self.fail_late(&question);
        }
        for at in arrivals {
            let (to, life, call) = (question.from, question.life, question.call);
            let answer = answer.clone();
            self.queue.push(
                at,
                Event::Answer {
                    to,
                    life,
                    call,
                    answer,
                },
            );
        }
        Ok(())
    }

    /// Adds the records or snapshot bytes from disk to a leader's response, which has only their position.
    fn add_data(&mut self, from: i32, answer: &mut Answer) {
        let count = usize::try_from(self.random.between((1, 4))).unwrap();
        let server = self.server(from);
        if let Outcome::Records { from, batches, .. } = &mut answer.outcome
            && !server.is_kafka
        {
            *batches = server.durable.read(*from, server.durable_end(), count);
        }
        if let Outcome::SnapshotPart {
            snapshot, position, ..
        } = answer.outcome
        {
            let found = server.durable.snapshots.iter();
            let mut found =
                found.filter(|known| known.end == snapshot && position < known.data.len());
            answer.outcome = found.next().map_or(
                Outcome::Refused(Refusal::SnapshotNotFound),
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
