//! `Envelope` (58), version 0: a client's request that a broker forwards with the client's principal and address.
//! Shell.
//!
//! Errors of the embedded request go into the embedded response. The envelope's error code is for what the broker
//! must act on: an unsupported version, or a controller that is not active.

use std::net::IpAddr;

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message as _, Reader};
use protocol::error_code::ErrorCode;
use protocol::frame::RequestHeader;
use protocol::messages::data::DefaultPrincipalData;
use protocol::messages::{EnvelopeRequest, EnvelopeResponse};
use security::principal::{Caller, Principal};

use crate::api::{Call, CloseReason, HandlerResult, Outcome};

pub(super) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: EnvelopeRequest = call.request()?;
    let response = match handle_embedded(&call, request).await {
        Ok(response) => EnvelopeResponse {
            response_data: Some(response),
            error_code: ErrorCode::None.code(),
        },
        Err(code) => {
            let (peer, name) = (call.connection.peer, code.name());
            tracing::warn!(%peer, "rejected a request forwarded by a broker: {name}");
            EnvelopeResponse {
                response_data: None,
                error_code: code.code(),
            }
        }
    };
    Ok(call.respond(&response))
}

async fn handle_embedded(call: &Call, request: EnvelopeRequest) -> Result<Bytes, ErrorCode> {
    let caller = caller(&request)?;
    let mut reader = Reader::new(request.request_data);
    let header = RequestHeader::decode(&mut reader).map_err(|_| ErrorCode::InvalidRequest)?;
    let key = ApiKey::from_code(header.api_key)
        .filter(|key| key.is_forwarded() && super::SERVED.contains(key))
        .ok_or(ErrorCode::InvalidRequest)?;
    if !key.versions().contains(header.api_version) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let inner = call.embedded(caller, key, header, reader.rest());
    match Box::pin(super::handle(inner)).await {
        Ok(HandlerResult::Ready(Outcome::Respond(response))) => Ok(response.unframed()),
        Err(CloseReason::NoController) => Err(ErrorCode::NotController),
        Ok(_) | Err(_) => Err(ErrorCode::InvalidRequest),
    }
}

fn caller(request: &EnvelopeRequest) -> Result<Caller, ErrorCode> {
    let octets = &*request.client_host_address;
    let address = <[u8; 4]>::try_from(octets)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from));
    let address = address.map_err(|_| ErrorCode::InvalidRequest)?;
    let mut reader = Reader::new(request.request_principal.clone().unwrap_or_default());
    let principal = reader
        .i16()
        .and_then(|version| DefaultPrincipalData::decode(&mut reader, version));
    match principal {
        Ok(data) => Ok(Caller::new(
            Principal::new(&data.r#type, &data.name, data.token_authenticated),
            address,
        )),
        Err(_) => Err(ErrorCode::PrincipalDeserializationFailure),
    }
}
