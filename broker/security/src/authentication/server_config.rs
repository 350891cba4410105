//! The SASL mechanisms that a listener enables, and what each verifies credentials against. Shell:
//! it reads files and fetches keys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use config::listener_config::ListenerConfig;
use sasl::plain::{self, Users};
use sasl::scram::{self, Scram};
use sasl::{Denied, Mechanism, Secret, bearer};

use super::exchange::{AuthenticationContext, Progress, SaslExchange};
use super::jwks::KeySet;
use super::jwt::ClaimRules;
use super::modules::{class, mechanism, modules};
use super::refreshed::Refreshed;
use super::token_validation;
use crate::http_credentials::HttpCredentials;
use crate::kerberos::KerberosServer;
use crate::principal::Principal;

pub(super) const HANDLER: &str = "sasl.server.callback.handler.class";
const FAILED: &str = "Authentication failed";

/// The SASL configuration of one listener.
#[derive(Debug)]
pub struct SaslServerConfig {
    pub(super) mechanisms: Vec<Arc<EnabledMechanism>>,
    /// Maximum message size until the client has authenticated.
    pub message_bytes_max: usize,
    /// Delay before a client is notified of a failed authentication.
    pub failure_delay: Duration,
}

#[derive(Debug)]
pub(super) struct EnabledMechanism {
    pub(super) mechanism: Mechanism,
    pub(super) verifier: Verifier,
    /// The session lifetime, within which a client must re-authenticate.
    pub(super) lifetime: Option<Duration>,
}

#[derive(Debug)]
pub(super) enum Verifier {
    Plain(Users),
    Scram(Scram),
    /// Without a key set, tokens are unsigned.
    Bearer(Option<Refreshed<KeySet>>, ClaimRules),
    Kerberos(KerberosServer),
}

impl Verifier {
    /// Runs the mechanism's exchange in place of a client with these credentials. `None` if it has another kind.
    fn verify(
        &self,
        credentials: &HttpCredentials,
        context: AuthenticationContext<'_>,
    ) -> Option<Result<Principal, Denied>> {
        let mut client = None;
        let message = Secret::new(match (self, credentials) {
            (Self::Plain(_), HttpCredentials::Password { user, password }) => {
                plain::message(user, password)
            }
            (Self::Scram(scram), HttpCredentials::Password { user, password }) => {
                let own = scram::Client::new(*scram, user, scram::nonce());
                client.insert((own, password)).0.greeting()
            }
            (Self::Bearer(..), HttpCredentials::Token(token)) => bearer::message(token),
            _ => return None,
        });
        let first = SaslExchange::First.evaluate(self, message.expose().as_bytes(), context);
        // What follows is the proof of SCRAM, or the acknowledgement of a rejected token.
        let last = first.and_then(|(challenge, progress)| match progress {
            Progress::Continue(exchange) => {
                let proof = client.and_then(|(own, password)| own.prove(&challenge, password));
                let message = proof.map(|proof| proof.message).unwrap_or_default();
                Ok(exchange.evaluate(self, message.as_bytes(), context)?.1)
            }
            done @ Progress::Authenticated(_) => Ok(done),
        });
        Some(last.and_then(|progress| match progress {
            Progress::Authenticated(identity) => Ok(identity.principal),
            Progress::Continue(_) => Err(Denied::new(FAILED, "the exchange is incomplete")),
        }))
    }
}

impl SaslServerConfig {
    /// On a reload, `before` is the current configuration. Only the users of PLAIN and the rules of
    /// GSSAPI can change then.
    ///
    /// # Errors
    /// The error names the invalid setting.
    pub fn load(settings: &ListenerConfig<'_>, before: Option<&Self>) -> anyhow::Result<Self> {
        let setting = "sasl.enabled.mechanisms";
        let mut mechanisms = Vec::new();
        for name in settings.list(setting) {
            let mechanism = mechanism(&settings.name_of(setting), name)?;
            let kept = before.and_then(|before| before.find(name));
            mechanisms.extend(match kept.filter(|_| mechanism != Mechanism::Plain) {
                Some(kept) => Some(EnabledMechanism::reloaded(
                    kept,
                    &settings.for_mechanism(name),
                )?),
                None => {
                    EnabledMechanism::load(&settings.for_mechanism(name), mechanism)?.map(Arc::new)
                }
            });
        }
        ensure!(
            !mechanisms.is_empty(),
            "{setting}: names no mechanism that has a login module"
        );
        Ok(Self {
            mechanisms,
            message_bytes_max: settings.unauthenticated_bytes_max(),
            failure_delay: settings.millis("connection.failed.authentication.delay.ms"),
        })
    }

    pub fn is_enabled(&self, mechanism: &str) -> bool {
        self.find(mechanism).is_some()
    }

    /// The mechanisms whose credentials a user can type into the console.
    ///
    /// # Errors
    /// There is none. An empty list would mean that the listener needs no authentication.
    pub fn console_mechanisms(&self) -> anyhow::Result<Vec<Mechanism>> {
        let all = self.mechanisms.iter().map(|enabled| enabled.mechanism);
        let typed = all.filter(|mechanism| match mechanism {
            Mechanism::Plain | Mechanism::Scram(_) | Mechanism::OAuthBearer => true,
            Mechanism::Gssapi => false,
        });
        let typed: Vec<_> = typed.collect();
        ensure!(
            !typed.is_empty(),
            "the console cannot authenticate by GSSAPI, the only mechanism of its listener: name a listener with \
             another one in millrace.console.listener"
        );
        Ok(typed)
    }

    /// Authenticates the value of an HTTP request's `Authorization` header. HTTP names no mechanism, so a password is
    /// tried with each.
    ///
    /// # Errors
    /// No mechanism accepts the credentials.
    pub fn authenticate_http(
        &self,
        header: &Secret,
        context: AuthenticationContext<'_>,
    ) -> Result<Principal, Denied> {
        let credentials = HttpCredentials::parse(header)
            .ok_or_else(|| Denied::new(FAILED, "the header is neither Basic nor Bearer"))?;
        let mut denied = Denied::new(FAILED, "no enabled mechanism has such credentials");
        for enabled in &self.mechanisms {
            match enabled.verifier.verify(&credentials, context) {
                Some(Ok(principal)) => return Ok(principal),
                Some(Err(error)) => denied = error,
                None => {}
            }
        }
        Err(denied)
    }

    pub fn kerberos(&self) -> Option<&KerberosServer> {
        self.mechanisms
            .iter()
            .find_map(|enabled| match &enabled.verifier {
                Verifier::Kerberos(server) => Some(server),
                Verifier::Plain(_) | Verifier::Scram(_) | Verifier::Bearer(..) => None,
            })
    }

    pub(super) fn find(&self, mechanism: &str) -> Option<&Arc<EnabledMechanism>> {
        self.mechanisms
            .iter()
            .find(|enabled| enabled.mechanism.name() == mechanism)
    }
}

impl EnabledMechanism {
    fn reloaded(before: &Arc<Self>, settings: &ListenerConfig<'_>) -> anyhow::Result<Arc<Self>> {
        let Verifier::Kerberos(server) = &before.verifier else {
            return Ok(Arc::clone(before));
        };
        Ok(Arc::new(Self {
            mechanism: before.mechanism,
            verifier: Verifier::Kerberos(server.with_current_rules(settings)?),
            lifetime: before.lifetime,
        }))
    }

    /// `None` when the JAAS file has no login module for the mechanism: Kafka then starts with the mechanism disabled.
    fn load(settings: &ListenerConfig<'_>, mechanism: Mechanism) -> anyhow::Result<Option<Self>> {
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
            &[
                "DefaultLogin",
                "KerberosLogin",
                "OAuthBearerRefreshingLogin",
            ],
        )?;
        let verifier = match mechanism {
            Mechanism::Plain => {
                class(settings, HANDLER, &["PlainServerCallbackHandler"])?;
                // the first module that names a user has the password
                let users = modules
                    .iter()
                    .rev()
                    .flat_map(|module| module.options_after("user_"));
                let users: BTreeMap<_, _> = users.collect();
                Verifier::Plain(Users::new(users.into_iter()))
            }
            Mechanism::Scram(scram) => {
                class(settings, HANDLER, &["ScramServerCallbackHandler"])?;
                Verifier::Scram(scram)
            }
            Mechanism::Gssapi => {
                class(settings, HANDLER, &["SaslServerCallbackHandler"])?;
                Verifier::Kerberos(KerberosServer::load(settings, module)?)
            }
            Mechanism::OAuthBearer => token_validation::load(settings, module)?,
        };
        let lifetime = Some(settings.millis("connections.max.reauth.ms"))
            .filter(|lifetime| !lifetime.is_zero());
        Ok(Some(Self {
            mechanism,
            verifier,
            lifetime,
        }))
    }
}
