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
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::TopicPartitionsInfo;
use protocol::messages::coordinator::share_group_state_partition_metadata_value::TopicInfo;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use super::{Partitions, ShareGroup, ShareRecord, States, partition_ids};
use crate::group::common::lists::by_key;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::common::validation::require;
use crate::group::operation::OperationContext;
use crate::share::state::{NO_OFFSET, Operation};

/// Operations for the share coordinators. [`ShareGroup::end_change`] must follow unless it is
/// empty.
pub type StateOperations = Vec<(PartitionId, Operation)>;

/// The group's state partition metadata, restricted to existing topics.
struct StateMetadata {
    initializing: Partitions,
    initialized: Partitions,
    deleting: BTreeSet<Uuid>,
}

impl StateMetadata {
    fn has_topic(&self, topic_id: Uuid) -> bool {
        let of_topic = |set: &Partitions| {
            set.range(PartitionId::new(topic_id, 0)..=PartitionId::new(topic_id, i32::MAX))
                .next()
                .is_some()
        };
        of_topic(&self.initialized) || of_topic(&self.initializing)
    }

    /// Returns the start offset for a partition that has no state yet.
    fn start_offset(&self, id: PartitionId) -> i64 {
        let was_added = self.has_topic(id.topic_id) && !self.initializing.contains(&id);
        if was_added { 0 } else { NO_OFFSET }
    }
}

impl ShareGroup {
    fn metadata(&self, image: &ClusterImage) -> StateMetadata {
        let exists = |topic| image.topic_by_id(topic).is_some();
        let set = |list: &[TopicPartitionsInfo]| {
            list.iter()
                .filter(|topic| exists(topic.topic_id))
                .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
                .collect()
        };
        let none = States::default();
        let states = self.stored.states.as_ref().unwrap_or(&none);
        StateMetadata {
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
        self.metadata(image).initialized
    }

    /// Records the metadata and bumps the group epoch, so that a later change fences one still in
    /// flight.
    fn record(
        &mut self,
        context: &mut OperationContext<'_>,
        metadata: StateMetadata,
    ) -> Result<(), ApiError> {
        let name = |id| {
            context
                .image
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
            initializing_topics: list(metadata.initializing),
            initialized_topics: list(metadata.initialized),
            deleting_topics: metadata
                .deleting
                .into_iter()
                .map(|topic_id| TopicInfo {
                    topic_id,
                    topic_name: name(topic_id),
                })
                .collect(),
        }));
        context.check_fits(&record.encode(context.group_id))?;
        self.bump_epoch(context, Cause::of_group(Reason::ShareStateChanged));
        self.stored.write(context, record);
        Ok(())
    }

    pub(super) fn is_busy(&self, context: &OperationContext<'_>) -> bool {
        context.now.monotonic < self.busy_until
    }

    fn begin(
        &mut self,
        context: &mut OperationContext<'_>,
        metadata: StateMetadata,
        change: StateOperations,
    ) -> Result<StateOperations, ApiError> {
        if !change.is_empty() {
            self.record(context, metadata)?;
            self.busy_until = context.now.monotonic + context.settings.share.initialize_retry;
        }
        Ok(change)
    }

    fn initialize(
        &mut self,
        context: &mut OperationContext<'_>,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<StateOperations, ApiError> {
        let mut metadata = self.metadata(context.image);
        let state_epoch = self.stored.group_epoch() + 1;
        for (PartitionId { topic_id, .. }, _) in &starts {
            if !metadata.has_topic(*topic_id)
                && let Some(topic) = context.image.topic_by_id(*topic_id)
            {
                metadata.deleting.remove(topic_id);
                metadata.initializing.extend(all_partitions(topic));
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
        self.begin(context, metadata, change.collect())
    }

    /// Handles subscribed topics that were created, deleted or expanded.
    pub(super) fn refresh_topics(
        &mut self,
        context: &mut OperationContext<'_>,
    ) -> Result<StateOperations, ApiError> {
        let position = (context.image.applied.offset, self.stored.group_epoch());
        if self.is_busy(context) || self.complete_at == Some(position) {
            return Ok(StateOperations::new());
        }
        let metadata = self.metadata(context.image);
        let subscribed: Vec<_> = self
            .topic_names()
            .into_iter()
            .filter_map(|name| context.image.topic(name))
            .flat_map(|topic| all_partitions(topic))
            .collect();
        let missing: Vec<_> = subscribed
            .iter()
            .copied()
            .filter(|id| !metadata.initialized.contains(id))
            .map(|id| (id, metadata.start_offset(id)))
            .collect();
        if !missing.is_empty() {
            return self.initialize(context, missing);
        }
        let recorded_hash = self.stored.epoch.as_ref().map(|epoch| epoch.metadata_hash);
        if recorded_hash != Some(self.metadata_hash(context.image)) {
            self.bump_epoch(context, Cause::of_group(Reason::TopicsChanged));
        } else if self.needs_assignment(&subscribed) {
            self.bump_epoch(context, Cause::of_group(Reason::ShareStateChanged));
        }
        self.complete_at = Some((context.image.applied.offset, self.stored.group_epoch()));
        Ok(StateOperations::new())
    }

    /// Whether the latest assignment lacks one of these partitions. An Apache Kafka coordinator leaves
    /// that behind, because it records an initialization without bumping the group epoch.
    fn needs_assignment(&self, partitions: &[PartitionId]) -> bool {
        if self.stored.assignment_epoch() < self.stored.group_epoch() {
            return false;
        }
        let targets = self.stored.targets.values();
        let assigned: Partitions = targets
            .flat_map(|target| &target.topic_partitions)
            .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
            .collect();
        partitions.iter().any(|id| !assigned.contains(id))
    }

    fn check_idle(&self, context: &OperationContext<'_>) -> Result<(), ApiError> {
        require(
            self.stored.is_empty(),
            ErrorCode::NonEmptyGroup,
            ErrorCode::NonEmptyGroup.message(),
        )?;
        require(
            !self.is_busy(context),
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
        context: &mut OperationContext<'_>,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<StateOperations, ApiError> {
        self.check_idle(context)?;
        self.initialize(context, starts)
    }

    /// Starts deleting the share state of the selected topics.
    ///
    /// # Errors
    /// As [`Self::begin_reset`].
    pub fn begin_deletion(
        &mut self,
        context: &mut OperationContext<'_>,
        is_selected: impl Fn(&Uuid) -> bool,
    ) -> Result<StateOperations, ApiError> {
        self.check_idle(context)?;
        let mut metadata = self.metadata(context.image);
        for set in [&mut metadata.initializing, &mut metadata.initialized] {
            metadata
                .deleting
                .extend(set.iter().map(|id| id.topic_id).filter(&is_selected));
            set.retain(|id| !is_selected(&id.topic_id));
        }
        let topics = metadata
            .deleting
            .iter()
            .filter(|topic_id| is_selected(topic_id))
            .filter_map(|id| context.image.topic_by_id(*id));
        let change = topics
            .flat_map(|topic| all_partitions(topic))
            .map(|id| (id, Operation::Delete))
            .collect();
        self.begin(context, metadata, change)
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
        context: &mut OperationContext<'_>,
        change: &StateOperations,
        has_failed: impl Fn(&PartitionId) -> bool,
    ) -> Result<(), ApiError> {
        let mut metadata = self.metadata(context.image);
        let unfinished: BTreeSet<Uuid> = change
            .iter()
            .filter(|(id, _)| has_failed(id))
            .map(|(id, _)| id.topic_id)
            .collect();
        for (id, operation) in change.iter().filter(|(id, _)| !has_failed(id)) {
            if *operation != Operation::Delete {
                // The topic's state may have been deleted in the meantime.
                if metadata.has_topic(id.topic_id) {
                    metadata.initializing.remove(id);
                    metadata.initialized.insert(*id);
                }
            } else if !unfinished.contains(&id.topic_id) {
                metadata.deleting.remove(&id.topic_id);
            }
        }
        if !unfinished.is_empty() {
            tracing::warn!(
                group = context.group_id,
                "failed to update share group state; check that __share_group_state is available"
            );
        }
        self.busy_until = Duration::ZERO;
        self.record(context, metadata)
    }

    /// Whether the group can be deleted without leaving share state behind.
    pub fn has_no_states(&self, image: &ClusterImage) -> bool {
        let metadata = self.metadata(image);
        metadata.initializing.is_empty()
            && metadata.initialized.is_empty()
            && metadata.deleting.is_empty()
    }
}

fn all_partitions(topic: &TopicImage) -> impl Iterator<Item = PartitionId> {
    (0..topic.partition_count()).map(|index| PartitionId::new(topic.id, index))
}
