//! Builds `DescribeCluster` responses for broker and controller listeners. Pure.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse};

use crate::describe_topics::{DescribeContext, controller_id};
use crate::image::{ClusterImage, NO_LEADER};
use crate::records::CONTROLLER_REGISTRATION;

const BROKER_ENDPOINTS: i8 = 1;
const CONTROLLER_ENDPOINTS: i8 = 2;

pub fn describe_cluster(
    image: &ClusterImage,
    request: &DescribeClusterRequest,
    context: DescribeContext<'_>,
) -> DescribeClusterResponse {
    // Version 0 has no endpoint type and implies broker endpoints.
    if let Err(error) = check_endpoints(request.endpoint_type, BROKER_ENDPOINTS, 1) {
        return error_response(error);
    }
    let listed = image
        .brokers
        .values()
        .filter(|broker| request.include_fenced_brokers || !broker.fenced);
    let brokers = listed.filter_map(|broker| {
        let endpoint = broker.endpoint(context.listener)?;
        Some(DescribeClusterBroker {
            broker_id: broker.id,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: broker.rack.clone(),
            is_fenced: broker.fenced,
        })
    });
    DescribeClusterResponse {
        endpoint_type: BROKER_ENDPOINTS,
        cluster_id: image.cluster_id.to_string(),
        controller_id: controller_id(image, context.node_id),
        brokers: brokers.collect(),
        ..Default::default()
    }
}

/// The response on a controller listener: the controllers registered with that listener, and the active one.
pub fn describe_controllers(
    image: &ClusterImage,
    request: &DescribeClusterRequest,
    version: i16,
    listener: &str,
    leader: Option<i32>,
) -> DescribeClusterResponse {
    if let Err(error) = check_endpoints(request.endpoint_type, CONTROLLER_ENDPOINTS, version) {
        return error_response(error);
    }
    if (1..CONTROLLER_REGISTRATION).contains(&image.metadata_version()) {
        let text =
            "Direct-to-controller communication is not supported with the current MetadataVersion.";
        return DescribeClusterResponse {
            // An unformatted broker needs only the id.
            cluster_id: image.cluster_id.to_string(),
            ..error_response(ApiError::new(ErrorCode::UnsupportedVersion, text))
        };
    }
    let described = image.controllers.values().filter_map(|controller| {
        let mut endpoints = controller.end_points.iter();
        let endpoint = endpoints.find(|endpoint| endpoint.name == listener)?;
        Some(DescribeClusterBroker {
            broker_id: controller.controller_id,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            ..Default::default()
        })
    });
    let brokers: Vec<DescribeClusterBroker> = described.collect();
    let leader = leader.filter(|id| brokers.iter().any(|node| node.broker_id == *id));
    DescribeClusterResponse {
        endpoint_type: CONTROLLER_ENDPOINTS,
        cluster_id: image.cluster_id.to_string(),
        controller_id: leader.unwrap_or(NO_LEADER),
        brokers,
        ..Default::default()
    }
}

fn check_endpoints(requested: i8, actual: i8, version: i16) -> Result<(), ApiError> {
    let name = |endpoints: i8| match endpoints {
        BROKER_ENDPOINTS => "BROKER",
        _ => "CONTROLLER",
    };
    let (code, text) = match requested {
        _ if requested == actual => return Ok(()),
        BROKER_ENDPOINTS | CONTROLLER_ENDPOINTS => {
            let (actual, requested) = (name(actual), name(requested));
            let text = format!(
                "The request was sent to an endpoint of type {actual}, but we wanted an endpoint of \
                 type {requested}"
            );
            (ErrorCode::MismatchedEndpointType, text)
        }
        other => {
            let text = format!("Unsupported endpoint type {other}");
            (ErrorCode::UnsupportedEndpointType, text)
        }
    };
    Err(match version {
        0 => ApiError::new(ErrorCode::InvalidRequest, text),
        _ => ApiError::new(code, text),
    })
}

fn error_response(error: ApiError) -> DescribeClusterResponse {
    DescribeClusterResponse {
        error_code: error.code.code(),
        error_message: error.message,
        endpoint_type: BROKER_ENDPOINTS,
        ..Default::default()
    }
}
