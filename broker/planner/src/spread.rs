//! Evens out the brokers' counts by single moves, each from a broker that has at least two more than the target. Pure.
//!
//! The target is the broker with the fewest, and the source one with the most. So no broker first gains and then loses,
//! and the number of moves is minimal. Each source gives up its smallest partitions first.

use std::cmp::Reverse;

use crate::layout::{Layout, Role, Scope};

/// Whether a move may add to the replicas that the plan copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Copies {
    AsNeeded,
    NoFurther,
}

/// What a source could give to the target.
#[derive(Clone, Copy, Debug)]
struct Offer {
    source: usize,
    partition: usize,
    cost: u64,
}

/// Returns whether anything moved. If so, a further call may find moves that these have made possible.
pub(crate) fn even_out(layout: &mut Layout, role: Role, scope: Scope, copies: Copies) -> bool {
    let Some(counts) = layout.uneven_counts(role, scope) else {
        return false;
    };
    let mut pass = Pass {
        role,
        scope,
        copies,
        counts,
        holdings: holdings(layout, role, scope),
        shortlists: vec![Vec::new(); layout.brokers.len() + 1],
        cursors: vec![Vec::new(); layout.brokers.len()],
    };
    let mut sources: Vec<usize> = layout.sources().collect();
    let mut targets: Vec<usize> = layout.targets(role).collect();
    let mut has_moved = false;
    while let Some(target) = pass.neediest(layout, &targets) {
        sources.sort_by_key(|source| Reverse(pass.counts[*source]));
        if pass.counts[sources[0]] < pass.counts[target] + 2 {
            break;
        }
        let Some(offer) = pass.best_offer(layout, &sources, target) else {
            targets.retain(|other| *other != target);
            continue;
        };
        layout.transfer(role, offer.partition, offer.source, target);
        pass.counts[offer.source] -= 1;
        pass.counts[target] += 1;
        has_moved = true;
    }
    has_moved
}

/// For each broker, the partitions that it could give up: the cheapest first, and followers before leaders.
fn holdings(layout: &Layout, role: Role, scope: Scope) -> Vec<Vec<usize>> {
    let mut holdings = vec![Vec::new(); layout.brokers.len()];
    for partition in layout.partitions_in(scope) {
        let planned = &layout.partitions[partition];
        let holders = match role {
            _ if planned.is_fixed => 0,
            Role::Replica => planned.replicas.len(),
            Role::Leader => 1,
        };
        for broker in &planned.replicas[..holders] {
            holdings[*broker].push(partition);
        }
    }
    for (broker, partitions) in holdings.iter_mut().enumerate() {
        partitions.sort_by_cached_key(|partition| {
            let is_leader = layout.partitions[*partition].replicas[0] == broker;
            (cost(layout, role, *partition, broker), is_leader)
        });
    }
    holdings
}

/// What it adds to the plan if `source` gives up its role: bytes to copy, or one change of leader.
fn cost(layout: &Layout, role: Role, partition: usize, source: usize) -> u64 {
    let planned = &layout.partitions[partition];
    match role {
        Role::Replica if planned.original.contains(&source) => planned.bytes,
        Role::Replica => 0,
        Role::Leader => u64::from(planned.original[0] == source),
    }
}

/// The holdings of a source that the rack rule lets go to one rack, as far as they have been examined. All targets of that
/// rack share it, because most partitions can only move within their racks.
#[derive(Clone, Debug, Default)]
struct Shortlist {
    examined: usize,
    partitions: Vec<usize>,
}

struct Pass {
    role: Role,
    scope: Scope,
    copies: Copies,
    counts: Vec<usize>,
    holdings: Vec<Vec<usize>>,
    /// By the target's rack and the source. The last rack stands for none.
    shortlists: Vec<Vec<Shortlist>>,
    /// By target and source: how many partitions of the shortlist were found unsuitable. None is examined twice.
    cursors: Vec<Vec<usize>>,
}

impl Pass {
    fn total(&self, layout: &Layout, broker: usize) -> usize {
        layout.count(self.role, Scope::Cluster, broker)
    }

    fn neediest(&self, layout: &Layout, targets: &[usize]) -> Option<usize> {
        let targets = targets.iter().copied();
        targets.min_by_key(|target| (self.counts[*target], self.total(layout, *target)))
    }

    /// The cheapest offer of the sources that have the most. Among offers of about that cost, the source with the
    /// highest total wins, which saves the moves that would even out the totals afterwards. `sources` are
    /// sorted by their counts, the highest first.
    fn best_offer(&mut self, layout: &Layout, sources: &[usize], target: usize) -> Option<Offer> {
        let mut offers = Vec::new();
        let mut count_min = self.counts[target] + 2;
        for &source in sources {
            if self.counts[source] < count_min {
                break;
            }
            let Some(offer) = self.offer(layout, source, target) else {
                continue;
            };
            count_min = self.counts[source];
            if count_min > self.counts[target] + sources.len() {
                // The target needs one from each of these sources, so their order does not matter.
                return Some(offer);
            }
            offers.push(offer);
        }
        let cheapest = offers.iter().map(|offer| offer.cost).min()?;
        let cost_max = cheapest.saturating_add(cheapest / 4);
        let comparable = offers.into_iter().filter(|offer| offer.cost <= cost_max);
        comparable.min_by_key(|offer| (Reverse(self.total(layout, offer.source)), offer.cost))
    }

    fn offer(&mut self, layout: &Layout, source: usize, target: usize) -> Option<Offer> {
        self.cursors[target].resize(layout.brokers.len(), 0);
        loop {
            let partition = self.next_candidate(layout, source, target)?;
            if self.may_move(layout, partition, source, target) {
                return Some(Offer {
                    source,
                    partition,
                    cost: cost(layout, self.role, partition, source),
                });
            }
            self.cursors[target][source] += 1;
        }
    }

    /// The partition at the cursor. Extends the shortlist if the cursor is at its end.
    fn next_candidate(&mut self, layout: &Layout, source: usize, target: usize) -> Option<usize> {
        let position = self.cursors[target][source];
        let holdings = &self.holdings[source];
        if self.role == Role::Leader {
            return holdings.get(position).copied();
        }
        let broker_count = layout.brokers.len();
        let of_rack = &mut self.shortlists[layout.brokers[target].rack.unwrap_or(broker_count)];
        of_rack.resize_with(broker_count, Shortlist::default);
        let shortlist = &mut of_rack[source];
        while shortlist.partitions.len() <= position {
            let partition = *holdings.get(shortlist.examined)?;
            shortlist.examined += 1;
            if layout.keeps_racks(partition, source, target) {
                shortlist.partitions.push(partition);
            }
        }
        Some(shortlist.partitions[position])
    }

    fn may_move(&self, layout: &Layout, partition: usize, source: usize, target: usize) -> bool {
        let planned = &layout.partitions[partition];
        let is_possible = match self.role {
            Role::Leader => planned.replicas[0] == source && planned.replicas.contains(&target),
            Role::Replica => {
                let adds_copy =
                    planned.original.contains(&source) && !planned.original.contains(&target);
                planned.replicas.contains(&source)
                    && !planned.replicas.contains(&target)
                    && (self.copies == Copies::AsNeeded || !adds_copy)
                    && layout.keeps_racks(partition, source, target)
                    && layout.has_room(target, partition)
            }
        };
        // Evening out the totals must not make a topic less even.
        let of_topic = |broker| layout.count(self.role, Scope::Topic(planned.topic), broker);
        is_possible && (self.scope != Scope::Cluster || of_topic(source) > of_topic(target))
    }
}
