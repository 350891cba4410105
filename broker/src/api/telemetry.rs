//! `GetTelemetrySubscriptions` (71) and `PushTelemetry` (72): tells a client which metrics to push (KIP-714), and
//! exports the pushed ones with the broker's metrics. Shell.

use metadata::client_metrics::instances::Push;
use metadata::client_metrics::subscriptions::{ClientAttributes, ClientSubscription};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest,
    PushTelemetryResponse,
};
use protocol::records::{Compression, decompress};
use protocol::types::Uuid;
use runtime::clock;

use crate::api::{Call, CloseReason, Outcome};
use crate::metrics::pushed;

/// The accepted codecs, in Kafka's order of preference.
const CODECS: [Compression; 4] = [
    Compression::Zstd,
    Compression::Lz4,
    Compression::Gzip,
    Compression::Snappy,
];

pub(crate) fn subscriptions(call: &Call) -> Result<Outcome, CloseReason> {
    let request: GetTelemetrySubscriptionsRequest = call.request()?;
    let shard = &call.connection.shard;
    let mut instances = shard.telemetry.instances.borrow_mut();
    let id = match request.client_instance_id {
        Uuid::ZERO => instances.new_id(),
        given => given,
    };
    let subscription = subscription_for(call, id);
    if let Err(code) = instances.record_subscription(id, subscription.interval_ms, clock::now_ms())
    {
        return Ok(call.respond(&GetTelemetrySubscriptionsResponse {
            error_code: code.code(),
            ..Default::default()
        }));
    }
    let bytes_max = shard.settings.limits.telemetry_bytes_max;
    Ok(call.respond(&GetTelemetrySubscriptionsResponse {
        client_instance_id: id,
        subscription_id: subscription.subscription_id,
        accepted_compression_types: codec_ids(),
        push_interval_ms: subscription.interval_ms,
        telemetry_max_bytes: i32::try_from(bytes_max).unwrap_or(i32::MAX),
        delta_temporality: true,
        requested_metrics: subscription.metrics,
        ..Default::default()
    }))
}

pub(crate) fn push(call: &Call) -> Result<Outcome, CloseReason> {
    let request: PushTelemetryRequest = call.request()?;
    let shard = &call.connection.shard;
    let push = Push {
        id: request.client_instance_id,
        subscription_id: request.subscription_id,
        terminating: request.terminating,
        compression_type: request.compression_type,
        bytes: request.metrics.len(),
    };
    let subscription = subscription_for(call, push.id);
    let bytes_max = shard.settings.limits.telemetry_bytes_max as usize;
    let mut instances = shard.telemetry.instances.borrow_mut();
    let sent = instances
        .record_push(push, &subscription, bytes_max, clock::now_ms())
        .and_then(|()| export(call, &request, bytes_max));
    Ok(call.respond(&PushTelemetryResponse {
        error_code: sent.err().unwrap_or(ErrorCode::None).code(),
        ..Default::default()
    }))
}

/// Decompresses the payload, up to `bytes_max`, and exports it.
fn export(call: &Call, request: &PushTelemetryRequest, bytes_max: usize) -> Result<(), ErrorCode> {
    let codec = Compression::from_id(request.compression_type.into());
    if request.metrics.is_empty() {
        return Ok(());
    }
    let offer =
        |payload: &[u8]| pushed::offer(call.client_id(), request.client_instance_id, payload);
    match codec {
        None => Err(ErrorCode::UnsupportedCompressionType),
        Some(Compression::None) => {
            offer(&request.metrics);
            Ok(())
        }
        Some(codec) => decompress(codec, &request.metrics, bytes_max)
            .map(|payload| offer(&payload))
            .map_err(|_| ErrorCode::InvalidRecord),
    }
}

fn codec_ids() -> Vec<i8> {
    let ids = CODECS.iter().map(|codec| codec.id());
    ids.filter_map(|id| i8::try_from(id).ok()).collect()
}

fn subscription_for(call: &Call, id: Uuid) -> ClientSubscription {
    let connection = &call.connection;
    let (software, version) = connection.client_software.borrow().clone();
    let client = ClientAttributes([
        id.to_string(),
        call.client_id().to_owned(),
        software,
        version,
        connection.peer.ip().to_string(),
        connection.peer.port().to_string(),
    ]);
    let shard = &connection.shard;
    let subscriptions = shard.telemetry.subscriptions(&shard.image());
    subscriptions.subscription_for(id, &client)
}
