//! Wraps a client's request in an `Envelope` for forwarding to a remote controller, and unwraps the response.
//! Pure.

use std::net::IpAddr;

use bytes::Bytes;
use protocol::codec::{DecodeError, Message as _, Reader, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::{EnvelopeRequest, EnvelopeResponse};
use security::principal::Requester;

#[derive(Debug, thiserror::Error)]
pub(super) enum EnvelopeError {
    #[error("it is not the active controller")]
    NotController,
    #[error("the request failed: {}", .0.map_or("an unknown error", ErrorCode::name))]
    Rejected(Option<ErrorCode>),
    #[error("malformed response: {0}")]
    Malformed(#[from] DecodeError),
}

pub(super) fn wrap<R: Request>(
    request: &R,
    version: i16,
    requester: &Requester,
) -> EnvelopeRequest {
    let mut inner = Writer::new();
    let header = RequestHeader {
        api_key: R::KEY.code(),
        api_version: version,
        correlation_id: 0,
        client_id: requester.client_id.as_deref().map(Into::into),
    };
    header.encode(&mut inner);
    request.encode(&mut inner, version);
    let mut principal = Writer::new();
    principal.i16(0);
    let caller = &requester.caller;
    let (kind, name) = caller.principal.parts();
    principal.compact_string(kind);
    principal.compact_string(name);
    principal.bool(caller.principal.has_token);
    principal.empty_tagged_fields();
    EnvelopeRequest {
        request_data: inner.freeze(),
        request_principal: Some(principal.freeze()),
        client_host_address: match caller.address {
            IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
            IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
        },
    }
}

pub(super) fn unwrap<R: Request>(
    response: EnvelopeResponse,
    version: i16,
) -> Result<R::Response, EnvelopeError> {
    match ErrorCode::from_code(response.error_code) {
        Some(ErrorCode::None) => {}
        Some(ErrorCode::NotController) => return Err(EnvelopeError::NotController),
        other => return Err(EnvelopeError::Rejected(other)),
    }
    let mut reader = Reader::new(response.response_data.unwrap_or_default());
    ResponseHeader::decode(&mut reader, R::KEY, version)?;
    Ok(R::Response::decode(&mut reader, version)?)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use protocol::messages::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
    use security::principal::{Caller, Principal};

    use super::*;

    #[test]
    fn request_and_response_round_trip() {
        let topic = CreatableTopic {
            name: String::from("orders"),
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            ..CreateTopicsRequest::default()
        };
        let caller = Caller::new(Principal::new("User", "a", true), [10, 0, 0, 7].into());
        let wrapped = wrap(
            &request,
            7,
            &Requester {
                caller,
                client_id: None,
            },
        );
        assert_eq!(
            wrapped.request_principal.unwrap(),
            "\0\0\x05User\x02a\x01\0"
        );
        assert_eq!(*wrapped.client_host_address, [10, 0, 0, 7]);
        let mut reader = Reader::new(wrapped.request_data);
        let header = RequestHeader::decode(&mut reader).unwrap();
        assert_eq!(header.api_version, 7);
        assert_eq!(
            CreateTopicsRequest::decode(&mut reader, 7).unwrap(),
            request
        );

        let mut writer = Writer::new();
        let header = ResponseHeader { correlation_id: 0 };
        header.encode(&mut writer, CreateTopicsRequest::KEY, 7);
        let response = CreateTopicsResponse::default();
        response.encode(&mut writer, 7);
        let envelope = |error: ErrorCode| EnvelopeResponse {
            response_data: Some(writer.as_slice().to_vec().into()),
            error_code: error.code(),
        };
        let read = unwrap::<CreateTopicsRequest>(envelope(ErrorCode::None), 7);
        assert_eq!(read.unwrap(), response);
        let moved = unwrap::<CreateTopicsRequest>(envelope(ErrorCode::NotController), 7);
        assert_matches!(moved, Err(EnvelopeError::NotController));
        let empty = EnvelopeResponse::default();
        assert!(unwrap::<CreateTopicsRequest>(empty, 7).is_err());
    }
}
