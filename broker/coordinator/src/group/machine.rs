//! The groups as a state machine of the coordinator runtime. Pure.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::Settings;
use metadata::image::ClusterImage;
use protocol::codec::DecodeError;

use crate::group::Groups;
use crate::group::classic::delayed::Reply;
use crate::group::record::GroupRecord;
use crate::machine::{Decision, EncodedRecord, Machine, Now, Replay, Transaction};

impl Machine for Groups {
    type Record = GroupRecord;
    type Effect = Reply;

    fn new(settings: &Settings, startup_image: &Arc<ClusterImage>) -> Self {
        Self::new(settings.groups.clone(), Arc::clone(startup_image))
    }

    fn encode(record: &GroupRecord) -> EncodedRecord {
        record.encode()
    }

    fn encode_for(record: &GroupRecord, metadata_version: i16) -> EncodedRecord {
        record.encode_for(metadata_version)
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

    fn next_timeout(&self) -> Option<Duration> {
        self.timers.next()
    }

    fn expire(&mut self, now: Now, image: &ClusterImage) -> Decision<Self, ()> {
        self.expire(now, image)
    }

    fn reached_limit(&self) -> Option<&'static str> {
        (self.groups.len() >= self.settings.groups_max)
            .then_some("millrace.groups.per.coordinator.max")
    }

    fn refuse_new_state(&mut self, refuses: bool) {
        self.refuses_new_state = refuses;
    }

    fn limit_batch_bytes(&mut self, bytes_max: usize) {
        self.settings.record_bytes_max = bytes_max;
    }

    fn abandon(&mut self) -> Vec<Reply> {
        self.abandon()
    }

    fn on_write_failure(effect: Reply) -> Option<Reply> {
        Some(effect.into_not_coordinator())
    }
}
