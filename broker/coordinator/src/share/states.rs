//! The share coordinator's rules: the states of one partition of `__share_group_state`, as snapshots and updates in Kafka's
//! format. Pure.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::Settings;
use config::share_groups::ShareGroupSettings;
use metadata::image::ClusterImage;
use protocol::codec::{DecodeError, Message as _, Reader};
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::{
    ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue, share_update_value,
};
use protocol::partition_id::PartitionId;

use crate::codec::{decode_value, versioned};
use crate::convert_state_batches;
use crate::machine::{Decision, EncodedRecord, Machine, Now, Replay, Transaction};
use crate::share::state::{NO_OFFSET, Operation, ShareKey, State, StateBatch, combine_batches};

/// The value of a record of `__share_group_state`. `End` is the tombstone.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    Snapshot(ShareSnapshotValue),
    Update(ShareUpdateValue),
    End,
}

/// The effect that starts pruning the log.
#[derive(Debug)]
pub struct Prune;

#[derive(Debug)]
struct Entry {
    state: ShareSnapshotValue,
    /// The number of updates since the last snapshot.
    updates: usize,
    /// The highest leader epoch so far. An initialization resets the one in `state`.
    leader_epoch: i32,
}

/// The share coordinator's state machine for one partition.
#[derive(Debug)]
pub struct ShareStates {
    states: BTreeMap<ShareKey, Entry>,
    updates_max: usize,
    prune_interval: Duration,
    /// When the next pruning is due. `None` while it is due and has not begun.
    prune_at: Option<Duration>,
    /// The number of records in the log. One per state is the minimum.
    records: usize,
}

impl ShareStates {
    pub fn empty(settings: &ShareGroupSettings) -> Self {
        Self {
            states: BTreeMap::new(),
            updates_max: settings.updates_per_snapshot,
            prune_interval: settings.prune_interval,
            prune_at: Some(Duration::ZERO),
            records: 0,
        }
    }

    /// Validates an operation and returns the change to write, if any.
    ///
    /// # Errors
    /// The state epoch or the leader epoch is negative or fenced, or the state is not initialized.
    pub fn decide(
        &self,
        key: &ShareKey,
        operation: &Operation,
        wall_ms: i64,
    ) -> Result<Option<Change>, ErrorCode> {
        if operation.has_negative_epoch() {
            return Err(ErrorCode::InvalidRequest);
        }
        let known = self.states.get(key);
        let entry = match (operation, known) {
            (Operation::Summarize, _) | (Operation::Delete, None) => return Ok(None),
            (Operation::Delete, _) => return Ok(Some(Change::End)),
            (Operation::Initialize { state_epoch, .. }, Some(entry))
                if *state_epoch < entry.state.state_epoch =>
            {
                return Err(ErrorCode::FencedStateEpoch);
            }
            (
                &Operation::Initialize {
                    state_epoch,
                    start_offset,
                },
                _,
            ) => {
                return Ok(Some(Change::Snapshot(ShareSnapshotValue {
                    snapshot_epoch: known
                        .map_or(0, |entry| entry.state.snapshot_epoch.wrapping_add(1)),
                    state_epoch,
                    start_offset,
                    delivery_complete_count: if start_offset == NO_OFFSET { -1 } else { 0 },
                    create_timestamp: wall_ms,
                    write_timestamp: wall_ms,
                    ..Default::default()
                })));
            }
            (_, known) => known.ok_or(ErrorCode::InvalidRequest)?,
        };
        let state = &entry.state;
        let mut update = ShareUpdateValue {
            snapshot_epoch: state.snapshot_epoch,
            leader_epoch: state.leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
            state_batches: Vec::new(),
        };
        if let Operation::Read { leader_epoch } | Operation::Write(State { leader_epoch, .. }) =
            operation
        {
            if *leader_epoch < entry.leader_epoch {
                return Err(ErrorCode::FencedLeaderEpoch);
            }
            update.leader_epoch = *leader_epoch;
        }
        if let Operation::Write(written) = operation {
            if written.state_epoch < state.state_epoch {
                return Err(ErrorCode::FencedStateEpoch);
            }
            // A delayed write that had timed out must not make finished records available again.
            update.start_offset = state.start_offset.max(written.start_offset);
            update.delivery_complete_count = complete_count_after(state, written);
            update.state_batches =
                convert_state_batches!(written.batches, share_update_value::StateBatch);
        } else if update.leader_epoch == state.leader_epoch {
            return Ok(None);
        }
        if entry.updates < self.updates_max {
            Ok(Some(Change::Update(update)))
        } else {
            Ok(Some(snapshot(updated(state, &update), wall_ms)))
        }
    }

    pub fn state(&self, key: &ShareKey) -> State {
        let unknown = || State {
            start_offset: NO_OFFSET,
            delivery_complete_count: -1,
            ..State::default()
        };
        self.states
            .get(key)
            .map_or_else(unknown, |Entry { state, .. }| State {
                state_epoch: state.state_epoch,
                leader_epoch: state.leader_epoch,
                start_offset: state.start_offset,
                delivery_complete_count: state.delivery_complete_count,
                batches: state.state_batches.clone(),
            })
    }

    /// Returns the keys to snapshot so that all earlier records can be deleted, or `None` if
    /// pruning is not due or would remove nothing.
    pub fn begin_pruning(&mut self, now: Now, image: &ClusterImage) -> Option<Vec<ShareKey>> {
        if self.prune_at.is_some() {
            return None;
        }
        self.prune_at = Some(now.monotonic + self.prune_interval);
        let needed = self
            .states
            .keys()
            .filter(|key| image.topic_by_id(key.id.topic_id).is_some())
            .count();
        if self.records <= needed {
            return None;
        }
        self.records = 0;
        Some(self.states.keys().cloned().collect())
    }

    /// Writes a snapshot for each key, or a tombstone if its topic is deleted.
    pub fn snapshot_all(
        &self,
        keys: &[ShareKey],
        now: Now,
        image: &ClusterImage,
    ) -> Decision<Self, ()> {
        let records = keys.iter().filter_map(|key| {
            let state = &self.states.get(key)?.state;
            let topic = image.topic_by_id(key.id.topic_id);
            Some((
                key.clone(),
                topic.map_or(Change::End, |_| snapshot(state.clone(), now.wall_ms)),
            ))
        });
        Decision {
            is_divisible: true,
            ..Decision::with(records.collect(), ())
        }
    }
}

/// A count is relative to its start offset, and can only grow while that stays the same.
fn complete_count_after(state: &ShareSnapshotValue, written: &State) -> i32 {
    let stored = state.delivery_complete_count;
    match written.start_offset.cmp(&state.start_offset) {
        Ordering::Less => stored,
        Ordering::Equal => stored.max(written.delivery_complete_count),
        Ordering::Greater => written.delivery_complete_count,
    }
}

fn snapshot(state: ShareSnapshotValue, write_timestamp: i64) -> Change {
    Change::Snapshot(ShareSnapshotValue {
        snapshot_epoch: state.snapshot_epoch.wrapping_add(1),
        write_timestamp,
        ..state
    })
}

fn updated(state: &ShareSnapshotValue, update: &ShareUpdateValue) -> ShareSnapshotValue {
    let start_offset = if update.start_offset == NO_OFFSET {
        state.start_offset
    } else {
        update.start_offset
    };
    let changed: Vec<_> = convert_state_batches!(update.state_batches, StateBatch);
    ShareSnapshotValue {
        leader_epoch: state.leader_epoch.max(update.leader_epoch),
        start_offset,
        delivery_complete_count: update.delivery_complete_count,
        state_batches: combine_batches(state.state_batches.iter().chain(&changed), start_offset),
        ..*state
    }
}

impl Machine for ShareStates {
    type Record = (ShareKey, Change);
    type Effect = Prune;

    fn new(settings: &Settings, _: &Arc<ClusterImage>) -> Self {
        Self::empty(&settings.groups.share)
    }

    /// Snapshot keys and update keys have the same fields.
    fn encode((key, change): &Self::Record) -> EncodedRecord {
        let (kind, value) = match change {
            Change::Snapshot(value) => (ShareSnapshotKey::TYPE, Some(versioned(0, value, 0))),
            Change::Update(value) => (ShareUpdateKey::TYPE, Some(versioned(0, value, 0))),
            Change::End => (ShareSnapshotKey::TYPE, None),
        };
        let key = ShareSnapshotKey {
            group_id: key.group.to_string(),
            topic_id: key.id.topic_id,
            partition: key.id.index,
        };
        EncodedRecord {
            key: versioned(kind, &key, 0),
            value,
        }
    }

    fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<Option<Self::Record>, DecodeError> {
        let mut reader = Reader::new(key.clone());
        let change = match (reader.i16()?, value) {
            (ShareSnapshotKey::TYPE, Some(value)) => Change::Snapshot(decode_value(value)?),
            (ShareSnapshotKey::TYPE, None) => Change::End,
            (ShareUpdateKey::TYPE, Some(value)) => Change::Update(decode_value(value)?),
            _ => return Ok(None),
        };
        let key = ShareSnapshotKey::decode(&mut reader, 0)?;
        Ok(Some((
            ShareKey {
                group: key.group_id.into(),
                id: PartitionId::new(key.topic_id, key.partition),
            },
            change,
        )))
    }

    fn replay(&mut self, (key, change): Self::Record, _: Option<Transaction>, when: Replay) {
        if let (Replay::Live, Change::Update(update)) = (when, &change) {
            let state = self.states.get(&key).map(|entry| &entry.state);
            assert!(
                state.is_some_and(|state| update.start_offset >= state.start_offset
                    && update.leader_epoch >= state.leader_epoch),
                "an update has a state, and lowers neither its start offset nor its leader epoch"
            );
        }
        self.records += 1;
        match change {
            Change::Snapshot(state) => {
                let before = self.states.get(&key).map_or(0, |entry| entry.leader_epoch);
                let entry = Entry {
                    leader_epoch: before.max(state.leader_epoch),
                    state,
                    updates: 0,
                };
                self.states.insert(key, entry);
            }
            Change::End => drop(self.states.remove(&key)),
            Change::Update(update) => {
                // If there is no state, its snapshot was pruned and a later snapshot follows.
                if let Some(entry) = self.states.get_mut(&key) {
                    entry.state = updated(&entry.state, &update);
                    entry.updates += 1;
                    entry.leader_epoch = entry.leader_epoch.max(update.leader_epoch);
                }
            }
        }
    }

    fn end_transaction(&mut self, _: Transaction, _: bool) {}

    fn loaded(&mut self, now: Now, _: &ClusterImage) {
        self.prune_at = Some(now.monotonic + self.prune_interval);
    }

    /// Returns `None` while a pruning is due but has not begun.
    fn next_deadline(&mut self) -> Option<Duration> {
        self.prune_at
    }

    fn expire(&mut self, _: Now, _: &ClusterImage) -> Decision<Self, ()> {
        self.prune_at = None;
        Decision {
            effects: vec![Prune],
            ..Decision::only(())
        }
    }

    fn abandon(&mut self) -> Vec<Prune> {
        Vec::new()
    }

    fn on_write_failure(_: Prune) -> Option<Prune> {
        None
    }
}
