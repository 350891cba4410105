//! `UnregisterController`: removes a controller's registration from the cluster. Pure. The voter set is not changed.

use metadata::image::ClusterImage;
use metadata::records::CONTROLLER_UNREGISTRATION;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::UnregisterControllerRecord;
use protocol::messages::{UnregisterControllerRequest, UnregisterControllerResponse};

use crate::{ControllerSettings, Outcome};

pub fn unregister_controller(
    image: &ClusterImage,
    request: &UnregisterControllerRequest,
    settings: &ControllerSettings,
) -> Outcome<UnregisterControllerResponse> {
    let controller_id = request.controller_id;
    if let Err(error) = check(image, controller_id, settings.node_id) {
        let response = UnregisterControllerResponse {
            error_code: error.code.code(),
            error_message: error.message,
            ..Default::default()
        };
        return (Vec::new(), response);
    }
    let record = UnregisterControllerRecord { controller_id };
    (vec![record.into()], UnregisterControllerResponse::default())
}

/// The checks run in Kafka's order.
fn check(image: &ClusterImage, id: i32, active_id: i32) -> Result<(), ApiError> {
    if id == active_id {
        let text = "Controller cannot unregister itself while it is active.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    if image.metadata_version() < CONTROLLER_UNREGISTRATION {
        let text = "The current MetadataVersion is too old to support controller unregistration.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
    }
    if !image.controllers.contains_key(&id) {
        let text = format!("Controller ID {id} is not currently registered.");
        return Err(ApiError::new(ErrorCode::ControllerIdNotRegistered, text));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use metadata::image::METADATA_VERSION;
    use protocol::messages::metadata::RegisterControllerRecord;

    use super::*;
    use crate::features::level_record;
    use crate::fixtures::{apply, cluster, settings};

    #[test]
    fn only_another_registered_controller_is_unregistered() {
        let registration = |controller_id| {
            let record = RegisterControllerRecord {
                controller_id,
                ..Default::default()
            };
            record.into()
        };
        let image = apply(&cluster(1), &[registration(1), registration(2)]);
        let older = apply(&image, &[level_record(METADATA_VERSION, 32)]);
        let unregister = |image: &ClusterImage, controller_id| {
            let request = UnregisterControllerRequest { controller_id };
            unregister_controller(image, &request, &settings())
        };
        for (image, id, code) in [
            (&image, 1, ErrorCode::InvalidRequest),
            (&image, 3, ErrorCode::ControllerIdNotRegistered),
            (&older, 2, ErrorCode::UnsupportedVersion),
        ] {
            let (records, response) = unregister(image, id);
            assert_eq!((records.len(), response.error_code), (0, code.code()));
        }
        let (records, response) = unregister(&image, 2);
        assert_eq!(response.error_code, 0);
        let controllers = apply(&image, &records).controllers;
        assert!(controllers.contains_key(&1) && !controllers.contains_key(&2));
    }
}
