//! Lowers the brokers' excess over their aim, step by step. Pure.
//!
//! The steps with the highest gain for each copied byte come first. If no single step helps, one that does harm is tried
//! together with those that then become possible, such as the exchange of a large partition for several small ones. At the
//! end, every change that the result does not need is undone.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::Load;
use super::loads::Loads;
use crate::layout::Role;

/// What any step costs, in bytes. Among steps that copy little or nothing, those with the highest gain come first.
const STEP_BYTES: f64 = 65_536.0;
/// Smaller gains are rounding errors.
const GAIN_MIN: f64 = 1e-9;
/// A copy must gain this part of the load that it moves. Otherwise it mostly passes the excess on to another broker.
const COPY_YIELD_MIN: f64 = 0.1;
/// A step waits for another turn if its gain for each byte has fallen below this part since it was queued.
const STILL_GOOD: f64 = 0.8;
/// A step can make others possible, so all partitions are examined again, at most this often.
const ROUNDS_MAX: usize = 12;
/// The detours of one search examine about this many partitions in a round together. Only clusters with few busy
/// partitions need any.
const DETOUR_BUDGET: usize = 20_000;
const DETOUR_GAIN_MIN: f64 = 0.005;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Means {
    /// Replicas move, whatever that does to the bytes sent.
    CopiesForWrites,
    Leaders,
    LeadersAndCopies,
}

/// The replica at `position` goes to the broker `to`, which may be its own.
#[derive(Clone, Copy, Debug)]
struct Step {
    position: usize,
    to: usize,
    /// Whether it replaces another replica as the preferred leader.
    takes_over: bool,
    gain: f64,
    bytes: f64,
}

impl Step {
    fn value(&self) -> f64 {
        self.gain / (self.bytes + STEP_BYTES)
    }
}

/// The steps that may be chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    Helpful,
    HelpfulOnAnyDisk,
    Any,
}

#[derive(Debug)]
pub(super) struct Search<'a> {
    loads: &'a mut Loads,
    means: Means,
    /// As that of `loads`, but 0 for a measure that does not count here.
    scale: Load,
    /// The least loaded first, as of the last step.
    targets: Vec<usize>,
}

impl<'a> Search<'a> {
    pub(super) fn new(loads: &'a mut Loads, means: Means) -> Self {
        let mut scale = loads.scale;
        match means {
            Means::CopiesForWrites => scale.sent = 0.0,
            Means::Leaders => scale.written = 0.0,
            Means::LeadersAndCopies => {}
        }
        Self {
            targets: loads.layout.targets(Role::Replica).collect(),
            loads,
            means,
            scale,
        }
    }

    pub(super) fn run(mut self) {
        let mark = self.loads.mark();
        self.sort_targets();
        self.descend(None);
        let mut detours_left = DETOUR_BUDGET / self.loads.movable.len().max(1);
        while self.take_detour(&mut detours_left) {}
        self.undo_needless(mark);
    }

    /// Whether the disk limit prevents a step that would help.
    pub(super) fn lacks_room(&self) -> bool {
        self.loads.movable.iter().any(|&partition| {
            self.best_step(partition, Choice::HelpfulOnAnyDisk)
                .is_some()
                && self.best_step(partition, Choice::Helpful).is_none()
        })
    }

    /// Takes helpful steps until there is none, without changing the partition `kept`.
    fn descend(&mut self, kept: Option<usize>) {
        // Positive numbers are ordered like their bits.
        let entry = |partition: usize, step: Step| (step.value().to_bits(), partition);
        for _ in 0..ROUNDS_MAX {
            let movable = self.loads.movable.iter().copied();
            let mut queue: BinaryHeap<_> = movable
                .filter(|partition| Some(*partition) != kept)
                .filter_map(|it| Some(entry(it, self.best_step(it, Choice::Helpful)?)))
                .collect();
            if queue.is_empty() {
                return;
            }
            while let Some((queued_value, partition)) = queue.pop() {
                let Some(step) = self.best_step(partition, Choice::Helpful) else {
                    continue;
                };
                if step.value() < STILL_GOOD * f64::from_bits(queued_value) {
                    queue.push(entry(partition, step));
                } else {
                    self.take(partition, step);
                }
            }
        }
    }

    /// Returns whether it has found a harmful step that leads to a better result.
    fn take_detour(&mut self, detours_left: &mut usize) -> bool {
        let before = self.total_penalty();
        for rank in 0..self.loads.movable.len() {
            if *detours_left == 0 || before < DETOUR_GAIN_MIN {
                break;
            }
            let partition = self.loads.movable[rank];
            let Some(step) = self.best_step(partition, Choice::Any) else {
                continue;
            };
            *detours_left -= 1;
            let mark = self.loads.mark();
            self.take(partition, step);
            self.descend(Some(partition));
            if self.total_penalty() <= before - DETOUR_GAIN_MIN {
                self.descend(None);
                return true;
            }
            self.loads.roll_back(mark);
        }
        false
    }

    /// Tries the largest partitions first.
    fn undo_needless(&mut self, mark: usize) {
        let mut changed = self.loads.changed_since(mark);
        changed.sort_by_key(|(it, _)| Reverse(self.loads.layout.partitions[*it].bytes));
        let allowed = self.total_penalty() + GAIN_MIN;
        for (partition, replicas) in changed {
            let mark = self.loads.mark();
            let layout = &self.loads.layout;
            let planned = &layout.partitions[partition];
            let may_return = |broker: usize| {
                planned.replicas.contains(&broker) || layout.has_room(broker, partition)
            };
            if replicas.iter().all(|replica| may_return(replica.broker)) {
                self.loads.assign(partition, replicas);
            }
            if self.total_penalty() > allowed {
                self.loads.roll_back(mark);
            }
        }
    }

    fn take(&mut self, partition: usize, step: Step) {
        let mut replicas = self.loads.flows[partition].replicas.clone();
        replicas[step.position].broker = step.to;
        if step.takes_over {
            replicas.swap(0, step.position);
        }
        self.loads.assign(partition, replicas);
        if self.means != Means::Leaders {
            self.sort_targets();
        }
    }

    fn sort_targets(&mut self) {
        let mut targets = std::mem::take(&mut self.targets);
        let share = |broker: &usize| self.share(self.loads.brokers[*broker]);
        targets.sort_by(|one, other| share(one).total_cmp(&share(other)));
        self.targets = targets;
    }

    /// The best step that takes load off a broker above the aim.
    fn best_step(&self, partition: usize, choice: Choice) -> Option<Step> {
        let leader_change = self.best_leader_change(partition, choice);
        if self.means == Means::Leaders || leader_change.is_some_and(|step| step.gain > GAIN_MIN) {
            return leader_change;
        }
        let positions = 0..self.loads.flows[partition].replicas.len();
        let options = positions.flat_map(|position| [(position, false), (position, true)]);
        let copies = options.filter_map(|(position, takes_over)| {
            self.best_copy(partition, position, takes_over, choice)
        });
        copies.max_by(|one, other| one.value().total_cmp(&other.value()))
    }

    fn best_leader_change(&self, partition: usize, choice: Choice) -> Option<Step> {
        let layout = &self.loads.layout;
        let (leadership, relief) = self.leadership(partition)?;
        let followers = self.loads.flows[partition].replicas.iter().enumerate();
        let candidates = followers.skip(1).filter(|(_, replica)| {
            layout.is_available(replica.broker)
                && !layout.partitions[partition]
                    .lagging
                    .contains(&replica.broker)
        });
        let (position, follower) = candidates.min_by(|(_, one), (_, other)| {
            let sent = |broker: usize| self.loads.brokers[broker].sent;
            sent(one.broker).total_cmp(&sent(other.broker))
        })?;
        let step = Step {
            position,
            to: follower.broker,
            takes_over: true,
            gain: relief - self.penalty_change(follower.broker, leadership, 1.0),
            bytes: 0.0,
        };
        (choice == Choice::Any || step.gain > GAIN_MIN).then_some(step)
    }

    /// The load of leading the partition, and the gain if its leader is rid of it. `None` if there is no gain.
    fn leadership(&self, partition: usize) -> Option<(Load, f64)> {
        let flow = &self.loads.flows[partition];
        let load = Load {
            written: 0.0,
            sent: flow.sent_by_leader,
        };
        let leader = flow.replicas[0].broker;
        let relief = -self.penalty_change(leader, load, -1.0);
        (relief > GAIN_MIN && self.loads.layout.is_available(leader)).then_some((load, relief))
    }

    /// Of the targets with the same gain, it chooses the one with the least load.
    fn best_copy(
        &self,
        partition: usize,
        position: usize,
        takes_over: bool,
        choice: Choice,
    ) -> Option<Step> {
        let layout = &self.loads.layout;
        let planned = &layout.partitions[partition];
        let from = planned.replicas[position];
        let mut moved = self.loads.flows[partition].load(position);
        let mut relief = -self.penalty_change(from, moved, -1.0);
        if takes_over {
            let (leadership, of_leader) = self.leadership(partition).filter(|_| position > 0)?;
            moved.sent += leadership.sent;
            relief += of_leader;
        }
        if relief <= GAIN_MIN || !layout.is_available(from) {
            return None;
        }
        let mut best: Option<(f64, usize)> = None;
        for &to in &self.targets {
            let harm = self.penalty_change(to, moved, 1.0);
            if best.is_none_or(|(least, _)| harm < least)
                && !planned.replicas.contains(&to)
                && layout.keeps_racks(partition, from, to)
                && (choice == Choice::HelpfulOnAnyDisk || layout.has_room(to, partition))
            {
                best = Some((harm, to));
                if harm == 0.0 {
                    break;
                }
            }
        }
        let (harm, to) = best?;
        let is_further_copy = planned.original.contains(&from) && !planned.original.contains(&to);
        let step = Step {
            position,
            to,
            takes_over,
            gain: relief - harm,
            bytes: if is_further_copy {
                planned.bytes as f64
            } else {
                0.0
            },
        };
        let is_harmless = harm == 0.0;
        let is_helpful = is_harmless || step.gain > COPY_YIELD_MIN * self.share(moved);
        (choice == Choice::Any || is_helpful).then_some(step)
    }

    /// The larger of the measures that count, as a multiple of the fair share.
    fn share(&self, load: Load) -> f64 {
        (load.written * self.scale.written).max(load.sent * self.scale.sent)
    }

    /// The square lets a broker far above the aim pass load to one that is just above it.
    fn penalty(&self, load: Load) -> f64 {
        let of_share = |share: f64| {
            let excess = (share - self.loads.aim).max(0.0);
            excess + excess * excess
        };
        of_share(load.written * self.scale.written) + of_share(load.sent * self.scale.sent)
    }

    /// If `load` is added to the broker, or taken from it with a `sign` of -1.
    fn penalty_change(&self, broker: usize, load: Load, sign: f64) -> f64 {
        let before = self.loads.brokers[broker];
        let after = Load {
            written: before.written + sign * load.written,
            sent: before.sent + sign * load.sent,
        };
        self.penalty(after) - self.penalty(before)
    }

    fn total_penalty(&self) -> f64 {
        let available = self.loads.layout.sources();
        available
            .map(|broker| self.penalty(self.loads.brokers[broker]))
            .sum()
    }
}
