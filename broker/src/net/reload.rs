//! Reloads keys, certificates and PLAIN users while the broker runs: after `kafka-configs`, and when a file has changed.
//! Open connections keep their keys, while their certificates are trusted. It also warns of certificates that expire soon.
//! Shell; a task of the shard that accepts.

use std::cell::Cell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_lite::future;
use runtime::{clock, tasks};
use security::{Security, SecurityInputs};

use crate::net::revoked_certificates;
use crate::shard::Shard;

const RETRY_BACKOFF: Duration = Duration::from_millis(100);
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Applies the dynamic settings, which startup could not know, and then watches for changes in the background. No client
/// may be accepted before this returns: the configuration file may name a user who has been removed since.
pub(crate) async fn start(shard: &Rc<Shard>) {
    let layers = shard.settings.layers();
    if layers
        .iter()
        .any(|(name, _)| SecurityInputs::includes(name))
    {
        apply_changes(shard).await;
        tasks::spawn(watch(Rc::clone(shard))).detach();
    }
}

async fn watch(shard: Rc<Shard>) {
    let mut checked: Option<(i64, Arc<Security>)> = None;
    while !shard.stop.is_requested() {
        apply_changes(&shard).await;
        // Also without a change: a connection may have been in its handshake, or between two shards, at the last one.
        revoked_certificates::close_on_all_shards(&shard);
        let today = clock::now_ms() / DAY_MS;
        let security = shard.clients.security.load_full();
        if checked.is_none_or(|(day, before)| day != today || !Arc::ptr_eq(&before, &security)) {
            warn_of_expiring_certificates(&shard, &security);
        }
        checked = Some((today, security));
        let has_slept = Cell::new(false);
        let changed = shard
            .clients
            .security_changed
            .until(|| has_slept.replace(true));
        let interval = shard.settings.tls_files_check_interval;
        future::or(tasks::sleep(interval), changed).await;
    }
}

fn warn_of_expiring_certificates(shard: &Shard, security: &Security) {
    let now_seconds = clock::now_ms() / 1000;
    for (listener, secured) in shard.settings.listeners.iter().zip(&security.listeners) {
        let expiries = secured.tls.iter().flat_map(|tls| &tls.expiries);
        for expiry in expiries.filter(|expiry| expiry.needs_renewal(now_seconds)) {
            let days_left = expiry.days_left(now_seconds);
            let event = if days_left < 0 {
                "has expired"
            } else {
                "expires soon"
            };
            tracing::warn!(
                listener = %listener.endpoint.name,
                store = %expiry.store.name(),
                subject = ?expiry.subject,
                days_left,
                "TLS certificate {event}; renew it"
            );
        }
    }
}

/// Returns when the latest settings are in force, also those that arrive during a reload.
async fn apply_changes(shard: &Shard) {
    while !shard.stop.is_requested() {
        let settings = Arc::clone(&shard.current_settings.borrow());
        match reload_if_changed(shard).await {
            Ok(()) if Arc::ptr_eq(&settings, &shard.current_settings.borrow()) => return,
            Ok(()) => {}
            Err(_) => tasks::sleep(RETRY_BACKOFF).await,
        }
    }
}

/// Fails if no thread can be spawned.
async fn reload_if_changed(shard: &Shard) -> io::Result<()> {
    let before = shard.clients.security.load_full();
    let static_settings = Arc::clone(&shard.settings);
    let current_settings = Arc::clone(&shard.current_settings.borrow());
    let reload = move || before.reloaded(&static_settings.listeners, current_settings.layers());
    if let Some(security) = shard.computing.run(reload).await? {
        shard.clients.security.store(Arc::new(security));
        tracing::info!("new connections get the keys and certificates as they are now");
    }
    Ok(())
}
