//! The HMAC that proves possession of a delegation token. It is never stored: every node computes
//! it. Pure.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use config::access::TokenSettings;
use metadata::image::ClusterImage;
use protocol::messages::metadata::DelegationTokenRecord;
use sasl::Secret;

use super::principal::Principal;

pub fn hmac(settings: &TokenSettings, token_id: &str) -> Bytes {
    Bytes::copy_from_slice(hmac::sign(&key(settings), token_id.as_bytes()).as_ref())
}

/// The token's password for SCRAM authentication.
pub fn password(settings: &TokenSettings, token_id: &str) -> Secret {
    Secret::new(STANDARD.encode(hmac(settings, token_id)))
}

/// The token with this HMAC.
pub fn find<'a>(
    settings: &TokenSettings,
    image: &'a ClusterImage,
    given: &[u8],
) -> Option<&'a DelegationTokenRecord> {
    let (key, mut tokens) = (key(settings), image.delegation_tokens.values());
    tokens.find(|token| hmac::verify(&key, token.token_id.as_bytes(), given).is_ok())
}

fn key(settings: &TokenSettings) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA512, settings.secret_key.expose().as_bytes())
}

/// The token's owner, requester and renewers.
pub fn owner_and_renewers(token: &DelegationTokenRecord) -> impl Iterator<Item = &String> {
    [&token.owner, &token.requester]
        .into_iter()
        .chain(&token.renewers)
}

pub fn is_owner_or_renewer(token: &DelegationTokenRecord, principal: &Principal) -> bool {
    owner_and_renewers(token).any(|permitted| **permitted == **principal.text())
}

pub fn is_expired(token: &DelegationTokenRecord, now_ms: i64) -> bool {
    token.expiration_timestamp.min(token.max_timestamp) < now_ms
}
