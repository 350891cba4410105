//! Finds out whether a disk is short of bandwidth or of operations, and how much it has. Pure.
//!
//! An append that goes directly to its segment saves bytes and costs an operation. While the disk is saturated, the share
//! of such appends moves away from the resource that is nearer to the highest rate that the disk has reached. If both are
//! equally near, it rises, except that a lower one is tried now and then. So it settles where both are used up, or at
//! either end of its range. A pause, or another replica that is slower, lowers both rates alike and does not mislead it.
//!
//! If small writes use up the operations, commits are paced a little above the rate that the disk has reached. The
//! backlog then waits in the shards, where it makes writes larger, and the disk still shows whether it can do more.

use std::collections::VecDeque;

/// A disk is saturated if writes are slow, or wait for their pace, during this part of a window.
const SATURATED_FROM: f64 = 0.3;
/// With slow writes during less of a window, the disk could have done more.
const AT_LIMIT_FROM: f64 = 0.02;
/// A disk that does less has paused or is nearly idle, which says nothing about its limit.
const RATES_MIN: Rates = Rates {
    bytes: 2e6,
    operations: 100.0,
};
/// The limit is the median rate of this many consecutive saturated windows.
const WINDOWS_KEPT: usize = 4;
/// Commits are paced at this multiple of the limit.
const HEADROOM: f64 = 1.08;
/// The headroom is raised to this power in every window that is not saturated: slowly at first, then fast.
const HEADROOM_GROWTH: f64 = 1.4;
/// Beyond this, commits are not paced.
const HEADROOM_MAX: f64 = 3.0;
/// From a share of 0. The step grows with the share, to three times this.
const SHARE_STEP: f64 = 0.03;
/// After this many steps in one direction, the next ones are twice as large.
const STEPS_BEFORE_FAST: u32 = 4;
/// How long the share stays at 1 before a lower one is tried.
const WINDOWS_AT_TOP: u32 = 12;
/// Smaller writes are mostly padding, so it is their number that has to fall.
const WRITE_BYTES_MIN: f64 = 8192.0;
/// With larger writes the limit of bytes in flight makes commits rare enough.
const PACED_WRITE_BYTES_MAX: f64 = 32768.0;
/// A resource is the scarce one if its utilization is this multiple of the other's. For operations it is higher, because
/// direct writes make up for about that much of the bandwidth.
const OPERATIONS_SCARCE_FROM: f64 = 1.1;
const BANDWIDTH_SCARCE_FROM: f64 = 1.03;
/// The disk has become slower if no rate has reached this part of its peak in the kept windows.
const PEAK_KEPT_FROM: f64 = 0.85;
/// The share of direct writes rises while more of the bandwidth is in use, so that bursts have room.
const UTILIZATION_HIGH: f64 = 0.75;
/// Below this, writing everything twice would fit. The journal is faster and takes less CPU time.
const UTILIZATION_LOW: f64 = 0.35;
/// A disk that does this much without being saturated has a higher limit now.
const UTILIZATION_DISPROVING: f64 = 1.5;

/// What a disk can be short of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    Bandwidth,
    Operations,
}

/// Completed writes per second.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Rates {
    pub(super) bytes: f64,
    pub(super) operations: f64,
}

impl Rates {
    fn has_small_writes(self) -> bool {
        self.bytes < WRITE_BYTES_MIN * self.operations
    }

    /// The utilization of the resource that is nearer to its peak.
    fn utilization(self, peak: Self) -> f64 {
        (self.bytes / peak.bytes).max(self.operations / peak.operations)
    }

    pub(super) fn of(self, resource: Resource) -> f64 {
        match resource {
            Resource::Bandwidth => self.bytes,
            Resource::Operations => self.operations,
        }
    }
}

/// What all shards have seen of a disk since the last window.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Window {
    pub(super) rates: Rates,
    /// The part of the time during which a write was slow, or waited long for its turn.
    pub(super) slow: f64,
    /// The part of the time during which a commit waited for its pace.
    pub(super) paced: f64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Limit {
    pub(super) resource: Resource,
    /// What the disk did when it was saturated.
    pub(super) rates: Rates,
}

#[derive(Debug, Default)]
pub(super) struct Policy {
    /// The latest windows, if they were saturated.
    saturated: VecDeque<Rates>,
    /// The highest rates of the saturated disk.
    peak: Rates,
    limit: Option<Limit>,
    headroom: f64,
    share: f64,
    /// The share falls until bandwidth is the scarce resource.
    tries_lower_share: bool,
    /// The number of consecutive steps up, or of those down if it is negative.
    steps: i32,
    windows_at_top: u32,
}

impl Policy {
    pub(super) fn limit(&self) -> Option<Limit> {
        self.limit
    }

    /// What the disk lacked in the last window, if it was saturated.
    pub(super) fn shortage(&self) -> Option<Resource> {
        let limit = self.limit.filter(|_| !self.saturated.is_empty());
        limit.map(|limit| limit.resource)
    }

    /// Whether the disk has been saturated in the last seconds.
    pub(super) fn was_saturated(&self) -> bool {
        self.limit.is_some() && self.headroom < HEADROOM_MAX
    }

    /// The operations per second at which commits are paced.
    pub(super) fn pace(&self) -> Option<f64> {
        let limit = self.limit.filter(|_| self.was_saturated())?;
        let Limit { resource, rates } = limit;
        let is_paced = resource == Resource::Operations
            && rates.bytes < PACED_WRITE_BYTES_MAX * rates.operations;
        is_paced.then_some(rates.operations * self.headroom)
    }

    /// The share of the appends of medium size that are written directly to their segments.
    pub(super) fn direct_share(&self) -> f64 {
        self.share
    }

    pub(super) fn update(&mut self, window: Window) {
        let Window { rates, slow, paced } = window;
        let is_at_limit = slow >= AT_LIMIT_FROM;
        let is_busy = rates.bytes >= RATES_MIN.bytes || rates.operations >= RATES_MIN.operations;
        if is_at_limit && is_busy && slow.max(paced) >= SATURATED_FROM {
            self.on_saturated(rates, paced >= SATURATED_FROM);
        } else {
            self.saturated.clear();
            self.headroom = self.headroom.powf(HEADROOM_GROWTH).min(HEADROOM_MAX);
            self.on_unsaturated(rates);
        }
    }

    fn on_saturated(&mut self, rates: Rates, is_paced: bool) {
        let before = self.saturated.back().copied();
        if before.is_some() || is_paced {
            self.headroom = HEADROOM;
        }
        if self.saturated.len() == WINDOWS_KEPT {
            self.saturated.pop_front();
        }
        self.saturated.push_back(rates);
        // One window alone may be a pause of the disk.
        let Some(before) = before else { return };
        let scarce = self.scarce_resource(rates);
        self.update_peak(before, rates);
        let known = self.limit.map(|limit| limit.resource);
        self.limit = Some(Limit {
            resource: scarce.or(known).unwrap_or(Resource::Bandwidth),
            rates: Rates {
                bytes: self.median(Resource::Bandwidth),
                operations: self.median(Resource::Operations),
            },
        });
        self.step_share(scarce);
    }

    /// A peak must last for two windows, because a burst or a late completion raises one.
    fn update_peak(&mut self, before: Rates, rates: Rates) {
        let peak = &mut self.peak;
        peak.bytes = peak.bytes.max(rates.bytes.min(before.bytes));
        peak.operations = peak.operations.max(rates.operations.min(before.operations));
        let utilizations = self.saturated.iter().map(|rates| rates.utilization(*peak));
        let highest = utilizations.fold(0.0, f64::max);
        if self.saturated.len() == WINDOWS_KEPT && highest < PEAK_KEPT_FROM {
            peak.bytes *= highest;
            peak.operations *= highest;
            self.tries_lower_share = true;
        }
    }

    /// Operations are scarce if fewer of them have carried more bytes than ever, or if the bytes have fallen while the
    /// operations stay at their peak. Returns `None` if both are about equally near to their peaks.
    fn scarce_resource(&self, rates: Rates) -> Option<Resource> {
        let bytes = rates.bytes / self.peak.bytes;
        let operations = rates.operations / self.peak.operations;
        let has_gained_bytes =
            self.steps < 0 && bytes > BANDWIDTH_SCARCE_FROM * operations.max(1.0);
        let has_new_operations = operations > OPERATIONS_SCARCE_FROM;
        let has_lost_bytes =
            !has_new_operations && operations.min(1.0) > OPERATIONS_SCARCE_FROM * bytes;
        if rates.has_small_writes() || has_gained_bytes || has_lost_bytes {
            return Some(Resource::Operations);
        }
        (bytes.min(1.0) > BANDWIDTH_SCARCE_FROM * operations).then_some(Resource::Bandwidth)
    }

    fn median(&self, resource: Resource) -> f64 {
        let mut reached: Vec<f64> = self
            .saturated
            .iter()
            .map(|rates| rates.of(resource))
            .collect();
        reached.sort_by(f64::total_cmp);
        reached[reached.len() / 2].max(RATES_MIN.of(resource))
    }

    /// The share does not stay at either end of its range, or a changed limit would go unnoticed.
    fn step_share(&mut self, scarce: Option<Resource>) {
        self.windows_at_top = if self.share < 1.0 {
            0
        } else {
            self.windows_at_top + 1
        };
        if scarce == Some(Resource::Bandwidth) || self.share <= 0.0 {
            self.tries_lower_share = false;
        }
        self.tries_lower_share |= self.windows_at_top > WINDOWS_AT_TOP;
        let falls = self.tries_lower_share || scarce == Some(Resource::Operations);
        self.steps = if falls {
            self.steps.min(0).saturating_sub(1)
        } else {
            self.steps.max(0).saturating_add(1)
        };
        let is_fast = self.steps.unsigned_abs() > STEPS_BEFORE_FAST;
        let steps = self.steps.signum() * if is_fast { 2 } else { 1 };
        self.change_share(f64::from(steps) * self.step());
    }

    fn on_unsaturated(&mut self, rates: Rates) {
        let Some(limit) = self.limit else {
            return self.change_share(-SHARE_STEP);
        };
        let utilization = rates.of(limit.resource) / limit.rates.of(limit.resource);
        if utilization > UTILIZATION_DISPROVING {
            self.limit = None;
        } else if utilization < UTILIZATION_LOW {
            self.change_share(-SHARE_STEP);
        } else if utilization > UTILIZATION_HIGH && limit.resource == Resource::Bandwidth {
            self.change_share(self.step());
        }
    }

    fn step(&self) -> f64 {
        SHARE_STEP * (1.0 + 2.0 * self.share)
    }

    fn change_share(&mut self, step: f64) {
        self.share = (self.share + step).clamp(0.0, 1.0);
    }
}
