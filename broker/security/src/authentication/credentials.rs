//! The credentials with which this process authenticates as a SASL client. Shell: a token may have
//! to be fetched.

use anyhow::Context as _;
use client::Credentials;
use config::listener_config::ListenerConfig;
use runtime::clock;
use sasl::jaas::Module;
use sasl::{Mechanism, Secret};
use serde_json::Value;

use super::modules::{class, mechanism, module};
use super::{jwt, provider};
use crate::kerberos;

const HANDLER: &str = "sasl.login.callback.handler.class";
const FETCHING_HANDLER: &str = "OAuthBearerLoginCallbackHandler";
/// As in the Java client.
const DEFAULT_MECHANISM: &str = "GSSAPI";
const UNSIGNED_SECONDS: i64 = 3600;

/// `chosen_by` is the setting that names the mechanism.
pub(crate) fn mechanism_name<'a>(settings: &ListenerConfig<'a>, chosen_by: &str) -> &'a str {
    settings.get(chosen_by).unwrap_or(DEFAULT_MECHANISM)
}

pub(crate) fn load(settings: &ListenerConfig<'_>, chosen_by: &str) -> anyhow::Result<Credentials> {
    let mechanism = mechanism(chosen_by, mechanism_name(settings, chosen_by))?;
    let settings = &settings.for_mechanism(mechanism.name());
    let module = module(settings, mechanism)?;
    class(
        settings,
        "sasl.client.callback.handler.class",
        &[
            "SaslClientCallbackHandler",
            "KerberosClientCallbackHandler",
            "OAuthBearerSaslClientCallbackHandler",
        ],
    )?;
    let handler = class(
        settings,
        HANDLER,
        &[FETCHING_HANDLER, "OAuthBearerUnsecuredLoginCallbackHandler"],
    )?;
    let option = |name: &str| {
        let missing = || {
            format!(
                "{} has no option {name}",
                settings.own_name("sasl.jaas.config")
            )
        };
        module.option(name).map(str::to_owned).with_context(missing)
    };
    Ok(match mechanism {
        Mechanism::Plain => Credentials::Plain {
            user: option("username")?,
            password: Secret::new(option("password")?),
        },
        Mechanism::Scram(scram) => Credentials::Scram {
            scram,
            user: option("username")?,
            password: Secret::new(option("password")?),
        },
        Mechanism::Gssapi => Credentials::Kerberos(kerberos::initiator(settings, &module)?),
        Mechanism::OAuthBearer if handler == Some(FETCHING_HANDLER) => {
            let retrievers = [
                "DefaultJwtRetriever",
                "ClientCredentialsJwtRetriever",
                "FileJwtRetriever",
            ];
            class(
                settings,
                "sasl.oauthbearer.jwt.retriever.class",
                &retrievers,
            )?;
            let token = provider::own_token(settings, &module)?;
            Credentials::Bearer(Box::new(move || Secret::clone(&token.get())))
        }
        Mechanism::OAuthBearer => {
            let subject = module
                .option("unsecuredLoginPrincipalClaimName")
                .unwrap_or("sub");
            option(&format!("unsecuredLoginStringClaim_{subject}"))?;
            Credentials::Bearer(Box::new(move || unsigned_token(&module)))
        }
    })
}

fn unsigned_token(module: &Module) -> Secret {
    let mut claims: Value = module.options_after("unsecuredLoginStringClaim_").collect();
    claims["exp"] = (clock::now_ms() / 1000 + UNSIGNED_SECONDS).into();
    Secret::new(jwt::unsigned(&claims))
}
