//! Runs the group state machine on the coordinator runtime. Shell.

use std::rc::Rc;

use config::internal_topics::GROUP_OFFSETS_TOPIC;
use coordinator::group::Groups;
use coordinator::group::classic::delayed::Reply;
use metadata::delta::ImageChange;

use crate::coordinator_runtime::commit_order::CommitOrder;
use crate::coordinator_runtime::delayed::{self, DelayedRequests};
use crate::coordinator_runtime::running::Running;
use crate::coordinator_runtime::{Coordinated, Coordinators};
use crate::shard::Shard;

/// The group coordinators of one shard.
#[derive(Default)]
pub(crate) struct GroupCoordination {
    pub(crate) coordinators: Coordinators<Groups>,
    /// The requests whose responses are delayed until a rebalance has its members.
    pub(crate) delayed: DelayedRequests,
    pub(crate) commit_order: Rc<CommitOrder>,
}

/// Makes this shard's coordinators remove the offsets of deleted topics. A coordinator that is
/// still loading scans for them after the load.
pub(crate) fn topics_deleted(shard: &Rc<Shard>, change: &ImageChange) {
    if change.topics_deleted.is_empty() {
        return;
    }
    let shard = Rc::clone(shard);
    runtime::tasks::spawn(async move {
        for groups in shard.groups.coordinators.all_active() {
            let deleted = groups.write(&shard, |groups, _| groups.topics_deleted());
            // A coordinator that cannot write reports the failure itself.
            let (Ok(()) | Err(_)) = deleted.await;
        }
    })
    .detach();
}

impl Coordinated for Groups {
    const TOPIC: &'static str = GROUP_OFFSETS_TOPIC;

    fn coordinators(shard: &Shard) -> &Coordinators<Self> {
        &shard.groups.coordinators
    }

    fn execute_effect(shard: &Rc<Shard>, _: &Rc<Running<Self>>, reply: Reply) {
        delayed::deliver(shard, reply.token, reply.response);
    }
}
