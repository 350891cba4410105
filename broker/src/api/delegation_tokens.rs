//! `CreateDelegationToken` (38), `RenewDelegationToken` (39), `ExpireDelegationToken` (40),
//! `DescribeDelegationToken` (41): authorizes the requests; the controller implements the token rules. Shell.

use std::collections::HashSet;

use config::access::TokenSettings;
use controller::delegation_tokens::{owner, response_with_principals};
use metadata::acls::Operation::{CreateTokens, Describe, DescribeTokens};
use metadata::acls::Resource;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::DelegationTokenRecord;
use protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse, DescribedDelegationToken, DescribedDelegationTokenRenewer,
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse, RenewDelegationTokenRequest,
    RenewDelegationTokenResponse,
};
use security::delegation_token::{self, is_owner_or_renewer, owner_and_renewers};
use security::principal::{USER, kind_and_name};

use crate::api::common::forwarding::forward;
use crate::api::{Call, CloseReason, Outcome};

const NOT_ALLOWED: ErrorCode = ErrorCode::DelegationTokenRequestNotAllowed;
const NO_TIMESTAMP: i64 = -1;

/// Token requests require an authenticated principal that did not authenticate with a token.
fn allows_token_requests(call: &Call) -> bool {
    let principal = &call.caller.principal;
    !principal.is_anonymous() && !principal.has_token
}

pub(crate) async fn create(call: Call) -> Result<Outcome, CloseReason> {
    let request: CreateDelegationTokenRequest = call.request()?;
    let requester = &call.caller.principal;
    let owner = owner(&request, requester);
    let error = if !allows_token_requests(&call) {
        NOT_ALLOWED
    } else if owner != *requester
        && let Err(denied) = call
            .authorizer()
            .authorize(CreateTokens, Resource::User, owner.text())
    {
        denied
    } else if request
        .renewers
        .iter()
        .any(|renewer| renewer.principal_type != USER)
    {
        ErrorCode::InvalidPrincipalType
    } else {
        return forward::<CreateDelegationTokenRequest>(call).await;
    };
    Ok(call.respond(&CreateDelegationTokenResponse {
        issue_timestamp_ms: NO_TIMESTAMP,
        expiry_timestamp_ms: NO_TIMESTAMP,
        max_timestamp_ms: NO_TIMESTAMP,
        ..response_with_principals(&owner, requester, error)
    }))
}

pub(crate) async fn renew(call: Call) -> Result<Outcome, CloseReason> {
    if allows_token_requests(&call) {
        return forward::<RenewDelegationTokenRequest>(call).await;
    }
    call.request::<RenewDelegationTokenRequest>()?;
    Ok(call.respond(&RenewDelegationTokenResponse {
        error_code: NOT_ALLOWED.code(),
        expiry_timestamp_ms: NO_TIMESTAMP,
        ..Default::default()
    }))
}

pub(crate) async fn expire(call: Call) -> Result<Outcome, CloseReason> {
    if allows_token_requests(&call) {
        return forward::<ExpireDelegationTokenRequest>(call).await;
    }
    call.request::<ExpireDelegationTokenRequest>()?;
    Ok(call.respond(&ExpireDelegationTokenResponse {
        error_code: NOT_ALLOWED.code(),
        expiry_timestamp_ms: NO_TIMESTAMP,
        ..Default::default()
    }))
}

pub(crate) fn describe(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeDelegationTokenRequest = call.request()?;
    let (shard, authorizer) = (&call.connection.shard, call.authorizer());
    let owners: Option<HashSet<_>> = request.owners.as_ref().map(|owners| {
        owners
            .iter()
            .map(|owner| (&*owner.principal_type, &*owner.principal_name))
            .collect()
    });
    let is_visible = |token: &&DelegationTokenRecord| {
        owners.as_ref().is_none_or(|owners| {
            owner_and_renewers(token).any(|principal| owners.contains(&kind_and_name(principal)))
        }) && (is_owner_or_renewer(token, &call.caller.principal)
            || authorizer.is_allowed(Describe, Resource::DelegationToken, &token.token_id)
            || authorizer.is_allowed(DescribeTokens, Resource::User, &token.owner))
    };
    let mut response = DescribeDelegationTokenResponse::default();
    match &shard.settings.access.tokens {
        _ if !allows_token_requests(call) => response.error_code = NOT_ALLOWED.code(),
        None => response.error_code = ErrorCode::DelegationTokenAuthDisabled.code(),
        Some(settings) => {
            let image = shard.image();
            let tokens = image.delegation_tokens.sorted().map(|(_, token)| token);
            let visible = tokens.filter(is_visible);
            response.tokens = visible.map(|token| described(token, settings)).collect();
        }
    }
    Ok(call.respond(&response))
}

fn described(token: &DelegationTokenRecord, settings: &TokenSettings) -> DescribedDelegationToken {
    let to_renewer = |principal: &String| {
        let (kind, name) = kind_and_name(principal);
        DescribedDelegationTokenRenewer {
            principal_type: kind.to_owned(),
            principal_name: name.to_owned(),
        }
    };
    let (owner, requester) = (to_renewer(&token.owner), to_renewer(&token.requester));
    DescribedDelegationToken {
        principal_type: owner.principal_type,
        principal_name: owner.principal_name,
        token_requester_principal_type: requester.principal_type,
        token_requester_principal_name: requester.principal_name,
        issue_timestamp: token.issue_timestamp,
        expiry_timestamp: token.expiration_timestamp,
        max_timestamp: token.max_timestamp,
        token_id: token.token_id.clone(),
        hmac: delegation_token::hmac(settings, &token.token_id),
        renewers: token.renewers.iter().map(to_renewer).collect(),
    }
}
