//! Validates offset commits and offset fetches for a streams group. Pure.

use std::collections::BTreeSet;

use protocol::error_code::ErrorCode;

use super::StreamsGroup;
use super::layout::inputs;
use super::tasks::{self, Role};
use crate::group::common::validation::EPOCHS_FROM_VERSION;
use crate::group::offset_commit::{Committer, OffsetToCommit};

impl StreamsGroup {
    fn subtopologies_reading<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a str> {
        let all = self
            .stored
            .topology
            .iter()
            .flat_map(|topology| &topology.subtopologies);
        all.filter(move |subtopology| inputs(subtopology).any(|name| name == topic))
            .map(|subtopology| subtopology.subtopology_id.as_str())
    }

    pub(in crate::group) fn subscribes_to(&self, topic: &str) -> bool {
        !self.stored.is_empty() && self.subtopologies_reading(topic).next().is_some()
    }

    pub(in crate::group) fn input_topics(&self) -> BTreeSet<&str> {
        let topology = self.stored.topology.iter();
        let subtopologies = topology.flat_map(|topology| &topology.subtopologies);
        subtopologies.flat_map(inputs).collect()
    }

    /// A member with a stale epoch may commit only for tasks that it has owned since that epoch.
    pub(in crate::group) fn check_committer(
        &self,
        committer: &Committer,
        offsets: &[OffsetToCommit],
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let epoch = committer.generation_or_epoch;
        if committer.needs_no_membership(self.stored.is_empty(), in_transaction) {
            return Ok(());
        }
        let current = self
            .stored
            .current
            .get(&committer.member_id)
            .ok_or(ErrorCode::UnknownMemberId)?;
        if !in_transaction && committer.version < EPOCHS_FROM_VERSION {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if epoch == current.member_epoch {
            return Ok(());
        }
        let owned = tasks::owned(current);
        let is_owned = |offset: &OffsetToCommit| {
            self.subtopologies_reading(&offset.topic).any(|id| {
                owned
                    .get(&(Role::Active, (id.into(), offset.partition)))
                    .is_some_and(|since| *since <= epoch)
            })
        };
        if epoch < current.member_epoch && offsets.iter().all(is_owned) {
            Ok(())
        } else {
            Err(ErrorCode::StaleMemberEpoch)
        }
    }

    pub(in crate::group) fn check_fetcher(
        &self,
        member_id: Option<&str>,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        match member_id.and_then(|id| self.stored.current.get(id)) {
            None if member_id.is_none() && epoch < 0 => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
            Some(current) if current.member_epoch == epoch => Ok(()),
            Some(_) => Err(ErrorCode::StaleMemberEpoch),
        }
    }
}
