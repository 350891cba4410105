//! Quorum reconfiguration: one voter at a time, and one change at a time.
//!
//! Pure. A change takes effect as soon as it is in the log. The majorities before and after it always overlap, and the
//! next change waits until it is committed.

use std::sync::Arc;
use std::time::Duration;

use crate::batch::ControlRecord;
use crate::input::VoterChange;
use crate::output::{ChangeError, ChangeResult};
use crate::quorum::{DirectoryId, ReplicaKey, Voter, VoterSet};
use crate::replica::Replica;
use crate::role::progress::Followers;

/// A replica can become a voter only if it has fetched within this time.
const LAST_FETCH_AGE_MAX: Duration = Duration::from_hours(1);

#[derive(Debug)]
pub(crate) struct Changes {
    pending: Option<Pending>,
    /// With `kraft.version` 0, the details that the voters have reported about themselves. The upgrade writes them to
    /// the log.
    reported: Arc<VoterSet>,
}

/// A change that is in the log.
#[derive(Debug)]
struct Pending {
    /// `None` if the response has already been sent.
    context: Option<u64>,
    /// The offset after its record.
    end: i64,
    deadline: Duration,
}

/// What was written for a change.
enum Applied {
    /// Respond when everything before this offset is committed.
    Written(i64),
    /// Respond immediately.
    Done,
}

impl Changes {
    pub(crate) fn new(replica: &Replica) -> Self {
        let own = replica.config.own.clone();
        Self {
            pending: None,
            reported: Arc::new(replica.quorum().voters.with(own)),
        }
    }

    pub(crate) fn begin(
        &mut self,
        replica: &mut Replica,
        followers: &mut Followers,
        high_watermark: Option<i64>,
        context: u64,
        change: VoterChange,
    ) {
        let responds_before_commit = matches!(
            change,
            VoterChange::Add {
                responds_before_commit: true,
                ..
            }
        );
        let applied = match self.check(replica, high_watermark) {
            Ok(()) => self.apply(replica, followers, change),
            Err(error) => Err(error),
        };
        let result = match applied {
            Ok(Applied::Written(end)) => {
                let deadline = replica.now + replica.config.request_timeout;
                self.pending = Some(Pending {
                    context: (!responds_before_commit).then_some(context),
                    end,
                    deadline,
                });
                if !responds_before_commit {
                    return;
                }
                Ok(())
            }
            Ok(Applied::Done) => Ok(()),
            Err(error) => Err(error),
        };
        replica
            .output
            .changes
            .push(ChangeResult { context, result });
    }

    fn check(&self, replica: &Replica, high_watermark: Option<i64>) -> Result<(), ChangeError> {
        let high_watermark = high_watermark.ok_or(ChangeError::NotReady)?;
        let written = replica.log.quorum_offset();
        if self.pending.is_some() || written.is_some_and(|offset| offset >= high_watermark) {
            return Err(ChangeError::Pending);
        }
        Ok(())
    }

    fn apply(
        &mut self,
        replica: &mut Replica,
        followers: &mut Followers,
        change: VoterChange,
    ) -> Result<Applied, ChangeError> {
        let version = replica.quorum().kraft_version;
        let voters = Arc::clone(&replica.quorum().voters);
        match change {
            VoterChange::Upgrade(target) => self.upgrade(replica, target),
            VoterChange::Update(voter) if version == 0 => {
                if voters.get(voter.key.id).is_none() {
                    return Err(ChangeError::NotFound(voter.key));
                }
                followers.record_contact(replica, voter.key);
                self.reported = Arc::new(self.reported.with(voter));
                Ok(Applied::Done)
            }
            VoterChange::Update(voter) => {
                if !voters.has(voter.key) {
                    return Err(ChangeError::NotFound(voter.key));
                }
                check_supports(&voter, version)?;
                followers.record_contact(replica, voter.key);
                append_voters(replica, voters.with(voter));
                Ok(Applied::Done)
            }
            VoterChange::Add { .. } | VoterChange::Remove(_) if version == 0 => {
                Err(ChangeError::Version(version))
            }
            VoterChange::Add { voter, .. } => {
                if voters.get(voter.key.id).is_some() {
                    return Err(ChangeError::Duplicate(voter.key.id));
                }
                check_supports(&voter, version)?;
                if !is_caught_up(replica, followers, voter.key) {
                    return Err(ChangeError::NotCaughtUp(voter.key));
                }
                Ok(Applied::Written(append_voters(replica, voters.with(voter))))
            }
            VoterChange::Remove(key) => {
                let voter = voters.get(key.id).filter(|voter| voter.key == key);
                if voter.is_none() {
                    return Err(ChangeError::NotFound(key));
                }
                if voters.len() == 1 {
                    return Err(ChangeError::LastVoter);
                }
                Ok(Applied::Written(append_voters(
                    replica,
                    voters.without(key.id),
                )))
            }
        }
    }

    /// Upgrades `kraft.version`, which moves the voter set into the log.
    fn upgrade(&self, replica: &mut Replica, target: i16) -> Result<Applied, ChangeError> {
        let version = replica.quorum().kraft_version;
        if target == version {
            return Ok(Applied::Done);
        }
        if target < version {
            return Err(ChangeError::Downgrade);
        }
        for voter in self.reported.iter() {
            check_supports(voter, target)?;
            if voter.key.directory == DirectoryId::NONE {
                return Err(ChangeError::Unsupported(voter.key.id));
            }
        }
        let voters = Arc::clone(&self.reported);
        let records = [
            ControlRecord::KraftVersion(target),
            ControlRecord::Voters(voters),
        ];
        Ok(Applied::Written(replica.append_control(&records)))
    }

    /// Completes the pending change if it is committed or has timed out.
    pub(crate) fn complete_pending(&mut self, replica: &mut Replica, high_watermark: Option<i64>) {
        let is_committed = |pending: &Pending| high_watermark.is_some_and(|hw| hw >= pending.end);
        let finished = self
            .pending
            .take_if(|pending| is_committed(pending) || replica.now >= pending.deadline);
        if let Some(pending) = finished {
            let result = if is_committed(&pending) {
                Ok(())
            } else {
                Err(ChangeError::TimedOut)
            };
            pending.respond(replica, result);
        }
    }

    /// Fails the pending change when this leader steps down. The next leader decides whether it takes effect.
    pub(crate) fn fail_pending(&mut self, replica: &mut Replica) {
        if let Some(pending) = self.pending.take() {
            pending.respond(replica, Err(ChangeError::NotLeader));
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        self.pending.as_ref().map(|pending| pending.deadline)
    }
}

impl Pending {
    fn respond(self, replica: &mut Replica, result: Result<(), ChangeError>) {
        if let Some(context) = self.context {
            replica
                .output
                .changes
                .push(ChangeResult { context, result });
        }
    }
}

fn append_voters(replica: &mut Replica, voters: VoterSet) -> i64 {
    replica.append_control(&[ControlRecord::Voters(Arc::new(voters))])
}

fn check_supports(voter: &Voter, version: i16) -> Result<(), ChangeError> {
    let (min, max) = voter.kraft_versions;
    if (min..=max).contains(&version) {
        Ok(())
    } else {
        Err(ChangeError::Unsupported(voter.key.id))
    }
}

fn is_caught_up(replica: &Replica, followers: &Followers, key: ReplicaKey) -> bool {
    let follower = followers.replicas.get(&key);
    follower.is_some_and(|follower| {
        let fetch_age = replica.now.saturating_sub(follower.fetched_at);
        follower.caught_up_at.is_some() && fetch_age < LAST_FETCH_AGE_MAX
    })
}
