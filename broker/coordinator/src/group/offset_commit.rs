//! Validates and records offset commits: `OffsetCommit`, and the group's side of `TxnOffsetCommit`.
//! Pure.

use std::sync::Arc;

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::{OffsetCommitKey, OffsetCommitValue};
use protocol::types::Uuid;

use crate::group::record::GroupRecord;
use crate::group::{GroupDecision, Groups, Kind};
use crate::machine::{Now, OUT_OF_MEMORY, Transaction};

/// The first version of `TxnOffsetCommit` that identifies topics by id. It is also the first that
/// returns `GROUP_ID_NOT_FOUND` and `STALE_MEMBER_EPOCH` (KIP-1319).
pub const TXN_TOPIC_IDS_FROM_VERSION: i16 = 6;
/// The first version of `OffsetCommit` that identifies topics by id.
pub const TOPIC_IDS_FROM_VERSION: i16 = 10;
/// The first version that returns `GROUP_ID_NOT_FOUND` for an unknown group.
const GROUP_ID_NOT_FOUND_FROM_VERSION: i16 = 9;

/// The client that commits: a member with a generation or a member epoch, or a non-member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committer {
    pub group_id: String,
    pub member_id: String,
    pub group_instance_id: Option<String>,
    /// -1 for clients that are not members.
    pub generation_or_epoch: i32,
    /// The request version.
    pub version: i16,
}

impl Committer {
    /// Whether a non-member may commit: a tool while the group is empty, or a transactional
    /// producer without group metadata.
    pub(super) fn needs_no_membership(&self, is_empty: bool, in_transaction: bool) -> bool {
        let is_anonymous = self.member_id.is_empty() && self.group_instance_id.is_none();
        (self.generation_or_epoch < 0 && is_empty)
            || (in_transaction && self.generation_or_epoch == -1 && is_anonymous)
    }

    /// Returns the error for an offset whose topic does not exist.
    fn unknown_topic(&self, in_transaction: bool) -> ErrorCode {
        let ids_from_version = if in_transaction {
            TXN_TOPIC_IDS_FROM_VERSION
        } else {
            TOPIC_IDS_FROM_VERSION
        };
        if self.version >= ids_from_version {
            ErrorCode::UnknownTopicId
        } else {
            ErrorCode::UnknownTopicOrPartition
        }
    }

    /// Returns the error as this version of `TxnOffsetCommit` reports it.
    fn transactional_error(&self, error: ErrorCode) -> ErrorCode {
        let is_new = matches!(
            error,
            ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch
        );
        if is_new && self.version < TXN_TOPIC_IDS_FROM_VERSION {
            ErrorCode::IllegalGeneration
        } else {
            error
        }
    }
}

/// An offset to commit for an existing partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetToCommit {
    pub topic: Arc<str>,
    pub topic_id: Uuid,
    pub partition: i32,
    pub offset: i64,
    pub leader_epoch: i32,
    pub metadata: Option<String>,
}

/// The result for each offset in request order, or one error for all of them.
pub type CommitResult = Result<Vec<ErrorCode>, ErrorCode>;

impl Groups {
    /// Commits offsets outside a transaction. `retention_ms` is -1 unless the client overrides the
    /// retention.
    pub fn commit(
        &mut self,
        committer: &Committer,
        retention_ms: i64,
        offsets: Vec<OffsetToCommit>,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<CommitResult> {
        if let Err(error) = self.check_committer(committer, &offsets, false) {
            return GroupDecision::only(Err(error));
        }
        drop(self.classic(&committer.group_id, now, |group, context| {
            group.on_offset_commit(&committer.member_id, context);
        }));
        let expire_ms = match retention_ms {
            -1 => -1,
            retention_ms => now.wall_ms.saturating_add(retention_ms),
        };
        let times = (now.wall_ms, expire_ms);
        let mut decision = self.records_of(committer, false, offsets, times, image);
        decision.is_divisible = true;
        decision
    }

    /// Commits offsets in a transaction. They are pending until its marker is written.
    ///
    /// The caller must have the transaction coordinator validate the producer id and epoch, and
    /// ensure that the partition of `__consumer_offsets` is part of the transaction.
    pub fn commit_in_transaction(
        &mut self,
        committer: &Committer,
        transaction: Transaction,
        offsets: Vec<OffsetToCommit>,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<CommitResult> {
        if let Err(error) = self.check_committer(committer, &offsets, true) {
            return GroupDecision::only(Err(committer.transactional_error(error)));
        }
        let times = (now.wall_ms, -1);
        let mut decision = self.records_of(committer, true, offsets, times, image);
        decision.transaction = Some(transaction);
        // The transaction's marker makes the records atomic even across batches.
        decision.is_divisible = true;
        decision
    }

    /// Validates that the client may commit all these offsets.
    fn check_committer(
        &self,
        committer: &Committer,
        offsets: &[OffsetToCommit],
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let is_member = committer.generation_or_epoch >= 0;
        match self.get(&committer.group_id).map(|group| &group.kind) {
            Some(Kind::Classic(group)) => group.check_committer(committer, in_transaction),
            Some(Kind::Consumer(group)) => {
                group.check_committer(committer, offsets, in_transaction)
            }
            Some(Kind::Streams(group)) => group.check_committer(committer, offsets, in_transaction),
            Some(Kind::Share(_)) => Err(ErrorCode::GroupIdNotFound),
            // A client without group management may create a group by committing.
            None if !is_member && self.groups.len() >= self.settings.groups_max => {
                Err(ErrorCode::GroupMaxSizeReached)
            }
            None if !is_member => Ok(()),
            None if in_transaction || committer.version >= GROUP_ID_NOT_FOUND_FROM_VERSION => {
                Err(ErrorCode::GroupIdNotFound)
            }
            None => Err(ErrorCode::IllegalGeneration),
        }
    }

    fn records_of(
        &self,
        committer: &Committer,
        in_transaction: bool,
        offsets: Vec<OffsetToCommit>,
        (commit_ms, expire_ms): (i64, i64),
        image: &ClusterImage,
    ) -> GroupDecision<CommitResult> {
        let mut known = None;
        let mut outcomes = Vec::with_capacity(offsets.len());
        let mut records = Vec::with_capacity(offsets.len());
        for offset in offsets {
            // The topic may have been deleted since the request arrived.
            if known != Some(offset.topic_id) && image.topic_by_id(offset.topic_id).is_none() {
                outcomes.push(committer.unknown_topic(in_transaction));
                continue;
            }
            known = Some(offset.topic_id);
            let metadata = offset.metadata.unwrap_or_default();
            // Kafka limits the Java string length, which counts UTF-16 code units.
            if metadata.encode_utf16().count() > self.settings.offset_metadata_length_max {
                outcomes.push(ErrorCode::OffsetMetadataTooLarge);
                continue;
            }
            let partition = (&*offset.topic, offset.partition);
            if self.refuses_offset(&committer.group_id, partition, &metadata) {
                outcomes.push(OUT_OF_MEMORY);
                continue;
            }
            outcomes.push(ErrorCode::None);
            records.push(GroupRecord::OffsetCommit {
                key: OffsetCommitKey {
                    group: committer.group_id.clone(),
                    topic: offset.topic.as_ref().to_owned(),
                    partition: offset.partition,
                },
                value: Some(OffsetCommitValue {
                    offset: offset.offset,
                    leader_epoch: offset.leader_epoch,
                    metadata,
                    commit_timestamp: commit_ms,
                    expire_timestamp: expire_ms,
                    topic_id: offset.topic_id,
                }),
            });
        }
        GroupDecision::with(records, Ok(outcomes))
    }
}
