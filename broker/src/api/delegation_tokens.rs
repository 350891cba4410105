//! `CreateDelegationToken` (38), `RenewDelegationToken` (39), `ExpireDelegationToken` (40),
//! `DescribeDelegationToken` (41): authorizes the requests; the controller implements the token rules. Shell.

use std::collections::HashSet;

use config::access::TokenSettings;
use controller::delegation_tokens::{naming, owner};
use metadata::acls::Operation::{CreateTokens, Describe, DescribeTokens};
use metadata::acls::Resource;
use protocol::error_code::ErrorCode;
use protocol::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use protocol::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use protocol::messages::describe_delegation_token_request::DescribeDelegationTokenRequest;
use protocol::messages::describe_delegation_token_response::{
    DescribeDelegationTokenResponse, DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use protocol::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use protocol::messages::expire_delegation_token_response::ExpireDelegationTokenResponse;
use protocol::messages::metadata::delegation_token_record::DelegationTokenRecord;
use protocol::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use protocol::messages::renew_delegation_token_response::RenewDelegationTokenResponse;
use security::delegation_token::{self, is_keeper, keepers};
use security::principal::{USER, kind_and_name};

use crate::api::admin::ask;
use crate::api::{Call, CloseReason, Outcome};

const NOT_ALLOWED: ErrorCode = ErrorCode::DelegationTokenRequestNotAllowed;
const NEVER: i64 = -1;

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
            .rights()
            .need(CreateTokens, Resource::User, owner.text())
    {
        denied
    } else if request
        .renewers
        .iter()
        .any(|renewer| renewer.principal_type != USER)
    {
        ErrorCode::InvalidPrincipalType
    } else {
        return Ok(call.respond(&ask(&call, request, call.header.api_version).await?));
    };
    Ok(call.respond(&CreateDelegationTokenResponse {
        issue_timestamp_ms: NEVER,
        expiry_timestamp_ms: NEVER,
        max_timestamp_ms: NEVER,
        ..naming(&owner, requester, error)
    }))
}

pub(crate) async fn renew(call: Call) -> Result<Outcome, CloseReason> {
    let request: RenewDelegationTokenRequest = call.request()?;
    Ok(call.respond(&match allows_token_requests(&call) {
        true => ask(&call, request, call.header.api_version).await?,
        false => RenewDelegationTokenResponse {
            error_code: NOT_ALLOWED.code(),
            expiry_timestamp_ms: NEVER,
            ..Default::default()
        },
    }))
}

pub(crate) async fn expire(call: Call) -> Result<Outcome, CloseReason> {
    let request: ExpireDelegationTokenRequest = call.request()?;
    Ok(call.respond(&match allows_token_requests(&call) {
        true => ask(&call, request, call.header.api_version).await?,
        false => ExpireDelegationTokenResponse {
            error_code: NOT_ALLOWED.code(),
            expiry_timestamp_ms: NEVER,
            ..Default::default()
        },
    }))
}

pub(crate) fn describe(call: &Call) -> Result<Outcome, CloseReason> {
    let request: DescribeDelegationTokenRequest = call.request()?;
    let (shard, rights) = (&call.connection.shard, call.rights());
    let owners: Option<HashSet<_>> = request.owners.as_ref().map(|owners| {
        owners
            .iter()
            .map(|owner| (&*owner.principal_type, &*owner.principal_name))
            .collect()
    });
    let is_shown = |token: &&DelegationTokenRecord| {
        owners.as_ref().is_none_or(|owners| {
            keepers(token).any(|keeper| owners.contains(&kind_and_name(keeper)))
        }) && (is_keeper(token, &call.caller.principal)
            || rights.has(Describe, Resource::DelegationToken, &token.token_id)
            || rights.has(DescribeTokens, Resource::User, &token.owner))
    };
    let mut response = DescribeDelegationTokenResponse::default();
    match &shard.settings.access.tokens {
        _ if !allows_token_requests(call) => response.error_code = NOT_ALLOWED.code(),
        None => response.error_code = ErrorCode::DelegationTokenAuthDisabled.code(),
        Some(settings) => {
            let image = shard.image();
            let shown = image.delegation_tokens.values().filter(is_shown);
            response.tokens = shown.map(|token| described(token, settings)).collect();
        }
    }
    Ok(call.respond(&response))
}

fn described(token: &DelegationTokenRecord, settings: &TokenSettings) -> DescribedDelegationToken {
    let named = |principal: &String| {
        let (kind, name) = kind_and_name(principal);
        DescribedDelegationTokenRenewer {
            principal_type: kind.to_owned(),
            principal_name: name.to_owned(),
        }
    };
    let (owner, requester) = (named(&token.owner), named(&token.requester));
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
        renewers: token.renewers.iter().map(named).collect(),
    }
}
