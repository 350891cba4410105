//! Decides the next step for a replica that has a fault, or whose directory is not online in the metadata. Pure.
//!
//! The directory id of the replica in the metadata is the durable state. Controllers, Apache Kafka's too, remove a replica
//! from the ISR when it is assigned to a directory that its broker has not registered, and do not elect it while it is there.
//!
//! ```text
//! Online --data fault-> Withdrawn --the leader responds, a copy fits--> Lost --set aside, copied again--> Online
//!    ^                      |
//!    +--the fault is gone---+
//! ```
//!
//! A replica whose disk is full or hangs is on `Standby` instead. It has lost nothing, so it may join the ISR, and it leads if
//! no other replica can. A corrupt follower that cannot be copied goes on following as `Corrupt`, which has the same effect on
//! elections. If it were `Online`, the controller would elect it, and it would hand over again.
//!
//! Files are set aside only in `Lost`. So a `Withdrawn` replica whose log opens is as complete as it was, also after a restart.
//! It stays `Lost` while its former copy has more records, and gets that back if the partition loses its leader,
//! or the leader cannot read them.

/// A copy is given up when its leader has failed this many reads of the next batch, a second apart.
const FAILED_READS_MAX: u32 = 5;
/// The same while a third replica is in sync, from which the leader may repair its segment.
const FAILED_READS_MAX_WITH_THIRD: u32 = 60;

/// What is wrong with a replica. A later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// Its disk is full or hangs. It goes on fetching, because the log start offset of the leader frees its space.
    Degraded,
    /// Some of its records cannot be read. It serves the others while no replica can take over.
    Corrupt,
    /// An offline repair has dropped records, or the log ends below its checkpoint.
    Incomplete,
    /// Its disk has failed. Its files may be complete.
    Failed,
    /// Its files are missing or cannot be opened.
    Unusable,
}

impl Fault {
    /// Whether replicating the partition again removes it.
    pub(super) fn needs_copy(self) -> bool {
        matches!(self, Self::Corrupt | Self::Incomplete | Self::Unusable)
    }

    pub(super) fn description(self) -> &'static str {
        match self {
            Self::Degraded => "its disk is full or hangs",
            Self::Corrupt => "it is corrupt",
            Self::Incomplete => "it lacks committed records",
            Self::Failed => "its disk has failed",
            Self::Unusable => "its files are missing or corrupt",
        }
    }
}

/// The state of the replica's directory in the metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Directory {
    Online,
    Corrupt,
    Standby,
    Withdrawn,
    /// Kafka's id for a lost directory, or the id of a disk that was replaced.
    Lost,
}

impl Directory {
    pub(super) fn is_electable(self) -> bool {
        matches!(self, Self::Online | Self::Corrupt | Self::Standby)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leader {
    None {
        allows_unclean_election: bool,
    },
    /// `has_successor`: the replica that the controller would elect has just responded.
    Local {
        has_successor: bool,
    },
    /// `is_usable`: it has just responded as the leader, and is not corrupt too.
    Remote {
        is_usable: bool,
    },
}

/// The replica's eligibility for leadership, according to the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Membership {
    InSync,
    /// An eligible leader replica, or the last known leader: it is elected without an operator once its directory is online.
    Eligible,
    Excluded,
}

/// What it costs if the replica leaves the ISR now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Absence {
    /// The ISR is above its minimum, or has all replicas, so that waiting would not help.
    Acceptable,
    /// The ISR is at its minimum, and another replica may still join it.
    StopsWrites,
}

/// What is known of the replica that this one would copy: its leader, or its successor.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Source {
    /// Both replicas are corrupt.
    pub(super) is_corrupt_too: bool,
    /// The ISR has a replica other than these two.
    pub(super) has_third_in_sync: bool,
    /// How often in a row the leader has failed to return the batch at which the last copy stopped.
    pub(super) failed_reads: u32,
}

impl Source {
    pub(super) fn is_no_better(self) -> bool {
        self.is_corrupt_too && !self.has_third_in_sync
    }

    pub(super) fn allows_copy(self) -> bool {
        !self.is_no_better() && self.failed_reads == 0
    }

    fn keeps_failing(self) -> bool {
        if self.has_third_in_sync {
            self.failed_reads >= FAILED_READS_MAX_WITH_THIRD
        } else {
            self.failed_reads >= FAILED_READS_MAX
        }
    }
}

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Facts {
    pub(super) fault: Option<Fault>,
    pub(super) directory: Directory,
    pub(super) leader: Leader,
    pub(super) membership: Membership,
    pub(super) absence: Absence,
    /// See [`Step::Volunteer`].
    pub(super) has_volunteered: bool,
    /// It follows, but cannot append.
    pub(super) delays_commits: bool,
    /// No delayed fetch of the former log can put the replica back into the ISR.
    pub(super) is_former_log_fenced: bool,
    /// The log has reached the high watermark of the former one.
    pub(super) has_passed_former_log: bool,
    /// A directory that was set aside has more records than the log.
    pub(super) is_former_copy_ahead: bool,
    pub(super) source: Source,
    /// A second copy of the replica fits on a disk.
    pub(super) has_room: bool,
}

impl Facts {
    /// False if the replica needs a copy that cannot be made.
    pub(super) fn can_copy(&self) -> bool {
        !self.fault.is_some_and(Fault::needs_copy) || (self.source.allows_copy() && self.has_room)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    /// Give up leadership and leave the ISR.
    Withdraw,
    /// Like `Withdraw`, but it remains the last choice of a clean election.
    StandBy,
    /// Go on following, and be elected only if no intact replica can accept writes.
    DeclareCorrupt,
    DeclareLost,
    SetAside,
    /// Exchange the log for the former copy.
    PutBack,
    /// Assign the replica to the directory that it is in.
    Restore,
    /// Like `Restore`, for an incomplete replica. Only an unclean election can then make it the leader.
    Volunteer,
    /// An unclean election has chosen the incomplete replica: serve it as it is.
    Accept,
    Done,
}

/// Whether a corrupt follower stays in the ISR for now. It can still store new records, and leaving would stop writes
/// to the partition.
pub(super) fn is_postponed(facts: &Facts) -> bool {
    facts.fault == Some(Fault::Corrupt)
        && facts.directory.is_electable()
        && facts.membership == Membership::InSync
        && facts.absence == Absence::StopsWrites
}

pub(super) fn next_step(facts: &Facts) -> Step {
    let is_online = facts.directory.is_electable();
    let withdraw = if is_online {
        Step::Withdraw
    } else {
        Step::Wait
    };
    let Some(fault) = facts.fault else {
        return if facts.directory == Directory::Online {
            Step::Done
        } else {
            rejoin(facts)
        };
    };
    match (fault, facts.leader) {
        (
            Fault::Degraded,
            Leader::Local {
                has_successor: true,
            },
        ) => Step::StandBy,
        (
            Fault::Corrupt,
            Leader::Local {
                has_successor: true,
            },
        ) => Step::Withdraw,
        (Fault::Degraded | Fault::Corrupt, Leader::Local { .. } | Leader::None { .. }) => {
            rejoin(facts)
        }
        // Its leader must be alive: the last follower of a dead one has to stay in the ISR.
        (Fault::Degraded, Leader::Remote { is_usable: true }) if facts.delays_commits => {
            Step::StandBy
        }
        (Fault::Degraded, Leader::Remote { .. }) if facts.directory == Directory::Withdrawn => {
            Step::StandBy
        }
        (Fault::Degraded, Leader::Remote { .. }) if facts.directory == Directory::Corrupt => {
            Step::Restore
        }
        (Fault::Degraded, Leader::Remote { .. }) => Step::Wait,
        (Fault::Incomplete, Leader::Local { .. }) if facts.has_volunteered || !is_online => {
            Step::Accept
        }
        (
            Fault::Incomplete,
            Leader::None {
                allows_unclean_election,
            },
        ) if allows_unclean_election || facts.membership == Membership::Excluded => Step::Volunteer,
        (Fault::Incomplete | Fault::Failed | Fault::Unusable, Leader::Local { .. }) => {
            Step::Withdraw
        }
        (Fault::Incomplete | Fault::Failed | Fault::Unusable, Leader::None { .. }) => withdraw,
        (Fault::Corrupt, Leader::Remote { .. }) if !facts.can_copy() => follow_as_corrupt(facts),
        (Fault::Corrupt, Leader::Remote { is_usable: false }) => Step::Wait,
        (_, Leader::Remote { .. }) if is_postponed(facts) => Step::Wait,
        (_, Leader::Remote { .. }) if is_online || facts.membership == Membership::InSync => {
            Step::Withdraw
        }
        (Fault::Failed, Leader::Remote { .. }) | (_, Leader::Remote { is_usable: false }) => {
            Step::Wait
        }
        (_, Leader::Remote { .. }) if !facts.can_copy() => Step::Wait,
        (_, Leader::Remote { .. }) if facts.directory == Directory::Lost => Step::SetAside,
        (_, Leader::Remote { .. }) => Step::DeclareLost,
    }
}

/// The next step for a corrupt follower that cannot be copied.
fn follow_as_corrupt(facts: &Facts) -> Step {
    // Apache Kafka's controller removes it from the ISR for a moment, so its leader must be alive.
    let may_leave_isr = facts.leader == Leader::Remote { is_usable: true }
        || facts.membership != Membership::InSync;
    match (facts.directory, rejoin(facts)) {
        (Directory::Corrupt, _) => Step::Wait,
        (Directory::Online | Directory::Standby, _) if !may_leave_isr => Step::Wait,
        (Directory::Online, _) | (_, Step::Restore) => Step::DeclareCorrupt,
        (_, step) => step,
    }
}

/// The next step for a replica whose log is open. One that was lost may lack committed records, so its directory stays
/// offline for as long as the controller would elect it on the basis of its former log.
fn rejoin(facts: &Facts) -> Step {
    let is_unclean_leader_allowed = match facts.leader {
        Leader::Local { .. } => true,
        Leader::None {
            allows_unclean_election,
        } => allows_unclean_election,
        Leader::Remote { .. } => false,
    };
    let is_new_log_authoritative = match facts.membership {
        Membership::InSync => facts.has_passed_former_log,
        Membership::Eligible => false,
        Membership::Excluded => facts.is_former_log_fenced && !facts.is_former_copy_ahead,
    };
    let is_copy_stuck = match facts.leader {
        Leader::None { .. } => true,
        Leader::Local { .. } => false,
        Leader::Remote { .. } => {
            facts.source.keeps_failing() && facts.membership != Membership::InSync
        }
    };
    match facts.directory {
        Directory::Corrupt | Directory::Standby | Directory::Withdrawn => Step::Restore,
        Directory::Lost if facts.is_former_copy_ahead && is_copy_stuck => Step::PutBack,
        Directory::Lost if is_unclean_leader_allowed || is_new_log_authoritative => Step::Restore,
        Directory::Lost | Directory::Online => Step::Wait,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USABLE: Leader = Leader::Remote { is_usable: true };
    const NO_LEADER: Leader = Leader::None {
        allows_unclean_election: false,
    };

    fn facts(
        fault: Option<Fault>,
        directory: Directory,
        leader: Leader,
        membership: Membership,
    ) -> Facts {
        Facts {
            fault,
            directory,
            leader,
            membership,
            absence: Absence::Acceptable,
            has_volunteered: false,
            delays_commits: false,
            is_former_log_fenced: true,
            has_passed_former_log: true,
            is_former_copy_ahead: false,
            source: Source::default(),
            has_room: true,
        }
    }

    fn all_facts() -> Vec<Facts> {
        use Fault::{Corrupt, Degraded, Failed, Incomplete, Unusable};
        let faults = [Degraded, Corrupt, Incomplete, Failed, Unusable].map(Some);
        let leaders = [false, true].map(|flag| {
            [
                Leader::None {
                    allows_unclean_election: flag,
                },
                Leader::Local {
                    has_successor: flag,
                },
                Leader::Remote { is_usable: flag },
            ]
        });
        let mut all = Vec::new();
        for fault in faults.into_iter().chain([None]) {
            for directory in [
                Directory::Online,
                Directory::Corrupt,
                Directory::Standby,
                Directory::Withdrawn,
                Directory::Lost,
            ] {
                for membership in [
                    Membership::InSync,
                    Membership::Eligible,
                    Membership::Excluded,
                ] {
                    let leaders = leaders.as_flattened().iter();
                    all.extend(leaders.map(|leader| facts(fault, directory, *leader, membership)));
                }
            }
        }
        all
    }

    #[test]
    fn files_are_set_aside_only_when_lost_is_committed_and_another_replica_leads() {
        let mut count = 0;
        for facts in all_facts()
            .iter()
            .filter(|facts| next_step(facts) == Step::SetAside)
        {
            assert_eq!((facts.directory, facts.leader), (Directory::Lost, USABLE));
            assert_ne!(facts.membership, Membership::InSync);
            assert!(![None, Some(Fault::Degraded), Some(Fault::Failed)].contains(&facts.fault));
            count += 1;
        }
        assert_eq!(count, 6);
    }

    #[test]
    fn an_eligible_replica_that_lacks_records_never_gets_its_directory_back() {
        for facts in all_facts() {
            let lacks_records = facts.directory == Directory::Lost
                || matches!(facts.fault, Some(Fault::Incomplete | Fault::Unusable));
            if lacks_records
                && facts.membership == Membership::Eligible
                && [USABLE, NO_LEADER].contains(&facts.leader)
            {
                let step = next_step(&facts);
                assert!(
                    ![Step::Restore, Step::Volunteer, Step::Accept].contains(&step),
                    "{facts:?}"
                );
            }
        }
    }

    #[test]
    fn no_copy_starts_without_room_and_a_corrupt_follower_stays_in_service() {
        for mut facts in all_facts() {
            facts.has_room = false;
            let step = next_step(&facts);
            assert!(
                ![Step::DeclareLost, Step::SetAside].contains(&step),
                "{facts:?}"
            );
            if (facts.fault, facts.leader) == (Some(Fault::Corrupt), USABLE) {
                assert_ne!(step, Step::Withdraw, "{facts:?}");
            }
        }
    }

    #[test]
    fn a_corrupt_replica_gets_its_directory_back_only_if_no_other_leads() {
        for mut facts in all_facts() {
            facts.has_room = false;
            if facts.fault == Some(Fault::Corrupt) && next_step(&facts) == Step::Restore {
                assert!(!matches!(facts.leader, Leader::Remote { .. }), "{facts:?}");
            }
        }
        let corrupt = Some(Fault::Corrupt);
        let last = facts(corrupt, Directory::Corrupt, NO_LEADER, Membership::InSync);
        assert_eq!(next_step(&last), Step::Restore);
    }

    #[test]
    fn a_corrupt_follower_of_a_silent_leader_stays_in_the_isr() {
        let silent = Leader::Remote { is_usable: false };
        let facts = facts(
            Some(Fault::Corrupt),
            Directory::Online,
            silent,
            Membership::InSync,
        );
        assert_eq!(next_step(&facts), Step::Wait);
    }

    #[test]
    fn a_full_follower_leaves_the_isr_only_if_it_delays_a_live_leader() {
        let mut facts = facts(
            Some(Fault::Degraded),
            Directory::Online,
            USABLE,
            Membership::InSync,
        );
        assert_eq!(next_step(&facts), Step::Wait);
        facts.delays_commits = true;
        assert_eq!(next_step(&facts), Step::StandBy);
        facts.leader = Leader::Remote { is_usable: false };
        assert_eq!(next_step(&facts), Step::Wait);
    }

    #[test]
    fn a_replica_on_standby_that_loses_records_is_withdrawn() {
        for fault in [Fault::Incomplete, Fault::Failed, Fault::Unusable] {
            let facts = facts(
                Some(fault),
                Directory::Standby,
                NO_LEADER,
                Membership::Eligible,
            );
            assert_eq!(next_step(&facts), Step::Withdraw);
        }
    }

    #[test]
    fn a_partial_copy_is_not_electable_and_yields_to_the_former_one() {
        let mut facts = facts(None, Directory::Lost, USABLE, Membership::Excluded);
        facts.is_former_copy_ahead = true;
        assert_eq!(next_step(&facts), Step::Wait);
        for allows_unclean_election in [false, true] {
            facts.leader = Leader::None {
                allows_unclean_election,
            };
            assert_eq!(next_step(&facts), Step::PutBack);
        }
    }

    #[test]
    fn the_former_copy_serves_until_the_leader_returns_the_next_batch() {
        let mut facts = facts(None, Directory::Lost, USABLE, Membership::Excluded);
        facts.is_former_copy_ahead = true;
        for (has_third, limit) in [
            (true, FAILED_READS_MAX_WITH_THIRD),
            (false, FAILED_READS_MAX),
        ] {
            facts.source.has_third_in_sync = has_third;
            facts.source.failed_reads = limit - 1;
            assert_eq!(next_step(&facts), Step::Wait);
            facts.source.failed_reads = limit;
            assert_eq!(next_step(&facts), Step::PutBack);
        }
        (facts.fault, facts.is_former_copy_ahead) = (Some(Fault::Corrupt), false);
        assert_eq!(next_step(&facts), Step::DeclareCorrupt);
        facts.directory = Directory::Corrupt;
        assert_eq!(next_step(&facts), Step::Wait);
        facts.source.failed_reads = 0;
        assert_eq!(next_step(&facts), Step::Withdraw);
    }

    #[test]
    fn the_last_replica_that_can_serve_goes_on_leading() {
        for fault in [Fault::Degraded, Fault::Corrupt].map(Some) {
            let alone = Leader::Local {
                has_successor: false,
            };
            let leading = facts(fault, Directory::Online, alone, Membership::InSync);
            assert_eq!(next_step(&leading), Step::Wait);
            let all_withdrew = facts(fault, Directory::Withdrawn, NO_LEADER, Membership::Eligible);
            assert_eq!(next_step(&all_withdrew), Step::Restore);
        }
    }

    #[test]
    fn a_delayed_fetch_of_the_former_log_does_not_make_the_new_one_electable() {
        for membership in [Membership::InSync, Membership::Excluded] {
            let mut facts = facts(None, Directory::Lost, USABLE, membership);
            assert_eq!(next_step(&facts), Step::Restore);
            facts.is_former_log_fenced = false;
            facts.has_passed_former_log = false;
            assert_eq!(next_step(&facts), Step::Wait);
        }
    }
}
