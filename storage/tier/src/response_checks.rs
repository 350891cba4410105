//! Validates the successful responses of a store or a source of credentials, other than the data of objects. Pure.
//!
//! The client panics if it cannot put a token or an upload id into its next request, if an expiry overflows, or if a
//! deletion fails for an object that it has not named.

use anyhow::{Context as _, Result, bail, ensure};
use http::Uri;
use quick_xml::Reader;
use quick_xml::events::Event;
use serde_json::Value;

use crate::option_checks::{check_header, check_path};

/// The fields of JSON and XML documents that become part of later requests.
const REUSED_FIELDS: [&str; 5] = [
    "AccessKeyId",
    "SessionToken",
    "Token",
    "UploadId",
    "access_token",
];
const EXPIRY_FIELDS: [&str; 2] = ["expires_in", "expires_on"];
const EXPIRY_SECONDS_MAX: u64 = 1 << 48;

pub(crate) fn check(request: &Uri, body: &str) -> Result<()> {
    let has_parameter = |wanted| {
        request
            .query()
            .is_some_and(|query| query.split('&').any(|found| found == wanted))
    };
    if request.path().ends_with("/latest/api/token") {
        check_header(body).context("the token")
    } else if request.path().ends_with("/security-credentials/") {
        check_path(body).context("the role")
    } else if has_parameter("comp=batch") {
        check_batch(body)
    } else if let Ok(document) = serde_json::from_str(body) {
        check_json(&document)
    } else {
        check_xml(body, has_parameter("delete"))
    }
}

fn check_json(document: &Value) -> Result<()> {
    ensure!(!document.is_array(), "expected a JSON object");
    for name in REUSED_FIELDS {
        check_header(document[name].as_str().unwrap_or_default()).context(name)?;
    }
    for name in EXPIRY_FIELDS {
        let value = &document[name];
        let seconds = value.as_u64().or_else(|| value.as_str()?.parse().ok());
        ensure!(
            seconds <= Some(EXPIRY_SECONDS_MAX),
            "{name} is out of range"
        );
    }
    Ok(())
}

/// The client reports a malformed document itself.
fn check_xml(body: &str, is_deletion: bool) -> Result<()> {
    let mut reader = Reader::from_str(body);
    loop {
        let element = match reader.read_event() {
            Ok(Event::Start(element)) => element,
            Ok(Event::Eof) | Err(_) => return Ok(()),
            Ok(_) => continue,
        };
        let name = element.local_name().into_inner();
        if is_deletion && name == "Error" {
            bail!(
                "the deletion failed: {:.500}",
                body.escape_debug().to_string()
            );
        }
        if REUSED_FIELDS.contains(&name) {
            let text = reader.read_text(element.name())?;
            check_header(&quick_xml::escape::unescape(&text)?).with_context(|| name.to_owned())?;
        }
    }
}

/// Azure numbers the deletions of a batch, and the broker sends one at a time.
fn check_batch(body: &str) -> Result<()> {
    let headers = body.lines().filter_map(|line| line.split_once(':'));
    let mut ids = headers.filter(|(name, _)| name.eq_ignore_ascii_case("content-id"));
    ensure!(
        ids.all(|(_, id)| id.trim() == "0"),
        "it names a deletion that was not requested"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_make_the_client_panic_is_an_error() {
        let long_id = "a".repeat(70_000);
        for (path, template, valid, invalid) in [
            ("/latest/api/token", "@", "AQ==", "AQ==\n"),
            ("/", r#"{"access_token": "@"}"#, "e", "é"),
            ("/iam/security-credentials/", "@", "broker+1", "<html>"),
            ("/", r#"{"Token": "@"}"#, "a/b", r"a\nb"),
            ("/", r#"{"expires_in": @}"#, "3600", "18446744073709551615"),
            (
                "/",
                r#"{"expires_on": "@"}"#,
                "1800000000",
                "18446744073709551615",
            ),
            (
                "/",
                "<a>\n<SessionToken>@</SessionToken></a>",
                "a&#43;",
                "a&#10;",
            ),
            ("/", "<a><UploadId>@</UploadId></a>", "1", &long_id),
            ("/?delete", "<a><@><Key>k</Key></@></a>", "Deleted", "Error"),
            (
                "/?restype=container&comp=batch",
                "--b\r\nContent-ID: @\r\n",
                "0",
                "1",
            ),
        ] {
            let is_valid =
                |value| check(&path.parse().unwrap(), &template.replace('@', value)).is_ok();
            assert!(is_valid(valid) && !is_valid(invalid), "{path} {template}");
        }
    }
}
