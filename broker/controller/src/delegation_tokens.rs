//! Creates, renews and expires delegation tokens, and removes the expired ones. Pure.

use std::collections::BTreeSet;

use config::access::TokenSettings;
use metadata::image::ClusterImage;
use metadata::records::{DELEGATION_TOKENS, MetadataRecord};
use metadata::uuid::random_id;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{DelegationTokenRecord, RemoveDelegationTokenRecord};
use protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse, RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};
use security::delegation_token::{self, is_expired};
use security::principal::Principal;

use super::{Outcome, Random};

/// Limits the size of a token's principals, because any user can create tokens and every node stores them.
const NAMES_BYTES_MAX: usize = 16 << 10;
const REMOVALS_MAX: usize = 1_000;

/// The context of one user's delegation token request.
#[derive(Debug)]
pub struct Tokens<'a> {
    pub image: &'a ClusterImage,
    pub settings: Option<&'a TokenSettings>,
    pub requester: &'a Principal,
    pub now_ms: i64,
}

impl Tokens<'_> {
    pub fn create(
        &self,
        request: &CreateDelegationTokenRequest,
        random: Random<'_>,
    ) -> Outcome<CreateDelegationTokenResponse> {
        let owner = owner(request, self.requester);
        let base_response = |error| response_with_principals(&owner, self.requester, error);
        let settings = match self.enabled() {
            Ok(settings) => settings,
            Err(error) => return (Vec::new(), base_response(error)),
        };

        let max_timestamp = self.after(request.max_lifetime_ms, settings.lifetime_ms_max);
        let token = DelegationTokenRecord {
            owner: owner.to_string(),
            requester: self.requester.to_string(),
            renewers: request
                .renewers
                .iter()
                .map(|renewer| Principal::named(&renewer.principal_name).to_string())
                .collect(),
            issue_timestamp: self.now_ms,
            max_timestamp,
            expiration_timestamp: max_timestamp.min(self.now_ms.saturating_add(settings.expiry_ms)),
            token_id: random_id(random).to_string(),
        };
        let names = token
            .renewers
            .iter()
            .chain([&token.owner, &token.requester]);
        if names.map(String::len).sum::<usize>() > NAMES_BYTES_MAX {
            return (Vec::new(), base_response(ErrorCode::InvalidRequest));
        }
        let response = CreateDelegationTokenResponse {
            issue_timestamp_ms: token.issue_timestamp,
            expiry_timestamp_ms: token.expiration_timestamp,
            max_timestamp_ms: max_timestamp,
            token_id: token.token_id.clone(),
            hmac: delegation_token::hmac(settings, &token.token_id),
            ..base_response(ErrorCode::None)
        };
        (vec![token.into()], response)
    }

    pub fn renew(
        &self,
        request: &RenewDelegationTokenRequest,
    ) -> Outcome<RenewDelegationTokenResponse> {
        let renewed = self.find(&request.hmac).and_then(|token| {
            let renewed = self.with_expiry(
                token,
                self.after(request.renew_period_ms, self.enabled()?.expiry_ms),
            )?;
            self.check_owner_or_renewer(token).map(|()| renewed)
        });
        let (records, (error_code, expiry_timestamp_ms)) = outcome(renewed);
        (
            records,
            RenewDelegationTokenResponse {
                error_code,
                expiry_timestamp_ms,
                ..Default::default()
            },
        )
    }

    pub fn expire(
        &self,
        request: &ExpireDelegationTokenRequest,
    ) -> Outcome<ExpireDelegationTokenResponse> {
        let ended = self.find(&request.hmac).and_then(|token| {
            self.check_owner_or_renewer(token)?;
            match request.expiry_time_period_ms {
                ..0 => Ok((removal(token), self.now_ms)),
                period => self.with_expiry(token, self.now_ms.saturating_add(period)),
            }
        });
        let (records, (error_code, expiry_timestamp_ms)) = outcome(ended);
        (
            records,
            ExpireDelegationTokenResponse {
                error_code,
                expiry_timestamp_ms,
                ..Default::default()
            },
        )
    }

    fn enabled(&self) -> Result<&TokenSettings, ErrorCode> {
        let settings = self
            .settings
            .ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
        (self.image.metadata_version() >= DELEGATION_TOKENS)
            .then_some(settings)
            .ok_or(ErrorCode::UnsupportedVersion)
    }

    fn find(&self, hmac: &[u8]) -> Result<&DelegationTokenRecord, ErrorCode> {
        delegation_token::find(self.enabled()?, self.image, hmac)
            .ok_or(ErrorCode::DelegationTokenNotFound)
    }

    fn check_owner_or_renewer(&self, token: &DelegationTokenRecord) -> Result<(), ErrorCode> {
        // Only the owner and the renewers qualify. The requester may only describe the token.
        let mut allowed = token.renewers.iter().chain([&token.owner]);
        allowed
            .any(|principal| **principal == **self.requester.text())
            .then_some(())
            .ok_or(ErrorCode::DelegationTokenOwnerMismatch)
    }

    /// The time `requested_ms` from now, capped at `max_ms`. A period that is not positive means the maximum.
    fn after(&self, requested_ms: i64, max_ms: i64) -> i64 {
        self.now_ms.saturating_add(if requested_ms > 0 {
            requested_ms.min(max_ms)
        } else {
            max_ms
        })
    }

    fn with_expiry(&self, token: &DelegationTokenRecord, expiry_ms: i64) -> Change {
        if is_expired(token, self.now_ms) {
            return Err(ErrorCode::DelegationTokenExpired);
        }
        let expiration_timestamp = expiry_ms.min(token.max_timestamp);
        Ok((
            DelegationTokenRecord {
                expiration_timestamp,
                ..token.clone()
            }
            .into(),
            expiration_timestamp,
        ))
    }
}

/// A record and the token's resulting expiry timestamp.
type Change = Result<(MetadataRecord, i64), ErrorCode>;

fn outcome(change: Change) -> Outcome<(i16, i64)> {
    match change {
        Ok((record, expiry_ms)) => (vec![record], (ErrorCode::None.code(), expiry_ms)),
        Err(error) => (Vec::new(), (error.code(), 0)),
    }
}

/// The owner of a new token: the requester, unless the request names another principal.
pub fn owner(request: &CreateDelegationTokenRequest, requester: &Principal) -> Principal {
    match (&request.owner_principal_type, &request.owner_principal_name) {
        (Some(kind), Some(name)) if !name.is_empty() => Principal::new(kind, name, false),
        _ => requester.clone(),
    }
}

/// A `CreateDelegationToken` response with the fields that are set even on error.
pub fn response_with_principals(
    owner: &Principal,
    requester: &Principal,
    error: ErrorCode,
) -> CreateDelegationTokenResponse {
    let (owner_type, owner_name) = owner.parts();
    let (requester_type, requester_name) = requester.parts();
    CreateDelegationTokenResponse {
        error_code: error.code(),
        principal_type: owner_type.to_owned(),
        principal_name: owner_name.to_owned(),
        token_requester_principal_type: requester_type.to_owned(),
        token_requester_principal_name: requester_name.to_owned(),
        ..Default::default()
    }
}

/// Removes a limited number of expired tokens. Call it again after proposing the records, until it returns
/// none.
pub fn remove_expired(image: &ClusterImage, now_ms: i64) -> Vec<MetadataRecord> {
    let expired = image
        .delegation_tokens
        .values()
        .filter(|token| is_expired(token, now_ms));
    expired.take(REMOVALS_MAX).map(removal).collect()
}

/// Removes all tokens that these users own.
pub(crate) fn remove_owned<'a>(
    image: &ClusterImage,
    users: impl Iterator<Item = &'a str>,
) -> Vec<MetadataRecord> {
    let owners: BTreeSet<_> = users
        .map(|user| Principal::named(user).to_string())
        .collect();
    let tokens = image.delegation_tokens.values();
    let owned = tokens.filter(|token| owners.contains(&token.owner));
    owned.map(removal).collect()
}

fn removal(token: &DelegationTokenRecord) -> MetadataRecord {
    RemoveDelegationTokenRecord {
        token_id: token.token_id.clone(),
    }
    .into()
}
