//! The state shared by the fetches of one shard. Shell.

use std::cell::RefCell;
use std::rc::Rc;

use config::Settings;
use metadata::acls::AclsImage;
use metadata::delta::ImageChange;

use crate::api::fetch::changed_topics::ChangedTopics;
use crate::api::fetch::push;
use crate::api::fetch::session::{self, Session};
use crate::api::fetch::watches::Watches;
use crate::net::memory_limits::MemoryLimits;
use crate::replication::leader;
use crate::shard::Shard;
use crate::shard::fetch_sessions::FetchSessions;
use crate::shard::semaphore::Semaphore;

pub(crate) struct Fetches {
    pub(crate) sessions: RefCell<FetchSessions<Rc<Session>>>,
    pub(crate) watches: Rc<Watches>,
    /// The memory of the fetches whose sessions the cache has no room for.
    pub(crate) uncached: Semaphore,
    /// The memory for remote records that fetches have reserved until they respond. Nothing waits for it.
    pub(crate) remote_records: Semaphore,
    pub(crate) changed_topics: RefCell<ChangedTopics>,
    /// Those of the previous image.
    acls: RefCell<AclsImage>,
}

impl Fetches {
    pub(crate) fn new(settings: &Settings, shard: usize, shards: usize) -> Self {
        let sessions_max = (settings.limits.fetch_sessions_max as usize).div_ceil(shards);
        let limits = MemoryLimits::new(settings, shards);
        let bytes_max = limits.fetch_sessions(settings.limits.memory_bytes);
        let sessions = FetchSessions::new(sessions_max, bytes_max, shard, shards);
        Self {
            sessions: RefCell::new(sessions),
            watches: Rc::default(),
            uncached: Semaphore::new(limits.uncached_fetches()),
            remote_records: Semaphore::new(limits.unsent_responses()),
            changed_topics: RefCell::default(),
            acls: RefCell::default(),
        }
    }

    /// New topics and partitions need no entry: a session resolves those that it has not found in every fetch.
    fn note_changed_topics(&self, acls: &AclsImage, change: &ImageChange) {
        let mut changed = self.changed_topics.borrow_mut();
        if self.acls.replace(acls.clone()) != *acls || change.initial {
            changed.add_all();
        }
        let reassigned = change.partitions_changed.iter().map(|(topic, _)| topic);
        for topic in reassigned.chain(&change.topics_deleted) {
            changed.add(topic.id);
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
    shard
        .fetches
        .note_changed_topics(&shard.image().acls, change);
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
