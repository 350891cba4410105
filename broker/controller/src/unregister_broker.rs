//! `UnregisterBroker`: removes a broker's registration from the cluster. Pure.

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::UnregisterBrokerRecord;
use protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::broker_changes::partition_changes;
use crate::replication_rules::ReplicationRules;
use crate::{ControllerSettings, OPERATION_RECORDS_MAX, Outcome};

pub fn unregister_broker(
    image: &ClusterImage,
    request: &UnregisterBrokerRequest,
    settings: &ControllerSettings,
) -> Outcome<UnregisterBrokerResponse> {
    match decide(image, request.broker_id, settings) {
        Ok(records) => (records, UnregisterBrokerResponse::default()),
        Err(error) => {
            let response = UnregisterBrokerResponse {
                error_code: error.code.code(),
                error_message: error.message,
                ..Default::default()
            };
            (Vec::new(), response)
        }
    }
}

/// Removes the broker from all ISRs. Replica assignments still name it until they are changed.
fn decide(
    image: &ClusterImage,
    id: i32,
    settings: &ControllerSettings,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let Some(broker) = image.brokers.get(&id) else {
        let text = format!("Broker ID {id} is not currently registered");
        return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, text));
    };
    if id == settings.node_id {
        // Kafka accepts this request, and the broker then serves no partitions.
        let text = format!("Broker ID {id} runs and serves this cluster; stop it first");
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    let fenced_image = image.with_broker(id, |broker| broker.fenced = true);
    let rules = ReplicationRules::new(&fenced_image, settings);
    let mut records = partition_changes(&rules, id, false, |_| true);
    if records.len() >= OPERATION_RECORDS_MAX {
        return Err(ApiError::too_large());
    }
    let record = UnregisterBrokerRecord {
        broker_id: id,
        broker_epoch: broker.epoch,
    };
    records.push(record.into());
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{apply, cluster, settings};

    #[test]
    fn only_a_registered_remote_broker_is_unregistered() {
        let image = cluster(2);
        let unregister = |broker_id| {
            unregister_broker(&image, &UnregisterBrokerRequest { broker_id }, &settings())
        };
        for (id, code) in [
            (1, ErrorCode::InvalidRequest),
            (77, ErrorCode::BrokerIdNotRegistered),
            (-1, ErrorCode::BrokerIdNotRegistered),
        ] {
            let (records, response) = unregister(id);
            assert_eq!((records.len(), response.error_code), (0, code.code()));
        }
        let (records, response) = unregister(2);
        assert_eq!(response.error_code, 0);
        assert!(!apply(&image, &records).brokers.contains_key(&2));
    }
}
