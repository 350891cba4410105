//! Delayed responses to `JoinGroup` and `SyncGroup`. Pure values.

use protocol::error_code::ErrorCode;
use protocol::messages::{JoinGroupResponse, SyncGroupResponse};

use crate::group::classic::{join_error_response, sync_error_response};

/// Identifies a waiting request. Its holder must send exactly one response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token {
    /// The shard of the connection.
    pub shard: usize,
    /// The request's number on that shard.
    pub number: u64,
}

/// The response to a waiting request.
#[derive(Debug, Clone, PartialEq)]
pub enum DelayedResponse {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
}

/// A response, addressed to the request that waits for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Reply {
    pub token: Token,
    pub response: DelayedResponse,
}

impl Reply {
    /// Replaces the response with a `NOT_COORDINATOR` error for the same request.
    pub fn into_not_coordinator(self) -> Self {
        let error = ErrorCode::NotCoordinator;
        let response = match self.response {
            DelayedResponse::Join(join) => {
                DelayedResponse::Join(join_error_response(&join.member_id, error))
            }
            DelayedResponse::Sync(_) => DelayedResponse::Sync(sync_error_response(error)),
        };
        Self { response, ..self }
    }
}
