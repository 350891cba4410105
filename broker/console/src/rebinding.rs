//! The guard against DNS rebinding: a foreign page whose host name points here would be same-origin in the operator's browser. Pure.

use std::net::IpAddr;

use hyper::HeaderMap;
use hyper::header::{HOST, USER_AGENT};
use hyper::http::uri::Authority;

/// Scrapers send none of these. A page can replace the value of `accept-language`, but cannot remove the header.
const BROWSER_HEADERS: [&str; 4] = ["accept-language", "origin", "referer", "sec-fetch-site"];

/// Whether the request is for an IP address, localhost or one of `hosts`.
pub(crate) fn has_known_host(headers: &HeaderMap, hosts: &[String]) -> bool {
    let authority = headers
        .get(HOST)
        .and_then(|value| value.to_str().ok()?.parse::<Authority>().ok());
    authority.is_some_and(|authority| {
        let name = authority.host().trim_matches(['[', ']']);
        name == "localhost"
            || name.parse::<IpAddr>().is_ok()
            || hosts.iter().any(|host| host.eq_ignore_ascii_case(name))
    })
}

pub(crate) fn is_from_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT);
    agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        || BROWSER_HEADERS
            .iter()
            .any(|name| headers.contains_key(*name))
}
