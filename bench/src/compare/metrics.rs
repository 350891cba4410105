//! The metrics that are compared, and the statistics of repeated runs. Pure.

use crate::report::json::Report;

/// 97.5 % quantiles of Student's t, by degrees of freedom from 1.
const STUDENT: [f64; 30] = [
    12.71, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228, 2.201, 2.179, 2.160,
    2.145, 2.131, 2.120, 2.110, 2.101, 2.093, 2.086, 2.080, 2.074, 2.069, 2.064, 2.060, 2.056,
    2.052, 2.048, 2.045, 2.042,
];
const STUDENT_LIMIT: f64 = 1.96;

pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) more_is_better: bool,
    pub(crate) of: fn(&Report) -> Option<f64>,
}

impl std::fmt::Debug for Metric {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

const fn higher_is_better(
    name: &'static str,
    unit: &'static str,
    of: fn(&Report) -> Option<f64>,
) -> Metric {
    Metric {
        name,
        unit,
        more_is_better: true,
        of,
    }
}

const fn lower_is_better(
    name: &'static str,
    unit: &'static str,
    of: fn(&Report) -> Option<f64>,
) -> Metric {
    Metric {
        name,
        unit,
        more_is_better: false,
        of,
    }
}

pub(crate) const METRICS: [Metric; 14] = [
    higher_is_better("throughput", "records/s", |report| {
        Some(report.records_per_second)
    }),
    higher_is_better("bytes", "MB/s", |report| Some(report.mb_per_second)),
    higher_is_better("consumed", "MB/s", |report| {
        (report.consumed_mb_per_second > 0.0).then_some(report.consumed_mb_per_second)
    }),
    lower_is_better("p50", "ms", |report| ms(report, "response", "p50")),
    lower_is_better("p99", "ms", |report| ms(report, "response", "p99")),
    lower_is_better("p99.9", "ms", |report| ms(report, "response", "p99.9")),
    lower_is_better("max", "ms", |report| ms(report, "response", "max")),
    lower_is_better("service.p99", "ms", |report| ms(report, "service", "p99")),
    lower_is_better("e2e.p50", "ms", |report| ms(report, "end_to_end", "p50")),
    lower_is_better("e2e.p99", "ms", |report| ms(report, "end_to_end", "p99")),
    lower_is_better("cpu.records", "CPU s/M records", |report| {
        Some(report.broker.as_ref()?.cpu_seconds_per_million_records)
    }),
    lower_is_better("cpu.bytes", "CPU s/GB", |report| {
        Some(report.broker.as_ref()?.cpu_seconds_per_gb)
    }),
    lower_is_better("rss", "MiB", |report| {
        Some(report.broker.as_ref()?.rss_bytes as f64 / 1_048_576.0)
    }),
    lower_is_better("disk", "bytes/byte", |report| {
        Some(report.broker.as_ref()?.write_amplification)
    }),
];

fn ms(report: &Report, kind: &str, quantile: &str) -> Option<f64> {
    Some(report.latency(kind, quantile)? / 1000.0)
}

/// One metric over the runs of one side.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Sample {
    pub(crate) count: usize,
    pub(crate) median: f64,
    pub(crate) low: f64,
    pub(crate) high: f64,
    mean: f64,
    /// The sample variance.
    variance: f64,
}

/// The change of a side relative to the first side, as a fraction.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Change {
    pub(crate) fraction: f64,
    /// The 95 % confidence interval of the change, if the runs were repeated.
    pub(crate) interval: Option<(f64, f64)>,
}

impl Sample {
    pub(crate) fn new(values: impl Iterator<Item = f64>) -> Option<Self> {
        let mut values: Vec<f64> = values.collect();
        values.sort_unstable_by(f64::total_cmp);
        let (low, high) = (*values.first()?, *values.last()?);
        let count = values.len();
        let mean = values.iter().sum::<f64>() / count as f64;
        let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
        let middle = count / 2;
        let median = if count.is_multiple_of(2) {
            f64::midpoint(values[middle - 1], values[middle])
        } else {
            values[middle]
        };
        Some(Self {
            count,
            median,
            low,
            high,
            mean,
            variance: if count > 1 {
                squares / (count - 1) as f64
            } else {
                0.0
            },
        })
    }

    /// The change from `first` to this one; the interval is Welch's.
    pub(crate) fn change_from(&self, first: &Self) -> Option<Change> {
        if first.median == 0.0 {
            return None;
        }
        let fraction = self.median / first.median - 1.0;
        // The squared standard errors of the two means.
        let own = self.variance / self.count as f64;
        let other = first.variance / first.count as f64;
        let repeated = self.count > 1 && first.count > 1;
        let interval = repeated.then(|| {
            let freedom = if own + other > 0.0 {
                (own + other).powi(2)
                    / (own.powi(2) / (self.count - 1) as f64
                        + other.powi(2) / (first.count - 1) as f64)
            } else {
                f64::MAX
            };
            let half = student(freedom) * (own + other).sqrt();
            let difference = self.mean - first.mean;
            let fraction = |difference: f64| difference / first.mean;
            (fraction(difference - half), fraction(difference + half))
        });
        Some(Change { fraction, interval })
    }
}

fn student(freedom: f64) -> f64 {
    let index = usize::try_from(crate::workload::units::to_whole(freedom)).unwrap_or(usize::MAX);
    let known = index.checked_sub(1).and_then(|index| STUDENT.get(index));
    known.copied().unwrap_or(STUDENT_LIMIT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(values: &[f64]) -> Sample {
        Sample::new(values.iter().copied()).unwrap()
    }

    #[test]
    fn a_clear_change_is_distinguished_from_noise() {
        let first = sample(&[100.0, 101.0, 99.0, 100.0, 100.0]);
        let faster = sample(&[120.0, 121.0, 119.0, 120.0, 120.0]);
        let change = faster.change_from(&first).unwrap();
        let (low, high) = change.interval.unwrap();
        assert!((change.fraction - 0.2).abs() < 1e-9 && low > 0.18 && high < 0.22);
        let noisy = sample(&[70.0, 150.0, 90.0, 130.0, 100.0]);
        let (low, high) = noisy.change_from(&first).unwrap().interval.unwrap();
        assert!(low < 0.0 && high > 0.0);
    }

    #[test]
    fn one_run_has_a_change_but_no_interval() {
        let change = sample(&[50.0]).change_from(&sample(&[100.0])).unwrap();
        assert_eq!((change.fraction, change.interval), (-0.5, None));
        assert_eq!(sample(&[3.0, 1.0, 2.0, 10.0]).median, 2.5);
        assert!(Sample::new(std::iter::empty()).is_none());
        assert!(sample(&[1.0]).change_from(&sample(&[0.0])).is_none());
    }
}
