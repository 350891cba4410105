//! Which partitions have a state for the group, and the changes of that. Pure but for a log line.
//!
//! A change is recorded, then made by the states' coordinators, then recorded as done: whatever is interrupted, the group
//! knows every state that it may have. Only partitions whose state is known to exist are assigned.
//!
//! All partitions that a topic has when the group first uses it are recorded as initializing, and start where
//! `share.auto.offset.reset` says. Any other partition was added later and starts at offset 0, so that no record is skipped. It
//! is recorded only once its state exists, so a retry still recognizes it; a deletion covers it with its topic.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::share_group_state_partition_metadata_value::{
    TopicInfo, TopicPartitionsInfo,
};
use protocol::types::Uuid;

use super::{Partitions, ShareGroup, ShareRecord, States, each_of};
use crate::group::consumer::step::Refusal;
use crate::group::lists::by_key;
use crate::group::turn::{Turn, require};
use crate::metadata::image::{ClusterImage, TopicImage};
use crate::partition::table::PartitionId;
use crate::share::state::{NO_OFFSET, Operation};

/// What the states' coordinators are to do; [`ShareGroup::end_change`] must follow unless it is empty.
pub(crate) type Change = Vec<(PartitionId, Operation)>;

/// Of the topics that exist.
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

    /// For a partition without a state.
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
                .filter(|it| exists(it.topic_id))
                .flat_map(|it| each_of(it.topic_id, &it.partitions))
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
                .map(|it| it.topic_id)
                .filter(|it| exists(*it))
                .collect(),
        }
    }

    pub(crate) fn initialized(&self, image: &ClusterImage) -> Partitions {
        self.known(image).initialized
    }

    /// Raises the epoch too: by it a later change overrules an earlier one that is still on its way.
    fn record(&mut self, turn: &mut Turn<'_>, known: Known) -> Result<(), Refusal> {
        let name = |id| {
            turn.image
                .topic_by_id(id)
                .map(|it| it.name.to_string())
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
        self.raise_epoch(turn);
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

    /// Takes up topics that have come, gone or grown.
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
            .flat_map(|it| all_of(it));
        let missing: Vec<_> = subscribed
            .filter(|id| !known.initialized.contains(id))
            .map(|id| (id, known.start_offset(id)))
            .collect();
        if !missing.is_empty() {
            return self.initialize(turn, missing);
        }
        if self.stored.epoch.as_ref().map(|it| it.metadata_hash)
            != Some(self.metadata_hash(turn.image))
        {
            self.raise_epoch(turn);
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
            "Another change of the group's offsets is under way.",
        )
    }

    /// # Errors
    /// The group has members, or another change is under way.
    pub(crate) fn begin_reset(
        &mut self,
        turn: &mut Turn<'_>,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<Change, Refusal> {
        self.check_idle(turn)?;
        self.initialize(turn, starts)
    }

    /// # Errors
    /// As [`Self::begin_reset`].
    pub(crate) fn begin_deletion(
        &mut self,
        turn: &mut Turn<'_>,
        is_meant: impl Fn(&Uuid) -> bool,
    ) -> Result<Change, Refusal> {
        self.check_idle(turn)?;
        let mut known = self.known(turn.image);
        for set in [&mut known.initializing, &mut known.initialized] {
            known
                .deleting
                .extend(set.iter().map(|id| id.0).filter(&is_meant));
            set.retain(|id| !is_meant(&id.0));
        }
        let topics = known
            .deleting
            .iter()
            .filter(|it| is_meant(it))
            .filter_map(|id| turn.image.topic_by_id(*id));
        let change = topics
            .flat_map(|it| all_of(it))
            .map(|id| (id, Operation::Delete))
            .collect();
        self.begin(turn, known, change)
    }

    /// The change that has begun is not made, because its record was not committed in time. The next request may begin it again.
    pub(crate) fn cancel_change(&mut self) {
        self.busy_until = Duration::ZERO;
    }

    /// What has failed stays recorded as begun, and is tried again by the next who needs it.
    pub(crate) fn end_change(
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
                // the topic's states may have been deleted meanwhile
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
                "states of a share group could not be changed; is __share_group_state available?"
            );
        }
        self.busy_until = Duration::ZERO;
        self.record(turn, known)
    }

    /// Whether the group can go without leaving a state behind.
    pub(crate) fn has_no_states(&self, image: &ClusterImage) -> bool {
        let known = self.known(image);
        known.initializing.is_empty() && known.initialized.is_empty() && known.deleting.is_empty()
    }
}

fn all_of(topic: &TopicImage) -> impl Iterator<Item = PartitionId> {
    (0..topic.partition_count()).map(|index| (topic.id, index))
}
