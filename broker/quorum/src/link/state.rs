//! The state shared by the link thread's tasks: the applied metadata, and any errors in following it.
//! Shell.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::image::ClusterImage;
use protocol::types::Uuid;
use runtime::clock;
use runtime::event::Event;

use super::controllers::Controllers;
use super::early_listener::Acceptor;
use super::observer::MetadataObserver;
use super::publisher::Publisher;
use crate::driver::peers::Address;
use crate::format::meta_properties::MetaProperties;
use crate::log::loader::ImageUpdate;

/// A broker that cannot read the metadata for this long asks to be fenced.
const UNREADABLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The minimum interval between warnings about a task's recurring error.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The tasks of the link thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TaskKind {
    ClusterId,
    Fetch,
    Register,
    Heartbeat,
}

/// A recurring error with rate-limited logging. Its text may differ for each controller that is tried.
#[derive(Debug, Default)]
struct RecurringError {
    text: String,
    logged_at: Option<Duration>,
}

impl RecurringError {
    fn report(&mut self, text: String) {
        let now = clock::monotonic();
        let is_due = |at| now.saturating_sub(at) > LOG_INTERVAL;
        if text != self.text && self.logged_at.is_none_or(is_due) {
            tracing::warn!("{text}");
            self.logged_at = Some(now);
        }
        self.text = text;
    }
}

#[derive(Debug)]
pub(super) struct LinkState {
    pub(super) controllers: Controllers,
    pub(super) identity: MetaProperties,
    pub(super) publisher: Publisher,
    image: RefCell<Arc<ClusterImage>>,
    applied_offset: Cell<i64>,
    is_caught_up: Cell<bool>,
    /// Deleted topics, collected until the shards have the first image.
    deleted_topics: RefCell<Option<BTreeSet<Uuid>>>,
    changed: Event,
    /// The early listeners' tasks, which run until the shards accept connections.
    early_listeners: RefCell<Vec<Acceptor>>,
    unreadable_since: Cell<Option<Duration>>,
    /// The current error of each task.
    task_errors: RefCell<BTreeMap<TaskKind, RecurringError>>,
    /// The controllers to which the last Raft request failed, with its error.
    failed_controllers: RefCell<BTreeMap<Address, String>>,
}

impl LinkState {
    pub(super) fn new(
        controllers: Controllers,
        identity: MetaProperties,
        publisher: Publisher,
    ) -> Self {
        let empty = ClusterImage::empty(identity.cluster_id.as_str().into());
        Self {
            controllers,
            identity,
            publisher,
            image: RefCell::new(Arc::new(empty)),
            applied_offset: Cell::new(-1),
            is_caught_up: Cell::new(false),
            deleted_topics: RefCell::new(Some(BTreeSet::new())),
            changed: Event::default(),
            early_listeners: RefCell::default(),
            unreadable_since: Cell::new(None),
            task_errors: RefCell::default(),
            failed_controllers: RefCell::default(),
        }
    }

    /// Records what the local controller has applied, and publishes any new image.
    pub(super) fn record_applied(
        &self,
        offset: i64,
        update: Option<ImageUpdate>,
        deleted: BTreeSet<Uuid>,
    ) {
        self.record_deleted(deleted);
        self.applied_offset.set(offset);
        if let Some(update) = update {
            self.image.replace(Arc::clone(&update.image));
            self.publisher.publish_update(update);
        }
        self.changed.notify();
    }

    pub(super) fn set_caught_up(&self) {
        self.is_caught_up.set(true);
        self.changed.notify();
    }

    fn record_deleted(&self, deleted: BTreeSet<Uuid>) {
        if let Some(noted) = self.deleted_topics.borrow_mut().as_mut() {
            noted.extend(deleted);
        }
    }

    /// Records the observer's state after a response from the leader, and publishes the new images.
    pub(super) fn record_fetch(&self, observer: &mut MetadataObserver, updates: Vec<ImageUpdate>) {
        self.record_deleted(observer.take_deleted_topics());
        self.image.replace(Arc::clone(observer.loader().image()));
        self.applied_offset.set(observer.applied_offset());
        self.unreadable_since.set(None);
        self.is_caught_up
            .set(self.is_caught_up.get() || observer.is_caught_up());
        for update in updates {
            self.publisher.publish_update(update);
        }
        self.changed.notify();
    }

    /// Keeps the early listeners running until the shards take over.
    pub(super) fn keep_early_listeners(&self, tasks: Vec<Acceptor>) {
        self.early_listeners.replace(tasks);
    }

    pub(super) async fn close_early_listeners(&self) {
        for acceptor in self.early_listeners.take() {
            acceptor.close().await;
        }
    }

    pub(super) fn record_unreadable(&self) {
        if self.unreadable_since.get().is_none() {
            self.unreadable_since.set(Some(clock::monotonic()));
        }
    }

    /// The metadata has been unreadable for so long that this broker should not lead.
    pub(super) fn should_be_fenced(&self) -> bool {
        let is_long = |since| clock::monotonic().saturating_sub(since) > UNREADABLE_TIMEOUT;
        self.unreadable_since.get().is_some_and(is_long)
    }

    pub(super) fn image(&self) -> Arc<ClusterImage> {
        Arc::clone(&self.image.borrow())
    }

    pub(super) fn is_caught_up(&self) -> bool {
        self.is_caught_up.get()
    }

    pub(super) fn applied_offset(&self) -> i64 {
        self.applied_offset.get()
    }

    pub(super) fn take_deleted_topics(&self) -> BTreeSet<Uuid> {
        self.deleted_topics.take().unwrap_or_default()
    }

    /// Resolves once the metadata has caught up with the quorum for the first time.
    pub(super) async fn caught_up(&self) {
        self.changed.until(|| self.is_caught_up.get()).await;
    }

    pub(super) async fn applied(&self, offset: i64) {
        self.changed
            .until(|| self.applied_offset.get() >= offset)
            .await;
    }

    /// Resolves when the applied offset changes.
    pub(super) async fn next_applied(&self) {
        let before = self.applied_offset.get();
        self.changed
            .until(|| self.applied_offset.get() != before)
            .await;
    }

    /// Resolves when the metadata has this registration, or a later one.
    pub(super) async fn registered(&self, node_id: i32, epoch: i64) {
        let is_there = || {
            let image = self.image.borrow();
            image
                .brokers
                .get(&node_id)
                .is_some_and(|broker| broker.epoch >= epoch)
        };
        self.changed.until(is_there).await;
    }

    /// Records a task's error and logs it, subject to the rate limit.
    pub(super) fn report_error(&self, task_kind: TaskKind, text: String) {
        let mut task_errors = self.task_errors.borrow_mut();
        task_errors.entry(task_kind).or_default().report(text);
    }

    /// Clears a task's error, and returns whether it had one.
    pub(super) fn clear_error(&self, task_kind: TaskKind) -> bool {
        self.task_errors.borrow_mut().remove(&task_kind).is_some()
    }

    /// Records the outcome of a Raft request to another controller.
    pub(super) fn record_raft_request(&self, address: &Address, failure: Option<String>) {
        let mut failed = self.failed_controllers.borrow_mut();
        match failure {
            Some(text) => failed.insert(address.clone(), text),
            None => failed.remove(address),
        };
    }

    /// Explains why this node has not joined its cluster yet. The text is never empty.
    pub(super) fn waiting_reason(&self) -> String {
        let task_errors = self.task_errors.borrow();
        let mut texts: Vec<String> = task_errors
            .values()
            .map(|error| error.text.clone())
            .collect();
        if texts.is_empty() {
            texts.push(self.progress().to_owned());
        }
        let failed = self.failed_controllers.borrow();
        texts.extend(
            failed
                .iter()
                .map(|((host, port), error)| format!("controller {host}:{port}: {error}")),
        );
        texts.join("; ")
    }

    fn progress(&self) -> &'static str {
        if !self.controllers.has_active() {
            "the metadata quorum has no leader: start a majority of its voters, and check that they reach each other at \
             the addresses in controller.quorum.voters or controller.quorum.bootstrap.servers"
        } else if self.is_caught_up() {
            "the active controller has not committed the registration: check that a majority of the voters is running"
        } else if self.image().metadata_version() == 0 && self.applied_offset() >= 0 {
            "the cluster has no metadata.version, as it was formatted by Kafka 3.2 or older: run kafka-features \
             --bootstrap-server HOST:PORT upgrade --metadata 3.3"
        } else {
            "it has not caught up with the metadata log: check that a majority of the voters is running, or raise \
             initial.broker.registration.timeout.ms"
        }
    }
}
