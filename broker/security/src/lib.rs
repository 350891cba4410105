//! Authentication, authorization and TLS. Shell: `load` reads the files that the settings name.

pub mod audit;
pub mod authentication;
pub mod authorizer;
pub mod delegation_token;
pub mod http_client;
pub mod http_credentials;
mod inter_broker;
mod java_regex;
pub mod kerberos;
pub mod outbound;
pub mod principal;
pub mod quota;
#[cfg(test)]
mod tests;
pub mod tls;

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::{fmt, fs};

use anyhow::Context as _;
use arc_swap::ArcSwap;
use config::effective::Listener;
use config::layers::{Given, Layers};
use config::listener_config::ListenerConfig;
use config::listeners::SecurityProtocol;
use config::load::with_current_stores;
use config::{cluster, replication};

use self::outbound::Outbound;
use self::tls::TlsServer;
use crate::authentication::SaslServerConfig;

/// The TLS and SASL configuration of one listener.
#[derive(Clone, Debug)]
pub struct ListenerSecurity {
    pub tls: Option<Arc<TlsServer>>,
    pub sasl: Option<Arc<SaslServerConfig>>,
}

impl ListenerSecurity {
    /// A key store that cannot be loaded must not keep a removed PLAIN user valid.
    fn with_current_users(&self, settings: &ListenerConfig<'_>) -> Self {
        let reloaded = |before: &Arc<SaslServerConfig>| {
            SaslServerConfig::load(settings, Some(&**before))
                .map_or_else(|_| Arc::clone(before), Arc::new)
        };
        Self {
            tls: self.tls.clone(),
            sasl: self.sasl.as_ref().map(reloaded),
        }
    }
}

/// The security configuration for new connections, inbound and outbound.
#[derive(Debug)]
pub struct Security {
    /// In the order of `listeners` in the settings.
    pub listeners: Vec<ListenerSecurity>,
    pub to_brokers: Outbound,
    pub to_controllers: Outbound,
    /// A reload keeps them.
    pub buckets: quota::SharedBuckets,
    /// The inputs as of just before the latest load, whether or not it succeeded.
    inputs: SecurityInputs,
}

/// Shared by all threads and replaced atomically.
pub type SharedSecurity = Arc<ArcSwap<Security>>;

/// Loads the security configuration at startup.
///
/// # Errors
/// As [`load_listener`].
pub fn load(listeners: &[Listener], layers: &Layers) -> anyhow::Result<SharedSecurity> {
    let inputs = SecurityInputs::collect(layers);
    let loaded = listeners
        .iter()
        .map(|listener| load_listener(listener, layers, None));
    let security = Security::new(loaded.collect::<Result<_, _>>()?, layers, inputs, None);
    for (listener, loaded) in listeners.iter().zip(&security.listeners) {
        if let Some(kerberos) = loaded.sasl.as_deref().and_then(SaslServerConfig::kerberos)
            && !listener.controller
        {
            kerberos.warn_of_other_host(&listener.endpoint.name, &listener.advertised_host);
        }
    }
    Ok(Arc::new(ArcSwap::from_pointee(security)))
}

impl Security {
    fn new(
        listeners: Vec<ListenerSecurity>,
        layers: &Layers,
        inputs: SecurityInputs,
        before: Option<&Self>,
    ) -> Self {
        let (brokers, controllers) = (replication::listener(layers), cluster::listener(layers));
        let outbound = |listener, mechanism, before: Option<&Outbound>| {
            let loaded = outbound::of_node(layers, listener, mechanism, before);
            loaded.or_else(|reason| before.cloned().unwrap_or(Err(reason)))
        };
        Self {
            listeners,
            inputs,
            buckets: before
                .map(|security| security.buckets.clone())
                .unwrap_or_default(),
            to_brokers: outbound(
                &brokers,
                inter_broker::MECHANISM,
                before.map(|security| &security.to_brokers),
            ),
            to_controllers: outbound(
                &controllers,
                "sasl.mechanism.controller.protocol",
                before.map(|security| &security.to_controllers),
            ),
        }
    }

    /// Validates new settings for `listener`, which has this index, without applying them.
    ///
    /// # Errors
    /// As [`load_listener`], or brokers could no longer connect to each other.
    pub fn check_change(
        &self,
        index: usize,
        listener: &Listener,
        layers: &Layers,
    ) -> anyhow::Result<()> {
        let before = &self.listeners[index];
        let after = load_listener(listener, layers, Some(before))?;
        let name = &listener.endpoint.name;
        if *name != replication::listener(layers) {
            return Ok(());
        }
        inter_broker::check_change(listener, layers, &self.to_brokers, before, &after)
            .with_context(|| format!("inter-broker listener {name}"))
    }

    /// Reloads from the current settings and files. A listener that fails to load logs the error
    /// and keeps its previous configuration. Returns `None` if nothing has changed.
    pub fn reloaded(&self, listeners: &[Listener], layers: &Layers) -> Option<Self> {
        let resolved = layers
            .has_store_references()
            .then(|| with_current_stores(layers));
        let layers = resolved.as_ref().unwrap_or(layers);
        let inputs = SecurityInputs::collect(layers);
        if inputs == self.inputs {
            return None;
        }
        let mut all_loaded = true;
        let loaded = listeners
            .iter()
            .zip(&self.listeners)
            .map(|(listener, before)| {
                load_listener(listener, layers, Some(before)).unwrap_or_else(|error| {
                    tracing::error!("failed to reload changed keys and certificates: {error:#}");
                    all_loaded = false;
                    before.with_current_users(&ListenerConfig::new(layers, &listener.endpoint.name))
                })
            });
        let listeners = loaded.collect();
        Some(if all_loaded {
            Self::new(listeners, layers, inputs, Some(self))
        } else {
            // Keep the outbound configuration too: a certificate that was rejected for its name
            // would change this node's principal.
            Self {
                buckets: self.buckets.clone(),
                listeners,
                to_brokers: self.to_brokers.clone(),
                to_controllers: self.to_controllers.clone(),
                inputs,
            }
        })
    }
}

/// Loads the security configuration of one listener. On a reload, `before` is the current one: the
/// keys may change, but the certificate's names are checked against it.
///
/// # Errors
/// The error names the listener, the setting and the problem.
pub fn load_listener(
    listener: &Listener,
    layers: &Layers,
    before: Option<&ListenerSecurity>,
) -> anyhow::Result<ListenerSecurity> {
    let name = &listener.endpoint.name;
    let settings = ListenerConfig::new(layers, name);
    let loaded = load_tls_and_sasl(&settings, listener.protocol, before).and_then(|loaded| {
        let before = before.and_then(|before| before.tls.as_ref());
        if let (Some(tls), Some(before)) = (&loaded.tls, before) {
            tls.check_names(before, &settings)?;
        }
        Ok(loaded)
    });
    loaded.with_context(|| format!("listener {name}"))
}

fn load_tls_and_sasl(
    settings: &ListenerConfig<'_>,
    protocol: SecurityProtocol,
    before: Option<&ListenerSecurity>,
) -> anyhow::Result<ListenerSecurity> {
    let tls = protocol
        .has_tls()
        .then(|| TlsServer::load(settings, protocol.has_sasl()));
    let before = before.and_then(|before| before.sasl.as_deref());
    let sasl = protocol
        .has_sasl()
        .then(|| SaslServerConfig::load(settings, before));
    Ok(ListenerSecurity {
        tls: tls.transpose()?.map(Arc::new),
        sasl: sasl.transpose()?.map(Arc::new),
    })
}

/// The settings and file metadata that listener security is loaded from, for detecting changes.
#[derive(Clone, PartialEq, Eq)]
pub struct SecurityInputs(Vec<(String, String, Option<FileStamp>)>);

/// Omits the values, which contain secrets.
impl fmt::Debug for SecurityInputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ingredients").finish_non_exhaustive()
    }
}

/// A file's modification time (seconds and nanoseconds), length and inode number.
type FileStamp = (i64, i64, u64, u64);

impl SecurityInputs {
    /// Whether a setting is an input of listener security.
    pub fn includes(name: &str) -> bool {
        name.contains("ssl.") || name.contains("sasl.")
    }

    fn collect(layers: &Layers) -> Self {
        let of_security = layers.iter().filter(|(name, _)| Self::includes(name));
        let input = |(name, given): (&str, &[Given])| {
            let text = given.first()?.text.trim().to_owned();
            let file = name.ends_with(".location").then(|| fs::metadata(&text));
            let stamp = file.and_then(Result::ok).map(|metadata| {
                let (seconds, nanoseconds) = (metadata.mtime(), metadata.mtime_nsec());
                (seconds, nanoseconds, metadata.len(), metadata.ino())
            });
            Some((name.to_owned(), text, stamp))
        };
        Self(of_security.filter_map(input).collect())
    }
}
