//! Which settings of Aiven's plugin (`rsm.config.*`) are applied, ignored or refused. Pure.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};

/// By name, without `rsm.config.`.
pub(crate) type Settings = BTreeMap<String, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Backend {
    S3,
    Google,
    Azure,
    Directory,
}

const BACKEND_CLASS: &str = "storage.backend.class";
const KEY_PREFIX: &str = "key.prefix";
const KEY_BYTES_MAX: usize = 1024;
pub(crate) const PATH_STYLE: &str = "storage.s3.path.style.access.enabled";
const CREDENTIALS_PROVIDER: &str = "storage.aws.credentials.provider.class";

/// The settings that say where objects go and with which credentials, and their names in the client.
const S3: &[(&str, Option<&str>)] = &[
    ("storage.s3.bucket.name", Some("bucket")),
    ("storage.s3.region", Some("region")),
    // of the client's two endpoint options this one has precedence
    ("storage.s3.endpoint.url", Some("aws_endpoint_url_s3")),
    ("storage.aws.access.key.id", Some("access_key_id")),
    ("storage.aws.secret.access.key", Some("secret_access_key")),
    ("storage.aws.session.token", Some("token")),
];
const GOOGLE: &[(&str, Option<&str>)] = &[
    ("storage.gcs.bucket.name", Some("bucket")),
    ("storage.gcs.endpoint.url", Some("base_url")),
    ("storage.gcs.credentials.json", None),
    ("storage.gcs.credentials.path", None),
    ("storage.gcs.credentials.default", None),
];
const AZURE: &[(&str, Option<&str>)] = &[
    ("storage.azure.container.name", Some("container_name")),
    ("storage.azure.endpoint.url", Some("endpoint")),
    ("storage.azure.account.name", Some("account_name")),
    ("storage.azure.account.key", Some("account_key")),
    ("storage.azure.sas.token", Some("sas_token")),
];
const DIRECTORY: &[(&str, Option<&str>)] = &[("storage.root", None)];
const COMMON: [&str; 4] = [
    BACKEND_CLASS,
    KEY_PREFIX,
    "fetch.chunk.cache.path",
    "fetch.chunk.cache.size",
];

/// To ignore one of these would leave data unprotected or unreadable, or send it by another route or with other credentials.
const REFUSED: [&str; 6] = [
    "compression.enabled",
    "encryption.enabled",
    "segment.format",
    "storage.aws.credentials.file",
    "storage.azure.connection.string",
    "storage.proxy.host",
];

/// The classes of the AWS SDK whose source of credentials the client tries too.
const DEFAULT_CHAIN: [&str; 5] = [
    "DefaultCredentialsProvider",
    "EnvironmentVariableCredentialsProvider",
    "WebIdentityTokenFileCredentialsProvider",
    "ContainerCredentialsProvider",
    "InstanceProfileCredentialsProvider",
];

/// Prefixes of the plugin's other settings, and why they have no effect.
const IGNORED: &[(&[&str], &str)] = &[
    (
        &["chunk.size", "fetch."],
        "there is one cache with a fixed chunk size; set rsm.config.fetch.chunk.cache.size",
    ),
    (
        &[
            "compression.heuristic.",
            "encryption.key",
            "iceberg.",
            "structure.",
        ],
        "segments are stored unchanged",
    ),
    (
        &["custom.metadata."],
        "custom metadata is read, but not written for new segments",
    ),
    (&["key.prefix.mask"], "log lines show whole object keys"),
    (&["metrics."], "the plugin's metrics do not exist"),
    (
        &["upload.rate.limit."],
        "set remote.log.manager.copy.max.bytes.per.second",
    ),
    (&["storage.proxy."], "SOCKS proxies are not supported"),
    (&[PATH_STYLE], "requests are path-style by default"),
    (
        &["storage.s3.storage.class"],
        "objects get the default storage class; use a lifecycle rule",
    ),
    (
        &["storage.aws.certificate.check."],
        "certificates are always verified; set SSL_CERT_FILE for a private CA",
    ),
    (
        &[CREDENTIALS_PROVIDER],
        "credentials come from the environment, a web identity, the container or the instance, in this order",
    ),
    (
        &[
            "storage.aws.checksum.",
            "storage.azure.upload.",
            "storage.gcs.resumable.",
            "storage.overwrite.",
            "storage.s3.api.call.",
            "storage.s3.legacy.",
            "storage.s3.multipart.",
        ],
        "the built-in client has its own part size, checksums, timeouts and retries",
    ),
];

/// An unknown name within this many edits of a known one is a misspelling.
const MISSPELLING_EDITS_MAX: usize = 2;

impl Backend {
    pub(crate) fn of(settings: &Settings) -> Result<Self> {
        Ok(
            match settings.get(BACKEND_CLASS).map(|class| class_name(class)) {
                Some("S3Storage") => Self::S3,
                Some("GcsStorage") => Self::Google,
                Some("AzureBlobStorage") => Self::Azure,
                Some("FileSystemStorage") => Self::Directory,
                _ => bail!(
                    "rsm.config.{BACKEND_CLASS} is none of S3Storage, GcsStorage, AzureBlobStorage and FileSystemStorage"
                ),
            },
        )
    }

    /// Its settings, each with the client's option if the value is passed on unchanged.
    pub(crate) fn settings(self) -> &'static [(&'static str, Option<&'static str>)] {
        match self {
            Self::S3 => S3,
            Self::Google => GOOGLE,
            Self::Azure => AZURE,
            Self::Directory => DIRECTORY,
        }
    }
}

/// The settings without effect, each with the reason. Fails for one that cannot safely be ignored.
pub(crate) fn check(backend: Backend, settings: &Settings) -> Result<Vec<(&str, &'static str)>> {
    let mut ignored = Vec::new();
    for (name, value) in settings {
        if REFUSED.contains(&name.as_str()) {
            let is_off = ["false", "kafka"].contains(&value.to_lowercase().as_str());
            ensure!(is_off, "rsm.config.{name} is not supported");
            continue;
        }
        ensure!(
            name != CREDENTIALS_PROVIDER || DEFAULT_CHAIN.contains(&class_name(value)),
            "rsm.config.{name} is not supported with this class; remove it to use the default sources of credentials"
        );
        ensure!(
            name != KEY_PREFIX || backend == Backend::Directory || !value.starts_with('/'),
            "rsm.config.{name} must not start with a slash: the client cannot address such objects"
        );
        ensure!(
            name != KEY_PREFIX || value.len() <= KEY_BYTES_MAX,
            "rsm.config.{name} is longer than the name of an object may be"
        );
        let is_applied = COMMON.contains(&name.as_str())
            || backend.settings().iter().any(|(known, _)| known == name)
            || (name == PATH_STYLE && value.eq_ignore_ascii_case("true"));
        if !is_applied {
            ignored.push((name.as_str(), why_ignored(backend, settings, name)?));
        }
    }
    Ok(ignored)
}

fn why_ignored(backend: Backend, settings: &Settings, name: &str) -> Result<&'static str> {
    for (prefixes, reason) in IGNORED {
        if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
            return Ok(reason);
        }
    }
    let mut of_backends = [S3, GOOGLE, AZURE, DIRECTORY].into_iter().flatten();
    if of_backends.any(|(known, _)| *known == name) {
        return Ok("it belongs to another backend");
    }
    let locations = backend.settings().iter().map(|(known, _)| *known);
    for meant in locations.chain([KEY_PREFIX]).chain(REFUSED) {
        let is_misspelt = meant.strip_prefix("storage.") == Some(name)
            || edit_distance(name, meant) <= MISSPELLING_EDITS_MAX;
        ensure!(
            !is_misspelt || settings.contains_key(meant),
            "rsm.config.{name} is unknown; did you mean rsm.config.{meant}?"
        );
    }
    Ok("unknown name")
}

fn class_name(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// Levenshtein distance.
fn edit_distance(from: &str, to: &str) -> usize {
    let mut row: Vec<usize> = (0..=to.len()).collect();
    for from_byte in from.bytes() {
        let mut diagonal = row[0];
        row[0] += 1;
        for (column, to_byte) in to.bytes().enumerate() {
            let replaced = diagonal + usize::from(from_byte != to_byte);
            diagonal = row[column + 1];
            row[column + 1] = replaced.min(diagonal + 1).min(row[column] + 1);
        }
    }
    row[to.len()]
}
