//! Reads a node's metrics from its HTTP port. Shell.
//!
//! It connects only to the node's own machine: it uses no proxy, follows no redirect, and does not take a node's
//! loopback address for that of this machine.

use std::net::{IpAddr, ToSocketAddrs as _};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use config::client_properties::{Properties, to_layers};
use config::listeners::{Endpoint, HostPort};
use config::monitoring::HTTP_LISTENER;
use sasl::Secret;
use security::{http_client, http_credentials, outbound};

use super::Node;
use super::redaction::Configs;

const TIMEOUT: Duration = Duration::from_secs(20);
const BYTES_MAX: u64 = 64 << 20;

/// `advertised` is the host at which the node has responded.
pub(super) fn scrape(
    properties: &Properties,
    node: Node,
    advertised: &str,
    configs: &Configs,
) -> Result<String> {
    let value = |name: &str| configs.get(name)?.value.as_deref();
    let listener = value(HTTP_LISTENER).context("only Millrace has an HTTP port")?;
    let endpoint = Endpoint::parse(&format!("HTTP://{listener}")).ok();
    let Some(endpoint) = endpoint.filter(|endpoint| endpoint.port != 0) else {
        bail!("{HTTP_LISTENER} is {listener}");
    };
    let host = if !is_loopback(&endpoint.host) {
        advertised
    } else if is_this_machine(advertised) {
        &endpoint.host
    } else {
        bail!("{HTTP_LISTENER} is {listener}; run this command on the node's machine");
    };
    let has_tls = value("millrace.http.tls").is_some_and(|text| text.eq_ignore_ascii_case("true"));
    let scheme = if has_tls { "https" } else { "http" };
    let url = format!("{scheme}://{}/metrics", HostPort(host, endpoint.port));
    let text = get(properties, &url).with_context(|| url.clone())?;
    // Behind a forwarded port, or on a machine with several nodes, the address may be another's.
    let has = |prefix: &str| text.lines().any(|line| line.starts_with(prefix));
    let is_own = match node {
        Node::Broker(id) => has(&format!("kafka_broker_info{{id=\"{id}\"")),
        // No metric has the id of a controller.
        Node::Controller(_) => has("kafka_controller_") && !has("kafka_broker_info"),
    };
    ensure!(is_own, "{url} does not have the metrics of {node}");
    Ok(text)
}

fn get(properties: &Properties, url: &str) -> Result<String> {
    let layers = to_layers(properties);
    let agent = http_client::for_node(&layers, url, TIMEOUT)?;
    let credentials = outbound::of_tool(&layers)?.credentials;
    let header = credentials
        .filter(|_| url.starts_with("https://"))
        .and_then(|credentials| http_credentials::header(&credentials));
    let authenticated = |header: Secret| {
        let request = agent.get(url).header("authorization", header.expose());
        request.call().ok()
    };
    // The user may be one of another listener. The node then responds with the metrics that name nothing.
    let response = match header.and_then(authenticated) {
        Some(response) => response,
        None => agent.get(url).call()?,
    };
    let body = response.into_body();
    Ok(body.into_with_config().limit(BYTES_MAX).read_to_string()?)
}

fn is_loopback(host: &str) -> bool {
    host == "localhost"
        || host
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback())
}

fn is_this_machine(name: &str) -> bool {
    let own = host::interfaces::addresses().unwrap_or_default();
    let mut resolved = (name, 0).to_socket_addrs().unwrap_or_default();
    resolved.any(|address| address.ip().is_loopback() || own.contains(&address.ip()))
}
