//! Runs the group state machine on the coordinator runtime. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::codec::DecodeError;

use crate::config::Settings;
use crate::coordinator::machine::{Decision, EncodedRecord, Machine, Now, Replay, Transaction};
use crate::coordinator::running::Running;
use crate::coordinator::{Coordinated, Coordinators};
use crate::group::Groups;
use crate::group::answer::Reply;
use crate::group::parked::{self, ParkedAnswers};
use crate::group::record::GroupRecord;
use crate::metadata::delta::ImageChange;
use crate::metadata::image::{ClusterImage, GROUP_OFFSETS_TOPIC};
use crate::shard::Shard;

/// The group coordinators of one shard.
#[derive(Default)]
pub(crate) struct GroupCoordination {
    pub(crate) coordinators: Coordinators<Groups>,
    /// The requests whose responses are delayed until a rebalance has its members.
    pub(crate) parked: ParkedAnswers,
}

impl Machine for Groups {
    type Record = GroupRecord;
    type Effect = Reply;

    fn new(settings: &Settings, at_start: &Arc<ClusterImage>) -> Self {
        Self::new(settings.groups.clone(), Arc::clone(at_start))
    }

    fn encode(record: &GroupRecord) -> EncodedRecord {
        record.encode()
    }

    fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<Option<GroupRecord>, DecodeError> {
        GroupRecord::decode(key, value)
    }

    fn replay(&mut self, record: GroupRecord, transaction: Option<Transaction>, when: Replay) {
        self.replay(record, transaction, when);
    }

    fn end_transaction(&mut self, transaction: Transaction, committed: bool) {
        self.end_transaction(transaction, committed);
    }

    fn loaded(&mut self, now: Now, image: &ClusterImage) {
        self.loaded(now, image);
    }

    fn next_deadline(&mut self) -> Option<Duration> {
        Self::next_deadline(self)
    }

    fn expire(&mut self, now: Now, image: &ClusterImage) -> Decision<Self, ()> {
        self.expire(now, image)
    }

    fn abandon(&mut self) -> Vec<Reply> {
        self.abandon()
    }

    fn undone(effect: Reply) -> Option<Reply> {
        Some(effect.refused())
    }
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

    fn carry_out(shard: &Rc<Shard>, _: &Rc<Running<Self>>, reply: Reply) {
        parked::deliver(shard, reply.token, reply.answer);
    }
}
