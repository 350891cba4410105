//! How a listener validates OAUTHBEARER tokens, from its settings. Shell: it fetches the provider's keys.

use anyhow::ensure;
use config::listener_config::{EXPECTED_ISSUER, ISSUER_REMEDY, ListenerConfig, lacks_issuer};
use sasl::jaas::Module;

use super::jwt::ClaimRules;
use super::modules::class;
use super::provider;
use super::server_config::{HANDLER, Verifier};

const VALIDATING_HANDLER: &str = "OAuthBearerValidatorCallbackHandler";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ANY_AUDIENCE: &str = "sasl.oauthbearer.allow.unverified.audience";

pub(super) fn load(settings: &ListenerConfig<'_>, module: &Module) -> anyhow::Result<Verifier> {
    let handlers = [
        VALIDATING_HANDLER,
        "OAuthBearerUnsecuredValidatorCallbackHandler",
    ];
    match class(settings, HANDLER, &handlers)? {
        Some(VALIDATING_HANDLER) => signed_tokens(settings, module),
        _ => unsigned_tokens(settings, module),
    }
}

fn signed_tokens(settings: &ListenerConfig<'_>, module: &Module) -> anyhow::Result<Verifier> {
    class(
        settings,
        "sasl.oauthbearer.jwt.validator.class",
        &["DefaultJwtValidator", "BrokerJwtValidator"],
    )?;
    ensure!(!lacks_issuer(settings), ISSUER_REMEDY);
    let expected = ClaimRules {
        subject_claim: settings.text("sasl.oauthbearer.sub.claim.name").to_owned(),
        scope_claim: settings
            .text("sasl.oauthbearer.scope.claim.name")
            .to_owned(),
        scopes: Vec::new(),
        audiences: settings.list(AUDIENCE).map(str::to_owned).collect(),
        allows_any_audience: settings.text(ANY_AUDIENCE).eq_ignore_ascii_case("true"),
        issuer: settings.get(EXPECTED_ISSUER).map(str::to_owned),
        skew_ms: settings.number::<i64>("sasl.oauthbearer.clock.skew.seconds") * 1000,
    };
    // Kafka refuses to start in this case from 4.4 on. Configurations of its earlier releases must still start.
    if expected.audiences.is_empty() && !expected.allows_any_audience {
        tracing::warn!(
            listener = settings.listener(),
            "{AUDIENCE} is not set: tokens without aud are accepted whichever service they are for, and tokens with aud are rejected"
        );
    }
    Ok(Verifier::Bearer(
        Some(provider::key_set(settings, module)?),
        expected,
    ))
}

/// Kafka's default accepts unsigned tokens, so a client can claim any principal. It is enabled only
/// if an option explicitly asks for it.
fn unsigned_tokens(settings: &ListenerConfig<'_>, module: &Module) -> anyhow::Result<Verifier> {
    ensure!(
        module.options_after("unsecured").next().is_some()
            && settings.own(provider::JWKS_URL).is_none(),
        "OAUTHBEARER would accept unsigned tokens: set {} to \
         org.apache.kafka.common.security.oauthbearer.{VALIDATING_HANDLER}, and {}",
        settings.own_name(HANDLER),
        provider::JWKS_URL,
    );
    tracing::warn!(
        "listener {} accepts unsigned OAUTHBEARER tokens: a client can claim any principal",
        settings.listener()
    );
    let option = |name: &str, default| {
        module
            .option(&format!("unsecuredValidator{name}"))
            .unwrap_or(default)
    };
    let expected = ClaimRules {
        subject_claim: option("PrincipalClaimName", "sub").to_owned(),
        scope_claim: option("ScopeClaimName", "scope").to_owned(),
        scopes: option("RequiredScope", "")
            .split_whitespace()
            .map(str::to_owned)
            .collect(),
        audiences: Vec::new(),
        allows_any_audience: false,
        issuer: None,
        skew_ms: option("AllowableClockSkewMs", "0").parse().unwrap_or(0),
    };
    Ok(Verifier::Bearer(None, expected))
}
