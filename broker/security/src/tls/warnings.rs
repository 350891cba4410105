//! Warnings about the certificates of peers, each kind at most every 10 seconds. Shell.

use std::sync::atomic::{AtomicU64, Ordering};

use rustls::Error;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use super::pkix::Trust;
use super::subject::subject_name;

/// Peers reconnect several times a second.
const INTERVAL_SECONDS: u64 = 10;

/// When each kind was last logged, in seconds since the epoch.
#[derive(Debug, Default)]
pub(super) struct Warnings {
    rejected_at: AtomicU64,
    accepted_at: AtomicU64,
}

impl Warnings {
    /// Callers retry a failed connection quietly, but this failure lasts until an operator acts.
    pub(super) fn rejected_server(&self, server: &ServerName<'_>, error: &Error, now: UnixTime) {
        if is_due(&self.rejected_at, now) {
            let host = server.to_str();
            let error = tls::describe(error);
            tracing::warn!(%host, %error, "rejected the TLS certificate of a server");
        }
    }

    pub(super) fn accepted(&self, certificate: &CertificateDer<'_>, trust: Trust, now: UnixTime) {
        if trust == Trust::PinnedOutsideValidity && is_due(&self.accepted_at, now) {
            tracing::warn!(
                subject = ?subject_name(certificate).unwrap_or_default(),
                "accepted a pinned TLS certificate that is expired or not yet valid; renew it or remove it from the trust store"
            );
        }
    }
}

fn is_due(logged_at: &AtomicU64, now: UnixTime) -> bool {
    let (last, now) = (logged_at.load(Ordering::Relaxed), now.as_secs());
    now.abs_diff(last) >= INTERVAL_SECONDS && logged_at.swap(now, Ordering::Relaxed) == last
}
