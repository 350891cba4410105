//! `AllocateProducerIds`: gives each broker blocks of a thousand producer ids. Pure.

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::ProducerIdsRecord;
use protocol::messages::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};

use crate::Outcome;

pub(crate) const PRODUCER_ID_BLOCK: i32 = 1_000;

pub fn allocate_producer_ids(
    image: &ClusterImage,
    request: &AllocateProducerIdsRequest,
) -> Outcome<AllocateProducerIdsResponse> {
    let reject = |code: ErrorCode| {
        let response = AllocateProducerIdsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        (Vec::new(), response)
    };
    if !image.is_registered(request.broker_id, request.broker_epoch) {
        return reject(ErrorCode::StaleBrokerEpoch);
    }
    let first = image.next_producer_id;
    let Some(next) = first.checked_add(i64::from(PRODUCER_ID_BLOCK)) else {
        return reject(ErrorCode::UnknownServerError);
    };
    let record = ProducerIdsRecord {
        broker_id: request.broker_id,
        broker_epoch: request.broker_epoch,
        next_producer_id: next,
    };
    let response = AllocateProducerIdsResponse {
        producer_id_start: first,
        producer_id_len: PRODUCER_ID_BLOCK,
        ..Default::default()
    };
    (vec![record.into()], response)
}
