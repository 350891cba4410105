//! Keeps the meaning of a client's request that is forwarded to a controller with older API versions. Pure.

use protocol::codec::{Reader, Request, Writer};
use protocol::messages::UpdateFeaturesResponse;

/// The first version of `UpdateFeatures` whose response has no result for each feature.
const NO_RESULTS_FROM_VERSION: i16 = 2;

/// The version in which to forward a request that arrived in `version`, to a controller that supports up to
/// `newest`. `None` if the controller lacks the API, or if its version would drop a field that the client has set.
pub(super) fn forwarded_version<R: Request>(
    request: &R,
    version: i16,
    newest: Option<i16>,
) -> Option<i16> {
    let newest = newest?;
    if version <= newest {
        return Some(version);
    }
    let mut writer = Writer::new();
    request.encode(&mut writer, newest);
    let received = R::decode(&mut Reader::new(writer.freeze()), newest).ok()?;
    (received == *request).then_some(newest)
}

/// Makes the failure of one feature the top-level error, if the client's version has no other place for it.
pub(super) fn report_failed_update(response: &mut UpdateFeaturesResponse, version: i16) {
    let failed = response
        .results
        .iter()
        .find(|result| result.error_code != 0);
    if let Some(failed) = failed
        && version >= NO_RESULTS_FROM_VERSION
        && response.error_code == 0
    {
        response.error_code = failed.error_code;
        response.error_message.clone_from(&failed.error_message);
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::{AlterPartitionReassignmentsRequest, UpdatableFeatureResult};

    use super::*;

    #[test]
    fn a_request_is_lowered_only_if_nothing_is_lost() {
        let mut request = AlterPartitionReassignmentsRequest::default();
        assert_eq!(forwarded_version(&request, 1, Some(0)), Some(0));
        assert_eq!(forwarded_version(&request, 0, Some(1)), Some(0));
        assert_eq!(forwarded_version(&request, 1, None), None);
        request.allow_replication_factor_change = false;
        assert_eq!(forwarded_version(&request, 1, Some(0)), None);
        assert_eq!(forwarded_version(&request, 1, Some(1)), Some(1));
    }

    #[test]
    fn a_failed_feature_update_is_reported_in_every_version() {
        let top_level_error = |version| {
            let failed = UpdatableFeatureResult {
                error_code: 95,
                ..Default::default()
            };
            let mut response = UpdateFeaturesResponse {
                results: vec![failed],
                ..Default::default()
            };
            report_failed_update(&mut response, version);
            response.error_code
        };
        assert_eq!([1, 2].map(top_level_error), [0, 95]);
    }
}
