//! Plans the reassignments that take a cluster to a goal. Pure and deterministic.
//!
//! No plan adds a replica to a broker that is not open, takes a disk above its limit, or changes a fixed partition.
//! [`Goal::Balance`] also keeps every replication factor and never puts more replicas of a partition into one rack. It
//! has these aims, and spoils none for a later one:
//!
//! 1. The replicas of each partition are in as many racks as possible, and no disk is above its limit (`repair`).
//! 2. The brokers' numbers of replicas are at most one apart, for each topic and then in total (`spread`).
//! 3. The same holds for preferred leaders. This only reorders replica lists (`spread`, `leader_chains`).
//!
//! Every step lowers a whole number, such as the sum of the squared counts, so planning ends and a second plan is empty.
//! The exception is disk space that the first plan frees: a source keeps its data until the move is complete, so only
//! the next plan uses that space. The time is about proportional to the replicas times the brokers.
//!
//! [`plan_by_traffic`] balances measured rates instead of counts. Such a plan is made once, and [`check_moves`] keeps the rules
//! while it is executed.

mod chosen;
mod layout;
mod leader_chains;
mod repair;
mod required;
mod spread;
#[cfg(test)]
mod tests;
mod traffic;
mod unmet;

use std::collections::BTreeSet;

pub use crate::chosen::check_moves;
use crate::layout::{Layout, Role, Scope};
use crate::spread::Copies;
pub use crate::traffic::{
    BrokerLoad, Hindrance, IDLE_RATE, Load, Measure, Rates, TrafficPlan, Uneven, plan_by_traffic,
};
pub use crate::unmet::{Cause, Unmet};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Replicas and preferred leaders are spread evenly.
    Balance,
    /// One broker has no replicas. With `may_shrink`, a replica that no other broker can take is dropped.
    Drain { broker: i32, may_shrink: bool },
    /// All replicas are on these brokers. Without `may_lose_racks`, each partition spans as many racks as before.
    MoveTo {
        brokers: BTreeSet<i32>,
        may_lose_racks: bool,
    },
    /// Every partition that is not fixed has this many replicas.
    ReplicationFactor(usize),
}

impl Goal {
    /// Whether a broker may have replicas once the goal is reached.
    pub fn allows(&self, id: i32) -> bool {
        match self {
            Self::Drain { broker, .. } => id != *broker,
            Self::MoveTo { brokers, .. } => brokers.contains(&id),
            Self::Balance | Self::ReplicationFactor(_) => true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    /// A broker without a rack may share one with any other.
    pub rack: Option<String>,
    pub status: Status,
    /// `None` if it has no limit, or its size is unknown.
    pub disk: Option<Disk>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// It takes new replicas.
    Open,
    /// It leads and may give up replicas, but takes no new ones.
    Cordoned,
    /// Fenced, or not registered.
    Unavailable,
}

/// The bytes of all log directories of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disk {
    pub limit: u64,
    /// Includes what the running reassignments have yet to copy to it.
    pub used: u64,
    /// What the running reassignments will free.
    pub leaving: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// Identifies its topic. The partitions of a topic are adjacent.
    pub topic: usize,
    /// Broker ids, the preferred leader first. During a reassignment, the replicas that it will have.
    pub replicas: Vec<i32>,
    /// The replicas outside the ISR.
    pub lagging: Vec<i32>,
    pub bytes: u64,
    /// It is excluded, or being reassigned. It still counts as load.
    pub is_fixed: bool,
}

/// A reassignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// An index into the partitions that were given.
    pub partition: usize,
    /// The replicas afterwards.
    pub replicas: Vec<i32>,
}

/// Why a partition cannot reach the goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// There are fewer target brokers than this replication factor.
    Brokers(usize),
    /// The targets cannot provide this many racks.
    Racks(usize),
    /// No suitable target has room for it.
    DiskLimit,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// At most one for each partition, in their order.
    pub moves: Vec<Move>,
    /// The indexes of the partitions that must change and cannot.
    pub blocked: Vec<(usize, Obstacle)>,
    /// What stays uneven after [`Goal::Balance`].
    pub unmet: Vec<Unmet>,
}

/// A replica's broker that is not among `brokers` counts as unavailable.
pub fn plan(brokers: &[Broker], partitions: &[Partition], goal: &Goal) -> Plan {
    let mut layout = Layout::new(brokers, partitions);
    let mut plan = Plan::default();
    match goal {
        Goal::Balance => {
            balance_replicas(&mut layout);
            balance_leaders(&mut layout);
            plan.unmet = unmet::find(&layout);
        }
        Goal::Drain { .. } | Goal::MoveTo { .. } => {
            plan.blocked = required::evacuate(&mut layout, goal);
        }
        Goal::ReplicationFactor(factor) => {
            plan.blocked = required::resize(&mut layout, *factor);
            for topic in layout.take_changed_topics() {
                let scope = Scope::Topic(topic);
                while spread::even_out(&mut layout, Role::Replica, scope, Copies::NoFurther) {}
            }
            balance_leaders(&mut layout);
        }
    }
    plan.moves = layout.moves();
    plan
}

fn balance_replicas(layout: &mut Layout) {
    let even_out = |layout: &mut Layout, scope: Scope| {
        spread::even_out(layout, Role::Replica, scope, Copies::AsNeeded)
    };
    loop {
        repair::spread_over_racks(layout);
        repair::relieve_disks(layout);
        for topic in layout.take_changed_topics() {
            even_out(layout, Scope::Topic(topic));
        }
        if !layout.has_changed_topics() && !even_out(layout, Scope::Cluster) {
            return;
        }
    }
}

fn balance_leaders(layout: &mut Layout) {
    let even_out = |layout: &mut Layout, scope: Scope| {
        let mut has_changed = false;
        while spread::even_out(layout, Role::Leader, scope, Copies::AsNeeded) {
            has_changed = true;
        }
        while leader_chains::shift_one(layout, scope) {
            has_changed = true;
        }
        has_changed
    };
    layout.mark_all_topics_changed();
    loop {
        for topic in layout.take_changed_topics() {
            even_out(layout, Scope::Topic(topic));
        }
        if !layout.has_changed_topics() && !even_out(layout, Scope::Cluster) {
            return;
        }
    }
}
