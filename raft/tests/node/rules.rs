//! Tests single rules that a whole quorum seldom or never exercises.

use crate::harness::{EPOCH, Harness, SNAPSHOT_VOTERS, at, batch, disk, key, quorum, voter};
use bytes::Bytes;
use raft::{
    Batch, ChangeError, DirectoryId, Input, Outcome, Position, Rejection, ReplicaKey, Request,
    RoleKind, Snapshot, VoteRequest, VoterChange,
};

const GRANTED: Outcome = Outcome::Vote { granted: true };
const DENIED: Outcome = Outcome::Vote { granted: false };
const NEXT_EPOCH: i32 = EPOCH + 1;

/// A vote request from node 3 that would be granted, modified by `change`.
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
fn votes_check_the_directory_ids_of_voter_and_candidate() {
    let mut harness = Harness::new(disk(&[1, 2, 3]));
    let directory = DirectoryId(2);
    let for_another = vote(|request| request.voter = Some(ReplicaKey { id: 1, directory }));
    assert_eq!(
        harness.request(for_another),
        Outcome::Rejected(Rejection::InvalidVoterKey)
    );
    assert_eq!(harness.request(vote(|_| {})), GRANTED);
    assert_eq!(
        harness.request(vote(|request| request.candidate.directory = directory)),
        DENIED
    );
}

#[test]
fn a_longer_log_of_an_older_epoch_gets_no_vote() {
    let mut harness = Harness::new(disk(&[1, 2, 3]));
    assert_eq!(
        harness.request(vote(|request| request.log_end = at(2, 50))),
        DENIED
    );
}

#[test]
fn a_follower_grants_only_pre_votes_and_only_until_it_has_fetched() {
    let mut harness = Harness::follower();
    assert_eq!(harness.request(vote(|_| {})), DENIED);
    assert_eq!(
        harness.request(vote(|request| request.pre_vote = true)),
        GRANTED
    );
    harness.respond(2, records(0, 8, vec![]));
    assert_eq!(
        harness.request(vote(|request| request.pre_vote = true)),
        DENIED
    );
}

#[test]
fn a_prospective_with_a_leader_denies_votes_and_follows_when_the_leader_responds() {
    let mut harness = Harness::follower();
    harness.wait(2_000);
    harness.wait(100);
    assert_eq!(harness.role(), RoleKind::Prospective);
    assert_eq!(harness.request(vote(|_| {})), DENIED);
    harness.respond(2, DENIED);
    assert_eq!(harness.role(), RoleKind::Follower);
}

#[test]
fn a_node_that_is_being_removed_needs_a_majority_of_the_others() {
    let mut disk = disk(&[1, 2, 3]);
    disk.batches[1].voters = Some(quorum(&[2, 3]).voters);
    let mut harness = Harness::new(disk);
    harness.wait(1_500);
    harness.respond(2, GRANTED);
    assert_eq!(harness.role(), RoleKind::Prospective);
    harness.respond(3, GRANTED);
    assert_eq!(harness.role(), RoleKind::Candidate);
}

#[test]
fn a_node_does_not_vote_for_the_voter_that_has_its_id_and_another_directory() {
    let (mut disk, mut other) = (disk(&[1, 2, 3]), voter(1));
    other.key.directory = DirectoryId(2);
    disk.batches[1].voters = Some(raft::VoterSet::new([other, voter(2), voter(3)]).into());
    let mut harness = Harness::new(disk);
    harness.wait(1_500);
    harness.respond(2, GRANTED);
    assert_eq!(harness.role(), RoleKind::Prospective);
}

#[test]
fn a_candidate_that_has_lost_tries_again_soon() {
    let mut harness = Harness::new(disk(&[1, 2]));
    harness.wait(1_500);
    harness.respond(2, GRANTED);
    harness.sync();
    harness.respond(2, DENIED);
    harness.wait(100);
    assert_eq!(harness.role(), RoleKind::Prospective);
}

#[test]
fn a_successor_keeps_its_backoff_when_its_fetch_is_rejected() {
    let mut harness = Harness::follower();
    harness.request(Request::EndEpoch {
        epoch: EPOCH,
        leader: 2,
        successors: vec![key(3), key(1)],
    });
    harness.respond(2, Outcome::Rejected(Rejection::NotLeader));
    harness.wait(499);
    assert_eq!(harness.role(), RoleKind::Follower);
    harness.wait(1);
    assert_eq!(harness.role(), RoleKind::Prospective);
}

#[test]
fn an_in_flight_write_does_not_make_truncated_records_durable() {
    let mut harness = Harness::follower();
    harness.respond(2, records(4, 8, vec![]));
    harness.step(own_snapshot(at(1, 4)));
    harness.respond(2, Outcome::Diverging(at(1, 4)));
    assert_eq!(harness.node.status().durable_end, 4);
    harness.sync_one();
    assert_eq!(harness.node.status().durable_end, 4);
}

#[test]
fn without_a_common_epoch_a_log_is_truncated_at_its_own_batch_boundary() {
    let mut harness = Harness::follower();
    harness.respond(2, Outcome::Diverging(at(2, 3)));
    assert_eq!(harness.node.status().log_end, at(1, 4));
}

#[test]
fn invalid_responses_are_protocol_errors() {
    for outcome in [
        Outcome::Diverging(at(1, 4)),
        records(8, 8, vec![batch(NEXT_EPOCH, 8, 9)]),
        Outcome::Snapshot(at(NEXT_EPOCH, 20)),
    ] {
        let mut harness = Harness::follower();
        harness.respond(2, records(8, 8, vec![]));
        assert!(harness.respond(2, outcome).protocol_error.is_some());
        assert_eq!(harness.node.status().log_end, at(3, 8));
    }
}

#[test]
fn a_response_for_another_offset_or_an_old_epoch_commits_nothing() {
    for (epoch, from) in [(EPOCH, 4), (EPOCH - 1, 8)] {
        let mut harness = Harness::follower();
        harness.respond_in(epoch, 2, records(8, from, vec![]));
        assert_eq!(harness.node.status().committed, 0);
    }
}

#[test]
fn a_snapshot_of_uncommitted_records_is_ignored() {
    let mut harness = Harness::follower();
    harness.step(own_snapshot(at(1, 4)));
    assert_eq!(harness.node.status().snapshot, at(0, 0));
}

#[test]
fn a_duplicate_snapshot_part_is_rejected() {
    let mut harness = Harness::follower();
    harness.respond(2, Outcome::Snapshot(at(4, 20)));
    assert!(harness.respond(2, part(0)).protocol_error.is_none());
    assert!(harness.respond(2, part(0)).protocol_error.is_some());
}

#[test]
fn a_snapshot_brings_its_voters_and_is_installed_when_its_own_write_is_durable() {
    let mut harness = Harness::follower();
    harness.respond(2, records(4, 8, vec![]));
    harness.respond(2, Outcome::Snapshot(at(4, 20)));
    harness.respond(2, part(0));
    harness.step(own_snapshot(at(1, 4)));
    harness.respond(2, part(1));
    assert!(harness.sync_one().unwrap().install.is_none());
    assert!(harness.sync_one().unwrap().install.is_some());
    assert_eq!(
        harness.node.status().quorum.voters,
        quorum(&SNAPSHOT_VOTERS).voters
    );
}

#[test]
fn after_a_restart_the_voters_come_from_the_snapshot_and_not_the_log_before_it() {
    let mut disk = disk(&[1, 2, 3]);
    disk.batches[0].voters = Some(quorum(&[1, 2]).voters);
    disk.snapshot = at(3, 8);
    assert_eq!(
        Harness::new(disk).node.status().quorum.voters,
        quorum(&[1, 2, 3]).voters
    );
}

#[test]
fn a_log_with_an_epoch_that_the_leader_lacks_diverges() {
    let mut harness = Harness::leader(&[1, 2, 3]);
    assert_eq!(harness.fetch(2, at(2, 4)), Outcome::Diverging(at(1, 4)));
}

#[test]
fn a_late_fetch_does_not_lower_the_high_watermark() {
    let mut harness = Harness::leader(&[1, 2, 3]);
    harness.fetch(2, at(NEXT_EPOCH, 11));
    harness.fetch(2, at(3, 8));
    assert_eq!(harness.node.status().high_watermark, Some(11));
}

#[test]
fn a_change_waits_for_a_commit_of_the_epoch_and_for_the_change_before() {
    let mut harness = Harness::leader(&[1, 2, 3]);
    let remove = |id| VoterChange::Remove(key(id));
    assert_eq!(harness.change(remove(3)), Some(ChangeError::NotReady));
    harness.fetch(2, at(NEXT_EPOCH, 11));
    assert_eq!(harness.change(remove(3)), None);
    assert_eq!(harness.change(remove(2)), Some(ChangeError::Pending));
}

#[test]
fn the_last_voter_stays_and_a_new_one_must_have_caught_up() {
    let mut harness = Harness::leader(&[1]);
    assert_eq!(
        harness.change(VoterChange::Remove(key(1))),
        Some(ChangeError::LastVoter)
    );
    harness.fetch(2, at(1, 4));
    let add = VoterChange::Add {
        voter: voter(2),
        responds_before_commit: false,
    };
    assert_eq!(harness.change(add), Some(ChangeError::NotCaughtUp(key(2))));
}

#[test]
fn check_quorum_counts_snapshot_fetches_of_voters_but_not_of_observers() {
    for (second, role) in [(3, RoleKind::Leader), (9, RoleKind::Resigned)] {
        let mut harness = Harness::leader(&[1, 2, 3, 4, 5]);
        harness.wait(2_000);
        harness.fetch(2, at(3, 8));
        harness.request(Request::FetchSnapshot {
            replica: key(second),
            epoch: NEXT_EPOCH,
            snapshot: at(1, 4),
            position: 0,
        });
        harness.wait(2_000);
        assert_eq!(harness.role(), role);
    }
}
