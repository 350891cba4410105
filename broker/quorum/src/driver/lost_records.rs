//! Recovers from records that this node's metadata log may have lost. A follower fetches them again; a leader
//! advances producer ids and epochs beyond them. Shell.

use controller::lost_metadata::jump_ahead;
use metadata::records::MetadataRecord;
use runtime::clock;

use crate::driver::{DriverError, RaftDriver};

impl RaftDriver {
    /// The records that a newly active controller writes after a loss, before it handles any request.
    pub(super) fn records_after_loss(&self) -> Vec<MetadataRecord> {
        if self.lost_records == 0 {
            return Vec::new();
        }
        tracing::warn!("metadata records may have been lost; advancing producer ids and epochs");
        jump_ahead(self.loader.image(), self.lost_records, clock::now_ms())
    }

    /// Clears the loss marker once those records are committed, or this node has caught up with another leader.
    pub(super) async fn clear_loss_if_recovered(&mut self) -> Result<(), DriverError> {
        if self.lost_records == 0 {
            return Ok(());
        }
        let is_recovered = match &self.active {
            Some(active) => self.applied.offset >= active.end().offset,
            None => self.has_reached_leader(),
        };
        if is_recovered {
            self.log.clear_loss().await?;
            self.lost_records = 0;
        }
        Ok(())
    }
}
