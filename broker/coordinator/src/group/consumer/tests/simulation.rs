//! A seeded simulation of members that join, leave, crash and stall, while heartbeats and responses
//! are delayed or lost. A partition never has two owners, every group converges, and a crash loses
//! nothing.
//!
//! A member owns a partition from the response that assigns it until it revokes it or crashes. A
//! fenced member may still believe that it owns partitions. That is unavoidable, and its commits
//! are rejected, so only the current members of the group must not overlap.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use fastrand::Rng;

use super::*;

type Partitions = BTreeSet<(Uuid, i32)>;

/// A client's view of its state, and its messages in flight.
struct Client {
    id: String,
    instance: Option<String>,
    subscription: Request,
    epoch: i32,
    owned: Partitions,
    /// Its latest assignment. It revokes partitions before it takes new ones.
    pending_assignment: Option<Partitions>,
    /// When it next does something.
    wakes_at: Duration,
    /// The last response may have been lost, so the next request is a full one.
    needs_full_request: bool,
    responses: VecDeque<(Duration, Result<Response, ApiError>)>,
}

impl Client {
    fn request(&self) -> Request {
        let joins = self.epoch == 0;
        let mut request = if joins || self.needs_full_request {
            self.subscription.clone()
        } else {
            idle(&self.id, self.epoch)
        };
        request.member_id.clone_from(&self.id);
        request.member_epoch = self.epoch;
        request.instance_id.clone_from(&self.instance);
        let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
        for (topic, partition) in &self.owned {
            topics.entry(*topic).or_default().push(*partition);
        }
        let owned: Vec<(Uuid, &[i32])> = topics.iter().map(|(t, ps)| (*t, &ps[..])).collect();
        // It reports no owned partitions while it is reconciling.
        if self.pending_assignment.is_some() {
            return request;
        }
        request.topic_partitions = alive(&self.id, self.epoch, &owned).topic_partitions;
        request
    }

    fn handle_response(&mut self, response: Result<Response, ApiError>) {
        self.needs_full_request = false;
        match response {
            Ok(response) => {
                self.epoch = response.member_epoch;
                if let Some(assignment) = response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    let all = topics.flat_map(|t| t.partitions.iter().map(|p| (t.topic_id, *p)));
                    self.pending_assignment = Some(all.collect());
                }
            }
            Err(_) => {
                self.epoch = 0;
                self.owned.clear();
                self.pending_assignment = None;
            }
        }
    }

    /// Revokes and takes partitions at different times, as real consumers do.
    fn reconcile(&mut self) {
        let Some(pending_assignment) = &self.pending_assignment else {
            return;
        };
        if self.owned.is_subset(pending_assignment) {
            self.owned.clone_from(pending_assignment);
            self.pending_assignment = None;
        } else {
            self.owned = self
                .owned
                .intersection(pending_assignment)
                .copied()
                .collect();
        }
    }
}

struct Simulation {
    harness: Harness,
    random: Rng,
    clients: Vec<Client>,
    named: u32,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let mut harness = Harness::new(&[("t0", 7), ("t1", 1), ("u0", 12)]);
        let mut random = Rng::with_seed(seed);
        harness.settings.assignment_interval_ms = [0, 1_000][random.usize(..2)];
        Self {
            harness,
            random,
            clients: Vec::new(),
            named: 0,
        }
    }

    fn join(&mut self) {
        self.named += 1;
        let id = format!("m{}", self.named);
        let mut subscription = match self.random.u64(..4) {
            0 => joining(&id, &["t0", "t1", "u0"]),
            1 => joining(&id, &["t0"]),
            2 => joining(&id, &["t0", "missing"]),
            _ => Request {
                subscribed_topic_names: None,
                subscribed_topic_regex: Some("t.*|u.*".to_owned()),
                ..joining(&id, &[])
            },
        };
        subscription.server_assignor = [None, Some("range".to_owned()), Some("uniform".to_owned())]
            [self.random.usize(..3)]
        .clone();
        let instance = (self.random.u32(..3) == 0).then(|| format!("i{}", self.random.u64(..4)));
        let is_free = |instance: &String| {
            self.clients
                .iter()
                .all(|client| client.instance.as_ref() != Some(instance))
        };
        self.clients.push(Client {
            instance: instance.filter(is_free),
            id,
            subscription,
            epoch: 0,
            owned: BTreeSet::new(),
            pending_assignment: None,
            wakes_at: self.harness.clock,
            needs_full_request: false,
            responses: VecDeque::new(),
        });
    }

    /// Something happens to the members or the topics.
    fn inject_event(&mut self) {
        let count = self.clients.len();
        match self.random.u64(..8) {
            _ if count == 0 => self.join(),
            0..4 if count < 12 => self.join(),
            4 => {
                // Killed without leaving the group.
                let index = self.random.usize(..count);
                self.clients.remove(index);
            }
            5 | 6 => {
                let index = self.random.usize(..count);
                let client = self.clients.remove(index);
                let is_static = client.instance.is_some() && self.random.bool();
                let epoch = if is_static { -2 } else { -1 };
                let mut request = idle(&client.id, epoch);
                request.instance_id = client.instance;
                drop(self.harness.send(&request));
            }
            _ => {
                let number = self.harness.image.topics.len();
                if number < 12 {
                    self.harness.create_topic(&format!("t{number}"), 3);
                }
            }
        }
    }

    /// One client acts; afterwards nothing may overlap.
    fn act(&mut self, index: usize, is_fault_free: bool) {
        let clock = self.harness.clock;
        let client = &mut self.clients[index];
        client.reconcile();
        let due = client.responses.front().is_some_and(|(at, _)| *at <= clock);
        if due && let Some((_, response)) = client.responses.pop_front() {
            client.handle_response(response);
        } else if client.responses.is_empty() {
            if client.needs_full_request {
                // It will receive its full assignment again.
                client.pending_assignment = None;
            }
            let response = self.harness.send(&client.request());
            let delay = if is_fault_free {
                10
            } else {
                self.random.u64(..8_000)
            };
            if !is_fault_free && self.random.u32(..6) == 0 {
                client.needs_full_request = true;
            } else {
                client
                    .responses
                    .push_back((clock + Duration::from_millis(delay), response));
            }
        }
        let pause = if is_fault_free {
            500
        } else {
            self.random.u64(..6_000)
        };
        client.wakes_at = clock + Duration::from_millis(pause);
    }

    /// Advances time to `end`.
    fn run(&mut self, end: Duration, is_fault_free: bool) {
        while self.harness.clock < end {
            self.harness.advance(100);
            let clock = self.harness.clock;
            self.harness.expire();
            if self.random.u32(..20) == 0 {
                self.harness.resolve();
            }
            if !is_fault_free && self.random.u32(..40) == 0 {
                self.inject_event();
            }
            for index in 0..self.clients.len() {
                if self.clients[index].wakes_at <= clock {
                    self.act(index, is_fault_free);
                    self.check_owners();
                }
            }
        }
        self.harness.check_replay();
    }

    fn check_owners(&self) {
        let mut owners = BTreeMap::new();
        let known = self.clients.iter().filter(|client| {
            self.harness
                .group
                .member(&client.id)
                .is_some_and(|member| member.epoch >= 0)
        });
        for client in known {
            for partition in &client.owned {
                let other = owners.insert(*partition, &client.id);
                assert_eq!(
                    other, None,
                    "{partition:?} has two owners, one is {}",
                    client.id
                );
            }
        }
    }

    /// Asserts that every member has its target, and that the targets cover all partitions.
    fn check_converged(&self) {
        let group = &self.harness.group;
        assert_eq!(group.member_count(), self.clients.len());
        let mut all = Partitions::new();
        for client in &self.clients {
            let member = group.member(&client.id).unwrap();
            assert!(member.is_reconciled_to(group.epoch()), "{member:?}");
            assert_eq!(
                client.owned,
                member.owned_partitions().collect::<Partitions>()
            );
            all.extend(&client.owned);
        }
        let topics = self.harness.image.topics.iter();
        let subscribed = topics.filter(|topic| group.subscribes_to(&topic.name));
        let partitions = subscribed
            .flat_map(|topic| (0..topic.partition_count()).map(|partition| (topic.id, partition)));
        assert_eq!(all, partitions.collect::<Partitions>());
    }
}

fn simulate(seed: u64) {
    let mut simulation = Simulation::new(seed);
    for _ in 0..3 {
        let end = simulation.harness.clock + Duration::from_mins(2);
        simulation.run(end, false);
        if simulation.clients.is_empty() {
            simulation.join();
        }
        // Expired members are fenced, and the remaining ones converge.
        let end = simulation.harness.clock + Duration::from_mins(2);
        simulation.run(end, true);
        simulation.check_converged();
    }
}

#[test]
fn a_partition_never_has_two_owners_and_every_group_converges() {
    let count = std::env::var("SIMULATIONS")
        .ok()
        .and_then(|text| text.parse().ok());
    for seed in 1..=count.unwrap_or(40) {
        let outcome = std::panic::catch_unwind(|| simulate(seed));
        assert!(outcome.is_ok(), "seed {seed}");
    }
}
