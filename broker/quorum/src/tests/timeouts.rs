//! Tests `controller.quorum.*.ms` on one of three voters, whose peers never respond. Its random delays are zero.

use std::sync::Arc;
use std::time::Duration;

use protocol::types::Uuid;
use raft::{Input, Node, Peer, Quorum, RandomSource, RecoveredState, Request, VoterSet};

use super::configured;
use crate::log::voters::{ControlBatches, voter};
use crate::node_options::{control_options, raft_config};

const LEADER: i32 = 2;
const HOUR: Duration = Duration::from_hours(1);

#[derive(Debug)]
struct Zero;

impl RandomSource for Zero {
    fn next_u64(&mut self) -> u64 {
        0
    }
}

/// The requests to node 2, with their times in milliseconds, after the voter has received `received` at time zero.
fn requests(values: &[(&str, &str)], received: Vec<Request>) -> Vec<(u128, Request)> {
    let voter = |id| voter(id, Uuid::from_u128(7), &[]);
    let quorum = Quorum {
        kraft_version: 1,
        voters: Arc::new(VoterSet::new([1, 2, 3].map(voter))),
    };
    let state = RecoveredState {
        quorum: quorum.clone(),
        ..RecoveredState::default()
    };
    let config = raft_config(voter(1), control_options(&configured(values)).timeouts);
    let records = Box::new(ControlBatches { configured: quorum });
    let mut now = Duration::ZERO;
    let mut node = Node::new(config, state, Box::new(Zero), records, now).unwrap();
    let mut received = received.into_iter();
    let (mut sent, mut receipt) = (Vec::new(), None);
    while sent.len() < 100 && now < HOUR {
        let request = || {
            Some(Input::Request {
                context: 0,
                request: received.next()?,
            })
        };
        let input = receipt.take().or_else(request).unwrap_or_else(|| {
            now = now.max(node.next_tick());
            Input::Tick
        });
        let output = node.step(now, input);
        receipt = output
            .persist
            .map(|write| Input::Persisted(write.persisted()));
        let calls = output
            .calls
            .into_iter()
            .filter(|call| call.to == Peer::Node(LEADER));
        sent.extend(calls.map(|call| (now.as_millis(), call.request)));
    }
    sent
}

/// When the voter asks node 2 for its vote.
fn vote_times(values: &[(&str, &str)], received: Vec<Request>) -> Vec<u128> {
    let sent = requests(values, received).into_iter();
    let votes = sent.filter(|(_, request)| matches!(request, Request::Vote(_)));
    votes.map(|(millis, _)| millis).collect()
}

fn begin_epoch() -> Request {
    Request::BeginEpoch {
        epoch: 1,
        leader: LEADER,
        voter: None,
    }
}

#[test]
fn a_voter_without_a_leader_runs_after_the_election_timeout() {
    let values = [("controller.quorum.election.timeout.ms", "7000")];
    assert_eq!(vote_times(&values, Vec::new())[0], 7000);
}

#[test]
fn a_follower_runs_after_the_fetch_timeout() {
    let values = [("controller.quorum.fetch.timeout.ms", "7000")];
    assert_eq!(vote_times(&values, vec![begin_epoch()])[0], 7000);
}

#[test]
fn a_voter_that_is_no_successor_runs_after_the_election_backoff() {
    let resignation = Request::EndEpoch {
        epoch: 1,
        leader: LEADER,
        successors: Vec::new(),
    };
    let values = [("controller.quorum.election.backoff.max.ms", "7000")];
    assert_eq!(
        vote_times(&values, vec![begin_epoch(), resignation])[0],
        7000
    );
}

#[test]
fn a_request_is_repeated_after_its_timeout_and_the_backoff() {
    let values = [
        ("controller.quorum.election.timeout.ms", "60000"),
        ("controller.quorum.request.timeout.ms", "7000"),
        ("controller.quorum.retry.backoff.ms", "300"),
    ];
    assert_eq!(
        vote_times(&values, Vec::new())[..3],
        [60_000, 67_300, 74_600]
    );
}

#[test]
fn a_fetch_waits_less_than_the_timeouts() {
    for (name, value, wait_ms) in [
        ("controller.quorum.fetch.timeout.ms", "9000", 500),
        ("controller.quorum.fetch.timeout.ms", "400", 200),
        ("controller.quorum.request.timeout.ms", "400", 200),
    ] {
        let (_, first) = requests(&[(name, value)], vec![begin_epoch()]).remove(0);
        let Request::Fetch(fetch) = first else {
            panic!("{first:?}")
        };
        assert_eq!(fetch.wait.as_millis(), wait_ms, "{name}={value}");
    }
}
