//! Validates and handles `DeleteTopics`, by name and by topic id. Pure.

use std::collections::HashSet;

use metadata::image::{ClusterImage, TopicImage};
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::RemoveTopicRecord;
use protocol::messages::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use protocol::types::Uuid;

use crate::{ControllerSettings, Outcome};

/// `version` is the request's. Clients before version 3 do not know `TOPIC_DELETION_DISABLED`.
pub fn delete_topics(
    image: &ClusterImage,
    request: &DeleteTopicsRequest,
    version: i16,
    settings: &ControllerSettings,
) -> Outcome<DeleteTopicsResponse> {
    let states = states(request);
    if !settings.delete_topic_enable {
        let error = if version < 3 {
            let text = "This version does not support topic deletion.";
            ApiError::new(ErrorCode::InvalidRequest, text)
        } else {
            let code = ErrorCode::TopicDeletionDisabled;
            ApiError::new(code, code.message())
        };
        let responses = states
            .iter()
            .map(|state| failure(state, error.clone()))
            .collect();
        return (
            Vec::new(),
            DeleteTopicsResponse {
                responses,
                ..Default::default()
            },
        );
    }
    let duplicates = duplicates(&states);
    let named_twice = named_twice(image, &states);
    let mut responded = HashSet::new();
    let mut records: Vec<MetadataRecord> = Vec::new();
    let mut responses = Vec::new();
    for state in &states {
        if duplicates.contains(&key(state)) && !responded.insert(key(state)) {
            continue;
        }
        if named_twice.contains(&state.topic_id) {
            continue; // The entry with its name gets the error.
        }
        let found = find(image, state, duplicates.contains(&key(state))).and_then(|topic| {
            if named_twice.contains(&topic.id) {
                let text = "The provided topic name maps to an ID that was already supplied.";
                return Err(ApiError::new(ErrorCode::InvalidRequest, text));
            }
            Ok(topic)
        });
        responses.push(match found {
            Ok(topic) => {
                records.push(RemoveTopicRecord { topic_id: topic.id }.into());
                success(topic)
            }
            Err(error) => failure(state, error),
        });
    }
    (
        records,
        DeleteTopicsResponse {
            responses,
            ..Default::default()
        },
    )
}

/// The request's topics in the form of version 6.
fn states(request: &DeleteTopicsRequest) -> Vec<DeleteTopicState> {
    let named = request.topic_names.iter().map(|name| DeleteTopicState {
        name: Some(name.clone()),
        topic_id: Uuid::ZERO,
    });
    named.chain(request.topics.iter().cloned()).collect()
}

/// Topics that the request lists both by name and by id.
fn named_twice(image: &ClusterImage, states: &[DeleteTopicState]) -> HashSet<Uuid> {
    let ids: HashSet<Uuid> = states
        .iter()
        .filter(|state| state.name.is_none())
        .map(|state| state.topic_id)
        .collect();
    let by_name = states
        .iter()
        .filter_map(|state| image.topic(state.name.as_deref()?));
    by_name
        .map(|topic| topic.id)
        .filter(|id| ids.contains(id))
        .collect()
}

fn duplicates(states: &[DeleteTopicState]) -> HashSet<DeleteTopicStateKey<'_>> {
    let mut seen = HashSet::new();
    states
        .iter()
        .map(key)
        .filter(|key| !seen.insert(*key))
        .collect()
}

type DeleteTopicStateKey<'a> = (Option<&'a str>, Uuid);

fn key(state: &DeleteTopicState) -> DeleteTopicStateKey<'_> {
    (state.name.as_deref(), state.topic_id)
}

fn find<'a>(
    image: &'a ClusterImage,
    state: &DeleteTopicState,
    is_duplicate: bool,
) -> Result<&'a TopicImage, ApiError> {
    let invalid = |text: &str| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    let unknown = |code: ErrorCode| ApiError::new(code, code.message());
    match (&state.name, state.topic_id.is_zero()) {
        (None, true) => invalid("Neither topic name nor id were specified."),
        (Some(_), false) => invalid("You may not specify both topic name and topic id."),
        (Some(_), true) if is_duplicate => invalid("Duplicate topic name."),
        (None, false) if is_duplicate => invalid("Duplicate topic id."),
        (Some(name), true) => image
            .topic(name)
            .map(|topic| &**topic)
            .ok_or_else(|| unknown(ErrorCode::UnknownTopicOrPartition)),
        (None, false) => image
            .topic_by_id(state.topic_id)
            .map(|topic| &**topic)
            .ok_or_else(|| unknown(ErrorCode::UnknownTopicId)),
    }
}

fn success(topic: &TopicImage) -> DeletableTopicResult {
    DeletableTopicResult {
        name: Some(topic.name.to_string()),
        topic_id: topic.id,
        ..Default::default()
    }
}

fn failure(state: &DeleteTopicState, error: ApiError) -> DeletableTopicResult {
    DeletableTopicResult {
        name: state.name.clone(),
        topic_id: state.topic_id,
        error_code: error.code.code(),
        error_message: error.message,
    }
}
