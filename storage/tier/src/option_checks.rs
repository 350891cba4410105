//! Validates the options of a cloud's client. Pure.
//!
//! The client accepts any value, and panics when it first puts an invalid one into a URL or a header.

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Uri;
use object_store::azure::split_sas;
use url::Url;

/// A URL may have 64 KiB, and escaping can triple a value.
pub(crate) const VALUE_BYTES_MAX: usize = 16 << 10;
const TIME_MAX: Duration = Duration::from_secs(1 << 32);
/// The endings of the names of the options that are true or false.
const SWITCHES: [&str; 16] = [
    "_certificates",
    "_enabled",
    "_fallback",
    "_only",
    "_while_idle",
    "allow_http",
    "disable_bulk_delete",
    "disable_tagging",
    "hosted_style_request",
    "randomize_addresses",
    "s3_express",
    "skip_signature",
    "unsigned_payload",
    "use_azure_cli",
    "use_emulator",
    "use_fabric_endpoint",
];
const SWITCH_VALUES: &str = "true false 1 0 on off yes no y n";
const HTTP2_FRAME_BYTES: RangeInclusive<u32> = 1 << 14..=(1 << 24) - 1;

/// `key` is the client's own name of the option, or the name of a variable that it reads itself. No error repeats the
/// value, which may be a secret.
pub(crate) fn check(key: &str, value: &str) -> Result<()> {
    match key {
        // These are documents, paths and form fields, which the client handles safely.
        "google_service_account_key"
        | "google_service_account"
        | "google_application_credentials"
        | "proxy_ca_certificate"
        | "aws_secret_access_key"
        | "azure_storage_client_secret" => Ok(()),
        _ if key.ends_with("_file") => Ok(()),
        _ if key.ends_with("timeout") || key.ends_with("_interval") => {
            let is_valid = humantime::parse_duration(value).is_ok_and(|time| time <= TIME_MAX);
            ensure!(is_valid, "expected a time with its unit, such as 30s");
            Ok(())
        }
        _ if SWITCHES.iter().any(|switch| key.ends_with(switch)) => {
            ensure!(
                SWITCH_VALUES
                    .split(' ')
                    .any(|known| known.eq_ignore_ascii_case(value)),
                "expected true or false"
            );
            Ok(())
        }
        "azure_storage_account_key"
        | "azure_storage_encryption_key"
        | "aws_sse_customer_key_base64" => {
            ensure!(STANDARD.decode(value).is_ok(), "expected Base64");
            Ok(())
        }
        "azure_storage_sas_key" => {
            ensure!(split_sas(value).is_ok(), "expected NAME=VALUE&NAME=VALUE");
            check_header(value)
        }
        _ => check_request_part(key, value),
    }
}

/// These options become part of a request.
fn check_request_part(key: &str, value: &str) -> Result<()> {
    match key {
        "aws_endpoint"
        | "aws_endpoint_url_s3"
        | "aws_endpoint_url_sts"
        | "aws_metadata_endpoint"
        | "aws_container_credentials_full_uri"
        | "azure_storage_endpoint"
        | "azure_storage_authority_host"
        | "azure_msi_endpoint"
        | "azure_fabric_token_service_url"
        | "google_base_url"
        | "AZURITE_BLOB_STORAGE_URL" => check_url(value),
        "azure_storage_account_name" => {
            ensure!(
                is_url(&format!("https://a.{value}.a")),
                "it cannot be part of a host name"
            );
            Ok(())
        }
        "GCE_METADATA_HOST" | "GCE_METADATA_ROOT" | "GCE_METADATA_IP" => {
            ensure!(
                is_url(&format!("http://{value}")),
                "expected HOST or HOST:PORT"
            );
            Ok(())
        }
        "aws_container_credentials_relative_uri" => {
            ensure!(
                value.starts_with('/'),
                "expected a path that begins with a slash"
            );
            check_path(value)
        }
        "aws_bucket" | "google_bucket" | "azure_container_name" | "azure_storage_tenant_id" => {
            check_path(value)
        }
        "http2_max_frame_size" => {
            let is_valid = value
                .parse()
                .is_ok_and(|bytes| HTTP2_FRAME_BYTES.contains(&bytes));
            ensure!(is_valid, "expected a number in {HTTP2_FRAME_BYTES:?}");
            Ok(())
        }
        _ => check_header(value),
    }
}

pub(crate) fn check_header(value: &str) -> Result<()> {
    ensure!(
        value.len() <= VALUE_BYTES_MAX,
        "it is longer than {VALUE_BYTES_MAX} bytes"
    );
    ensure!(
        value
            .bytes()
            .all(|byte| byte.is_ascii_graphic() || byte == b' '),
        "it contains a line break, a byte order mark or another character that is not printable ASCII"
    );
    Ok(())
}

pub(crate) fn check_path(value: &str) -> Result<()> {
    ensure!(
        is_url(&format!("https://a/{value}")),
        "it cannot be part of a URL"
    );
    Ok(())
}

pub(crate) fn check_url(value: &str) -> Result<()> {
    ensure!(
        is_url(value),
        "expected a URL that begins with http:// or https://"
    );
    Ok(())
}

/// The client passes each URL through both parsers.
pub(crate) fn is_url(text: &str) -> bool {
    let is_http = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    text.len() <= VALUE_BYTES_MAX
        && text
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !b"\"#<>\\`{}".contains(&byte))
        && text.parse().is_ok_and(is_http)
        && Url::parse(text).is_ok_and(|url| url.as_str().parse().is_ok_and(is_http))
}
