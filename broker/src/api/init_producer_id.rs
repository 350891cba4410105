//! `InitProducerId` (22), versions 0-5: ids for idempotent and transactional producers. Shell.
//!
//! The controller allocates blocks of ids. The broker holds one block and requests the next before it is used up. A
//! transactional id keeps its producer id, which its coordinator manages.

use std::rc::Rc;

use coordinator::txn::init::InitRequest;
use coordinator::txn::transaction::ProducerIdentity;
use protocol::error_code::ErrorCode;
use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};

use crate::api::{Call, CloseReason, Outcome};
use crate::shard::Shard;
use crate::txn::{producer_ids, requests};

/// The value for "no producer id".
const NONE: i64 = -1;
const FENCED_FROM_VERSION: i16 = 4;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: InitProducerIdRequest = call.request()?;
    let response = match init(&call.connection.shard, request).await {
        Ok(producer) => InitProducerIdResponse {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            ..Default::default()
        },
        Err(error) => InitProducerIdResponse {
            error_code: fencing_error(error, call.header.api_version).into(),
            producer_id: NONE,
            producer_epoch: -1,
            ..Default::default()
        },
    };
    Ok(call.respond(&response))
}

async fn init(
    shard: &Rc<Shard>,
    request: InitProducerIdRequest,
) -> Result<ProducerIdentity, ErrorCode> {
    let named = ProducerIdentity {
        id: request.producer_id,
        epoch: request.producer_epoch,
    };
    // The id and the epoch must be both set or both unset.
    if (named.id == NONE) != (named.epoch == -1) {
        return Err(ErrorCode::InvalidRequest);
    }
    let Some(transactional_id) = request.transactional_id else {
        let id = producer_ids::next(shard).await?;
        return Ok(ProducerIdentity { id, epoch: 0 });
    };
    if transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let timeout_ms = request.transaction_timeout_ms;
    if !(1..=shard.settings.transactions.timeout_ms_max).contains(&timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    let request = InitRequest {
        transactional_id,
        timeout_ms,
        expected: (named.id != NONE).then_some(named),
    };
    requests::init(shard, request).await
}

/// Clients before KIP-588 expect `INVALID_PRODUCER_EPOCH` instead of `PRODUCER_FENCED`.
fn fencing_error(error: ErrorCode, version: i16) -> ErrorCode {
    if error == ErrorCode::ProducerFenced && version < FENCED_FROM_VERSION {
        ErrorCode::InvalidProducerEpoch
    } else {
        error
    }
}
