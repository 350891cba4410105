//! Takes offline replicas out of the ISR at a `metadata.version` without directory assignments. Shell.
//!
//! There a leader can resign only by having its whole broker fenced. The broker is unfenced as soon as these replicas have
//! left the ISR, and its other replicas join again.

use std::rc::Rc;
use std::time::Duration;

use controller::successor;
use metadata::records::DIRECTORIES;
use protocol::partition_id::PartitionId;
use runtime::clock;

use super::{Fault, probes};
use crate::replication::handover;
use crate::shard::Shard;

/// Asking a silent broker delays the other steps of healing.
const PROBE_BACKOFF: Duration = Duration::from_secs(2);

/// Whether one shard needs the broker to be fenced.
#[derive(Default)]
pub(super) struct Fencing {
    is_requested: bool,
    next_probe_at: Duration,
}

impl Fencing {
    async fn are_peers_alive(&mut self, shard: &Shard) -> bool {
        if clock::monotonic() < self.next_probe_at {
            return false;
        }
        let are_alive = probes::do_all_brokers_respond(shard).await;
        self.next_probe_at = clock::monotonic() + PROBE_BACKOFF;
        are_alive
    }

    pub(super) async fn update(&mut self, shard: &Rc<Shard>) {
        let has_offline_member = (shard.healing.replicas.borrow().keys())
            .any(|id| excludes(shard, *id) && can_leave_isr(shard, *id));
        // Every partition that this broker leads goes to another one, so none of those may be dead.
        let is_needed = has_offline_member
            && (self.is_requested
                || (self.are_peers_alive(shard).await && handover::prepare_fencing(shard).await));
        if std::mem::replace(&mut self.is_requested, is_needed) == is_needed {
            return;
        }
        // These metadata versions use only the first directory.
        shard.disks.all[0].dir.note_needs_fencing(is_needed);
        if is_needed {
            tracing::warn!(
                "requesting to be fenced until the offline replicas have left the ISR; \
                 upgrade metadata.version to 3.7-IV2 or later, so that the other partitions keep their leaders"
            );
        }
    }
}

/// Whether a replica must stay out of the ISR although the metadata cannot record that.
pub(super) fn excludes(shard: &Shard, id: PartitionId) -> bool {
    shard.healing.fault(id) > Some(Fault::Corrupt) && shard.image().metadata_version() < DIRECTORIES
}

fn can_leave_isr(shard: &Shard, id: PartitionId) -> bool {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    image.partition(id).is_some_and(|partition| {
        partition.isr.contains(&node_id) && successor(&image, partition, node_id).is_some()
    })
}
