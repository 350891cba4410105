//! Takes up changed keys and certificates while the broker runs: after `kafka-configs`, and when a file has changed.
//! Connections that are open keep what they have. Shell; a task of the shard that accepts.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use futures_lite::future;
use runtime::tasks;

use crate::config::Settings;
use crate::security::Ingredients;
use crate::shard::Shard;

/// Until the broker stops.
pub(crate) async fn watch(shard: Rc<Shard>) {
    if shard
        .settings
        .layers()
        .iter()
        .all(|(name, _)| !Ingredients::has(name))
    {
        return;
    }
    // the start has not seen what was set at run time before it
    let mut seen = look(&shard, Arc::clone(&shard.settings)).await;
    while !shard.stop.is_requested() {
        let settings = Arc::clone(&shard.settings_now.borrow());
        let now = look(&shard, settings).await;
        if now.is_some() && now != seen {
            seen = now;
            take_up(&shard).await;
            continue; // more may have changed meanwhile
        }
        let has_slept = Cell::new(false);
        let changed = shard
            .clients
            .security_changed
            .until(|| has_slept.replace(true));
        let interval = shard.settings.tls_files_check_interval;
        future::or(tasks::sleep(interval), changed).await;
    }
}

/// `None` when the system has no thread for it now.
async fn look(shard: &Shard, settings: Arc<Settings>) -> Option<Ingredients> {
    let looked = shard
        .computing
        .run(move || Ingredients::look(settings.layers()));
    looked.await.ok()
}

async fn take_up(shard: &Rc<Shard>) {
    let before = shard.clients.security.load_full();
    let fixed = Arc::clone(&shard.settings);
    let now = Arc::clone(&shard.settings_now.borrow());
    let load = move || before.reloaded(&fixed.listeners, now.layers());
    let Ok(security) = shard.computing.run(load).await else {
        return;
    };
    shard.clients.security.store(Arc::new(security));
    tracing::info!("new connections get the keys and certificates as they are now");
}
