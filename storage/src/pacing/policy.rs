//! Finds out whether a disk is short of bandwidth or of operations, and how much it has. Pure.
//!
//! An append that goes directly to its segment saves bytes and costs an operation. While the disk is saturated, the share
//! of such appends changes in every window, and bandwidth is the scarce resource if its rate then stays level. So the share
//! settles where both are used up, or at either end of its range, and follows a limit that changes.
//!
//! Commits are paced a little above the rate that the disk has reached. The backlog then waits in the shards, where it
//! makes writes larger, and the disk still shows whether it can do more.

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
/// How long the share stays at 1 before a lower one is tried.
const WINDOWS_AT_TOP: u32 = 12;
/// Smaller writes are mostly padding, so it is their number that has to fall.
const WRITE_BYTES_MIN: f64 = 8192.0;
/// A window whose operations for each byte have changed by less than this part shows nothing.
const MIXTURE_CHANGE_MIN: f64 = 0.05;
/// Operations are scarce if 1 % more of them for each byte cost more than this many percent of the bytes. Direct writes
/// save about as much, and more when they are most of the operations.
const BYTES_LOSS_MAX: f64 = 0.15;
const BYTES_LOSS_BY_SHARE: f64 = 0.55;
/// A pause of the disk must not outweigh the following windows.
const VOTE_MAX: f64 = 0.1;
/// The weight of earlier windows in the choice of the scarce resource.
const EVIDENCE_KEPT: f64 = 0.4;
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
    /// The part of the time during which a slow write was in flight.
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
    /// Positive if more operations have cost few bytes.
    evidence: f64,
    limit: Option<Limit>,
    headroom: f64,
    share: f64,
    last_step: f64,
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

    /// The rate of a resource at which commits are paced.
    pub(super) fn pace(&self, resource: Resource) -> Option<f64> {
        let rates = self.limit.filter(|_| self.headroom < HEADROOM_MAX)?.rates;
        let is_paced = resource == Resource::Operations || !rates.has_small_writes();
        is_paced.then(|| rates.of(resource) * self.headroom)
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
        self.weigh(before, rates);
        let resource = if self.evidence < 0.0 || rates.has_small_writes() {
            Resource::Operations
        } else {
            Resource::Bandwidth
        };
        let rates = Rates {
            bytes: self.median(Resource::Bandwidth),
            operations: self.median(Resource::Operations),
        };
        self.limit = Some(Limit { resource, rates });
        self.step_share(resource);
    }

    /// Compares the change of the bytes with the change of the operations for each byte. Noise that affects both alike
    /// cancels out over several windows.
    fn weigh(&mut self, before: Rates, rates: Rates) {
        let change = |resource| rates.of(resource).ln_1p() - before.of(resource).ln_1p();
        let bytes = change(Resource::Bandwidth);
        let mixture = change(Resource::Operations) - bytes;
        // Checkpoints change the mixture too, and their syncs would make operations look scarce.
        let follows_share = mixture * self.last_step > 0.0;
        if follows_share && mixture.abs() >= MIXTURE_CHANGE_MIN {
            let vote = bytes * mixture.signum()
                + (BYTES_LOSS_MAX + BYTES_LOSS_BY_SHARE * self.share) * mixture.abs();
            self.evidence = EVIDENCE_KEPT * self.evidence + vote.clamp(-VOTE_MAX, VOTE_MAX);
        }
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
    fn step_share(&mut self, scarce: Resource) {
        self.windows_at_top = if self.share < 1.0 {
            0
        } else {
            self.windows_at_top + 1
        };
        let step = self.step();
        let falls = scarce == Resource::Operations || self.windows_at_top > WINDOWS_AT_TOP;
        if falls && self.share <= 0.0 {
            self.evidence = 0.0;
        }
        self.change_share(if falls { -step } else { step });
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
        let before = self.share;
        self.share = (before + step).clamp(0.0, 1.0);
        self.last_step = self.share - before;
    }
}
