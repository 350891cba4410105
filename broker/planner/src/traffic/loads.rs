//! The load of each broker while the assignment changes, and a history with which changes can be undone. Pure.

use super::{IDLE_RATE, Load, Measure, Rates};
use crate::layout::Layout;
use crate::{Broker, Partition};

/// The quietest partitions, with this part of all traffic together, stay where they are.
const NEGLIGIBLE: f64 = 0.01;

/// A replica, with the bytes per second that it sends to the consumers of its rack.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Replica {
    pub(super) broker: usize,
    pub(super) sent: f64,
}

#[derive(Debug)]
pub(super) struct Flow {
    /// By each replica.
    pub(super) written: f64,
    /// To the followers, and to the consumers that follow the leader.
    pub(super) sent_by_leader: f64,
    /// The preferred leader first.
    pub(super) replicas: Vec<Replica>,
}

impl Flow {
    /// What the replica at this position adds to its broker.
    pub(super) fn load(&self, position: usize) -> Load {
        let as_leader = if position == 0 {
            self.sent_by_leader
        } else {
            0.0
        };
        Load {
            written: self.written,
            sent: self.replicas[position].sent + as_leader,
        }
    }

    fn total(&self) -> f64 {
        let loads = (0..self.replicas.len()).map(|position| self.load(position));
        loads.map(|load| load.written + load.sent).sum()
    }
}

#[derive(Debug)]
pub(super) struct Loads {
    pub(super) layout: Layout,
    /// By partition.
    pub(super) flows: Vec<Flow>,
    pub(super) brokers: Vec<Load>,
    /// The partitions that may move and have traffic, the busiest first.
    pub(super) movable: Vec<usize>,
    pub(super) mean: Load,
    /// Turns a rate into a multiple of the fair share: the mean, or the hottest partition if that is more, since some
    /// broker must carry it. It is 0 for an idle measure.
    pub(super) scale: Load,
    /// The multiple of the fair share to which the search lowers the brokers.
    pub(super) aim: f64,
    /// Each change, as its partition and the replicas before it.
    history: Vec<(usize, Vec<Replica>)>,
}

impl Loads {
    pub(super) fn new(
        brokers: &[Broker],
        partitions: &[Partition],
        rates: &[Rates],
        tolerance: f64,
    ) -> Self {
        assert_eq!(partitions.len(), rates.len(), "each partition has rates");
        let layout = Layout::new(brokers, partitions);
        let flows = rates.iter().enumerate();
        let flows = flows.map(|(partition, rates)| flow(&layout, partition, rates));
        let mut loads = Self {
            flows: flows.collect(),
            brokers: vec![Load::default(); layout.brokers.len()],
            layout,
            movable: Vec::new(),
            mean: Load::default(),
            scale: Load::default(),
            aim: 1.0 + tolerance / 2.0,
            history: Vec::new(),
        };
        for partition in 0..partitions.len() {
            loads.count(partition, 1.0);
        }
        (loads.mean.written, loads.scale.written) = loads.mean_and_scale(Measure::Written);
        (loads.mean.sent, loads.scale.sent) = loads.mean_and_scale(Measure::Sent);
        loads.movable = loads.find_movable();
        loads
    }

    fn mean_and_scale(&self, measure: Measure) -> (f64, f64) {
        let rates = Vec::from_iter(self.of_brokers().iter().map(|(_, load)| load.of(measure)));
        let mean = rates.iter().sum::<f64>() / rates.len().max(1) as f64;
        if rates.iter().all(|rate| *rate < IDLE_RATE) {
            return (mean, 0.0);
        }
        let hottest = self.hottest(measure).map_or(0.0, |(_, rate)| rate);
        (mean, 1.0 / mean.max(hottest))
    }

    fn find_movable(&self) -> Vec<usize> {
        let mut quietest_first = Vec::from_iter(self.flows.iter().map(Flow::total).enumerate());
        quietest_first.retain(|(partition, _)| !self.layout.partitions[*partition].is_fixed);
        quietest_first.sort_by(|one, other| one.1.total_cmp(&other.1));
        let all: f64 = quietest_first.iter().map(|(_, rate)| rate).sum();
        let mut sum = 0.0;
        quietest_first.retain(|(_, rate)| {
            sum += rate;
            sum > NEGLIGIBLE * all
        });
        let busiest_first = quietest_first.into_iter().rev();
        busiest_first.map(|(partition, _)| partition).collect()
    }

    pub(super) fn is_idle(&self, measure: Measure) -> bool {
        self.scale.of(measure) == 0.0
    }

    /// The partition that adds most to one broker, and how much.
    pub(super) fn hottest(&self, measure: Measure) -> Option<(usize, f64)> {
        let flows = self.flows.iter().enumerate();
        let assigned = flows.filter(|(_, flow)| !flow.replicas.is_empty());
        let rates = assigned.map(|(partition, flow)| {
            let of_replicas = flow.replicas.iter().map(|replica| replica.sent);
            let least = Load {
                written: flow.written,
                sent: of_replicas.fold(flow.sent_by_leader, f64::max),
            };
            (partition, least.of(measure))
        });
        rates.max_by(|one, other| one.1.total_cmp(&other.1))
    }

    /// The available brokers, by id.
    pub(super) fn of_brokers(&self) -> Vec<(i32, Load)> {
        let describe = |broker: usize| (self.layout.brokers[broker].id, self.brokers[broker]);
        self.layout.sources().map(describe).collect()
    }

    /// The loads of the available brokers as multiples of the fair share, the highest first.
    pub(super) fn ranked(&self, measure: Measure) -> Vec<f64> {
        let multiple = |broker: usize| self.brokers[broker].of(measure) * self.scale.of(measure);
        let mut ranked = Vec::from_iter(self.layout.sources().map(multiple));
        ranked.sort_by(|one, other| other.total_cmp(one));
        ranked
    }

    pub(super) fn peak(&self, measure: Measure) -> f64 {
        self.ranked(measure).first().copied().unwrap_or(0.0)
    }

    pub(super) fn assign(&mut self, partition: usize, replicas: Vec<Replica>) {
        let before = self.replace(partition, replicas);
        self.history.push((partition, before));
    }

    /// The present point in the history.
    pub(super) fn mark(&self) -> usize {
        self.history.len()
    }

    pub(super) fn roll_back(&mut self, mark: usize) {
        for (partition, replicas) in self.history.split_off(mark).into_iter().rev() {
            self.replace(partition, replicas);
        }
    }

    /// The partitions that have changed since `mark`, each with the replicas that it had then.
    pub(super) fn changed_since(&self, mark: usize) -> Vec<(usize, Vec<Replica>)> {
        let mut changed = self.history[mark..].to_vec();
        changed.sort_by_key(|(partition, _)| *partition);
        changed.dedup_by_key(|(partition, _)| *partition);
        changed
    }

    fn replace(&mut self, partition: usize, replicas: Vec<Replica>) -> Vec<Replica> {
        let brokers = replicas.iter().map(|replica| replica.broker).collect();
        self.layout.assign(partition, brokers);
        self.count(partition, -1.0);
        let before = std::mem::replace(&mut self.flows[partition].replicas, replicas);
        self.count(partition, 1.0);
        before
    }

    fn count(&mut self, partition: usize, sign: f64) {
        let flow = &self.flows[partition];
        for (position, replica) in flow.replicas.iter().enumerate() {
            let load = flow.load(position);
            self.brokers[replica.broker].written += sign * load.written;
            self.brokers[replica.broker].sent += sign * load.sent;
        }
    }
}

fn flow(layout: &Layout, partition: usize, rates: &Rates) -> Flow {
    let brokers = &layout.partitions[partition].replicas;
    let replica = |&broker: &usize| {
        let mut local = rates.fetched_locally.iter();
        let own = local.find(|(id, _)| *id == layout.brokers[broker].id);
        Replica {
            broker,
            sent: own.map_or(0.0, |(_, rate)| *rate),
        }
    };
    let followers = brokers.len().saturating_sub(1);
    Flow {
        written: rates.produced,
        sent_by_leader: rates.fetched + rates.produced * followers as f64,
        replicas: brokers.iter().map(replica).collect(),
    }
}
