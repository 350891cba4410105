//! `FindCoordinator` (10), versions 0-6: returns the leader of the internal topic's partition to which the key
//! maps. Shell.
//!
//! The internal topic is created here, on the first request. From version 4 on, a request may have many keys.

use std::rc::Rc;

use coordinator::share::state::ShareKey;
use metadata::acls::Operation::{ClusterAction, Describe};
use metadata::image::BrokerEndpoint;
use protocol::error_code::ErrorCode;
use protocol::messages::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};

use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::{internal_topic, key};
use crate::shard::Shard;

const KEY_TYPE_GROUP: i8 = 0;
const KEY_TYPE_TRANSACTION: i8 = 1;
const KEY_TYPE_SHARE: i8 = 2;
const SHARE_FROM_VERSION: i16 = 6;
const BATCHED_FROM_VERSION: i16 = 4;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: FindCoordinatorRequest = call.request()?;
    let mut may_create = true;
    let mut response = FindCoordinatorResponse::default();
    if call.header.api_version >= BATCHED_FROM_VERSION {
        for key in &request.coordinator_keys {
            let found = find(&call, request.key_type, key, &mut may_create).await;
            response.coordinators.push(found);
        }
    } else {
        let found = find(&call, request.key_type, &request.key, &mut may_create).await;
        response.error_code = found.error_code;
        response.error_message = found.error_message;
        response.node_id = found.node_id;
        response.host = found.host;
        response.port = found.port;
    }
    Ok(call.respond(&response))
}

/// Only the first valid key of a request tries to create the internal topic, and resets `may_create`.
async fn find(call: &Call, key_type: i8, key: &str, may_create: &mut bool) -> Coordinator {
    let shard = &call.connection.shard;
    let settings = &shard.settings;
    let authorized = match key_type {
        KEY_TYPE_GROUP => call.authorizer().authorize_group(Describe, key),
        KEY_TYPE_TRANSACTION => call.authorizer().authorize_transactional_id(Describe, key),
        KEY_TYPE_SHARE => call.authorizer().authorize_cluster(ClusterAction),
        _ => Ok(()),
    };
    if let Err(error) = authorized {
        let has_text = call.header.api_version < BATCHED_FROM_VERSION || key_type == KEY_TYPE_SHARE;
        return error_result(
            key,
            error,
            if has_text { error.message() } else { "" }.to_owned(),
        );
    }
    let topic = match key_type {
        KEY_TYPE_GROUP => &settings.group_offsets_topic,
        KEY_TYPE_TRANSACTION => &settings.transaction_state_topic,
        KEY_TYPE_SHARE
            if call.header.api_version >= SHARE_FROM_VERSION && ShareKey::parse(key).is_some() =>
        {
            &settings.share_state_topic
        }
        KEY_TYPE_SHARE if call.header.api_version >= BATCHED_FROM_VERSION => {
            return error_result(key, ErrorCode::InvalidRequest, String::new());
        }
        _ => {
            let text = format!("no coordinator for key type {key_type}");
            return error_result(key, ErrorCode::InvalidRequest, text);
        }
    };
    if std::mem::take(may_create) {
        internal_topic::ensure(shard, topic).await;
    }
    let partition = match shard.image().topic(topic.name) {
        Some(topic) => key::partition_of(key, topic.partition_count())
            .and_then(|index| topic.partition(index).cloned()),
        None => None,
    };
    let listener = &settings.listeners[call.connection.listener].endpoint.name;
    let leader = partition.map(|partition| partition.leader);
    let endpoint = leader.and_then(|leader| endpoint_of(shard, leader, listener));
    match (leader, endpoint) {
        (Some(node_id), Some(endpoint)) => Coordinator {
            key: key.to_owned(),
            node_id,
            host: endpoint.host,
            port: i32::from(endpoint.port),
            error_message: Some(no_error(call.header.api_version).to_owned()),
            ..Coordinator::default()
        },
        _ => {
            let text = if call.header.api_version < BATCHED_FROM_VERSION {
                "The coordinator is not available."
            } else {
                ""
            };
            error_result(key, ErrorCode::CoordinatorNotAvailable, text.to_owned())
        }
    }
}

fn endpoint_of(shard: &Rc<Shard>, broker: i32, listener: &str) -> Option<BrokerEndpoint> {
    let image = shard.image();
    let endpoint = image.brokers.get(&broker)?.endpoint(listener);
    endpoint.cloned()
}

fn error_result(key: &str, error: ErrorCode, text: String) -> Coordinator {
    Coordinator {
        key: key.to_owned(),
        node_id: -1,
        port: -1,
        error_code: error.into(),
        error_message: Some(text),
        ..Coordinator::default()
    }
}

/// The error message that Kafka returns on success.
fn no_error(version: i16) -> &'static str {
    if version < BATCHED_FROM_VERSION {
        "NONE"
    } else {
        ""
    }
}
