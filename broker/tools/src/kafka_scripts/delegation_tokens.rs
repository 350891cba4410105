//! `kafka-delegation-tokens`. Shell.

use std::fmt;
use std::io::{self, Write as _};
use std::mem::MaybeUninit;
use std::str::FromStr;

use admin::cluster::error::check;
use admin::cluster::{ANY, Cluster};
use admin::text::join;
use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use chrono::DateTime;
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::messages::{
    CreatableRenewers, CreateDelegationTokenRequest, DescribeDelegationTokenOwner,
    DescribeDelegationTokenRequest, ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
};

use crate::kafka_scripts::Script;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct DelegationTokens {
    /// Issue a token
    #[arg(long, group = "action", requires = "max_life_time_period")]
    #[arg(conflicts_with_all = ["hmac", "renew_time_period", "expiry_time_period"])]
    create: bool,
    /// Extend the validity of a token
    #[arg(long, group = "action", requires_all = ["hmac", "renew_time_period"])]
    #[arg(conflicts_with_all = ["renewer_principal", "owner_principal", "max_life_time_period", "expiry_time_period"])]
    renew: bool,
    /// End or shorten the validity of a token
    #[arg(long, group = "action", requires_all = ["hmac", "expiry_time_period"])]
    #[arg(conflicts_with_all = ["owner_principal", "max_life_time_period", "renew_time_period"])]
    expire: bool,
    /// Show tokens
    #[arg(long, group = "action")]
    #[arg(conflicts_with_all = ["hmac", "max_life_time_period", "renew_time_period", "expiry_time_period"])]
    describe: bool,
    /// With --create, the owner if it is not the caller. With --describe, an owner whose tokens are shown
    #[arg(long, value_name = "TYPE:NAME")]
    owner_principal: Vec<Principal>,
    /// A principal that may renew the new token; may be repeated
    #[arg(long, value_name = "TYPE:NAME")]
    renewer_principal: Vec<Principal>,
    /// In milliseconds; -1 is the broker's default
    #[arg(long)]
    max_life_time_period: Option<i64>,
    /// In milliseconds; -1 is the broker's default
    #[arg(long)]
    renew_time_period: Option<i64>,
    /// In milliseconds; -1 expires the token at once
    #[arg(long)]
    expiry_time_period: Option<i64>,
    /// The token's HMAC, in Base64
    #[arg(long)]
    hmac: Option<String>,
}

#[derive(Debug, Clone)]
struct Principal {
    kind: String,
    name: String,
}

impl Principal {
    fn new(kind: String, name: String) -> Self {
        Self { kind, name }
    }
}

impl FromStr for Principal {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let parts = text.trim().split_once(':');
        let (kind, name) = parts.context("expected principalType:principalName")?;
        Ok(Self::new(kind.to_owned(), name.to_owned()))
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", escaped(&self.kind), escaped(&self.name))
    }
}

#[derive(Debug)]
struct Token {
    id: String,
    hmac: Bytes,
    owner: Principal,
    requester: Principal,
    renewers: Vec<Principal>,
    issued_ms: i64,
    expires_ms: i64,
    max_ms: i64,
}

impl Script for DelegationTokens {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        if let Some(lifetime_ms) = self.max_life_time_period {
            return self.create(cluster, lifetime_ms);
        }
        let Some(text) = &self.hmac else {
            return self.describe(cluster);
        };
        let hmac = STANDARD
            .decode(text)
            .context("--hmac is not Base64")?
            .into();
        let (operation, expiry_ms) = if let Some(renew_period_ms) = self.renew_time_period {
            outln!(
                "Calling renew token operation with hmac :{text} , renew-time-period :{renew_period_ms}"
            );
            let request = RenewDelegationTokenRequest {
                hmac,
                renew_period_ms,
            };
            let response = cluster.call(ANY, &request)?;
            check(response.error_code)?;
            ("renew", response.expiry_timestamp_ms)
        } else {
            let expiry_time_period_ms = self.expiry_time_period.context("no expiry period")?;
            outln!(
                "Calling expire token operation with hmac :{text} , expire-time-period :{expiry_time_period_ms}"
            );
            let request = ExpireDelegationTokenRequest {
                hmac,
                expiry_time_period_ms,
            };
            let response = cluster.call(ANY, &request)?;
            check(response.error_code)?;
            ("expire", response.expiry_timestamp_ms)
        };
        // Kafka's tool does not end this line.
        let date = local_minute(expiry_ms);
        let mut out = io::stdout();
        write!(
            out,
            "Completed {operation} operation. New expiry date : {date}"
        )?;
        Ok(out.flush()?)
    }
}

impl DelegationTokens {
    fn create(self, cluster: &mut Cluster, max_lifetime_ms: i64) -> Result<()> {
        outln!(
            "Calling create token operation with renewers :[{}] , max-life-time-period :{max_lifetime_ms}",
            join(&self.renewer_principal, ", ")
        );
        let owner = self.owner_principal.first();
        let renewers = self.renewer_principal.iter();
        let renewers = renewers.map(|renewer| CreatableRenewers {
            principal_type: renewer.kind.clone(),
            principal_name: renewer.name.clone(),
        });
        let request = CreateDelegationTokenRequest {
            owner_principal_type: owner.map(|owner| owner.kind.clone()),
            owner_principal_name: owner.map(|owner| owner.name.clone()),
            renewers: renewers.collect(),
            max_lifetime_ms,
        };
        let created = cluster.call(ANY, &request)?;
        check(created.error_code)?;
        let id = created.token_id;
        outln!("Created delegation token with tokenId : {}\n", escaped(&id));
        print_tokens([Token {
            id,
            hmac: created.hmac,
            owner: Principal::new(created.principal_type, created.principal_name),
            requester: Principal::new(
                created.token_requester_principal_type,
                created.token_requester_principal_name,
            ),
            renewers: self.renewer_principal,
            issued_ms: created.issue_timestamp_ms,
            expires_ms: created.expiry_timestamp_ms,
            max_ms: created.max_timestamp_ms,
        }])
    }

    fn describe(self, cluster: &mut Cluster) -> Result<()> {
        if self.owner_principal.is_empty() {
            outln!("Calling describe token operation for current user.");
        } else {
            let owners = join(&self.owner_principal, ", ");
            outln!("Calling describe token operation for owners: [{owners}]");
        }
        let owners = self.owner_principal.into_iter();
        let owners = owners.map(|owner| DescribeDelegationTokenOwner {
            principal_type: owner.kind,
            principal_name: owner.name,
        });
        // An empty list would select no token.
        let owners = Some(Vec::from_iter(owners)).filter(|owners| !owners.is_empty());
        let response = cluster.call(ANY, &DescribeDelegationTokenRequest { owners })?;
        check(response.error_code)?;
        outln!("Total number of tokens : {}", response.tokens.len());
        print_tokens(response.tokens.into_iter().map(|token| {
            let renewers = token.renewers.into_iter();
            Token {
                id: token.token_id,
                hmac: token.hmac,
                owner: Principal::new(token.principal_type, token.principal_name),
                requester: Principal::new(
                    token.token_requester_principal_type,
                    token.token_requester_principal_name,
                ),
                renewers: renewers
                    .map(|renewer| Principal::new(renewer.principal_type, renewer.principal_name))
                    .collect(),
                issued_ms: token.issue_timestamp,
                expires_ms: token.expiry_timestamp,
                max_ms: token.max_timestamp,
            }
        }))
    }
}

fn print_tokens(tokens: impl IntoIterator<Item = Token>) -> Result<()> {
    let line = |[id, hmac, owner, requester, renewers, issued, expires, max]: [String; 8]| {
        format!(
            "{id:<15} {hmac:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} {expires:<15} {max:<15}"
        )
    };
    let head = [
        "TOKENID",
        "HMAC",
        "OWNER",
        "REQUESTER",
        "RENEWERS",
        "ISSUEDATE",
        "EXPIRYDATE",
        "MAXDATE",
    ];
    outln!("{}", line(head.map(str::to_owned)));
    for token in tokens {
        let row = [
            escaped(&token.id),
            STANDARD.encode(&token.hmac),
            token.owner.to_string(),
            token.requester.to_string(),
            format!("[{}]", join(&token.renewers, ", ")),
            local_minute(token.issued_ms),
            local_minute(token.expires_ms),
            local_minute(token.max_ms),
        ];
        outln!("\n{}", line(row));
    }
    Ok(())
}

/// Formats a time in the local time zone, to the minute.
fn local_minute(ms: i64) -> String {
    let seconds = ms.div_euclid(1000);
    let local = DateTime::from_timestamp(seconds + utc_offset_seconds(seconds), 0);
    let Some(local) = local else {
        return ms.to_string();
    };
    local.format("%Y-%m-%dT%H:%M").to_string()
}

#[expect(unsafe_code, reason = "std does not know the local time zone")]
fn utc_offset_seconds(seconds: i64) -> i64 {
    let mut parts = MaybeUninit::<libc::tm>::uninit();
    // SAFETY: both pointers are valid for the call
    let filled = unsafe { libc::localtime_r(&raw const seconds, parts.as_mut_ptr()) };
    // SAFETY: the result is null, or points to `parts`, which is now initialized
    unsafe { filled.as_ref() }.map_or(0, |parts| parts.tm_gmtoff)
}
