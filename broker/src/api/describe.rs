//! Requests served from this shard's metadata image: `DescribeConfigs` (32), `DescribeClientQuotas` (48),
//! `DescribeUserScramCredentials` (50), `DescribeCluster` (60) and `DescribeTopicPartitions` (75). The rules are
//! pure and are in `metadata`.

use std::collections::BTreeSet;
use std::rc::Rc;

use host::logging::loggers::Loggers;
use metadata::acls::Operation::{Describe, DescribeConfigs};
use metadata::client_quotas::describe_client_quotas;
use metadata::describe_cluster::{describe_cluster, describe_controllers};
use metadata::describe_configs::ConfigDescriber;
use metadata::describe_topic_partitions::describe_topic_partitions;
use metadata::image::ResourceType;
use metadata::scram_credentials::describe_user_scram_credentials;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeClientQuotasRequest, DescribeClusterRequest, DescribeClusterResponse,
    DescribeConfigsRequest, DescribeConfigsResponse, DescribeConfigsResult,
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponseTopic,
    DescribeUserScramCredentialsRequest,
};
use quorum::ControlHandle;

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::common::forwarding::take_denied;
use crate::api::{Call, CloseReason, Outcome};
use crate::shard::{LOGGERS_OWNER, Shard};

/// A resource has about 40 configs, each with a few synonyms.
const RESOURCES_IN_A_PIECE: usize = 32;

/// Handles `DescribeConfigs`. Loggers are the only resource type that is not in the image: one shard owns them.
pub(crate) async fn configs(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: DescribeConfigsRequest = call.request()?;
    let results = take_denied(&mut request.resources, |resource| {
        let error = call
            .authorizer()
            .authorize_configs(
                DescribeConfigs,
                resource.resource_type,
                &resource.resource_name,
            )
            .err()?;
        Some(DescribeConfigsResult {
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            configs: Vec::new(),
        })
    });
    let shard = &call.connection.shard;
    let logger = ResourceType::BrokerLogger.code();
    let mut kinds = request
        .resources
        .iter()
        .map(|resource| resource.resource_type);
    let loggers = if kinds.any(|kind| kind == logger) {
        let loggers = |owner: Rc<Shard>| async move { owner.loggers.borrow().clone() };
        shard.call(LOGGERS_OWNER, loggers).await
    } else {
        Loggers::default()
    };
    let image = shard.image();
    let described = ConfigDescriber::new(&image, call.describe_context(), &loggers);
    let mut response = ChunkedListResponse::begin(&call);
    for resources in request.resources.chunks(RESOURCES_IN_A_PIECE) {
        if resources.len() == RESOURCES_IN_A_PIECE {
            shard.long_work.next_piece().await;
        }
        let piece = described.describe(&request, resources);
        response.add(piece, resources.len()).await?;
    }
    if !results.is_empty() {
        let count = results.len();
        let denied = DescribeConfigsResponse {
            results,
            ..Default::default()
        };
        response.add(denied, count).await?;
    }
    Ok(response.finish())
}

pub(crate) fn cluster(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeClusterRequest = call.request()?;
    let image = call.connection.shard.image();
    let described = describe_cluster(&image, &request, call.describe_context());
    Ok(with_operations(call, &request, described))
}

fn with_operations(
    call: &Call,
    request: &DescribeClusterRequest,
    mut described: DescribeClusterResponse,
) -> Outcome {
    if request.include_cluster_authorized_operations && described.error_code == 0 {
        described.cluster_authorized_operations = call.authorizer().cluster_operations();
    }
    call.respond(&described)
}

/// `DescribeCluster` on a controller listener, which describes the controllers.
pub(crate) fn controllers(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeClusterRequest = call.request()?;
    let shard = &call.connection.shard;
    let listener = call.describe_context().listener;
    let leader = shard
        .own_controller
        .as_ref()
        .and_then(ControlHandle::leader);
    let image = shard.image();
    let version = call.header.api_version;
    let described = describe_controllers(&image, &request, version, listener, leader);
    Ok(with_operations(call, &request, described))
}

pub(crate) async fn client_quotas(call: Call) -> Result<Outcome, CloseReason> {
    let request: DescribeClientQuotasRequest = call.request()?;
    let shard = &call.connection.shard;
    shard.long_work.next_piece().await; // a short request can ask for all of them
    let image = shard.image();
    Ok(call.respond(&describe_client_quotas(&image.client_quotas, &request)))
}

pub(crate) fn user_scram_credentials(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeUserScramCredentialsRequest = call.request()?;
    let image = call.connection.shard.image();
    Ok(call.respond(&describe_user_scram_credentials(
        &image.scram_credentials,
        &request,
    )))
}

pub(crate) fn topic_partitions(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeTopicPartitionsRequest = call.request()?;
    let shard = &call.connection.shard;
    let partitions_max = shard.settings.limits.describe_partitions_max;
    let partitions_max = i32::try_from(partitions_max).unwrap_or(i32::MAX);
    let context = call.describe_context();
    let authorizer = call.authorizer();
    let is_visible = |name: &str| authorizer.may_describe_topic(name);
    let mut response = describe_topic_partitions(
        &shard.image(),
        &request,
        partitions_max,
        context,
        is_visible,
    );
    if response
        .topics
        .iter()
        .any(|topic| topic.error_code == ErrorCode::InvalidRequest.code())
    {
        return Ok(call.respond(&response));
    }
    for topic in &mut response.topics {
        topic.topic_authorized_operations =
            authorizer.topic_operations(topic.name.as_deref().unwrap_or_default());
    }
    let first = request
        .cursor
        .map(|cursor| cursor.topic_name)
        .unwrap_or_default();
    let named: BTreeSet<_> = request.topics.into_iter().map(|topic| topic.name).collect();
    response
        .topics
        .extend(named.range(first..).filter_map(|name| {
            Some(DescribeTopicPartitionsResponseTopic {
                error_code: authorizer.authorize_topic(Describe, name).err()?.code(),
                name: Some(name.clone()),
                ..Default::default()
            })
        }));
    Ok(call.respond(&response))
}
