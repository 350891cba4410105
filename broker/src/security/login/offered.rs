//! The mechanisms that a listener offers, with what each checks a client against. Shell: it reads files and fetches keys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use sasl::Mechanism;
use sasl::jaas::Module;
use sasl::plain::Users;
use sasl::scram::Scram;

use super::jwks::KeySet;
use super::jwt::Expected;
use super::modules::{class, mechanism, modules};
use super::provider;
use super::refreshed::Refreshed;
use crate::config::of_listener::OfListener;

const HANDLER: &str = "sasl.server.callback.handler.class";
const VALIDATING_HANDLER: &str = "OAuthBearerValidatorCallbackHandler";

/// How clients log in at one listener.
#[derive(Debug)]
pub(crate) struct Logins {
    pub(super) offered: Vec<Arc<Offered>>,
    /// Of each message until a client is logged in.
    pub(crate) message_bytes_max: usize,
    /// Before a client hears that it is refused.
    pub(crate) failure_delay: Duration,
}

#[derive(Debug)]
pub(super) struct Offered {
    pub(super) mechanism: Mechanism,
    pub(super) check: Check,
    /// After which a client has to log in again.
    pub(super) lifetime: Option<Duration>,
}

#[derive(Debug)]
pub(super) enum Check {
    Plain(Users),
    Scram(Scram),
    /// Without keys tokens are not signed.
    Bearer(Option<Refreshed<KeySet>>, Expected),
}

impl Logins {
    /// `before`: what the listener has, when the broker runs already; only the users of PLAIN can change then.
    ///
    /// # Errors
    /// Names the setting that is of no use.
    pub(crate) fn load(settings: &OfListener<'_>, before: Option<&Self>) -> anyhow::Result<Self> {
        let enabled = "sasl.enabled.mechanisms";
        let mut offered = Vec::new();
        for name in settings.list(enabled) {
            let mechanism = mechanism(&settings.name_of(enabled), name)?;
            let kept = before.and_then(|before| before.find(name));
            offered.extend(match kept.filter(|_| mechanism != Mechanism::Plain) {
                Some(kept) => Some(Arc::clone(kept)),
                None => Offered::load(&settings.of_mechanism(name), mechanism)?.map(Arc::new),
            });
        }
        ensure!(
            !offered.is_empty(),
            "{enabled}: names no mechanism that has a login module"
        );
        Ok(Self {
            offered,
            message_bytes_max: settings.login_bytes_max(),
            failure_delay: settings.millis("connection.failed.authentication.delay.ms"),
        })
    }

    pub(crate) fn has(&self, mechanism: &str) -> bool {
        self.find(mechanism).is_some()
    }

    pub(crate) fn mechanisms(&self) -> impl Iterator<Item = Mechanism> {
        self.offered.iter().map(|it| it.mechanism)
    }

    pub(super) fn find(&self, mechanism: &str) -> Option<&Arc<Offered>> {
        self.offered
            .iter()
            .find(|offered| offered.mechanism.name() == mechanism)
    }
}

impl Offered {
    /// `None` when the JAAS file has no login module for the mechanism: Kafka starts then, and authenticates nobody by it.
    fn load(settings: &OfListener<'_>, mechanism: Mechanism) -> anyhow::Result<Option<Self>> {
        let modules = modules(settings, mechanism)?;
        let Some(module) = modules.first() else {
            tracing::warn!(
                listener = settings.listener(),
                mechanism = mechanism.name(),
                "SASL mechanism disabled: the JAAS file has no login module for it; add {} required;",
                mechanism.login_module()
            );
            return Ok(None);
        };
        class(
            settings,
            "sasl.login.class",
            &["DefaultLogin", "OAuthBearerRefreshingLogin"],
        )?;
        let check = match mechanism {
            Mechanism::Plain => {
                class(settings, HANDLER, &["PlainServerCallbackHandler"])?;
                // the first module that names a user has the password
                let users = modules
                    .iter()
                    .rev()
                    .flat_map(|it| it.options_after("user_"));
                let users: BTreeMap<_, _> = users.collect();
                Check::Plain(Users::new(users.into_iter()))
            }
            Mechanism::Scram(scram) => {
                class(settings, HANDLER, &["ScramServerCallbackHandler"])?;
                Check::Scram(scram)
            }
            Mechanism::OAuthBearer => {
                let handlers = [
                    VALIDATING_HANDLER,
                    "OAuthBearerUnsecuredValidatorCallbackHandler",
                ];
                match class(settings, HANDLER, &handlers)? {
                    Some(VALIDATING_HANDLER) => signed_tokens(settings, module)?,
                    _ => unsigned_tokens(settings, module)?,
                }
            }
        };
        let lifetime =
            Some(settings.millis("connections.max.reauth.ms")).filter(|it| !it.is_zero());
        Ok(Some(Self {
            mechanism,
            check,
            lifetime,
        }))
    }
}

fn signed_tokens(settings: &OfListener<'_>, module: &Module) -> anyhow::Result<Check> {
    class(
        settings,
        "sasl.oauthbearer.jwt.validator.class",
        &["DefaultJwtValidator", "BrokerJwtValidator"],
    )?;
    let expected = Expected {
        subject_claim: settings.text("sasl.oauthbearer.sub.claim.name").to_owned(),
        scope_claim: settings
            .text("sasl.oauthbearer.scope.claim.name")
            .to_owned(),
        scopes: Vec::new(),
        audiences: settings
            .list("sasl.oauthbearer.expected.audience")
            .map(str::to_owned)
            .collect(),
        issuer: settings
            .get("sasl.oauthbearer.expected.issuer")
            .map(str::to_owned),
        skew_ms: settings.number::<i64>("sasl.oauthbearer.clock.skew.seconds") * 1000,
    };
    Ok(Check::Bearer(
        Some(provider::key_set(settings, module)?),
        expected,
    ))
}

/// Kafka's default, with which anybody may be anybody: only for who has asked for it by an option.
fn unsigned_tokens(settings: &OfListener<'_>, module: &Module) -> anyhow::Result<Check> {
    ensure!(
        module.options_after("unsecured").next().is_some()
            && settings.own(provider::JWKS_URL).is_none(),
        "OAUTHBEARER would take tokens that nobody has signed: set {} to \
         org.apache.kafka.common.security.oauthbearer.{VALIDATING_HANDLER}, and {}",
        settings.own_name(HANDLER),
        provider::JWKS_URL,
    );
    tracing::warn!(
        "listener {} takes unsigned OAUTHBEARER tokens: anybody may be anybody",
        settings.listener()
    );
    let option = |name: &str, default| {
        module
            .option(&format!("unsecuredValidator{name}"))
            .unwrap_or(default)
    };
    let expected = Expected {
        subject_claim: option("PrincipalClaimName", "sub").to_owned(),
        scope_claim: option("ScopeClaimName", "scope").to_owned(),
        scopes: option("RequiredScope", "")
            .split_whitespace()
            .map(str::to_owned)
            .collect(),
        audiences: Vec::new(),
        issuer: None,
        skew_ms: option("AllowableClockSkewMs", "0").parse().unwrap_or(0),
    };
    Ok(Check::Bearer(None, expected))
}
