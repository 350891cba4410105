//! Chooses the rates of a search: it brackets the limit, bisects, and then confirms the result. Pure.

/// The bisection ends when the bracket is this close.
const CLOSE: f64 = 1.06;
const STEPS_MAX: u32 = 24;
/// The default and the largest factor between two rates.
pub(crate) const FACTOR: f64 = 2.0;
/// A smaller first factor is raised to this power at each step, in case the limit is far away.
const FACTOR_GROWTH: f64 = 1.5;
/// These steps are long. If all of them miss the SLO, the last has less than a tenth of the first rate.
const CONFIRMATIONS_MAX: u32 = 10;
/// It is below `CLOSE`, so that no third step is needed if the second meets the SLO.
const CONFIRMATION_FACTOR: f64 = 1.059;

/// The bracketing and the bisection.
#[derive(Debug)]
pub(super) struct Search {
    next: f64,
    factor: f64,
    met: Option<f64>,
    missed: Option<f64>,
    steps_left: u32,
    /// How many misses in a row make a rate the upper bound.
    attempts: u32,
    misses: u32,
}

impl Search {
    pub(super) fn new(from: f64, factor: f64) -> Self {
        Self {
            next: from,
            factor,
            met: None,
            missed: None,
            steps_left: STEPS_MAX,
            attempts: 1,
            misses: 0,
        }
    }

    /// Tries a rate again after a miss. Otherwise one pause, or the first writes to a new topic, would cap the result.
    /// Use it only before a confirmation, which corrects a rate that has passed by chance.
    pub(super) fn with_retries(self) -> Self {
        Self {
            attempts: 2,
            ..self
        }
    }

    /// The rate to try; `None` when the bracket is closed.
    pub(super) fn next(&self) -> Option<f64> {
        let closed = match (self.met, self.missed) {
            (Some(met), Some(missed)) => missed / met < CLOSE,
            (None, Some(missed)) => missed < 1.0,
            (_, None) => false,
        };
        (!closed && self.steps_left > 0).then_some(self.next)
    }

    pub(super) fn record_result(&mut self, met: bool) {
        self.misses += u32::from(!met);
        if !met && self.misses < self.attempts {
            return;
        }
        self.misses = 0;
        self.steps_left -= 1;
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
        self.factor = self.factor.powf(FACTOR_GROWTH).min(FACTOR);
    }

    /// The search for the longer steps, which begins at this result and never exceeds it. A short step can miss pauses
    /// and a slowly growing backlog.
    pub(super) fn confirmation(&self) -> Option<Self> {
        self.met.map(|rate| Self {
            missed: Some(rate),
            steps_left: CONFIRMATIONS_MAX,
            ..Self::new(rate, CONFIRMATION_FACTOR)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(from: f64, factor: f64, limit: f64) -> Search {
        let mut search = Search::new(from, factor);
        rates_of(&mut search, limit);
        search
    }

    fn rates_of(search: &mut Search, limit: f64) -> Vec<f64> {
        let mut rates = Vec::new();
        while let Some(rate) = search.next() {
            search.record_result(rate <= limit);
            rates.push(rate.round());
        }
        rates
    }

    #[test]
    fn the_limit_is_found_from_below_and_from_above() {
        for (from, limit) in [(1000.0, 123_456.0), (1e6, 7_000.0), (500.0, 500.0)] {
            for factor in [FACTOR, 1.1] {
                let search = find(from, factor, limit);
                let found = search.met.unwrap();
                assert!(found <= limit && found * CLOSE > limit, "{search:?}");
                assert!(search.steps_left > 0, "{search:?}");
            }
        }
    }

    #[test]
    fn with_retries_only_a_second_miss_is_an_upper_bound() {
        let mut search = Search::new(100.0, FACTOR).with_retries();
        search.record_result(false);
        assert_eq!(
            rates_of(&mut search, 140.0),
            [100.0, 200.0, 200.0, 141.0, 141.0, 119.0, 130.0, 135.0]
        );
        let mut confirmation = search.confirmation().unwrap();
        assert_eq!(rates_of(&mut confirmation, 130.0), [135.0, 128.0]);
    }

    #[test]
    fn a_broker_that_never_meets_it_ends_the_search() {
        for factor in [FACTOR, 1.1] {
            assert!(find(1000.0, factor, 0.0).confirmation().is_none());
        }
    }

    #[test]
    fn confirmations_fall_from_the_result_in_growing_steps_and_then_bisect() {
        let rates = |limit| {
            rates_of(
                &mut find(100.0, FACTOR, 100.0).confirmation().unwrap(),
                limit,
            )
        };
        assert_eq!(rates(200.0), [100.0]);
        assert_eq!(rates(95.0), [100.0, 94.0]);
        assert_eq!(rates(75.0), [100.0, 94.0, 87.0, 76.0, 63.0, 69.0, 73.0]);
        assert_eq!(rates(0.0).len(), CONFIRMATIONS_MAX as usize);
    }
}
