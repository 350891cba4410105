//! Builds the object store client from the plugin's settings (`rsm.config.*`). Shell: credentials
//! may come from files and environment variables.

use std::env;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::{ObjectStore, RetryConfig};

use crate::client_options::{Variables, options};
use crate::google;
use crate::settings::{Backend, Settings, check};

/// Returns the store, and its root directory if it is a local file system.
pub(crate) fn open(settings: &Settings) -> Result<(Box<dyn ObjectStore>, Option<PathBuf>)> {
    let backend = Backend::of(settings)?;
    for (name, reason) in check(backend, settings)? {
        let setting = format!("rsm.config.{name}");
        tracing::warn!(setting, reason, "ignored tiered storage setting");
    }
    let variables: Variables = env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    // the builders have these methods, but no trait for them
    macro_rules! configured {
        ($builder:ty) => {{
            let mut builder = <$builder>::new().with_retry(RetryConfig {
                max_retries: 3,
                ..RetryConfig::default()
            });
            for (key, value) in options(backend, settings, &variables) {
                if let Ok(key) = key.parse() {
                    builder = builder.with_config(key, value);
                }
            }
            builder
        }};
    }
    let store: Box<dyn ObjectStore> = match backend {
        Backend::S3 => {
            warn_of_profile(settings, &variables);
            Box::new(configured!(AmazonS3Builder).build()?)
        }
        Backend::Google => {
            let builder = configured!(GoogleCloudStorageBuilder);
            Box::new(google::with_credentials(builder, settings)?.build()?)
        }
        Backend::Azure => Box::new(configured!(MicrosoftAzureBuilder).build()?),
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
