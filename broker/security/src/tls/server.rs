//! The server-side TLS configuration of a listener. Shell: it reads files through `materials`.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{anyhow, bail, ensure};
use config::listener_config::{ListenerConfig, client_auth};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientHello, NoClientAuth, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};
use rustls::{ServerConfig, SupportedProtocolVersion};

use super::cipher_suites;
use super::client_certificates::ClientCertificates;
use super::expiry::{Expiry, Store};
use super::materials::KeyMaterial;
use super::pkix::{Role, TrustStore};
use super::principal_rules::PrincipalRules;
use super::subject::{alternative_names, subject_name};
use super::warnings::Warnings;
use crate::principal::Principal;

/// A listener's loaded TLS configuration and principal mapping rules.
#[derive(Debug)]
pub struct TlsServer {
    pub config: Arc<ServerConfig>,
    pub https: super::https::Https,
    pub expiries: Vec<Expiry>,
    /// It would reject a client that presents the listener's own certificate, as other nodes do.
    pub rejects_own_certificate: bool,
    /// `None` if clients are not asked for certificates.
    clients: Option<Arc<ClientCertificates>>,
    principals: PrincipalRules,
    /// The subject of the first certificate.
    subject: String,
    alternative_names: BTreeSet<String>,
}

impl TlsServer {
    /// As in Kafka, a SASL listener requests a client certificate only if `ssl.client.auth` is set
    /// with the listener's prefix.
    ///
    /// # Errors
    /// The error names the invalid setting.
    pub fn load(settings: &ListenerConfig<'_>, has_sasl: bool) -> anyhow::Result<Self> {
        let provider = Arc::new(provider(settings)?);
        let materials = KeyMaterial::load(settings, &provider)?;
        let has_key = !materials.own.is_empty();
        ensure!(has_key, "a listener with TLS needs ssl.keystore.location");
        let presented = materials.own[0]
            .cert
            .first()
            .map(|certificate| certificate.to_vec());
        let presented = presented.unwrap_or_default();
        let chains = materials.own.iter().flat_map(|own| &own.cert);
        let mut expiries = Expiry::of_store(Store::Keys, chains);
        expiries.extend(Expiry::of_store(Store::Trust, &materials.trusted));
        let versions = versions(settings)?;
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions)
            .map_err(|_| {
                let suites = settings.name_of("ssl.cipher.suites");
                anyhow!("{suites}: has no suite for the versions in ssl.enabled.protocols")
            })?;
        let is_requested =
            |required: &bool| materials.requests_certificates(*required, settings.listener());
        let client_auth = client_auth(settings, has_sasl).filter(is_requested);
        let clients = match client_auth {
            None => {
                let algorithms = provider.signature_verification_algorithms;
                warn_about_malformed(&TrustStore::new(materials.trusted, algorithms).1, settings);
                None
            }
            Some(are_required) => {
                let name = settings.name_of("ssl.client.auth");
                ensure!(
                    !materials.trusted.is_empty(),
                    "{name}: needs ssl.truststore.location"
                );
                Some(Arc::new(ClientCertificates {
                    trusted: trust_store(materials.trusted, settings, &provider)?,
                    are_required,
                    warnings: Warnings::default(),
                }))
            }
        };
        let rejects_own_certificate = clients.as_ref().is_some_and(|clients| {
            !(materials.own.iter()).any(|own| trusts(clients, &own.cert, UnixTime::now()))
        });
        let verifier: Arc<dyn ClientCertVerifier> = match clients.clone() {
            Some(clients) => clients,
            None => Arc::new(NoClientAuth),
        };
        let builder = builder.with_client_cert_verifier(Arc::clone(&verifier));
        let mut config = builder.with_cert_resolver(Arc::new(OwnKeys(materials.own)));
        config.ignore_client_order = true; // as in Java, the server's cipher order wins
        config.enable_secret_extraction = true; // Millrace has its own TLS record layer
        // Each load gets new ticket keys, so that a client cannot resume a session whose
        // certificate the new trust store would reject.
        config.ticketer = aws_lc_rs::Ticketer::new()?;
        let rules = "ssl.principal.mapping.rules";
        let principals = PrincipalRules::parse(settings.text(rules));
        Ok(Self {
            https: super::https::of_listener(&config, &versions, verifier)?,
            config: Arc::new(config),
            expiries,
            rejects_own_certificate,
            clients,
            principals: principals
                .map_err(|reason| anyhow!("{}: {reason}", settings.name_of(rules)))?,
            subject: subject_name(&presented).unwrap_or_default(),
            alternative_names: alternative_names(&presented),
        })
    }

    /// Checks that this configuration may replace `before` at run time. Clients and other brokers
    /// depend on the certificate's names.
    ///
    /// # Errors
    /// Names what would change, and the setting that allows it.
    pub(crate) fn check_names(
        &self,
        before: &Self,
        settings: &ListenerConfig<'_>,
    ) -> anyhow::Result<()> {
        let (new, old) = (&self.subject, &before.subject);
        let may_change = |name| settings.text(name).eq_ignore_ascii_case("true");
        ensure!(
            new == old || may_change("ssl.allow.dn.changes"),
            "the new certificate is for {new}, the old one for {old}; ssl.allow.dn.changes allows that"
        );
        let mut missing = before.alternative_names.difference(&self.alternative_names);
        if let Some(missing) = missing.next()
            && !may_change("ssl.allow.san.changes")
        {
            bail!("the new certificate lacks {missing}; ssl.allow.san.changes allows that");
        }
        Ok(())
    }

    /// Whether a client that presented this chain at `time` would have been accepted.
    pub(super) fn accepts(&self, chain: &[CertificateDer<'_>], time: UnixTime) -> bool {
        (self.clients.as_ref()).is_none_or(|clients| trusts(clients, chain, time))
    }

    /// Returns the principal of a client with these certificates, which is anonymous without any.
    /// Returns `None` if no mapping rule matches.
    pub fn principal_of(&self, presented: Option<&[CertificateDer<'_>]>) -> Option<Principal> {
        let Some([certificate, ..]) = presented else {
            return Some(Principal::anonymous());
        };
        Some(Principal::named(
            &self.principals.apply(&subject_name(certificate)?)?,
        ))
    }
}

fn trusts(clients: &ClientCertificates, chain: &[CertificateDer<'_>], time: UnixTime) -> bool {
    chain.split_first().is_some_and(|(leaf, others)| {
        let verified = clients.trusted.verify(leaf, others, Role::Client, time);
        verified.is_ok()
    })
}

pub(super) fn provider(settings: &ListenerConfig<'_>) -> anyhow::Result<CryptoProvider> {
    let name = "ssl.cipher.suites";
    let (cipher_suites, unknown) = cipher_suites::chosen(settings.list(name));
    let (name, unknown) = (settings.name_of(name), unknown.join(", "));
    ensure!(
        !cipher_suites.is_empty(),
        "{name}: none of the cipher suites is supported: {unknown}"
    );
    if !unknown.is_empty() {
        tracing::warn!("{name}: ignored unsupported cipher suites: {unknown}");
    }
    Ok(CryptoProvider {
        cipher_suites,
        ..aws_lc_rs::default_provider()
    })
}

/// Returns the enabled TLS versions. Those before 1.2 are disabled, as they are in Java.
pub(super) fn versions(
    settings: &ListenerConfig<'_>,
) -> anyhow::Result<Vec<&'static SupportedProtocolVersion>> {
    let name = "ssl.enabled.protocols";
    let named: Vec<_> = settings.list(name).collect();
    let all = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    let chosen = all.filter(|(name, _)| named.is_empty() || named.contains(name));
    let chosen: Vec<_> = chosen.map(|(_, version)| version).collect();
    let name = settings.name_of(name);
    ensure!(!chosen.is_empty(), "{name}: expected TLSv1.2 or TLSv1.3");
    Ok(chosen)
}

/// Builds the trust store, skipping malformed certificates.
///
/// # Errors
/// All of them are malformed.
pub(super) fn trust_store(
    trusted: Vec<CertificateDer<'static>>,
    settings: &ListenerConfig<'_>,
    provider: &CryptoProvider,
) -> anyhow::Result<TrustStore> {
    let (store, errors) = TrustStore::new(trusted, provider.signature_verification_algorithms);
    if let Some(error) = errors.first().filter(|_| store.subjects.is_empty()) {
        let name = match settings.get("ssl.truststore.certificates") {
            Some(_) => settings.name_of("ssl.truststore.certificates"),
            None => settings.name_of("ssl.truststore.location"),
        };
        bail!(
            "{name}: has only malformed certificates: {}",
            tls::describe(error)
        );
    }
    warn_about_malformed(&errors, settings);
    Ok(store)
}

/// Java opens a store with some of these certificates, and with others it does not, even if the store is not used.
fn warn_about_malformed(errors: &[rustls::Error], settings: &ListenerConfig<'_>) {
    for error in errors.iter().map(tls::describe) {
        tracing::warn!(
            listener = settings.listener(),
            %error,
            "ignored a certificate in the trust store; Apache Kafka may reject this store"
        );
    }
}

/// A listener may have keys of several types. The first that the client supports is presented.
#[derive(Debug)]
struct OwnKeys(Vec<Arc<CertifiedKey>>);

impl ResolvesServerCert for OwnKeys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let fits =
            |own: &&Arc<CertifiedKey>| own.key.choose_scheme(hello.signature_schemes()).is_some();
        self.0.iter().find(fits).cloned()
    }
}
