//! Chooses the rates of a search: it brackets the limit, bisects, and then confirms the result. Pure.

/// The bisection ends when the bracket is this close.
const CLOSE: f64 = 1.06;
const STEPS_MAX: u32 = 24;
/// The default and the largest factor between two rates.
pub(crate) const FACTOR: f64 = 2.0;
/// A smaller first factor is raised to this power at each step, in case the limit is far away.
const FACTOR_GROWTH: f64 = 1.5;
/// The last one has less than a tenth of the first rate.
const CONFIRMATIONS_MAX: usize = 9;

/// The bracketing and the bisection.
#[derive(Debug)]
pub(super) struct Search {
    next: f64,
    factor: f64,
    met: Option<f64>,
    missed: Option<f64>,
    steps: u32,
}

impl Search {
    pub(super) fn new(from: f64, factor: f64) -> Self {
        Self {
            next: from,
            factor,
            met: None,
            missed: None,
            steps: 0,
        }
    }

    /// The rate to try; `None` when the bracket is closed.
    pub(super) fn next(&self) -> Option<f64> {
        let closed = match (self.met, self.missed) {
            (Some(met), Some(missed)) => missed / met < CLOSE,
            (None, Some(missed)) => missed < 1.0,
            (_, None) => false,
        };
        (!closed && self.steps < STEPS_MAX).then_some(self.next)
    }

    pub(super) fn record_result(&mut self, met: bool) {
        self.steps += 1;
        if met {
            self.met = Some(self.met.map_or(self.next, |rate| rate.max(self.next)));
        } else {
            self.missed = Some(self.missed.map_or(self.next, |rate| rate.min(self.next)));
        }
        self.next = match (self.met, self.missed) {
            (Some(met), None) => met * self.factor,
            (None, Some(missed)) => missed / self.factor,
            // The geometric mean.
            (Some(met), Some(missed)) => (met * missed).sqrt(),
            (None, None) => self.next,
        };
        self.factor = grown(self.factor);
    }

    /// The rates to hold for longer, until one meets the SLO. A short step can miss pauses and a slowly growing backlog.
    pub(super) fn confirmations(&self) -> impl Iterator<Item = f64> {
        let first = self.met.map(|rate| (rate, CLOSE));
        let lower = |&(rate, factor): &(f64, f64)| Some((rate / factor, grown(factor)));
        let rates = std::iter::successors(first, lower).map(|(rate, _)| rate);
        rates.take(CONFIRMATIONS_MAX)
    }
}

fn grown(factor: f64) -> f64 {
    factor.powf(FACTOR_GROWTH).min(FACTOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(from: f64, factor: f64, limit: f64) -> Search {
        let mut search = Search::new(from, factor);
        while let Some(rate) = search.next() {
            search.record_result(rate <= limit);
        }
        search
    }

    #[test]
    fn the_limit_is_found_from_below_and_from_above() {
        for (from, limit) in [(1000.0, 123_456.0), (1e6, 7_000.0), (500.0, 500.0)] {
            for factor in [FACTOR, 1.1] {
                let search = find(from, factor, limit);
                let found = search.met.unwrap();
                assert!(found <= limit && found * CLOSE > limit, "{search:?}");
                assert!(search.steps < STEPS_MAX, "{search:?}");
            }
        }
    }

    #[test]
    fn a_broker_that_never_meets_it_ends_the_search() {
        for factor in [FACTOR, 1.1] {
            assert_eq!(find(1000.0, factor, 0.0).confirmations().next(), None);
        }
    }

    #[test]
    fn confirmations_begin_at_the_result_and_fall_in_growing_steps() {
        let rates: Vec<_> = find(100.0, FACTOR, 100.0)
            .confirmations()
            .map(f64::round)
            .collect();
        assert_eq!(
            rates,
            [100.0, 94.0, 86.0, 76.0, 62.0, 46.0, 30.0, 15.0, 8.0]
        );
    }
}
