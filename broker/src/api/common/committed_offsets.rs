//! What the requests that commit or delete a group's offsets have in common: partitions that do not exist are rejected
//! first, and the coordinator's results for the others are filled in afterwards. Pure.

use coordinator::group::offset_commit::OffsetToCommit;
use metadata::image::TopicImage;
use protocol::error_code::ErrorCode;

/// One partition of an `OffsetCommit` or `TxnOffsetCommit` request.
pub(crate) struct RequestedCommit {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) metadata: Option<String>,
}

/// Adds the offsets of a topic's existing partitions to `offsets`, and returns a response for every partition.
/// Returns `None` for an existing topic without partitions in the request, which is left out of the response.
pub(crate) fn collect_offsets<P>(
    topic: Result<&TopicImage, ErrorCode>,
    requested: impl ExactSizeIterator<Item = RequestedCommit>,
    offsets: &mut Vec<OffsetToCommit>,
    partition_response: impl Fn(i32, ErrorCode) -> P,
) -> Option<Vec<P>> {
    if topic.is_ok() && requested.len() == 0 {
        return None;
    }
    let mut responses = Vec::with_capacity(requested.len());
    for commit in requested {
        let partition = commit.partition;
        let error = match topic {
            Err(error) => error,
            Ok(topic) if topic.partition(partition).is_none() => ErrorCode::UnknownTopicOrPartition,
            Ok(topic) => {
                offsets.push(OffsetToCommit {
                    topic: topic.name.clone(),
                    topic_id: topic.id,
                    partition,
                    offset: commit.offset,
                    leader_epoch: commit.leader_epoch,
                    metadata: commit.metadata,
                });
                ErrorCode::None
            }
        };
        responses.push(partition_response(partition, error));
    }
    Some(responses)
}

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
