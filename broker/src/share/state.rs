//! What is kept of a share partition, and what its coordinator can be asked. Pure.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

pub(crate) use protocol::messages::coordinator::share_snapshot_value::StateBatch;
use protocol::types::Uuid;

use crate::partition::table::PartitionId;

/// Kafka's numbers of the states that are written.
pub(crate) const AVAILABLE: i8 = 0;
pub(crate) const ACKNOWLEDGED: i8 = 2;
pub(crate) const ARCHIVED: i8 = 4;
/// A start offset before the first fetch; in an update, one that stays.
pub(crate) const NO_OFFSET: i64 = -1;

/// A topic partition as one share group sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ShareKey {
    pub(crate) group: Arc<str>,
    pub(crate) id: PartitionId,
}

impl ShareKey {
    pub(crate) fn new(group: &Arc<str>, id: PartitionId) -> Self {
        Self {
            group: Arc::clone(group),
            id,
        }
    }

    /// As `FindCoordinator` has it; a group's id may have colons of its own.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.rsplitn(3, ':');
        let (partition, topic): (i32, Uuid) =
            (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let group = parts
            .next()
            .filter(|group| !group.trim().is_empty())?
            .into();
        Some(Self {
            group,
            id: (topic, partition),
        })
    }
}

/// The text whose hash chooses the coordinator.
impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.id.0, self.id.1)
    }
}

/// All of a share partition, or what has changed.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct State {
    pub(crate) state_epoch: i32,
    pub(crate) leader_epoch: i32,
    pub(crate) start_offset: i64,
    /// Offsets from the start on that are finished; -1 when that is not known.
    pub(crate) finished: i32,
    pub(crate) batches: Vec<StateBatch>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Operation {
    /// Replaces whatever there is.
    Initialize {
        state_epoch: i32,
        start_offset: i64,
    },
    /// Fences earlier leaders.
    Read {
        leader_epoch: i32,
    },
    Write(State),
    Delete,
    Summarize,
}

/// State batches as another message has them: each has a type of its own for the same four fields.
macro_rules! converted {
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
pub(crate) use converted;

/// The same offsets from `start` on, in order and in as few batches as can be. Where two overlap the higher delivery count
/// wins, then the higher state: so the order in which they came does not matter.
pub(crate) fn combined<'a>(
    batches: impl IntoIterator<Item = &'a StateBatch>,
    start: i64,
) -> Vec<StateBatch> {
    let mut edges = Vec::new();
    for batch in batches {
        let (first, end) = (
            batch.first_offset.max(start),
            batch.last_offset.saturating_add(1),
        );
        if first < end {
            let rank = (batch.delivery_count, batch.delivery_state);
            edges.extend([(first, rank, 1), (end, rank, -1)]);
        }
    }
    edges.sort_unstable();
    let (mut open, mut from) = (BTreeMap::new(), start);
    let mut all: Vec<StateBatch> = Vec::new();
    for (offset, rank, change) in edges {
        if let Some(&(delivery_count, delivery_state)) = open.keys().next_back()
            && from < offset
        {
            let goes_on = |it: &mut StateBatch| {
                (it.last_offset + 1, it.delivery_count, it.delivery_state)
                    == (from, delivery_count, delivery_state)
            };
            let first_offset = all.pop_if(goes_on).map_or(from, |it| it.first_offset);
            all.push(StateBatch {
                first_offset,
                last_offset: offset - 1,
                delivery_state,
                delivery_count,
            });
        }
        from = offset;
        let count: i32 = open.remove(&rank).unwrap_or(0) + change;
        open.extend((count > 0).then_some((rank, count)));
    }
    all
}
