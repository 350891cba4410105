//! Balances the bytes per second that the brokers write and send. Pure and deterministic.
//!
//! Every replica writes what is produced. A leader also sends it to each follower and to the consumers. A change of the
//! preferred leader copies nothing, so replicas move only for what the leaders cannot even out: the writes, and the bytes
//! sent if the brokers that send least have no suitable replica.
//!
//! Measured rates vary, so a plan begins only above the tolerance, aims at half of it, and must be a clear improvement.
//! The rules for racks, disks, fixed partitions and brokers that are not open are those of [`crate::Goal::Balance`].

mod loads;
mod search;

use self::loads::Loads;
use self::search::{Means, Search};
use crate::{Broker, Move, Partition};

/// If no broker writes or sends this many bytes per second, there is nothing to balance.
pub const IDLE_RATE: f64 = 65_536.0;
/// Replicas are copied only for an excess above this part of the tolerance. The rest is a margin for the next measurement.
const COPYING_FROM: f64 = 0.75;
/// A plan must take this part of the tolerance off a broker's excess, or reach the aim.
const IMPROVEMENT_MIN: f64 = 0.4;
const PASSES_MAX: usize = 4;

/// The bytes per second of one partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rates {
    pub produced: f64,
    /// By consumers that follow the leader.
    pub fetched: f64,
    /// By consumers that read from the replica in their rack, whichever leads. With the id of its broker.
    pub fetched_locally: Vec<(i32, f64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    Written,
    Sent,
}

impl Measure {
    pub const ALL: [Self; 2] = [Self::Written, Self::Sent];
}

/// The bytes per second of one broker, if the preferred leaders lead.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Load {
    pub written: f64,
    pub sent: f64,
}

impl Load {
    pub fn of(self, measure: Measure) -> f64 {
        match measure {
            Measure::Written => self.written,
            Measure::Sent => self.sent,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BrokerLoad {
    pub id: i32,
    pub before: Load,
    pub after: Load,
}

/// A broker that stays above the tolerance.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Uneven {
    pub broker: i32,
    pub measure: Measure,
    pub times_mean: f64,
    pub hindrance: Hindrance,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// The partition with this index alone is more than a broker's share.
    HotPartition(usize),
    /// A replica could move if another disk had room for it.
    DiskLimit,
    /// Racks, fixed partitions, cordoned brokers, or too few partitions with traffic.
    Placement,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TrafficPlan {
    /// At most one for each partition, in their order.
    pub moves: Vec<Move>,
    /// The available brokers, in the order of their ids.
    pub brokers: Vec<BrokerLoad>,
    /// The busiest broker of each measure that stays uneven.
    pub uneven: Vec<Uneven>,
    /// Whether every broker is below [`IDLE_RATE`].
    pub is_idle: bool,
}

/// `rates` has an entry for each partition. `tolerance` is the fraction by which a broker may exceed the mean.
pub fn plan_by_traffic(
    brokers: &[Broker],
    partitions: &[Partition],
    rates: &[Rates],
    tolerance: f64,
) -> TrafficPlan {
    let mut loads = Loads::new(brokers, partitions, rates, tolerance);
    let before = loads.of_brokers();
    // Whatever the next run would find, this one does.
    for _ in 0..PASSES_MAX {
        let mark = loads.mark();
        let exceeds = |measure| loads.peak(measure) > 1.0 + tolerance;
        if Measure::ALL.into_iter().any(exceeds) {
            balance(&mut loads, tolerance);
        }
        if loads.mark() == mark {
            break;
        }
    }
    let describe = |((id, before), (_, after))| BrokerLoad { id, before, after };
    let both = before.into_iter().zip(loads.of_brokers());
    let uneven = Measure::ALL.map(|measure| uneven(&mut loads, measure, tolerance));
    TrafficPlan {
        moves: loads.layout.moves(),
        brokers: both.map(describe).collect(),
        uneven: uneven.into_iter().flatten().collect(),
        is_idle: Measure::ALL.into_iter().all(|it| loads.is_idle(it)),
    }
}

/// The leaders have no effect on the writes, so those are planned first, and the leaders then choose among the new replicas.
fn balance(loads: &mut Loads, tolerance: f64) {
    let copying_from = 1.0 + COPYING_FROM * tolerance;
    if_worthwhile(loads, tolerance, 1.0 + tolerance, |loads| {
        if loads.peak(Measure::Written) > copying_from {
            let mark = loads.mark();
            let before = loads.ranked(Measure::Written);
            Search::new(loads, Means::CopiesForWrites).run();
            let after = loads.ranked(Measure::Written);
            if !has_improved(&before, &after, tolerance, copying_from) {
                loads.roll_back(mark);
            }
        }
        Search::new(loads, Means::Leaders).run();
        if loads.peak(Measure::Sent) > copying_from {
            if_worthwhile(loads, tolerance, copying_from, |loads| {
                Search::new(loads, Means::LeadersAndCopies).run();
            });
        }
    });
}

/// Undoes a change unless it relieves a broker above `threshold`, and makes the busiest of neither measure a new problem.
fn if_worthwhile(
    loads: &mut Loads,
    tolerance: f64,
    threshold: f64,
    change: impl FnOnce(&mut Loads),
) {
    let mark = loads.mark();
    let before = Measure::ALL.map(|measure| loads.ranked(measure));
    let peaks_allowed = Measure::ALL.map(|measure| loads.peak(measure).max(1.0 + tolerance));
    change(loads);
    let mut is_better = false;
    let mut is_worse = false;
    for ((measure, before), allowed) in Measure::ALL.into_iter().zip(before).zip(peaks_allowed) {
        is_better |= has_improved(&before, &loads.ranked(measure), tolerance, threshold);
        is_worse |= loads.peak(measure) > allowed + IMPROVEMENT_MIN * tolerance;
    }
    if is_worse || !is_better {
        loads.roll_back(mark);
    }
}

/// Compares by rank, because nothing is gained if two brokers exchange their loads.
fn has_improved(before: &[f64], after: &[f64], tolerance: f64, threshold: f64) -> bool {
    let aim = 1.0 + tolerance / 2.0;
    before.iter().zip(after).any(|(&before, &after)| {
        before > threshold && after <= aim.max(before - IMPROVEMENT_MIN * tolerance)
    })
}

fn uneven(loads: &mut Loads, measure: Measure, tolerance: f64) -> Option<Uneven> {
    let brokers = loads.of_brokers().into_iter();
    let rates = brokers.map(|(id, load)| (id, load.of(measure)));
    let (broker, rate) = rates.max_by(|one, other| one.1.total_cmp(&other.1))?;
    let times_mean = rate / loads.mean.of(measure);
    if loads.is_idle(measure) || times_mean <= 1.0 + tolerance {
        return None;
    }
    let (hottest, hottest_rate) = loads.hottest(measure)?;
    let is_unavoidable = loads.peak(measure) <= 1.0 + tolerance;
    let hindrance = if !is_unavoidable && Search::new(loads, Means::LeadersAndCopies).lacks_room() {
        Hindrance::DiskLimit
    } else if hottest_rate > loads.mean.of(measure) {
        Hindrance::HotPartition(hottest)
    } else {
        Hindrance::Placement
    };
    Some(Uneven {
        broker,
        measure,
        times_mean,
        hindrance,
    })
}
