//! Handles `OffsetFetch`, which returns a group's committed offsets. Pure.

use std::sync::Arc;

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::types::Uuid;

use crate::group::offsets::CommittedOffset;
use crate::group::{Group, Groups, Kind};

/// The offset returned for a partition without a committed offset.
const NONE: i64 = -1;

/// The client that fetches a group's offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetcher {
    pub group_id: String,
    /// The id and epoch of the requesting member. The epoch is -1 for non-members.
    pub member_id: Option<String>,
    pub member_epoch: i32,
    /// Return `UNSTABLE_OFFSET_COMMIT` for offsets that a transaction may still change.
    pub require_stable: bool,
}

/// The requested partitions of one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestedOffsets {
    pub name: Arc<str>,
    /// Set if the request has a topic id. Otherwise the name refers to the current topic.
    pub id: Option<Uuid>,
    pub partitions: Vec<i32>,
}

/// The result for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionOffsetResult {
    pub partition: i32,
    pub offset: i64,
    pub leader_epoch: i32,
    pub metadata: String,
    pub error: ErrorCode,
}

/// The results for one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicOffsetsResult {
    pub name: Arc<str>,
    /// Zero if there is no such topic.
    pub id: Uuid,
    pub offsets: Vec<PartitionOffsetResult>,
}

impl Groups {
    /// Returns the topics for which a group has offsets, so that they can be fetched in parts.
    ///
    /// # Errors
    /// The member id or the member epoch is invalid.
    pub fn topics_with_offsets(
        &self,
        fetcher: &Fetcher,
        image: &ClusterImage,
    ) -> Result<Vec<RequestedOffsets>, ErrorCode> {
        let group = self.fetched_group(fetcher)?;
        let topics = group.into_iter().flat_map(|group| group.offsets.iter());
        // Skip deleted topics, whose offsets are about to be removed.
        let exist = topics.filter(|(_, of_topic)| image.topic_by_id(of_topic.topic_id).is_some());
        let wanted = exist.map(|(name, of_topic)| RequestedOffsets {
            name: Arc::from(name.as_ref()),
            id: Some(of_topic.topic_id),
            partitions: of_topic.partitions.keys().copied().collect(),
        });
        Ok(wanted.collect())
    }

    /// Returns the committed offsets. An unknown group has none.
    ///
    /// # Errors
    /// The member id or the member epoch is invalid.
    pub fn fetch(
        &self,
        fetcher: &Fetcher,
        topics: Vec<RequestedOffsets>,
        image: &ClusterImage,
    ) -> Result<Vec<TopicOffsetsResult>, ErrorCode> {
        let group = self.fetched_group(fetcher)?;
        let offsets = group.map(|group| &group.offsets);
        let find = |wanted: RequestedOffsets| {
            let by_name = || image.topic(&wanted.name).map(|topic| topic.id);
            let id = wanted.id.or_else(by_name).unwrap_or(Uuid::ZERO);
            let of_topic = offsets.and_then(|offsets| offsets.of_topic(&wanted.name));
            let of_topic = of_topic.filter(|of_topic| of_topic.topic_id == id);
            let partitions = wanted.partitions.into_iter();
            let found = partitions.map(|partition| {
                let is_unstable = fetcher.require_stable
                    && offsets.is_some_and(|all| all.is_pending(&wanted.name, partition));
                if is_unstable {
                    return PartitionOffsetResult::none(partition, ErrorCode::UnstableOffsetCommit);
                }
                let committed = of_topic.and_then(|known| known.partitions.get(&partition));
                committed.map_or_else(
                    || PartitionOffsetResult::none(partition, ErrorCode::None),
                    |committed| PartitionOffsetResult::some(partition, committed),
                )
            });
            TopicOffsetsResult {
                offsets: found.collect(),
                name: wanted.name,
                id,
            }
        };
        Ok(topics.into_iter().map(find).collect())
    }

    fn fetched_group(&self, fetcher: &Fetcher) -> Result<Option<&Group>, ErrorCode> {
        let group = self.get(&fetcher.group_id);
        let (member_id, epoch) = (fetcher.member_id.as_deref(), fetcher.member_epoch);
        match group.map(|group| &group.kind) {
            Some(Kind::Consumer(group)) => group.check_fetcher(member_id, epoch)?,
            Some(Kind::Streams(group)) => group.check_fetcher(member_id, epoch)?,
            Some(Kind::Classic(_) | Kind::Share(_)) | None => {}
        }
        Ok(group)
    }
}

impl PartitionOffsetResult {
    fn some(partition: i32, committed: &CommittedOffset) -> Self {
        Self {
            partition,
            offset: committed.offset,
            leader_epoch: committed.leader_epoch,
            metadata: committed.metadata().to_owned(),
            error: ErrorCode::None,
        }
    }

    fn none(partition: i32, error: ErrorCode) -> Self {
        Self {
            partition,
            offset: NONE,
            leader_epoch: -1,
            metadata: String::new(),
            error,
        }
    }

    /// Whether the result has neither an offset nor an error.
    pub fn is_none(&self) -> bool {
        self.offset == NONE && self.error == ErrorCode::None
    }
}
