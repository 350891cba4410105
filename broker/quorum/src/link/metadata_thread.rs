//! A handle to the thread that follows the metadata, with the state that it loaded at startup. Shell.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread::JoinHandle;

use metadata::image::ClusterImage;
use protocol::types::Uuid;

use crate::driver::queue::ControlHandle;

/// The metadata at startup.
#[derive(Debug)]
pub(crate) struct InitialMetadata {
    pub image: Arc<ClusterImage>,
    pub deleted_topics: BTreeSet<Uuid>,
}

/// When this is dropped, the thread responds to its queued requests and exits.
#[derive(Debug)]
pub struct MetadataThread {
    handle: ControlHandle,
    first: InitialMetadata,
    thread: Option<JoinHandle<()>>,
}

impl MetadataThread {
    pub(crate) fn new(
        handle: ControlHandle,
        first: InitialMetadata,
        thread: JoinHandle<()>,
    ) -> Self {
        Self {
            handle,
            first,
            thread: Some(thread),
        }
    }

    pub fn handle(&self) -> ControlHandle {
        self.handle.clone()
    }

    /// The image at startup, which includes this broker's registration.
    pub fn initial_image(&self) -> &Arc<ClusterImage> {
        &self.first.image
    }

    /// Replaces the metadata of the startup with empty metadata.
    pub(super) fn release_initial(&mut self) {
        let cluster_id = Arc::clone(&self.first.image.cluster_id);
        self.first = InitialMetadata {
            image: Arc::new(ClusterImage::empty(cluster_id)),
            deleted_topics: BTreeSet::new(),
        };
    }

    /// Topics whose deletion was read from the metadata log.
    pub fn deleted_topics(&self) -> &BTreeSet<Uuid> {
        &self.first.deleted_topics
    }
}

impl Drop for MetadataThread {
    fn drop(&mut self) {
        self.handle.stop();
        if let Some(thread) = self.thread.take() {
            let name = thread.thread().name().unwrap_or_default().to_owned();
            if thread.join().is_err() {
                tracing::error!("{name} thread panicked");
            }
        }
    }
}
