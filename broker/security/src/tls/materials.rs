//! The keys and certificates that a listener's settings name, read from their files. Shell.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail, ensure};
use config::listener_config::ListenerConfig;
use config::listener_config::client_auth;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::stores::{self, Format, KeyEntry, Store, StoreError};

/// A larger file is rejected as not being a store.
const FILE_BYTES_MAX: u64 = 10 << 20;
const FORMATS: [&str; 4] = ["JKS", "JCEKS", "PKCS12", "PEM"];

/// The names of a store's settings.
struct StoreSettings {
    location: &'static str,
    password: &'static str,
    format: &'static str,
}

const KEY_STORE: StoreSettings = StoreSettings {
    location: "ssl.keystore.location",
    password: "ssl.keystore.password",
    format: "ssl.keystore.type",
};
const TRUST_STORE: StoreSettings = StoreSettings {
    location: "ssl.truststore.location",
    password: "ssl.truststore.password",
    format: "ssl.truststore.type",
};

/// A listener's own keys and its trusted certificates.
#[derive(Debug)]
pub(crate) struct KeyMaterial {
    /// The first key that the peer supports is presented.
    pub own: Vec<Arc<CertifiedKey>>,
    pub(crate) trusted: Vec<CertificateDer<'static>>,
}

impl KeyMaterial {
    /// # Errors
    /// Names the setting and what is wrong with its file.
    pub(crate) fn load(
        settings: &ListenerConfig<'_>,
        provider: &CryptoProvider,
    ) -> anyhow::Result<Self> {
        let own = own_keys(settings)?.into_iter();
        let own = own.map(|entry| {
            let certified = certified(entry, provider);
            let name = || match settings.get("ssl.keystore.location") {
                Some(path) => format!("{} = {path}", settings.name_of("ssl.keystore.location")),
                None => settings.name_of("ssl.keystore.key"),
            };
            certified.with_context(name).map(Arc::new)
        });
        let is_used = client_auth(settings, settings.protocol().has_sasl()).is_some();
        Ok(Self {
            own: own.collect::<Result<_, _>>()?,
            trusted: trusted(settings, is_used)?,
        })
    }

    /// Whether clients are asked for the certificate that `ssl.client.auth` requests or requires. Without a trust store Java
    /// trusts every public CA; here an optional certificate is not requested then.
    pub(crate) fn requests_certificates(&self, are_required: bool, listener: &str) -> bool {
        let is_requested = are_required || !self.trusted.is_empty();
        if !is_requested {
            tracing::warn!(
                listener,
                "ssl.client.auth=requested has no effect without a trust store; set ssl.truststore.location"
            );
        }
        is_requested
    }
}

pub(crate) fn own_keys(settings: &ListenerConfig<'_>) -> anyhow::Result<Vec<KeyEntry>> {
    let [key, chain] = ["ssl.keystore.key", "ssl.keystore.certificate.chain"];
    let key_password = settings.get("ssl.key.password");
    match (settings.get(key), settings.get(chain)) {
        (None, None) => {
            let open = |bytes: &[u8], password: Option<&str>| {
                let mut store = stores::key_store(bytes, password, key_password)?;
                if password.is_none() && Format::of(bytes)? != Format::Pem {
                    store.warnings.push("Apache Kafka rejects this store unless its password is empty: it has no store password");
                }
                Ok(store)
            };
            let Some(keys) = read_store(settings, &KEY_STORE, open)? else {
                return Ok(Vec::new());
            };
            let name = settings.name_of(KEY_STORE.location);
            ensure!(!keys.is_empty(), "{name}: has no private key");
            Ok(keys)
        }
        (Some(key_text), Some(chain_text)) => {
            check_text_alone(settings, key, KEY_STORE.location)?;
            let name = settings.name_of(key);
            let store = stores::pem_key_store(key_text, chain_text, key_password);
            let store = store.map_err(|error| match error {
                StoreError::Corrupt(_) => anyhow!("{name} or {chain}: {error}"),
                StoreError::UnknownFormat
                | StoreError::Password
                | StoreError::NoPassword
                | StoreError::Unreadable(_)
                | StoreError::SeveralKeys(_) => anyhow!("{name}: {error}"),
            })?;
            Ok(with_warnings_logged(
                settings,
                &KEY_STORE,
                &name,
                Format::Pem,
                store,
            ))
        }
        (Some(_), None) => bail!("{}: needs {chain} too", settings.name_of(key)),
        (None, Some(_)) => bail!("{}: needs {key} too", settings.name_of(chain)),
    }
}

/// Returns the certificates that this process trusts as a client: the trust store, or else the
/// system's CAs.
pub(crate) fn trusted_or_system(
    settings: &ListenerConfig<'_>,
) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let trusted = trusted(settings, true)?;
    Ok(if trusted.is_empty() {
        rustls_native_certs::load_native_certs().certs
    } else {
        trusted
    })
}

/// A trust store that is not used must open, but may be empty.
fn trusted(
    settings: &ListenerConfig<'_>,
    is_used: bool,
) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let (text, location) = ("ssl.truststore.certificates", TRUST_STORE.location);
    let (trusted, name) = match settings.get(text) {
        Some(certificates) => {
            check_text_alone(settings, text, location)?;
            let name = settings.name_of(text);
            let store = stores::pem_trust_store(certificates);
            let store = store.map_err(|error| anyhow!("{name}: {error}"))?;
            let trusted = with_warnings_logged(settings, &TRUST_STORE, &name, Format::Pem, store);
            (trusted, name)
        }
        None => {
            let Some(trusted) = read_store(settings, &TRUST_STORE, stores::trust_store)? else {
                return Ok(Vec::new());
            };
            (trusted, settings.name_of(location))
        }
    };
    let remedy = "has no certificate that is marked as trusted; \
                  `keytool -importcert` marks them, `openssl pkcs12` does not, and a PEM file needs no mark";
    ensure!(!is_used || !trusted.is_empty(), "{name}: {remedy}");
    Ok(trusted)
}

fn check_text_alone(
    settings: &ListenerConfig<'_>,
    text: &str,
    location: &str,
) -> anyhow::Result<()> {
    let is_alone = settings.get(location).is_none();
    let (text, location) = (settings.name_of(text), settings.name_of(location));
    ensure!(is_alone, "{text}: cannot be given together with {location}");
    Ok(())
}

fn read_store<Entry>(
    settings: &ListenerConfig<'_>,
    names: &StoreSettings,
    open: impl FnOnce(&[u8], Option<&str>) -> Result<Store<Entry>, StoreError>,
) -> anyhow::Result<Option<Vec<Entry>>> {
    let StoreSettings {
        location,
        password,
        format,
    } = *names;
    let Some(path) = settings.get(location) else {
        if settings.get(password).is_some() {
            tracing::warn!(
                listener = settings.listener(),
                setting = settings.name_of(password),
                "Apache Kafka rejects this configuration: a store password is set without {location}"
            );
        }
        return Ok(None);
    };
    let given = settings.text(format);
    let is_known = FORMATS
        .iter()
        .any(|known| given.eq_ignore_ascii_case(known));
    let (format, known) = (settings.name_of(format), FORMATS.join(", "));
    ensure!(is_known, "{format}: {given} is not one of {known}");
    let name = format!("{} = {path}", settings.name_of(location));
    let bytes = read_file(Path::new(path)).with_context(|| name.clone())?;
    let store = open(&bytes, settings.get(password));
    let store = store.map_err(|error| {
        let remedy = match error {
            StoreError::Password => {
                let password = settings.name_of(password);
                format!("; check {password} and ssl.key.password")
            }
            StoreError::NoPassword => format!("; give {password}"),
            StoreError::UnknownFormat
            | StoreError::Corrupt(_)
            | StoreError::Unreadable(_)
            | StoreError::SeveralKeys(_) => String::new(),
        };
        anyhow!("{name}: {error}{remedy}")
    })?;
    let format = Format::of(&bytes)?;
    Ok(Some(with_warnings_logged(
        settings, names, &name, format, store,
    )))
}

/// The entries of a store. The warnings tell an administrator what would stop a Kafka broker with the same configuration.
fn with_warnings_logged<Entry>(
    settings: &ListenerConfig<'_>,
    names: &StoreSettings,
    setting: &str,
    format: Format,
    store: Store<Entry>,
) -> Vec<Entry> {
    let Store {
        entries,
        mut warnings,
    } = store;
    if !format.opens_as(settings.text(names.format)) {
        warnings.push(
            "Apache Kafka rejects this store: the configured type is not the format of the store",
        );
    }
    if format == Format::Pem && settings.get(names.password).is_some() {
        warnings.push("Apache Kafka rejects this store: a PEM store takes no store password");
    }
    for warning in warnings {
        tracing::warn!(listener = settings.listener(), setting, "{warning}");
    }
    entries
}

fn read_file(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let file = fs::File::open(path)?;
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    let is_within_limit = bytes.len() as u64 <= FILE_BYTES_MAX;
    ensure!(is_within_limit, "is longer than {FILE_BYTES_MAX} bytes");
    Ok(bytes)
}

/// The key with its chain, the certificate of the key first.
fn certified(entry: KeyEntry, provider: &CryptoProvider) -> anyhow::Result<CertifiedKey> {
    let KeyEntry { key, mut chain } = entry;
    ensure!(!chain.is_empty(), "has no certificate for its key");
    let key = provider.key_provider.load_private_key(key).map_err(|_| {
        let usable = "RSA from 2048 bits on, ECDSA on P-256, P-384 and P-521, and Ed25519";
        anyhow!("its private key is not supported; supported are {usable}")
    })?;
    if let Some(public) = key.public_key() {
        let is_own = |certificate: &CertificateDer<'static>| {
            let parsed = X509Certificate::from_der(certificate);
            parsed.is_ok_and(|(_, parsed)| parsed.public_key().raw == public.as_ref())
        };
        let own = chain.iter().position(is_own);
        chain.swap(
            0,
            own.context("no certificate in it belongs to its private key")?,
        );
    }
    Ok(CertifiedKey::new(chain, key))
}
