//! The ports that a node opens, who may use each, and warnings about the weak ones. Pure.

use std::net::IpAddr;

use super::access::AuthorizerSettings;
use super::effective::{Listener, Settings};
use super::listener_config::ListenerConfig;
use super::listeners::{HostPort, SecurityProtocol};
use super::monitoring::ConsoleMode;
use super::problem::{Notice, Severity};
use crate::listener_config::client_auth;

const ANONYMOUS: &str = "User:ANONYMOUS";
const CLIENT_AUTH: &str = "ssl.client.auth";
const SERVER_HANDLER: &str = "sasl.server.callback.handler.class";
const VALIDATING_HANDLER: &str = ".OAuthBearerValidatorCallbackHandler";

/// What a client has to present before a listener serves it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authentication {
    None,
    OptionalCertificate,
    Certificate,
    Sasl,
    SaslAndOptionalCertificate,
    SaslAndCertificate,
}

impl Authentication {
    pub fn of(settings: &Settings, listener: &Listener) -> Self {
        let has_sasl = listener.protocol.has_sasl();
        let requires_certificate = client_auth(&listener_settings(settings, listener), has_sasl)
            .filter(|_| listener.protocol.has_tls());
        match (has_sasl, requires_certificate) {
            (false, None) => Self::None,
            (false, Some(false)) => Self::OptionalCertificate,
            (false, Some(true)) => Self::Certificate,
            (true, None) => Self::Sasl,
            (true, Some(false)) => Self::SaslAndOptionalCertificate,
            (true, Some(true)) => Self::SaslAndCertificate,
        }
    }

    pub fn asks_for_certificate(self) -> bool {
        !matches!(self, Self::None | Self::Sasl)
    }

    pub fn requires_certificate(self) -> bool {
        matches!(self, Self::Certificate | Self::SaslAndCertificate)
    }

    fn admits_anonymous(self) -> bool {
        matches!(self, Self::None | Self::OptionalCertificate)
    }
}

/// One line for each open port: its name, address and protocol, and who may use it. `http_url` is that of the HTTP port.
pub fn ports(settings: &Settings, http_url: Option<&str>) -> Vec<String> {
    let listeners = open_listeners(settings).map(|listener| describe_listener(settings, listener));
    let http = http_url.map(|url| describe_http(settings, url));
    listeners.chain(http).collect()
}

/// The URL of the HTTP port as it is configured.
pub fn http_url(settings: &Settings) -> Option<String> {
    let monitoring = &settings.monitoring;
    let endpoint = monitoring.http.as_ref()?;
    let scheme = if monitoring.has_tls { "https" } else { "http" };
    let address = HostPort(&endpoint.host, endpoint.port);
    Some(format!("{scheme}://{address}"))
}

/// Listeners that are less secure than the rest of the configuration suggests.
pub(crate) fn warnings(settings: &Settings) -> Vec<Notice> {
    let mut found = Vec::new();
    for listener in open_listeners(settings) {
        let bypass = authentication_bypass(settings, listener);
        found.extend(bypass.and_then(|reason| warning(settings, "listeners", reason)));
        let ignored = ignored_client_auth(settings, listener);
        found.extend(ignored.and_then(|reason| warning(settings, CLIENT_AUTH, reason)));
    }
    found
}

/// A node without the controller role does not open controller listeners.
fn open_listeners(settings: &Settings) -> impl Iterator<Item = &Listener> {
    let listeners = settings.listeners.iter();
    listeners.filter(|listener| !listener.controller || settings.cluster.has_controller)
}

fn listener_settings<'a>(settings: &'a Settings, listener: &Listener) -> ListenerConfig<'a> {
    ListenerConfig::new(settings.layers(), &listener.endpoint.name)
}

fn describe_listener(settings: &Settings, listener: &Listener) -> String {
    let authentication = Authentication::of(settings, listener);
    let anyone = anyone_at(&listener.endpoint.host);
    let mechanisms = describe_mechanisms(&listener_settings(settings, listener));
    let clients = match authentication {
        Authentication::None => anyone.to_owned(),
        Authentication::OptionalCertificate => format!("{anyone} (client certificate optional)"),
        Authentication::Certificate => "clients with a trusted certificate".to_owned(),
        Authentication::Sasl | Authentication::SaslAndOptionalCertificate => {
            format!("SASL users ({mechanisms})")
        }
        Authentication::SaslAndCertificate => {
            format!("SASL users ({mechanisms}) with a trusted certificate")
        }
    };
    let permissions = match &settings.access.authorizer {
        None => "full access (no authorizer)",
        Some(authorizer) if authentication.admits_anonymous() && trusts_anonymous(authorizer) => {
            "full access (User:ANONYMOUS is a super user)"
        }
        Some(authorizer) if authorizer.allows_by_default => "full access to resources without ACLs",
        Some(_) => "limited by ACLs",
    };
    let role = if listener.controller {
        ", controller"
    } else {
        ""
    };
    let endpoint = &listener.endpoint;
    let protocol = listener.protocol.name();
    format!("{endpoint} [{protocol}{role}] {clients}: {permissions}")
}

fn describe_mechanisms(listener: &ListenerConfig<'_>) -> String {
    let describe = |mechanism: &str| {
        let handler = listener.for_mechanism(mechanism).text(SERVER_HANDLER);
        if mechanism == "OAUTHBEARER" && !handler.ends_with(VALIDATING_HANDLER) {
            "OAUTHBEARER with unsigned tokens, which anyone can create".to_owned()
        } else {
            mechanism.to_owned()
        }
    };
    let mechanisms = listener.list("sasl.enabled.mechanisms").map(describe);
    mechanisms.collect::<Vec<_>>().join(", ")
}

fn describe_http(settings: &Settings, url: &str) -> String {
    let monitoring = &settings.monitoring;
    let protocol = if monitoring.has_tls { "HTTPS" } else { "HTTP" };
    let endpoint = monitoring.http.as_ref();
    let anyone = anyone_at(endpoint.map_or("", |endpoint| endpoint.host.as_str()));
    let console = match monitoring.console {
        ConsoleMode::Read if settings.cluster.has_broker => {
            "read-only console, with the authentication and ACLs of a client listener"
        }
        ConsoleMode::Write if settings.cluster.has_broker => {
            "read-write console, with the authentication and ACLs of a client listener"
        }
        ConsoleMode::Off | ConsoleMode::Read | ConsoleMode::Write => "no console",
    };
    let names = if settings.access.authorizer.is_some() {
        " (names only for this machine and for users who may describe the cluster)"
    } else {
        ""
    };
    format!("{url} [{protocol}] {anyone}: metrics and health checks{names}; {console}")
}

fn anyone_at(host: &str) -> &'static str {
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    if is_loopback || host == "localhost" {
        "anyone on this machine"
    } else {
        "anyone"
    }
}

fn trusts_anonymous(authorizer: &AuthorizerSettings) -> bool {
    authorizer.super_users.iter().any(|user| user == ANONYMOUS)
}

/// Returns a warning if this listener lets anonymous clients bypass the security of another one.
fn authentication_bypass(settings: &Settings, listener: &Listener) -> Option<String> {
    let admits_anonymous =
        |other: &Listener| Authentication::of(settings, other).admits_anonymous();
    if !admits_anonymous(listener) {
        return None;
    }
    let name = &listener.endpoint.name;
    let remedy = if listener.protocol.has_tls() {
        let setting = listener_settings(settings, listener).own_name(CLIENT_AUTH);
        format!("set {setting}=required")
    } else {
        "map it to SASL_SSL, or to SSL with client certificates, in listener.security.protocol.map"
            .to_owned()
    };
    let is_secured = |other: &&Listener| other.protocol != SecurityProtocol::Plaintext;
    if listener.controller && !is_secured(&listener) {
        let secured = &open_listeners(settings).find(is_secured)?.endpoint.name;
        return Some(format!(
            "controller listener {name} is PLAINTEXT although listener {secured} is secured: metadata, \
             including credentials, is exchanged without encryption or authentication; {remedy}"
        ));
    }
    let authorizer = settings.access.authorizer.as_ref();
    let is_unrestricted = authorizer
        .is_none_or(|authorizer| authorizer.allows_by_default || trusts_anonymous(authorizer));
    // Open client listeners beside authenticated controllers are a common, deliberate setup.
    let strict = open_listeners(settings)
        .filter(|other| listener.controller || !other.controller)
        .find(|other| !admits_anonymous(other))?;
    let strict = &strict.endpoint.name;
    is_unrestricted.then(|| {
        format!(
            "listener {name} gives anonymous clients access without an ACL although listener {strict} \
             requires authentication; {remedy}"
        )
    })
}

/// As in Kafka, a `SASL_SSL` listener asks for client certificates only by a setting of its own.
fn ignored_client_auth(settings: &Settings, listener: &Listener) -> Option<String> {
    let own = listener_settings(settings, listener);
    let is_ignored = listener.protocol == SecurityProtocol::SaslSsl
        && own.own(CLIENT_AUTH).is_none()
        && client_auth(&own, false).is_some();
    is_ignored.then(|| {
        format!(
            "applies to SSL listeners only, so SASL_SSL listener {} does not ask for client certificates; set {}={}",
            listener.endpoint.name,
            own.own_name(CLIENT_AUTH),
            own.text(CLIENT_AUTH)
        )
    })
}

fn warning(settings: &Settings, name: &str, reason: String) -> Option<Notice> {
    let origin = settings.value_of(name)?.origin?.clone();
    Some(Notice {
        severity: Severity::Warning,
        names: vec![(name.to_owned(), origin)],
        reason,
    })
}
