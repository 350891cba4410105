//! The certificates with which a connection has authenticated, so that it can end with the trust in them. Pure.

use std::sync::{Arc, Weak};

use rustls::pki_types::{CertificateDer, UnixTime};

use super::TlsServer;

/// The certificates that a client has presented.
#[derive(Clone, Debug)]
pub struct ClientChain {
    certificates: Vec<CertificateDer<'static>>,
    /// Validation uses this time, so that an expired certificate does not end its connection at an unrelated reload.
    presented_at: UnixTime,
    accepted_by: Weak<TlsServer>,
}

impl ClientChain {
    /// For a handshake that `server` has just completed.
    pub fn new(certificates: Vec<CertificateDer<'static>>, server: &Arc<TlsServer>) -> Self {
        Self {
            certificates,
            presented_at: UnixTime::now(),
            accepted_by: Arc::downgrade(server),
        }
    }

    pub fn was_accepted_by(&self, server: &Arc<TlsServer>) -> bool {
        self.accepted_by.as_ptr() == Arc::as_ptr(server)
    }

    /// Returns whether a reloaded configuration accepts the chain too.
    pub fn revalidate(&mut self, server: &Arc<TlsServer>) -> bool {
        let is_accepted = server.accepts(&self.certificates, self.presented_at);
        if is_accepted {
            self.accepted_by = Arc::downgrade(server);
        }
        is_accepted
    }
}
