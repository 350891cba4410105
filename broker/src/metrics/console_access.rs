//! Which listener the console uses for a caller, and when it refuses: it must not grant more than the listeners would. Shell.

use std::cell::LazyCell;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::sync::{Arc, Weak};

use admin::cluster::ConnectOptions;
use anyhow::{Context as _, ensure};
use arc_swap::ArcSwap;
use config::Settings;
use config::access::AuthorizerSettings;
use config::effective::Listener;
use config::exposure::Authentication;
use config::listener_config::ListenerConfig;
use config::load::with_current_stores;
use config::monitoring::ConsoleMode;
use console::{ConsoleAccess, Peer, User};
use metadata::acls::{ALLOW, Acl, AclsImage};
use metadata::address_range::AddressRange;
use rustls::ClientConfig;
use security::authorizer::EVERY_USER;
use security::principal::Principal;
use security::tls::TlsServer;
use security::tls::client::console_config;
use security::{ListenerSecurity, Security};

pub(super) type Candidate<'a> = (&'a Listener, &'a ListenerSecurity);

pub(super) const NEEDS_HTTPS: &str = "the listener uses TLS or SASL, so other hosts need HTTPS: with a TLS listener, set millrace.http.tls=true \
                                      and use https://, or set millrace.console.allow.plaintext=true behind a proxy \
                                      that terminates TLS";

/// The console's TLS configuration for each listener that it has used. A reload of the security settings replaces a
/// listener's `TlsServer`, and only then are the stores read again.
#[derive(Default)]
pub(super) struct TlsClients(ArcSwap<Vec<(Weak<TlsServer>, Arc<ClientConfig>)>>);

impl TlsClients {
    fn get(
        &self,
        current_settings: &Settings,
        listener: &Listener,
        server: &Arc<TlsServer>,
    ) -> anyhow::Result<Arc<ClientConfig>> {
        let (server, known) = (Arc::downgrade(server), self.0.load_full());
        if let Some((_, config)) = known.iter().find(|(of, _)| of.ptr_eq(&server)) {
            return Ok(Arc::clone(config));
        }
        let layers = with_current_stores(current_settings.layers());
        let config = Arc::new(console_config(&ListenerConfig::new(
            &layers,
            &listener.endpoint.name,
        ))?);
        let current = known
            .iter()
            .filter(|(of, _)| of.strong_count() > 0)
            .cloned();
        let all = current.chain([(server, Arc::clone(&config))]);
        self.0.store(Arc::new(all.collect()));
        Ok(config)
    }
}

/// The listener that `millrace.console.listener` names, or else all listeners for clients.
pub(super) fn candidates<'a>(
    settings: &'a Settings,
    security: &'a Security,
) -> impl Iterator<Item = Candidate<'a>> {
    let named = settings.monitoring.console_listener.as_ref();
    let all = settings.listeners.iter().zip(&security.listeners);
    all.filter(move |(listener, _)| {
        named.map_or(!listener.controller, |name| {
            name.eq_ignore_ascii_case(&listener.endpoint.name)
        })
    })
}

/// Orders listeners: those with SASL first, then those with TLS.
pub(super) fn security_rank(security: &ListenerSecurity) -> (bool, bool) {
    (security.sasl.is_none(), security.tls.is_none())
}

/// Whether the caller's credentials and records do not cross a network in clear text.
pub(super) fn is_protected(settings: &Settings, peer: Peer) -> bool {
    peer.is_encrypted || peer.is_local() || settings.monitoring.allows_plaintext
}

/// `settings` are those of the startup; `current_settings` includes the dynamic ones.
///
/// # Errors
/// The error says why the caller is denied the console, and which setting changes that.
pub(super) fn route_for(
    settings: &Settings,
    current_settings: &Settings,
    security: &Security,
    tls_clients: &TlsClients,
    acls: &AclsImage,
    peer: Peer,
) -> anyhow::Result<ConsoleAccess> {
    let monitoring = &settings.monitoring;
    ensure!(
        monitoring.console != ConsoleMode::Off,
        "the console is off: see millrace.console"
    );
    let (listener, ListenerSecurity { tls, sasl }) =
        choose(settings, current_settings, security, peer)?;
    ensure!(
        (tls.is_none() && sasl.is_none()) || is_protected(settings, peer),
        NEEDS_HTTPS
    );
    let has_authorizer = settings.access.enforced(!acls.is_empty()).is_some();
    ensure!(
        sasl.is_some()
            || !has_authorizer
            || peer.is_local()
            || monitoring.console_listener.is_some(),
        "this node enforces ACLs, and the console's listener has no SASL users: \
         millrace.console.listener={} opens it to anonymous callers on other hosts",
        listener.endpoint.name
    );
    let tls = tls
        .as_ref()
        .map(|server| tls_clients.get(current_settings, listener, server))
        .transpose()?;
    let route = ConnectOptions {
        servers: vec![(listener.advertised_host.clone(), listener.advertised_port)],
        security: client::Security {
            tls,
            credentials: None,
        },
        client_id: "millrace-console".into(),
        local_addresses: addresses(listener)?,
    };
    Ok(ConsoleAccess {
        route,
        mechanisms: match sasl {
            Some(sasl) => sasl.console_mechanisms()?,
            None => Vec::new(),
        },
        may_write: monitoring.console == ConsoleMode::Write,
    })
}

fn choose<'a>(
    settings: &'a Settings,
    current_settings: &Settings,
    security: &'a Security,
    peer: Peer,
) -> anyhow::Result<Candidate<'a>> {
    let authentication =
        |(listener, _): Candidate<'_>| Authentication::of(current_settings, listener);
    let chosen = candidates(settings, security)
        .filter(|(listener, _)| !listener.controller)
        .min_by_key(|(listener, secured)| (security_rank(secured), !can_reach(peer, listener)))
        .context("the console has no listener for clients: see millrace.console.listener")?;
    let (listener, secured) = chosen;
    ensure!(
        !authentication(chosen).asks_for_certificate(),
        "the console cannot use a listener that asks for certificates: see millrace.console.listener"
    );
    let name = &listener.endpoint.name;
    ensure!(
        secured.sasl.is_some()
            || candidates(settings, security)
                .all(|other| !authentication(other).requires_certificate()),
        "a listener requires client certificates, and the console would bypass it: \
         millrace.console.listener={name} allows that"
    );
    ensure!(
        settings.monitoring.console_listener.is_some() || can_reach(peer, listener),
        "the console's listener is not open on this address: millrace.console.listener={name} \
         opens it to the callers of the HTTP port"
    );
    Ok(chosen)
}

/// Whether the caller could connect to the listener itself.
fn can_reach(peer: Peer, listener: &Listener) -> bool {
    let is_same = |address: &SocketAddr| address.ip() == peer.server_address;
    peer.is_local()
        || listener.endpoint.is_on_every_interface()
        || addresses(listener).is_ok_and(|bound| bound.iter().any(is_same))
}

fn addresses(listener: &Listener) -> std::io::Result<Vec<SocketAddr>> {
    let endpoint = &listener.endpoint;
    let host = if endpoint.is_on_every_interface() {
        "127.0.0.1"
    } else {
        &endpoint.host
    };
    Ok((host, endpoint.port).to_socket_addrs()?.collect())
}

/// Brokers see the console's requests as coming from this machine. Returns whether that could match
/// an ACL that allows one of this machine's addresses, or evade one that denies the caller's
/// address.
pub(super) fn bypasses_host_acls(
    authorizer: &AuthorizerSettings,
    acls: &AclsImage,
    peer: Peer,
    user: &User,
) -> bool {
    let principal = match user {
        User::Anonymous => Some(Principal::anonymous()),
        User::Named(name) => Some(Principal::named(name)),
        User::BearerToken => None,
    };
    let principal: Option<&str> = principal.as_ref().map(|known| &**known.text());
    let is_super_user = |name: &str| authorizer.super_users.iter().any(|user| **user == *name);
    let address = peer.address.ip();
    if address == peer.server_address || principal.is_some_and(is_super_user) {
        return false;
    }
    let applies = |acl: &&Acl| {
        acl.principal == EVERY_USER || principal.is_none_or(|name| acl.principal == name)
    };
    let own_addresses = LazyCell::new(host::interfaces::addresses);
    // If the addresses are unknown, every range may contain one.
    let contains_this_machine = |range: AddressRange| match &*own_addresses {
        Ok(addresses) => addresses.iter().any(|own| range.contains(*own)),
        Err(_) => true,
    };
    acls.iter().filter(applies).any(|acl| {
        let allows = acl.permission_type == ALLOW;
        match (AddressRange::parse(&acl.host), acl.host.parse::<IpAddr>()) {
            (Ok(range), _) if allows => !range.contains(address) && contains_this_machine(range),
            (Ok(range), _) => range.contains(address),
            (_, Ok(host)) if allows => host != address && is_of_this_machine(host),
            (_, Ok(host)) => host == address,
            _ => false,
        }
    })
}

fn is_of_this_machine(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}
