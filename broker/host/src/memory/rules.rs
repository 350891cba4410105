//! The memory pressure, and the memory that is left for the tails. Pure.
//!
//! The caches shrink first, then clients get less, and last of all new state is refused. State may fill only half of
//! the limit: the rest is for requests, replication and the replay after a restart.

/// The thresholds are in sixteenths of the limit.
const PARTS: u64 = 16;
/// The caches may fill resident memory up to this.
const CACHED_PARTS: u64 = 14;
/// Resident memory without the caches at which the pressure is high.
const UNCACHED_PARTS: u64 = 12;
/// The heap at which the pressure is high, and critical if that lasts.
const HEAP_PARTS: u64 = 8;
/// The heap at which the pressure is critical immediately.
const HEAP_PARTS_MAX: u64 = 10;
/// A shortage that lasts for this many samples is not a burst of requests.
const LASTING_SAMPLES: u32 = 10;
/// A tail can always grow by its equal share divided by this.
const GROWTH_DIVISOR: u64 = 4;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// The caches get the memory that is free.
    #[default]
    None,
    /// The caches are at their minimum, and clients get smaller responses.
    High,
    /// New state is refused, too.
    Critical,
}

/// The memory of the process, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// All that is resident, except for mapped files.
    pub resident: u64,
    pub heap: u64,
    /// Includes `unwritten`.
    pub tail: u64,
    pub unwritten: u64,
    /// Extents that are in use outside the tails.
    pub buffers: u64,
    /// Extents that are kept for reuse.
    pub idle: u64,
}

impl Usage {
    /// Stacks, rings, libraries, and the free memory of the allocators.
    pub fn other(&self) -> u64 {
        self.uncached().saturating_sub(self.heap + self.buffers)
    }

    fn cached(&self) -> u64 {
        self.tail + self.idle
    }

    fn uncached(&self) -> u64 {
        self.resident.saturating_sub(self.cached())
    }
}

/// The settings, in bytes and for all shards together.
#[derive(Debug, Clone, Copy)]
pub struct Budgets {
    pub limit: u64,
    pub tail_max: u64,
    pub idle_max: u64,
}

#[derive(Debug)]
pub(super) struct Rules {
    budgets: Budgets,
    pressure: Pressure,
    short_samples: u32,
}

impl Rules {
    pub(super) fn new(budgets: Budgets) -> Self {
        Self {
            budgets,
            pressure: Pressure::None,
            short_samples: 0,
        }
    }

    /// Returns the pressure after this sample. A level ends one part below the threshold at which it began.
    pub(super) fn sample(&mut self, usage: &Usage) -> Pressure {
        let reaches = |level, uncached_parts: u64| {
            let margin = u64::from(self.pressure >= level);
            usage.heap >= self.bytes(HEAP_PARTS - margin)
                || usage.uncached() >= self.bytes(uncached_parts - margin)
        };
        // The caches do not shrink below a configured size.
        let is_high =
            reaches(Pressure::High, UNCACHED_PARTS) || usage.resident > self.budgets.limit;
        self.short_samples = if usage.heap >= self.bytes(HEAP_PARTS_MAX) {
            LASTING_SAMPLES
        } else if reaches(Pressure::Critical, PARTS) {
            self.short_samples.saturating_add(1)
        } else {
            0
        };
        self.pressure = if self.short_samples >= LASTING_SAMPLES {
            Pressure::Critical
        } else if is_high {
            Pressure::High
        } else {
            Pressure::None
        };
        self.pressure
    }

    /// What all tails may hold. `spare` is what the machine or cgroup has left, and negative if it is short.
    pub(super) fn tail_bytes(&self, usage: &Usage, spare: i64) -> u64 {
        if self.pressure > Pressure::None {
            return 0;
        }
        let within_limit = self.bytes(CACHED_PARTS).saturating_sub(usage.uncached());
        let within_system = usage.cached().saturating_add_signed(spare);
        let for_caches = within_limit.min(within_system);
        let for_tails = for_caches.saturating_sub(self.budgets.idle_max);
        for_tails.min(self.budgets.tail_max)
    }

    /// Whether the allocators should return their free memory to the system.
    pub(super) fn should_release(&self, usage: &Usage, spare: i64) -> bool {
        self.pressure > Pressure::None || spare < 0 || usage.resident > self.bytes(UNCACHED_PARTS)
    }

    fn bytes(&self, parts: u64) -> u64 {
        self.budgets.limit / PARTS * parts
    }
}

/// Divides `total` among tails that now hold `held`. Each can grow to an equal share, and beyond it into what the
/// others do not use.
pub fn shares(total: u64, held: &[u64]) -> Vec<u64> {
    let count = held.len().max(1) as u64;
    let growth = total / count / GROWTH_DIVISOR;
    let mut smallest_first: Vec<_> = (0..held.len()).collect();
    smallest_first.sort_by_key(|index| held[*index]);
    let (mut shares, mut left) = (vec![0; held.len()], total);
    for (index, remaining) in smallest_first.into_iter().zip((1..=count).rev()) {
        shares[index] = (held[index] + growth).min(left / remaining);
        left -= shares[index];
    }
    shares.iter().map(|share| share + left / count).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules() -> Rules {
        Rules::new(Budgets {
            limit: 1600,
            tail_max: 400,
            idle_max: 100,
        })
    }

    fn usage(heap: u64, buffers: u64) -> Usage {
        Usage {
            resident: heap + buffers + 400,
            heap,
            buffers,
            tail: 400,
            ..Usage::default()
        }
    }

    #[test]
    fn the_tails_shrink_before_the_pressure_rises() {
        let mut rules = rules();
        for (buffers, pressure, tails) in [
            (0, Pressure::None, 400),
            (1000, Pressure::None, 200),
            (1100, Pressure::High, 0),
            (1000, Pressure::High, 0),
            (900, Pressure::None, 300),
        ] {
            let usage = usage(100, buffers);
            assert_eq!(rules.sample(&usage), pressure, "{buffers}");
            assert_eq!(rules.tail_bytes(&usage, i64::MAX), tails, "{buffers}");
        }
    }

    #[test]
    fn a_configured_tail_beyond_the_limit_is_reported() {
        let usage = Usage {
            resident: 2100,
            tail: 2000,
            ..Usage::default()
        };
        assert_eq!(rules().sample(&usage), Pressure::High);
    }

    #[test]
    fn the_tails_shrink_for_other_processes() {
        let tails = [500, 0, -200, -5000].map(|spare| rules().tail_bytes(&usage(100, 0), spare));
        assert_eq!(tails, [400, 300, 100, 0]);
    }

    #[test]
    fn only_a_lasting_or_severe_shortage_is_critical() {
        let mut rules = rules();
        for _ in 1..LASTING_SAMPLES {
            assert_eq!(rules.sample(&usage(800, 0)), Pressure::High);
        }
        assert_eq!(rules.sample(&usage(800, 0)), Pressure::Critical);
        assert_eq!(rules.sample(&usage(700, 0)), Pressure::Critical);
        assert_eq!(rules.sample(&usage(699, 0)), Pressure::None);
        assert_eq!(rules.sample(&usage(1000, 0)), Pressure::Critical);
    }

    #[test]
    fn a_busy_tail_borrows_until_the_others_need_their_share() {
        assert_eq!(shares(800, &[0, 0]), [400, 400]);
        assert_eq!(shares(800, &[700, 0]), [700, 100]);
        assert_eq!(shares(800, &[700, 100]), [600, 200]);
        assert_eq!(shares(800, &[500, 300]), [400, 400]);
        assert_eq!(shares(0, &[500, 300]), [0, 0]);
    }
}
