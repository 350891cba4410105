//! Raises `format.version` once the cluster's metadata has a level that older versions would misread. Shell; runs on
//! the link thread.
//!
//! A controller of an older version would start on such a directory and ignore the ACLs for address ranges. Lower
//! levels leave the format as it is, so a rollback is possible until the operator raises `metadata.version`.

use std::cell::Cell;
use std::path::PathBuf;

use metadata::image::ClusterImage;
use metadata::records::CIDR_HOSTS;
use storage::recovery::{Format, raise_format};

pub(crate) struct FormatUpdater {
    data_dir: PathBuf,
    is_raised: Cell<bool>,
    has_logged: Cell<bool>,
}

impl FormatUpdater {
    pub(crate) fn new(data_dir: PathBuf) -> Self {
        Self {
            data_dir,
            is_raised: Cell::new(false),
            has_logged: Cell::new(false),
        }
    }

    /// A write that fails, for example on a full disk, is retried with the next image.
    pub(crate) fn update(&self, image: &ClusterImage) {
        if self.is_raised.get() || image.metadata_version() < CIDR_HOSTS {
            return;
        }
        match raise_format(&self.data_dir, Format::CidrMetadata) {
            Ok(()) => self.is_raised.set(true),
            Err(error) if !self.has_logged.replace(true) => tracing::error!(
                directory = %self.data_dir.display(),
                %error,
                "failed to raise format.version; do not start an older version of Millrace on this directory"
            ),
            Err(_) => {}
        }
    }
}
