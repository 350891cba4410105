//! Scenarios of offsets, and random runs of a classic group with its invariants.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use protocol::error_code::ErrorCode;
use protocol::messages::JoinGroupResponse;

use crate::group::Kind;
use crate::group::classic::delayed::DelayedResponse;
use crate::group::classic::{JoinRequest, State};
use crate::group::describe::ListFilter;
use crate::group::harness::{GROUP, Harness, committer, joining, settings};
use crate::group::offset_commit::{Committer, OffsetToCommit};
use crate::machine::Transaction;

const HOUR: Duration = Duration::from_hours(1);

#[test]
fn any_client_may_commit_to_an_empty_group() {
    let mut harness = Harness::new();
    assert_eq!(
        harness.commit("", -1, &[("t", 0, 5)]),
        Ok(vec![ErrorCode::None])
    );
    assert_eq!(harness.offset("t", 0, false), Ok(5));
    assert_eq!(harness.offset("t", 1, false), Ok(-1));
    harness.restart();
    assert_eq!(harness.offset("t", 0, false), Ok(5));
    assert_eq!(
        harness.commit("member", 1, &[("t", 0, 6)]),
        Err(ErrorCode::UnknownMemberId)
    );
}

#[test]
fn a_commit_names_a_generation_of_a_group_that_exists() {
    let mut harness = Harness::new();
    let committed = harness.commit("member", 1, &[("t", 0, 6)]);
    assert_eq!(committed, Err(ErrorCode::GroupIdNotFound));
    let old = Committer {
        version: 8,
        ..committer("member", 1)
    };
    let committed = harness
        .groups
        .commit(&old, -1, Vec::new(), (harness.now, &harness.image))
        .response;
    assert_eq!(committed, Err(ErrorCode::IllegalGeneration));
}

#[test]
fn only_members_of_this_generation_commit() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]).remove(0);
    let id = joined.member_id.as_str();
    assert!(harness.commit(id, 1, &[("t", 0, 5)]).is_ok());
    assert_eq!(
        harness.commit(id, 0, &[("t", 0, 6)]),
        Err(ErrorCode::IllegalGeneration)
    );
    assert_eq!(
        harness.commit("", -1, &[("t", 0, 6)]),
        Err(ErrorCode::UnknownMemberId)
    );
    assert_eq!(
        harness.commit("other", 1, &[("t", 0, 6)]),
        Err(ErrorCode::UnknownMemberId)
    );
    harness.join(joining());
    assert!(
        harness.commit(id, 1, &[("t", 0, 7)]).is_ok(),
        "what was processed may be committed before the rejoin"
    );
    let rejoin = harness.join(JoinRequest {
        member_id: id.into(),
        ..joining()
    });
    harness.joined(rejoin);
    assert_eq!(
        harness.commit(id, 2, &[("t", 0, 8)]),
        Err(ErrorCode::RebalanceInProgress)
    );
    assert_eq!(harness.offset("t", 0, false), Ok(7));
}

#[test]
fn a_commit_keeps_the_session() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]).remove(0);
    for offset in 0..5 {
        harness.advance(Duration::from_secs(8));
        let committed = harness.commit(&joined.member_id, 1, &[("t", 0, offset)]);
        assert!(committed.is_ok(), "{committed:?}");
    }
}

#[test]
fn oversized_offset_metadata_fails_only_its_partition() {
    let mut harness = Harness::new();
    let topic_id = harness.image.topic("t").unwrap().id;
    let with_text = |partition: i32, text: &str| OffsetToCommit {
        topic: "t".into(),
        topic_id,
        partition,
        offset: 1,
        leader_epoch: 3,
        metadata: Some(text.to_owned()),
    };
    let offsets = vec![with_text(0, "ten chars!"), with_text(1, "eleven char")];
    let committed = harness.groups.commit(
        &committer("", -1),
        -1,
        offsets,
        (harness.now, &harness.image),
    );
    let outcomes = harness.apply(committed).unwrap();
    assert_eq!(
        outcomes,
        [ErrorCode::None, ErrorCode::OffsetMetadataTooLarge]
    );
    let kept = harness
        .groups
        .get(GROUP)
        .unwrap()
        .offsets
        .get("t", 0)
        .unwrap();
    assert_eq!((kept.metadata(), kept.leader_epoch), ("ten chars!", 3));
}

#[test]
fn offsets_of_a_transaction_count_once_it_commits() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 1)]).unwrap();
    harness
        .commit_in_transaction(7, &committer("", -1), &[("t", 0, 5)])
        .unwrap();
    assert_eq!(harness.offset("t", 0, false), Ok(1));
    assert_eq!(
        harness.offset("t", 0, true),
        Err(ErrorCode::UnstableOffsetCommit)
    );
    harness.restart();
    assert_eq!(
        harness.offset("t", 0, true),
        Err(ErrorCode::UnstableOffsetCommit)
    );
    let transaction = Transaction {
        producer_id: 7,
        producer_epoch: 0,
    };
    harness.groups.end_transaction(transaction, true);
    assert_eq!(harness.offset("t", 0, true), Ok(5));
}

#[test]
fn a_transaction_of_a_member_is_fenced_by_its_generation() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]).remove(0);
    let id = joined.member_id.as_str();
    let commit = |harness: &mut Harness, member: &str, generation| {
        harness.commit_in_transaction(7, &committer(member, generation), &[("t", 0, 5)])
    };
    assert!(commit(&mut harness, id, 1).is_ok());
    assert_eq!(
        commit(&mut harness, id, 0),
        Err(ErrorCode::IllegalGeneration)
    );
    assert_eq!(
        commit(&mut harness, "other", 1),
        Err(ErrorCode::UnknownMemberId)
    );
    assert!(
        commit(&mut harness, "", -1).is_ok(),
        "older clients do not name their generation"
    );
}

#[test]
fn a_transactional_commit_reports_an_unknown_group_from_version_6_on() {
    let mut harness = Harness::new();
    for (version, error) in [
        (5, ErrorCode::IllegalGeneration),
        (6, ErrorCode::GroupIdNotFound),
    ] {
        let member = Committer {
            version,
            ..committer("a", 1)
        };
        assert_eq!(
            harness.commit_in_transaction(7, &member, &[("t", 0, 5)]),
            Err(error)
        );
    }
}

#[test]
fn offsets_of_a_group_that_is_empty_expire_and_the_group_with_them() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 1), ("t", 1, 2)]).unwrap();
    harness.advance(HOUR / 2);
    harness.commit("", -1, &[("t", 1, 3)]).unwrap();
    harness.advance(HOUR / 2 + HOUR / 5);
    assert_eq!(harness.offset("t", 0, false), Ok(-1));
    assert_eq!(harness.offset("t", 1, false), Ok(3));
    harness.advance(HOUR / 2);
    assert!(harness.groups.get(GROUP).is_none());
    harness.restart();
    assert!(harness.groups.get(GROUP).is_none());
}

#[test]
fn offsets_of_a_group_with_members_are_kept() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]).remove(0);
    harness
        .commit(&joined.member_id, 1, &[("t", 0, 1)])
        .unwrap();
    for _ in 0..3 * 450 {
        harness.advance(Duration::from_secs(8));
        assert_eq!(harness.heartbeat(&joined.member_id, 1), ErrorCode::None);
    }
    assert_eq!(harness.offset("t", 0, false), Ok(1));
    harness.leave(&[(&joined.member_id, None)]);
    harness.advance(HOUR / 2);
    assert_eq!(
        harness.offset("t", 0, false),
        Ok(1),
        "from when it was left"
    );
    harness.advance(HOUR);
    assert_eq!(harness.offset("t", 0, false), Ok(-1));
}

#[test]
fn a_pending_offset_keeps_its_group() {
    let mut harness = Harness::new();
    harness
        .commit_in_transaction(7, &committer("", -1), &[("t", 0, 5)])
        .unwrap();
    harness.advance(HOUR * 3);
    assert!(harness.groups.get(GROUP).is_some());
}

#[test]
fn an_empty_group_is_deleted_with_its_offsets() {
    let mut harness = Harness::new();
    assert_eq!(
        harness.groups.delete_group(GROUP, 10).0.response,
        ErrorCode::GroupIdNotFound
    );
    let joined = harness.stable(vec![joining()]).remove(0);
    harness
        .commit(&joined.member_id, 1, &[("t", 0, 1)])
        .unwrap();
    assert_eq!(
        harness.groups.delete_group(GROUP, 10).0.response,
        ErrorCode::NonEmptyGroup
    );
    harness.leave(&[(&joined.member_id, None)]);
    let deleted = harness.groups.delete_group(GROUP, 10).0;
    assert_eq!(harness.apply(deleted), ErrorCode::None);
    assert!(harness.groups.get(GROUP).is_none());
    harness.restart();
    assert!(harness.groups.get(GROUP).is_none());
}

#[test]
fn a_group_with_many_offsets_is_deleted_in_parts() {
    let mut harness = Harness::new();
    let offsets: Vec<_> = (0..5).map(|partition| ("t", partition, 1)).collect();
    harness.commit("", -1, &offsets).unwrap();
    for left in [3, 1] {
        let (part, is_whole) = harness.groups.delete_group(GROUP, 2);
        assert_eq!((harness.apply(part), is_whole), (ErrorCode::None, false));
        assert_eq!(harness.groups.offset_count(GROUP, 10), left);
    }
    let (rest, is_whole) = harness.groups.delete_group(GROUP, 2);
    assert_eq!((harness.apply(rest), is_whole), (ErrorCode::None, true));
    assert!(harness.groups.get(GROUP).is_none());
}

#[test]
fn offsets_are_deleted_unless_their_topic_is_subscribed() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 1), ("u", 0, 1)]).unwrap();
    let deleted = harness
        .groups
        .delete_offsets(GROUP, &vec![("t".into(), vec![0, 9])]);
    assert_eq!(harness.apply(deleted), Ok(vec![ErrorCode::None; 2]));
    assert_eq!(harness.offset("t", 0, false), Ok(-1));
    harness.stable(vec![joining()]);
    let deleted = harness
        .groups
        .delete_offsets(GROUP, &vec![("u".into(), vec![0])]);
    assert_eq!(
        harness.apply(deleted),
        Ok(vec![ErrorCode::GroupSubscribedToTopic]),
        "metadata that cannot be read may name any topic"
    );
}

#[test]
fn groups_are_listed_and_described_by_their_state() {
    let mut harness = Harness::new();
    harness.stable(vec![joining()]);
    let list = |states: &[&str], types: &[&str]| ListFilter {
        states: states.iter().map(|name| (*name).to_owned()).collect(),
        types: types.iter().map(|name| (*name).to_owned()).collect(),
    };
    assert_eq!(harness.groups.list(&list(&[], &[])).len(), 1);
    assert_eq!(
        harness.groups.list(&list(&["stable"], &["Classic"])).len(),
        1
    );
    assert_eq!(harness.groups.list(&list(&["Empty"], &[])).len(), 0);
    assert_eq!(harness.groups.list(&list(&[], &["consumer"])).len(), 0);
    let described = harness.groups.describe_classic(GROUP, 6);
    assert_eq!(described.group_state, "Stable");
    assert_eq!(described.protocol_data, "range");
    assert_eq!(&described.members[0].member_assignment[..], b"a0");
    let unknown = harness.groups.describe_classic("other", 5);
    assert_eq!(
        (unknown.group_state.as_str(), unknown.error_code),
        ("Dead", 0)
    );
    let unknown = harness.groups.describe_classic("other", 6);
    assert_eq!(unknown.error_code, ErrorCode::GroupIdNotFound.code());
}

#[test]
fn a_coordinator_enforces_its_maximum_number_of_groups() {
    let mut harness = Harness::with(config::groups::GroupSettings {
        groups_max: 0,
        ..settings()
    });
    let join = harness.join(joining());
    assert_eq!(
        harness.joined(join).error_code,
        ErrorCode::GroupMaxSizeReached.code()
    );
    let committed = harness.commit("", -1, &[("t", 0, 1)]);
    assert_eq!(committed, Err(ErrorCode::GroupMaxSizeReached));
}

/// The actions of clients in a random run.
#[derive(Debug, Clone)]
enum Action {
    Join { client: usize },
    Sync { client: usize },
    Heartbeat { client: usize },
    Leave { client: usize },
    Commit { client: usize },
    Advance { millis: u64 },
    Restart,
}

fn action() -> impl Strategy<Value = Action> {
    let client = 0..5_usize;
    prop_oneof![
        6 => client.clone().prop_map(|client| Action::Join { client }),
        6 => client.clone().prop_map(|client| Action::Sync { client }),
        3 => client.clone().prop_map(|client| Action::Heartbeat { client }),
        1 => client.clone().prop_map(|client| Action::Leave { client }),
        2 => client.prop_map(|client| Action::Commit { client }),
        4 => (1..20_000_u64).prop_map(|millis| Action::Advance { millis }),
        1 => Just(Action::Restart),
    ]
}

/// One client's view of its own state.
#[derive(Debug, Default)]
struct Client {
    member_id: String,
    generation: i32,
    leads: bool,
    peers: Vec<String>,
    joins: Option<u64>,
    syncs: Option<u64>,
}

/// A run of clients against one group; clients 3 and 4 are static members.
struct Run {
    harness: Harness,
    clients: Vec<Client>,
    /// The newest generation of the group; a restart may forget one that was not complete.
    generation_seen: i32,
    /// The assignment of each member and generation, as the leader gave it.
    assigned: BTreeMap<(String, i32), String>,
}

impl Run {
    fn new() -> Self {
        Self {
            harness: Harness::new(),
            clients: (0..5).map(|_| Client::default()).collect(),
            generation_seen: 0,
            assigned: BTreeMap::new(),
        }
    }

    fn perform(&mut self, action: &Action) {
        match *action {
            Action::Join { client } => self.join(client),
            Action::Sync { client } => self.sync(client),
            Action::Heartbeat { client } => {
                let (id, generation) = self.identity(client);
                let result = self.harness.heartbeat(&id, generation);
                self.forget_if_unknown(client, result);
            }
            Action::Leave { client } => {
                let (id, _) = self.identity(client);
                self.harness.leave(&[(&id, None)]);
                self.clients[client].member_id.clear();
            }
            Action::Commit { client } => {
                let (id, generation) = self.identity(client);
                if !id.is_empty()
                    && let Err(error) = self.harness.commit(&id, generation, &[("t", 0, 1)])
                {
                    self.forget_if_unknown(client, error);
                }
            }
            Action::Advance { millis } => self.harness.advance(Duration::from_millis(millis)),
            Action::Restart => {
                self.harness.restart();
                self.generation_seen = 0;
                for client in &mut self.clients {
                    (client.joins, client.syncs) = (None, None);
                }
            }
        }
        self.take_responses();
        self.check();
    }

    fn identity(&self, client: usize) -> (String, i32) {
        let client = &self.clients[client];
        (client.member_id.clone(), client.generation)
    }

    fn forget_if_unknown(&mut self, client: usize, error: ErrorCode) {
        if matches!(
            error,
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId
        ) {
            self.clients[client].member_id.clear();
        }
    }

    fn join(&mut self, index: usize) {
        if self.clients[index].joins.is_some() {
            return;
        }
        let instance_id = (index >= 3).then(|| format!("static-{index}"));
        let number = self.harness.join(JoinRequest {
            member_id: self.clients[index].member_id.clone(),
            needs_known_id: instance_id.is_none(),
            instance_id,
            rebalance_timeout_ms: 15_000,
            ..joining()
        });
        self.clients[index].joins = Some(number);
    }

    fn sync(&mut self, index: usize) {
        let client = &self.clients[index];
        if client.syncs.is_some() || client.joins.is_some() || client.member_id.is_empty() {
            return;
        }
        let generation = client.generation;
        let names: Vec<(String, String)> = if client.leads {
            let peers = client.peers.iter();
            peers
                .map(|peer| (peer.clone(), format!("{peer}@{generation}")))
                .collect()
        } else {
            Vec::new()
        };
        let joined = JoinGroupResponse {
            generation_id: generation,
            member_id: client.member_id.clone(),
            protocol_name: None,
            ..JoinGroupResponse::default()
        };
        let assigned: Vec<(&str, &str)> = names
            .iter()
            .map(|(peer, name)| (peer.as_str(), name.as_str()))
            .collect();
        for (peer, name) in &names {
            self.assigned
                .insert((peer.clone(), generation), name.clone());
        }
        let number = self.harness.sync(&joined, &assigned);
        self.clients[index].syncs = Some(number);
    }

    fn take_responses(&mut self) {
        for index in 0..self.clients.len() {
            if let Some(number) = self.clients[index].joins
                && let Some(DelayedResponse::Join(joined)) = self.harness.take_response(number)
            {
                self.clients[index].joins = None;
                self.joined(index, &joined);
            }
            if let Some(number) = self.clients[index].syncs
                && !self.harness.waits(number)
            {
                self.clients[index].syncs = None;
                let (error, assignment) = self.harness.synced(number);
                self.synced(index, error, &assignment);
            }
        }
    }

    fn joined(&mut self, index: usize, joined: &JoinGroupResponse) {
        let client = &mut self.clients[index];
        let error = ErrorCode::from_code(joined.error_code).unwrap();
        if error == ErrorCode::MemberIdRequired {
            client.member_id.clone_from(&joined.member_id);
        } else if error != ErrorCode::None {
            self.forget_if_unknown(index, error);
        } else {
            client.member_id.clone_from(&joined.member_id);
            client.generation = joined.generation_id;
            client.leads = joined.leader == joined.member_id && !joined.skip_assignment;
            let members = joined.members.iter();
            client.peers = members.map(|member| member.member_id.clone()).collect();
        }
    }

    /// Every assignment is one that a leader gave for this generation.
    fn synced(&mut self, index: usize, error: ErrorCode, assignment: &str) {
        if error != ErrorCode::None {
            return self.forget_if_unknown(index, error);
        }
        let (id, generation) = self.identity(index);
        if index < 3 {
            let given = self.assigned.get(&(id, generation));
            assert_eq!(given.map(String::as_str), Some(assignment));
        }
    }

    fn check(&mut self) {
        let Some(group) = self.harness.groups.get(GROUP) else {
            self.generation_seen = 0;
            return;
        };
        let Kind::Classic(classic) = &group.kind else {
            panic!("not a classic group");
        };
        classic.check_invariants();
        let described = classic.generation();
        assert!(
            described >= self.generation_seen,
            "generations never go back"
        );
        self.generation_seen = described;
    }

    /// Once the clients stop, every request gets a response and the group becomes empty.
    fn end(mut self) {
        self.harness.advance(Duration::from_mins(10));
        self.take_responses();
        assert_eq!(self.harness.waiting(), 0, "every request got a response");
        if self.harness.groups.get(GROUP).is_some() {
            assert_eq!(self.harness.classic().state(), State::Empty);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, ..ProptestConfig::default() })]

    #[test]
    fn a_group_keeps_its_invariants_whatever_clients_do(
        actions in proptest::collection::vec(action(), 1..120),
    ) {
        let mut run = Run::new();
        for action in &actions {
            run.perform(action);
        }
        run.end();
    }
}
