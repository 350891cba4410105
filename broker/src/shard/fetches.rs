//! The state shared by the fetches of one shard. Shell.

use std::cell::RefCell;
use std::rc::Rc;

use config::Settings;
use metadata::delta::ImageChange;

use crate::api::fetch::push;
use crate::api::fetch::session::{self, Session};
use crate::api::fetch::watches::Watches;
use crate::replication::leader;
use crate::shard::Shard;
use crate::shard::fetch_sessions::FetchSessions;

pub(crate) struct Fetches {
    pub(crate) sessions: RefCell<FetchSessions<Rc<Session>>>,
    pub(crate) watches: Rc<Watches>,
}

impl Fetches {
    pub(crate) fn new(settings: &Settings, shard: usize, shards: usize) -> Self {
        let sessions_max = (settings.limits.fetch_sessions_max as usize).div_ceil(shards);
        Self {
            sessions: RefCell::new(FetchSessions::new(sessions_max, shard, shards)),
            watches: Rc::default(),
        }
    }
}

/// Starts the background tasks of fetch sessions.
pub(crate) fn start(shard: &Rc<Shard>) {
    runtime::tasks::spawn(push::run(Rc::clone(shard))).detach();
    runtime::tasks::spawn(session::expire(Rc::clone(shard))).detach();
}

/// Applies a change of brokers or configs to the replicated partitions that this shard leads, because their idle
/// followers and consumers do not read them: a broker epoch, a rack or `min.insync.replicas` may be new.
pub(super) fn image_changed(shard: &Rc<Shard>, change: &ImageChange) {
    if !change.brokers_changed && change.configs_changed.is_empty() {
        return;
    }
    for (id, partition) in shard.partitions.all_open() {
        if partition.with_followers(|_, _| ()).is_some() {
            leader::commit(shard, id, &partition);
            if change.brokers_changed {
                partition.log().watchers().interrupt();
            }
        }
    }
}
