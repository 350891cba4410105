//! The events of a cluster as the log reports them. Pure.

use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    BrokerRegistered,
    BrokerUnfenced,
    BrokerShuttingDown,
    BrokerFenced,
    BrokerUnregistered,
    ControllerRegistered,
    ControllerUnregistered,
    FeatureLevelChanged,
    TopicCreated,
    TopicDeleted,
    PartitionsAdded,
    ConfigChanged,
    ReassignmentStarted,
    ReassignmentCompleted,
    ReassignmentCancelled,
    LeaderElected,
    UncleanLeaderElected,
    PartitionOffline,
    IsrShrank,
    IsrExpanded,
    IsrChanged,
    BecameLeader,
    BecameFollower,
    ReplicaRemoved,
}

impl Kind {
    pub(super) fn message(self) -> &'static str {
        match self {
            Self::BrokerRegistered => "broker registered",
            Self::BrokerUnfenced => "broker unfenced",
            Self::BrokerShuttingDown => "broker began a controlled shutdown",
            Self::BrokerFenced => "broker fenced",
            Self::BrokerUnregistered => "broker unregistered",
            Self::ControllerRegistered => "controller registered",
            Self::ControllerUnregistered => "controller unregistered",
            Self::FeatureLevelChanged => "feature level changed",
            Self::TopicCreated => "topic created",
            Self::TopicDeleted => "topic deleted",
            Self::PartitionsAdded => "partitions added",
            Self::ConfigChanged => "config changed",
            Self::ReassignmentStarted => "reassignment started",
            Self::ReassignmentCompleted => "reassignment completed",
            Self::ReassignmentCancelled => "reassignment cancelled",
            Self::LeaderElected => "leader elected",
            Self::UncleanLeaderElected => "unclean leader election; committed records may be lost",
            Self::PartitionOffline => "partition has no leader",
            Self::IsrShrank => "ISR shrank",
            Self::IsrExpanded => "ISR expanded",
            Self::IsrChanged => "ISR changed",
            Self::BecameLeader => "became leader",
            Self::BecameFollower => "became follower",
            Self::ReplicaRemoved => "stopped being a replica",
        }
    }

    pub(super) fn is_warning(self) -> bool {
        matches!(self, Self::UncleanLeaderElected | Self::PartitionOffline)
    }
}

/// What an event happened to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Subject {
    Broker(i32),
    Controller(i32),
    Feature(String),
    Topic(Arc<str>),
    /// As in `topic:orders`.
    ConfigResource(String),
    Partition(Arc<str>, i32),
}

impl Subject {
    /// Whether one operation can affect thousands of such subjects. Only their events are summarized.
    pub(super) fn is_numerous(&self) -> bool {
        matches!(
            self,
            Self::Topic(_) | Self::ConfigResource(_) | Self::Partition(..)
        )
    }
}

/// The fields that a summary keeps. Lists are separated by commas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Common {
    pub(super) leader: Option<i32>,
    pub(super) previous_leader: Option<i32>,
    /// The brokers that join the ISR or the assignment.
    pub(super) added: Option<String>,
    pub(super) removed: Option<String>,
    /// The names of configs. Values are never logged, because any of them may be a secret.
    pub(super) set: Option<String>,
    pub(super) deleted: Option<String>,
    pub(super) partition_count: Option<usize>,
    pub(super) replication_factor: Option<usize>,
}

/// The fields that a summary omits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Details {
    pub(super) from: Option<String>,
    pub(super) to: Option<String>,
    pub(super) leader_epoch: Option<i32>,
    pub(super) topic_id: Option<String>,
    pub(super) broker_epoch: Option<i64>,
    pub(super) listeners: Option<String>,
    pub(super) rack: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Event {
    pub(super) kind: Kind,
    pub(super) subject: Subject,
    pub(super) common: Common,
    pub(super) details: Details,
}

impl Event {
    pub(super) fn new(kind: Kind, subject: Subject) -> Self {
        Self {
            kind,
            subject,
            common: Common::default(),
            details: Details::default(),
        }
    }

    /// Adds the old and the new value.
    pub(super) fn with_change(mut self, from: String, to: String) -> Self {
        self.details.from = Some(from);
        self.details.to = Some(to);
        self
    }
}
