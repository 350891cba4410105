//! The persistent state of a share partition, and the operations of the share coordinator. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

pub use protocol::messages::coordinator::share_snapshot_value::StateBatch;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

/// Kafka's ids of the delivery states that are persisted.
pub(crate) const AVAILABLE: i8 = 0;
pub(crate) const ACKNOWLEDGED: i8 = 2;
/// Waits to be written to the dead-letter topic.
pub(crate) const ARCHIVING: i8 = 3;
pub(crate) const ARCHIVED: i8 = 4;
/// The start offset before the first fetch. In an update, it leaves the start offset unchanged.
pub const NO_OFFSET: i64 = -1;

/// Identifies a share partition: a topic partition as one share group consumes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShareKey {
    pub group: Arc<str>,
    pub id: PartitionId,
}

impl ShareKey {
    pub fn new(group: &Arc<str>, id: PartitionId) -> Self {
        Self {
            group: Arc::clone(group),
            id,
        }
    }

    /// Parses the key of a `FindCoordinator` request. The group id may itself contain colons.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.rsplitn(3, ':');
        let partition: i32 = parts.next()?.parse().ok()?;
        let topic: Uuid = parts.next()?.parse().ok()?;
        let group = parts
            .next()
            .filter(|group| !group.trim().is_empty())?
            .into();
        Some(Self {
            group,
            id: PartitionId::new(topic, partition),
        })
    }
}

/// The text whose hash chooses the coordinator.
impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.id.topic_id, self.id.index)
    }
}

/// The full state of a share partition, or a delta.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,
    /// The number of acknowledged or archived offsets from the start offset on, or -1 if unknown.
    pub delivery_complete_count: i32,
    pub batches: Vec<StateBatch>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// Replaces any existing state.
    Initialize {
        state_epoch: i32,
        start_offset: i64,
    },
    /// Reads the state and fences earlier leaders.
    Read {
        leader_epoch: i32,
    },
    Write(State),
    Delete,
    Summarize,
}

impl Operation {
    pub(crate) fn has_negative_epoch(&self) -> bool {
        match self {
            Self::Initialize { state_epoch, .. } => *state_epoch < 0,
            Self::Read { leader_epoch } => *leader_epoch < 0,
            Self::Write(state) => state.state_epoch < 0 || state.leader_epoch < 0,
            Self::Delete | Self::Summarize => false,
        }
    }
}

/// Converts state batches between messages, each of which has its own type for the same four
/// fields.
#[macro_export]
macro_rules! convert_state_batches {
    ($batches:expr, $($to:ident)::+) => {
        ($batches.iter())
            .map(|batch| $($to)::+ {
                first_offset: batch.first_offset,
                last_offset: batch.last_offset,
                delivery_state: batch.delivery_state,
                delivery_count: batch.delivery_count,
            })
            .collect()
    };
}

/// Merges the batches from `start` on into as few sorted batches as possible. Where two overlap,
/// the higher delivery count wins and then the higher state, so the input order does not matter.
pub(crate) fn combine_batches<'a>(
    batches: impl IntoIterator<Item = &'a StateBatch>,
    start: i64,
) -> Vec<StateBatch> {
    // Sweep over the first and end offsets of all batches, counting the open batches of each rank.
    let mut edges = Vec::new();
    for batch in batches {
        let first = batch.first_offset.max(start);
        let end = batch.last_offset.saturating_add(1);
        if first < end {
            let rank = (batch.delivery_count, batch.delivery_state);
            edges.extend([(first, rank, 1), (end, rank, -1)]);
        }
    }
    edges.sort_unstable();
    let mut open = BTreeMap::new();
    let mut from = start;
    let mut all: Vec<StateBatch> = Vec::new();
    for (offset, rank, change) in edges {
        if let Some(&(delivery_count, delivery_state)) = open.keys().next_back()
            && from < offset
        {
            let is_contiguous = |previous: &mut StateBatch| {
                previous.last_offset + 1 == from
                    && previous.delivery_count == delivery_count
                    && previous.delivery_state == delivery_state
            };
            let first_offset = all
                .pop_if(is_contiguous)
                .map_or(from, |previous| previous.first_offset);
            all.push(StateBatch {
                first_offset,
                last_offset: offset - 1,
                delivery_state,
                delivery_count,
            });
        }
        from = offset;
        let count: i32 = open.remove(&rank).unwrap_or(0) + change;
        if count > 0 {
            open.insert(rank, count);
        }
    }
    all
}
