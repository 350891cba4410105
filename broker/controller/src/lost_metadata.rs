//! The records that a controller writes after committed metadata may have been lost, so that no id or epoch is
//! reused. Pure.
//!
//! Partition logs and clients still have the lost ids and epochs. A reused producer id makes new records look
//! like duplicates, and a reused leader epoch hides that replicas have diverged.

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use metadata::snapshot::partition_record;
use protocol::messages::metadata::{NoOpRecord, ProducerIdsRecord};

/// How many records count as lost when that is not known.
pub const LOST_RECORDS_MAX: usize = 100_000;
const PRODUCER_IDS_AHEAD: i64 = 1_000_000_000;
/// Producer ids also jump to the clock times this, so that two restores of one backup do not share them.
const PRODUCER_IDS_PER_MS: i64 = 1_000;
const PARTITION_EPOCHS_AHEAD: i32 = 10_000;

/// Moves producer ids, leader epochs, partition epochs and broker epochs beyond those of `lost_records` records.
pub fn jump_ahead(image: &ClusterImage, lost_records: usize, now_ms: i64) -> Vec<MetadataRecord> {
    let beyond_lost = image.next_producer_id.saturating_add(PRODUCER_IDS_AHEAD);
    let producer_ids = ProducerIdsRecord {
        broker_id: -1,
        broker_epoch: -1,
        next_producer_id: beyond_lost.max(now_ms.saturating_mul(PRODUCER_IDS_PER_MS)),
    };
    let mut records = vec![MetadataRecord::from(producer_ids)];
    for topic in image.topics.sorted() {
        for (index, partition) in (0_i32..).zip(&topic.partitions) {
            let mut record = partition_record(topic.id, index, partition);
            record.leader_epoch = record.leader_epoch.saturating_add(PARTITION_EPOCHS_AHEAD);
            record.partition_epoch = record
                .partition_epoch
                .saturating_add(PARTITION_EPOCHS_AHEAD);
            records.push(record.into());
        }
    }
    // A broker epoch is the offset of its registration, and Kafka's nodes accept no gap in the offsets.
    let no_op = || MetadataRecord::from(NoOpRecord::default());
    records.extend(std::iter::repeat_with(no_op).take(lost_records.min(LOST_RECORDS_MAX)));
    records
}
