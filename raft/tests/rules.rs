//! Rules that a whole quorum seldom or never puts to the test, one by one.

#![expect(clippy::unwrap_used, reason = "what cannot go on is a failed test")]

mod lone;

use bytes::Bytes;
use lone::{EPOCH, Lone, SNAPSHOT_VOTERS, at, batch, disk, key, quorum, voter};
use raft::{
    Batch, ChangeError, DirectoryId, Input, Outcome, Position, Refusal, ReplicaKey, Request,
    RoleKind, Snapshot, VoteRequest, VoterChange,
};

const YES: Outcome = Outcome::Vote { granted: true };
const NO: Outcome = Outcome::Vote { granted: false };
const NEXT: i32 = EPOCH + 1;

/// Node 3 asks for a vote that it deserves, but for the change.
fn vote(change: impl FnOnce(&mut VoteRequest)) -> Request {
    let mut request = VoteRequest {
        epoch: EPOCH,
        candidate: key(3),
        voter: None,
        log_end: at(3, 8),
        pre_vote: false,
    };
    change(&mut request);
    Request::Vote(request)
}

fn records(high_watermark: i64, from: i64, batches: Vec<Batch>) -> Outcome {
    Outcome::Records {
        high_watermark,
        from,
        batches,
    }
}

/// One byte of a snapshot that has two.
fn part(position: usize) -> Outcome {
    Outcome::SnapshotPart {
        snapshot: at(4, 20),
        position,
        size: 2,
        bytes: Bytes::from("x"),
    }
}

fn own_snapshot(end: Position) -> Input {
    let data = Bytes::new();
    Input::SnapshotTaken(Snapshot { end, data })
}

#[test]
fn a_vote_is_between_two_directories() {
    let mut lone = Lone::new(disk(&[1, 2, 3]));
    let directory = DirectoryId(2);
    let for_another = vote(|it| it.voter = Some(ReplicaKey { id: 1, directory }));
    assert_eq!(lone.ask(for_another), Outcome::Refused(Refusal::OtherVoter));
    assert_eq!(lone.ask(vote(|_| {})), YES);
    assert_eq!(lone.ask(vote(|it| it.candidate.directory = directory)), NO);
}

#[test]
fn a_longer_log_of_an_older_epoch_gets_no_vote() {
    let mut lone = Lone::new(disk(&[1, 2, 3]));
    assert_eq!(lone.ask(vote(|it| it.log_end = at(2, 50))), NO);
}

#[test]
fn a_follower_gives_only_a_pre_vote_and_only_until_it_is_served() {
    let mut lone = Lone::follower();
    assert_eq!(lone.ask(vote(|_| {})), NO);
    assert_eq!(lone.ask(vote(|it| it.pre_vote = true)), YES);
    lone.answer(2, records(0, 8, vec![]));
    assert_eq!(lone.ask(vote(|it| it.pre_vote = true)), NO);
}

#[test]
fn who_doubts_its_leader_votes_for_no_other_and_follows_when_it_answers() {
    let mut lone = Lone::follower();
    lone.wait(2_000);
    lone.wait(100);
    assert_eq!(lone.role(), RoleKind::Prospective);
    assert_eq!(lone.ask(vote(|_| {})), NO);
    lone.answer(2, NO);
    assert_eq!(lone.role(), RoleKind::Follower);
}

#[test]
fn a_node_that_is_being_removed_needs_a_majority_of_the_others() {
    let mut disk = disk(&[1, 2, 3]);
    disk.batches[1].voters = Some(quorum(&[2, 3]).voters);
    let mut lone = Lone::new(disk);
    lone.wait(1_500);
    lone.answer(2, YES);
    assert_eq!(lone.role(), RoleKind::Prospective);
    lone.answer(3, YES);
    assert_eq!(lone.role(), RoleKind::Candidate);
}

#[test]
fn a_node_does_not_vote_for_the_voter_that_has_its_id_and_another_directory() {
    let (mut disk, mut other) = (disk(&[1, 2, 3]), voter(1));
    other.key.directory = DirectoryId(2);
    disk.batches[1].voters = Some(raft::VoterSet::new([other, voter(2), voter(3)]).into());
    let mut lone = Lone::new(disk);
    lone.wait(1_500);
    lone.answer(2, YES);
    assert_eq!(lone.role(), RoleKind::Prospective);
}

#[test]
fn a_candidate_that_has_lost_tries_again_soon() {
    let mut lone = Lone::new(disk(&[1, 2]));
    lone.wait(1_500);
    lone.answer(2, YES);
    lone.sync();
    lone.answer(2, NO);
    lone.wait(100);
    assert_eq!(lone.role(), RoleKind::Prospective);
}

#[test]
fn a_successor_keeps_its_turn_when_its_fetch_is_refused() {
    let mut lone = Lone::follower();
    lone.ask(Request::EndEpoch {
        epoch: EPOCH,
        leader: 2,
        successors: vec![key(3), key(1)],
    });
    lone.answer(2, Outcome::Refused(Refusal::NotLeader));
    lone.wait(499);
    assert_eq!(lone.role(), RoleKind::Follower);
    lone.wait(1);
    assert_eq!(lone.role(), RoleKind::Prospective);
}

#[test]
fn what_is_truncated_is_not_durable_whatever_write_was_under_way() {
    let mut lone = Lone::follower();
    lone.answer(2, records(4, 8, vec![]));
    lone.step(own_snapshot(at(1, 4)));
    lone.answer(2, Outcome::Diverging(at(1, 4)));
    assert_eq!(lone.node.status().durable_end, 4);
    lone.sync_one();
    assert_eq!(lone.node.status().durable_end, 4);
}

#[test]
fn without_a_common_epoch_a_log_is_cut_between_its_own_batches() {
    let mut lone = Lone::follower();
    lone.answer(2, Outcome::Diverging(at(2, 3)));
    assert_eq!(lone.node.status().log_end, at(1, 4));
}

#[test]
fn answers_that_cannot_be_are_faults() {
    for outcome in [
        Outcome::Diverging(at(1, 4)),
        records(8, 8, vec![batch(NEXT, 8, 9)]),
        Outcome::Snapshot(at(NEXT, 20)),
    ] {
        let mut lone = Lone::follower();
        lone.answer(2, records(8, 8, vec![]));
        assert!(lone.answer(2, outcome).fault.is_some());
        assert_eq!(lone.node.status().log_end, at(3, 8));
    }
}

#[test]
fn an_answer_about_another_end_or_of_an_old_epoch_commits_nothing() {
    for (epoch, from) in [(EPOCH, 4), (EPOCH - 1, 8)] {
        let mut lone = Lone::follower();
        lone.answer_in(epoch, 2, records(8, from, vec![]));
        assert_eq!(lone.node.status().committed, 0);
    }
}

#[test]
fn a_snapshot_of_what_is_not_committed_is_not_kept() {
    let mut lone = Lone::follower();
    lone.step(own_snapshot(at(1, 4)));
    assert_eq!(lone.node.status().snapshot, at(0, 0));
}

#[test]
fn a_part_of_a_snapshot_is_taken_once() {
    let mut lone = Lone::follower();
    lone.answer(2, Outcome::Snapshot(at(4, 20)));
    assert!(lone.answer(2, part(0)).fault.is_none());
    assert!(lone.answer(2, part(0)).fault.is_some());
}

#[test]
fn a_snapshot_brings_its_voters_and_is_installed_when_its_own_write_is_durable() {
    let mut lone = Lone::follower();
    lone.answer(2, records(4, 8, vec![]));
    lone.answer(2, Outcome::Snapshot(at(4, 20)));
    lone.answer(2, part(0));
    lone.step(own_snapshot(at(1, 4)));
    lone.answer(2, part(1));
    assert!(lone.sync_one().unwrap().install.is_none());
    assert!(lone.sync_one().unwrap().install.is_some());
    assert_eq!(
        lone.node.status().quorum.voters,
        quorum(&SNAPSHOT_VOTERS).voters
    );
}

#[test]
fn after_a_start_the_snapshot_names_the_voters_and_not_the_log_before_it() {
    let mut disk = disk(&[1, 2, 3]);
    disk.batches[0].voters = Some(quorum(&[1, 2]).voters);
    disk.snapshot = at(3, 8);
    assert_eq!(
        Lone::new(disk).node.status().quorum.voters,
        quorum(&[1, 2, 3]).voters
    );
}

#[test]
fn a_log_with_an_epoch_that_the_leader_lacks_diverges() {
    let mut lone = Lone::leader(&[1, 2, 3]);
    assert_eq!(lone.fetch(2, at(2, 4)), Outcome::Diverging(at(1, 4)));
}

#[test]
fn a_late_fetch_does_not_lower_the_high_watermark() {
    let mut lone = Lone::leader(&[1, 2, 3]);
    lone.fetch(2, at(NEXT, 11));
    lone.fetch(2, at(3, 8));
    assert_eq!(lone.node.status().high_watermark, Some(11));
}

#[test]
fn a_change_waits_for_a_commit_of_the_epoch_and_for_the_change_before() {
    let mut lone = Lone::leader(&[1, 2, 3]);
    let remove = |id| VoterChange::Remove(key(id));
    assert_eq!(lone.change(remove(3)), Some(ChangeError::NotReady));
    lone.fetch(2, at(NEXT, 11));
    assert_eq!(lone.change(remove(3)), None);
    assert_eq!(lone.change(remove(2)), Some(ChangeError::Pending));
}

#[test]
fn the_last_voter_stays_and_a_new_one_must_have_caught_up() {
    let mut lone = Lone::leader(&[1]);
    assert_eq!(
        lone.change(VoterChange::Remove(key(1))),
        Some(ChangeError::LastVoter)
    );
    lone.fetch(2, at(1, 4));
    let add = VoterChange::Add {
        voter: voter(2),
        is_answered_early: false,
    };
    assert_eq!(lone.change(add), Some(ChangeError::Behind(key(2))));
}

#[test]
fn a_leader_goes_on_while_a_majority_of_voters_fetches_if_only_a_snapshot() {
    for (second, role) in [(3, RoleKind::Leader), (9, RoleKind::Resigned)] {
        let mut lone = Lone::leader(&[1, 2, 3, 4, 5]);
        lone.wait(2_000);
        lone.fetch(2, at(3, 8));
        lone.ask(Request::FetchSnapshot {
            replica: key(second),
            epoch: NEXT,
            snapshot: at(1, 4),
            position: 0,
        });
        lone.wait(2_000);
        assert_eq!(lone.role(), role);
    }
}
