//! Estimates how well the batches of a topic compress, by the rules of the Java producer. Pure.

use std::cell::Cell;

/// After a batch, the estimate falls by at most the first step, or rises by at least the second.
const STEP_DOWN: f64 = 0.005;
const STEP_UP: f64 = 0.05;
/// The safety margin on an estimated size.
const MARGIN: f64 = 1.05;

/// The compressed size of records as a fraction of their uncompressed size.
#[derive(Debug)]
pub(crate) struct CompressionRatio(Cell<f64>);

impl Default for CompressionRatio {
    fn default() -> Self {
        Self(Cell::new(1.0))
    }
}

impl CompressionRatio {
    /// The bytes to expect for each uncompressed byte, including the margin.
    pub(crate) fn expected(&self) -> f64 {
        self.0.get() * MARGIN
    }

    pub(crate) fn observe(&self, ratio: f64) {
        let estimate = self.0.get();
        let step = if ratio > estimate {
            STEP_UP
        } else {
            -STEP_DOWN
        };
        self.0.set(ratio.max(estimate + step));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_falls_slowly_and_rises_quickly() {
        let ratio = CompressionRatio::default();
        let after = |observed: f64, batches: usize| {
            (0..batches).for_each(|_| ratio.observe(observed));
            format!("{:.3}", ratio.expected() / MARGIN)
        };
        assert_eq!(after(0.3, 10), "0.950");
        assert_eq!(after(0.3, 200), "0.300");
        assert_eq!(after(0.31, 1), "0.350");
        assert_eq!(after(0.9, 1), "0.900");
    }
}
