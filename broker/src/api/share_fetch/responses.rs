//! Builds `ShareFetch` and `ShareAcknowledge` responses: groups partitions by topic, and adds leader hints for
//! those led by other brokers. Pure.

use std::collections::BTreeMap;

use config::share_groups::DeliveryRules;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    share_acknowledge_response as acknowledge, share_fetch_response as fetch,
};
use protocol::partition_id::PartitionId;

use super::frame;
use crate::api::Call;
use crate::api::common::leader_hints::{leader_hint, node_endpoints};
use crate::net::response::Response;
use crate::share::leader::{Deliveries, Delivery};

/// The `CurrentLeader` of a partition without a hint. The schema's default, 0, is a valid broker id and epoch.
const NO_HINT: (i32, i32) = (-1, -1);

/// Builds either response; both have the same fields around their partitions. `$partitions` must be sorted by id,
/// each with its errors.
macro_rules! build_response {
    ($api:ident::{$response:ident, $topic:ident}, $call:expr, $rules:expr, $partitions:expr) => {{
        let image = $call.connection.shard.image();
        let listener = $call.describe_context().listener;
        let (mut responses, mut hints) = (Vec::<$api::$topic>::new(), Vec::new());
        for (PartitionId { topic_id, index }, errors, mut partition) in $partitions {
            let id = PartitionId::new(topic_id, index);
            let hint_for = |error: &ErrorCode| leader_hint(&image, id, *error);
            let hint = errors.iter().find_map(hint_for);
            let (leader_id, leader_epoch) =
                hint.map_or(NO_HINT, |hint| (hint.leader_id, hint.leader_epoch));
            partition.current_leader.leader_id = leader_id;
            partition.current_leader.leader_epoch = leader_epoch;
            hints.extend(hint);
            match responses.last_mut() {
                Some(topic) if topic.topic_id == topic_id => topic.partitions.push(partition),
                _ => responses.push($api::$topic {
                    topic_id,
                    partitions: vec![partition],
                }),
            }
        }
        let leaders = node_endpoints(&image, listener, &hints).into_iter();
        let node_endpoints = leaders.map(|leader| $api::NodeEndpoint {
            node_id: leader.node_id,
            host: leader.host,
            port: leader.port,
            rack: leader.rack,
        });
        $api::$response {
            acquisition_lock_timeout_ms: $rules
                .lock_time
                .as_millis()
                .try_into()
                .unwrap_or(i32::MAX),
            responses,
            node_endpoints: node_endpoints.collect(),
            ..Default::default()
        }
    }};
}

pub(super) fn of_acknowledge(
    call: &Call,
    rules: &DeliveryRules,
    acknowledged: &BTreeMap<PartitionId, ErrorCode>,
) -> acknowledge::ShareAcknowledgeResponse {
    let partitions = acknowledged.iter().map(|(id, error)| {
        (
            *id,
            [*error],
            acknowledge::PartitionData {
                partition_index: id.index,
                error_code: error.code(),
                error_message: error_message(*error),
                ..Default::default()
            },
        )
    });
    build_response!(acknowledge::{ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse}, call, rules, partitions)
}

pub(super) fn of_fetch(
    call: &Call,
    rules: &DeliveryRules,
    acknowledged: &BTreeMap<PartitionId, ErrorCode>,
    mut deliveries: Deliveries,
) -> Response {
    for id in acknowledged.keys() {
        deliveries
            .entry(*id)
            .or_insert_with(|| Ok(Delivery::default()));
    }
    let mut records = Vec::with_capacity(deliveries.len());
    let partitions = deliveries.into_iter().map(|(id, delivery)| {
        let error = delivery.as_ref().err().copied().unwrap_or(ErrorCode::None);
        let acknowledged = acknowledged.get(&id).copied().unwrap_or(ErrorCode::None);
        let Delivery {
            acquired, batches, ..
        } = delivery.unwrap_or_default();
        records.push(batches);
        let partition = fetch::PartitionData {
            partition_index: id.index,
            error_code: error.code(),
            error_message: error_message(error),
            acknowledge_error_code: acknowledged.code(),
            acknowledge_error_message: error_message(acknowledged),
            acquired_records: acquired,
            ..Default::default()
        };
        (id, [error, acknowledged], partition)
    });
    let mut body = build_response!(fetch::{ShareFetchResponse, ShareFetchableTopicResponse}, call, rules, partitions);
    call.count_errors(&body);
    body.throttle_time_ms = call.throttle_time_ms();
    frame::encode(Response::begin(call.key, &call.header), &body, records)
}

fn error_message(error: ErrorCode) -> Option<String> {
    (error != ErrorCode::None).then(|| error.message().to_owned())
}
