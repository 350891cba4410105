//! A broker's link to its cluster: the thread that follows the metadata, and the local controller if there is
//! one. Shell.

use std::time::Duration;

use crate::driver::queue::ControlHandle;
use crate::driver::thread::Control;
use crate::link::metadata_thread::MetadataThread;
use crate::link::{JoinError, LifecycleManager};

#[derive(Debug)]
pub struct ClusterLink {
    pub lifecycle: LifecycleManager,
    pub control: Option<Control>,
}

impl ClusterLink {
    pub fn metadata(&self) -> &MetadataThread {
        &self.lifecycle.metadata
    }

    /// A handle to the controller in this process.
    pub fn local_controller(&self) -> Option<ControlHandle> {
        self.control.as_ref().map(Control::handle)
    }

    /// Call once the shards are running. Waits until the broker may accept clients, and returns false if it
    /// must stop instead. The initial image is released, and is empty from here on.
    ///
    /// # Errors
    /// The link thread has died.
    pub fn serve(&mut self, should_stop: impl FnMut() -> bool) -> Result<bool, JoinError> {
        self.lifecycle.metadata.release_initial();
        self.lifecycle.serve(should_stop)
    }

    /// Performs a controlled shutdown: moves partition leadership away, then resigns as quorum leader if
    /// necessary. The shards must still be running, because they carry the traffic between controllers.
    pub fn controlled_shutdown(&self, limit: Duration) {
        self.lifecycle.controlled_shutdown(limit);
        if let Some(control) = &self.control {
            control.resign();
        }
    }

    /// Stops both threads. `is_clean` means that all acknowledged data is on disk.
    pub fn stop(self, is_clean: bool) {
        let Self { lifecycle, control } = self;
        lifecycle.stop(is_clean);
        drop(control);
    }
}
