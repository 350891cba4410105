//! Verifies the transaction of a produce request with its coordinator. Shell.
//!
//! As in Kafka, this comes first and reads only the headers of the batches. So the coordinator gets one request, and no
//! converted batch waits for it.

use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::{ProduceOutcome, ProducePartition};
use protocol::records::BatchHeader;

use super::append::producer_of;
use super::validation::{TopicRules, authorize_transaction};
use super::{Produce, Progress};
use crate::partition::Admission;
use crate::txn::verification::{self, ClientCapability, TransactionalWrite};

/// The result for one partition of the request. The error is that of a transactional batch there.
pub(super) type Verified = Result<Admission, Unverified>;

#[derive(Debug, Clone, Copy)]
pub(super) enum Unverified {
    /// The coordinator was not asked.
    Refused(ErrorCode),
    Failed(ErrorCode),
}

/// For a transactional batch in a request without a transactional id.
pub(super) const NO_TRANSACTION: Verified = Err(Unverified::Refused(
    ErrorCode::TransactionalIdAuthorizationFailed,
));

impl Produce {
    pub(super) async fn verify(&self, progress: &mut Progress) {
        let request = &self.request;
        let Some(transactional_id) = &request.transactional_id else {
            return;
        };
        if authorize_transaction(&self.call, request).is_err() {
            return;
        }
        let shard = &self.call.connection.shard;
        let mut pieces = shard.long_work.pieces();
        let mut positions = Vec::with_capacity(request.partitions.len());
        let mut writes = Vec::with_capacity(request.partitions.len());
        progress.verified = vec![NO_TRANSACTION; request.partitions.len()];
        for (position, partition) in request.partitions.iter().enumerate() {
            pieces.spend(1).await;
            let header = request.records_slice(partition).map(BatchHeader::parse);
            let Some(header) = header
                .and_then(Result::ok)
                .filter(BatchHeader::is_transactional)
            else {
                continue;
            };
            match self.write_to(partition, &header).await {
                Ok(write) => {
                    positions.push(position);
                    writes.push(write);
                }
                Err(error) => progress.verified[position] = Err(Unverified::Refused(error)),
            }
        }
        if writes.is_empty() {
            return;
        }
        let client = ClientCapability::of_produce(self.call.header.api_version);
        let results = verification::verify_writes(shard, transactional_id, writes, client).await;
        for (position, result) in positions.into_iter().zip(results) {
            progress.verified[position] = result.map_err(Unverified::Failed);
        }
    }

    /// Authorizes and opens the partition.
    async fn write_to(
        &self,
        partition: &ProducePartition,
        header: &BatchHeader,
    ) -> Result<TransactionalWrite, ErrorCode> {
        let shard = &self.call.connection.shard;
        let write = {
            let image = shard.image();
            let topic = TopicRules::resolve(&self.call, &image, self.request.topic_of(partition))?;
            topic.check_partition(shard, partition.index, self.request.acks)?;
            TransactionalWrite {
                id: PartitionId::new(topic.image.id, partition.index),
                topic: topic.image.name.as_ref().into(),
                producer: producer_of(header),
            }
        };
        shard.ensure_open(write.id).await?;
        Ok(write)
    }
}

impl Unverified {
    /// The error code of a failed verification alone would mislead.
    pub(super) fn outcome(self) -> ProduceOutcome {
        let (Self::Refused(error) | Self::Failed(error)) = self;
        let message = match self {
            Self::Failed(ErrorCode::InvalidTxnState) => {
                Some("Partition was not added to the transaction")
            }
            Self::Failed(ErrorCode::NotEnoughReplicas) => {
                Some("Unable to verify the partition has been added to the transaction.")
            }
            Self::Refused(_) | Self::Failed(_) => None,
        };
        ProduceOutcome::failed(error, message.map(str::to_owned))
    }
}
