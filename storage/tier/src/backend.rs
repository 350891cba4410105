//! The client of the store, from the plugin's settings (`rsm.config.*`). Shell: credentials may come from files and variables.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::{ObjectStore, RetryConfig};

/// Names below `storage.`, and those that the client has for them.
const S3: &[(&str, &str)] = &[
    ("s3.bucket.name", "bucket"),
    ("s3.region", "region"),
    ("s3.endpoint.url", "endpoint"),
    ("aws.access.key.id", "access_key_id"),
    ("aws.secret.access.key", "secret_access_key"),
    ("aws.session.token", "token"),
];
const GOOGLE: &[(&str, &str)] = &[
    ("gcs.bucket.name", "bucket"),
    ("gcs.endpoint.url", "base_url"),
    ("gcs.credentials.json", "service_account_key"),
    ("gcs.credentials.path", "application_credentials"),
];
const AZURE: &[(&str, &str)] = &[
    ("azure.container.name", "container_name"),
    ("azure.endpoint.url", "endpoint"),
    ("azure.account.name", "account_name"),
    ("azure.account.key", "account_key"),
    ("azure.sas.token", "sas_token"),
];
/// To pass over one of these would leave data unprotected, unreadable, or with other credentials than were meant.
const REFUSED: [&str; 5] = [
    "compression.enabled",
    "encryption.enabled",
    "segment.format",
    "storage.aws.credentials.file",
    "storage.azure.connection.string",
];

/// The store, and its directory if it is one.
pub(crate) fn open(
    settings: &BTreeMap<String, String>,
) -> Result<(Box<dyn ObjectStore>, Option<PathBuf>)> {
    for name in REFUSED {
        let is_off = settings
            .get(name)
            .is_none_or(|it| ["false", "kafka"].contains(&&*it.to_lowercase()));
        ensure!(is_off, "rsm.config.{name} is not supported");
    }
    let get = |name: &str| settings.get(&format!("storage.{name}")).map(String::as_str);
    // the builders have these methods, but no trait for them
    macro_rules! build {
        ($builder:ty, $names:expr) => {{
            let retry = RetryConfig {
                max_retries: 3,
                ..RetryConfig::default()
            };
            let mut builder = <$builder>::from_env().with_retry(retry);
            for (name, key) in $names {
                let Some(value) = get(name) else { continue };
                builder = builder.with_config(key.parse()?, value);
                if value.starts_with("http://") {
                    builder = builder.with_config("allow_http".parse()?, "true");
                }
            }
            Ok((Box::new(builder.build()?), None))
        }};
    }
    match get("backend.class").and_then(|it| it.rsplit('.').next()) {
        Some("S3Storage") => build!(AmazonS3Builder, S3),
        Some("GcsStorage") => build!(GoogleCloudStorageBuilder, GOOGLE),
        Some("AzureBlobStorage") => build!(MicrosoftAzureBuilder, AZURE),
        Some("FileSystemStorage") => {
            let root = get("root").context("rsm.config.storage.root names no directory")?;
            Ok((
                Box::new(LocalFileSystem::new_with_prefix(root)?.with_fsync(true)),
                Some(root.into()),
            ))
        }
        _ => bail!(
            "rsm.config.storage.backend.class is none of S3Storage, GcsStorage, AzureBlobStorage and FileSystemStorage"
        ),
    }
}
