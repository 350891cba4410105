//! Completes a prepared transaction: writes its markers until every partition has one, then records the completion. Shell.
//!
//! Before transaction version 2, all transactions of a producer have one epoch, so a partition cannot tell a late marker from
//! that of the next transaction. Three rules keep a marker from arriving after its transaction is complete:
//!
//! * One task writes the markers of a transactional id, and has one request in flight for each partition.
//! * The task begins no attempt once its coordinator is unloaded. Its markers carry the epoch in which that coordinator was
//!   loaded, so the markers of a coordinator in a later epoch fence them.
//! * Nothing fences them when the coordinator is loaded again in the same epoch, so the new task waits for the old one.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use coordinator::txn::transaction::{Topics, TransactionVersion};
use coordinator::txn::transactions::{Prepared, Transactions};
use foldhash::HashSet;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::producer_state::transactions::{Marker, TransactionEnd};

use crate::coordinator_runtime::partition_name;
use crate::coordinator_runtime::running::Running;
use crate::shard::Shard;
use crate::shard::stalls::StallKind;
use crate::txn::marker_requests::{self, MarkerError};

/// Short, because the producer and all `read_committed` consumers wait for the markers.
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// The transactional ids whose markers a task of this shard is writing.
#[derive(Debug, Default)]
pub(crate) struct PendingMarkers(RefCell<HashSet<String>>);

impl PendingMarkers {
    /// Returns false if another task has claimed the id.
    fn claim(&self, transactional_id: &str) -> bool {
        self.0.borrow_mut().insert(transactional_id.to_owned())
    }

    fn release(&self, transactional_id: &str) {
        let was_claimed = self.0.borrow_mut().remove(transactional_id);
        assert!(was_claimed, "only the task that claimed an id releases it");
    }
}

/// Writes the markers and then the completion. Returns early if the coordinator is unloaded; the
/// next coordinator resumes the transaction from the log.
pub(crate) async fn complete(
    shard: Rc<Shard>,
    running: Rc<Running<Transactions>>,
    prepared: Prepared,
) {
    let pending = &shard.transactions.pending_markers;
    while !pending.claim(&prepared.transactional_id) {
        tasks::sleep(BACKOFF_MAX).await;
        if !running.is_loaded() {
            return;
        }
    }
    write_markers(&shard, &running, &prepared).await;
    pending.release(&prepared.transactional_id);
    // A full disk rejects the write before the decision. After the decision, the runtime commits it
    // or unloads the coordinator.
    let mut is_decided = false;
    while running.is_loaded() {
        let written = running.write(&shard, |transactions, now| {
            is_decided = true;
            transactions.complete(&prepared, now)
        });
        let (Ok(()) | Err(_)) = written.await;
        if is_decided {
            return;
        }
        tasks::sleep(BACKOFF_MAX).await;
    }
}

/// Returns when every partition has its marker or is deleted, or when the coordinator is unloaded.
async fn write_markers(shard: &Rc<Shard>, running: &Running<Transactions>, prepared: &Prepared) {
    let marker = Marker {
        producer_id: prepared.producer.id,
        producer_epoch: prepared.producer.epoch,
        end: TransactionEnd {
            committed: prepared.committed,
            coordinator_epoch: running.epoch,
        },
        bumps_epoch: prepared.version == TransactionVersion::EpochBump,
    };
    let mut missing = partitions_of(&shard.image(), &prepared.topics);
    while !missing.is_empty() && running.is_loaded() {
        assert!(
            running.peek(|transactions| transactions.is_prepared(prepared)),
            "a transaction stays prepared until its markers are written"
        );
        let results = marker_requests::write(shard, marker, std::mem::take(&mut missing)).await;
        let image = shard.image();
        let mut backoff = Duration::ZERO;
        for (id, result) in results {
            match result {
                Err(error) if must_try_again(&error, exists(&image, id)) => {
                    backoff = backoff.max(marker_requests::report_stall(shard, id, &error));
                    missing.push(id);
                    continue;
                }
                Err(error) if is_fenced(&error) => tracing::warn!(
                    partition = %partition_name(&image, id),
                    transactional_id = %prepared.transactional_id,
                    %error,
                    "skipped a fenced transaction marker"
                ),
                Ok(()) | Err(_) => {}
            }
            shard.stalls.clear(StallKind::Marker, id);
        }
        if !missing.is_empty() {
            tasks::sleep(backoff.min(BACKOFF_MAX)).await;
        }
    }
    for id in missing {
        shard.stalls.clear(StallKind::Marker, id);
    }
}

/// The partitions that still exist.
fn partitions_of(image: &ClusterImage, topics: &Topics) -> Vec<PartitionId> {
    let mut ids = Vec::new();
    for (name, partitions) in topics {
        let Some(topic) = image.topic(name) else {
            continue;
        };
        let existing = partitions
            .iter()
            .filter(|index| topic.partition(**index).is_some());
        ids.extend(existing.map(|index| PartitionId::new(topic.id, *index)));
    }
    ids
}

fn exists(
    image: &ClusterImage,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
) -> bool {
    let topic = image.topic_by_id(topic);
    topic.is_some_and(|topic| topic.partition(index).is_some())
}

/// Whether a failed marker is retried. The coordinator's metadata decides whether the partition
/// exists. The leader may learn of the partition later, and without the marker it would attribute
/// the transaction's records to the next transaction.
fn must_try_again(error: &MarkerError, exists: bool) -> bool {
    exists && !is_fenced(error)
}

/// Whether a later coordinator or an operator has already ended the transaction in the partition.
fn is_fenced(error: &MarkerError) -> bool {
    matches!(
        error,
        MarkerError::Rejected(
            ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced
        )
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_is_retried_unless_fenced_or_its_partition_is_deleted() {
        for error in [
            MarkerError::Rejected(ErrorCode::UnknownTopicId),
            MarkerError::Rejected(ErrorCode::UnknownTopicOrPartition),
            MarkerError::Rejected(ErrorCode::KafkaStorageError),
            MarkerError::NoLeader,
        ] {
            assert!(must_try_again(&error, true), "{error}");
            assert!(!must_try_again(&error, false), "deleted: {error}");
        }
        let fenced = MarkerError::Rejected(ErrorCode::InvalidProducerEpoch);
        assert!(!must_try_again(&fenced, true));
    }
}
