//! The simulated cluster: servers, clients and an operator, run event by event until the faults have ended and it has
//! recovered.

mod calls;
mod clients;
mod faults;
mod liveness;
mod outputs;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft::{Config, Input, Quorum, Response, RoleKind, Snapshot, VoterSet};

use self::calls::{PendingRequest, SentRequest};
use self::clients::Client;
pub(crate) use self::clients::operation_of;
use self::liveness::Liveness;
use super::clock::Clock;
use super::disk::Disk;
use super::invariants::{Invariants, Violation, broken};
use super::network::Network;
use super::plan::{Fault, Plan};
use super::queue::Queue;
use super::random::Random;
use super::server::Server;

/// Kafka's defaults, 20 times as fast. An election takes less than twice its timeout.
const ELECTION_TIMEOUT: u64 = 50_000;
const FETCH_TIMEOUT: u64 = 2 * ELECTION_TIMEOUT;
const REQUEST_TIMEOUT: u64 = 2 * ELECTION_TIMEOUT;
const FETCH_WAIT: u64 = ELECTION_TIMEOUT / 2;
const RETRY_BACKOFF: u64 = ELECTION_TIMEOUT / 50;
/// Far more than a correct run needs.
const EVENTS_MAX: u64 = 400_000;
const TRACE_LINES: usize = 100;

/// An event of the simulation.
#[derive(Debug)]
pub(crate) enum Event {
    Request {
        to: i32,
        sent: SentRequest,
    },
    Response {
        to: i32,
        incarnation: u64,
        call: u64,
        response: Response,
    },
    Fail {
        to: i32,
        incarnation: u64,
        call: u64,
        is_gone: bool,
    },
    Tick {
        server: i32,
        incarnation: u64,
    },
    WriteDone {
        server: i32,
        incarnation: u64,
        write: u64,
    },
    SnapshotMade {
        server: i32,
        incarnation: u64,
        snapshot: Snapshot,
    },
    Start {
        server: i32,
        incarnation: u64,
    },
    Fault(usize),
    Client {
        client: usize,
        number: u64,
    },
    StopFaults,
    LeaderDeadline,
    StopClients,
    End,
}

/// The results of a run.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) events: u64,
    pub(crate) committed: u64,
    /// The time of each leader's election.
    pub(crate) elections: Vec<u64>,
    pub(crate) crashes: u64,
    pub(crate) lost_disks: u64,
    pub(crate) writes: u64,
    pub(crate) voter_changes: u64,
    pub(crate) snapshots_installed: u64,
    /// From the end of the faults to a leader that has committed something, in the longest election timeouts.
    pub(crate) leader_after: f64,
    pub(crate) violation: Option<Violation>,
    pub(crate) trace: Vec<String>,
}

pub(crate) struct Cluster {
    plan: Plan,
    now: u64,
    queue: Queue<Event>,
    network: Network,
    servers: Vec<Server>,
    /// Requests that were delivered and have no response yet, by context.
    pending_requests: BTreeMap<u64, PendingRequest>,
    next_context: u64,
    clients: Vec<Client>,
    next_operation: u64,
    /// The end offset of the last write that was acknowledged to a client.
    acknowledged_end: i64,
    invariants: Invariants,
    random: Random,
    liveness: Option<Liveness>,
    report: Report,
    /// Whether to collect the last lines of a trace.
    traced: bool,
}

impl Cluster {
    /// Runs the plan to its end, or to the first violation.
    pub(crate) fn run(plan: &Plan, traced: bool) -> Report {
        let mut cluster = Self::new(plan, traced);
        let outcome = cluster.run_events();
        cluster.report.violation = outcome.err();
        cluster.report.committed = cluster.invariants.committed().offset.unsigned_abs();
        cluster.report.voter_changes = cluster.invariants.voter_changes;
        cluster.report
    }

    fn new(plan: &Plan, traced: bool) -> Self {
        let mut random = Random::new(plan.seed).fork();
        let mut queue = Queue::new();
        let mut servers: Vec<Server> = Vec::new();
        for id in 0..plan.servers() {
            let drifts = 2 * plan.drift_ppm.unsigned_abs() + 1;
            let drift = random.below(drifts).cast_signed() - plan.drift_ppm;
            let clock = Clock::new(random.below(1_000_000_000), drift);
            let disk = Disk::new(plan.disk_latency, random.fork());
            let is_kafka = (plan.kafka >> id) & 1 == 1;
            servers.push(Server::new(id, is_kafka, clock, disk));
            queue.push(
                0,
                Event::Start {
                    server: id,
                    incarnation: 0,
                },
            );
        }
        let initial_voters = servers.iter().take(usize::try_from(plan.voters).unwrap());
        let quorum = Quorum {
            kraft_version: plan.kraft_version,
            voters: Arc::new(VoterSet::new(
                initial_voters.map(|server| server.initial_voter(plan.kraft_version)),
            )),
        };
        for server in &mut servers {
            // before version 1, every server is configured with the voters
            if server.id < plan.voters || plan.kraft_version == 0 {
                server.formatted = quorum.clone();
            }
        }
        let clients = (0..plan.clients)
            .map(|_| Client::new(random.fork()))
            .collect();
        for client in 0..usize::try_from(plan.clients).unwrap() {
            queue.push(100_000, Event::Client { client, number: 0 });
        }
        for (number, (at, _)) in plan.faults.iter().enumerate() {
            queue.push(*at, Event::Fault(number));
        }
        queue.push(plan.end, Event::StopFaults);
        Self {
            network: Network::new(plan.conditions.clone(), random.fork()),
            plan: plan.clone(),
            now: 0,
            queue,
            servers,
            pending_requests: BTreeMap::new(),
            next_context: 0,
            clients,
            next_operation: 0,
            acknowledged_end: 0,
            invariants: Invariants::default(),
            random,
            liveness: None,
            report: Report::default(),
            traced,
        }
    }

    fn run_events(&mut self) -> Result<(), Violation> {
        while let Some((at, event)) = self.queue.pop() {
            self.now = at;
            self.report.events += 1;
            if self.report.events > EVENTS_MAX {
                return Err(broken(
                    "progress",
                    "too many events: messages are in a loop",
                ));
            }
            if matches!(event, Event::End) {
                return self.check_end();
            }
            self.handle_event(event)?;
        }
        Ok(())
    }

    fn handle_event(&mut self, event: Event) -> Result<(), Violation> {
        if let Some(until) = self.blocked_until(&event) {
            self.queue.push(until, event);
            return Ok(());
        }
        match event {
            Event::Request { to, sent } => self.on_request(to, sent),
            Event::Response {
                to,
                incarnation,
                call,
                response,
            } if self.is_current(to, incarnation) => {
                self.step(to, Input::Response { call, response })
            }
            Event::Fail {
                to,
                incarnation,
                call,
                is_gone,
            } if self.is_current(to, incarnation) => self.step(to, Input::Failed { call, is_gone }),
            Event::Tick {
                server,
                incarnation,
            } if self.is_current(server, incarnation)
                && self.server(server).tick_scheduled_at == self.now =>
            {
                self.server_mut(server).tick_scheduled_at = u64::MAX;
                self.step(server, Input::Tick)
            }
            Event::WriteDone {
                server,
                incarnation,
                write,
            } if self.is_current(server, incarnation) => self.on_write_done(server, write),
            Event::SnapshotMade {
                server,
                incarnation,
                snapshot,
            } if self.is_current(server, incarnation) => {
                self.step(server, Input::SnapshotTaken(snapshot))
            }
            Event::Start {
                server,
                incarnation,
            } if self.server(server).incarnation == incarnation && !self.server(server).is_up() => {
                self.start(server)
            }
            Event::Fault(number) if self.liveness.is_none() => {
                let fault: Fault = self.plan.faults[number].1.clone();
                self.trace(|_| format!("fault {fault:?}"));
                self.inject(&fault)
            }
            Event::Client { client, number } => self.on_client(client, number),
            Event::StopFaults => self.stop_faults(),
            Event::LeaderDeadline => self.check_leader_elected(),
            Event::StopClients => {
                self.clients.clear();
                Ok(())
            }
            Event::Response { .. }
            | Event::Fail { .. }
            | Event::Tick { .. }
            | Event::WriteDone { .. }
            | Event::SnapshotMade { .. }
            | Event::Start { .. }
            | Event::Fault(_)
            | Event::End => Ok(()),
        }
    }

    /// Events for a Kafka voter are delayed while it waits for its disk.
    fn blocked_until(&self, event: &Event) -> Option<u64> {
        let server = match event {
            Event::Request { to: server, .. }
            | Event::Response { to: server, .. }
            | Event::Fail { to: server, .. }
            | Event::SnapshotMade { server, .. } => self.server(*server),
            Event::Tick { .. }
            | Event::WriteDone { .. }
            | Event::Start { .. }
            | Event::Fault(_)
            | Event::Client { .. }
            | Event::StopFaults
            | Event::LeaderDeadline
            | Event::StopClients
            | Event::End => return None,
        };
        server
            .is_blocked()
            .then(|| self.now.max(server.disk.busy_until()) + 1)
    }

    // Servers

    fn server(&self, id: i32) -> &Server {
        &self.servers[usize::try_from(id).unwrap()]
    }

    fn server_mut(&mut self, id: i32) -> &mut Server {
        &mut self.servers[usize::try_from(id).unwrap()]
    }

    fn is_current(&self, id: i32, incarnation: u64) -> bool {
        let server = self.server(id);
        server.incarnation == incarnation && server.is_up()
    }

    fn start(&mut self, id: i32) -> Result<(), Violation> {
        let micros = Duration::from_micros;
        let config = Config {
            election_timeout: micros(ELECTION_TIMEOUT),
            fetch_timeout: micros(FETCH_TIMEOUT),
            election_backoff_max: micros(ELECTION_TIMEOUT),
            request_timeout: micros(REQUEST_TIMEOUT),
            retry_backoff: micros(RETRY_BACKOFF),
            fetch_wait: micros(FETCH_WAIT),
            uncommitted_bytes_max: 2_000,
            snapshot_bytes_max: 10_000,
            ..Config::new(self.server(id).voter())
        };
        let (now, random) = (self.now, self.random.fork());
        let started = self.server_mut(id).start(now, config, random);
        started.map_err(|detail| broken("contract", detail))?;
        self.trace(|_| format!("{id} starts"));
        self.step(id, Input::Tick)
    }

    fn crash(
        &mut self,
        id: i32,
        downtime: u64,
        refuses_connections: bool,
    ) -> Result<(), Violation> {
        let start = self.now + downtime;
        let server = self.server_mut(id);
        if !server.is_up() {
            return Ok(());
        }
        server.refuses_connections = refuses_connections;
        let crashed = server.crash();
        crashed.map_err(|detail| broken("contract", detail))?;
        let incarnation = server.incarnation;
        self.report.crashes += 1;
        self.queue.push(
            start,
            Event::Start {
                server: id,
                incarnation,
            },
        );
        self.trace(|_| format!("{id} crashes"));
        self.fail_requests_to(id);
        Ok(())
    }

    /// The server that considers itself leader in the highest epoch.
    fn leader(&self) -> Option<i32> {
        let leads = |server: &Server| {
            let epoch_state = server.machine.as_ref()?.epoch_state();
            (epoch_state.role == RoleKind::Leader).then_some((epoch_state.epoch, server.id))
        };
        self.servers
            .iter()
            .filter_map(leads)
            .max()
            .map(|(_, id)| id)
    }

    fn trace(&mut self, line: impl FnOnce(&Self) -> String) {
        if self.traced {
            let line = format!("{:>9} {}", self.now, line(self));
            if self.report.trace.len() >= TRACE_LINES * 2 {
                self.report.trace.drain(..TRACE_LINES);
            }
            self.report.trace.push(line);
        }
    }
}
