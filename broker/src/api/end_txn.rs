//! `EndTxn` (26), versions 0-5: commits or aborts the transaction. The response is sent when the decision is
//! durable, and the markers are written afterwards. Shell.
//!
//! From version 5 on, every transaction ends with an epoch bump, and the response carries the new epoch (KIP-890).

use coordinator::txn::end::EndRequest;
use coordinator::txn::transaction::{ProducerIdentity, TransactionVersion};
use protocol::error_code::ErrorCode;
use protocol::messages::{EndTxnRequest, EndTxnResponse};

use crate::api::common::producer_fencing;
use crate::api::{Call, CloseReason, Outcome};
use crate::txn::requests;

const BUMPS_EPOCH_FROM_VERSION: i16 = 5;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: EndTxnRequest = call.request()?;
    let version = call.header.api_version;
    let ended = if request.transactional_id.is_empty() {
        Err(ErrorCode::InvalidRequest)
    } else {
        let request = EndRequest {
            transactional_id: request.transactional_id,
            producer: ProducerIdentity {
                id: request.producer_id,
                epoch: request.producer_epoch,
            },
            committed: request.committed,
            version: if version >= BUMPS_EPOCH_FROM_VERSION {
                TransactionVersion::EpochBump
            } else {
                TransactionVersion::Classic
            },
        };
        requests::end(&call.connection.shard, request).await
    };
    let response = match ended {
        Ok(producer) => EndTxnResponse {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            ..Default::default()
        },
        Err(error) => EndTxnResponse {
            error_code: producer_fencing::fencing_error(error, version).into(),
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        },
    };
    Ok(call.respond(&response))
}
