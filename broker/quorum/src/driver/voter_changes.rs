//! Validates `AddRaftVoter`, `RemoveRaftVoter` and `UpdateRaftVoter` requests, and builds Kafka's responses.
//! Pure.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, CurrentLeader, RemoveRaftVoterRequest,
    RemoveRaftVoterResponse, UpdateRaftVoterRequest, UpdateRaftVoterResponse,
};
use protocol::types::Uuid;
use raft::{ChangeError, Endpoint, EpochState, ReplicaKey, Voter, VoterSet};

use crate::log::voters::{replica_key, uuid_of};

fn check(
    (given, own): (Option<&str>, &str),
    (id, directory_id): (i32, Uuid),
    operation: &str,
) -> Result<ReplicaKey, ApiError> {
    if let Some(given) = given
        && given != own
    {
        let text = format!("The given id \"{given}\" doesn't match the cluster id \"{own}\"");
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, text));
    }
    if id < 0 || directory_id == Uuid::ZERO {
        let text = format!("{operation} voter request didn't include a valid voter");
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    Ok(replica_key(id, directory_id))
}

/// The voter to add, which must have an endpoint for `listener`. Its supported `kraft.version` range is not
/// known yet.
pub(crate) fn validate_add(
    request: &AddRaftVoterRequest,
    cluster_id: &str,
    listener: &str,
) -> Result<Voter, ApiError> {
    let clusters = (request.cluster_id.as_deref(), cluster_id);
    let voter = (request.voter_id, request.voter_directory_id);
    let key = check(clusters, voter, "Add")?;
    let endpoints: Vec<Endpoint> = (request.listeners.iter())
        .map(|listener| Endpoint {
            listener: listener.name.clone(),
            host: listener.host.clone(),
            port: listener.port,
        })
        .collect();
    if endpoint_of(&endpoints, listener).is_none() {
        let text = format!(
            "Add voter request didn't include the endpoint (Endpoints(endpoints={{}})) for the default listener \
             ListenerName({listener})"
        );
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    Ok(Voter {
        key,
        endpoints,
        kraft_versions: (0, 0),
    })
}

pub(crate) fn endpoint_of<'a>(endpoints: &'a [Endpoint], listener: &str) -> Option<&'a Endpoint> {
    let mut endpoints = endpoints.iter();
    endpoints.find(|endpoint| endpoint.listener.eq_ignore_ascii_case(listener))
}

pub(crate) fn validate_remove(
    request: &RemoveRaftVoterRequest,
    cluster_id: &str,
) -> Result<ReplicaKey, ApiError> {
    let clusters = (request.cluster_id.as_deref(), cluster_id);
    let voter = (request.voter_id, request.voter_directory_id);
    check(clusters, voter, "Remove")
}

/// The voter with the endpoints and versions that it reports.
pub(crate) fn validate_update(
    request: &UpdateRaftVoterRequest,
    cluster_id: &str,
) -> Result<Voter, ErrorCode> {
    let clusters = (request.cluster_id.as_deref(), cluster_id);
    let voter = (request.voter_id, request.voter_directory_id);
    let key = check(clusters, voter, "Update").map_err(|error| error.code)?;
    let versions = &request.kraft_version_feature;
    Ok(Voter {
        key,
        endpoints: (request.listeners.iter())
            .map(|listener| Endpoint {
                listener: listener.name.clone(),
                host: listener.host.clone(),
                port: listener.port,
            })
            .collect(),
        kraft_versions: (
            versions.min_supported_version,
            versions.max_supported_version,
        ),
    })
}

pub(crate) fn add_response(result: Result<(), ApiError>) -> AddRaftVoterResponse {
    let error = result.err();
    AddRaftVoterResponse {
        error_code: error.as_ref().map_or(0, |error| error.code.code()),
        error_message: error.and_then(|error| error.message),
        ..Default::default()
    }
}

pub(crate) fn remove_response(result: Result<(), ApiError>) -> RemoveRaftVoterResponse {
    let error = result.err();
    RemoveRaftVoterResponse {
        error_code: error.as_ref().map_or(0, |error| error.code.code()),
        error_message: error.and_then(|error| error.message),
        ..Default::default()
    }
}

pub(crate) fn update_response(
    result: Result<(), ErrorCode>,
    epoch_state: EpochState,
) -> UpdateRaftVoterResponse {
    UpdateRaftVoterResponse {
        error_code: result.err().map_or(0, ErrorCode::code),
        current_leader: CurrentLeader {
            leader_id: epoch_state.leader.unwrap_or(-1),
            leader_epoch: epoch_state.epoch,
            ..Default::default()
        },
        ..Default::default()
    }
}

/// Maps a failed voter change to Kafka's error code and message.
pub(crate) fn api_error(error: &ChangeError, operation: &str, voters: &VoterSet) -> ApiError {
    let text = |key: ReplicaKey| {
        let directory = uuid_of(key);
        format!("ReplicaKey(id={}, directoryId={directory})", key.id)
    };
    let all = || {
        let voters: Vec<String> = voters.iter().map(|voter| text(voter.key)).collect();
        voters.join(", ")
    };
    let (code, message) = match error {
        ChangeError::NotLeader => (ErrorCode::NotLeaderOrFollower, None),
        ChangeError::Pending => {
            let text =
                "Request timed out waiting for leader to handle previous voter change request";
            (ErrorCode::RequestTimedOut, Some(text.to_owned()))
        }
        ChangeError::NotReady => {
            let text = "Request timed out waiting for leader to establish HWM and fence previous voter changes";
            (ErrorCode::RequestTimedOut, Some(text.to_owned()))
        }
        ChangeError::Version(version) => {
            let text = format!(
                "Cluster doesn't support {operation} voter because the kraft.version feature is {version}"
            );
            (ErrorCode::UnsupportedVersion, Some(text))
        }
        ChangeError::Duplicate(id) => {
            let text = format!(
                "The voter id for {id} is already part of the set of voters [{}].",
                all()
            );
            (ErrorCode::DuplicateVoter, Some(text))
        }
        ChangeError::NotFound(key) => {
            let key = text(*key);
            let text = format!(
                "Cannot remove voter {key} from the set of voters [{}]",
                all()
            );
            (ErrorCode::VoterNotFound, Some(text))
        }
        ChangeError::LastVoter => {
            let text = format!("Cannot remove the last voter of [{}]", all());
            (ErrorCode::VoterNotFound, Some(text))
        }
        ChangeError::Unsupported(id) => {
            let text = format!("Node {id} doesn't support the finalized version of kraft.version");
            (ErrorCode::InvalidRequest, Some(text))
        }
        ChangeError::NotCaughtUp(key) => {
            let key = text(*key);
            let text = format!("Aborted add voter operation for {key} since it is lagging behind");
            (ErrorCode::RequestTimedOut, Some(text))
        }
        ChangeError::TimedOut => (ErrorCode::RequestTimedOut, None),
        ChangeError::Downgrade => {
            let text = "Can't downgrade the version of this feature.".to_owned();
            (ErrorCode::InvalidUpdateVersion, Some(text))
        }
    };
    match message {
        Some(text) => ApiError::new(code, text),
        None => ApiError::from(code),
    }
}
