//! A shard's own handle on the metadata image. Pure.

use std::ops::Deref;
use std::sync::Arc;

use metadata::image::ClusterImage;

/// All shards share one image. Requests clone an `Rc` of this handle, because the reference count of the image itself
/// would be written by every core for every batch.
#[derive(Debug)]
pub(crate) struct ShardImage(Arc<ClusterImage>);

impl ShardImage {
    pub(crate) fn new(image: Arc<ClusterImage>) -> Self {
        Self(image)
    }

    /// The image for another thread.
    pub(crate) fn shared(&self) -> Arc<ClusterImage> {
        Arc::clone(&self.0)
    }
}

impl Deref for ShardImage {
    type Target = ClusterImage;

    fn deref(&self) -> &ClusterImage {
        &self.0
    }
}
