//! The metadata of one transactional id, and the states of its transactions. Pure.
//!
//! ```text
//! Empty, CompleteCommit, CompleteAbort -> Ongoing -> PrepareCommit -> CompleteCommit
//!                                                 -> PrepareAbort  -> CompleteAbort
//! ```
//! The result of a prepared transaction is final; only its markers remain to be written.

use std::collections::{BTreeMap, BTreeSet};

/// Kafka reserves the largest epoch for fencing and never assigns it to a producer.
const LAST_EPOCH_FOR_PRODUCERS: i16 = i16::MAX - 1;

/// The state of a transaction, with Kafka's names and ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionState {
    Empty,
    Ongoing,
    PrepareCommit,
    PrepareAbort,
    CompleteCommit,
    CompleteAbort,
}

/// Additional states that Kafka has but never persists. Filters may name them.
const TRANSIENT_NAMES: [&str; 2] = ["Dead", "PrepareEpochFence"];

impl TransactionState {
    const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    pub(crate) fn id(self) -> i8 {
        match self {
            Self::Empty => 0,
            Self::Ongoing => 1,
            Self::PrepareCommit => 2,
            Self::PrepareAbort => 3,
            Self::CompleteCommit => 4,
            Self::CompleteAbort => 5,
        }
    }

    pub(crate) fn from_id(id: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.id() == id)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether Kafka knows a state of this name.
    pub fn is_name(name: &str) -> bool {
        let names = Self::ALL.into_iter().map(Self::name);
        names.chain(TRANSIENT_NAMES).any(|known| known == name)
    }

    pub(crate) fn prepare(committed: bool) -> Self {
        if committed {
            Self::PrepareCommit
        } else {
            Self::PrepareAbort
        }
    }

    /// Whether the state transition is valid. `None` stands for an unknown transactional id.
    pub(crate) fn is_valid_transition(from: Option<Self>, to: Option<Self>) -> bool {
        match from {
            None => to == Some(Self::Empty),
            Some(Self::Empty | Self::CompleteCommit | Self::CompleteAbort) => matches!(
                to,
                None | Some(Self::Empty | Self::Ongoing | Self::PrepareAbort)
            ),
            Some(Self::Ongoing) => matches!(
                to,
                Some(Self::Ongoing | Self::PrepareCommit | Self::PrepareAbort)
            ),
            Some(Self::PrepareCommit) => to == Some(Self::CompleteCommit),
            Some(Self::PrepareAbort) => to == Some(Self::CompleteAbort),
        }
    }

    /// Returns whether a prepared transaction commits, or `None` if it is not prepared.
    pub(crate) fn prepared(self) -> Option<bool> {
        match self {
            Self::PrepareCommit => Some(true),
            Self::PrepareAbort => Some(false),
            Self::Empty | Self::Ongoing | Self::CompleteCommit | Self::CompleteAbort => None,
        }
    }
}

/// The version of the transaction protocol that a client uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionVersion {
    /// Kafka's versions 0 and 1: all transactions of a producer instance use the same epoch.
    Classic,
    /// KIP-890: each transaction ends with a new epoch.
    EpochBump,
}

impl TransactionVersion {
    pub fn level(self) -> i16 {
        match self {
            Self::Classic => 0,
            Self::EpochBump => 2,
        }
    }

    pub fn from_level(level: i16) -> Self {
        if level >= 2 {
            Self::EpochBump
        } else {
            Self::Classic
        }
    }
}

/// Partitions, by topic.
pub type Topics = BTreeMap<String, BTreeSet<i32>>;

/// A producer id with its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerIdentity {
    pub id: i64,
    pub epoch: i16,
}

/// The persistent state of a transactional id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionMetadata {
    pub producer: ProducerIdentity,
    /// The producer id before the last change of state.
    pub(crate) previous_producer_id: Option<i64>,
    /// The producer id to use after this transaction, when the current id's epoch is exhausted.
    pub(crate) next_producer_id: Option<i64>,
    /// The epoch before the last bump, with which its producer may still recover. `None` if another
    /// producer caused the bump. Not persisted.
    pub last_epoch: Option<i16>,
    pub timeout_ms: i32,
    pub state: TransactionState,
    pub topics: Topics,
    pub(crate) started_ms: Option<i64>,
    pub(crate) updated_ms: i64,
    pub version: TransactionVersion,
}

impl TransactionMetadata {
    pub(crate) fn new(producer_id: i64, timeout_ms: i32, now_ms: i64) -> Self {
        Self {
            producer: ProducerIdentity {
                id: producer_id,
                epoch: 0,
            },
            previous_producer_id: None,
            next_producer_id: None,
            last_epoch: None,
            timeout_ms,
            state: TransactionState::Empty,
            topics: Topics::new(),
            started_ms: None,
            updated_ms: now_ms,
            version: TransactionVersion::Classic,
        }
    }

    /// Returns a copy that has transitioned to `state`.
    pub(crate) fn transition_to(&self, state: TransactionState, now_ms: i64) -> Self {
        Self {
            previous_producer_id: Some(self.producer.id),
            state,
            updated_ms: now_ms,
            ..self.clone()
        }
    }

    /// Whether this producer id has reached the highest epoch that a producer may get.
    pub(crate) fn is_epoch_exhausted(&self) -> bool {
        is_epoch_exhausted(self.producer.epoch)
    }

    /// Whether `producer` has exhausted the producer id that the last change of state replaced.
    pub(crate) fn was_rotated_from(&self, producer: ProducerIdentity) -> bool {
        self.previous_producer_id == Some(producer.id)
            && self.producer.id != producer.id
            && is_epoch_exhausted(producer.epoch)
    }

    /// Whether `producer` has the producer id that takes effect when the markers are written.
    pub(crate) fn is_rotating_to(&self, producer: ProducerIdentity) -> bool {
        self.state.prepared().is_some() && self.next_producer_id == Some(producer.id)
    }

    pub(crate) fn contains_all(&self, topics: &Topics) -> bool {
        topics.iter().all(|(topic, partitions)| {
            let known = self.topics.get(topic);
            known.is_some_and(|known| partitions.is_subset(known))
        })
    }
}

fn is_epoch_exhausted(epoch: i16) -> bool {
    epoch >= LAST_EPOCH_FOR_PRODUCERS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_have_kafkas_numbers_and_names() {
        for state in TransactionState::ALL {
            assert_eq!(TransactionState::from_id(state.id()), Some(state));
            assert!(TransactionState::is_name(state.name()));
        }
        assert!(TransactionState::is_name("Dead"));
        assert!(!TransactionState::is_name("ongoing"));
        assert_eq!(TransactionState::from_id(6), None);
    }
}
