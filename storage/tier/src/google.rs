//! The forms of Google credentials that the plugin's settings can name. Shell: reads the credentials file.

use std::fs;
use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use object_store::CredentialProvider;
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder, GoogleConfigKey};
use serde_json::Value;

use crate::option_checks::{check_header, check_url};
use crate::settings::Settings;

pub(crate) fn with_credentials(
    builder: GoogleCloudStorageBuilder,
    settings: &Settings,
) -> Result<GoogleCloudStorageBuilder> {
    for (key, variable) in [
        (
            GoogleConfigKey::ServiceAccountKey,
            "GOOGLE_SERVICE_ACCOUNT_KEY",
        ),
        (GoogleConfigKey::ServiceAccount, "GOOGLE_SERVICE_ACCOUNT"),
        (
            GoogleConfigKey::ApplicationCredentials,
            "GOOGLE_APPLICATION_CREDENTIALS",
        ),
    ] {
        if let Some(path_or_json) = builder.get_config_value(&key) {
            check(&fs::read_to_string(&path_or_json).unwrap_or(path_or_json)).context(variable)?;
        }
    }
    if let Some(json) = settings.get("storage.gcs.credentials.json") {
        check(json).context("rsm.config.storage.gcs.credentials.json")?;
        return Ok(match access_token(json) {
            Some(token) => builder.with_bearer_token(token),
            None => builder.with_service_account_key(json),
        });
    }
    if let Some(path) = settings.get("storage.gcs.credentials.path") {
        let json = fs::read_to_string(path)
            .with_context(|| format!("rsm.config.storage.gcs.credentials.path: {path}"))?;
        check(&json).context("rsm.config.storage.gcs.credentials.path")?;
        return Ok(match access_token(&json) {
            Some(_) => builder.with_credentials(Arc::new(TokenFile(path.clone()))),
            None => builder.with_application_credentials(path),
        });
    }
    let is_anonymous = settings
        .get("storage.gcs.credentials.default")
        .is_some_and(|value| value.eq_ignore_ascii_case("false"));
    if is_anonymous {
        // the empty token keeps the client from looking for default credentials
        return Ok(builder.with_bearer_token("").with_skip_signature(true));
    }
    Ok(builder)
}

/// Checks the fields that become part of a request. The client reports a malformed document itself.
fn check(json: &str) -> Result<()> {
    let credentials: Value = serde_json::from_str(json).unwrap_or_default();
    if let Some(url) = credentials["gcs_base_url"].as_str() {
        check_url(url).context("gcs_base_url")?;
    }
    check_header(&access_token(json).unwrap_or_default()).context("access_token")
}

/// Google's own formats have a `type`; the plugin adds one that has only a token.
fn access_token(json: &str) -> Option<String> {
    let credentials: Value = serde_json::from_str(json).ok()?;
    if credentials.get("type").is_some() {
        return None;
    }
    Some(credentials.get("access_token")?.as_str()?.trim().to_owned())
}

/// The path of a file with an access token. Tokens expire, so it is read for each request.
#[derive(Debug)]
struct TokenFile(String);

impl TokenFile {
    fn read(&self) -> Result<Arc<GcpCredential>> {
        let bearer = access_token(&fs::read_to_string(&self.0)?).context("no access_token")?;
        check_header(&bearer).context("access_token")?;
        Ok(Arc::new(GcpCredential { bearer }))
    }
}

impl CredentialProvider for TokenFile {
    type Credential = GcpCredential;

    fn get_credential<'this, 'future>(
        &'this self,
    ) -> Pin<Box<dyn Future<Output = object_store::Result<Arc<GcpCredential>>> + Send + 'future>>
    where
        'this: 'future,
        Self: 'future,
    {
        let credential = self.read().map_err(|error| object_store::Error::Generic {
            store: "GCS",
            source: format!("cannot read the credentials in {}: {error}", self.0).into(),
        });
        Box::pin(ready(credential))
    }
}
