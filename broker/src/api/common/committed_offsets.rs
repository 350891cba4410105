//! What the requests that commit or delete a group's offsets have in common: partitions that do not exist are rejected
//! first, and the coordinator's results for the others are filled in afterwards. Pure.

use coordinator::group::offset_commit::{
    OffsetToCommit, TOPIC_IDS_FROM_VERSION, TXN_TOPIC_IDS_FROM_VERSION,
};
use metadata::image::TopicImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    OffsetCommitRequestTopic, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
    TxnOffsetCommitRequestTopic, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use protocol::types::Uuid;

/// A topic of an `OffsetCommit` or `TxnOffsetCommit` request.
pub(crate) trait RequestedTopic {
    /// The topic's part of the response.
    type Response;

    fn name(&self) -> &str;

    /// `None` in the versions that identify topics by name.
    fn id(&self, version: i16) -> Option<Uuid>;

    /// Adds the offsets of existing partitions to `offsets`, and responds for every partition. Returns `None` for an
    /// existing topic without partitions in the request, which is left out of the response.
    fn collect_offsets(
        self,
        known: Result<&TopicImage, ErrorCode>,
        offsets: &mut Vec<OffsetToCommit>,
    ) -> Option<Self::Response>;

    fn error_codes(response: &mut Self::Response) -> impl Iterator<Item = &mut i16>;
}

/// The types of the two APIs have the same fields.
macro_rules! requested_topic {
    ($request:ident, $response:ident, $partition:ident, $ids_from_version:ident) => {
        impl RequestedTopic for $request {
            type Response = $response;

            fn name(&self) -> &str {
                &self.name
            }

            fn id(&self, version: i16) -> Option<Uuid> {
                (version >= $ids_from_version).then_some(self.topic_id)
            }

            fn collect_offsets(
                self,
                known: Result<&TopicImage, ErrorCode>,
                offsets: &mut Vec<OffsetToCommit>,
            ) -> Option<$response> {
                if known.is_ok() && self.partitions.is_empty() {
                    return None;
                }
                let partitions = self.partitions.into_iter().map(|commit| {
                    let partition = commit.partition_index;
                    let error = match known {
                        Err(error) => error,
                        Ok(topic) if topic.partition(partition).is_none() => {
                            ErrorCode::UnknownTopicOrPartition
                        }
                        Ok(topic) => {
                            offsets.push(OffsetToCommit {
                                topic: topic.name.clone(),
                                topic_id: topic.id,
                                partition,
                                offset: commit.committed_offset,
                                leader_epoch: commit.committed_leader_epoch,
                                metadata: commit.committed_metadata,
                            });
                            ErrorCode::None
                        }
                    };
                    $partition {
                        partition_index: partition,
                        error_code: error.into(),
                    }
                });
                Some($response {
                    name: self.name,
                    topic_id: self.topic_id,
                    partitions: partitions.collect(),
                })
            }

            fn error_codes(response: &mut $response) -> impl Iterator<Item = &mut i16> {
                let partitions = response.partitions.iter_mut();
                partitions.map(|partition| &mut partition.error_code)
            }
        }
    };
}

requested_topic!(
    OffsetCommitRequestTopic,
    OffsetCommitResponseTopic,
    OffsetCommitResponsePartition,
    TOPIC_IDS_FROM_VERSION
);
requested_topic!(
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponseTopic,
    TxnOffsetCommitResponsePartition,
    TXN_TOPIC_IDS_FROM_VERSION
);

/// Fills the coordinator's results into the error codes of the partitions that have no error yet.
pub(crate) fn fill_in_results<'a>(
    error_codes: impl Iterator<Item = &'a mut i16>,
    results: &[ErrorCode],
) {
    let pending = error_codes.filter(|code| **code == ErrorCode::None.code());
    for (code, result) in pending.zip(results) {
        *code = result.code();
    }
}
