//! Settings for authorization, delegation tokens and quotas. Pure.

use std::time::Duration;

use sasl::Secret;

use super::effective::Reader;
use super::layers::Layers;
use super::problem::Problem;
use super::relations::problem;

const AUTHORIZER: &str = "authorizer.class.name";
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

#[derive(Clone, Debug)]
pub struct AccessSettings {
    /// `None` if none is configured; see [`Self::enforced`].
    pub authorizer: Option<AuthorizerSettings>,
    /// Applies if the cluster gets ACLs while this node runs without an authorizer.
    fallback_authorizer: AuthorizerSettings,
    /// `None` if no secret key is configured.
    pub tokens: Option<TokenSettings>,
    pub client_quotas: QuotaWindows,
    pub mutation_quotas: QuotaWindows,
}

#[derive(Clone, Debug)]
pub struct AuthorizerSettings {
    pub super_users: Vec<String>,
    /// Whether every principal may access a resource that has no ACLs.
    pub allows_by_default: bool,
}

#[derive(Clone, Debug)]
pub struct TokenSettings {
    pub secret_key: Secret,
    pub lifetime_ms_max: i64,
    /// How long a token is valid before it must be renewed.
    pub expiry_ms: i64,
    pub check_interval: Duration,
}

/// The sample windows over which a rate is measured.
#[derive(Clone, Copy, Debug)]
pub struct QuotaWindows {
    pub window: Duration,
    pub count: u32,
}

impl QuotaWindows {
    /// The span of all windows but the current one. A client may use this much of its quota in a
    /// burst.
    pub fn burst_span(self) -> Duration {
        self.window.saturating_mul(self.count.max(2) - 1)
    }
}

impl AccessSettings {
    pub fn read(layers: &Layers) -> Self {
        let read = Reader { layers };
        let windows = |prefix: &str| QuotaWindows {
            window: Duration::from_secs(read.u64(&format!("{prefix}quota.window.size.seconds"))),
            count: read
                .i32(&format!("{prefix}quota.window.num"))
                .unsigned_abs(),
        };
        let authorizer = AuthorizerSettings {
            super_users: super_users(layers).map(str::to_owned).collect(),
            allows_by_default: read.bool("allow.everyone.if.no.acl.found"),
        };
        Self {
            authorizer: has_authorizer(layers).then(|| authorizer.clone()),
            fallback_authorizer: authorizer,
            tokens: read
                .optional("delegation.token.secret.key")
                .or_else(|| read.optional("delegation.token.master.key"))
                .map(|key| TokenSettings {
                    secret_key: Secret::new(key),
                    lifetime_ms_max: read.long("delegation.token.max.lifetime.ms"),
                    expiry_ms: read.long("delegation.token.expiry.time.ms"),
                    check_interval: read.duration("delegation.token.expiry.check.interval.ms"),
                }),
            client_quotas: windows(""),
            mutation_quotas: windows("controller."),
        }
    }

    /// The authorizer that decides on requests, or `None` if every operation is allowed. A cluster's ACLs are enforced
    /// also by a node that has none configured.
    #[inline]
    pub fn enforced(&self, has_acls: bool) -> Option<&AuthorizerSettings> {
        let fallback = has_acls.then_some(&self.fallback_authorizer);
        self.authorizer.as_ref().or(fallback)
    }
}

pub(crate) fn has_authorizer(layers: &Layers) -> bool {
    !Reader { layers }.text(AUTHORIZER).is_empty()
}

fn super_users(layers: &Layers) -> impl Iterator<Item = &str> {
    let users = Reader { layers }.text("super.users").split(';');
    users.map(str::trim).filter(|user| !user.is_empty())
}

/// Rejects settings that would leave the broker less protected than its operator expects.
pub(crate) fn check(layers: &Layers) -> Option<Problem> {
    match (Reader { layers }).text(AUTHORIZER) {
        "" => None,
        STANDARD_AUTHORIZER => {
            let wrong = super_users(layers).find(|user| !user.contains(':'))?;
            Some(problem(
                layers,
                "super.users",
                format!("{wrong:?} is not User:name"),
            ))
        }
        _ => {
            let reason = format!(
                "refused: Java classes cannot be loaded, and a broker that ignored this one would be open to all; \
                 {STANDARD_AUTHORIZER} is built in"
            );
            Some(problem(layers, AUTHORIZER, reason))
        }
    }
}
