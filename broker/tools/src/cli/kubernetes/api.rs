//! Reads objects from the Kubernetes API with the pod's service account. Shell.

use std::net::Ipv6Addr;
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context as _, anyhow, bail};
use rustls::crypto::aws_lc_rs;
use serde_json::Value;
use ureq::Agent;
use ureq::tls::{PemItem, RootCerts, TlsConfig, parse_pem};

use crate::cli::print_error;

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Api {
    agent: Agent,
    /// `host:port`.
    server: String,
}

impl Api {
    pub(super) fn of_pod() -> anyhow::Result<Self> {
        let variable = |name: &str| {
            env::var(name).map_err(|_| anyhow!("{name} is not set: run this command in a pod"))
        };
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let server = if host.parse::<Ipv6Addr>().is_ok() {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        };
        let mut trusted = Vec::new();
        for item in parse_pem(service_account_file("ca.crt")?.as_bytes()) {
            if let PemItem::Certificate(certificate) = item.context("invalid ca.crt")? {
                trusted.push(certificate);
            }
        }
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(Arc::new(aws_lc_rs::default_provider()))
            .root_certs(RootCerts::from(trusted));
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(None)
            .http_status_as_error(false)
            .timeout_global(Some(REQUEST_TIMEOUT));
        let agent = config.build().new_agent();
        Ok(Self { agent, server })
    }

    pub(super) fn node_label(&self, node: &str, label: &str) -> anyhow::Result<String> {
        let object = self.get(&format!("nodes/{node}"))?;
        let value = non_empty(&object["metadata"]["labels"][label]);
        value.with_context(|| format!("node {node} has no label {label}"))
    }

    /// Waits until the Service has a load balancer.
    #[expect(
        clippy::disallowed_methods,
        reason = "this command has no other work to do"
    )]
    pub(super) fn load_balancer(&self, namespace: &str, service: &str) -> anyhow::Result<String> {
        loop {
            let object = self.get(&format!("namespaces/{namespace}/services/{service}"))?;
            let ingress = &object["status"]["loadBalancer"]["ingress"][0];
            if let Some(host) =
                non_empty(&ingress["hostname"]).or_else(|| non_empty(&ingress["ip"]))
            {
                return Ok(host);
            }
            print_error(&format!(
                "waiting for the load balancer of Service {service}"
            ));
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn get(&self, path: &str) -> anyhow::Result<Value> {
        let url = format!("https://{}/api/v1/{path}", self.server);
        // The kubelet renews the token in place.
        let token = service_account_file("token")?;
        let request = self.agent.get(&url);
        let request = request.header("authorization", format!("Bearer {}", token.trim()));
        let response = request.call().with_context(|| url.clone())?;
        let status = response.status();
        let body = response.into_body().read_to_string();
        let object = serde_json::from_str::<Value>(&body.with_context(|| url.clone())?);
        if !status.is_success() {
            let message = non_empty(&object.unwrap_or_default()["message"]);
            bail!("{url}: {}", message.unwrap_or_else(|| status.to_string()));
        }
        object.context(url)
    }
}

fn non_empty(value: &Value) -> Option<String> {
    let text = value.as_str().filter(|text| !text.is_empty());
    text.map(str::to_owned)
}

fn service_account_file(name: &str) -> anyhow::Result<String> {
    let path = format!("{SERVICE_ACCOUNT}/{name}");
    fs::read_to_string(&path).context(path)
}
