//! Converts between the Raft layer's types and Kafka's messages: `incoming` for requests from other nodes,
//! `outgoing` for requests to them. Pure.

pub(crate) mod incoming;
pub(crate) mod outgoing;

use protocol::error_code::ErrorCode;
use raft::Rejection;

fn code_of(rejection: Rejection) -> ErrorCode {
    match rejection {
        Rejection::FencedEpoch => ErrorCode::FencedLeaderEpoch,
        Rejection::UnknownEpoch => ErrorCode::UnknownLeaderEpoch,
        Rejection::NotLeader => ErrorCode::NotLeaderOrFollower,
        Rejection::Invalid => ErrorCode::InvalidRequest,
        Rejection::InvalidVoterKey => ErrorCode::InvalidVoterKey,
        Rejection::SnapshotNotFound => ErrorCode::SnapshotNotFound,
        Rejection::Unavailable => ErrorCode::BrokerNotAvailable,
    }
}

fn refusal_of(code: i16) -> Option<Rejection> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => None,
        Some(ErrorCode::FencedLeaderEpoch) => Some(Rejection::FencedEpoch),
        Some(ErrorCode::UnknownLeaderEpoch) => Some(Rejection::UnknownEpoch),
        Some(ErrorCode::NotLeaderOrFollower) => Some(Rejection::NotLeader),
        Some(ErrorCode::InvalidRequest) => Some(Rejection::Invalid),
        Some(ErrorCode::InvalidVoterKey) => Some(Rejection::InvalidVoterKey),
        Some(ErrorCode::SnapshotNotFound) => Some(Rejection::SnapshotNotFound),
        _ => Some(Rejection::Unavailable),
    }
}
