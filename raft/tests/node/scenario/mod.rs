//! Runs the commands of a scenario and records a trace.
//!
//! | command | meaning |
//! |---|---|
//! | `nodes N [spares=K] [version=0]` | N voters, and K nodes that know no voters |
//! | `timeout N` | advances time to the node's next deadline, and ticks it |
//! | `run MS` | advances time for all nodes and delivers every message; the trace has only role changes and their times |
//! | `append N TEXT ...` | its application writes a batch for each text |
//! | `snapshot N` | its application makes a snapshot |
//! | `add N ID`, `remove N ID[/DIRECTORY]`, `update N ID`, `upgrade N`, `resign N` | an operator's request to the leader N |
//! | `sync N [COUNT]` | its oldest writes become durable |
//! | `deliver FROM TO [COUNT]`, `drop FROM TO [COUNT]` | requests and responses in one direction, oldest first; `*` is any node |
//! | `settle` | everything becomes durable and is delivered, until nothing moves |
//! | `crash N`, `kill N` | memory and unsynced writes are lost; after `kill` its machine refuses connections |
//! | `tear N PARTS` | it crashes, and of its oldest write only the first parts are durable |
//! | `start N`, `wipe N` | it starts again, with what its disk holds or with an empty one |
//! | `inject FROM TO KIND NUMBER ...` | a request that FROM did not send: see `inject` |
//! | `status` | a line for each node |

mod describe;
mod disk;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{
    Batch, Call, Config, DirectoryId, Endpoint, EpochState, FetchRequest, Input, Node, Output,
    Peer, Persist, Position, Quorum, RandomSource, ReplicaKey, Request, Response, VoteRequest,
    Voter, VoterChange, VoterSet,
};

use self::disk::{Disk, Text};

/// Always the shortest time, and 10 ms more for each id.
#[derive(Debug)]
struct Steady(i32);

impl RandomSource for Steady {
    fn next_u64(&mut self) -> u64 {
        u64::from(self.0.unsigned_abs()) * 10_000
    }
}

/// A message in flight from one node to another.
struct Message {
    from: i32,
    to: i32,
    call: u64,
    body: Body,
}

enum Body {
    Request(Request),
    Response(Response),
}

/// A request that was delivered and has no response yet.
struct PendingRequest {
    from: i32,
    to: i32,
    call: u64,
}

#[derive(Default)]
pub(crate) struct Scenario {
    now: Duration,
    machines: BTreeMap<i32, Machine>,
    network: VecDeque<Message>,
    /// By context.
    pending: BTreeMap<u64, PendingRequest>,
    contexts: u64,
    trace: String,
}

struct Machine {
    voter: Voter,
    node: Option<Node>,
    is_killed: bool,
    disk: Disk,
    writes: VecDeque<Persist>,
}

impl Scenario {
    /// Runs one command; returns its trace.
    pub(crate) fn run(&mut self, command: &str) -> String {
        let words: Vec<&str> = command.split_whitespace().collect();
        let number = |at: usize| words[at].parse::<i32>().unwrap();
        let count = |at: usize| {
            words
                .get(at)
                .map_or(usize::MAX, |text| text.parse().unwrap())
        };
        match words[0] {
            "nodes" => self.nodes(number(1), &words[2..]),
            "timeout" => {
                let node = self.machines[&number(1)].node.as_ref().unwrap();
                self.now = self.now.max(node.next_tick());
                self.step(number(1), Input::Tick);
            }
            "run" => self.advance_time(Duration::from_millis(count(1) as u64)),
            "append" => self.append(number(1), &words[2..]),
            "snapshot" => {
                let snapshot = self.machines[&number(1)].disk.application.snapshot();
                self.step(number(1), Input::SnapshotTaken(snapshot));
            }
            "add" | "remove" | "update" | "upgrade" => {
                self.change(number(1), words[0], words.get(2))
            }
            "resign" => self.step(number(1), Input::Resign),
            "sync" => self.sync(number(1), count(2)),
            "deliver" => self.deliver(words[1], words[2], count(3), true),
            "drop" => self.deliver(words[1], words[2], count(3), false),
            "settle" => self.settle(),
            "tear" => {
                let machine = self.machines.get_mut(&number(1)).unwrap();
                let write = machine.writes.pop_front().unwrap();
                machine.disk.apply(&write, count(2));
                self.crash(number(1), false);
            }
            "crash" => self.crash(number(1), false),
            "kill" => self.crash(number(1), true),
            "start" => {
                self.start(number(1));
                self.step(number(1), Input::Tick);
            }
            "wipe" => {
                let machine = self.machines.get_mut(&number(1)).unwrap();
                machine.voter.key.directory.0 += 1;
                machine.disk = Disk::default();
                self.start(number(1));
                self.step(number(1), Input::Tick);
            }
            "inject" => self.inject(number(1), number(2), words[3], &words[4..]),
            "status" => self.status(),
            other => panic!("unknown command {other}"),
        }
        std::mem::take(&mut self.trace)
    }

    /// `target` is an id, perhaps with a directory that it had before.
    fn change(&mut self, leader: i32, kind: &str, target: Option<&&str>) {
        let (id, directory) = target.and_then(|target| target.split_once('/')).unzip();
        let id = id
            .or_else(|| target.copied())
            .map_or(leader, |id| id.parse().unwrap());
        let voter = self.machines[&id].voter.clone();
        let directory = directory.map(|directory| DirectoryId(directory.parse().unwrap()));
        let change = match kind {
            "add" => VoterChange::Add {
                voter,
                responds_before_commit: false,
            },
            "remove" => VoterChange::Remove(ReplicaKey {
                id,
                directory: directory.unwrap_or(voter.key.directory),
            }),
            "update" => VoterChange::Update(voter),
            _ => VoterChange::Upgrade(1),
        };
        self.step(leader, Input::Change { context: 6, change });
    }

    fn nodes(&mut self, voters: i32, options: &[&str]) {
        let option = |name: &str, default: i32| {
            let given = options.iter().find_map(|option| option.strip_prefix(name));
            given.map_or(default, |value| value.parse().unwrap())
        };
        let version = i16::try_from(option("version=", 1)).unwrap();
        let voter = |id: i32, directory: u128| Voter {
            key: ReplicaKey {
                id,
                directory: DirectoryId(directory),
            },
            endpoints: vec![Endpoint {
                listener: "C".into(),
                host: format!("n{id}"),
                port: 1,
            }],
            kraft_versions: (0, 1),
        };
        let configured = (1..=voters).map(|id| voter(id, u128::from(version > 0)));
        let quorum = Quorum {
            kraft_version: version,
            voters: Arc::new(VoterSet::new(configured)),
        };
        for id in 1..=voters + option("spares=", 0) {
            let is_spare = id > voters && version > 0;
            let formatted = if is_spare {
                Quorum::default()
            } else {
                quorum.clone()
            };
            let machine = Machine {
                voter: voter(id, 1),
                node: None,
                is_killed: false,
                disk: Disk::new(formatted),
                writes: VecDeque::new(),
            };
            self.machines.insert(id, machine);
            self.start(id);
            if is_spare {
                self.step(id, Input::Tick);
            }
        }
    }

    fn start(&mut self, id: i32) {
        let machine = self.machines.get_mut(&id).unwrap();
        let config = Config {
            uncommitted_bytes_max: 100,
            snapshot_bytes_max: 300,
            ..Config::new(machine.voter.clone())
        };
        let recovered = machine.disk.recovered();
        let records = Box::new(Text(machine.disk.formatted.clone()));
        match Node::new(config, recovered, Box::new(Steady(id)), records, self.now) {
            Ok(node) => machine.node = Some(node),
            Err(error) => writeln!(self.trace, "  {id} refuses to start: {error}").unwrap(),
        }
    }

    fn crash(&mut self, id: i32, is_killed: bool) {
        let machine = self.machines.get_mut(&id).unwrap();
        machine.node = None;
        machine.is_killed = is_killed;
        machine.writes.clear();
        let lost = self.pending.extract_if(.., |_, request| request.to == id);
        let lost: Vec<_> = lost.map(|(_, request)| request).collect();
        for request in lost {
            self.refuse(request.from, id, request.call);
        }
    }

    /// The node is down. After a `kill`, its machine refuses the connection.
    fn refuse(&mut self, from: i32, by: i32, call: u64) {
        if self.machines[&by].is_killed {
            self.step(
                from,
                Input::Failed {
                    call,
                    is_gone: true,
                },
            );
        }
    }

    fn step(&mut self, id: i32, input: Input) {
        let now = self.now;
        if let Some(node) = &mut self.machines.get_mut(&id).unwrap().node {
            let output = node.step(now, input);
            self.perform(id, output);
        }
    }

    fn perform(&mut self, id: i32, output: Output) {
        describe::output(&mut self.trace, id, &output);
        for Call { call, to, request } in output.calls {
            let next = id % i32::try_from(self.machines.len()).unwrap() + 1;
            let to = if let Peer::Node(to) = to { to } else { next };
            self.network.push_back(Message {
                from: id,
                to,
                call,
                body: Body::Request(request),
            });
        }
        let machine = self.machines.get_mut(&id).unwrap();
        if let Some(snapshot) = &output.install {
            machine.disk.application.install(snapshot);
        }
        output
            .committed
            .iter()
            .for_each(|batch| machine.disk.application.apply(batch));
        for reply in output.replies {
            let request = self.pending.remove(&reply.context).unwrap();
            let mut response = reply.response;
            let end = machine.node.as_ref().unwrap().status().durable_end;
            machine.disk.add_data(&mut response, end);
            self.network.push_back(Message {
                from: id,
                to: request.from,
                call: request.call,
                body: Body::Response(response),
            });
        }
        machine.writes.extend(output.persist);
    }

    fn append(&mut self, id: i32, texts: &[&str]) {
        let node = self.machines[&id].node.as_ref().unwrap();
        let (mut end, epoch) = (node.status().log_end.offset, node.epoch_state().epoch);
        let batches = texts.iter().map(|text| {
            let base_offset = end;
            end += 1;
            Batch {
                base_offset,
                next_offset: end,
                epoch,
                kraft_version: None,
                voters: None,
                bytes: Bytes::from((*text).to_owned()),
            }
        });
        let batches = batches.collect();
        self.step(
            id,
            Input::Append {
                context: 7,
                batches,
            },
        );
    }

    fn sync(&mut self, id: i32, count: usize) {
        for _ in 0..count {
            let machine = self.machines.get_mut(&id).unwrap();
            let Some(write) = machine.writes.pop_front() else {
                return;
            };
            machine.disk.apply(&write, usize::MAX);
            self.step(id, Input::Persisted(write.persisted()));
        }
    }

    fn deliver(&mut self, from: &str, to: &str, count: usize, arrives: bool) {
        let is_selected = |name: &str, id: i32| name == "*" || name == id.to_string();
        let mut left = count;
        for _ in 0..self.network.len() {
            let message = self.network.pop_front().unwrap();
            if left == 0 || !is_selected(from, message.from) || !is_selected(to, message.to) {
                self.network.push_back(message);
                continue;
            }
            left -= 1;
            if arrives {
                self.arrive(message);
            }
        }
    }

    fn arrive(&mut self, message: Message) {
        let Message {
            from,
            to,
            call,
            body,
        } = message;
        let is_up = self.machines[&to].node.is_some();
        match body {
            Body::Request(request) if is_up => {
                writeln!(self.trace, "{from} -> {to} {}", describe::request(&request)).unwrap();
                self.contexts += 1;
                let context = self.contexts;
                self.pending
                    .insert(context, PendingRequest { from, to, call });
                self.step(to, Input::Request { context, request });
            }
            Body::Request(_) => self.refuse(from, to, call),
            Body::Response(response) if is_up => {
                writeln!(
                    self.trace,
                    "{from} => {to} {}",
                    describe::response(&response)
                )
                .unwrap();
                self.step(to, Input::Response { call, response });
            }
            Body::Response(_) => {}
        }
    }

    fn settle(&mut self) {
        let ids: Vec<i32> = self.machines.keys().copied().collect();
        for _ in 0..10_000 {
            ids.iter().for_each(|id| self.sync(*id, usize::MAX));
            match self.network.pop_front() {
                Some(message) => self.arrive(message),
                None if ids.iter().all(|id| self.machines[id].writes.is_empty()) => return,
                None => {}
            }
        }
        panic!("messages are in a loop");
    }

    fn advance_time(&mut self, time: Duration) {
        let (begin, end) = (self.now, self.now + time);
        let epoch_states = |scenario: &Self| -> Vec<Option<EpochState>> {
            let nodes = scenario
                .machines
                .values()
                .map(|machine| machine.node.as_ref());
            nodes.map(|node| node.map(Node::epoch_state)).collect()
        };
        let (mut role_changes, mut before) = (String::new(), epoch_states(self));
        self.settle();
        for tick in 0.. {
            assert!(tick < 10_000, "time does not advance");
            let after = epoch_states(self);
            for (at, new) in after
                .iter()
                .enumerate()
                .filter(|(at, new)| before[*at] != **new)
            {
                let elapsed = (self.now - begin).as_millis();
                let new = new.as_ref().map(describe::epoch_state);
                writeln!(
                    role_changes,
                    "  after {elapsed} ms {} is {}",
                    at + 1,
                    new.unwrap_or_default()
                )
                .unwrap();
            }
            before = after;
            let nodes = self.machines.iter();
            let due =
                nodes.filter_map(|(id, machine)| Some((machine.node.as_ref()?.next_tick(), *id)));
            let Some((at, id)) = due.min().filter(|(at, _)| *at <= end) else {
                break;
            };
            self.now = self.now.max(at);
            self.step(id, Input::Tick);
            self.settle();
        }
        self.now = end;
        self.trace = role_changes;
    }

    /// `vote EPOCH LOG_EPOCH LOG_END`, `begin EPOCH LEADER`, `end EPOCH LEADER`, `fetch EPOCH LOG_EPOCH LOG_END`, from the
    /// node as it is known.
    fn inject(&mut self, from: i32, to: i32, kind: &str, numbers: &[&str]) {
        let number = |at: usize| numbers[at].parse::<i32>().unwrap();
        let key = self.machines[&from].voter.key;
        let epoch = number(0);
        let log_end = || Position {
            epoch: number(1),
            offset: number(2).into(),
        };
        let request = match kind {
            "vote" => Request::Vote(VoteRequest {
                epoch,
                candidate: key,
                voter: None,
                log_end: log_end(),
                pre_vote: false,
            }),
            "begin" => Request::BeginEpoch {
                epoch,
                leader: number(1),
                voter: None,
            },
            "end" => Request::EndEpoch {
                epoch,
                leader: number(1),
                successors: vec![],
            },
            "fetch" => Request::Fetch(FetchRequest {
                replica: key,
                epoch,
                log_end: log_end(),
                high_watermark: -1,
                wait: Duration::ZERO,
            }),
            other => panic!("unknown request {other}"),
        };
        self.arrive(Message {
            from,
            to,
            call: 0,
            body: Body::Request(request),
        });
        self.sync(to, usize::MAX);
        let is_response =
            |message: &Message| message.call == 0 && matches!(message.body, Body::Response(_));
        let at = self.network.iter().position(is_response).unwrap();
        if let Body::Response(response) = self.network.remove(at).unwrap().body {
            writeln!(
                self.trace,
                "{to} => {from} {}",
                describe::response(&response)
            )
            .unwrap();
        }
    }

    fn status(&mut self) {
        for (id, machine) in &self.machines {
            match &machine.node {
                Some(node) => describe::status(&mut self.trace, *id, &node.status()),
                None => writeln!(self.trace, "{id} is down").unwrap(),
            }
        }
    }
}
