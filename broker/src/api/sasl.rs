//! `SaslHandshake` (17) and `SaslAuthenticate` (36) outside a SASL exchange: returns the same errors as Kafka.
//! Pure.

use protocol::error_code::ErrorCode;
use protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};

use crate::api::{Call, CloseReason, Outcome};

pub(crate) fn handshake(call: &Call) -> Result<Outcome, CloseReason> {
    call.check::<SaslHandshakeRequest>()?;
    Ok(call.respond(&SaslHandshakeResponse {
        error_code: ErrorCode::IllegalSaslState.code(),
        ..Default::default()
    }))
}

pub(crate) fn authenticate(call: &Call) -> Result<Outcome, CloseReason> {
    call.check::<SaslAuthenticateRequest>()?;
    let text = "SaslAuthenticate request received after successful authentication";
    Ok(call.respond(&SaslAuthenticateResponse {
        error_code: ErrorCode::IllegalSaslState.code(),
        error_message: Some(text.to_owned()),
        ..Default::default()
    }))
}
