//! Converts between the Raft layer's types and Kafka's messages: `incoming` for requests from other nodes,
//! `outgoing` for requests to them. Pure.

pub(crate) mod incoming;
pub(crate) mod outgoing;

use protocol::error_code::ErrorCode;
use raft::Refusal;

fn code_of(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::FencedEpoch => ErrorCode::FencedLeaderEpoch,
        Refusal::UnknownEpoch => ErrorCode::UnknownLeaderEpoch,
        Refusal::NotLeader => ErrorCode::NotLeaderOrFollower,
        Refusal::Invalid => ErrorCode::InvalidRequest,
        Refusal::OtherVoter => ErrorCode::InvalidVoterKey,
        Refusal::SnapshotNotFound => ErrorCode::SnapshotNotFound,
        Refusal::Unavailable => ErrorCode::BrokerNotAvailable,
    }
}

fn refusal_of(code: i16) -> Option<Refusal> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => None,
        Some(ErrorCode::FencedLeaderEpoch) => Some(Refusal::FencedEpoch),
        Some(ErrorCode::UnknownLeaderEpoch) => Some(Refusal::UnknownEpoch),
        Some(ErrorCode::NotLeaderOrFollower) => Some(Refusal::NotLeader),
        Some(ErrorCode::InvalidRequest) => Some(Refusal::Invalid),
        Some(ErrorCode::InvalidVoterKey) => Some(Refusal::OtherVoter),
        Some(ErrorCode::SnapshotNotFound) => Some(Refusal::SnapshotNotFound),
        _ => Some(Refusal::Unavailable),
    }
}
