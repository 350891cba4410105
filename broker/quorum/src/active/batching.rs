//! Divides the records of a decision into batches that every node can read. Pure.
//!
//! Only a batch is atomic. A decision that exceeds one is divided between its topics, resources or quota entities,
//! for each of which the response has its own result.

use bytes::Bytes;
use metadata::records::MetadataRecord;
use protocol::records::BATCH_HEADER_BYTES;

use crate::log::codec::BATCH_RECORDS_MAX;

/// Kafka's limit for a batch of the metadata log.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// An upper bound for the size of a record in a batch, without its value.
const RECORD_OVERHEAD_BYTES: usize = 16;

/// The size of the first record that no batch can hold, if there is one.
pub(super) fn oversized_record(records: &[MetadataRecord], metadata_version: i16) -> Option<usize> {
    let mut sizes = records
        .iter()
        .map(|record| record.encode(metadata_version).len());
    sizes.find(|bytes| BATCH_HEADER_BYTES + RECORD_OVERHEAD_BYTES + bytes > BATCH_BYTES_MAX)
}

/// Encodes the records that belong in the next batch, and at least the first one.
pub(super) fn next_batch(records: &[MetadataRecord], metadata_version: i16) -> Vec<Bytes> {
    let mut encoded = Vec::new();
    let mut bytes = BATCH_HEADER_BYTES;
    for record in records.iter().take(BATCH_RECORDS_MAX) {
        let value = record.encode(metadata_version);
        bytes += RECORD_OVERHEAD_BYTES + value.len();
        if bytes > BATCH_BYTES_MAX && !encoded.is_empty() {
            break;
        }
        encoded.push(value);
    }
    if encoded.len() < records.len() {
        let mut pairs = records[..=encoded.len()].windows(2);
        if let Some(last) = pairs.rposition(|pair| !belong_together(&pair[0], &pair[1])) {
            encoded.truncate(last + 1);
        }
    }
    encoded
}

/// Whether two consecutive records change the same entity. A new topic is followed by its configs and its partitions.
fn belong_together(first: &MetadataRecord, second: &MetadataRecord) -> bool {
    use MetadataRecord::{ClientQuota, Config, Partition, Topic};
    match (first, second) {
        (Topic(_), Config(_)) | (Topic(_) | Config(_), Partition(_)) => true,
        (Partition(first), Partition(second)) => first.topic_id == second.topic_id,
        (Config(first), Config(second)) => {
            first.resource_type == second.resource_type
                && first.resource_name == second.resource_name
        }
        (ClientQuota(first), ClientQuota(second)) => first.entity == second.entity,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata::{ConfigRecord, PartitionRecord, TopicRecord};

    use super::*;

    const VERSION: i16 = 30;

    fn topic(configs: usize) -> Vec<MetadataRecord> {
        let config = ConfigRecord {
            value: Some("x".repeat(30_000)),
            ..Default::default()
        };
        let mut records = vec![TopicRecord::default().into()];
        records.extend(std::iter::repeat_n(MetadataRecord::from(config), configs));
        records.push(PartitionRecord::default().into());
        records
    }

    #[test]
    fn a_batch_ends_between_two_topics() {
        let records = [topic(100), topic(100), topic(100)].concat();
        assert_eq!(next_batch(&records, VERSION).len(), 2 * 102);
        assert_eq!(next_batch(&records[102..], VERSION).len(), 2 * 102);
    }

    #[test]
    fn an_entity_that_exceeds_a_batch_is_divided() {
        let batch = next_batch(&topic(300), VERSION);
        let bytes: usize = batch.iter().map(Bytes::len).sum();
        assert!((BATCH_BYTES_MAX - 40_000..BATCH_BYTES_MAX).contains(&bytes));
    }
}
