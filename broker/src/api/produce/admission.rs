//! Opens the partitions of a produce request, and verifies its transactions. Shell.

use std::collections::BTreeSet;
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::ProduceOutcome;

use super::{Produce, Progress};
use crate::api::Call;
use crate::txn::verification::{self, ClientCapability, TransactionalWrite};

impl Produce {
    /// Removes the batches that may not be appended, and sets their errors.
    pub(super) async fn admit(&mut self, progress: &mut Progress) {
        let shard = &self.call.connection.shard;
        let mut pieces = shard.long_work.pieces();
        let mut rejected = BTreeSet::new();
        let (mut writes, mut transactional) = (Vec::new(), Vec::new());
        for append in &mut progress.appends {
            pieces.spend(1).await;
            if let Err(error) = shard.ensure_open(append.id).await {
                self.outcomes[append.position].error_code = error;
                rejected.insert(append.position);
            } else if append.is_transactional() {
                writes.push(TransactionalWrite {
                    id: append.id,
                    topic: topic_name(&self.call, append.id),
                    producer: append.producer(),
                });
                transactional.push(append);
            }
        }
        let admissions = match &self.request.transactional_id {
            Some(id) if !writes.is_empty() => {
                let client = ClientCapability::of_produce(self.call.header.api_version);
                verification::verify_writes(shard, id, writes, client).await
            }
            Some(_) | None => {
                vec![Err(ErrorCode::TransactionalIdAuthorizationFailed); writes.len()]
            }
        };
        for (append, admission) in transactional.into_iter().zip(admissions) {
            match admission {
                Ok(admission) => append.admission = admission,
                Err(error) => {
                    self.outcomes[append.position] = unverified(error);
                    rejected.insert(append.position);
                }
            }
        }
        progress
            .appends
            .retain(|append| !rejected.contains(&append.position));
        progress.needs_admission = false;
    }
}

/// The outcome of a batch whose transaction could not be verified. The error code alone would mislead.
fn unverified(error: ErrorCode) -> ProduceOutcome {
    let message = if error == ErrorCode::InvalidTxnState {
        Some("Partition was not added to the transaction")
    } else if error == ErrorCode::NotEnoughReplicas {
        Some("Unable to verify the partition has been added to the transaction.")
    } else {
        None
    };
    ProduceOutcome::failed(error, message.map(str::to_owned))
}

fn topic_name(call: &Call, PartitionId { topic_id, .. }: PartitionId) -> Rc<str> {
    let image = call.connection.shard.image();
    let topic = image.topic_by_id(topic_id);
    topic.map_or_else(|| "".into(), |topic| topic.name.as_ref().into())
}
