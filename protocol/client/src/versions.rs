//! API version negotiation: a connection uses the highest version that both sides support. Shell,
//! around one rule.
//!
//! A broker that does not support our `ApiVersions` version sends a version 0 response with
//! `UNSUPPORTED_VERSION` and the range that it does support.

use std::collections::BTreeMap;

use protocol::api_key::{ApiKey, VersionRange};
use protocol::codec::{Message, Request};
use protocol::error_code::ErrorCode;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};

use super::connection::{Connection, ConnectionError};
use super::identity::NodeIdentity;

/// The API versions and features that a broker advertises.
#[derive(Debug, Default)]
pub struct Versions {
    ranges: BTreeMap<i16, VersionRange>,
    /// The finalized feature levels of the cluster.
    pub features: BTreeMap<String, i16>,
}

impl Versions {
    /// The highest version of an API that both sides support.
    #[must_use]
    pub fn newest<R: Request>(&self) -> Option<i16> {
        let schema = R::VERSIONS;
        let served = R::KEY.versions();
        let offered = self.ranges.get(&R::KEY.code())?;
        let newest = schema.max.min(served.max).min(offered.max);
        (newest >= R::KEY.baseline_version().max(offered.min)).then_some(newest)
    }
}

impl From<&ApiVersionsResponse> for Versions {
    fn from(response: &ApiVersionsResponse) -> Self {
        let range = |min, max| VersionRange { min, max };
        let offered = response.api_keys.iter();
        let features = response.finalized_features.iter();
        Self {
            ranges: offered
                .map(|api| (api.api_key, range(api.min_version, api.max_version)))
                .collect(),
            features: features
                .map(|feature| (feature.name.clone(), feature.max_version_level))
                .collect(),
        }
    }
}

/// Sends `ApiVersions`, and retries with a lower version if the broker rejects ours.
pub(super) async fn negotiate(
    connection: &mut Connection,
    expected: Option<&NodeIdentity>,
) -> Result<Versions, ConnectionError> {
    let request = ApiVersionsRequest {
        client_software_name: env!("CARGO_PKG_NAME").to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_id: expected.map(|node| node.cluster_id.to_string()),
        node_id: expected.map_or(-1, |node| node.node_id),
    };
    let mut version = ApiVersionsRequest::VERSIONS.max;
    loop {
        connection.outlet.send(&request, version).await?;
        let frame = connection.inlet.frame().await?;
        let rejected = is_rejected(&frame);
        let read_as = if rejected { 0 } else { version };
        let response = connection
            .inlet
            .decode::<ApiVersionsRequest>(frame, read_as)?;
        if let Some(expected) = expected
            && response.error_code == ErrorCode::RebootstrapRequired.code()
        {
            return Err(ConnectionError::WrongNode {
                address: connection.address(),
                node_id: expected.node_id,
            });
        }
        let versions = Versions::from(&response);
        if !rejected && response.error_code == ErrorCode::None.code() {
            return Ok(versions);
        }
        let older = versions.newest::<ApiVersionsRequest>().unwrap_or(0);
        if older >= version {
            return Err(ConnectionError::NoVersion(ApiKey::ApiVersions));
        }
        version = older;
    }
}

/// Whether the response is `UNSUPPORTED_VERSION`. In every version, the error code is the first
/// field after the header.
fn is_rejected(frame: &[u8]) -> bool {
    let code = ErrorCode::UnsupportedVersion.code().to_be_bytes();
    frame
        .get(size_of::<i32>()..)
        .is_some_and(|body| body.starts_with(&code))
}

#[cfg(test)]
mod tests {
    use protocol::messages::{ApiVersion, ProduceRequest};

    use super::*;

    fn offering(min_version: i16, max_version: i16) -> Versions {
        let api = ApiVersion {
            api_key: ApiKey::Produce.code(),
            min_version,
            max_version,
        };
        let response = ApiVersionsResponse {
            api_keys: vec![api],
            ..ApiVersionsResponse::default()
        };
        Versions::from(&response)
    }

    #[test]
    fn the_newest_version_that_both_know_is_chosen() {
        let newest = ProduceRequest::VERSIONS.max;
        for (min, max, chosen) in [
            (0, newest, Some(newest)),
            (0, 9, Some(9)),
            (0, 2, None),
            (3, newest + 2, Some(newest)),
            (newest + 1, newest + 2, None),
        ] {
            let offered = offering(min, max);
            assert_eq!(offered.newest::<ProduceRequest>(), chosen, "{min} to {max}");
        }
        assert_eq!(Versions::default().newest::<ProduceRequest>(), None);
    }
}
