//! The records that were acknowledged with `acks=1`, and the changes of leader that may lose them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{ClusterImage, PartitionImage};
use protocol::partition_id::PartitionId;
use quorum::ControlRequest;

use super::clients::values::Value;

#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderAck {
    pub(crate) offset: i64,
    pub(crate) value: Value,
    /// It was appended in this leader epoch or a later one.
    pub(crate) epoch: i32,
}

#[derive(Debug, Default)]
struct History {
    records: Vec<LeaderAck>,
    /// The last epoch of each broker as the leader.
    epochs: BTreeMap<i32, i32>,
    /// The epochs whose leader was replaced without asking for it, or after a fault.
    lossy_epochs: BTreeSet<i32>,
}

#[derive(Debug, Default)]
pub(crate) struct LeaderAcks {
    partitions: RefCell<BTreeMap<PartitionId, History>>,
    /// The leader epochs that end by a request of their leader, until that is committed.
    handovers: RefCell<BTreeSet<(PartitionId, i32)>>,
    /// The brokers that may give way with records that no other has.
    faulty: RefCell<BTreeSet<i32>>,
}

/// The broker that gives way by its own decision if this request changes a leader.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "no other request comes from a leader"
)]
pub(crate) fn requester(request: &ControlRequest) -> Option<i32> {
    match request {
        ControlRequest::AssignReplicasToDirs(request, _) => Some(request.broker_id),
        ControlRequest::AlterPartition(request, _) => Some(request.broker_id),
        ControlRequest::BrokerHeartbeat(request, _) if request.want_shut_down => {
            Some(request.broker_id)
        }
        _ => None,
    }
}

impl LeaderAcks {
    pub(crate) fn last_epoch(&self, id: PartitionId, broker: i32) -> i32 {
        let partitions = self.partitions.borrow();
        let epoch = partitions
            .get(&id)
            .and_then(|found| found.epochs.get(&broker));
        epoch.copied().unwrap_or(0)
    }

    pub(crate) fn acknowledged(&self, id: PartitionId, record: LeaderAck) {
        let mut partitions = self.partitions.borrow_mut();
        partitions.entry(id).or_default().records.push(record);
    }

    /// Its disk hangs, has failed or is corrupt, or its shutdown has waited as long as it may.
    pub(crate) fn excuse(&self, broker: i32) {
        self.faulty.borrow_mut().insert(broker);
    }

    /// The controller has decided on a request of `broker`. A reassignment, and the election of a replica that was not in
    /// sync, are its own doing.
    pub(crate) fn requested(&self, broker: i32, before: &ClusterImage, after: &ClusterImage) {
        for topic in before.topics.iter() {
            for (index, former) in (0..).zip(&topic.partitions) {
                let id = PartitionId::new(topic.id, index);
                let is_handover = after.partition(id).is_some_and(|partition| {
                    partition.leader != broker
                        && former.isr.contains(&partition.leader)
                        && partition.replicas == former.replicas
                });
                if former.leader == broker && is_handover {
                    self.handovers
                        .borrow_mut()
                        .insert((id, former.leader_epoch));
                }
            }
        }
    }

    /// A controller has lost what it had not committed.
    pub(crate) fn forget_requests(&self) {
        self.handovers.borrow_mut().clear();
    }

    /// Notes a committed state of a partition. Returns whether it ends a handover that must lose nothing.
    pub(crate) fn committed(
        &self,
        id: PartitionId,
        before: &PartitionImage,
        after: &PartitionImage,
    ) -> bool {
        let mut partitions = self.partitions.borrow_mut();
        let history = partitions.entry(id).or_default();
        history.epochs.insert(after.leader, after.leader_epoch);
        // One commit may hold several changes, of which the last elects the same broker again.
        if after.leader == before.leader && after.leader_epoch <= before.leader_epoch + 1 {
            return false;
        }
        let is_lossless = self
            .handovers
            .borrow_mut()
            .remove(&(id, before.leader_epoch))
            && !self.faulty.borrow().contains(&before.leader);
        if !is_lossless {
            history.lossy_epochs.insert(before.leader_epoch);
        }
        is_lossless
    }

    /// The records of a partition that must survive. `settled_in` returns the first epoch that has committed a record's
    /// offset or a later one, from the record's own epoch on.
    pub(crate) fn must_survive(
        &self,
        id: PartitionId,
        settled_in: impl Fn(&LeaderAck) -> Option<i32>,
    ) -> Vec<LeaderAck> {
        let partitions = self.partitions.borrow();
        let Some(history) = partitions.get(&id) else {
            return Vec::new();
        };
        let is_protected = |record: &LeaderAck| {
            let epochs = record.epoch..settled_in(record).unwrap_or(i32::MAX);
            !history
                .lossy_epochs
                .iter()
                .any(|epoch| epochs.contains(epoch))
        };
        history
            .records
            .iter()
            .copied()
            .filter(is_protected)
            .collect()
    }
}
