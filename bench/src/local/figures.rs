//! Computes and formats the figures of local runs. Pure.

use anyhow::{Result, bail};

use crate::run::outcome::Outcome;
use crate::workload::Workload;
use crate::workload::units::to_whole;

pub(super) const GIB: u64 = 1 << 30;
/// Half a second. CPU time is counted in ticks of 10 ms, so less cannot be measured.
const MEASURED_MINUTES_MIN: f64 = 0.5 / 60.0;

/// The workload with a fraction of its time and its records.
pub(super) fn shortened(workload: &Workload, fraction: f64) -> Workload {
    let minutes = workload.test_duration_minutes;
    let records = |records: u64| to_whole(records as f64 * fraction).max(1);
    Workload {
        test_duration_minutes: (minutes * fraction).max(MEASURED_MINUTES_MIN.min(minutes)),
        warmup_duration_minutes: workload.warmup_duration_minutes * fraction,
        consumer_backlog_size_gb: workload.consumer_backlog_size_gb * fraction,
        records: workload.records.map(records),
        ..workload.clone()
    }
}

/// Whether less than `planned` was measured, for lack of disk space.
pub(super) fn is_shortened(outcome: &Outcome, planned: &Workload) -> bool {
    let measured = &outcome.workload;
    measured.duration() < planned.duration() || measured.records < planned.records
}

/// The CPU time of all brokers. Fails if the run was too short to divide by it or by its records.
pub(super) fn broker_cpu_seconds(outcome: &Outcome) -> Result<f64> {
    let seconds = outcome.broker.map_or(0.0, |cost| cost.cpu_seconds());
    if seconds > 0.0 && outcome.counts.acked > 0 {
        return Ok(seconds);
    }
    bail!("the run was too short to measure: no acknowledged record or no CPU time")
}

pub(super) fn p99_ms(outcome: &Outcome) -> f64 {
    outcome.series.response.at(0.99) as f64 / 1000.0
}

/// 0 if there are no values.
pub(super) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => 0.0,
        count => f64::midpoint(values[(count - 1) / 2], values[count / 2]),
    }
}

/// A whole number with commas: 54,000.
pub(super) fn grouped(value: f64) -> String {
    let mut text = to_whole(value.round()).to_string();
    for end in (1..text.len()).rev().skip(2).step_by(3) {
        text.insert(end, ',');
    }
    text
}

/// Aligns cells in columns: the first `left` columns to the left, the others to the right.
pub(super) fn table(rows: &[Vec<String>], left: usize) -> String {
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let padded = |(column, cell): (usize, &String)| {
        let width = width(column);
        if column < left {
            format!("{cell:<width$}")
        } else {
            format!("{cell:>width$}")
        }
    };
    let line = |row: &Vec<String>| {
        let cells: Vec<String> = row.iter().enumerate().map(padded).collect();
        cells.join("  ").trim_end().to_owned() + "\n"
    };
    rows.iter().map(line).collect()
}

/// Breaks text into lines of 100 columns. The first starts with `head`, the others are indented.
pub(super) fn paragraph(head: &str, text: &str) -> String {
    const COLUMNS: usize = 100;
    let indent = head.chars().count();
    let (mut lines, mut column) = (head.to_owned(), indent);
    for word in text.split(' ') {
        let length = word.chars().count();
        if column > indent && column + 1 + length > COLUMNS {
            lines = lines + "\n" + &" ".repeat(indent);
            column = indent;
        } else if column > indent {
            lines.push(' ');
            column += 1;
        }
        lines.push_str(word);
        column += length;
    }
    lines + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_workload_is_still_long_enough_to_measure() {
        let text = "{testDurationMinutes: 1, warmupDurationMinutes: 0.5, records: 1000}";
        let workload = Workload::parse(text).unwrap();
        let half = shortened(&workload, 0.5);
        let seconds = [half.warm_up(), half.duration()].map(|time| time.as_secs());
        assert_eq!((seconds, half.records), ([15, 30], Some(500)));
        let least = shortened(&workload, 0.0);
        assert_eq!(
            (least.duration().as_millis(), least.records),
            (500, Some(1))
        );
        assert_eq!(shortened(&workload, 1.0), workload);
    }

    #[test]
    fn medians_and_numbers() {
        assert_eq!(median([9.0, 1.0, 2.0]), 2.0);
        assert_eq!(median([4.0, 1.0, 2.0, 9.0]), 3.0);
        let numbers = [0.2, 999.0, 999.6, 54_000.0, 1_234_567.0].map(grouped);
        assert_eq!(numbers, ["0", "999", "1,000", "54,000", "1,234,567"]);
    }

    #[test]
    fn text_is_aligned_and_wrapped() {
        let rows = [["a", "1"], ["long", "100"]].map(|row| row.map(str::to_owned).to_vec());
        assert_eq!(table(&rows, 1), "a       1\nlong  100\n");
        let word = "x".repeat(60);
        let wrapped = paragraph("* ", &format!("{word} y {word}"));
        assert_eq!(wrapped, format!("* {word} y\n  {word}\n"));
    }
}
