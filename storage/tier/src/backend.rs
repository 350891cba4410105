//! Builds the object store client from the plugin's settings (`rsm.config.*`). Shell: credentials
//! may come from files and environment variables.

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::path::PathBuf;

use anyhow::ensure;
use anyhow::{Context as _, Result};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::{ObjectStore, RetryConfig};

use crate::checked_http::{CheckedConnector, ContainerToken};
use crate::client_options::is_overridden;
use crate::client_options::source_of;
use crate::client_options::{Variables, options};
use crate::google;
use crate::option_checks::{self, VALUE_BYTES_MAX};
use crate::settings::{Backend, Settings, check};

/// Returns the store, and its root directory if it is a local file system.
pub(crate) fn open(settings: &Settings) -> Result<(Box<dyn ObjectStore>, Option<PathBuf>)> {
    let backend = Backend::of(settings)?;
    for (name, reason) in check(backend, settings)? {
        let setting = format!("rsm.config.{name}");
        tracing::warn!(setting, reason, "ignored tiered storage setting");
    }
    let mut variables = variables();
    variables.retain(|name, _| !is_overridden(settings, name));
    check_environment(backend, settings, &variables)?;
    let container = if backend == Backend::S3 {
        ContainerToken::take(&mut variables)?
    } else {
        None
    };
    // the builders have these methods, but no trait for them
    macro_rules! configured {
        ($builder:ty, $key:ty) => {{
            let mut builder = <$builder>::new().with_retry(RetryConfig {
                max_retries: 3,
                ..RetryConfig::default()
            });
            let mut errors = BTreeMap::new();
            for (name, value) in options(backend, settings, &variables) {
                if let Ok(key) = name.parse::<$key>() {
                    let checked = option_checks::check(key.as_ref(), &value);
                    let source = || source_of(backend, settings, &name);
                    // A later value replaces an earlier one, and so does its result.
                    errors.insert(key.as_ref().to_owned(), checked.with_context(source));
                    builder = builder.with_config(key, value);
                }
            }
            errors.into_values().collect::<Result<()>>()?;
            builder.with_http_connector(CheckedConnector(container))
        }};
    }
    let store: Box<dyn ObjectStore> = match backend {
        Backend::S3 => {
            warn_of_profile(settings, &variables);
            let builder = configured!(AmazonS3Builder, AmazonS3ConfigKey);
            check_host_names(&builder)?;
            Box::new(builder.build()?)
        }
        Backend::Google => {
            let builder = configured!(GoogleCloudStorageBuilder, GoogleConfigKey);
            Box::new(google::with_credentials(builder, settings)?.build()?)
        }
        Backend::Azure => Box::new(configured!(MicrosoftAzureBuilder, AzureConfigKey).build()?),
        Backend::Directory => {
            let root = settings
                .get("storage.root")
                .context("rsm.config.storage.root names no directory")?;
            let store = LocalFileSystem::new_with_prefix(root)?.with_fsync(true);
            return Ok((Box::new(store), Some(root.into())));
        }
    };
    Ok((store, None))
}

/// Like the AWS SDK for Java, this trims the values and omits empty ones. A secret made with `echo` ends with a line break.
fn variables() -> Variables {
    env::vars_os()
        .filter_map(|(name, value)| {
            Some((
                name.into_string().ok()?,
                value
                    .to_str()?
                    .trim_start_matches('\u{feff}')
                    .trim()
                    .to_owned(),
            ))
        })
        .filter(|(_, value)| !value.is_empty())
        .collect()
}

/// Checks the variables and files that the client reads itself.
fn check_environment(backend: Backend, settings: &Settings, variables: &Variables) -> Result<()> {
    const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
    let names: &[&str] = match backend {
        Backend::Google => &["GCE_METADATA_HOST", "GCE_METADATA_ROOT", "GCE_METADATA_IP"],
        Backend::Azure => &["IDENTITY_HEADER", "AZURITE_BLOB_STORAGE_URL"],
        Backend::S3 | Backend::Directory => &[],
    };
    for name in names.iter().filter(|name| !is_overridden(settings, name)) {
        if let Ok(value) = env::var(name) {
            option_checks::check(name, &value).context(*name)?;
        }
    }
    if backend == Backend::S3
        && let Some(Ok(file)) = variables.get(TOKEN_FILE).map(fs::metadata)
    {
        ensure!(
            file.len() <= VALUE_BYTES_MAX as u64,
            "{TOKEN_FILE}: the file is too long for a token"
        );
    }
    Ok(())
}

/// Depending on the other options, the bucket and the region are parts of host names.
fn check_host_names(builder: &AmazonS3Builder) -> Result<()> {
    use AmazonS3ConfigKey as Key;
    let value = |key| builder.get_config_value(&key).unwrap_or_default();
    let is_label = |key| option_checks::is_url(&format!("https://a.{}.a", value(key)));
    let is_path_style = [Key::VirtualHostedStyleRequest, Key::S3Express].map(value) == ["false"; 2];
    ensure!(
        is_path_style || is_label(Key::Bucket),
        "rsm.config.storage.s3.bucket.name cannot be part of a host name"
    );
    let has_endpoint = [Key::Endpoint, Key::S3Endpoint].map(value) != [""; 2];
    let is_only_signed =
        has_endpoint && is_path_style && value(Key::WebIdentityTokenFile).is_empty();
    ensure!(
        is_only_signed || is_label(Key::Region),
        "rsm.config.storage.s3.region or AWS_REGION cannot be part of a host name"
    );
    Ok(())
}

/// The AWS SDK would use a profile here; this client goes on to the credentials of the container or instance.
fn warn_of_profile(settings: &Settings, variables: &Variables) {
    let has_keys = settings.contains_key("storage.aws.access.key.id")
        || variables.contains_key("AWS_ACCESS_KEY_ID");
    let has_profile = variables.contains_key("AWS_PROFILE")
        || variables.contains_key("AWS_SHARED_CREDENTIALS_FILE")
        || env::home_dir().is_some_and(|home| home.join(".aws/credentials").exists());
    if has_profile && !has_keys {
        tracing::warn!(
            "ignored AWS profile: AWS_PROFILE and ~/.aws/credentials are not read; to use its keys, set rsm.config.storage.aws.access.key.id and aws.secret.access.key"
        );
    }
}
