//! Encodes a `ShareFetch` response around its records, which are sent from the log like those of a `Fetch`. Pure.

use protocol::codec::Writer;
use protocol::messages::ShareFetchResponse;
use protocol::messages::share_fetch_response::PartitionData;
use storage::log::LogPart;

use crate::net::response::{Part, Response};

/// `writer` is from [`Response::begin`]. `records` has an element for each partition of `body`, in the same order,
/// and takes the place of their field `records`.
pub(super) fn encode(
    mut writer: Writer,
    body: &ShareFetchResponse,
    records: Vec<Vec<LogPart>>,
) -> Response {
    let bytes_of = |parts: &Vec<LogPart>| parts.iter().map(LogPart::bytes).sum::<usize>();
    let mut sizes = records.iter().map(bytes_of);
    let mut positions = Vec::with_capacity(records.len());
    writer.i32(body.throttle_time_ms);
    writer.i16(body.error_code);
    writer.compact_nullable_string(body.error_message.as_deref());
    writer.i32(body.acquisition_lock_timeout_ms);
    writer.array(true, &body.responses, |writer, topic| {
        writer.uuid(topic.topic_id);
        writer.array(true, &topic.partitions, |writer, partition| {
            positions.push(encode_partition(
                writer,
                partition,
                sizes.next().unwrap_or(0),
            ));
        });
        writer.empty_tagged_fields();
    });
    writer.array(true, &body.node_endpoints, |writer, node| {
        writer.i32(node.node_id);
        writer.compact_string(&node.host);
        writer.i32(node.port);
        writer.compact_nullable_string(node.rack.as_deref());
        writer.empty_tagged_fields();
    });
    writer.empty_tagged_fields();
    let bytes = writer.len() - size_of::<i32>() + records.iter().map(bytes_of).sum::<usize>();
    writer.patch_i32(0, i32::try_from(bytes).unwrap_or(i32::MAX));
    let fields = writer.freeze();
    let (mut response, mut taken) = (Response::default(), 0);
    for (position, records) in positions.into_iter().zip(records) {
        if !records.is_empty() {
            response
                .parts
                .push(Part::Bytes(fields.slice(taken..position)));
            response.parts.extend(records.into_iter().map(Part::from));
            taken = position;
        }
    }
    response.parts.push(Part::Bytes(fields.slice(taken..)));
    response
}

/// Returns the position at which the records belong.
fn encode_partition(writer: &mut Writer, partition: &PartitionData, records_bytes: usize) -> usize {
    writer.i32(partition.partition_index);
    writer.i16(partition.error_code);
    writer.compact_nullable_string(partition.error_message.as_deref());
    writer.i16(partition.acknowledge_error_code);
    writer.compact_nullable_string(partition.acknowledge_error_message.as_deref());
    writer.i32(partition.current_leader.leader_id);
    writer.i32(partition.current_leader.leader_epoch);
    writer.empty_tagged_fields();
    writer.array_count(true, Some(records_bytes));
    let position = writer.len();
    writer.array(true, &partition.acquired_records, |writer, acquired| {
        writer.i64(acquired.first_offset);
        writer.i64(acquired.last_offset);
        writer.i16(acquired.delivery_count);
        writer.empty_tagged_fields();
    });
    writer.empty_tagged_fields();
    position
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use protocol::codec::Message;
    use protocol::messages::share_fetch_response::{LeaderIdAndEpoch, NodeEndpoint};
    use protocol::messages::{AcquiredRecords, ShareFetchableTopicResponse};

    use super::*;

    #[test]
    fn every_version_equals_the_generated_encoding() {
        let records = [Bytes::from(vec![7; 300]), Bytes::new(), Bytes::from("x")];
        let partition = |records| PartitionData {
            partition_index: 1,
            error_code: 2,
            error_message: Some("three".into()),
            acknowledge_error_code: 4,
            acknowledge_error_message: None,
            current_leader: LeaderIdAndEpoch {
                leader_id: 5,
                leader_epoch: 6,
            },
            records,
            acquired_records: vec![AcquiredRecords {
                first_offset: 7,
                last_offset: 8,
                delivery_count: 9,
            }],
        };
        let body = ShareFetchResponse {
            throttle_time_ms: 10,
            acquisition_lock_timeout_ms: 11,
            responses: vec![ShareFetchableTopicResponse {
                partitions: records.clone().map(partition).into(),
                ..Default::default()
            }],
            node_endpoints: vec![NodeEndpoint {
                node_id: 5,
                host: "host".into(),
                port: 12,
                rack: None,
            }],
            ..Default::default()
        };
        let mut writer = Writer::new();
        writer.i32(0);
        let parts = records.map(|records| vec![LogPart::Remote(records)]);
        let encoded = encode(writer, &body, parts.into()).unframed();
        for version in ShareFetchResponse::VERSIONS.min..=ShareFetchResponse::VERSIONS.max {
            let mut generated = Writer::new();
            body.encode(&mut generated, version);
            assert_eq!(encoded, generated.freeze());
        }
    }
}
