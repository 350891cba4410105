//! The roles of a node, and the transitions between them.
//!
//! Pure. `elections` requests votes and `voting` grants them. `follower` fetches the log and `leader` serves it;
//! `progress` and `changes` are parts of the leader.

pub(crate) mod changes;
pub(crate) mod elections;
pub(crate) mod follower;
pub(crate) mod leader;
pub(crate) mod progress;
pub(crate) mod resigned;
pub(crate) mod unattached;
pub(crate) mod voting;

use std::time::Duration;

use self::elections::Election;
use self::follower::Follower;
use self::leader::Leader;
use self::resigned::Resigned;
use self::unattached::Unattached;
use crate::output::RoleKind;

#[derive(Debug)]
pub(crate) enum Role {
    Unattached(Unattached),
    Prospective(Election),
    Candidate(Election),
    Follower(Follower),
    Leader(Box<Leader>),
    Resigned(Resigned),
}

/// A transition to another role.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Transition {
    /// No leader is known. `in_next_epoch` also increments the epoch, for a role that cannot be left within its own.
    Unattached { in_next_epoch: bool },
    /// Request pre-votes.
    Prospective,
    /// Request votes.
    Candidate,
    /// The election was won with the votes of `granting`.
    Leader { granting: Vec<i32> },
    /// Follow this leader again.
    Follower(i32),
    /// Resign as leader.
    Resigned,
}

impl Role {
    pub(crate) fn kind(&self) -> RoleKind {
        match self {
            Self::Unattached(_) => RoleKind::Unattached,
            Self::Prospective(_) => RoleKind::Prospective,
            Self::Candidate(_) => RoleKind::Candidate,
            Self::Follower(_) => RoleKind::Follower,
            Self::Leader(_) => RoleKind::Leader,
            Self::Resigned(_) => RoleKind::Resigned,
        }
    }

    /// The election deadline, for roles that have one. It carries over when only the epoch changes.
    pub(crate) fn election_deadline(&self) -> Option<Duration> {
        match self {
            Self::Unattached(unattached) => Some(unattached.deadline),
            Self::Prospective(election) | Self::Candidate(election) => Some(election.deadline),
            Self::Resigned(resigned) => Some(resigned.deadline),
            Self::Follower(_) | Self::Leader(_) => None,
        }
    }
}
