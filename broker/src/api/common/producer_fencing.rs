//! What the requests of transactional producers have in common. Pure.

use protocol::error_code::ErrorCode;

/// Clients before KIP-588 expect `INVALID_PRODUCER_EPOCH` instead of `PRODUCER_FENCED`.
const FENCED_FROM_VERSION: i16 = 2;

/// Maps the error for this version of a request that adds to a transaction or ends it.
pub(crate) fn fencing_error(error: ErrorCode, version: i16) -> ErrorCode {
    if error == ErrorCode::ProducerFenced && version < FENCED_FROM_VERSION {
        ErrorCode::InvalidProducerEpoch
    } else {
        error
    }
}
