//! The fewest bytes with which a small cluster can be balanced, as a minimum-cost flow.
//!
//! Each unit of flow is a replica. It passes its partition, a rack of that partition, a broker's share of the topic, and
//! the broker. The n-th replica on a share, and on a broker, costs n times a weight that exceeds all lesser costs.

use std::collections::{BTreeMap, VecDeque};

use super::clusters::Cluster;

const TOPIC_WEIGHT: i128 = 1 << 80;
const TOTAL_WEIGHT: i128 = 1 << 48;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Node {
    Partition(usize),
    Rack(usize, String),
    Share(usize, i32),
    Broker(i32),
    Sink,
}

/// An edge whose n-th unit costs `cost + n * slope`.
#[derive(Clone, Copy, Debug)]
struct Edge {
    from: usize,
    to: usize,
    capacity: i128,
    cost: i128,
    slope: i128,
    flow: i128,
}

#[derive(Default)]
struct Network {
    nodes: BTreeMap<Node, usize>,
    edges: Vec<Edge>,
    /// The edges at each node, in both directions.
    incident: Vec<Vec<usize>>,
}

/// The replication factor must not exceed the number of racks.
pub(crate) fn bytes(cluster: &Cluster) -> u64 {
    let mut network = Network::default();
    for broker in &cluster.brokers {
        let total = Node::Broker(broker.id);
        network.connect(total.clone(), Node::Sink, i128::MAX, 0, TOTAL_WEIGHT);
        for topic in cluster.scopes().into_iter().flatten() {
            let share = Node::Share(topic, broker.id);
            network.connect(share, total.clone(), i128::MAX, 0, TOPIC_WEIGHT);
        }
        for (index, partition) in cluster.partitions.iter().enumerate() {
            let name = broker.rack.clone().unwrap_or_else(|| broker.id.to_string());
            let rack = Node::Rack(index, name);
            if !network.nodes.contains_key(&rack) {
                network.connect(Node::Partition(index), rack.clone(), 1, 0, 0);
            }
            let is_there = partition.replicas.contains(&broker.id);
            let copied = if is_there { 0 } else { partition.bytes };
            let share = Node::Share(partition.topic, broker.id);
            network.connect(rack, share, 1, copied.into(), 0);
        }
    }
    for (index, partition) in cluster.partitions.iter().enumerate() {
        for _ in &partition.replicas {
            network.send_one(network.nodes[&Node::Partition(index)]);
        }
    }
    let copied: i128 = network.edges.iter().map(|edge| edge.flow * edge.cost).sum();
    u64::try_from(copied).unwrap()
}

impl Network {
    fn index_of(&mut self, node: Node) -> usize {
        let next = self.nodes.len();
        let index = *self.nodes.entry(node).or_insert(next);
        self.incident.resize(self.nodes.len(), Vec::new());
        index
    }

    fn connect(&mut self, from: Node, to: Node, capacity: i128, cost: i128, slope: i128) {
        let from = self.index_of(from);
        let to = self.index_of(to);
        self.incident[from].push(self.edges.len());
        self.incident[to].push(self.edges.len());
        self.edges.push(Edge {
            from,
            to,
            capacity,
            cost,
            slope,
            flow: 0,
        });
    }

    /// Sends one unit along the cheapest path to the sink, found by Bellman-Ford.
    fn send_one(&mut self, start: usize) {
        let mut distance = vec![i128::MAX; self.nodes.len()];
        let mut reached_by = vec![0; self.nodes.len()];
        distance[start] = 0;
        let mut queue = VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            for &index in &self.incident[node] {
                let edge = self.edges[index];
                let (next, cost) = if edge.from == node && edge.flow < edge.capacity {
                    (edge.to, edge.cost + (edge.flow + 1) * edge.slope)
                } else if edge.to == node && edge.flow > 0 {
                    (edge.from, -(edge.cost + edge.flow * edge.slope))
                } else {
                    continue;
                };
                if distance[node] + cost < distance[next] {
                    distance[next] = distance[node] + cost;
                    reached_by[next] = index;
                    queue.push_back(next);
                }
            }
        }
        let mut node = self.nodes[&Node::Sink];
        while node != start {
            let edge = &mut self.edges[reached_by[node]];
            let is_forward = edge.to == node;
            edge.flow += if is_forward { 1 } else { -1 };
            node = if is_forward { edge.from } else { edge.to };
        }
    }
}
