//! Publishes metadata images to the shards. Shell. The shards get the first image before they start, and no
//! changes until they serve, because they do not drain their mailboxes before then. They never get an image in
//! which another process has replaced this one.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use config::older_releases::KAFKA_4_METADATA_VERSION;
use host::fatal::Fatal;
use metadata::delta::ImageChange;
use metadata::difference::change_between;
use metadata::image::ClusterImage;

use super::cluster_log::ClusterLog;
use super::incarnation::successor_epoch;
use super::requirements::check_acls;
use crate::log::loader::ImageUpdate;

/// Called with each new image, on the link thread.
pub type Publish = Box<dyn Fn(Arc<ClusterImage>, Arc<ImageChange>) + Send>;

pub(super) struct Publisher {
    publish: Publish,
    /// The last published image.
    published: RefCell<Option<Arc<ClusterImage>>>,
    /// The shards are serving, so changes are published as they arrive.
    is_publishing: Cell<bool>,
    /// The node id and the broker epoch of this process, once it has registered.
    registration: Cell<Option<(i32, i64)>>,
    has_authorizer: bool,
    pub(super) fatal: Fatal,
    pub(super) cluster_log: ClusterLog,
}

impl std::fmt::Debug for Publisher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Publisher")
            .field("is_publishing", &self.is_publishing)
            .finish_non_exhaustive()
    }
}

impl Publisher {
    pub(super) fn new(node_id: i32, publish: Publish, fatal: Fatal, has_authorizer: bool) -> Self {
        Self {
            publish,
            published: RefCell::default(),
            is_publishing: Cell::new(false),
            registration: Cell::new(None),
            has_authorizer,
            fatal,
            cluster_log: ClusterLog::new(node_id),
        }
    }

    pub(super) fn set_registration(&self, node_id: i32, epoch: i64) {
        self.registration.set(Some((node_id, epoch)));
    }

    pub(super) fn publish_initial(&self, image: &Arc<ClusterImage>) {
        self.publish_image(image, ImageChange::initial(image));
    }

    /// Starts continuous publishing, beginning with the changes since the first image.
    pub(super) fn start_publishing(&self, image: &Arc<ClusterImage>) {
        let published = self.published.borrow().clone();
        if let Some(published) = published
            && !self.is_publishing.replace(true)
        {
            self.publish_image(image, change_between(&published, image));
        }
    }

    pub(super) fn publish_update(&self, update: ImageUpdate) {
        if self.is_publishing.get() {
            self.publish_image(&update.image, update.change);
        }
    }

    fn publish_image(&self, image: &Arc<ClusterImage>, change: ImageChange) {
        if let Some((node_id, epoch)) = self.registration.get()
            && let Some(successor) = successor_epoch(image, node_id, epoch)
        {
            self.fatal.raise(format_args!(
                "another process has registered with this node.id node_id={node_id} own_epoch={epoch} \
                 registered_epoch={successor}; run only one process for each node.id"
            ));
        }
        if self.fatal.is_raised() {
            return;
        }
        let change = Arc::new(change);
        (self.publish)(Arc::clone(image), Arc::clone(&change));
        let before = self.published.replace(Some(Arc::clone(image)));
        match &before {
            Some(before) => self.cluster_log.log_change(before, image, &change),
            None => self.cluster_log.log_initial(image),
        }
        let is_kafka_3 = |image: &ClusterImage| image.metadata_version() < KAFKA_4_METADATA_VERSION;
        if before.as_deref().is_some_and(is_kafka_3) && !is_kafka_3(image) {
            tracing::warn!(
                "metadata.version is now 4.0 or later: records more than one hour in the future are rejected unless \
                 log.message.timestamp.after.max.ms is set, and message.timestamp.difference.max.ms no longer applies"
            );
        }
        let has_acls = |image: &ClusterImage| check_acls(image).is_err();
        // Exiting would let anyone who adds an ACL stop all such nodes at once.
        if !self.has_authorizer && has_acls(image) && !before.as_deref().is_some_and(has_acls) {
            tracing::error!(
                "enforcing ACLs without an authorizer: the cluster now has ACLs, so this node's broker listeners deny what they and its own \
                 super.users do not allow, also to other nodes; set super.users and \
                 authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, and restart it"
            );
        }
    }
}
