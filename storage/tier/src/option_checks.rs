//! Validates the options of a cloud's client. Pure.
//!
//! The client accepts any value, and panics when it first puts an invalid one into a URL or a header.

use std::ops::RangeInclusive;

use anyhow::{Result, ensure};
use http::Uri;
use url::Url;

/// A URL may have 64 KiB, and escaping can triple a value.
pub(crate) const VALUE_BYTES_MAX: usize = 16 << 10;
const HTTP2_FRAME_BYTES: RangeInclusive<u32> = 1 << 14..=(1 << 24) - 1;

/// `key` is the client's own name of the option, or the name of a variable that it reads itself. No error repeats the
/// value, which may be a secret.
pub(crate) fn check(key: &str, value: &str) -> Result<()> {
    match key {
        // These are documents, which the client parses at startup.
        "google_service_account_key" | "proxy_ca_certificate" => Ok(()),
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
        "aws_region" | "aws_default_region" | "azure_storage_account_name" => {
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
        !value.contains(char::is_control),
        "it contains a line break or another control character"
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
