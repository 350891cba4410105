//! `CreateTopics` (19), `DeleteTopics` (20), `CreatePartitions` (37): forwards the topics for which the client is
//! authorized to the controller. Shell.

use host::memory::{self, Pressure};
use metadata::acls::Operation::{Alter, Create, Delete, Describe, DescribeConfigs};
use metadata::acls::Resource;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatableTopicResult, CreatePartitionsRequest, CreatePartitionsTopicResult,
    CreateTopicsRequest, DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest,
};
use protocol::types::Uuid;

use super::{Call, CloseReason, Outcome};
use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::forwarding::{send_to_controller, take_denied};

pub(super) fn may_create(authorizer: RequestAuthorizer<'_>, name: &str) -> Result<(), ErrorCode> {
    if authorizer.is_allowed_on_cluster(Create) {
        Ok(())
    } else {
        authorizer.authorize_topic(Create, name)
    }
}

/// Why this broker refuses new partitions now, if it does.
pub(super) fn memory_refusal() -> Option<String> {
    (memory::pressure() == Pressure::Critical)
        .then(|| "The broker has no memory for new partitions (millrace.memory.bytes).".to_owned())
}

pub(super) async fn create(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: CreateTopicsRequest = call.request()?;
    let authorizer = call.authorizer();
    let mut denied = take_denied(&mut request.topics, |topic| {
        Some(CreatableTopicResult {
            error_code: may_create(authorizer, &topic.name).err()?.code(),
            error_message: Some(String::from("Authorization failed.")),
            name: topic.name.clone(),
            ..Default::default()
        })
    });
    denied.extend(take_denied(&mut request.topics, |topic| {
        let is_new = |_: &String| authorizer.shard.image().topic(&topic.name).is_none();
        Some(CreatableTopicResult {
            error_message: Some(memory_refusal().filter(is_new)?),
            error_code: ErrorCode::PolicyViolation.code(),
            name: topic.name.clone(),
            ..Default::default()
        })
    }));
    let mut response = send_to_controller(&call, request, call.header.api_version).await?;
    for topic in &mut response.topics {
        if topic.error_code == 0
            && !authorizer.is_allowed(DescribeConfigs, Resource::Topic, &topic.name)
        {
            topic.topic_config_error_code = ErrorCode::TopicAuthorizationFailed.code();
            topic.num_partitions = -1;
            topic.replication_factor = -1;
            topic.configs = Some(Vec::new());
        }
    }
    response.topics.extend(denied);
    Ok(call.respond(&response))
}

pub(super) async fn create_partitions(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: CreatePartitionsRequest = call.request()?;
    let mut denied = take_denied(&mut request.topics, |topic| {
        Some(CreatePartitionsTopicResult {
            error_code: call
                .authorizer()
                .authorize_topic(Alter, &topic.name)
                .err()?
                .code(),
            error_message: None,
            name: topic.name.clone(),
        })
    });
    denied.extend(take_denied(&mut request.topics, |topic| {
        Some(CreatePartitionsTopicResult {
            error_message: Some(memory_refusal()?),
            error_code: ErrorCode::PolicyViolation.code(),
            name: topic.name.clone(),
        })
    }));
    let mut response = send_to_controller(&call, request, call.header.api_version).await?;
    response.results.extend(denied);
    Ok(call.respond(&response))
}

pub(super) async fn delete(call: Call) -> Result<Outcome, CloseReason> {
    let mut request: DeleteTopicsRequest = call.request()?;
    let (authorizer, mut denied) = (call.authorizer(), Vec::new());
    if !authorizer.is_allowed_on_cluster(Delete) {
        denied = take_denied(&mut request.topics, |topic| {
            deletion_denied(authorizer, topic)
        });
        denied.extend(take_denied(&mut request.topic_names, |name| {
            deletion_denied(
                authorizer,
                &DeleteTopicState {
                    name: Some(name.clone()),
                    topic_id: Uuid::ZERO,
                },
            )
        }));
    }
    let mut response = send_to_controller(&call, request, call.header.api_version).await?;
    response.responses.extend(denied);
    Ok(call.respond(&response))
}

/// A client that may not describe a topic learns neither whether the name exists nor the name for an id. An id that
/// is unknown here is not forwarded, because the controller may already know it and it cannot be authorized.
fn deletion_denied(
    authorizer: RequestAuthorizer<'_>,
    requested: &DeleteTopicState,
) -> Option<DeletableTopicResult> {
    let denied = |name: Option<&str>, error: ErrorCode| {
        Some(DeletableTopicResult {
            name: name.map(str::to_owned),
            topic_id: requested.topic_id,
            error_code: error.code(),
            error_message: Some(error.message().to_owned()),
        })
    };
    let image = authorizer.shard.image();
    let name = match (
        requested.name.as_deref(),
        image.topic_by_id(requested.topic_id),
    ) {
        (Some(name), _) => name,
        (None, Some(topic)) => &topic.name,
        (None, None) if requested.topic_id.is_zero() => return None, // the controller rejects it as invalid
        (None, None) => return denied(None, ErrorCode::UnknownTopicId),
    };
    if let Err(error) = authorizer.authorize_topic(Describe, name) {
        return denied(requested.name.as_deref(), error);
    }
    let error = authorizer.authorize_topic(Delete, name).err()?;
    denied(
        Some(name),
        image
            .topic(name)
            .map_or(ErrorCode::UnknownTopicOrPartition, |_| error),
    )
}
