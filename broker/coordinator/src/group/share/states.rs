//! Tracks which partitions have share state for the group, and initializes and deletes it.
//!
//! A change is recorded, then executed by the share coordinators, then recorded as complete. After
//! any interruption the group therefore knows every state that may exist. Only partitions whose
//! state is known to exist are assigned.
//!
//! All partitions that a topic has when the group first uses it are recorded as initializing, and
//! start where `share.auto.offset.reset` says. Any other partition was added later and starts at
//! offset 0, so that no record is skipped. It is recorded only once its state exists, so a retry
//! still recognizes it; a deletion covers it with its topic.
//!
//! Pure but for the warning that it logs when a change has failed.

use std::collections::BTreeSet;
use std::time::Duration;

use metadata::image::{ClusterImage, TopicImage};
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::share_group_state_partition_metadata_value::{
    TopicInfo, TopicPartitionsInfo,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::{Partitions, ShareGroup, ShareRecord, States, each_of};
use crate::group::common::error::Refusal;
use crate::group::common::lists::by_key;
use crate::group::common::validation::require;
use crate::group::turn::Turn;
use crate::share::state::{NO_OFFSET, Operation};

/// Operations for the share coordinators. [`ShareGroup::end_change`] must follow unless it is
/// empty.
pub type Change = Vec<(PartitionId, Operation)>;

/// The group's state partition metadata, restricted to existing topics.
struct Known {
    initializing: Partitions,
    initialized: Partitions,
    deleting: BTreeSet<Uuid>,
}

impl Known {
    fn has_topic(&self, topic_id: Uuid) -> bool {
        let of_topic = |set: &Partitions| {
            set.range((topic_id, 0)..=(topic_id, i32::MAX))
                .next()
                .is_some()
        };
        of_topic(&self.initialized) || of_topic(&self.initializing)
    }

    /// Returns the start offset for a partition that has no state yet.
    fn start_offset(&self, id: PartitionId) -> i64 {
        let was_added = self.has_topic(id.0) && !self.initializing.contains(&id);
        if was_added { 0 } else { NO_OFFSET }
    }
}

impl ShareGroup {
    fn known(&self, image: &ClusterImage) -> Known {
        let exists = |topic| image.topic_by_id(topic).is_some();
        let set = |list: &[TopicPartitionsInfo]| {
            list.iter()
                .filter(|topic| exists(topic.topic_id))
                .flat_map(|topic| each_of(topic.topic_id, &topic.partitions))
                .collect()
        };
        let none = States::default();
        let states = self.stored.states.as_ref().unwrap_or(&none);
        Known {
            initializing: set(&states.initializing_topics),
            initialized: set(&states.initialized_topics),
            deleting: states
                .deleting_topics
                .iter()
                .map(|topic| topic.topic_id)
                .filter(|topic_id| exists(*topic_id))
                .collect(),
        }
    }

    pub fn initialized(&self, image: &ClusterImage) -> Partitions {
        self.known(image).initialized
    }

    /// Records the metadata and bumps the group epoch, so that a later change fences one still in
    /// flight.
    fn record(&mut self, turn: &mut Turn<'_>, known: Known) -> Result<(), Refusal> {
        let name = |id| {
            turn.image
                .topic_by_id(id)
                .map(|topic| topic.name.to_string())
                .unwrap_or_default()
        };
        let list = |set: Partitions| {
            by_key(set, |topic_id, partitions| TopicPartitionsInfo {
                topic_id,
                topic_name: name(topic_id),
                partitions,
            })
        };
        let record = ShareRecord::States(Some(States {
            initializing_topics: list(known.initializing),
            initialized_topics: list(known.initialized),
            deleting_topics: known
                .deleting
                .into_iter()
                .map(|topic_id| TopicInfo {
                    topic_id,
                    topic_name: name(topic_id),
                })
                .collect(),
        }));
        turn.check_fits(&record.encode(turn.group_id))?;
        self.bump_epoch(turn);
        self.stored.write(turn, record);
        Ok(())
    }

    pub(super) fn is_busy(&self, turn: &Turn<'_>) -> bool {
        turn.now.monotonic < self.busy_until
    }

    fn begin(
        &mut self,
        turn: &mut Turn<'_>,
        known: Known,
        change: Change,
    ) -> Result<Change, Refusal> {
        if !change.is_empty() {
            self.record(turn, known)?;
            self.busy_until = turn.now.monotonic + turn.settings.share.initialize_retry;
        }
        Ok(change)
    }

    fn initialize(
        &mut self,
        turn: &mut Turn<'_>,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<Change, Refusal> {
        let (mut known, state_epoch) = (self.known(turn.image), self.stored.group_epoch() + 1);
        for ((topic_id, _), _) in &starts {
            if !known.has_topic(*topic_id)
                && let Some(topic) = turn.image.topic_by_id(*topic_id)
            {
                known.deleting.remove(topic_id);
                known.initializing.extend(all_of(topic));
            }
        }
        let change = starts.into_iter().map(|(id, start_offset)| {
            (
                id,
                Operation::Initialize {
                    state_epoch,
                    start_offset,
                },
            )
        });
        self.begin(turn, known, change.collect())
    }

    /// Handles subscribed topics that were created, deleted or expanded.
    pub(super) fn follow_topics(&mut self, turn: &mut Turn<'_>) -> Result<Change, Refusal> {
        if self.is_busy(turn)
            || self.complete_at == Some((turn.image.applied.offset, self.stored.group_epoch()))
        {
            return Ok(Change::new());
        }
        let known = self.known(turn.image);
        let subscribed = self
            .topic_names()
            .into_iter()
            .filter_map(|name| turn.image.topic(name))
            .flat_map(|topic| all_of(topic));
        let missing: Vec<_> = subscribed
            .filter(|id| !known.initialized.contains(id))
            .map(|id| (id, known.start_offset(id)))
            .collect();
        if !missing.is_empty() {
            return self.initialize(turn, missing);
        }
        if self.stored.epoch.as_ref().map(|epoch| epoch.metadata_hash)
            != Some(self.metadata_hash(turn.image))
        {
            self.bump_epoch(turn);
        }
        self.complete_at = Some((turn.image.applied.offset, self.stored.group_epoch()));
        Ok(Change::new())
    }

    fn check_idle(&self, turn: &Turn<'_>) -> Result<(), Refusal> {
        require(
            self.stored.is_empty(),
            ErrorCode::NonEmptyGroup,
            ErrorCode::NonEmptyGroup.message(),
        )?;
        require(
            !self.is_busy(turn),
            ErrorCode::CoordinatorLoadInProgress,
            "Another change of the group's offsets is in progress.",
        )
    }

    /// Starts resetting the start offsets of partitions.
    ///
    /// # Errors
    /// The group has members, or another change is in progress.
    pub fn begin_reset(
        &mut self,
        turn: &mut Turn<'_>,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<Change, Refusal> {
        self.check_idle(turn)?;
        self.initialize(turn, starts)
    }

    /// Starts deleting the share state of the selected topics.
    ///
    /// # Errors
    /// As [`Self::begin_reset`].
    pub fn begin_deletion(
        &mut self,
        turn: &mut Turn<'_>,
        is_selected: impl Fn(&Uuid) -> bool,
    ) -> Result<Change, Refusal> {
        self.check_idle(turn)?;
        let mut known = self.known(turn.image);
        for set in [&mut known.initializing, &mut known.initialized] {
            known
                .deleting
                .extend(set.iter().map(|id| id.0).filter(&is_selected));
            set.retain(|id| !is_selected(&id.0));
        }
        let topics = known
            .deleting
            .iter()
            .filter(|topic_id| is_selected(topic_id))
            .filter_map(|id| turn.image.topic_by_id(*id));
        let change = topics
            .flat_map(|topic| all_of(topic))
            .map(|id| (id, Operation::Delete))
            .collect();
        self.begin(turn, known, change)
    }

    /// Cancels a started change whose record was not committed in time. The next request may
    /// restart it.
    pub fn cancel_change(&mut self) {
        self.busy_until = Duration::ZERO;
    }

    /// Records the outcome of a change. Failed operations remain recorded as started, and the next
    /// request that needs them retries them.
    ///
    /// # Errors
    /// The record would exceed the maximum batch size.
    pub fn end_change(
        &mut self,
        turn: &mut Turn<'_>,
        change: &Change,
        has_failed: impl Fn(&PartitionId) -> bool,
    ) -> Result<(), Refusal> {
        let mut known = self.known(turn.image);
        let unfinished: BTreeSet<Uuid> = change
            .iter()
            .filter(|(id, _)| has_failed(id))
            .map(|(id, _)| id.0)
            .collect();
        for (id, operation) in change.iter().filter(|(id, _)| !has_failed(id)) {
            if *operation != Operation::Delete {
                // The topic's state may have been deleted in the meantime.
                if known.has_topic(id.0) {
                    known.initializing.remove(id);
                    known.initialized.insert(*id);
                }
            } else if !unfinished.contains(&id.0) {
                known.deleting.remove(&id.0);
            }
        }
        if !unfinished.is_empty() {
            tracing::warn!(
                group = turn.group_id,
                "failed to update share group state; check that __share_group_state is available"
            );
        }
        self.busy_until = Duration::ZERO;
        self.record(turn, known)
    }

    /// Whether the group can be deleted without leaving share state behind.
    pub fn has_no_states(&self, image: &ClusterImage) -> bool {
        let known = self.known(image);
        known.initializing.is_empty() && known.initialized.is_empty() && known.deleting.is_empty()
    }
}

fn all_of(topic: &TopicImage) -> impl Iterator<Item = PartitionId> {
    (0..topic.partition_count()).map(|index| (topic.id, index))
}
