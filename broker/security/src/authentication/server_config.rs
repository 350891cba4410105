//! The SASL mechanisms that a listener enables, and what each verifies credentials against. Shell:
//! it reads files and fetches keys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use config::listener_config::ListenerConfig;
use sasl::Mechanism;
use sasl::plain::Users;
use sasl::scram::Scram;

use super::jwks::KeySet;
use super::jwt::ClaimRules;
use super::modules::{class, mechanism, modules};
use super::refreshed::Refreshed;
use super::token_validation;
use crate::kerberos::KerberosServer;

pub(super) const HANDLER: &str = "sasl.server.callback.handler.class";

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
